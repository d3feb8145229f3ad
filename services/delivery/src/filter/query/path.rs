//! The name of a field, such as `customer.id`, `items[0].sku` or `key.region`.

use std::str::FromStr;

use weir_admin::records::payload::Part;

/// The most names in a path.
pub(super) const MAX_NAMES: usize = 32;

/// A place in a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FieldPath {
    /// A field of the key or of the value; without names, all of it.
    Field(Part, Vec<String>),
    /// The header with this name.
    Header(String),
    /// The record's timestamp.
    Time,
}

impl FieldPath {
    /// The second reading of a `text` such as `value.a`, whose first has these `names`: a field may be called `value` too.
    pub fn in_field_called_value(text: &str, names: &[String]) -> Option<Vec<String>> {
        let first = text.split(['.', '[']).next().filter(|first| *first == "value")?;
        Some([first.to_owned()].into_iter().chain(names.iter().cloned()).collect())
    }
}

impl FromStr for FieldPath {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Some(name) = text.strip_prefix("header.").or_else(|| text.strip_prefix("headers.")) {
            return Ok(Self::Header(name.to_owned()));
        }
        let names = names(text).ok_or_else(|| {
            format!("“{text:.40}” is not the name of a field: write it like customer.id or items[0].sku")
        })?;
        Ok(match &*names[0] {
            _ if text == "@time" => Self::Time,
            "key" if !text.starts_with(['$', '.']) => Self::Field(Part::Key, names[1..].to_vec()),
            "value" if !text.starts_with(['$', '.']) => Self::Field(Part::Value, names[1..].to_vec()),
            _ => Self::Field(Part::Value, names),
        })
    }
}

/// The names in a dotted path, or in the JSONPath that says the same. There is at least one.
pub(super) fn names(text: &str) -> Option<Vec<String>> {
    let text = text.strip_prefix("$.").or_else(|| text.strip_prefix('.')).unwrap_or(text);
    let mut names = Vec::new();
    for segment in text.split('.') {
        let mut pieces = segment.split('[');
        let name = pieces.next()?;
        let is_root_array = name.is_empty() && names.is_empty() && segment.starts_with('[');
        if name.is_empty() && !is_root_array || name.contains(['*', '?', ']', '{', '}']) {
            return None;
        }
        names.extend((!is_root_array).then(|| name.to_owned()));
        for index in pieces {
            match index.strip_suffix(']')? {
                // An array stands for any of its items anyway.
                "" | "*" => {}
                digits => names.push(digits.parse::<usize>().ok()?.to_string()),
            }
        }
    }
    (1..=MAX_NAMES).contains(&names.len()).then_some(names)
}
