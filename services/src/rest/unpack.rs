//! Walks the fetched bytes of a partition, one batch at a time. Markers and aborted records are left out.
//!
//! The client's consumer unpacks a whole answer at once, which may take a thousand times its size. Here only one batch is
//! decompressed, up to a limit, and its records are borrowed.

use std::borrow::Cow;

use tokio::sync::OwnedSemaphorePermit;
use weir_protocol::messages::fetch_response::AbortedTransaction;
use weir_protocol::records::batch::{self, Batches};
use weir_protocol::records::{Aborts, BatchError, BatchHeader, RecordView, RecordViews, batches};

use crate::web::{Memory, Refusal};

/// The most bytes that a batch may decompress to.
const MAX_BATCH_BYTES: usize = 32 << 20;
/// The largest record that is shown, and the bytes that count for a header beside its name and value.
const MAX_RECORD_BYTES: usize = 8 << 20;
const HEADER_BYTES: usize = 32;
/// The code for a batch whose header or checksum is wrong.
pub(super) const DAMAGED: u32 = 500;

pub(super) struct Unpacker<'a> {
    batches: Batches<'a>,
    aborts: Aborts,
}

impl<'a> Unpacker<'a> {
    pub(super) fn new(bytes: &'a [u8], aborted: &[AbortedTransaction]) -> Self {
        Self { batches: batches(bytes), aborts: Aborts::listed(aborted) }
    }

    /// The next whole batch.
    pub(super) fn next_batch(&mut self, memory: &Memory) -> Result<Option<Batch<'a>>, Refusal> {
        let damaged = |error| Refusal::coded(DAMAGED, format!("The log is damaged: {error}"));
        let (header, whole) = match self.batches.next() {
            None | Some(Err(BatchError::Truncated { .. })) => return Ok(None),
            Some(walked) => walked.map_err(damaged)?,
        };
        batch::verify_crc(whole).map_err(damaged)?;
        let is_hidden = self.aborts.hides(&header, whole).unwrap_or(true);
        let unpack = || batch::decompressed_records(&header, whole, MAX_BATCH_BYTES).map_err(|error| error.to_string());
        let records = (!is_hidden).then(unpack);
        let own_bytes = if let Some(Ok(Cow::Owned(bytes))) = &records { bytes.len() } else { 0 };
        Ok(Some(Batch { header, records, _charge: memory.charge(own_bytes)? }))
    }
}

pub(super) struct Batch<'a> {
    pub(super) header: BatchHeader,
    /// `None` if readers do not see them.
    records: Option<Result<Cow<'a, [u8]>, String>>,
    _charge: OwnedSemaphorePermit,
}

/// A record, or the reason why the records up to this offset cannot be shown.
#[derive(Clone)]
pub(super) struct Entry<'a> {
    pub(super) offset: i64,
    pub(super) timestamp: i64,
    pub(super) record: Result<RecordView<'a>, String>,
}

impl Batch<'_> {
    pub(super) fn entries(&self) -> Box<dyn Iterator<Item = Entry<'_>> + Send + '_> {
        match &self.records {
            None => Box::new(std::iter::empty()),
            Some(Err(reason)) => Box::new(std::iter::once(self.unreadable(reason))),
            Some(Ok(records)) => Box::new(RecordViews::new(&self.header, records).map(|view| match view {
                Ok(view) => self.entry(view),
                Err(error) => self.unreadable(&error.to_string()),
            })),
        }
    }

    fn entry<'a>(&self, view: RecordView<'a>) -> Entry<'a> {
        let size = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
        let of_headers: usize = view.headers().map(|(name, value)| HEADER_BYTES + name.len() + size(value)).sum();
        let fits = size(view.key) + size(view.value) + of_headers <= MAX_RECORD_BYTES;
        let too_large = || format!("The record has more than {MAX_RECORD_BYTES} bytes: read it with a Kafka client");
        let record = fits.then_some(view).ok_or_else(too_large);
        Entry { offset: view.offset(&self.header), timestamp: view.timestamp(&self.header), record }
    }

    fn unreadable(&self, reason: &str) -> Entry<'_> {
        let (first, last) = (self.header.base_offset, self.header.last_offset());
        let reason = format!("The batch from offset {first} to {last} needs a Kafka client: {reason}");
        Entry { offset: last, timestamp: self.header.max_timestamp, record: Err(reason) }
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::compression::Codec;
    use weir_protocol::records::{BatchBuilder, patch};

    use super::*;
    use crate::rest::fuzz::variants;

    fn batch(codec: Codec, base_offset: i64, sizes: &[usize]) -> Vec<u8> {
        let mut builder = BatchBuilder::new(codec).base_offset(base_offset);
        sizes.iter().for_each(|size| builder.append(0, None, Some(&vec![0; *size]), &[("h".into(), None)]).unwrap());
        builder.build().unwrap().to_vec()
    }

    /// The offset of each entry, and whether it is a record.
    fn walk(bytes: &[u8], memory_bytes: usize) -> Result<Vec<(i64, bool)>, Refusal> {
        let (mut unpacker, memory, mut found) = (Unpacker::new(bytes, &[]), Memory::new(memory_bytes), Vec::new());
        while let Some(batch) = unpacker.next_batch(&memory)? {
            found.extend(batch.entries().map(|entry| (entry.offset, entry.record.is_ok())));
        }
        Ok(found)
    }

    #[test]
    fn a_huge_batch_or_record_is_reported_in_its_place_and_blocks_no_other() {
        let log =
            [batch(Codec::Zstd, 0, &[1, MAX_BATCH_BYTES]), batch(Codec::Zstd, 2, &[MAX_RECORD_BYTES, 1])].concat();
        assert_eq!(walk(&log, MAX_BATCH_BYTES).unwrap(), [(1, false), (2, false), (3, true)]);
    }

    #[test]
    fn one_batch_at_a_time_is_charged() {
        let log = [0, 1, 2].map(|offset| batch(Codec::Lz4, offset, &[1000])).concat();
        assert_eq!(walk(&log, 1500).unwrap().len(), 3);
        assert_eq!(walk(&log, 500).unwrap_err().error_code, 503);
    }

    #[test]
    fn a_batch_with_damaged_records_ends_at_its_last_offset() {
        let whole = batch(Codec::None, 5, &[3, 0, 9]);
        let (header, records) = whole.split_at(BatchHeader::LEN);
        for mut damaged in variants(records) {
            damaged.resize(records.len(), 0);
            let mut bytes = [header, &damaged].concat();
            patch::rewrite_crc(&mut bytes);
            assert_eq!(walk(&bytes, 0).unwrap().last().unwrap().0, 7);
        }
    }
}
