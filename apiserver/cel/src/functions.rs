//! Which functions and operators there are, and what they take and give.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use crate::types::{Own, Type};

/// One way to call a function.
#[derive(Debug)]
pub(crate) struct Overload {
    /// Its name, as costs are looked up.
    pub(crate) id: &'static str,
    /// Whether it is called as `value.function()`; that value is the first argument.
    pub(crate) is_member: bool,
    pub(crate) args: Vec<Type>,
    pub(crate) result: Type,
    /// How many open types it has.
    pub(crate) open: usize,
}

/// `function: id(args) result`; a dot before an id makes it a member. `A` and `B` are any types, the same wherever
/// they stand. `*` stands for each of the types that can be compared, `+` for those that can be summed.
const TABLE: &str = "
_?_:_: conditional(bool, A, A) A
_&&_: logical_and(bool, bool) bool
_||_: logical_or(bool, bool) bool
!_: logical_not(bool) bool
@not_strictly_false: not_strictly_false(bool) bool
_==_: equals(A, A) bool
_!=_: not_equals(A, A) bool
_+_: add_bytes(bytes, bytes) bytes; add_double(double, double) double; add_duration_duration(duration, duration) duration
_+_: add_duration_timestamp(duration, timestamp) timestamp; add_timestamp_duration(timestamp, duration) timestamp
_+_: add_int64(int, int) int; add_list(list(A), list(A)) list(A); add_string(string, string) string; add_uint64(uint, uint) uint
_/_: divide_double(double, double) double; divide_int64(int, int) int; divide_uint64(uint, uint) uint
_%_: modulo_int64(int, int) int; modulo_uint64(uint, uint) uint
_*_: multiply_double(double, double) double; multiply_int64(int, int) int; multiply_uint64(uint, uint) uint
-_: negate_double(double) double; negate_int64(int) int
_-_: subtract_double(double, double) double; subtract_duration_duration(duration, duration) duration
_-_: subtract_int64(int, int) int; subtract_timestamp_duration(timestamp, duration) timestamp
_-_: subtract_timestamp_timestamp(timestamp, timestamp) duration; subtract_uint64(uint, uint) uint
_<_: less_*(*, *) bool
_<_: less_int64_double(int, double) bool; less_int64_uint64(int, uint) bool; less_uint64_double(uint, double) bool
_<_: less_uint64_int64(uint, int) bool; less_double_int64(double, int) bool; less_double_uint64(double, uint) bool
_<=_: less_equals_*(*, *) bool
_<=_: less_equals_int64_double(int, double) bool; less_equals_int64_uint64(int, uint) bool
_<=_: less_equals_uint64_double(uint, double) bool; less_equals_uint64_int64(uint, int) bool
_<=_: less_equals_double_int64(double, int) bool; less_equals_double_uint64(double, uint) bool
_>_: greater_*(*, *) bool
_>_: greater_int64_double(int, double) bool; greater_int64_uint64(int, uint) bool; greater_uint64_double(uint, double) bool
_>_: greater_uint64_int64(uint, int) bool; greater_double_int64(double, int) bool; greater_double_uint64(double, uint) bool
_>=_: greater_equals_*(*, *) bool
_>=_: greater_equals_int64_double(int, double) bool; greater_equals_int64_uint64(int, uint) bool
_>=_: greater_equals_uint64_double(uint, double) bool; greater_equals_uint64_int64(uint, int) bool
_>=_: greater_equals_double_int64(double, int) bool; greater_equals_double_uint64(double, uint) bool
_[_]: index_list(list(A), int) A; index_map(map(A, B), A) B
_[_]: optional_list_index_int(optional(list(A)), int) optional(A); optional_map_index_value(optional(map(A, B)), A) optional(B)
_[?_]: list_optindex_optional_int(list(A), int) optional(A); optional_list_optindex_optional_int(optional(list(A)), int) optional(A)
_[?_]: map_optindex_optional_value(map(A, B), A) optional(B); optional_map_optindex_optional_value(optional(map(A, B)), A) optional(B)
@in: in_list(A, list(A)) bool; in_map(A, map(A, B)) bool
size: size_bytes(bytes) int; .bytes_size(bytes) int; size_list(list(A)) int; .list_size(list(A)) int
size: size_map(map(A, B)) int; .map_size(map(A, B)) int; size_string(string) int; .string_size(string) int
type: type(A) type(A)
bool: bool_to_bool(bool) bool; string_to_bool(string) bool
bytes: bytes_to_bytes(bytes) bytes; string_to_bytes(string) bytes
double: double_to_double(double) double; int64_to_double(int) double; string_to_double(string) double; uint64_to_double(uint) double
duration: duration_to_duration(duration) duration; int64_to_duration(int) duration; string_to_duration(string) duration
dyn: to_dyn(A) dyn
int: int64_to_int64(int) int; double_to_int64(double) int; duration_to_int64(duration) int; string_to_int64(string) int
int: timestamp_to_int64(timestamp) int; uint64_to_int64(uint) int
string: string_to_string(string) string; bool_to_string(bool) string; bytes_to_string(bytes) string; double_to_string(double) string
string: duration_to_string(duration) string; int64_to_string(int) string; timestamp_to_string(timestamp) string
string: uint64_to_string(uint) string; ip_to_string(ip) string; cidr_to_string(cidr) string
timestamp: timestamp_to_timestamp(timestamp) timestamp; int64_to_timestamp(int) timestamp; string_to_timestamp(string) timestamp
uint: uint64_to_uint64(uint) uint; double_to_uint64(double) uint; int64_to_uint64(int) uint; string_to_uint64(string) uint
contains: .contains_string(string, string) bool
endsWith: .ends_with_string(string, string) bool
startsWith: .starts_with_string(string, string) bool
matches: matches(string, string) bool; .matches_string(string, string) bool
getFullYear: .timestamp_to_year(timestamp) int; .timestamp_to_year_with_tz(timestamp, string) int
getMonth: .timestamp_to_month(timestamp) int; .timestamp_to_month_with_tz(timestamp, string) int
getDayOfYear: .timestamp_to_day_of_year(timestamp) int; .timestamp_to_day_of_year_with_tz(timestamp, string) int
getDayOfMonth: .timestamp_to_day_of_month(timestamp) int; .timestamp_to_day_of_month_with_tz(timestamp, string) int
getDate: .timestamp_to_day_of_month_1_based(timestamp) int; .timestamp_to_day_of_month_1_based_with_tz(timestamp, string) int
getDayOfWeek: .timestamp_to_day_of_week(timestamp) int; .timestamp_to_day_of_week_with_tz(timestamp, string) int
getHours: .timestamp_to_hours(timestamp) int; .timestamp_to_hours_with_tz(timestamp, string) int; .duration_to_hours(duration) int
getMinutes: .timestamp_to_minutes(timestamp) int; .timestamp_to_minutes_with_tz(timestamp, string) int; .duration_to_minutes(duration) int
getSeconds: .timestamp_to_seconds(timestamp) int; .timestamp_to_seconds_tz(timestamp, string) int; .duration_to_seconds(duration) int
getMilliseconds: .timestamp_to_milliseconds(timestamp) int; .timestamp_to_milliseconds_with_tz(timestamp, string) int
getMilliseconds: .duration_to_milliseconds(duration) int
optional.of: optional_of(A) optional(A)
optional.ofNonZeroValue: optional_ofNonZeroValue(A) optional(A)
optional.none: optional_none() optional(A)
value: .optional_value(optional(A)) A
hasValue: .optional_hasValue(optional(A)) bool
or: .optional_or_optional(optional(A), optional(A)) optional(A)
orValue: .optional_orValue_value(optional(A), A) A
last: .list_last(list(A)) optional(A)
first: .list_first(list(A)) optional(A)
optional.unwrap: optional_unwrap(list(optional(A))) list(A)
unwrapOpt: .optional_unwrapOpt(list(optional(A))) list(A)
charAt: .string_char_at_int(string, int) string
indexOf: .string_index_of_string(string, string) int; .string_index_of_string_int(string, string, int) int
indexOf: .list_a_index_of_int(list(A), A) int
lastIndexOf: .string_last_index_of_string(string, string) int; .string_last_index_of_string_int(string, string, int) int
lastIndexOf: .list_a_last_index_of_int(list(A), A) int
lowerAscii: .string_lower_ascii(string) string
upperAscii: .string_upper_ascii(string) string
replace: .string_replace_string_string(string, string, string) string; .string_replace_string_string_int(string, string, string, int) string
split: .string_split_string(string, string) list(string); .string_split_string_int(string, string, int) list(string)
substring: .string_substring_int(string, int) string; .string_substring_int_int(string, int, int) string
trim: .string_trim(string) string
format: .string_format(string, list(dyn)) string
strings.quote: strings_quote(string) string
join: .list_join(list(string)) string; .list_join_string(list(string), string) string
find: .string_find_string(string, string) string
findAll: .string_find_all_string(string, string) list(string); .string_find_all_string_int(string, string, int) list(string)
isSorted: .list_*_is_sorted_bool(list(*)) bool
max: .list_*_max_*(list(*)) *
min: .list_*_min_*(list(*)) *
sum: .list_+_sum_+(list(+)) +
slice: .list_slice(list(A), int, int) list(A)
flatten: .list_flatten(list(list(A))) list(A); .list_flatten_int(list(dyn), int) list(dyn)
sort: .list_*_sort(list(*)) list(*)
@sortByAssociatedKeys: .list_*_sortByAssociatedKeys(list(A), list(*)) list(A)
lists.range: lists_range(int) list(int)
reverse: .list_reverse(list(A)) list(A)
distinct: .list_distinct(list(A)) list(A)
sets.contains: list_sets_contains_list(list(A), list(A)) bool
sets.equivalent: list_sets_equivalent_list(list(A), list(A)) bool
sets.intersects: list_sets_intersects_list(list(A), list(A)) bool
cel.@mapInsert: @mapInsert_map_key_value(map(A, B), A, B) map(A, B); @mapInsert_map_map(map(A, B), map(A, B)) map(A, B)
url: string_to_url(string) url
isURL: is_url_string(string) bool
getScheme: .url_get_scheme(url) string
getHost: .url_get_host(url) string
getHostname: .url_get_hostname(url) string
getPort: .url_get_port(url) string
getEscapedPath: .url_get_escaped_path(url) string
getQuery: .url_get_query(url) map(string, list(string))
ip: string_to_ip(string) ip; .cidr_ip(cidr) ip
ip.isCanonical: ip_is_canonical(string) bool
isIP: is_ip(string) bool
family: .ip_family(ip) int
isUnspecified: .ip_is_unspecified(ip) bool
isLoopback: .ip_is_loopback(ip) bool
isLinkLocalMulticast: .ip_is_link_local_multicast(ip) bool
isLinkLocalUnicast: .ip_is_link_local_unicast(ip) bool
isGlobalUnicast: .ip_is_global_unicast(ip) bool
cidr: string_to_cidr(string) cidr
isCIDR: is_cidr(string) bool
containsIP: .cidr_contains_ip_string(cidr, string) bool; .cidr_contains_ip_ip(cidr, ip) bool
containsCIDR: .cidr_contains_cidr_string(cidr, string) bool; .cidr_contains_cidr(cidr, cidr) bool
prefixLength: .cidr_prefix_length(cidr) int
masked: .cidr_masked(cidr) cidr
quantity: string_to_quantity(string) quantity
isQuantity: is_quantity_string(string) bool
sign: quantity_sign(quantity) int
isGreaterThan: .quantity_is_greater_than(quantity, quantity) bool; .semver_is_greater_than(semver, semver) bool
isLessThan: .quantity_is_less_than(quantity, quantity) bool; .semver_is_less_than(semver, semver) bool
compareTo: .quantity_compare_to(quantity, quantity) int; .semver_compare_to(semver, semver) int
asApproximateFloat: .quantity_get_float(quantity) double
asInteger: .quantity_get_int(quantity) int
isInteger: .quantity_is_integer(quantity) bool
add: .quantity_add(quantity, quantity) quantity; .quantity_add_int(quantity, int) quantity
sub: .quantity_sub(quantity, quantity) quantity; .quantity_sub_int(quantity, int) quantity
semver: string_to_semver(string) semver; string_bool_to_semver(string, bool) semver
isSemver: is_semver_string(string) bool; is_semver_string_bool(string, bool) bool
major: .semver_major(semver) int
minor: .semver_minor(semver) int
patch: .semver_patch(semver) int
validate: .format-validate(format, string) optional(list(string))
format.named: format-named(string) optional(format)
jsonpatch.escapeKey: string_jsonpatch_escapeKey_string(string) string
path: .authorizer_path(authorizer, string) path_check
group: .authorizer_group(authorizer, string) group_check
serviceAccount: .authorizer_serviceaccount(authorizer, string, string) authorizer
resource: .groupcheck_resource(group_check, string) resource_check
subresource: .resourcecheck_subresource(resource_check, string) resource_check
namespace: .resourcecheck_namespace(resource_check, string) resource_check
name: .resourcecheck_name(resource_check, string) resource_check
fieldSelector: .authorizer_fieldselector(resource_check, string) resource_check
labelSelector: .authorizer_labelselector(resource_check, string) resource_check
check: .pathcheck_check(path_check, string) decision; .resourcecheck_check(resource_check, string) decision
allowed: .decision_allowed(decision) bool
reason: .decision_reason(decision) string
errored: .decision_errored(decision) bool
error: .decision_error(decision) string
";

