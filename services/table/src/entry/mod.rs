//! A record with its schemas, and its parts as a mask lets them out.
//!
//! | file | owns |
//! |---|---|
//! | `format` | the formats that a user can name for keys and values |
//! | `masked` | the key, value and headers under a mask |
//! | `line` | the same as JSON |
//!
//! A method that takes a mask may decode a payload, and so needs a thread with [`weir_schema::limits::STACK_BYTES`].

mod format;
mod line;
mod masked;
#[cfg(test)]
pub(crate) mod tests;

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use weir_protocol::records::{Header, Record, TimestampType};
use weir_schema::Schema;
use weir_schema::frame::{SchemaId, payload_at};

pub use self::format::PartFormat;
pub use crate::mask::Part;
use crate::mask::{Layouts, Mask, Matches, Rule, SchemaRule};

const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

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
    /// The formats of its key and its value.
    pub formats: [PartFormat; 2],
    /// The place where masks note the paths that match it.
    pub matches: Option<Arc<Matches>>,
    /// Whether a mirror has classified its value as a change event, whose row is the field `after`.
    pub is_event: bool,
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
    /// The number of bytes before the payload, once that is decompressed: 0 if the tag is in a header.
    pub payload_start: usize,
    /// The delivery's mask for this schema. Without it, fields are masked by the names in the paths alone.
    pub rule: Option<Arc<SchemaRule>>,
}

impl Part {
    /// Its bytes; `None` if it is null.
    #[inline]
    pub fn of(self, record: &Record) -> Option<&Bytes> {
        [&record.key, &record.value][self as usize].as_ref()
    }

    /// Its rule, without guesses.
    #[inline]
    pub fn rule(self, mask: &Mask) -> &Rule {
        [mask.key(), mask.value()][self as usize]
    }

    /// Whether the mask can change it, by its rule or by a guess.
    #[inline]
    pub fn may_be_masked(self, mask: &Mask) -> bool {
        !self.layouts(mask).bare.is_keep()
    }

    #[inline]
    pub(crate) fn layouts(self, mask: &Mask) -> &Layouts {
        &mask.layouts[self as usize]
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
        Self {
            record,
            timestamp_type,
            key_schema: None,
            value_schema: None,
            formats: Default::default(),
            matches: None,
            is_event: false,
        }
    }

    /// The schema of a part.
    #[inline]
    pub fn framing(&self, part: Part) -> Option<&Framing> {
        [&self.key_schema, &self.value_schema][part as usize].as_deref()
    }

    /// A part without its tag, unmasked. A compressed part gets a schema only if it can be decompressed. That is done again at
    /// each call, so that the entries of a chunk take no more memory than they have been charged for.
    #[inline]
    pub fn payload(&self, part: Part) -> Option<Cow<'_, [u8]>> {
        payload_at(part.of(&self.record)?, self.framing(part).map_or(0, |framing| framing.payload_start)).ok()
    }

    /// The memory that it takes, with its content.
    pub fn size_bytes(&self) -> usize {
        size_of::<Self>() + content_bytes(&self.record)
    }

    /// The format of a part.
    #[inline]
    pub fn format(&self, part: Part) -> PartFormat {
        self.formats[part as usize]
    }

    /// Whether the text of a part is JSON even if it is no object or array.
    pub fn is_json(&self, part: Part) -> bool {
        self.framing(part).is_some() || self.format(part).is_json()
    }

    /// A part without any mask, as JSON if it has a schema or is a number. Fails if it does not fit its schema or format.
    pub fn unmasked_text(&self, part: Part) -> Result<Option<Bytes>, BadRecord> {
        let Some(bytes) = part.of(&self.record) else { return Ok(None) };
        if let Some(framing) = self.framing(part) {
            let mut json = Vec::with_capacity(2 * bytes.len());
            self.decode(part, framing, &mut json)?;
            return Ok(Some(json.into()));
        }
        let format = self.format(part);
        let text = format.text(bytes);
        let text = text.map_err(|expected| BadRecord(format!("the {part} is not {expected}: see --{part}-format")))?;
        // A key keeps its bytes, which identify it.
        let drops_mark = format == PartFormat::Json || format == PartFormat::Auto && part == Part::Value;
        Ok(Some(if drops_mark { text.slice(text.len() - without_mark(&text).len()..) } else { text }))
    }

    fn decode(&self, part: Part, framing: &Framing, json: &mut Vec<u8>) -> Result<(), BadRecord> {
        let decoded = framing.schema.decode_fields(&framing.message, &self.payload(part).unwrap_or_default(), json);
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

/// Skips a byte order mark in front of a JSON object or array.
pub fn without_mark(bytes: &[u8]) -> &[u8] {
    let is_json = |rest: &&[u8]| matches!(rest.trim_ascii_start().first(), Some(b'{' | b'['));
    bytes.strip_prefix(BYTE_ORDER_MARK).filter(is_json).unwrap_or(bytes)
}
