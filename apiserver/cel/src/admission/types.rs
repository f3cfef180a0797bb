//! The static types of `request`, `namespaceObject` and of variables.

use std::sync::LazyLock;

use crate::shape::{ListKind, Members, Of, Shape, escape};
use crate::types::Type;

pub(super) static REQUEST: LazyLock<Type> = LazyLock::new(|| {
    let kind = object("GroupVersionKind", &[("group version kind", Of::Text)]);
    let resource = object("GroupVersionResource", &[("group version resource", Of::Text)]);
    let user =
        [("username uid", Of::Text), ("groups", list(Of::Text)), ("extra", map(list(Of::Text)))];
    let request = [
        ("kind requestKind", kind),
        ("resource requestResource", resource),
        ("subResource requestSubResource name namespace operation", Of::Text),
        ("userInfo", object("UserInfo", &user)),
        ("dryRun", Of::Bool),
        ("options", Of::Untyped),
    ];
    shape(object("AdmissionRequest", &request)).to_type()
});

pub(super) static NAMESPACE: LazyLock<Type> = LazyLock::new(|| {
    let metadata = [
        // Upstream declares `UID` in capitals.
        ("name generateName namespace UID resourceVersion", Of::Text),
        ("labels annotations", map(Of::Text)),
        ("creationTimestamp deletionTimestamp", Of::DateTime),
        ("deletionGracePeriodSeconds generation", Of::Int),
        ("finalizers", list(Of::Text)),
    ];
    let condition =
        [("status type message reason", Of::Text), ("lastTransitionTime", Of::DateTime)];
    let status =
        [("conditions", list(object("NamespaceCondition", &condition))), ("phase", Of::Text)];
    let namespace = [
        ("metadata", object("NamespaceMetadata", &metadata)),
        ("spec", object("NamespaceSpec", &[("finalizers", list(Of::Text))])),
        ("status", object("NamespaceStatus", &status)),
    ];
    shape(object("Namespace", &namespace)).to_type()
});

/// Sizes do not matter here: no cost is estimated.
fn shape(of: Of) -> Shape {
    Shape::plain(of, 0, 0)
}

fn list(items: Of) -> Of {
    Of::List(shape(items).into(), ListKind::Atomic.into())
}

fn map(values: Of) -> Of {
    Of::Map(shape(values).into())
}

/// An object type. Each row names the fields of one type, with spaces between them.
fn object(name: &str, rows: &[(&str, Of)]) -> Of {
    let all = rows.iter().flat_map(|(fields, of)| {
        fields.split(' ').filter_map(escape).map(|field| (field, shape(of.clone())))
    });
    Of::Object(Members { name: format!("kubernetes.{name}"), all: all.collect() }.into())
}

/// The type of a variable whose expression has a type: only scalars, lists and maps keep theirs.
pub(super) fn of_variable(of: &Type) -> Type {
    match of {
        Type::List(items) => Type::list(of_variable(items)),
        Type::Map(keys, values) => Type::map(of_variable(keys), of_variable(values)),
        Type::Meta(_) | Type::Optional(_) | Type::Own(_) | Type::Object(_) | Type::Struct(_) => {
            Type::Dyn
        }
        scalar => scalar.clone(),
    }
}
