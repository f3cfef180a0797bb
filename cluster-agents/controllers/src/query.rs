//! Texts and label selectors as parts of URLs.

use kstore_kubernetes_types::meta::LabelSelector;
use kstore_objects::selector::labels::Selector;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::json;

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');

/// A text as one segment of a path, or as the value of a parameter.
pub(crate) fn escape(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

/// A selector as the value of a parameter, or why it is invalid.
pub(crate) fn selector(selector: Option<&LabelSelector>) -> Result<String, String> {
    let selector = selector.map_or(json!({}), |selector| json!(selector));
    Ok(escape(&Selector::from_object(Some(&selector))?.to_string()))
}
