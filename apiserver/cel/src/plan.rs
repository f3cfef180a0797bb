//! An expression as it is run: what can be known before stands in it already.

use std::sync::Arc;

use kstore_objects::structural::Pattern;

use crate::ast::{Call, Entry, Expr, Given, Kind, Literal};
use crate::check::{Checked, REQUEST_RESOURCE};
use crate::operators::COMPARISONS;
use crate::types::{Own, Type};
use crate::value::{Failure, Key, Text, Value};

/// A part of a plan.
#[derive(Debug)]
pub(crate) enum Plan {
    Value(Value<'static>),
    Name(Box<str>),
    /// A member, an item or a value of a map.
    Within {
        of: Box<Self>,
        key: Box<Self>,
        access: Access,
    },
    And(Box<Self>, Box<Self>),
    Or(Box<Self>, Box<Self>),
    If(Box<[Self; 3]>),
    Equal {
        sides: Box<[Self; 2]>,
        is_same: bool,
    },
    /// Whether a value is one of some that are known.
    OneOf(Box<Self>, Arc<Vec<Value<'static>>>),
    /// The value of an optional one, or another; the first one may stay optional.
    OrElse {
        sides: Box<[Self; 2]>,
        is_unwrapped: bool,
    },
    List(Vec<(Self, Given)>),
    Map(Vec<(Self, Self, Given)>),
    /// A struct literal: the name of its type, and its fields.
    Struct(Box<str>, Vec<(Self, Self, Given)>),
    Call(Box<Planned>),
    Fold(Box<Fold>),
}

/// How something within a value is asked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    Needed,
    Optional,
    /// Only whether it is there.
    Test,
}

/// A call.
#[derive(Debug)]
pub(crate) struct Planned {
    pub(crate) function: Box<str>,
    /// Empty if several come into question.
    pub(crate) overload: &'static str,
    pub(crate) args: Vec<Plan>,
    /// A regular expression that stands in the call.
    pub(crate) pattern: Option<Pattern>,
}

/// A loop.
#[derive(Debug)]
pub(crate) struct Fold {
    pub(crate) range: Plan,
    pub(crate) item: Box<str>,
    pub(crate) second: Option<Box<str>>,
    pub(crate) carried: Box<str>,
    pub(crate) first: Plan,
    pub(crate) condition: Plan,
    pub(crate) step: Plan,
    pub(crate) result: Plan,
}

impl Plan {
    /// Whether it names a value that is there, or one within it.
    pub(crate) fn is_path(&self) -> bool {
        matches!(self, Self::Name(_) | Self::Within { .. } | Self::If(_))
    }

    /// The plan of a checked expression.
    pub(crate) fn of(expr: &Expr, checked: &Checked) -> Result<Self, Failure> {
        let plan = |expr: &Expr| Self::of(expr, checked);
        let boxed = |expr: &Expr| plan(expr).map(Box::new);
        // `int`, and `net.IP`. Variables may hold types, too.
        if let Type::Meta(Some(of)) = &checked.types[expr.id]
            && expr.qualified_name().is_some_and(|name| crate::functions::simple(&name).is_some())
        {
            return Ok(Self::Value(Value::Type(name_of(of))));
        }
        Ok(match &expr.kind {
            Kind::Literal(literal) => Self::Value(value(literal)),
            Kind::Name(name) => Self::Name(name.trim_start_matches('.').into()),
            Kind::Select { .. }
                if checked.types[expr.id] == Type::Own(Own::ResourceCheck)
                    && expr.qualified_name().is_some_and(|name| name == REQUEST_RESOURCE) =>
            {
                Self::Name(REQUEST_RESOURCE.into())
            }
            Kind::Select { of, field, is_test } => Self::Within {
                of: boxed(of)?,
                key: Box::new(Self::Value(Value::text(field))),
                access: if *is_test { Access::Test } else { Access::Needed },
            },
            Kind::Call(call) => Self::call(expr, call, checked)?,
            Kind::List(items) => {
                let items = items.iter().map(|item| Ok((plan(&item.value)?, item.given)));
                Self::List(items.collect::<Result<_, Failure>>()?).folded()
            }
            Kind::Map(entries) => Self::Map(Self::entries(entries, checked)?).folded(),
            Kind::Object { name, fields } => {
                Self::Struct(name.as_str().into(), Self::entries(fields, checked)?)
            }
            Kind::Fold(fold) => Self::Fold(Box::new(Fold {
                range: plan(&fold.range)?,
                item: fold.item.as_str().into(),
                second: fold.second.as_deref().map(Box::from),
                carried: fold.carried.as_str().into(),
                first: plan(&fold.first)?,
                condition: plan(&fold.condition)?,
                step: plan(&fold.step)?,
                result: plan(&fold.result)?,
            })),
        })
    }

    fn entries(entries: &[Entry], checked: &Checked) -> Result<Vec<(Self, Self, Given)>, Failure> {
        let plan = |expr| Self::of(expr, checked);
        entries
            .iter()
            .map(|entry| Ok((plan(&entry.key)?, plan(&entry.value)?, entry.given)))
            .collect()
    }

