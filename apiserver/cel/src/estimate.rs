//! What an expression may cost at most, by how large the values of its objects can be.

use std::collections::BTreeMap;

use crate::ast::{Call, Expr, Fold, Kind, Literal};
use crate::charge::{LIST, MAP, PATTERN, TEXT, scaled};
use crate::check::Checked;
use crate::shape::{Of, Shape};
use crate::types::{Own, Type};

/// At least, and at most.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Span {
    least: u64,
    pub(crate) most: u64,
}

impl Span {
    const UNKNOWN: Self = Self { least: 0, most: u64::MAX };
    const NOTHING: Self = Self::exactly(0);
    /// What no value has been added to yet.
    const EMPTY: Self = Self { least: u64::MAX, most: 0 };

    const fn exactly(size: u64) -> Self {
        Self { least: size, most: size }
    }

    fn with(self, other: Self, join: impl Fn(u64, u64) -> u64) -> Self {
        Self { least: join(self.least, other.least), most: join(self.most, other.most) }
    }

    fn plus(self, other: Self) -> Self {
        self.with(other, u64::saturating_add)
    }

    fn times(self, other: Self) -> Self {
        self.with(other, u64::saturating_mul)
    }

    fn scaled(self, factor: f64) -> Self {
        Self { least: scaled(self.least, factor), most: scaled(self.most, factor) }
    }

    /// What covers both.
    fn or(self, other: Self) -> Self {
        Self { least: self.least.min(other.least), most: self.most.max(other.most) }
    }
}

/// The sizes of what is in a list or map.
#[derive(Debug, Clone, Copy)]
struct Inside {
    is_list: bool,
    key: Span,
    value: Span,
}

impl Inside {
    fn or(one: Option<Self>, other: Option<Self>) -> Option<Self> {
        let (one, other) = (one?, other?);
        Some(Self { key: one.key.or(other.key), value: one.value.or(other.value), ..one })
    }
}

/// Steps from a variable to a value.
type Path = Vec<String>;

#[derive(Debug, Clone)]
struct Variable {
    name: String,
    path: Path,
    size: Option<Span>,
    inside: Option<Inside>,
}

/// The most that an expression may cost; its variables `self` and `oldSelf` have a shape.
pub(crate) fn most(expr: &Expr, checked: &Checked, shape: &Shape) -> u64 {
    let mut estimate = Estimate {
        checked,
        shape,
        paths: BTreeMap::new(),
        sizes: BTreeMap::new(),
        insides: BTreeMap::new(),
        variables: Vec::new(),
    };
    estimate.cost(expr).most
}

struct Estimate<'a> {
    checked: &'a Checked,
    shape: &'a Shape,
    /// By the ids of expressions, as the others.
    paths: BTreeMap<usize, Path>,
    sizes: BTreeMap<usize, Span>,
    insides: BTreeMap<usize, Inside>,
    variables: Vec<Variable>,
}

