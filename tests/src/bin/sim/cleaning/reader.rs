//! A consumer of committed data that keeps the last value of each key.

use std::collections::BTreeMap;

use weir_client::visible;
use weir_protocol::ids::Offset;
use weir_protocol::messages::fetch_response::AbortedTransaction;
use weir_storage::access::Access;
use weir_storage::log::{AbortedTxn, Log, ReadUpperBound};

use super::batch::{Key, key_of, number_of};

/// Largest decompressed size of a batch.
pub(super) const MAX_BATCH_BYTES: usize = 1 << 20;

#[derive(Debug, Default)]
pub(super) struct Reader {
    /// The offset that it reads next.
    pub(super) position: Offset,
    /// The last record of each key that it has read, unless that was a tombstone: its offset, and its number.
    pub(super) values: BTreeMap<Key, (Offset, u64)>,
}

impl Reader {
    /// Reads a log from its beginning to the last stable offset.
    pub(super) fn of(log: &Log) -> Result<Self, String> {
        let mut reader = Self::default();
        while reader.read(log, u32::MAX)? {}
        Ok(reader)
    }

    /// Reads on, up to `max_bytes` but at least one batch. Returns whether there may be more.
    pub(super) fn read(&mut self, log: &Log, max_bytes: u32) -> Result<bool, String> {
        let end = log.last_stable_offset();
        if self.position >= end {
            return Ok(false);
        }
        let (from, upper) = (self.position, ReadUpperBound(end));
        let failed = |error: &dyn std::fmt::Display| format!("a consumer cannot read on at {from}: {error}");
        let (read, aborted) =
            log.read_with_aborted(from, max_bytes, upper, true, Access::MayWait).map_err(|error| failed(&error))?;
        let Some(slice) = read.slice else {
            // Nothing is left up to there.
            self.position = end;
            return Ok(false);
        };
        let bytes = slice.to_bytes().map_err(|error| failed(&error))?;
        let aborted: Vec<_> = aborted.iter().map(on_the_wire).collect();
        let found = visible(&bytes, from.get(), Some(&aborted), MAX_BATCH_BYTES).map_err(|error| failed(&error))?;
        for record in found.records {
            let key = record.key.as_deref().and_then(key_of).ok_or_else(|| failed(&"a record has no key"))?;
            match record.value.as_deref().and_then(number_of) {
                Some(number) => drop(self.values.insert(key, (Offset(record.offset), number))),
                None => drop(self.values.remove(&key)),
            }
        }
        self.position = Offset(found.next_offset);
        Ok(true)
    }
}

fn on_the_wire(transaction: &AbortedTxn) -> AbortedTransaction {
    AbortedTransaction::default()
        .with_producer_id(transaction.producer_id.get().into())
        .with_first_offset(transaction.first_offset.get())
}