/// Names of types that can be compared, and as they stand in the ids of comparisons.
const ORDERED: [(&str, &str); 8] = [
    ("int", "int64"),
    ("uint", "uint64"),
    ("double", "double"),
    ("bool", "bool"),
    ("duration", "duration"),
    ("timestamp", "timestamp"),
    ("string", "string"),
    ("bytes", "bytes"),
];
const SUMMED: [&str; 4] = ["int", "uint", "double", "duration"];

/// Formats that names can be asked to have; each is a function without arguments.
pub(crate) const FORMATS: [&str; 13] = [
    "dns1123Label",
    "dns1123Subdomain",
    "dns1035Label",
    "qualifiedName",
    "dns1123LabelPrefix",
    "dns1123SubdomainPrefix",
    "dns1035LabelPrefix",
    "labelValue",
    "uri",
    "uuid",
    "byte",
    "date",
    "datetime",
];

static ALL: LazyLock<BTreeMap<&'static str, Vec<Overload>>> = LazyLock::new(|| {
    let mut all: BTreeMap<&'static str, Vec<Overload>> = BTreeMap::new();
    for line in TABLE.lines() {
        let Some((name, overloads)) = line.split_once(": ") else { continue };
        let own = all.entry(name).or_default();
        for text in overloads.split("; ") {
            own.extend(expanded(name, text).into_iter().map(overload));
        }
    }
    for name in FORMATS {
        let name: &str = format!("format.{name}").leak();
        all.insert(name, vec![overload(format!("{name}() format"))]);
    }
    all
});

