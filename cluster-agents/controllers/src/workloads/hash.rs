//! The hashes in the names of replica sets and controller revisions, equal to upstream's.
//!
//! Upstream hashes a pod template as Go prints its struct: every field with its Go name and type, such as
//! `(v1.HostAlias){IP:(string)1.2.3.4 Hostnames:([]string)[a b]}`. That text is rebuilt here from the schema.
//!
//! Invariant: no controller recomputes a hash to recognise an object; templates are compared instead. So a hash
//! that differs from upstream's, as with fields of a newer release, replaces no pod.

use kstore_agent_machinery::action;
use kstore_kubernetes_types::core::PodTemplateSpec;
use kstore_objects::schema::{Field, Form, Shape, TypeId, types};
use serde_json::Value;

const FNV_OFFSET: u32 = 0x811c_9dc5;
const FNV_PRIME: u32 = 0x0100_0193;

/// First words of JSON names that Go writes in capitals.
const INITIALISMS: &str =
    "api aws csi dns fc fs gce gmsa grpc http ip iqn iscsi nfs os pd rbd se ssl tcp tty uid";

/// Go names that do not follow from the JSON name: type, JSON name, Go name.
const IRREGULAR_NAMES: [(&str, &str, &str); 13] = [
    ("AzureDiskVolumeSource", "diskURI", "DataDiskURI"),
    ("FCVolumeSource", "wwids", "WWIDs"),
    ("GlusterfsVolumeSource", "endpoints", "EndpointsName"),
    ("ISCSIVolumeSource", "chapAuthDiscovery", "DiscoveryCHAPAuth"),
    ("ISCSIVolumeSource", "chapAuthSession", "SessionCHAPAuth"),
    ("PhotonPersistentDiskVolumeSource", "pdID", "PdID"),
    ("PodSpec", "serviceAccount", "DeprecatedServiceAccount"),
    ("RBDVolumeSource", "image", "RBDImage"),
    ("RBDVolumeSource", "monitors", "CephMonitors"),
    ("RBDVolumeSource", "pool", "RBDPool"),
    ("RBDVolumeSource", "user", "RadosUser"),
    ("VolumeSource", "cephfs", "CephFS"),
    ("VolumeSource", "storageos", "StorageOS"),
];

const ZERO_TIME: &str = "{Time:(time.Time){wall:(uint64)0 ext:(int64)0 loc:(*time.Location)<nil>}}";

/// The hash of the template of a deployment or daemon set: FNV-1a.
pub(crate) fn of_template(template: &PodTemplateSpec, collisions: Option<i32>) -> String {
    let id = types().named("core.v1.PodTemplateSpec").expect("the schema has pod templates");
    let text = format!("(v1.PodTemplateSpec){}", print_struct(id, &action::value(template)));
    let salt = collisions.map(|count| u64::from(count.cast_unsigned()).to_le_bytes());
    let bytes = text.bytes().chain(salt.into_iter().flatten());
    encode(bytes.fold(FNV_OFFSET, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(FNV_PRIME)))
}

/// The hash of the data of a stateful set's revision: FNV-1.
pub(crate) fn of_revision(data: &str, collisions: i32) -> String {
    let text = format!("{data}{collisions}");
    encode(
        text.bytes().fold(FNV_OFFSET, |hash, byte| hash.wrapping_mul(FNV_PRIME) ^ u32::from(byte)),
    )
}

/// The decimal digits in upstream's alphabet without vowels.
fn encode(hash: u32) -> String {
    let letter = |digit: u8| char::from(b"456789bcdf"[usize::from(digit - b'0')]);
    hash.to_string().bytes().map(letter).collect()
}

fn print_struct(id: TypeId, object: &Value) -> String {
    let owner = types().get(id);
    let fields = owner.fields.iter().map(|field| {
        let value = if field.inline { object } else { &object[field.name] };
        let (name, go_type) = (go_name(owner.short_name(), field), types().go_type(&field.shape));
        match (field.pointer, value) {
            (true, Value::Null) => format!("{name}:(*{go_type})<nil>"),
            (true, _) => format!("{name}:(*{go_type}){}", print(&field.shape, value)),
            (false, _) => format!("{name}:({go_type}){}", print(&field.shape, value)),
        }
    });
    format!("{{{}}}", spaced(fields))
}

fn go_name(owner: &str, field: &Field) -> String {
    if let Form::Message(embedded) = field.shape.form
        && (field.inline || field.name == "metadata")
    {
        return types().get(embedded).short_name().to_owned();
    }
    if let Some((.., name)) =
        IRREGULAR_NAMES.iter().find(|row| (row.0, row.1) == (owner, field.name))
    {
        return (*name).to_owned();
    }
    let word = field.name.split(char::is_uppercase).next().unwrap_or_default();
    let capitals = if INITIALISMS.split(' ').any(|known| known == word) { word.len() } else { 1 };
    let (head, tail) = field.name.split_at(capitals);
    head.to_uppercase() + tail
}

fn print(shape: &Shape, value: &Value) -> String {
    let (text, number) = (value.as_str().unwrap_or_default(), value.as_i64().unwrap_or(0));
    match (&shape.form, value) {
        (Form::Message(id), _) => print_struct(*id, value),
        (Form::List(item), Value::Array(items)) if !items.is_empty() => {
            format!("[{}]", spaced(items.iter().map(|value| print(item, value))))
        }
        (Form::Map(item), Value::Object(map)) if !map.is_empty() => {
            let entries = map.iter().map(|(key, value)| format!("{key}:{}", print(item, value)));
            format!("map[{}]", spaced(entries))
        }
        (Form::Text, _) => text.to_owned(),
        (Form::Bool, _) => value.as_bool().unwrap_or(false).to_string(),
        (Form::Int32 | Form::Int64, _) => number.to_string(),
        (Form::IntOrString, _) => {
            let variant = u8::from(value.is_string());
            format!("{{Type:(intstr.Type){variant} IntVal:(int32){number} StrVal:(string){text}}}")
        }
        (Form::Quantity, _) => print_quantity(text),
        (Form::Time, _) => ZERO_TIME.to_owned(),
        _ => "<nil>".to_owned(),
    }
}

/// A canonical quantity as Go holds it after parsing. Go keeps the text, too, unless it is a binary
/// quantity whose digits are a multiple of eight.
fn print_quantity(text: &str) -> String {
    let (digits, suffix) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let digits: i64 = digits.parse().unwrap_or(0);
    let binary =
        ["Ki", "Mi", "Gi", "Ti", "Pi", "Ei"].into_iter().zip(1..).find(|row| row.0 == suffix);
    let decimal = ["n", "u", "m", "", "k", "M", "G", "T", "P", "E"]
        .into_iter()
        .zip(-3..)
        .find(|row| row.0 == suffix);
    let (value, scale, format) = match (binary, decimal) {
        (Some((_, power)), _) => (digits.saturating_mul(1024_i64.pow(power)), 0, "BinarySI"),
        (_, Some((_, power))) => (digits, 3 * power, "DecimalSI"),
        _ => {
            (digits, suffix.trim_start_matches('e').parse::<i32>().unwrap_or(0), "DecimalExponent")
        }
    };
    let kept = if binary.is_some() && digits % 8 == 0 { "" } else { text };
    format!(
        "{{i:(resource.int64Amount){{value:(int64){value} scale:(resource.Scale){scale}}} \
         d:(resource.infDecAmount){{Dec:(*inf.Dec)<nil>}} s:(string){kept} Format:(resource.Format){format}}}"
    )
}

fn spaced(parts: impl Iterator<Item = String>) -> String {
    parts.collect::<Vec<_>>().join(" ")
}
