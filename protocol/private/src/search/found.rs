//! A matching record, whole or cut. In JSON its bytes are Base64.

use base64::display::Base64Display;
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use weir_protocol::records::{BatchHeader, Header, Record, RecordView, TimestampType};

/// The most headers of one match. An empty header takes two bytes in a log, and 32 times as many in memory.
const MAX_HEADERS: usize = 1 << 16;

/// A record that a search has found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Found {
    /// The index of its partition.
    pub partition: i32,
    /// The record.
    #[serde(serialize_with = "write_record", deserialize_with = "read_record")]
    pub record: Record,
    /// Whether the broker has set its timestamp.
    pub is_log_append_time: bool,
    /// The size of its key before the cut.
    pub key_bytes: usize,
    /// The size of its value before the cut.
    pub value_bytes: usize,
    /// Whether a part of its key, value or headers is missing.
    pub is_cut: bool,
}

impl Found {
    /// Copies a record out of its batch.
    pub(super) fn new(partition: i32, batch: &BatchHeader, view: &RecordView<'_>, cut_bytes: Option<u32>) -> Self {
        let max_bytes = cut_bytes.map_or(usize::MAX, |bytes| bytes as usize);
        let mut is_cut = false;
        let mut copy = |bytes: &[u8], max_bytes: usize| {
            is_cut |= bytes.len() > max_bytes;
            Bytes::copy_from_slice(&bytes[..bytes.len().min(max_bytes)])
        };
        let [key, value] = [view.key, view.value].map(|part| part.map(|bytes| copy(bytes, max_bytes)));
        let sizes = view.headers().take(MAX_HEADERS).map(|(name, value)| name.len() + value.map_or(0, <[u8]>::len));
        let do_all_fit = sizes.sum::<usize>() <= max_bytes;
        let mut take = |bytes: &[u8], room: &mut usize| {
            // A long header leaves room for the later ones: a dead letter names its origin last.
            let kept = copy(bytes, if do_all_fit { *room } else { room.div_ceil(4) });
            *room = room.saturating_sub(kept.len().max(1));
            kept
        };
        let mut room = max_bytes;
        let headers = view.headers().take(MAX_HEADERS).map_while(|(name, value)| {
            (room > 0).then(|| (take(name, &mut room), value.map(|value| take(value, &mut room))))
        });
        let headers: Vec<_> = headers.collect();
        Self {
            partition,
            is_log_append_time: batch.timestamp_type() == TimestampType::LogAppendTime,
            key_bytes: view.key.map_or(0, <[u8]>::len),
            value_bytes: view.value.map_or(0, <[u8]>::len),
            is_cut: is_cut || headers.len() < view.headers_count(),
            record: Record { offset: view.offset(batch), timestamp: view.timestamp(batch), key, value, headers },
        }
    }

    /// The memory that it takes.
    pub fn memory_bytes(&self) -> usize {
        let size = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
        let headers = self.record.headers.iter().map(|(name, value)| size_of::<Header>() + name.len() + size(value));
        size_of::<Self>() + size(&self.record.key) + size(&self.record.value) + headers.sum::<usize>()
    }
}

#[derive(Serialize, Deserialize)]
struct JsonRecord {
    offset: i64,
    timestamp: i64,
    key: Option<Base64>,
    value: Option<Base64>,
    headers: Vec<(Base64, Option<Base64>)>,
}

fn write_record<S: Serializer>(record: &Record, serializer: S) -> Result<S::Ok, S::Error> {
    let Record { offset, timestamp, key, value, headers } = record.clone();
    let headers = headers.into_iter().map(|(name, value)| (Base64(name), value.map(Base64))).collect();
    JsonRecord { offset, timestamp, key: key.map(Base64), value: value.map(Base64), headers }.serialize(serializer)
}

fn read_record<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Record, D::Error> {
    let JsonRecord { offset, timestamp, key, value, headers } = JsonRecord::deserialize(deserializer)?;
    let bytes = |Base64(bytes)| bytes;
    let headers = headers.into_iter().map(|(name, value)| (bytes(name), value.map(bytes))).collect();
    Ok(Record { offset, timestamp, key: key.map(bytes), value: value.map(bytes), headers })
}

struct Base64(Bytes);

impl Serialize for Base64 {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&Base64Display::new(&self.0, &BASE64_STANDARD))
    }
}

impl<'de> Deserialize<'de> for Base64 {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = <&str>::deserialize(deserializer)?;
        BASE64_STANDARD.decode(text).map(|bytes| Self(bytes.into())).map_err(de::Error::custom)
    }
}
