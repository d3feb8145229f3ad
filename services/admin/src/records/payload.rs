//! Turns a key or a value that names a schema into JSON, and JSON into the bytes that Confluent's serializers write.
//!
//! Both need a thread with [`weir_schema::limits::STACK_BYTES`].

use std::fmt;

use bytes::Bytes;
use serde_json::Value;
use weir_client::validator::Field;
use weir_protocol::records::{Header, Record};
use weir_schema::frame::bare::{Version, Versions};
use weir_schema::frame::{FIRST_MESSAGE, Frame, KEY_HEADER, SchemaId, VALUE_HEADER, write_tag};
use weir_schema::{BadPayload, JsonStyle, Schema};

use super::decoder::{Decoder, Misfit};

/// A part of a record that may have a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Part {
    /// The key.
    Key,
    /// The value.
    Value,
}

impl Part {
    /// Both parts.
    pub const BOTH: [Self; 2] = [Self::Key, Self::Value];

    /// The header that may name its schema.
    pub fn header(self) -> &'static str {
        [KEY_HEADER, VALUE_HEADER][self as usize]
    }

    /// Removes that header from a record in which Weir encodes this part. Readers would prefer the header's schema.
    pub fn remove_header(self, headers: &mut Vec<Header>) {
        headers.retain(|(name, _)| name != self.header());
    }

    /// Its bytes; `None` if it is null.
    pub fn of(self, record: &Record) -> Option<&Bytes> {
        [&record.key, &record.value][self as usize].as_ref()
    }

    /// The id of its schema. Any bytes may look like one.
    pub fn frame(self, record: &Record) -> Option<Frame<'_>> {
        Frame::read(self.tag(record), self.of(record)?)
    }

    /// Its JSON, or the reason why it does not fit `schema`.
    pub fn decode(self, record: &Record, schema: &Schema, style: JsonStyle) -> Result<Bytes, String> {
        let frame = self.frame(record).ok_or("it names no schema")?;
        let mut json = Vec::new();
        frame.decode(schema, style, &mut json).map(|()| json.into()).map_err(|error| error.0)
    }

    /// The JSON of a part without an id, and the version that has decoded it. `None` if it is null, or if a header has its id.
    pub fn decode_bare<'a>(
        self,
        record: &Record,
        versions: &'a Versions,
        style: JsonStyle,
    ) -> Option<Result<(&'a Version, Bytes), BadPayload>> {
        if self.frame(record).is_some_and(|frame| frame.is_in_header()) {
            return None;
        }
        let mut json = Vec::new();
        Some(versions.decode(self.of(record)?, style, &mut json).map(|version| (version, json.into())))
    }

    fn tag(self, record: &Record) -> Option<&[u8]> {
        record.headers.iter().rfind(|(name, _)| name == self.header())?.1.as_deref()
    }
}

impl fmt::Display for Part {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str(["key", "value"][*self as usize])
    }
}

/// The schemas of those parts of a record that are JSON now.
#[derive(Clone, Copy, Debug, Default)]
pub struct Decoded {
    /// The schema of the key.
    pub key: Option<SchemaId>,
    /// The schema of the value.
    pub value: Option<SchemaId>,
    /// For the key and for the value, the decoder that has replaced it, and its stored size in bytes.
    pub by_decoder: [Option<(Decoder, usize)>; 2],
}

impl Decoded {
    /// Replaces a part of `record` by its JSON, and notes the schema.
    pub fn replace(&mut self, record: &mut Record, part: Part, id: SchemaId, json: Bytes) {
        match part {
            Part::Key => (self.key, record.key) = (Some(id), Some(json)),
            Part::Value => (self.value, record.value) = (Some(id), Some(json)),
        }
    }

    /// Replaces a part of `record` by what a chosen `decoder` makes of it. A null stays, and so do bytes that do not fit.
    pub fn apply(&mut self, record: &mut Record, part: Part, decoder: Decoder) -> Result<(), Misfit> {
        let place = if part == Part::Key { &mut record.key } else { &mut record.value };
        if let Some(bytes) = place {
            let text = decoder.text(bytes)?;
            let is_changed = decoder.gives_json() || *bytes != text;
            self.by_decoder[part as usize] = is_changed.then_some((decoder, bytes.len()));
            *bytes = text.into();
        }
        Ok(())
    }
}

impl From<Part> for Field {
    fn from(part: Part) -> Self {
        if part == Part::Key { Self::Key } else { Self::Value }
    }
}

/// The bytes of `json` as the `message` of `schema`, or the reason why it does not fit. They begin with the `id`, if any.
pub fn encode(
    id: Option<i32>,
    schema: &Schema,
    message: &[u32],
    json: &str,
    style: JsonStyle,
) -> Result<Bytes, String> {
    let mut bytes = Vec::with_capacity(json.len());
    if let Some(id) = id {
        write_tag(id, schema.format(), message, &mut bytes);
    }
    schema.encode(message, json, style, &mut bytes).map_err(|error| error.0)?;
    Ok(bytes.into())
}

/// A name that is no message or record of a schema.
#[derive(Debug, thiserror::Error)]
#[error("the schema has no message {name:.200}: write a full name{example}")]
pub struct UnknownMessage {
    name: String,
    example: String,
}

/// The path of the message or record with this full name; by default, of the schema's first.
pub fn message(schema: &Schema, name: Option<&str>) -> Result<Vec<u32>, UnknownMessage> {
    let Some(name) = name else { return Ok(FIRST_MESSAGE.to_vec()) };
    schema.message_named(name).ok_or_else(|| {
        let example = schema.record_name(FIRST_MESSAGE).map_or_else(String::new, |first| format!(", such as {first}"));
        UnknownMessage { name: name.to_owned(), example }
    })
}

/// The schema with this id has rules by which a writer changes the data, as by encrypting a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("schema {0} has rules, which may encrypt fields, and Weir runs none: write with a client that does")]
pub struct HasWriteRules(i32);

/// Rejects a schema whose `ruleSet` applies to writers. Weir runs no rule, so every writer of Weir's checks this before it
/// encodes a record. Rules of referenced schemas do not count: clients run only those of the schema that a record names.
pub fn check_writable(id: i32, rule_set: Option<&Value>) -> Result<(), HasWriteRules> {
    if rule_set.is_some_and(has_write_rules) { Err(HasWriteRules(id)) } else { Ok(()) }
}

fn has_write_rules(rule_set: &Value) -> bool {
    let lists = [&rule_set["domainRules"], &rule_set["encodingRules"]];
    let mut rules = lists.into_iter().filter_map(Value::as_array).flatten();
    rules.any(|rule| rule["kind"] != "CONDITION" && rule["mode"] != "READ" && rule["disabled"] != true)
}
