//! A key or a value in the fields of a form, and its way back to bytes.
//!
//! Decoding and encoding may change bytes. So a part whose fields come back as they were sent keeps the bytes of its original.

use bytes::Bytes;
use maud::{Html, html};
use weir_admin::records::decoder::Decoder;
use weir_admin::records::hex;
use weir_admin::records::payload::{self, Part};
use weir_protocol::records::Record;
use weir_schema::JsonStyle;
use weir_schema::frame::FIRST_MESSAGE;
use weir_services::registry::Registered;

use super::content::{Content, Kind};
use super::headers::escaped_json;
use super::schemas::Schemas;
use crate::problem::Problem;
use crate::ui::{Command, Field, figures, text};
use crate::visit::Visit;

/// The largest part of a record that a form shows.
pub(super) const MAX_EDITED_BYTES: usize = 32 << 10;

/// The meaning of a field's text.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Encoding {
    Text,
    Hex,
    /// Big-endian, as Kafka's serializers write it.
    Integer,
    Long,
    Uuid,
    Schema,
    Null,
    /// The field is empty, because the original is too large for it.
    Kept,
}

impl Encoding {
    fn word(self) -> &'static str {
        ["text", "hex", "integer", "long", "uuid", "schema", "null", "kept"][self as usize]
    }
}

pub(super) struct Draft {
    part: Part,
    encoding: Encoding,
    text: String,
    /// The schema that the user may choose, and the path of its message.
    schema: Option<(Registered, Vec<u32>)>,
    /// The bytes of the original, or its null, until the user edits it.
    unedited: Option<Option<Bytes>>,
    /// The fields of a Protobuf original that its schema lacks.
    unknown_fields: usize,
}

impl Draft {
    pub(super) fn empty(part: Part, schema: Option<Registered>) -> Self {
        let encoding = if schema.is_some() { Encoding::Schema } else { Encoding::Text };
        Self {
            part,
            encoding,
            text: String::new(),
            schema: schema.map(|it| (it, FIRST_MESSAGE.to_vec())),
            unedited: None,
            unknown_fields: 0,
        }
    }

    /// A part of a whole record. It may take long.
    pub(super) fn of(record: &Record, part: Part, schemas: &Schemas) -> Self {
        let mut draft = Self { unedited: Some(part.of(record).cloned()), ..Self::empty(part, None) };
        // JSON would be sent in Confluent's format, which Glue's deserializers cannot read.
        let is_of_glue = part.frame(record).is_some_and(|frame| frame.is_glue());
        let has_no_id = schemas.decode_bare(record, part, JsonStyle::Bare).is_some_and(|it| it.is_ok());
        // The plain style names a union's branch wherever the encoder would choose another.
        let decoded = schemas.decode(record, part, JsonStyle::Plain).and_then(Result::ok);
        let content = match decoded.filter(|_| !is_of_glue && !has_no_id) {
            Some((registered, bytes)) => Some(Content { kind: Kind::Schema(registered.clone()), bytes, remark: None }),
            // Without a schema, the user edits the stored bytes.
            None => part.of(record).map(|bytes| Content::plain(bytes.clone(), Decoder::Text)),
        };
        (draft.encoding, draft.text) = match &content {
            None => (if part == Part::Key { Encoding::Text } else { Encoding::Null }, String::new()),
            Some(content) if content.bytes.len() > MAX_EDITED_BYTES => (Encoding::Kept, String::new()),
            Some(content @ Content { kind: Kind::Schema(registered), .. }) => {
                let framed = part.frame(record).and_then(|frame| frame.content(&registered.schema).ok());
                draft.unknown_fields =
                    framed.as_ref().map_or(0, |it| registered.schema.unknown_fields(&it.message, &it.payload));
                draft.schema =
                    Some((registered.clone(), framed.map_or(FIRST_MESSAGE.into(), |it| it.message).into_owned()));
                (Encoding::Schema, escaped_json(&String::from_utf8_lossy(&content.lines(usize::MAX))))
            }
            // A browser would change other bytes, such as zero and carriage return.
            Some(Content { bytes, .. }) => match text::lines(bytes, usize::MAX) {
                visible if visible == *bytes => (Encoding::Text, visible),
                _ => (Encoding::Hex, hex::pairs(bytes)),
            },
        };
        draft
    }

    pub(super) fn fields(&self, visit: &Visit) -> Html {
        let (label, encoding_label, rows, example) = match self.part {
            Part::Key => ("Key", "Key as", self.text.lines().count().clamp(1, 6), "none"),
            Part::Value => ("Value", "Value as", 10, ""),
        };
        let (name, encoding_name) = self.names();
        let choices = self.choices().map(|(encoding, label)| (encoding.word(), label));
        html! {
            div.row.payload {
                (Field::new(visit, &name, label).or(&self.text).example(example).area(rows))
                (Field::new(visit, &encoding_name, encoding_label).or(self.encoding.word()).select(choices))
            }
        }
    }

    fn names(&self) -> (String, String) {
        (self.part.to_string(), format!("{}_as", self.part))
    }

    fn choices(&self) -> impl Iterator<Item = (Encoding, String)> {
        let choices = [
            (self.encoding == Encoding::Kept).then(|| (Encoding::Kept, "Unchanged (too large)".to_owned())),
            self.schema.as_ref().map(|(it, _)| (Encoding::Schema, format!("JSON by schema {}", it.id))),
            Some((Encoding::Text, "Text".to_owned())),
            Some((Encoding::Hex, "Hex".to_owned())),
            Some((Encoding::Integer, "Integer (4 bytes)".to_owned())),
            Some((Encoding::Long, "Long (8 bytes)".to_owned())),
            Some((Encoding::Uuid, "UUID (16 bytes)".to_owned())),
            (self.part == Part::Value).then(|| (Encoding::Null, "Null (tombstone)".to_owned())),
        ];
        choices.into_iter().flatten()
    }