impl Estimate<'_> {
    fn type_of(&self, of: &Expr) -> &Type {
        &self.checked.types[of.id]
    }

    fn variable(&self, name: &str) -> Option<&Variable> {
        self.variables.iter().rev().find(|own| own.name == name)
    }

    fn path(&self, of: &Expr) -> Path {
        if let Kind::Name(name) = &of.kind
            && let Some(variable) = self.variable(name)
        {
            return variable.path.clone();
        }
        self.paths.get(&of.id).cloned().unwrap_or_default()
    }

    fn below(&self, of: &Expr, step: &str) -> Path {
        let mut path = self.path(of);
        path.push(step.to_owned());
        path
    }

    /// The size of what lies at the end of a path.
    fn at(&self, path: &[String]) -> Option<Span> {
        let mut shape = self.shape;
        for step in path.get(1..).filter(|_| !path.is_empty())? {
            shape = match (&shape.of, step.as_str()) {
                (Of::List(items, _), "@items" | "@values") => items,
                (Of::Map(values), "@items" | "@values") => values,
                (Of::Map(_), "@keys") => return Some(Span::NOTHING),
                (Of::Object(members), name) => members.named(name)?,
                _ => return None,
            };
        }
        Some(Span { least: 0, most: shape.most })
    }

    fn size(&mut self, of: &Expr) -> Option<Span> {
        if let Some(known) = self.sizes.get(&of.id) {
            return Some(*known);
        }
        let own = match &of.kind {
            Kind::Literal(Literal::Text(text)) => Some(text.chars().count()),
            Kind::Literal(Literal::Bytes(bytes)) => Some(bytes.len()),
            Kind::Literal(_) => Some(1),
            Kind::List(items) => Some(items.len()),
            Kind::Map(entries) => Some(entries.len()),
            _ => None,
        };
        if let Some(own) = own {
            return Some(Span::exactly(own as u64));
        }
        let path = self.path(of);
        if let Some(found) = self.at(&path) {
            self.sizes.insert(of.id, found);
            return Some(found);
        }
        if is_scalar(self.type_of(of)) {
            return Some(Span::exactly(1));
        }
        match &of.kind {
            Kind::Name(name) => self.variable(name).and_then(|variable| variable.size),
            _ => None,
        }
    }

    fn sized(&mut self, of: &Expr) -> Span {
        self.size(of).unwrap_or(Span::UNKNOWN)
    }

    fn inside(&self, of: &Expr) -> Option<Inside> {
        let known = self.insides.get(&of.id).copied();
        known.or_else(|| match &of.kind {
            Kind::Name(name) => self.variable(name).and_then(|variable| variable.inside),
            _ => None,
        })
    }

    fn set(&mut self, of: &Expr, size: Option<Span>, inside: Option<Inside>) {
        if let Some(size) = size {
            self.sizes.insert(of.id, size);
        }
        if let Some(inside) = inside {
            self.insides.insert(of.id, inside);
        }
    }

    fn cost(&mut self, expr: &Expr) -> Span {
        match &expr.kind {
            Kind::Literal(_) | Kind::Object { .. } => Span::NOTHING,
            Kind::Name(name) => {
                let own = self.variable(name).map(|variable| variable.path.clone());
                self.paths.insert(expr.id, own.unwrap_or_else(|| vec![name.clone()]));
                Span::exactly(1)
            }
            Kind::Select { of, field, is_test } => {
                let cost = self.cost(of);
                if *is_test {
                    return cost;
                }
                let path = self.below(of, field);
                self.paths.insert(expr.id, path);
                let is_sure = matches!(self.type_of(of), Type::Map(..) | Type::Object(_));
                cost.plus(Span::exactly(u64::from(is_sure)))
            }
            Kind::Call(call) => self.call(expr, call),
            Kind::List(items) => {
                let mut value = if items.is_empty() { Span::NOTHING } else { Span::EMPTY };
                let mut all = Span::exactly(LIST);
                for item in items {
                    all = all.plus(self.cost(&item.value));
                    value = value.or(self.sized(&item.value));
                }
                let inside = Inside { is_list: true, key: Span::exactly(1), value };
                self.set(expr, None, Some(inside));
                all
            }
            Kind::Map(entries) => {
                let first = if entries.is_empty() { Span::NOTHING } else { Span::EMPTY };
                let (mut key, mut value, mut all) = (first, first, Span::exactly(MAP));
                for entry in entries {
                    all = all.plus(self.cost(&entry.key)).plus(self.cost(&entry.value));
                    key = key.or(self.sized(&entry.key));
                    value = value.or(self.sized(&entry.value));
                }
                self.set(expr, None, Some(Inside { is_list: false, key, value }));
                all
            }
            Kind::Fold(fold) => self.fold(expr, fold),
        }
    }

    fn fold(&mut self, expr: &Expr, fold: &Fold) -> Span {
        let mut all = self.cost(&fold.range).plus(self.cost(&fold.first));
        let (size, inside) = (self.size(&fold.first), self.inside(&fold.first));
        let path = self.path(&fold.first);
        self.variables.push(Variable { name: fold.carried.clone(), path, size, inside });
        let is_name = matches!(&fold.range.kind, Kind::List(items) if items.is_empty())
            && matches!(fold.condition.kind, Kind::Literal(Literal::Bool(false)));
        if is_name {
            all = all.plus(self.cost(&fold.result));
            self.variables.pop();
            let (size, inside) = (self.size(&fold.result), self.inside(&fold.result));
            self.set(expr, size, inside);
            return all;
        }
        let outside = self.variables.len();
        self.enter(fold);
        let each = self.cost(&fold.condition).plus(self.cost(&fold.step));
        self.variables.truncate(outside);
        all = all.plus(self.cost(&fold.result));
        self.variables.pop();
        let count = self.sized(&fold.range);
        match fold.first.kind {
            Kind::Literal(_) => {
                let size = self.size(&fold.first);
                self.set(expr, size, None);
            }
            _ => {
                let inside = self.inside(&fold.step);
                self.set(expr, Some(count), inside);
            }
        }
        all.plus(count.times(each))
    }

    /// The variables of a loop.
    fn enter(&mut self, fold: &Fold) {
        let inside = self.inside(&fold.range);
        let is_list = match inside {
            Some(inside) => inside.is_list,
            None => matches!(self.type_of(&fold.range), Type::List(_)),
        };
        let key = (if is_list { "@indices" } else { "@keys" }, inside.map(|inside| inside.key));
        let value = (if is_list { "@items" } else { "@values" }, inside.map(|inside| inside.value));
        let first = if is_list && fold.second.is_none() { value } else { key };
        let second = fold.second.as_ref().map(|name| (name, value));
        for (name, (step, size)) in [(&fold.item, first)].into_iter().chain(second) {
            let path = self.below(&fold.range, step);
            self.variables.push(Variable { name: name.clone(), path, size, inside: None });
        }
    }

    fn call(&mut self, expr: &Expr, call: &Call) -> Span {
        let overloads = self.checked.overloads[expr.id].clone();
        if call.function == "dyn" {
            let cost = self.cost(&call.args[0]).plus(Span::exactly(1));
            let (size, inside) = (self.size(&call.args[0]), self.inside(&call.args[0]));
            self.set(expr, size, inside);
            return cost;
        }
        let costs: Vec<Span> = call.args.iter().map(|arg| self.cost(arg)).collect();
        let is_member = crate::functions::named(&call.function)
            .is_some_and(|all| all.iter().any(|it| it.is_member && overloads.contains(&it.id)));
        let target = call.target.as_deref().filter(|_| is_member);
        let function = match &call.target {
            Some(target) if !is_member => {
                format!("{}.{}", target.qualified_name().unwrap_or_default(), call.function)
            }
            _ => call.function.clone(),
        };
        let of_target = target.map_or(Span::NOTHING, |target| self.cost(target));
        let mut all = Span::EMPTY;
        let mut size: Option<Span> = None;
        for overload in overloads {
            let (cost, made) =
                self.overload(expr, (&function, overload), target, (&call.args, &costs));
            all = all.or(cost);
            size = match (size, made) {
                (Some(size), Some(made)) => Some(size.or(made)),
                (size, made) => size.or(made),
            };
            if matches!(overload, "index_list" | "index_map") {
                size = self.inside(&call.args[0]).map(|inside| inside.value);
                let step = if overload == "index_list" { "@items" } else { "@values" };
                let path = self.below(&call.args[0], step);
                self.paths.insert(expr.id, path);
            }
            size = size.or_else(|| self.size(expr));
        }
        self.set(expr, size, None);
        of_target.plus(all)
    }

    /// What one way to call a function costs, with its arguments, and how large that is which it makes.
    fn overload(
        &mut self,
        expr: &Expr,
        (function, overload): (&str, &str),
        target: Option<&Expr>,
        (args, costs): (&[Expr], &[Span]),
    ) -> (Span, Option<Span>) {
        let given = costs.iter().fold(Span::NOTHING, |all, cost| all.plus(*cost));
        let own: Vec<Span> = target.into_iter().chain(args).map(|arg| self.sized(arg)).collect();
        let first = own.first().copied().unwrap_or(Span::UNKNOWN);
        let second = own.get(1).copied().unwrap_or(Span::UNKNOWN);
        let one = Span::exactly(1);
        let text = |size: Span| size.scaled(TEXT);
        let (cost, made) = match function {
            "_&&_" | "_||_" => {
                let most = costs[0].plus(costs[1]).most;
                return (Span { least: costs[0].least, most }, None);
            }
            "_?_:_" => {
                let inside = Inside::or(self.inside(&args[1]), self.inside(&args[2]));
                self.set(expr, None, inside);
                let size = self.sized(&args[1]).or(self.sized(&args[2]));
                return (costs[0].plus(costs[1].or(costs[2])), Some(size));
            }
            "@in" if overload == "in_list" => (second, None),
            "_+_" if matches!(overload, "add_string" | "add_bytes" | "add_list") => {
                let inside = Inside::or(self.inside(&args[0]), self.inside(&args[1]));
                self.set(expr, None, inside);
                let made = first.plus(second);
                (if overload == "add_list" { one } else { text(made) }, Some(made))
            }
            "_==_" if self.is_quickly_compared(args) => (one, None),
            "_==_" | "_!=_" | "_<_" | "_<=_" | "_>_" | "_>=_"
                if matches!(function, "_==_" | "_!=_")
                    || overload.ends_with("_string")
                    || overload.ends_with("_bytes") =>
            {
                let most = first.most.min(second.most);
                (text(Span { least: u64::from(most > 0), most }), None)
            }
            _ => self
                .of_texts((function, overload), target, args, &own)
                .unwrap_or_else(|| self.of_lists((function, overload), args, &own)),
        };
        (cost.plus(given), made)
    }

    /// Functions that go over texts.
    fn of_texts(
        &self,
        (function, overload): (&str, &str),
        target: Option<&Expr>,
        args: &[Expr],
        own: &[Span],
    ) -> Option<(Span, Option<Span>)> {
        let first = own.first().copied().unwrap_or(Span::UNKNOWN);
        let second = own.get(1).copied().unwrap_or(Span::UNKNOWN);
        let text = |size: Span| size.scaled(TEXT);
        let pattern = || text(first.plus(Span::exactly(1))).times(second.scaled(PATTERN));
        Some(match function {
            "isSorted" | "sum" | "max" | "min" | "indexOf" | "lastIndexOf" => {
                (self.traversed(target, first), None)
            }
            "url" | "lowerAscii" | "upperAscii" | "substring" | "trim" => {
                (text(first), Some(first))
            }
            "replace" => (first.scaled(2.0 * TEXT), Some(replaced(own))),
            "split" => {
                let most = match args.get(1).map(|arg| &arg.kind) {
                    Some(Kind::Literal(Literal::Int(most))) => {
                        u64::try_from(*most).unwrap_or(u64::MAX)
                    }
                    _ => first.most,
                };
                (first.scaled(2.0 * TEXT), Some(Span { least: 0, most }))
            }
            "join" => {
                let made = self.joined(target, first, own.get(1).copied());
                (text(made), Some(made))
            }
            "find" | "findAll" => (pattern(), Some(Span { least: 0, most: first.most })),
            "matches" if overload == "matches_string" => (pattern(), None),
            "cidr" | "isIP" | "isCIDR" | "quantity" | "isQuantity" | "semver" | "isSemver"
            | "startsWith" | "endsWith" | "format" => {
                let size =
                    if matches!(function, "startsWith" | "endsWith") { second } else { first };
                (text(size), None)
            }
            "ip" if overload != "cidr_ip" => (text(first), None),
            "ip.isCanonical" => (first.scaled(2.0 * TEXT), None),
            "contains" => (text(first).times(text(second)), None),
            "containsIP" | "containsCIDR" => (within_network(overload, second), None),
            "validate" => (text(second).scaled(128.0 * PATTERN), None),
            "string" if overload == "bytes_to_string" => {
                (text(first), Some(Span { least: first.least / 4, most: first.most }))
            }
            "bytes" if overload == "string_to_bytes" => {
                let most = first.most.wrapping_mul(4);
                (text(first), Some(Span { least: first.least, most }))
            }
            "strings.quote" => {
                // What overflows begins again with nothing upstream, too.
                let most = first.most.wrapping_mul(2).wrapping_add(2);
                (text(first), Some(Span { least: first.least.saturating_add(2), most }))
            }
            _ => return None,
        })
    }

    /// Going over a list, or over a text.
    fn traversed(&self, target: Option<&Expr>, size: Span) -> Span {
        let Some(target) = target else { return Span::exactly(1) };
        let Type::List(item) = self.type_of(target) else { return size.scaled(TEXT) };
        let one = Span::exactly(1);
        if !matches!(**item, Type::Text | Type::Bytes) {
            return size.times(one);
        }
        size.times(one.plus(self.item(target).scaled(TEXT)))
    }

    /// The size of the items of a list, if it is one of the object.
    fn item(&self, of: &Expr) -> Span {
        let is_known = !self.path(of).is_empty();
        let found = is_known.then(|| self.at(&self.below(of, "@items"))).flatten();
        found.unwrap_or(Span::UNKNOWN)
    }

    fn joined(&self, target: Option<&Expr>, count: Span, by: Option<Span>) -> Span {
        let all = count.times(target.map_or(Span::UNKNOWN, |target| self.item(target)));
        let between =
            Span { least: count.least.saturating_sub(1), most: count.most.saturating_sub(1) };
        by.map_or(all, |by| all.plus(by.times(between)))
    }

    fn is_quickly_compared(&self, args: &[Expr]) -> bool {
        let [a, b] = args else { return false };
        let (a, b) = (self.type_of(a), self.type_of(b));
        let is_quick = |own: &Own| !matches!(own, Own::Url | Own::Format);
        a == b && matches!(a, Type::Own(own) if is_quick(own))
    }

    /// Functions that make lists, or compare them as sets; what is left costs one.
    fn of_lists(
        &self,
        (function, overload): (&str, &str),
        args: &[Expr],
        own: &[Span],
    ) -> (Span, Option<Span>) {
        let one = Span::exactly(1);
        let (Some(first), second) = (own.first().copied(), own.get(1).copied()) else {
            return (one, None);
        };
        let number = |place: usize, or: u64| match args.get(place).map(|arg| &arg.kind) {
            Some(Kind::Literal(Literal::Int(number))) => u64::try_from(*number).unwrap_or(0),
            _ => or,
        };
        let making = |factor: f64, size: Span| {
            (size.scaled(factor).plus(Span::exactly(1 + LIST)), Some(size))
        };
        let second = second.unwrap_or(Span::UNKNOWN);
        #[expect(clippy::cast_precision_loss, reason = "it need not be exact")]
        match function {
            "sets.contains" | "sets.intersects" => {
                (first.times(second).scaled(1.0).plus(one), None)
            }
            "sets.equivalent" => (first.times(second).scaled(2.0).plus(one), None),
            "slice" => making(1.0, Span::exactly(number(1, first.most).wrapping_sub(number(0, 0)))),
            "lists.range" => making(1.0, Span::exactly(number(0, u64::MAX))),
            "reverse" => making(1.0, first),
            "flatten" if args.is_empty() => making(1.0, first),
            "flatten" => making(number(0, u64::MAX) as f64, first),
            "distinct" => making(2.0, first.times(first)),
            "sort" | "@sortByAssociatedKeys" => {
                let keys = if function == "sort" { first } else { second };
                let is_text = overload.contains("_string_") || overload.contains("_bytes_");
                making(if is_text { 2.0 + TEXT } else { 2.0 }, keys.times(keys))
            }
            _ => (one, None),
        }
    }
}

