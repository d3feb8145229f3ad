//! Recognises the envelope of Debezium's change events, of which a mirror's row has only `after`.
//!
//! An envelope has `op`, `after`, and `before` or `source`. If `after` is no struct, as in MongoDB's events, it has `source`.

use weir_json::{Json, Kind};
use weir_schema::shape::{Form, ROOT, Shape};

pub(super) const AFTER: &str = "after";

/// The shape of `after`, if these are the shapes of an envelope.
pub(super) fn after(shapes: &[Shape]) -> Option<usize> {
    let has = |name| field(shapes, name).is_some();
    field(shapes, AFTER)
        .filter(|after| has("op") && (has("source") || has("before") && shapes[*after].form == Form::Record))
}

/// The shape of an outermost field.
pub(super) fn field(shapes: &[Shape], name: &str) -> Option<usize> {
    shapes[ROOT].children.iter().copied().find(|child| shapes[*child].name == name)
}

/// Whether `value` is the envelope of a new row.
pub(super) fn is_envelope(value: Json<'_>) -> bool {
    let members: Vec<_> = value.members().collect();
    let member = |name: &str| members.iter().find(|(it, _)| it.text().trim_matches('"') == name).map(|(_, it)| *it);
    let kind = |name: &str| member(name).map(Json::kind);
    let is_row = |after| matches!(after, Kind::Object | Kind::Null) || kind("source") == Some(Kind::Object);
    member("op").is_some_and(|op| matches!(op.text(), r#""r""# | r#""c""# | r#""u""#))
        && kind(AFTER).is_some_and(is_row)
}