    fn call(expr: &Expr, call: &Call, checked: &Checked) -> Result<Self, Failure> {
        let overloads = &checked.overloads[expr.id];
        let is_member = crate::functions::named(&call.function)
            .is_some_and(|all| all.iter().any(|it| it.is_member && overloads.contains(&it.id)));
        let target = call.target.as_deref();
        let qualified = target.filter(|_| !is_member).and_then(Expr::qualified_name);
        let function = match &qualified {
            Some(prefix) => format!("{prefix}.{}", call.function),
            None => call.function.trim_start_matches('.').to_owned(),
        };
        let target = target.filter(|_| qualified.is_none());
        let args = target.into_iter().chain(&call.args).map(|arg| Self::of(arg, checked));
        let mut args: Vec<Self> = args.collect::<Result<_, _>>()?;
        let overload = if let [one] = overloads.as_slice() { one } else { "" };
        let mut next = || Box::new(args.remove(0));
        Ok(match function.as_str() {
            "_&&_" => Self::And(next(), next()),
            "_||_" => Self::Or(next(), next()),
            "_?_:_" => Self::If(Box::new([*next(), *next(), *next()])),
            "_==_" | "_!=_" => {
                Self::Equal { sides: Box::new([*next(), *next()]), is_same: function == "_==_" }
            }
            "or" | "orValue" => Self::OrElse {
                sides: Box::new([*next(), *next()]),
                is_unwrapped: function == "orValue",
            },
            "_[_]" => Self::Within { of: next(), key: next(), access: Access::Needed },
            "_[?_]" | "_?._" => Self::Within { of: next(), key: next(), access: Access::Optional },
            _ => {
                let planned = Planned { function: function.into(), overload, args, pattern: None };
                planned.folded()?
            }
        })
    }

    /// A list or map of known values is known.
    fn folded(self) -> Self {
        let is_known = match &self {
            Self::List(items) => items.iter().all(|(item, _)| matches!(item, Self::Value(_))),
            Self::Map(entries) => entries.iter().all(|(key, value, _)| {
                matches!(key, Self::Value(_)) && matches!(value, Self::Value(_))
            }),
            _ => false,
        };
        let known = is_known.then(|| crate::run::constant(&self)).and_then(Result::ok);
        known.map_or(self, Self::Value)
    }
}

impl Planned {
    /// The call, or what is known of it.
    fn folded(mut self) -> Result<Plan, Failure> {
        match (&*self.function, self.args.as_slice()) {
            (
                "int" | "uint" | "double" | "string" | "bytes" | "bool" | "duration" | "timestamp"
                | "type" | "dyn",
                [Plan::Value(value)],
            ) => {
                let mut left = COMPARISONS;
                let made =
                    crate::calls::call(&self.function, std::slice::from_ref(value), &mut left)?;
                return Ok(Plan::Value(made));
            }
            ("@in", [_, Plan::Value(Value::List(list))]) if self.overload == "in_list" => {
                let items: Vec<Value<'static>> = list.items.iter().flatten().collect();
                if items.is_empty() {
                    return Ok(Plan::Value(Value::Bool(false)));
                }
                if items.iter().all(|item| Key::of(item).is_some() || is_number(item)) {
                    return Ok(Plan::OneOf(Box::new(self.args.remove(0)), items.into()));
                }
            }
            ("matches" | "find" | "findAll", [_, Plan::Value(Value::Text(text)), ..]) => {
                let pattern = Pattern::new(text);
                if let Some(fault) = pattern.wrong() {
                    return Err(Failure::new(format!("error parsing regexp: {fault}")));
                }
                self.pattern = Some(pattern);
            }
            _ => {}
        }
        Ok(Plan::Call(Box::new(self)))
    }
}

fn is_number(of: &Value<'_>) -> bool {
    matches!(of, Value::Double(_))
}

fn value(literal: &Literal) -> Value<'static> {
    match literal {
        Literal::Null => Value::Null,
        Literal::Bool(value) => Value::Bool(*value),
        Literal::Int(value) => Value::Int(*value),
        Literal::Uint(value) => Value::Uint(*value),
        Literal::Double(value) => Value::Double(*value),
        Literal::Text(text) => Value::Text(Text::Made(text.as_str().into())),
        Literal::Bytes(bytes) => Value::Bytes(bytes.as_slice().into()),
    }
}

/// The name of a type, as values tell it.
pub(crate) fn name_of(of: &Type) -> &'static str {
    match of {
        Type::Bool => "bool",
        Type::Bytes => "bytes",
        Type::Double => "double",
        Type::Duration => "google.protobuf.Duration",
        Type::Int => "int",
        Type::Null => "null_type",
        Type::Text => "string",
        Type::Time => "google.protobuf.Timestamp",
        Type::Uint => "uint",
        Type::List(_) => "list",
        Type::Map(..) | Type::Object(_) | Type::Struct(_) => "map",
        Type::Meta(_) => "type",
        Type::Optional(_) => "optional_type",
        Type::Own(own) => own.name(),
        Type::Dyn | Type::Error | Type::Open(_) => "dyn",
    }
}