    /// Takes over the fields that the user has sent.
    pub(super) fn edit(&mut self, visit: &Visit) -> Result<(), Problem> {
        let (name, encoding_name) = self.names();
        let choice = |word: &str| self.choices().find(|it| it.0.word() == word).ok_or("this topic has no such choice");
        let encoding = visit.parsed(&encoding_name, choice)?.map_or(self.encoding, |it| it.0);
        match (typed(visit, &name).filter(|text| *text != self.text), encoding) {
            (None, _) if encoding == self.encoding => {}
            (Some(text), Encoding::Null | Encoding::Kept) if !text.is_empty() => {
                return Err(Problem::input(format_args!("The {name} would be ignored: empty it, or choose Text.")));
            }
            (Some(text), _) => (self.encoding, self.text, self.unedited) = (encoding, text, None),
            (None, _) => (self.encoding, self.unedited) = (encoding, None),
        }
        Ok(())
    }

    pub(super) fn text(&self) -> &str {
        &self.text
    }

    pub(super) fn is_hex(&self) -> bool {
        self.encoding == Encoding::Hex
    }

    pub(super) fn is_edited(&self) -> bool {
        self.unedited.is_none()
    }

    /// A sentence about the data that the edit drops unseen.
    pub(super) fn loss(&self) -> Option<String> {
        (self.is_edited() && self.encoding == Encoding::Schema && self.unknown_fields > 0).then(|| {
            let fields = figures::counted(self.unknown_fields, "field");
            format!("The original {} has {fields} that its schema lacks. The edited copy has none of them.", self.part)
        })
    }

    /// The header that must not name a schema, because the new bytes do.
    pub(super) fn stale_header(&self) -> Option<&'static str> {
        (self.is_edited() && self.encoding == Encoding::Schema).then(|| self.part.header())
    }

    /// Fails if it gets an id that can mean another schema in `topic`.
    pub(super) fn check_id(&self, visit: &Visit, topic: &str) -> Result<(), Problem> {
        let is_encoded = self.is_edited() && self.encoding == Encoding::Schema && !self.is_null();
        let Some((written, _)) = self.schema.as_ref().filter(|_| is_encoded) else { return Ok(()) };
        Ok(visit.node.registry.check_id(&*visit.caller, written, topic, self.part)?)
    }

    fn is_null(&self) -> bool {
        self.encoding == Encoding::Null || self.part == Part::Key && self.text.is_empty()
    }

    /// Its bytes; `None` is null. It may take long.
    pub(super) fn bytes(&self) -> Result<Option<Bytes>, Problem> {
        let Self { part, text, .. } = self;
        let encoded = match (self.encoding, &self.schema) {
            _ if let Some(original) = &self.unedited => return Ok(original.clone()),
            _ if self.is_null() => return Ok(None),
            (Encoding::Schema, Some((Registered { writable: Err(rules), .. }, _))) => {
                Err(format!("The {part}'s {rules}."))
            }
            (Encoding::Schema, _) if text.is_empty() => Err(format!("Write the {part} as JSON.")),
            (Encoding::Schema, Some((Registered { id, schema, .. }, message))) => {
                payload::encode(Some(*id), schema, message, text, JsonStyle::Plain)
                    .map_err(|reason| format!("The {part} does not fit schema {id}: {reason}"))
            }
            (Encoding::Hex, _) => hex::parse(text)
                .map(Bytes::from)
                .ok_or_else(|| format!("Write the {part} as pairs of digits: 00 2a ff.")),
            (Encoding::Integer, _) => match text.trim().parse::<i32>() {
                Ok(number) => Ok(Bytes::copy_from_slice(&number.to_be_bytes())),
                Err(_) => Err(format!("Write the {part} as a whole number that fits 4 bytes.")),
            },
            (Encoding::Long, _) => match text.trim().parse::<i64>() {
                Ok(number) => Ok(Bytes::copy_from_slice(&number.to_be_bytes())),
                Err(_) => Err(format!("Write the {part} as a whole number that fits 8 bytes.")),
            },
            (Encoding::Uuid, _) => hex::literal(text.trim())
                .filter(|bytes| bytes.len() == size_of::<u128>())
                .map(Bytes::from)
                .ok_or_else(|| format!("Write the {part} as a UUID of 32 hex digits.")),
            _ => Ok(text.clone().into()),
        };
        encoded.map(Some).map_err(Problem::input)
    }

    /// Adds the options of `weir produce` that give the same bytes; `None` if it has none.
    pub(super) fn options(&self, command: Command) -> Option<Command> {
        let (name, is_key) = (self.part.to_string(), self.part == Part::Key);
        match (self.encoding, &self.schema) {
            _ if self.text.contains('\0') || self.text.is_empty() && matches!(self.unedited, Some(Some(_))) => None,
            _ if self.is_null() => Some(if is_key { command } else { command.flag("tombstone") }),
            (Encoding::Text, _) => Some(command.option(&name, &self.text)),
            (Encoding::Schema, Some((Registered { id, .. }, message)))
                if self.is_edited() && message == FIRST_MESSAGE =>
            {
                let option = if is_key { "key-schema" } else { "schema" };
                Some(command.option(option, format_args!("id:{id}")).option(&name, &self.text))
            }
            _ => None,
        }
    }
}

/// The text of a field with many lines. A browser sends each line break as CR LF.
pub(super) fn typed(visit: &Visit, name: &str) -> Option<String> {
    visit.values(name).next().map(|text| text.replace("\r\n", "\n"))
}
