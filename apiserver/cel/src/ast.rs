//! Expressions as trees.

/// How deep a tree may be: whoever walks it needs a bounded stack.
pub(crate) const DEPTH: usize = 250;

/// An expression, or a part of one.
#[derive(Debug, Clone)]
pub(crate) struct Expr {
    /// Its place in the tables of the checker.
    pub(crate) id: usize,
    /// The character at which faults of it are shown.
    pub(crate) at: usize,
    /// How many expressions stand in each other, at most.
    pub(crate) depth: usize,
    pub(crate) kind: Kind,
}

/// What an expression is.
#[derive(Debug, Clone)]
pub(crate) enum Kind {
    Literal(Literal),
    Name(String),
    /// A member of a value, or whether there is one.
    Select {
        of: Box<Expr>,
        field: String,
        is_test: bool,
    },
    Call(Call),
    List(Vec<Item>),
    Map(Vec<Entry>),
    /// A struct literal, `Object.spec{replicas: 1}`. The keys are string literals.
    Object {
        name: String,
        fields: Vec<Entry>,
    },
    Fold(Box<Fold>),
}

/// A function or an operator, and what it is applied to.
#[derive(Debug, Clone)]
pub(crate) struct Call {
    pub(crate) function: String,
    pub(crate) target: Option<Box<Expr>>,
    pub(crate) args: Vec<Expr>,
}

/// Whether a value is put into a list or map in any case, or only if it is one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Given {
    Always,
    Optional,
}

/// An item of a list.
#[derive(Debug, Clone)]
pub(crate) struct Item {
    pub(crate) value: Expr,
    pub(crate) given: Given,
}

/// An entry of a map.
#[derive(Debug, Clone)]
pub(crate) struct Entry {
    pub(crate) key: Expr,
    pub(crate) value: Expr,
    pub(crate) given: Given,
}

/// A loop over a list or map, which carries a value from step to step: all macros are made of it.
#[derive(Debug, Clone)]
pub(crate) struct Fold {
    pub(crate) range: Expr,
    pub(crate) item: String,
    /// The value, where `item` is the key or the place.
    pub(crate) second: Option<String>,
    pub(crate) carried: String,
    pub(crate) first: Expr,
    /// Whether it goes on.
    pub(crate) condition: Expr,
    pub(crate) step: Expr,
    pub(crate) result: Expr,
}

/// A value that stands in an expression.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Literal {
    Null,
    Bool(bool),
    Int(i64),
    Uint(u64),
    Double(f64),
    Text(String),
    Bytes(Vec<u8>),
}

impl Expr {
    /// `a.b.c` as a name, if it is nothing but names.
    pub(crate) fn qualified_name(&self) -> Option<String> {
        match &self.kind {
            Kind::Name(name) => Some(name.clone()),
            Kind::Select { of, field, is_test: false } => {
                Some(format!("{}.{field}", of.qualified_name()?))
            }
            _ => None,
        }
    }

    /// All that stand directly in it.
    pub(crate) fn parts(&self) -> Vec<&Self> {
        match &self.kind {
            Kind::Literal(_) | Kind::Name(_) => Vec::new(),
            Kind::Select { of, .. } => vec![of],
            Kind::Call(call) => call.target.as_deref().into_iter().chain(&call.args).collect(),
            Kind::List(items) => items.iter().map(|item| &item.value).collect(),
            Kind::Map(entries) | Kind::Object { fields: entries, .. } => {
                entries.iter().flat_map(|entry| [&entry.key, &entry.value]).collect()
            }
            Kind::Fold(fold) => {
                vec![&fold.range, &fold.first, &fold.condition, &fold.step, &fold.result]
            }
        }
    }

    /// Calls `see` with it and all parts, from outside in.
    pub(crate) fn walk(&self, see: &mut impl FnMut(&Self)) {
        see(self);
        for part in self.parts() {
            part.walk(see);
        }
    }
}
