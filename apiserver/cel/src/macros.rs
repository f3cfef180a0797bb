//! Calls that are no functions: they are loops and tests, written short.

use crate::ast::{Call, Expr, Fold, Given, Item, Kind, Literal};
use crate::faults::Fault;
use crate::parser::{Dialect, Parsed, Parser};

/// The value that a loop carries. Nobody can write this name.
pub(crate) const CARRIED: &str = "@result";
/// How many parts an expression may have when its macros are written out.
const PARTS: usize = 100_000;
/// The name of a loop's variable that is not used.
const UNUSED: &str = "#unused";

/// A call, or what is meant by it.
pub(crate) fn call(
    parser: &mut Parser,
    at: usize,
    function: String,
    target: Option<Expr>,
    mut args: Vec<Expr>,
) -> Parsed<Expr> {
    let mut make = Make { parser, at };
    match (function.as_str(), target, args.len()) {
        ("has", None, 1) => make.has(args.remove(0)),
        (name @ ("all" | "exists" | "exists_one"), Some(range), 2 | 3) => {
            make.quantifier(name, range, args)
        }
        ("existsOne", Some(range), 3) => make.quantifier("exists_one", range, args),
        ("map", Some(range), 2 | 3) | ("transformList", Some(range), 3 | 4) => {
            make.map(&function, range, args)
        }
        ("filter", Some(range), 2) => make.filter(range, args),
        (name @ ("transformMap" | "transformMapEntry"), Some(range), 3 | 4) => {
            make.transform_map(name, range, args)
        }
        (name @ ("optMap" | "optFlatMap"), Some(of), 2) => make.optional(name, of, args),
        ("sortBy", Some(list), 2) => make.sort_by(list, args),
        ("bind", Some(Expr { kind: Kind::Name(target), .. }), 3)
            if target == "cel" && make.parser.dialect == Dialect::WithBindings =>
        {
            let fault = "cel.bind() variable names must be simple identifiers";
            let name = Make::variable(&args.remove(0), fault)?;
            Ok(make.bind(&name, args.remove(0), args.remove(0)))
        }
        (_, target, _) => {
            let call = Call { function, target: target.map(Box::new), args };
            Ok(make.node(Kind::Call(call)))
        }
    }
}

/// Makes parts that all stand where the call stands.
struct Make<'a> {
    parser: &'a mut Parser,
    at: usize,
}

/// The variables of a loop.
struct Variables {
    item: String,
    second: Option<String>,
}

