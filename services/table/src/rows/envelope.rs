//! Recognises the envelope of Debezium's change events, of which a mirror's row has only `after`.
//!
//! An envelope has `op` and `after`. If `after` is no struct, as in MongoDB's events, it also has `source`.

use weir_json::{Json, Kind};
use weir_schema::shape::{Form, ROOT, Shape};

pub(super) const AFTER: &str = "after";

/// The shape of `after`, if these are the shapes of an envelope.
pub(super) fn after(shapes: &[Shape]) -> Option<usize> {
    let field = |name: &str| shapes[ROOT].children.iter().copied().find(|child| shapes[*child].name == name);
    field("op").and(field(AFTER)).filter(|after| shapes[*after].form == Form::Record || field("source").is_some())
}

/// Whether `value` is an envelope.
pub(super) fn is_envelope(value: Json<'_>) -> bool {
    let members: Vec<_> = value.members().collect();
    let kind = |name: &str| members.iter().find(|(it, _)| it.text().trim_matches('"') == name).map(|(_, it)| it.kind());
    let is_row = |after| matches!(after, Kind::Object | Kind::Null) || kind("source") == Some(Kind::Object);
    kind("op") == Some(Kind::String) && kind(AFTER).is_some_and(is_row)
}
