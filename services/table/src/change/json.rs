//! The fields of a change event in JSON, with or without Connect's wrapper.

use std::sync::LazyLock;

use memchr::memmem::Finder;
use weir_json::{Json, Kind};

use super::{Fields, action_of};
use crate::connect::Wrapper;

/// A value without any of these names is not parsed.
static NAMES: LazyLock<[Finder<'static>; 3]> = LazyLock::new(|| [r#""op""#, r#""__"#, r#""payload""#].map(Finder::new));

/// Whether a value is the text `null`, which `JsonConverter` writes for a tombstone, or a wrapper around it.
pub fn is_null(value: &[u8]) -> bool {
    let value = value.trim_ascii();
    let ends_with_null = value.strip_suffix(b"}").is_some_and(|rest| rest.trim_ascii_end().ends_with(b"null"));
    value == b"null" || ends_with_null && unwrapped(value).is_some_and(|json| json.kind() == Kind::Null)
}

pub(super) fn unwrapped(text: &[u8]) -> Option<Json<'_>> {
    let json = Json::parse(text)?;
    Some(Wrapper::of(json).map_or(json, |wrapper| wrapper.payload))
}

pub(super) fn read(value: &[u8]) -> Fields {
    let has_name = NAMES.iter().any(|name| name.find(value).is_some());
    let Some(json) = has_name.then(|| unwrapped(value)).flatten() else {
        return Fields { is_deleted: value.trim_ascii() == b"null", ..Fields::default() };
    };
    let mut fields = Fields { is_deleted: json.kind() == Kind::Null, ..Fields::default() };
    let mut is_envelope = false;
    for (name, value) in json.members() {
        match name.text().trim_matches('"') {
            "op" => fields.op = value.as_str().and_then(|op| action_of(op.as_bytes())),
            name @ ("before" | "after") => {
                is_envelope |= matches!(value.kind(), Kind::Object | Kind::Null);
                fields.has_after |= name == "after" && value.kind() != Kind::Null;
            }
            "source" => {
                for (name, value) in value.members() {
                    match name.text() {
                        r#""connector""# => is_envelope = true,
                        r#""lsn""# => fields.lsn = value.text().parse().ok(),
                        _ => {}
                    }
                }
            }
            "ts_ms" => fields.ts_ms = value.text().parse().ok(),
            "ts_us" => fields.ts_us = value.text().parse().ok(),
            "__deleted" => fields.is_deleted |= matches!(value.text(), "true" | r#""true""#),
            "__op" => fields.is_deleted |= value.text() == r#""d""#,
            _ => {}
        }
    }
    if is_envelope && fields.op.is_some() {
        fields
    } else {
        Fields { is_deleted: fields.is_deleted, ..Fields::default() }
    }
}
