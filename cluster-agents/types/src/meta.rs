//! What all kinds share: metadata, selectors, times, quantities, and what discovery answers.

use std::collections::BTreeMap;

use jiff::Timestamp;

use crate::Field;
use crate::field::{Dropped, write_plain};
use crate::json::Mismatch;
use crate::record::{Record, record};

/// An object with a name of its own, such as a pod.
pub trait Object: Record + Clone + Default + serde::Serialize {
    /// The API group; empty for the first one.
    const GROUP: &'static str;
    /// The version in which it is read and written.
    const VERSION: &'static str;
    /// What it is called in the object.
    const KIND: &'static str;
    /// What it is called in paths.
    const PLURAL: &'static str;

    /// What all objects have.
    fn metadata(&self) -> &ObjectMeta;
}

/// `v1` or `apps/v1`.
#[must_use]
pub fn api_version(group: &str, version: &str) -> String {
    if group.is_empty() { version.to_owned() } else { format!("{group}/{version}") }
}

record! {
    /// Name, labels, owners and history of an object. Who has set which field is a large part of
    /// it, and no agent asks.
    ObjectMeta {
        name: Option<String> = "name",
        generate_name: Option<String> = "generateName",
        namespace: Option<String> = "namespace",
        uid: Option<String> = "uid",
        resource_version: Option<String> = "resourceVersion",
        generation: Option<i64> = "generation",
        creation_timestamp: Option<Time> = "creationTimestamp",
        deletion_timestamp: Option<Time> = "deletionTimestamp",
        deletion_grace_period_seconds: Option<i64> = "deletionGracePeriodSeconds",
        labels: Option<BTreeMap<String, String>> = "labels",
        annotations: Option<BTreeMap<String, String>> = "annotations",
        owner_references: Option<Vec<OwnerReference>> = "ownerReferences",
        finalizers: Option<Vec<String>> = "finalizers",
        managed_fields: Dropped = "managedFields",
    }

    /// An object that another one belongs to.
    OwnerReference {
        api_version: String = "apiVersion",
        kind: String = "kind",
        name: String = "name",
        uid: String = "uid",
        controller: Option<bool> = "controller",
        block_owner_deletion: Option<bool> = "blockOwnerDeletion",
    }

    /// Which labels an object must have.
    LabelSelector {
        match_labels: Option<BTreeMap<String, String>> = "matchLabels",
        match_expressions: Option<Vec<LabelSelectorRequirement>> = "matchExpressions",
    }

    /// One condition on a label.
    LabelSelectorRequirement {
        key: String = "key",
        operator: String = "operator",
        values: Option<Vec<String>> = "values",
    }

    /// One thing that is so, or not, about an object.
    Condition {
        type_: String = "type",
        status: String = "status",
        observed_generation: Option<i64> = "observedGeneration",
        last_transition_time: Option<Time> = "lastTransitionTime",
        reason: String = "reason",
        message: String = "message",
    }

    /// An object of which only the metadata is known.
    PartialObject {
        metadata: ObjectMeta = "metadata",
    }

    /// Objects of which only the metadata is known.
    PartialObjectList {
        metadata: ListMeta = "metadata",
        items: Vec<PartialObject> = "items",
    }

    /// What a list says of itself.
    ListMeta {
        remaining_item_count: Option<i64> = "remainingItemCount",
        resource_version: Option<String> = "resourceVersion",
        continue_: Option<String> = "continue",
    }

    /// Why a server refuses.
    Status {
        message: String = "message",
        reason: String = "reason",
        details: Option<StatusDetails> = "details",
        code: i32 = "code",
    }

    /// More about a refusal.
    StatusDetails {
        causes: Vec<StatusCause> = "causes",
    }

    /// One reason of several.
    StatusCause {
        reason: String = "reason",
        message: String = "message",
        field: String = "field",
    }

    /// The groups that a server serves.
    ApiGroupList {
        groups: Vec<ApiGroup> = "groups",
    }

    /// A group and its versions, the preferred one first if there is one.
    ApiGroup {
        name: String = "name",
        versions: Vec<GroupVersion> = "versions",
        preferred_version: Option<GroupVersion> = "preferredVersion",
    }

    /// One version of a group.
    GroupVersion {
        group_version: String = "groupVersion",
        version: String = "version",
    }

    /// The resources of one version of a group.
    ApiResourceList {
        resources: Vec<ApiResource> = "resources",
    }

    /// A resource, or (with a slash in its name) a part of one.
    ApiResource {
        name: String = "name",
        kind: String = "kind",
        namespaced: bool = "namespaced",
        verbs: Vec<String> = "verbs",
    }
}

/// The last second that can be counted. The API takes moments up to a day later.
const LAST: Timestamp = Timestamp::constant(253_402_207_200, 0);