/// All ways to call a function.
pub(crate) fn named(name: &str) -> Option<&'static [Overload]> {
    ALL.get(name).map(Vec::as_slice)
}

/// One text for each type that `*` or `+` stands for.
fn expanded(name: &str, text: &str) -> Vec<String> {
    if text.contains('*') {
        let is_comparison = name.starts_with('_');
        let each = |(of, id): (&str, &str)| {
            let (head, rest) = text.split_once('(').unwrap_or((text, ""));
            let id = if is_comparison { id } else { of };
            format!("{}({}", head.replace('*', id), rest.replace('*', of))
        };
        return ORDERED.into_iter().map(each).collect();
    }
    if text.contains('+') {
        return SUMMED.iter().map(|of| text.replace('+', of)).collect();
    }
    vec![text.to_owned()]
}

/// The table lives as long as the program, and so do the names in it.
fn overload(text: String) -> Overload {
    let text: &'static str = text.leak();
    let (id, rest) = text.split_once('(').unwrap_or((text, ")"));
    let (args, result) = rest.rsplit_once(") ").unwrap_or((rest, "dyn"));
    let args: Vec<Type> = parts(args).into_iter().map(read).collect();
    let result = read(result);
    Overload {
        id: id.trim_start_matches('.'),
        is_member: id.starts_with('.'),
        open: if text.contains('A') { 2 } else { 0 },
        args,
        result,
    }
}

