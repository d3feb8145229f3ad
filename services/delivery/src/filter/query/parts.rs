//! The key and the value of the record that is being judged. Each is probed or decoded at most once, and only on demand.

use std::sync::Arc;

use memchr::memchr_iter;
use weir_admin::records::decoder::{Decoder, guess};
use weir_admin::records::payload::Part;
use weir_protocol::records::RecordView;
use weir_schema::frame::bare::Versions;
use weir_schema::frame::{Content, Frame, SchemaId};
use weir_schema::{Format, JsonStyle, Schema};

use super::condition::Field;
use super::probe::{Hits, Probes};
use super::typed::{Typed, may_be_wrapper};
use crate::filter::pattern::Rule;

/// The start of a key or a value in which a binary format has a tag or a length.
const HEAD_BYTES: usize = 16;

/// The schemas of one topic that the user of a search may read. Its methods may block while they load one.
pub trait SchemaSource {
    /// Whether a subject describes the keys or the values that have no id.
    fn has_subject(&self, part: Part) -> bool;
    /// The versions of that subject.
    fn versions(&mut self, part: Part) -> Option<&Versions>;
    /// The schema that a key or a value names.
    fn schema(&mut self, part: Part, frame: Frame<'_>) -> Option<&Arc<Schema>>;
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Decoding {
    /// The part names no schema.
    Plain,
    Json,
    /// It does not fit its decoder, seems to name a schema that is unknown or does not fit, or may hide what is wanted.
    Failed,
}

/// The keys or the values of a search.
pub(super) struct PartReader {
    part: Part,
    pub(super) decoder: Decoder,
    /// Whether the search compares a field inside it.
    needs_fields: bool,
    /// Whether the search can judge it only as a text, an integer or a UUID.
    needs_text: bool,
    probes: Probes,
    /// The outcomes for the current record; `None` until they are needed.
    hits: Option<Option<Hits>>,
    decoding: Option<Decoding>,
    json: Vec<u8>,
}

impl PartReader {
    pub(super) fn new(part: Part, decoder: Decoder, fields: &[Field], has_text: bool) -> Self {
        let needs_fields = fields.iter().any(|it| it.part == part && !is_whole(it));
        // A search for tombstones reads no content.
        let is_compared = fields.iter().any(|it| it.part == part && !matches!(it.demand.rule, Rule::Present));
        let needs_text = part == Part::Value && decoder != Decoder::Hex && (has_text || is_compared);
        Self {
            part,
            decoder,
            needs_fields,
            needs_text,
            probes: Probes::default(),
            hits: None,
            decoding: None,
            json: Vec::new(),
        }
    }

    /// Forgets the last record.
    pub(super) fn begin(&mut self) {
        self.hits = None;
        self.decoding = None;
    }

    /// The stored bytes; `None` if the part is null.
    pub(super) fn stored<'a>(&self, record: &RecordView<'a>) -> Option<&'a [u8]> {
        if self.part == Part::Key { record.key } else { record.value }
    }

    /// Whether it needs no schema and no decoder.
    pub(super) fn is_plain(&self, record: &RecordView<'_>, source: &dyn SchemaSource) -> bool {
        let Some(data) = self.stored(record) else { return true };
        self.uses_schemas() && !self.is_encoded(data, source) && self.frame(record, data).is_none()
    }

    /// Whether a condition has needed its JSON in vain.
    pub(super) fn has_failed(&self, record: &RecordView<'_>) -> bool {
        // Many keys are numbers of eight bytes, which begin like the id of a schema.
        let may_be_number =
            self.uses_schemas() && self.part == Part::Key && record.key.is_some_and(|it| it.len() == size_of::<i64>());
        self.decoding == Some(Decoding::Failed) && !may_be_number
    }

    /// Notes that it begins like an object, but is no JSON.
    pub(super) fn note_malformed(&mut self) {
        self.decoding = Some(Decoding::Failed);
    }

    /// The verdicts on all its `fields`, if it is Avro or Protobuf.
    pub(super) fn hits(
        &mut self,
        record: &RecordView<'_>,
        fields: &[Field],
        source: &mut dyn SchemaSource,
    ) -> Option<Hits> {
        if self.hits.is_none() {
            let part = self.part;
            self.hits = Some(self.probe(record, source, |probes, schema, message, payload| {
                probes.judge(fields, part, schema, message, payload)
            }));
        }
        self.hits.flatten()
    }

    /// Its JSON, if a schema or the chosen decoder gives any.
    pub(super) fn json(&mut self, record: &RecordView<'_>, source: &mut dyn SchemaSource) -> Option<&[u8]> {
        if self.decoding.is_none() {
            self.decoding = Some(self.decode(record, source));
        }
        (self.decoding == Some(Decoding::Json)).then_some(&self.json[..])
    }

