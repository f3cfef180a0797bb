//! The types of all parts of an expression, and which functions are meant.

use std::collections::BTreeMap;

use crate::ast::{Call, Entry, Expr, Fold, Given, Kind, Literal};
use crate::faults::Fault;
use crate::functions::{self, Overload};
use crate::parser::Dialect;
use crate::shape::Shape;
use crate::types::{Known, Own, Rest, Type};

/// What a checked expression is.
#[derive(Debug)]
pub(crate) struct Checked {
    /// By the ids of its parts.
    pub(crate) types: Vec<Type>,
    /// Which ways to call a function come into question, by the ids of calls.
    pub(crate) overloads: Vec<Vec<&'static str>>,
    pub(crate) faults: Vec<Fault>,
}

/// The names that an expression may use.
#[derive(Debug, Default)]
pub(crate) struct Declarations<'a> {
    pub(crate) globals: Vec<(&'static str, Type)>,
    /// The fields of `variables`.
    pub(crate) variables: Option<&'a BTreeMap<String, Declared>>,
    /// The greatest height among them.
    pub(crate) highest_variable: usize,
    /// Whether `Object{..}`, `JSONPatch{..}` and `jsonpatch.escapeKey` exist.
    pub(crate) has_patch_types: bool,
    pub(crate) dialect: Dialect,
}

/// A variable of a policy.
#[derive(Debug)]
pub(crate) struct Declared {
    /// Its position among the variables.
    pub(crate) index: usize,
    pub(crate) of: Type,
    /// See [`crate::compile::Compiled::height`].
    pub(crate) height: usize,
}

/// The one global that has a dot in its name.
pub(crate) const REQUEST_RESOURCE: &str = "authorizer.requestResource";

pub(crate) fn check(expr: &Expr, parts: usize, declarations: &Declarations<'_>) -> Checked {
    let mut checker = Checker {
        types: vec![Type::Dyn; parts],
        overloads: vec![Vec::new(); parts],
        faults: Vec::new(),
        known: Known::default(),
        open: 0,
        scopes: declarations
            .globals
            .iter()
            .map(|(name, of)| ((*name).to_owned(), of.clone()))
            .collect(),
        declarations,
    };
    checker.check(expr);
    let Checker { types, known, overloads, faults, .. } = checker;
    let types = types.iter().map(|of| known.settled(of, Rest::Dyn)).collect();
    Checked { types, overloads, faults }
}

struct Checker<'a> {
    declarations: &'a Declarations<'a>,
    types: Vec<Type>,
    overloads: Vec<Vec<&'static str>>,
    faults: Vec<Fault>,
    known: Known,
    /// How many open types there are.
    open: usize,
    /// Later ones hide earlier ones.
    scopes: Vec<(String, Type)>,
}