/// What stands between commas that are in no brackets.
fn parts(text: &str) -> Vec<&str> {
    let (mut all, mut begin, mut depth) = (Vec::new(), 0, 0);
    for (at, sign) in text.char_indices() {
        match sign {
            '(' => depth += 1,
            ')' => depth -= 1,
            ',' if depth == 0 => {
                all.push(text[begin..at].trim());
                begin = at + 1;
            }
            _ => {}
        }
    }
    all.push(text[begin..].trim());
    all.retain(|part| !part.is_empty());
    all
}

fn read(text: &str) -> Type {
    if let Some((name, rest)) = text.split_once('(') {
        let inside: Vec<Type> =
            parts(rest.strip_suffix(')').unwrap_or(rest)).into_iter().map(read).collect();
        return match (name, inside.as_slice()) {
            ("map", [key, value]) => Type::map(key.clone(), value.clone()),
            ("list", [of]) => Type::list(of.clone()),
            ("optional", [of]) => Type::optional(of.clone()),
            (_, [of, ..]) => Type::Meta(Some(of.clone().into())),
            _ => Type::Dyn,
        };
    }
    match text {
        "A" => Type::Open(0),
        "B" => Type::Open(1),
        "ip" => Type::Own(Own::Ip),
        "cidr" => Type::Own(Own::Cidr),
        "quantity" => Type::Own(Own::Quantity),
        "url" => Type::Own(Own::Url),
        "semver" => Type::Own(Own::Semver),
        "format" => Type::Own(Own::Format),
        "authorizer" => Type::Own(Own::Authorizer),
        "path_check" => Type::Own(Own::PathCheck),
        "group_check" => Type::Own(Own::GroupCheck),
        "resource_check" => Type::Own(Own::ResourceCheck),
        "decision" => Type::Own(Own::Decision),
        other => simple(other).unwrap_or(Type::Dyn),
    }
}