impl Make<'_> {
    fn node(&mut self, kind: Kind) -> Expr {
        self.parser.node(self.at, kind)
    }

    fn call(&mut self, function: &str, args: Vec<Expr>) -> Expr {
        self.parser.call(self.at, function, args)
    }

    fn member_call(&mut self, function: &str, target: Expr, args: Vec<Expr>) -> Expr {
        let function = function.to_owned();
        self.node(Kind::Call(Call { function, target: Some(target.into()), args }))
    }

    fn literal(&mut self, literal: Literal) -> Expr {
        self.node(Kind::Literal(literal))
    }

    fn name(&mut self, name: &str) -> Expr {
        self.node(Kind::Name(name.to_owned()))
    }

    fn carried(&mut self) -> Expr {
        self.name(CARRIED)
    }

    fn list(&mut self, items: Vec<Expr>) -> Expr {
        let item = |value| Item { value, given: Given::Always };
        self.node(Kind::List(items.into_iter().map(item).collect()))
    }

    /// The same expression once more. Copies of copies would soon fill the memory.
    fn copy(&mut self, of: &Expr) -> Parsed<Expr> {
        let mut count = 0;
        of.walk(&mut |_| count += 1);
        if self.parser.parts() + count > PARTS {
            let text = format!("expression has more than {PARTS} parts");
            return Err(Fault { at: self.at, text });
        }
        let mut copy = of.clone();
        self.renumber(&mut copy);
        Ok(copy)
    }

    fn renumber(&mut self, expr: &mut Expr) {
        expr.id = self.parser.node(expr.at, Kind::Literal(Literal::Null)).id;
        match &mut expr.kind {
            Kind::Literal(_) | Kind::Name(_) => {}
            Kind::Select { of, .. } => self.renumber(of),
            Kind::Call(call) => {
                call.target.iter_mut().for_each(|target| self.renumber(target));
                call.args.iter_mut().for_each(|arg| self.renumber(arg));
            }
            Kind::List(items) => items.iter_mut().for_each(|item| self.renumber(&mut item.value)),
            Kind::Map(entries) | Kind::Object { fields: entries, .. } => {
                for entry in entries {
                    self.renumber(&mut entry.key);
                    self.renumber(&mut entry.value);
                }
            }
            Kind::Fold(fold) => {
                let parts = [&mut fold.range, &mut fold.first, &mut fold.condition, &mut fold.step];
                parts.into_iter().for_each(|part| self.renumber(part));
                self.renumber(&mut fold.result);
            }
        }
    }

    fn has(&mut self, arg: Expr) -> Parsed<Expr> {
        match arg.kind {
            Kind::Select { of, field, is_test: false } => {
                Ok(self.node(Kind::Select { of, field, is_test: true }))
            }
            _ => Err(Fault { at: arg.at, text: "invalid argument to has() macro".to_owned() }),
        }
    }

    fn variable(arg: &Expr, or_else: &str) -> Parsed<String> {
        let fault = |text: &str| Fault { at: arg.at, text: text.to_owned() };
        match &arg.kind {
            Kind::Name(name) if name == "__result__" => {
                Err(fault("iteration variable overwrites accumulator variable"))
            }
            Kind::Name(name) => Ok(name.clone()),
            _ => Err(fault(or_else)),
        }
    }

    /// The first arguments, if there are two variables.
    fn two_variables(args: &mut Vec<Expr>) -> Parsed<Variables> {
        const SIMPLE: &str = "argument must be a simple name";
        let (first, second) = (args.remove(0), args.remove(0));
        let (item, other) = (Self::variable(&first, SIMPLE)?, Self::variable(&second, SIMPLE)?);
        if item == other {
            let text = format!("duplicate variable name: {item}");
            return Err(Fault { at: second.at, text });
        }
        Ok(Variables { item, second: Some(other) })
    }

    fn fold(
        &mut self,
        range: Expr,
        variables: Variables,
        [first, condition, step, result]: [Expr; 4],
    ) -> Expr {
        let Variables { item, second } = variables;
        let carried = CARRIED.to_owned();
        self.node(Kind::Fold(Box::new(Fold {
            range,
            item,
            second,
            carried,
            first,
            condition,
            step,
            result,
        })))
    }

    fn quantifier(&mut self, name: &str, range: Expr, mut args: Vec<Expr>) -> Parsed<Expr> {
        let variables = if args.len() == 3 {
            Self::two_variables(&mut args)?
        } else {
            let item = Self::variable(&args.remove(0), "argument must be a simple name")?;
            Variables { item, second: None }
        };
        let asked = args.remove(0);
        let carried = self.carried();
        let parts = match name {
            "all" => {
                let condition = self.call("@not_strictly_false", vec![carried]);
                let carried = self.carried();
                let step = self.call("_&&_", vec![carried, asked]);
                [self.literal(Literal::Bool(true)), condition, step, self.carried()]
            }
            "exists" => {
                let none = self.call("!_", vec![carried]);
                let condition = self.call("@not_strictly_false", vec![none]);
                let carried = self.carried();
                let step = self.call("_||_", vec![carried, asked]);
                [self.literal(Literal::Bool(false)), condition, step, self.carried()]
            }
            _ => {
                let one = self.literal(Literal::Int(1));
                let more = self.call("_+_", vec![carried, one]);
                let same = self.carried();
                let step = self.call("_?_:_", vec![asked, more, same]);
                let (count, one) = (self.carried(), self.literal(Literal::Int(1)));
                let result = self.call("_==_", vec![count, one]);
                [self.literal(Literal::Int(0)), self.literal(Literal::Bool(true)), step, result]
            }
        };
        Ok(self.fold(range, variables, parts))
    }

    /// A loop that adds to a list or map, if a condition is met.
    fn collect(
        &mut self,
        range: Expr,
        variables: Variables,
        (first, filter, mut step): (Expr, Option<Expr>, Expr),
    ) -> Expr {
        if let Some(filter) = filter {
            let same = self.carried();
            step = self.call("_?_:_", vec![filter, step, same]);
        }
        let parts = [first, self.literal(Literal::Bool(true)), step, self.carried()];
        self.fold(range, variables, parts)
    }

    fn added(&mut self, item: Expr) -> Expr {
        let (carried, list) = (self.carried(), self.list(vec![item]));
        self.call("_+_", vec![carried, list])
    }

    fn map(&mut self, name: &str, range: Expr, mut args: Vec<Expr>) -> Parsed<Expr> {
        let variables = if name == "map" {
            let item = Self::variable(&args.remove(0), "argument is not an identifier")?;
            Variables { item, second: None }
        } else {
            Self::two_variables(&mut args)?
        };
        let filter = (args.len() == 2).then(|| args.remove(0));
        let step = self.added(args.remove(0));
        let first = self.list(Vec::new());
        Ok(self.collect(range, variables, (first, filter, step)))
    }

    fn filter(&mut self, range: Expr, mut args: Vec<Expr>) -> Parsed<Expr> {
        let item = args.remove(0);
        let name = Self::variable(&item, "argument is not an identifier")?;
        let step = self.added(item);
        let first = self.list(Vec::new());
        let variables = Variables { item: name, second: None };
        Ok(self.collect(range, variables, (first, Some(args.remove(0)), step)))
    }

    fn transform_map(&mut self, name: &str, range: Expr, mut args: Vec<Expr>) -> Parsed<Expr> {
        let variables = Self::two_variables(&mut args)?;
        let filter = (args.len() == 2).then(|| args.remove(0));
        let carried = self.carried();
        let mut inserted = vec![carried];
        if name == "transformMap" {
            inserted.push(self.name(&variables.item));
        }
        inserted.push(args.remove(0));
        let step = self.call("cel.@mapInsert", inserted);
        let first = self.node(Kind::Map(Vec::new()));
        Ok(self.collect(range, variables, (first, filter, step)))
    }

    /// A name for a value, inside an expression: a loop over nothing.
    fn bind(&mut self, name: &str, value: Expr, inside: Expr) -> Expr {
        let range = self.list(Vec::new());
        let condition = self.literal(Literal::Bool(false));
        let step = self.name(name);
        self.node(Kind::Fold(Box::new(Fold {
            range,
            item: UNUSED.to_owned(),
            second: None,
            carried: name.to_owned(),
            first: value,
            condition,
            step,
            result: inside,
        })))
    }

    fn optional(&mut self, name: &str, of: Expr, mut args: Vec<Expr>) -> Parsed<Expr> {
        let variable = args.remove(0);
        let Kind::Name(item) = &variable.kind else {
            let text = format!("{name}() variable name must be a simple identifier");
            return Err(Fault { at: variable.at, text });
        };
        let copy = self.copy(&of)?;
        let has = self.member_call("hasValue", of, Vec::new());
        let value = self.member_call("value", copy, Vec::new());
        let mut made = self.bind(item, value, args.remove(0));
        if name == "optMap" {
            made = self.call("optional.of", vec![made]);
        }
        let none = self.call("optional.none", Vec::new());
        Ok(self.call("_?_:_", vec![has, made, none]))
    }

    fn sort_by(&mut self, list: Expr, args: Vec<Expr>) -> Parsed<Expr> {
        const INPUT: &str = "@__sortBy_input__";
        if matches!(list.kind, Kind::Literal(_) | Kind::Map(_) | Kind::Object { .. }) {
            let text = "sortBy can only be applied to a list, identifier, comprehension, call or \
                        select expression";
            return Err(Fault { at: list.at, text: text.to_owned() });
        }
        let range = self.name(INPUT);
        let keys = self.map("map", range, args)?;
        let input = self.name(INPUT);
        let sorted = self.member_call("@sortByAssociatedKeys", input, vec![keys]);
        Ok(self.bind(INPUT, list, sorted))
    }
}