fn parse_time(text: &str) -> Result<Timestamp, Mismatch> {
    match text.parse() {
        Ok(time) => Ok(time),
        Err(_) if text.starts_with("9999-12-3") => Ok(LAST),
        Err(error) => Err(Mismatch::new(&error)),
    }
}

macro_rules! time {
    ($(#[$about:meta])* $name:ident as $format:literal) => {
        $(#[$about])*
        #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
        pub struct $name(pub Timestamp);

        impl Field for $name {
            fn read(&mut self, text: &str) -> Result<(), Mismatch> {
                let mut time = String::new();
                time.read(text)?;
                self.0 = parse_time(&time)?;
                Ok(())
            }

            fn write(&self, out: &mut Vec<u8>) {
                write_plain(&self.0.strftime($format).to_string(), out);
            }
        }

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(&self.0.strftime($format))
            }
        }
    };
}

time! {
    /// A moment, to the second.
    Time as "%Y-%m-%dT%H:%M:%SZ"
}

time! {
    /// A moment, to the microsecond.
    MicroTime as "%Y-%m-%dT%H:%M:%S.%6fZ"
}

/// An amount such as `500m` or `2Gi`, as it was written.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Quantity(pub String);

impl Field for Quantity {
    fn read(&mut self, text: &str) -> Result<(), Mismatch> {
        // The server takes plain numbers, too.
        if text.starts_with('"') {
            return self.0.read(text);
        }
        text.clone_into(&mut self.0);
        Ok(())
    }

    fn write(&self, out: &mut Vec<u8>) {
        self.0.write(out);
    }
}

/// Any JSON value, byte for byte.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RawJson(pub String);

impl Field for RawJson {
    fn read(&mut self, text: &str) -> Result<(), Mismatch> {
        text.clone_into(&mut self.0);
        Ok(())
    }

    fn write(&self, out: &mut Vec<u8>) {
        out.extend(self.0.as_bytes());
    }
}

/// A number, or a text: the name of a port, or a percentage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IntOrString {
    /// `5`
    Int(i32),
    /// `"http"`, `"25%"`
    String(String),
}

impl Default for IntOrString {
    fn default() -> Self {
        Self::Int(0)
    }
}

impl Field for IntOrString {
    fn read(&mut self, text: &str) -> Result<(), Mismatch> {
        if text.starts_with('"') {
            let mut value = String::new();
            value.read(text)?;
            *self = Self::String(value);
        } else {
            let mut value = 0;
            value.read(text)?;
            *self = Self::Int(value);
        }
        Ok(())
    }

    fn write(&self, out: &mut Vec<u8>) {
        match self {
            Self::Int(value) => value.write(out),
            Self::String(value) => value.write(out),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::core::Pod;
    use crate::json;

    const POD: &str = r#"{"apiVersion":"v1","kind":"Pod","metadata":{"name":"p","creationTimestamp":null,
        "managedFields":[{"manager":"x"}],"labels":{"a":"b"}},
        "spec":{"containers":[{"name":"c","image":"i","newField":{"deep":[1,2]}}],"dnsPolicy":"Default"},
        "newPart":true}"#;

    #[test]
    fn what_is_not_declared_is_written_back() {
        let mut pod: Pod = json::parse(POD).unwrap();
        pod.metadata.name = Some("q".to_owned());
        assert_eq!(
            json::text(&pod),
            r#"{"apiVersion":"v1","kind":"Pod","metadata":{"name":"q","labels":{"a":"b"}},"#
                .to_owned()
                + r#""spec":{"containers":[{"name":"c","image":"i","newField":{"deep":[1,2]}}],"#
                + r#""dnsPolicy":"Default"},"newPart":true}"#
        );
    }

    #[test]
    fn the_order_of_fields_means_nothing() {
        let parse = |text: &str| json::parse::<Pod>(text).unwrap();
        assert_eq!(parse(r#"{"x":1,"y":{"a":1,"b":2}}"#), parse(r#"{"y": {"b":2, "a":1}, "x":1}"#));
        assert_ne!(parse(r#"{"x":1}"#), parse(r#"{"x":2}"#));
        assert_ne!(parse(r#"{"x":1}"#), parse("{}"));
    }

    #[test]
    fn the_end_of_all_time_is_a_time() {
        let text = r#"{"metadata":{"creationTimestamp":"9999-12-31T23:59:59Z"}}"#;
        let pod: Pod = json::parse(text).unwrap();
        let again: Pod = json::parse(&json::text(&pod)).unwrap();
        assert_eq!(pod.metadata, again.metadata, "a copy is equal to what it was made from");
    }

    #[test]
    fn a_mismatch_says_where_it_is() {
        let text = r#"{"spec":{"containers":[{"name":"a"},{"name":5}]}}"#;
        let why = json::parse::<Pod>(text).unwrap_err().to_string();
        assert!(why.starts_with("spec.containers.1.name: "), "{why}");
    }
}
