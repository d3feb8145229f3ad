//! PostgreSQL leaves a large (TOAST) value out of an update that does not change it, and Debezium sends a placeholder in its
//! place. A mirror takes such a field from the key's previous row.

use std::sync::LazyLock;

use memchr::memmem::Finder;
use weir_json::{Json, Kind};

use crate::connect::unwrapped;
use crate::debezium::AFTER;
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

/// The fields of a classified record's row that are the placeholder, and that the mask does not omit.
///
/// Fails if the placeholder is only a part of a field, since the other parts may have changed.
pub fn unchanged_fields(entry: &Entry, mask: &Mask) -> Result<Vec<String>, BadRecord> {
    let mut fields = Vec::new();
    let payload = entry.payload(Part::Value).unwrap_or_default();
    if TRACES.iter().all(|trace| trace.find(&payload).is_none()) {
        return Ok(fields);
    }
    let plain = entry.unmasked_text(Part::Value)?.unwrap_or_default();
    let masked = entry.text(Part::Value, mask)?.unwrap_or_default();
    let [Some(plain), Some(masked)] = [&plain, &masked].map(|text| row(text, entry.is_event)) else {
        return Ok(fields);
    };
    for (name, value) in plain.members().filter(|(_, value)| is_placeholder(*value) || parts(*value).any(is_text)) {
        let Some(name) = name.as_str().filter(|name| masked.get(name).is_some()) else { continue };
        if !is_placeholder(value) {
            return Err(BadRecord::unavailable(&name));
        }
        fields.push(name.into_owned());
    }
    Ok(fields)
}

impl BadRecord {
    /// The cause for a record whose placeholder in `field` cannot be replaced.
    pub fn unavailable(field: &str) -> Self {
        Self(format!(
            "the field {} has Debezium's placeholder for an unchanged TOAST value, and the mirror does not know its previous \
             value: set REPLICA IDENTITY FULL on the source table and take a new snapshot, or leave the field out with --omit",
            format!("{field:.60}").escape_debug()
        ))
    }
}

fn row(text: &[u8], is_event: bool) -> Option<Json<'_>> {
    let value = unwrapped(text)?;
    if is_event { value.get(AFTER) } else { Some(value) }
}

fn is_placeholder(value: Json<'_>) -> bool {
    let numbers = || value.items().map(|item| item.text().parse::<f64>().ok());
    match value.kind() {
        Kind::Array if numbers().eq(TEXT.bytes().map(|byte| Some(f64::from(byte)))) => true,
        Kind::Array | Kind::Object => parts(value).map(is_text).eq([true]),
        // An `hstore` is a string of JSON.
        _ => is_text(value) || value.as_str().is_some_and(|text| text == format!(r#"{{"{TEXT}":"{TEXT}"}}"#)),
    }
}

/// The items of an array, or the values of an object.
fn parts(value: Json<'_>) -> impl Iterator<Item = Json<'_>> {
    value.items().chain(value.members().map(|(_, inner)| inner))
}

fn is_text(value: Json<'_>) -> bool {
    value.as_str().is_some_and(|text| [TEXT, BASE64, UUID].contains(&&*text))
}
