//! Reads the records of one batch without copying or keeping them, for validation, indexes and compaction.

use super::batch::{self, BatchHeader};
use super::packed::PackedRecords;
use super::record::{RecordError, RecordView, Walk};
use crate::compression::Codec;

/// A check of the content of a batch's records, one after the other. Returns whether the record passes.
pub type Screen<'a> = dyn FnMut(&RecordView<'_>) -> bool + 'a;

/// The fields of a record that [`RecordSkim`] returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SkimmedRecord {
    /// Its offset less the batch's base offset.
    pub offset_delta: i32,
    /// Its timestamp in milliseconds, or -1.
    pub timestamp: i64,
    /// Bytes of the key, unless null.
    pub key_bytes: Option<u32>,
    /// Bytes of the value, unless null.
    pub value_bytes: Option<u32>,
}

impl SkimmedRecord {
    #[inline]
    pub(super) fn of(view: &RecordView<'_>, header: &BatchHeader) -> Self {
        Self {
            offset_delta: view.offset_delta,
            timestamp: view.timestamp(header),
            key_bytes: view.key.map(|key| key.len() as u32),
            value_bytes: view.value.map(|value| value.len() as u32),
        }
    }
}

/// Walks the records of one batch without allocating for any of them. A compressed batch is decompressed as the walk goes
/// on, through a small window: neither its size nor that of a record costs memory.
///
/// Every record is checked as [`super::RecordIter`] checks it, and the walk ends after the first error.
#[derive(Debug)]
pub struct RecordSkim<'a> {
    header: BatchHeader,
    walk: Walk,
    records: Records<'a>,
}

#[derive(Debug)]
enum Records<'a> {
    Plain(&'a [u8]),
    Packed(Box<PackedRecords<'a>>),
}

impl<'a> RecordSkim<'a> {
    /// Walks the batch that `batch` begins with, at most `max_bytes` of decompressed records.
    pub fn new(batch: &'a [u8], max_bytes: usize) -> Result<Self, RecordError> {
        let (header, batch, _) = batch::split_first(batch)?;
        let body = batch::body(&header, batch);
        let records = match header.compression() {
            Codec::None => Records::Plain(body),
            _ if header.records_count == 0 => Records::Plain(body),
            codec => Records::Packed(Box::new(PackedRecords::new(codec, body, max_bytes))),
        };
        Ok(Self { header, walk: Walk::new(&header), records })
    }

    /// As [`RecordSkim::new`], for a batch that a producer sent: refuses compressed framing that some consumers cannot read.
    pub fn of_producer(batch: &'a [u8], max_bytes: usize) -> Result<Self, RecordError> {
        let (header, whole, _) = batch::split_first(batch)?;
        crate::compression::check_portable(header.compression(), batch::body(&header, whole))?;
        Self::new(batch, max_bytes)
    }

    /// Refuses a record of more than `max_bytes`, if the batch is compressed.
    pub fn with_max_record_bytes(mut self, max_bytes: usize) -> Self {
        if let Records::Packed(packed) = &mut self.records {
            packed.max_record_bytes = max_bytes;
        }
        self
    }

    /// Lets the window of a compressed batch grow to hold a record of up to `max_bytes`.
    pub fn with_max_window_bytes(mut self, max_bytes: usize) -> Self {
        if let Records::Packed(packed) = &mut self.records {
            packed.max_window_bytes = max_bytes;
        }
        self
    }

    /// The next record. Calls `show` with its content, unless it is compressed and does not fit the window.
    #[inline]
    pub fn next_shown(&mut self, show: impl FnOnce(&RecordView<'_>)) -> Option<Result<SkimmedRecord, RecordError>> {
        match &mut self.records {
            Records::Plain(rest) => {
                let view = self.walk.next(rest)?;
                Some(view.inspect(show).map(|view| SkimmedRecord::of(&view, &self.header)))
            }
            Records::Packed(packed) => packed.next(&mut self.walk, &self.header, show),
        }
    }

    /// The header of the batch.
    pub fn header(&self) -> &BatchHeader {
        &self.header
    }
}

impl Iterator for RecordSkim<'_> {
    type Item = Result<SkimmedRecord, RecordError>;

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        self.next_shown(|_| {})
    }
}

impl std::iter::FusedIterator for RecordSkim<'_> {}
