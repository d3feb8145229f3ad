//! The fields of a change event in JSON, with or without Connect's wrapper.

use std::sync::LazyLock;

use memchr::memmem::Finder;
use weir_json::{Json, Kind};

use super::{Action, Fields, action_of, sources};
use crate::connect::{is_null, unwrapped};
use crate::debezium::{AFTER, Notice, Outline};

/// A value without any of these names is not parsed.
static NAMES: LazyLock<[Finder<'static>; 5]> =
    LazyLock::new(|| [r#""op""#, r#""__"#, r#""ts_ms""#, r#""event_count""#, r#""ddl""#].map(Finder::new));

/// The effect of a value that is parsed, and has no wrapper.
pub fn action_in(json: Json<'_>) -> Action {
    fields_of(json).action()
}

pub(super) fn read(value: &[u8]) -> Fields {
    if is_null(value) {
        return Fields { is_deleted: true, ..Fields::default() };
    }
    let has_name = NAMES.iter().any(|name| name.find(value).is_some());
    let Some(json) = has_name.then(|| unwrapped(value)).flatten() else { return Fields::default() };
    let fields = fields_of(json);
    let names = || json.members().map(|(name, _)| name.text().trim_matches('"'));
    if fields.op.is_some() { fields } else { Fields { notice: Notice::of(names), ..fields } }
}

fn fields_of(json: Json<'_>) -> Fields {
    let mut fields = Fields::default();
    let mut outline = Outline::default();
    for (name, value) in json.members() {
        let name = name.text().trim_matches('"');
        outline.add(name, matches!(value.kind(), Kind::Object | Kind::Null));
        match name {
            "op" => fields.op = value.as_str().and_then(|op| action_of(op.as_bytes())),
            AFTER => fields.has_after = value.kind() != Kind::Null,
            "source" => {
                for (name, value) in value.members() {
                    match name.text().trim_matches('"') {
                        "connector" => outline.has_connector = true,
                        "lsn" => fields.lsn = value.text().parse().ok(),
                        name if sources::NAMES.contains(&name) => {
                            fields.table.add(value.as_str().unwrap_or_default().as_bytes());
                        }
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
    fields.checked(outline.is_envelope())
}
