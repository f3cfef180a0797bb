//! From the text of an expression to its checked tree.

use crate::ast::{Expr, Kind};
use crate::check::{Checked, Declarations, check};
use crate::faults::{self, Fault};
use crate::types::{Own, Type};
use crate::{literals, parser};

/// The greatest [`Compiled::height`]; an expression above it does not compile.
const HEIGHT: usize = 500;

/// An expression without faults.
pub(crate) struct Compiled {
    pub(crate) expr: Expr,
    pub(crate) checked: Checked,
    /// A bound on how deep its evaluation recurses and how deep the values nest that it builds, with the variables
    /// that it reads. Both take stack.
    pub(crate) height: usize,
}

/// Parses and type-checks an expression. The error lists its faults as upstream shows them.
pub(crate) fn compile(text: &str, declarations: &Declarations<'_>) -> Result<Compiled, String> {
    let source: Vec<char> = text.chars().collect();
    let (expr, parts) = parser::parse(&source, declarations.dialect)
        .map_err(|faults| faults::show(&source, faults))?;
    let mut checked = check(&expr, parts, declarations);
    if checked.faults.is_empty() {
        checked.faults = literals::check(&expr, &checked);
    }
    let height = height(&expr, &checked, declarations);
    if height > HEIGHT {
        checked.faults.push(Fault { at: 0, text: "max recursion depth exceeded".to_owned() });
    }
    if !checked.faults.is_empty() {
        return Err(faults::show(&source, checked.faults));
    }
    Ok(Compiled { expr, checked, height })
}

fn height(expr: &Expr, checked: &Checked, declarations: &Declarations<'_>) -> usize {
    let of = |part: &Expr| height(part, checked, declarations);
    let is_variables = |part: &Expr| {
        matches!(part.kind, Kind::Name(_)) && checked.types[part.id] == Type::Own(Own::Variables)
    };
    1 + match &expr.kind {
        Kind::Select { of, field, .. } if is_variables(of) => {
            declarations.variables.and_then(|all| all.get(field)).map_or(0, |it| it.height)
        }
        // It is passed on as a whole, so any variable may be read.
        _ if is_variables(expr) => declarations.highest_variable,
        // The body of a loop may wrap the items of its range, or the value that it binds.
        Kind::Fold(fold) => {
            let body = of(&fold.condition).max(of(&fold.step)).max(of(&fold.result));
            of(&fold.range).max(of(&fold.first)) + body
        }
        _ => expr.parts().into_iter().map(of).max().unwrap_or(0),
    }
}
