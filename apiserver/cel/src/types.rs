//! Types of expressions, and what fits where.

use std::cell::Cell;
use std::fmt;
use std::sync::Arc;

use crate::shape::Members;

/// The type of an expression.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Type {
    Bool,
    Bytes,
    Double,
    Duration,
    /// Anything; what it is shows when it runs.
    Dyn,
    /// That of an expression with a fault.
    Error,
    Int,
    Null,
    Text,
    Time,
    Uint,
    /// A type variable, by its number.
    Open(usize),
    List(Arc<Self>),
    Map(Arc<Self>, Arc<Self>),
    /// That of a type.
    Meta(Option<Arc<Self>>),
    Optional(Arc<Self>),
    /// One of Kubernetes' own, which nobody can look into.
    Own(Own),
    /// An object with known members.
    Object(Arc<Members>),
    /// A struct that mutations build, by its name: `JSONPatch`, `Object`, `Object.spec`.
    Struct(Arc<str>),
}

/// Types that functions of Kubernetes make and take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Own {
    Ip,
    Cidr,
    Quantity,
    Url,
    Semver,
    Format,
    Authorizer,
    PathCheck,
    GroupCheck,
    ResourceCheck,
    Decision,
    /// The `variables` of a policy.
    Variables,
}

impl Own {
    pub(crate) const ALL: [(Self, &'static str); 12] = [
        (Self::Ip, "net.IP"),
        (Self::Cidr, "net.CIDR"),
        (Self::Quantity, "kubernetes.Quantity"),
        (Self::Url, "kubernetes.URL"),
        (Self::Semver, "kubernetes.Semver"),
        (Self::Format, "kubernetes.NamedFormat"),
        (Self::Authorizer, "kubernetes.authorization.Authorizer"),
        (Self::PathCheck, "kubernetes.authorization.PathCheck"),
        (Self::GroupCheck, "kubernetes.authorization.GroupCheck"),
        (Self::ResourceCheck, "kubernetes.authorization.ResourceCheck"),
        (Self::Decision, "kubernetes.authorization.Decision"),
        (Self::Variables, "kubernetes.variables"),
    ];

    pub(crate) fn name(self) -> &'static str {
        Self::ALL.iter().find(|(own, _)| *own == self).map_or("", |(_, name)| name)
    }
}

impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bool => f.write_str("bool"),
            Self::Bytes => f.write_str("bytes"),
            Self::Double => f.write_str("double"),
            Self::Duration => f.write_str("duration"),
            Self::Dyn => f.write_str("dyn"),
            Self::Error => f.write_str("!error!"),
            Self::Int => f.write_str("int"),
            Self::Null => f.write_str("null"),
            Self::Text => f.write_str("string"),
            Self::Time => f.write_str("timestamp"),
            Self::Uint => f.write_str("uint"),
            Self::Open(number) => write!(f, "_var{number}"),
            Self::List(item) => write!(f, "list({item})"),
            Self::Map(key, value) => write!(f, "map({key}, {value})"),
            Self::Meta(None) => f.write_str("type"),
            Self::Meta(Some(of)) => write!(f, "type({of})"),
            Self::Optional(of) => write!(f, "optional_type({of})"),
            Self::Own(own) => f.write_str(own.name()),
            Self::Object(members) => f.write_str(&members.name),
            Self::Struct(name) => f.write_str(name),
        }
    }
}

impl Type {
    pub(crate) fn list(item: Self) -> Self {
        Self::List(item.into())
    }

    pub(crate) fn map(key: Self, value: Self) -> Self {
        Self::Map(key.into(), value.into())
    }

    pub(crate) fn optional(of: Self) -> Self {
        Self::Optional(of.into())
    }

    pub(crate) fn is_dynamic(&self) -> bool {
        matches!(self, Self::Dyn | Self::Error)
    }

    /// What an optional value would be, and whether it is one.
    pub(crate) fn unwrapped(&self) -> (Self, bool) {
        match self {
            Self::Optional(of) => ((**of).clone(), true),
            other => (other.clone(), false),
        }
    }

    fn parameters(&self) -> Vec<&Self> {
        match self {
            Self::List(of) | Self::Optional(of) | Self::Meta(Some(of)) => vec![of],
            Self::Map(key, value) => vec![key, value],
            _ => Vec::new(),
        }
    }

    /// The same with other parameters.
    fn with(&self, mut change: impl FnMut(&Self) -> Self) -> Self {
        match self {
            Self::List(of) => Self::list(change(of)),
            Self::Optional(of) => Self::optional(change(of)),
            Self::Meta(Some(of)) => Self::Meta(Some(change(of).into())),
            Self::Map(key, value) => Self::map(change(key), change(value)),
            other => other.clone(),
        }
    }

    /// The same with its open types moved, so that nobody else has them.
    pub(crate) fn fresh(&self, first: usize) -> Self {
        match self {
            Self::Open(number) => Self::Open(number + first),
            other => other.with(|of| of.fresh(first)),
        }
    }