impl Checker<'_> {
    fn fault(&mut self, of: &Expr, text: String) {
        self.faults.push(Fault { at: of.at, text });
    }

    fn undeclared(&mut self, of: &Expr, name: &str) -> Type {
        self.fault(of, format!("undeclared reference to '{name}' (in container '')"));
        Type::Error
    }

    fn mismatch(&mut self, of: &Expr, wanted: &Type, found: &Type) {
        self.fault(of, format!("expected type '{wanted}' but found '{found}'"));
    }

    fn fresh(&mut self) -> Type {
        self.open += 1;
        Type::Open(self.open - 1)
    }

    fn type_of(&self, of: &Expr) -> Type {
        self.types[of.id].clone()
    }

    fn check(&mut self, expr: &Expr) -> Type {
        let found = self.find(expr);
        self.types[expr.id] = found.clone();
        found
    }

    fn find(&mut self, expr: &Expr) -> Type {
        match &expr.kind {
            Kind::Literal(literal) => match literal {
                Literal::Null => Type::Null,
                Literal::Bool(_) => Type::Bool,
                Literal::Int(_) => Type::Int,
                Literal::Uint(_) => Type::Uint,
                Literal::Double(_) => Type::Double,
                Literal::Text(_) => Type::Text,
                Literal::Bytes(_) => Type::Bytes,
            },
            Kind::Name(name) => self.variable(name).unwrap_or_else(|| self.undeclared(expr, name)),
            Kind::Select { of, field, is_test } => {
                let found = self.select(expr, of, field);
                if *is_test { Type::Bool } else { self.known.settled(&found, Rest::Open) }
            }
            Kind::Call(call) => self.call(expr, call),
            Kind::List(items) => {
                let mut joined = None;
                for item in items {
                    self.join(&mut joined, &item.value, item.given);
                }
                Type::list(joined.unwrap_or_else(|| self.fresh()))
            }
            Kind::Map(entries) => {
                let (mut key, mut value) = (None, None);
                for entry in entries {
                    self.join(&mut key, &entry.key, Given::Always);
                    self.join(&mut value, &entry.value, entry.given);
                }
                let key = key.unwrap_or_else(|| self.fresh());
                Type::map(key, value.unwrap_or_else(|| self.fresh()))
            }
            Kind::Object { name, fields } => self.struct_literal(expr, name, fields),
            Kind::Fold(fold) => self.fold(fold),
        }
    }

    fn struct_literal(&mut self, expr: &Expr, name: &str, fields: &[Entry]) -> Type {
        let is_patch_type = matches!(name, "JSONPatch" | "Object") || name.starts_with("Object.");
        if !(is_patch_type && self.declarations.has_patch_types) {
            return self.undeclared(expr, name);
        }
        for Entry { key, value, given } in fields {
            let Kind::Literal(Literal::Text(field)) = &key.kind else { continue };
            let found = self.element(value, *given);
            let wanted = self.defined(key, field, struct_field(name, field));
            if !self.known.fit(&wanted, &found) {
                let text = format!(
                    "expected type of field '{field}' is '{wanted}' but provided type is '{found}'"
                );
                self.fault(key, text);
            }
        }
        Type::Struct(name.into())
    }

    /// The type of a field, or a fault if there is no such field.
    fn defined(&mut self, expr: &Expr, field: &str, found: Option<Type>) -> Type {
        found.unwrap_or_else(|| {
            self.fault(expr, format!("undefined field '{field}'"));
            Type::Error
        })
    }

    fn variable(&self, name: &str) -> Option<Type> {
        let name = name.strip_prefix('.').unwrap_or(name);
        let own = self.scopes.iter().rev().find(|(own, _)| own == name).map(|(_, of)| of.clone());
        own.or_else(|| Some(Type::Meta(Some(functions::simple(name)?.into()))))
    }

    fn select(&mut self, expr: &Expr, of: &Expr, field: &str) -> Type {
        let name = expr
            .qualified_name()
            .filter(|name| field.starts_with(char::is_uppercase) || name == REQUEST_RESOURCE);
        if let Some(found) = name.and_then(|name| self.variable(&name)) {
            return found;
        }
        self.check(of);
        self.member(expr, of, field)
    }

    fn member(&mut self, expr: &Expr, of: &Expr, field: &str) -> Type {
        let (target, is_optional) = self.known.settled(&self.type_of(of), Rest::Open).unwrapped();
        let found = match &target {
            Type::Map(_, value) => (**value).clone(),
            Type::Object(members) => {
                self.defined(expr, field, members.named(field).map(Shape::to_type))
            }
            Type::Struct(name) => self.defined(expr, field, struct_field(name, field)),
            Type::Own(Own::Variables) => {
                let declared = self.declarations.variables.and_then(|all| all.get(field));
                self.defined(expr, field, declared.map(|declared| declared.of.clone()))
            }
            Type::Own(own) if own.name().starts_with("kubernetes.") => {
                self.fault(expr, format!("unexpected failed resolution of '{}'", own.name()));
                Type::Error
            }
            Type::Open(_) => {
                self.known.fit(&Type::Dyn, &target);
                Type::Dyn
            }
            other => {
                if !other.is_dynamic() {
                    self.fault(expr, format!("type '{other}' does not support field selection"));
                }
                Type::Dyn
            }
        };
        if is_optional { Type::optional(found) } else { found }
    }

    fn call(&mut self, expr: &Expr, call: &Call) -> Type {
        if call.function == "_?._" {
            return self.optional_select(expr, &call.args);
        }
        for arg in &call.args {
            self.check(arg);
        }
        let name = call.function.strip_prefix('.').unwrap_or(&call.function);
        let Some(target) = &call.target else {
            return match functions::named(name) {
                Some(overloads) => self.resolve(expr, (name, overloads), None, &call.args),
                None => self.undeclared(expr, name),
            };
        };
        let qualified = target.qualified_name().map(|prefix| format!("{prefix}.{name}"));
        if let Some(qualified) = qualified
            && (self.declarations.has_patch_types || qualified != "jsonpatch.escapeKey")
            && let Some(overloads) = functions::named(&qualified)
        {
            return self.resolve(expr, (&qualified, overloads), None, &call.args);
        }
        self.check(target);
        match functions::named(name) {
            Some(overloads) => self.resolve(expr, (name, overloads), Some(target), &call.args),
            None => self.undeclared(expr, name),
        }
    }

    fn optional_select(&mut self, expr: &Expr, args: &[Expr]) -> Type {
        let [of, field] = args else { return Type::Error };
        let Kind::Literal(Literal::Text(field)) = &field.kind else { return Type::Error };
        self.check(of);
        self.overloads[expr.id] = vec!["select_optional_field"];
        let (found, _) = self.member(expr, of, field).unwrapped();
        self.known.settled(&Type::optional(found), Rest::Open)
    }

    fn resolve(
        &mut self,
        expr: &Expr,
        (name, overloads): (&str, &'static [Overload]),
        target: Option<&Expr>,
        args: &[Expr],
    ) -> Type {
        let given: Vec<Type> =
            target.into_iter().chain(args).map(|arg| self.type_of(arg)).collect();
        if matches!(name, "_&&_" | "_||_") {
            return self.logic(expr, &overloads[0], args);
        }
        let mut result: Option<Type> = None;
        for overload in overloads.iter().filter(|it| it.is_member == target.is_some()) {
            let first = self.open;
            self.open += overload.open;
            let wanted: Vec<Type> = overload.args.iter().map(|arg| arg.fresh(first)).collect();
            if !self.known.fit_all(&given, &wanted) {
                continue;
            }
            self.overloads[expr.id].push(overload.id);
            let own = self.known.settled(&overload.result.fresh(first), Rest::Open);
            result = Some(match result {
                None => own,
                Some(before) if before == Type::Dyn || before == own => before,
                Some(_) => Type::Dyn,
            });
        }
        result.unwrap_or_else(|| {
            let shown: Vec<String> =
                given.iter().map(|of| self.known.settled(of, Rest::Dyn).to_string()).collect();
            let (target, args) = shown.split_at(usize::from(target.is_some()));
            let dot = if target.is_empty() { "" } else { "." };
            let signature = format!("{}{dot}({})", target.concat(), args.join(", "));
            let text = format!("found no matching overload for '{name}' applied to '{signature}'");
            self.fault(expr, text);
            Type::Error
        })
    }

    fn logic(&mut self, expr: &Expr, overload: &Overload, args: &[Expr]) -> Type {
        let mut result = Type::Bool;
        for arg in args {
            let of = self.type_of(arg);
            if !self.known.fit(&of, &Type::Bool) {
                self.mismatch(arg, &Type::Bool, &of);
                result = Type::Error;
            }
        }
        self.overloads[expr.id] = vec![overload.id];
        result
    }

    /// The type of an element of a literal; behind a `?`, that of the optional's content.
    fn element(&mut self, item: &Expr, given: Given) -> Type {
        let own = self.check(item);
        if given == Given::Always {
            return own;
        }
        let (inside, is_one) = own.unwrapped();
        if !is_one && inside != Type::Dyn {
            self.mismatch(item, &Type::optional(inside.clone()), &inside);
        }
        inside
    }

    /// The type of all items so far, and of another one.
    fn join(&mut self, joined: &mut Option<Type>, item: &Expr, given: Given) {
        let own = self.element(item, given);
        *joined = Some(match joined.take() {
            None => own,
            Some(before) if self.known.fit(&before, &own) => Known::most_general(&before, &own),
            // Whether they may differ is decided when all is known: see `literals`.
            Some(_) => Type::Dyn,
        });
    }

    fn fold(&mut self, fold: &Fold) -> Type {
        self.check(&fold.range);
        let carried = self.check(&fold.first);
        let range = self.known.settled(&self.type_of(&fold.range), Rest::Open);
        self.scopes.push((fold.carried.clone(), carried.clone()));
        let has_second = fold.second.is_some();
        let (item, second) = match &range {
            Type::List(item) if has_second => (Type::Int, (**item).clone()),
            Type::List(item) => ((**item).clone(), Type::Dyn),
            Type::Map(key, value) => ((**key).clone(), (**value).clone()),
            Type::Dyn | Type::Error | Type::Open(_) => {
                self.known.fit(&Type::Dyn, &range);
                (Type::Dyn, Type::Dyn)
            }
            other => {
                let text = format!(
                    "expression of type '{other}' cannot be range of a comprehension (must be \
                     list, map, or dynamic)"
                );
                self.fault(&fold.range, text);
                (Type::Error, Type::Error)
            }
        };
        let outside = self.scopes.len();
        self.scopes.push((fold.item.clone(), item));
        self.scopes.extend(fold.second.clone().map(|name| (name, second)));
        self.check(&fold.condition);
        self.assert(&fold.condition, &Type::Bool);
        self.check(&fold.step);
        self.assert(&fold.step, &carried);
        self.scopes.truncate(outside);
        self.check(&fold.result);
        self.scopes.pop();
        self.known.settled(&self.type_of(&fold.result), Rest::Open)
    }

    fn assert(&mut self, of: &Expr, wanted: &Type) {
        let found = self.type_of(of);
        if !self.known.fit(wanted, &found) {
            self.mismatch(of, wanted, &found);
        }
    }
}

/// The type of a field of a struct literal. Any field of an `Object` is dynamic.
fn struct_field(name: &str, field: &str) -> Option<Type> {
    match (name, field) {
        ("JSONPatch", "op" | "path" | "from") => Some(Type::Text),
        ("JSONPatch", field) if field != "value" => None,
        _ => Some(Type::Dyn),
    }
}
