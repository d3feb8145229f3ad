//! PostgreSQL leaves a large (TOAST) value out of an update that does not change it, and Debezium sends a placeholder in its
//! place. Such a record is bad, since its row would have a wrong value.

use std::sync::LazyLock;

use memchr::memmem::Finder;
use weir_json::{Json, Kind};

use super::json::unwrapped;
use crate::entry::{BadRecord, Entry, Part};
use crate::mask::Mask;

/// The default of `unavailable.value.placeholder`. An array of numbers has its bytes.
const TEXT: &str = "__debezium_unavailable_value";
/// Its forms for `bytea` and for an array of UUIDs.
const BASE64: &str = "X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==";
const UUID: &str = "b68a35a7-17ad-35b3-af2a-ae46edb4545a";

/// A value without any of these is not decoded. The last two begin an array of numbers in JSON and in Avro.
static TRACES: LazyLock<[Finder<'static>; 5]> = LazyLock::new(|| {
    [TEXT.as_bytes(), BASE64.as_bytes(), UUID.as_bytes(), b"[95,95,100,101,98,", b"\xbe\x01\xbe\x01\xc8\x01\xca\x01"]
        .map(Finder::new)
});

/// Fails if a field of the new row is the placeholder, unless the mask omits that field.
pub(super) fn check(entry: &Entry, is_envelope: bool, mask: &Mask) -> Result<(), BadRecord> {
    let payload = entry.payload(Part::Value).unwrap_or_default();
    if TRACES.iter().all(|trace| trace.find(payload).is_none()) {
        return Ok(());
    }
    let plain = entry.unmasked_text(Part::Value)?.unwrap_or_default();
    let masked = entry.text(Part::Value, mask)?.unwrap_or_default();
    let [Some(plain), Some(masked)] = [&plain, &masked].map(|text| row(text, is_envelope)) else { return Ok(()) };
    let unavailable = plain.members().filter(|(_, value)| is_placeholder(*value));
    match unavailable.filter_map(|(name, _)| name.as_str()).find(|name| masked.get(name).is_some()) {
        None => Ok(()),
        Some(name) => Err(BadRecord(format!(
            "the field {} has Debezium's placeholder for an unchanged TOAST value: set REPLICA IDENTITY FULL on the source \
             table and take a new snapshot, or leave the field out with --omit",
            format!("{name:.60}").escape_debug()
        ))),
    }
}

fn row(text: &[u8], is_envelope: bool) -> Option<Json<'_>> {
    let value = unwrapped(text)?;
    if is_envelope { value.get("after") } else { Some(value) }
}

fn is_placeholder(value: Json<'_>) -> bool {
    let is_text = |value: Json<'_>| value.as_str().is_some_and(|text| [TEXT, BASE64, UUID].contains(&&*text));
    let numbers = || value.items().map(|item| item.text().parse::<f64>().ok());
    match value.kind() {
        Kind::Array => value.items().any(is_text) || numbers().eq(TEXT.bytes().map(|byte| Some(f64::from(byte)))),
        Kind::Object => value.members().any(|(_, inner)| is_text(inner)),
        // An `hstore` is a string of JSON.
        _ => is_text(value) || value.as_str().is_some_and(|text| text == format!(r#"{{"{TEXT}":"{TEXT}"}}"#)),
    }
}
