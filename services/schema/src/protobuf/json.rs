//! Protobuf's JSON mapping. `prost-reflect` converts; this file bounds its trees, and words its errors without values.

use std::io;
use std::sync::LazyLock;

use prost_reflect::prost::Message;
use prost_reflect::prost_types::{Any, FileDescriptorProto};
use prost_reflect::{DescriptorPool, DynamicMessage, MessageDescriptor, ReflectMessage, SerializeOptions, Value};

use super::limits::{MAX_ANY_DEPTH, MAX_JSON_VALUES, at_most, shorten};
use super::tables::{Table, Tables};
use super::{tokens, validate};
use crate::limits::MAX_JSON_BYTES;
use crate::terms::BadPayload;

const ANY: &str = "google.protobuf.Any";

/// One way to write messages as JSON.
pub(super) struct Mapping {
    options: SerializeOptions,
    /// Whether an `Any` that cannot be decoded is written as its two fields. Otherwise it is an error.
    keeps_raw_any: bool,
}

/// The mapping that Protobuf specifies.
pub(super) const STANDARD: Mapping = Mapping { options: SerializeOptions::new(), keeps_raw_any: false };
/// The mapping that shows fields as the schema declares them.
pub(super) const DECLARED: Mapping = Mapping {
    options: SerializeOptions::new()
        .use_proto_field_name(true)
        .skip_default_fields(false)
        .stringify_64_bit_integers(false),
    keeps_raw_any: true,
};

/// `Any` in another package, so that the library writes it as an ordinary message.
static RAW_ANY: LazyLock<MessageDescriptor> = LazyLock::new(|| {
    let file = FileDescriptorProto {
        name: Some("raw.proto".to_owned()),
        syntax: Some("proto3".to_owned()),
        message_type: vec![Any::default().descriptor().descriptor_proto().clone()],
        ..FileDescriptorProto::default()
    };
    let mut pool = DescriptorPool::new();
    pool.add_file_descriptor_proto(file).expect("the fields of Any need no import");
    pool.get_message_by_name("Any").expect("the file has this message")
});

/// Appends `payload` to `json`.
pub(super) fn decode(
    tables: &Tables,
    table: &Table,
    payload: &[u8],
    mapping: &Mapping,
    json: &mut Vec<u8>,
) -> Result<(), BadPayload> {
    let mut reader = Reader { tables, values: 0, any_depth: 0, keeps_raw_any: mapping.keeps_raw_any };
    let message = reader.read(table, payload, 1)?;
    let mut writer = serde_json::Serializer::new(Bounded { json, left_bytes: MAX_JSON_BYTES });
    message.serialize_with_options(&mut writer, &mapping.options).map_err(|error| {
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
    // `serde_json` stops at 128 levels.
    let mut parser = serde_json::Deserializer::from_str(json);
    let message = DynamicMessage::deserialize(table.descriptor.clone(), &mut parser)
        .and_then(|message| parser.end().map(|()| message))
        .map_err(|error| BadPayload(format!("{name}{}: {}", path_of(&error, json), reason_of(&error))))?;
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
    keeps_raw_any: bool,
}

impl Reader<'_> {
    fn read(&mut self, table: &Table, payload: &[u8], depth: usize) -> Result<DynamicMessage, BadPayload> {
        let name = table.descriptor.full_name();
        self.values += validate::count_values(self.tables, table, payload, depth)?;
        at_most(MAX_JSON_VALUES, self.values, "the payload", "values, too many for JSON").map_err(BadPayload)?;
        let mut message = DynamicMessage::decode(table.descriptor.clone(), payload)
            .map_err(|error| BadPayload(format!("{name}: {error}")))?;
        if self.tables.named(ANY).is_some() {
            self.search_message(name, &mut message, depth)?;
        }
        Ok(message)
    }

    fn search_message(&mut self, field: &str, message: &mut DynamicMessage, depth: usize) -> Result<(), BadPayload> {
        if message.descriptor().full_name() != ANY {
            message.fields_mut().try_for_each(|(field, value)| self.search(field.full_name(), value, depth))?;
            return message
                .extensions_mut()
                .try_for_each(|(field, value)| self.search(field.full_name(), value, depth));
        }
        let any: Any = message.transcode_to().unwrap_or_default();
        let opened = self.open(field, &any, depth);
        // The library decodes the content of an `Any` again, so only an outermost one can be replaced.
        if opened.is_ok() || !self.keeps_raw_any || self.any_depth > 0 {
            return opened;
        }
        *message = DynamicMessage::new(RAW_ANY.clone());
        message.transcode_from(&any).map_err(|error| BadPayload(format!("{field}: {error}")))
    }

    fn open(&mut self, field: &str, any: &Any, depth: usize) -> Result<(), BadPayload> {
        let table = any.type_url.rsplit_once('/').and_then(|(_, name)| self.tables.named(name.trim_start_matches('.')));
        let table =
            table.ok_or_else(|| BadPayload(format!("{field}: the schema does not import the type in this Any")))?;
        at_most(MAX_ANY_DEPTH, self.any_depth + 1, "the payload", "levels of Any").map_err(BadPayload)?;
        self.any_depth += 1;
        let content = self.read(table, &any.value, depth + 1);
        self.any_depth -= 1;
        content.map(drop)
    }

    fn search(&mut self, field: &str, value: &mut Value, depth: usize) -> Result<(), BadPayload> {
        match value {
            Value::Message(message) => self.search_message(field, message, depth + 1),
            Value::List(items) => items.iter_mut().try_for_each(|it| self.search(field, it, depth)),
            Value::Map(entries) => entries.values_mut().try_for_each(|it| self.search(field, it, depth + 1)),
            _ => Ok(()),
        }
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
fn reason_of(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let cause = text.rsplit_once(" at line ").map_or(&*text, |(cause, _)| cause);
    match cause.rsplit_once(", expected ") {
        _ if !error.is_data() => format!("the text is not valid JSON: {text}"),
        Some((_, expected)) if cause.starts_with("invalid type: ") => format!("expected {expected}"),
        _ if cause.starts_with("unrecognized field name") => "the message has no such field".to_owned(),
        _ if cause.starts_with("unrecognized enum value") => "the enum has no such value".to_owned(),
        _ if cause.starts_with("multiple fields") => "another field of its oneof is set".to_owned(),
        _ => "the value does not fit the field's type".to_owned(),
    }
}
