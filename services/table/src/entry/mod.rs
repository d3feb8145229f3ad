//! A record with its schemas, and its parts as a mask lets them out.
//!
//! `line` writes them as JSON. A method that takes a mask may decode a payload, and so needs a thread with
//! [`weir_schema::limits::STACK_BYTES`].

mod line;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use weir_json::{Json, Kind};
use weir_protocol::records::{Header, Record, TimestampType};
use weir_schema::Schema;
use weir_schema::frame::SchemaId;

use crate::mask::{Mask, Rewrite, Rule};

/// The reason why a record is set aside. It quotes no value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct BadRecord(pub String);

/// A committed record.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The record as it was written. No mask is applied to it.
    pub record: Record,
    /// The meaning of its timestamp.
    pub timestamp_type: TimestampType,
    /// The schema of its key, if it names one and the delivery needs it.
    pub key_schema: Option<Arc<Framing>>,
    /// The same for its value. The payload is not checked yet.
    pub value_schema: Option<Arc<Framing>>,
}

/// The meaning of the tag of a key or value.
#[derive(Debug)]
pub struct Framing {
    /// The id in the tag.
    pub id: SchemaId,
    /// The schema with that id.
    pub schema: Arc<Schema>,
    /// The path of the Protobuf message.
    pub message: Cow<'static, [u32]>,
    /// The number of bytes before the payload: 0 if the tag is in a header.
    pub payload_start: usize,
}

/// A part of a record that may have a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// The key.
    Key,
    /// The value.
    Value,
}

impl Part {
    /// Its bytes; `None` if it is null.
    #[inline]
    pub fn of(self, record: &Record) -> Option<&Bytes> {
        [&record.key, &record.value][self as usize].as_ref()
    }

    /// Its rule.
    #[inline]
    pub fn rule(self, mask: &Mask) -> &Rule {
        [mask.key(), mask.value()][self as usize]
    }
}

impl fmt::Display for Part {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str(["key", "value"][*self as usize])
    }
}

impl Entry {
    /// An entry without schemas.
    pub fn new(record: Record, timestamp_type: TimestampType) -> Self {
        Self { record, timestamp_type, key_schema: None, value_schema: None }
    }

    /// The schema of a part.
    #[inline]
    pub fn framing(&self, part: Part) -> Option<&Framing> {
        [&self.key_schema, &self.value_schema][part as usize].as_deref()
    }

    /// A part without its tag, unmasked.
    #[inline]
    pub fn payload(&self, part: Part) -> Option<&[u8]> {
        part.of(&self.record)?.get(self.framing(part).map_or(0, |framing| framing.payload_start)..)
    }

    /// The memory that it takes, with its content.
    pub fn size_bytes(&self) -> usize {
        size_of::<Self>() + content_bytes(&self.record)
    }

    /// A part as it was written, or its [text](Self::text) if the mask has a rule for it.
    pub fn bytes(&self, part: Part, mask: &Mask) -> Result<Option<Bytes>, BadRecord> {
        if part.rule(mask).is_keep() { Ok(part.of(&self.record).cloned()) } else { self.text(part, mask) }
    }

    /// A masked part, as JSON if it has a schema. A part that is hashed as a whole is the bare digits of its hash.
    pub fn text(&self, part: Part, mask: &Mask) -> Result<Option<Bytes>, BadRecord> {
        let (rule, framing) = (part.rule(mask), self.framing(part));
        let Some(bytes) = part.of(&self.record).filter(|_| !matches!(rule, Rule::Omit)) else { return Ok(None) };
        let bytes = match framing {
            None => bytes.clone(),
            Some(framing) => {
                let mut json = Vec::with_capacity(2 * bytes.len());
                self.decode(part, framing, &mut json)?;
                json.into()
            }
        };
        masked(bytes, rule, &Rewrite { mask, schema: framing.map(|framing| &*framing.schema) })
            .map_err(|cause| BadRecord(format!("the {part} cannot be masked: {cause}")))
    }

    /// The masked headers.
    pub fn headers(&self, mask: &Mask) -> Result<Cow<'_, [Header]>, BadRecord> {
        if mask.headers().is_keep() {
            return Ok(Cow::Borrowed(&self.record.headers));
        }
        let mut headers = Vec::new();
        for (name, value) in &self.record.headers {
            let value = match (mask.headers().field(&String::from_utf8_lossy(name)), value) {
                (Rule::Omit, _) => continue,
                (_, None) => None,
                (rule, Some(value)) => masked(value.clone(), rule, &Rewrite { mask, schema: None })
                    .map_err(|cause| BadRecord(format!("a header cannot be masked: {cause}")))?,
            };
            headers.push((name.clone(), value));
        }
        Ok(headers.into())
    }

    fn decode(&self, part: Part, framing: &Framing, json: &mut Vec<u8>) -> Result<(), BadRecord> {
        let decoded = framing.schema.decode_fields(&framing.message, self.payload(part).unwrap_or_default(), json);
        decoded.map_err(|cause| BadRecord(format!("the {part} does not fit schema {}: {cause}", framing.id)))
    }
}

/// The memory of a record's key, value and headers.
pub fn content_bytes(record: &Record) -> usize {
    let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
    let Record { key, value, headers, .. } = record;
    let headers = headers.iter().map(|(name, value)| size_of::<Header>() + name.len() + length(value));
    length(key) + length(value) + headers.sum::<usize>()
}

/// Applies the rule for a whole key, value or header. With a schema, `bytes` are its JSON.
fn masked(bytes: Bytes, rule: &Rule, rewrite: &Rewrite<'_>) -> Result<Option<Bytes>, &'static str> {
    Ok(match rule {
        Rule::Keep => Some(bytes),
        Rule::Omit => None,
        Rule::Within(_) => Some(rewrite.apply(rule, &bytes)?.into()),
        Rule::Hash => {
            let json = rewrite.schema.and_then(|_| Json::parse(&bytes));
            let string = json.and_then(Json::as_str);
            let hash = rewrite.mask.hash(string.as_deref().map_or(&bytes, str::as_bytes));
            json.is_none_or(|json| json.kind() != Kind::Null).then(|| Bytes::copy_from_slice(&hash))
        }
    })
}