/// A type without parameters, by its name.
pub(crate) fn simple(name: &str) -> Option<Type> {
    Some(match name {
        "bool" => Type::Bool,
        "bytes" => Type::Bytes,
        "double" => Type::Double,
        "duration" | "google.protobuf.Duration" => Type::Duration,
        "int" => Type::Int,
        "null_type" => Type::Null,
        "string" => Type::Text,
        "timestamp" | "google.protobuf.Timestamp" => Type::Time,
        "uint" => Type::Uint,
        "dyn" => Type::Dyn,
        "list" => Type::list(Type::Dyn),
        "map" => Type::map(Type::Dyn, Type::Dyn),
        "type" => Type::Meta(None),
        _ => return Own::ALL.iter().find(|(_, own)| *own == name).map(|(own, _)| Type::Own(*own)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_line_of_the_table_is_read() {
        let overloads = ALL.values().flatten();
        let all: Vec<&str> = overloads.map(|overload| overload.id).collect();
        assert!(all.contains(&"less_string") && all.contains(&"list_duration_sum_duration"));
        let quantity = &named("quantity").expect("it stands there")[0];
        assert_eq!(quantity.result, Type::Own(Own::Quantity));
        let insert = &named("cel.@mapInsert").expect("it stands there")[0];
        assert_eq!(insert.args.len(), 3);
    }
}
