//! Protobuf's JSON mapping. `prost-reflect` converts; this file bounds its trees, and words its errors without values.

use std::io;

use prost_reflect::prost::Message;
use prost_reflect::prost_types::Any;
use prost_reflect::{DynamicMessage, SerializeOptions};
use weir_json::surrogates;

use super::any::{self, ANY, Opaque};
use super::limits::{MAX_ANY_DEPTH, MAX_JSON_VALUES, at_most, shorten};
use super::tables::{Table, Tables};
use super::{tokens, validate};
use crate::limits::MAX_JSON_BYTES;
use crate::terms::{BadPayload, LONE_SURROGATE};

/// The mapping that Protobuf specifies.
pub(super) const STANDARD: SerializeOptions = SerializeOptions::new();
/// The mapping that shows fields as the schema declares them.
pub(super) const DECLARED: SerializeOptions =
    SerializeOptions::new().use_proto_field_name(true).skip_default_fields(false).stringify_64_bit_integers(false);

/// Appends `payload` to `json`.
pub(super) fn decode(
    tables: &Tables,
    table: &Table,
    payload: &[u8],
    mapping: &SerializeOptions,
    json: &mut Vec<u8>,
) -> Result<(), BadPayload> {
    let mut reader = Reader { tables, values: 0, any_depth: 0 };
    let message = reader.read(table, payload, 1)?;
    let mut writer = serde_json::Serializer::new(Bounded { json, left_bytes: MAX_JSON_BYTES });
    message.serialize_with_options(&mut writer, mapping).map_err(|error| {
        let name = table.descriptor.full_name();
        BadPayload(if error.is_io() {
            format!("{name}: its JSON has more than {MAX_JSON_BYTES} bytes")
        } else {
            format!("{name}: a Timestamp, Duration, FieldMask, Value or Any in it has no form in JSON")
        })
    })
}

/// Appends `json` to `payload`.
pub(super) fn encode(tables: &Tables, table: &Table, json: &str, payload: &mut Vec<u8>) -> Result<(), BadPayload> {
    let name = table.descriptor.full_name();
    at_most(MAX_JSON_BYTES, json.len(), "the JSON", "bytes").map_err(BadPayload)?;
    // The paths of a `FieldMask` are values too, and stand in one string. Its commas may be escaped.
    let values = match tables.named("google.protobuf.FieldMask") {
        Some(_) => json.matches([',', '[', '{']).count() + json.matches(r"\u002").count(),
        None => tokens::split(json).filter(|it| matches!(*it, "," | "[" | "{")).count(),
    };
    at_most(MAX_JSON_VALUES, values, "the JSON", "values").map_err(BadPayload)?;
    let opaque = Opaque::find(&table.descriptor, json)?;
    let json = &*opaque.with_placeholders();
    // `serde_json` stops at 128 levels.
    let mut parser = serde_json::Deserializer::from_str(json);
    let mut message = DynamicMessage::deserialize(table.descriptor.clone(), &mut parser)
        .and_then(|message| parser.end().map(|()| message))
        .map_err(|error| BadPayload(format!("{name}{}: {}", path_of(&error, json), reason_of(&error, json))))?;
    opaque.restore(&mut message);
    let encoded = message.encode_to_vec();
    // The library does not check required fields.
    validate::count_values(tables, table, &encoded, 1)?;
    payload.extend(encoded);
    Ok(())
}

/// Builds the tree of a payload within the limits. It also opens each `Any`, as the library will do without any limit.
struct Reader<'a> {
    tables: &'a Tables,
    values: usize,
    any_depth: usize,
}

impl Reader<'_> {
    fn read(&mut self, table: &Table, payload: &[u8], depth: usize) -> Result<DynamicMessage, BadPayload> {
        let name = table.descriptor.full_name();
        self.values += validate::count_values(self.tables, table, payload, depth)?;
        at_most(MAX_JSON_VALUES, self.values, "the payload", "values, too many for JSON").map_err(BadPayload)?;
        let mut message = DynamicMessage::decode(table.descriptor.clone(), payload)
            .map_err(|error| BadPayload(format!("{name}: {error}")))?;
        if self.tables.named(ANY).is_some() {
            any::edit_all(&mut message, depth, &mut |any, depth| self.open_or_replace(any, depth))?;
        }
        Ok(message)
    }

    fn open_or_replace(&mut self, message: &mut DynamicMessage, depth: usize) -> Result<(), BadPayload> {
        let any: Any = message.transcode_to().unwrap_or_default();
        let opened = self.open(&any, depth);
        // The library decodes the content of an `Any` again, so only an outermost one can be replaced.
        if opened.is_ok() || self.any_depth > 0 {
            return opened;
        }
        *message = any::opaque(any);
        Ok(())
    }

    fn open(&mut self, any: &Any, depth: usize) -> Result<(), BadPayload> {
        let name = any.type_url.rsplit_once('/').map(|(_, name)| name.strip_prefix('.').unwrap_or(name));
        let table = name.and_then(|name| self.tables.named(name));
        let table = table.ok_or_else(|| BadPayload("the schema does not import the type in an Any".to_owned()))?;
        at_most(MAX_ANY_DEPTH, self.any_depth + 1, "the payload", "levels of Any").map_err(BadPayload)?;
        self.any_depth += 1;
        let content = self.read(table, &any.value, depth + 1);
        self.any_depth -= 1;
        content.map(drop)
    }
}

struct Bounded<'a> {
    json: &'a mut Vec<u8>,
    left_bytes: usize,
}

impl io::Write for Bounded<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.left_bytes = self.left_bytes.checked_sub(bytes.len()).ok_or(io::ErrorKind::FileTooLarge)?;
        self.json.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The keys that lead to the position of `error`, each after a dot.
fn path_of(error: &serde_json::Error, json: &str) -> String {
    let lines = json.split_inclusive('\n').take(error.line().saturating_sub(1));
    let end = lines.map(str::len).sum::<usize>() + error.column();
    let (mut keys, mut at) = (Vec::new(), 0);
    for token in tokens::split(json) {
        // After an error, the parser still takes a closing brace.
        if at + usize::from(token == "}") >= end {
            break;
        }
        at += token.len();
        match (token, keys.last_mut()) {
            ("{", _) => keys.push(None),
            ("}", _) => drop(keys.pop()),
            (_, Some(key)) if token.starts_with('"') && json[at..].trim_start().starts_with(':') => *key = Some(token),
            _ => {}
        }
    }
    shorten(keys.into_iter().flatten().flat_map(|key| [".", key.trim_matches('"')]).collect())
}

/// The cause of `error`. The library's own text would quote the value.
fn reason_of(error: &serde_json::Error, json: &str) -> String {
    let text = error.to_string();
    let cause = text.rsplit_once(" at line ").map_or(&*text, |(cause, _)| cause);
    match cause.rsplit_once(", expected ") {
        _ if !error.is_data() && surrogates::replaced(json.as_bytes()) != json.as_bytes() => LONE_SURROGATE.to_owned(),
        _ if !error.is_data() => format!("the text is not valid JSON: {text}"),
        Some((_, expected)) if cause.starts_with("invalid type: ") => format!("expected {expected}"),
        _ if cause.starts_with("unrecognized field name") => "the message has no such field".to_owned(),
        _ if cause.starts_with("unrecognized enum value") => "the enum has no such value".to_owned(),
        _ if cause.starts_with("message '") => {
            "the schema does not import the type in this Any: give its encoded content as @base64".to_owned()
        }
        _ if cause.starts_with("multiple fields") => "another field of its oneof is set".to_owned(),
        _ => "the value does not fit the field's type".to_owned(),
    }
}