    /// Whether it says as much as another one, or less.
    fn is_as_general(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Dyn | Self::Open(_), _) | (Self::Meta(_), Self::Meta(_)) => true,
            (_, Self::Dyn | Self::Open(_)) => false,
            _ => {
                let (own, others) = (self.parameters(), other.parameters());
                std::mem::discriminant(self) == std::mem::discriminant(other)
                    && own.iter().zip(&others).all(|(own, other)| own.is_as_general(other))
                    && (!own.is_empty() || self == other)
            }
        }
    }
}

/// How large a type may get when it is written out, and how often types are compared for one expression. Types can hold
/// each other twice at each level.
const SIZE: usize = 1_000;
const STEPS: usize = 1_000_000;

/// What is known of open types.
#[derive(Debug)]
pub(crate) struct Known {
    /// By number.
    all: Vec<Option<Type>>,
    /// What was there before, for whoever tries something.
    changes: Vec<(usize, Option<Type>)>,
    /// How many more types are compared.
    steps: Cell<usize>,
}

impl Default for Known {
    fn default() -> Self {
        Self { all: Vec::new(), changes: Vec::new(), steps: Cell::new(STEPS) }
    }
}

/// Whether open types that nothing is known of stay so.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rest {
    Open,
    Dyn,
}

impl Known {
    fn find(&self, of: &Type) -> Option<&Type> {
        match of {
            Type::Open(number) => self.all.get(*number)?.as_ref(),
            _ => None,
        }
    }

    fn add(&mut self, open: &Type, is: Type) {
        if let Type::Open(number) = open {
            if self.all.len() <= *number {
                self.all.resize(number + 1, None);
            }
            let before = self.all[*number].replace(is);
            self.changes.push((*number, before));
        }
    }

    /// Whether one more step may be taken.
    fn step(&self) -> bool {
        let left = self.steps.get();
        self.steps.set(left.saturating_sub(1));
        left > 0
    }

    /// A type with all that is known of it.
    pub(crate) fn settled(&self, of: &Type, rest: Rest) -> Type {
        self.settled_within(of, rest, &mut { SIZE })
    }

    fn settled_within(&self, of: &Type, rest: Rest, room: &mut usize) -> Type {
        if *room == 0 || !self.step() {
            return Type::Dyn;
        }
        *room -= 1;
        if let Some(found) = self.find(of) {
            return self.settled_within(found, rest, room);
        }
        match of {
            Type::Open(_) if rest == Rest::Dyn => Type::Dyn,
            other => other.with(|of| self.settled_within(of, rest, room)),
        }
    }

    /// Whether values of one type may stand for another; what that says of open types is kept.
    pub(crate) fn fit(&mut self, one: &Type, other: &Type) -> bool {
        self.fit_all(std::slice::from_ref(one), std::slice::from_ref(other))
    }

    pub(crate) fn fit_all(&mut self, ones: &[Type], others: &[Type]) -> bool {
        self.changes.clear();
        let fit = ones.len() == others.len()
            && ones.iter().zip(others).all(|(one, other)| self.is_fit(one, other));
        if !fit {
            while let Some((number, before)) = self.changes.pop() {
                self.all[number] = before;
            }
        }
        fit
    }

    fn is_fit(&mut self, one: &Type, other: &Type) -> bool {
        if !self.step() {
            return false;
        }
        if let Type::Open(_) = other {
            let was_known = self.find(other).is_some();
            if self.stands_for(one, other) {
                return true;
            }
            if was_known {
                return false;
            }
        }
        match (one, other) {
            (Type::Open(_), _) => self.stands_for(other, one),
            _ if one.is_dynamic() || other.is_dynamic() => true,
            (Type::Null, of) | (of, Type::Null) => matches!(
                of,
                Type::Null
                    | Type::Optional(_)
                    | Type::Own(_)
                    | Type::Object(_)
                    | Type::Struct(_)
                    | Type::Duration
                    | Type::Time
            ),
            (Type::Meta(_), Type::Meta(_)) => true,
            _ => {
                let (own, others) = (one.parameters(), other.parameters());
                std::mem::discriminant(one) == std::mem::discriminant(other)
                    && own.iter().zip(&others).all(|(own, other)| self.is_fit(own, other))
                    && (!own.is_empty() || one == other)
            }
        }
    }

    /// Whether a type may be what an open one is.
    fn stands_for(&mut self, one: &Type, open: &Type) -> bool {
        if one == open {
            return true;
        }
        if let Some(known) = self.find(open).cloned() {
            if *one == known {
                return true;
            }
            if !self.is_fit(one, &known) {
                return false;
            }
            let general = if one.is_as_general(&known) { one.clone() } else { known };
            if self.is_free(open, &general) {
                self.add(open, general);
            }
            return true;
        }
        let is_free = self.is_free(open, one);
        if is_free {
            self.add(open, one.clone());
        }
        is_free
    }

    /// The occurs check: whether the type variable `open` is absent from `within`.
    fn is_free(&self, open: &Type, within: &Type) -> bool {
        if open == within || !self.step() {
            return false;
        }
        match within {
            Type::Open(_) => self.find(within).is_none_or(|found| self.is_free(open, found)),
            other => other.parameters().iter().all(|part| self.is_free(open, part)),
        }
    }

    /// What covers both.
    pub(crate) fn most_general(one: &Type, other: &Type) -> Type {
        if one.is_as_general(other) { one.clone() } else { other.clone() }
    }
}