    /// Its JSON with its type, if it is Avro or Protobuf, or may have the wrapper of Kafka Connect.
    pub(super) fn typed<'a>(
        &'a mut self,
        record: &RecordView<'a>,
        fields: &[Field],
        source: &mut dyn SchemaSource,
    ) -> Option<Typed<'a>> {
        let is_decoded = self.json(record, source).is_some();
        if is_decoded && self.hits(record, fields, source).is_some() {
            return self.probes.typed(&self.json);
        }
        let document = if is_decoded { &self.json[..] } else { self.stored(record)? };
        if may_be_wrapper(document) { Typed::parse(document, None) } else { None }
    }

    /// Text and hex only change how a part is shown.
    pub(super) fn uses_schemas(&self) -> bool {
        matches!(self.decoder, Decoder::Auto | Decoder::Text | Decoder::Hex)
    }

    /// Whether it is Protobuf with an enum at a default that `is_wanted`. A column shows that, but its JSON does not.
    pub(super) fn has_default(
        &mut self,
        record: &RecordView<'_>,
        fields: &[Field],
        source: &mut dyn SchemaSource,
        is_wanted: &mut dyn FnMut(&str) -> bool,
    ) -> bool {
        let part = self.part;
        let found = self.probe(record, source, |probes, schema, message, payload| {
            if schema.format() != Format::Protobuf {
                return Some(false);
            }
            probes.judge(fields, part, schema, message, payload)?;
            Some(probes.has_default(payload, &mut *is_wanted))
        });
        found == Some(true)
    }

    /// Calls `read` with each schema, message and payload that it may have, until one fits.
    fn probe<T>(
        &mut self,
        record: &RecordView<'_>,
        source: &mut dyn SchemaSource,
        mut read: impl FnMut(&mut Probes, &Arc<Schema>, &[u32], &[u8]) -> Option<T>,
    ) -> Option<T> {
        let data = self.stored(record).filter(|_| self.uses_schemas())?;
        if let Some(versions) = self.versions(record, source) {
            // An older version comes before an id, as in `decode`.
            for (version, message) in versions.all() {
                let hits = read(&mut self.probes, &version.schema, message, data);
                if hits.is_some() || version.schema.validate(message, data).is_ok() {
                    return hits;
                }
            }
        }
        let frame = self.frame(record, data)?;
        let schema = source.schema(self.part, frame)?;
        let mut judge = |it: Content<'_>| read(&mut self.probes, schema, &it.message, &it.payload);
        let hits = frame.content(schema).ok().and_then(&mut judge);
        hits.or_else(|| frame.without_path().filter(|_| schema.format() == Format::Protobuf).and_then(judge))
    }

    fn decode(&mut self, record: &RecordView<'_>, source: &mut dyn SchemaSource) -> Decoding {
        let Some(data) = self.stored(record) else { return Decoding::Plain };
        self.json.clear();
        if !self.uses_schemas() {
            let Ok(text) = self.decoder.text(data) else { return Decoding::Failed };
            if self.decoder.gives_json() {
                self.json = text.into_bytes();
            } else {
                weir_json::write_string(&text, &mut self.json);
            }
            return Decoding::Json;
        }
        if self.versions(record, source).is_some_and(|it| it.decode(data, JsonStyle::Shown, &mut self.json).is_ok()) {
            return Decoding::Json;
        }
        self.json.clear();
        let Some(frame) = self.frame(record, data) else {
            return if self.is_encoded(data, source) { Decoding::Failed } else { Decoding::Plain };
        };
        let schema = source.schema(self.part, frame);
        let is_decoded = schema.is_some_and(|schema| frame.decode(schema, JsonStyle::Shown, &mut self.json).is_ok());
        if is_decoded { Decoding::Json } else { Decoding::Failed }
    }

    /// Whether `data` cannot be judged as they are stored, even if they name no schema.
    fn is_encoded(&self, data: &[u8], source: &dyn SchemaSource) -> bool {
        if source.has_subject(self.part) {
            true
        } else if self.needs_fields {
            is_malformed_object(data) || !is_text(data)
        } else {
            self.needs_text && !is_text(data) && guess(data).is_none()
        }
    }

    /// The versions of the part's subject, unless a header has its id.
    fn versions<'a>(&self, record: &RecordView<'_>, source: &'a mut dyn SchemaSource) -> Option<&'a Versions> {
        source.versions(self.part).filter(|_| !self.frame(record, &[]).is_some_and(|it| it.is_in_header()))
    }

    fn frame<'a>(&self, record: &RecordView<'a>, data: &'a [u8]) -> Option<Frame<'a>> {
        let mut tag = None;
        for (name, value) in record.headers() {
            if name == self.part.header().as_bytes() {
                tag = value;
            }
        }
        // No schema has the id 0, which each small number of eight bytes would name.
        Frame::read(tag, data).filter(|frame| frame.id != SchemaId::Number(0))
    }
}

/// Whether `field` may stand for all of its part: `value != 1` asks about the value, and about a field of that name.
pub(super) fn is_whole(field: &Field) -> bool {
    field.names.is_empty() || field.part == Part::Value && field.names == ["value"]
}

/// Whether `data` are a truncated object, or several objects on lines of their own.
///
/// Other malformed JSON is noticed only if it has a trace of the wanted value, because no other record is parsed.
fn is_malformed_object(data: &[u8]) -> bool {
    let is_closed = |text: &[u8]| text.trim_ascii_end().ends_with(b"}");
    let begins_another = |at: usize| data.get(at + 1) == Some(&b'{') && is_closed(&data[..at]);
    data.starts_with(b"{") && (!is_closed(data) || memchr_iter(b'\n', data).any(begins_another))
}

/// Protobuf and UTF-16 can be valid UTF-8, but have control bytes. Tabs, line breaks and ESC also occur in logs.
fn is_text(data: &[u8]) -> bool {
    let is_control = |byte: &u8| *byte < b' ' && !matches!(byte, b'\t' | b'\n' | b'\r' | 0x1b);
    (data.starts_with(b"{\"") || !data.iter().take(HEAD_BYTES).any(is_control))
        && (data.is_ascii() || str::from_utf8(data).is_ok())
}
