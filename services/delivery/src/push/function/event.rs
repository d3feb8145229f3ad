//! A record in Lambda's event for MSK.

use std::io::Write;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use weir_json::write_string;
use weir_protocol::records::TimestampType;
use weir_schema::frame::{self, SchemaId};
use weir_table::entry::{BadRecord, Entry, Framing, Part};
use weir_table::mask::{Mask, Rule};

use crate::settings::SchemaFormat;

/// The magic byte and the number of a schema.
const ID_BYTES: usize = 5;
const IN_MEMORY: &str = "text can be written to memory";

/// Appends a masked record. The name of a topic needs no escapes.
pub(super) fn write_record(
    topic: &str,
    partition: i32,
    entry: &Entry,
    mask: &Mask,
    format: SchemaFormat,
    out: &mut Vec<u8>,
) -> Result<(), BadRecord> {
    let (offset, timestamp) = (entry.record.offset, entry.record.timestamp);
    let kind = match entry.timestamp_type {
        TimestampType::CreateTime => "CREATE_TIME",
        TimestampType::LogAppendTime => "LOG_APPEND_TIME",
    };
    write!(out, r#"{{"topic":"{topic}","partition":{partition},"offset":{offset},"#).expect(IN_MEMORY);
    write!(out, r#""timestamp":{timestamp},"timestampType":"{kind}","#).expect(IN_MEMORY);
    write_part(entry, Part::Key, mask, format, out)?;
    write_part(entry, Part::Value, mask, format, out)?;
    out.extend_from_slice(br#""headers":["#);
    for (index, (name, value)) in entry.headers(mask)?.iter().enumerate() {
        out.extend_from_slice(if index == 0 { b"{" } else { b",{" });
        write_string(&String::from_utf8_lossy(name), out);
        out.push(b':');
        // The bytes are Java's. A null value becomes an empty one, which Powertools' model accepts.
        let signed: Vec<_> = value.iter().flatten().map(|byte| byte.cast_signed()).collect();
        serde_json::to_writer(&mut *out, &signed).expect(IN_MEMORY);
        out.push(b'}');
    }
    out.extend_from_slice(b"]}");
    Ok(())
}

/// Appends the members for a key or value, each with a comma. A null part has none.
fn write_part(
    entry: &Entry,
    part: Part,
    mask: &Mask,
    format: SchemaFormat,
    out: &mut Vec<u8>,
) -> Result<(), BadRecord> {
    let (rule, framing) = (part.rule(mask), entry.framing(part));
    let (bytes, described) = match (format, framing) {
        (SchemaFormat::Raw, _) | (_, None) => (entry.bytes(part, mask)?, None),
        (SchemaFormat::Source, Some(framing)) if entry.is_kept(part, mask) => (
            entry.payload(part).map(|payload| without_id(framing, &payload)),
            Some((framing.schema.format().name(), framing.id)),
        ),
        // Powertools chooses its decoder by the format, so that names the bytes as they are sent.
        (_, Some(framing)) => (entry.text(part, mask)?, (!matches!(rule, Rule::Hash)).then_some(("JSON", framing.id))),
    };
    let Some(bytes) = bytes else { return Ok(()) };
    write!(out, r#""{part}":"{}","#, BASE64_STANDARD.encode(bytes)).expect(IN_MEMORY);
    if let Some((name, id)) = described {
        write!(out, r#""{part}SchemaMetadata":{{"dataFormat":"{name}","schemaId":"{id}"}},"#).expect(IN_MEMORY);
    }
    Ok(())
}

/// A payload with the indexes of its Protobuf message in front, also if the tag was in a header.
fn without_id(framing: &Framing, payload: &[u8]) -> Bytes {
    // Powertools takes a GUID for Glue's, and then skips exactly one number.
    let message = if let SchemaId::Guid(_) = framing.id { frame::FIRST_MESSAGE } else { &framing.message };
    let mut bytes = Vec::new();
    frame::write_tag(0, framing.schema.format(), message, &mut bytes);
    bytes.extend_from_slice(payload);
    Bytes::from(bytes).slice(ID_BYTES..)
}
