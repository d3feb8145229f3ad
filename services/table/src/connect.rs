//! The wrapper that Kafka Connect's `JsonConverter` puts around a key or value: `{"schema": ..., "payload": ...}`.
//!
//! Connect's users name fields without it, so masks, filters, columns and the keys of a mirror look inside.

use weir_json::{Json, Kind};

/// A key or value with the schema that it carries.
#[derive(Clone, Copy)]
pub struct Wrapper<'a> {
    /// An object with a `type`, or null for data without a schema.
    pub schema: Json<'a>,
    /// The data.
    pub payload: Json<'a>,
}

impl<'a> Wrapper<'a> {
    /// `None` unless `json` has exactly these two members.
    pub fn of(json: Json<'a>) -> Option<Self> {
        let mut schema = None;
        let mut payload = None;
        for (name, value) in json.members() {
            match name.text() {
                r#""schema""# if schema.is_none() => schema = Some(value),
                r#""payload""# if payload.is_none() => payload = Some(value),
                _ => return None,
            }
        }
        let is_schema = |schema: &Json<'_>| schema.kind() == Kind::Null || schema.get("type").is_some();
        Some(Self { schema: schema.filter(is_schema)?, payload: payload? })
    }
}

/// Parses a key or value, and takes it out of its wrapper if it has one.
pub(crate) fn unwrapped(text: &[u8]) -> Option<Json<'_>> {
    let json = Json::parse(text)?;
    Some(Wrapper::of(json).map_or(json, |wrapper| wrapper.payload))
}

/// Whether a value is the text `null`, which `JsonConverter` writes for a tombstone, or a wrapper around it.
#[inline]
pub fn is_null(value: &[u8]) -> bool {
    let value = value.trim_ascii();
    let Some(members) = value.strip_prefix(b"{").and_then(|rest| rest.strip_suffix(b"}")).map(<[u8]>::trim_ascii)
    else {
        return value == b"null";
    };
    let may_be_null =
        members.starts_with(br#""payload""#) || members.starts_with(br#""schema""#) && members.ends_with(b"null");
    may_be_null && unwrapped(value).is_some_and(|json| json.kind() == Kind::Null)
}