fn is_scalar(of: &Type) -> bool {
    match of {
        Type::Optional(of) => is_scalar(of),
        other => matches!(
            other,
            Type::Bool | Type::Double | Type::Duration | Type::Int | Type::Time | Type::Uint
        ),
    }
}

/// How long a text can get by replacing parts of it.
fn replaced(own: &[Span]) -> Span {
    let [text, old, new, ..] = own else { return Span::UNKNOWN };
    // How often, and how much of the text stays, when the replaced part is that long.
    let one = |length: u64, old: u64, is_never: bool| {
        if old == 0 {
            (length.saturating_add(1), length)
        } else if is_never {
            (0, length)
        } else {
            (length.div_ceil(old), 0)
        }
    };
    let (most, most_kept) = one(text.most, old.least, new.most <= old.least);
    let (least, least_kept) = one(text.least, old.most, old.most <= new.least);
    Span { least, most }.times(*new).plus(Span { least: least_kept, most: most_kept })
}

fn within_network(overload: &str, other: Span) -> Span {
    let address = Span { least: 4, most: 16 };
    let mut cost = address.plus(address).scaled(TEXT);
    if overload.starts_with("cidr_contains_cidr") {
        cost = cost.plus(address.scaled(TEXT)).plus(Span::exactly(1));
    }
    if overload.ends_with("_string") {
        cost = cost.plus(other.scaled(TEXT));
    }
    cost
}
