//! Checks the transaction index against the abort markers of its segment.
//!
//! Every entry must name an abort marker of its producer. A marker needs an entry only if records of its transaction
//! are in the log: without the entry, consumers with `read_committed` would get those records.

use std::collections::HashSet;

use weir_protocol::ids::Offset;
use weir_protocol::records::{BatchHeader, EndTransactionMarker};

use super::cursor::Cursor;
use crate::inspect::{Access, LogFile};
use crate::transaction_index::AbortedTransaction;

/// The most open transactions that are followed. A missing entry of a further one is not noticed.
const MAX_OPEN_TRANSACTIONS: usize = 1 << 20;

pub(super) type AbortCursor<'a> = Cursor<'a, { AbortedTransaction::BYTES }>;

/// Opens a transaction index.
pub(super) fn open<'a>(access: &'a Access, file: Option<&LogFile>) -> AbortCursor<'a> {
    Cursor::open(access, file, |previous, next| marker_offset(previous) < marker_offset(next))
}

/// The offset of the entry's marker. An entry that does not decode is due at once, and fails there.
fn marker_offset(entry: [u8; AbortedTransaction::BYTES]) -> i64 {
    AbortedTransaction::decode(&entry).map_or(i64::MIN, |entry| entry.last_offset.0)
}

/// Passes over the entries of the damaged bytes before the batch with `header`.
pub(super) fn resume_at(cursor: &mut AbortCursor<'_>, header: &BatchHeader) {
    cursor.skip_while(|entry| marker_offset(entry) < header.base_offset);
}

/// The producers whose open transaction has records in the log.
#[derive(Debug, Default)]
pub(super) struct OpenTransactions(HashSet<i64>);

impl OpenTransactions {
    /// Forgets all transactions, because damaged bytes may have ended them.
    pub(super) fn clear(&mut self) {
        self.0.clear();
    }

    /// Checks the entries up to this batch. Returns `false` if it aborts a transaction that the index lacks.
    pub(super) fn on_batch(
        &mut self,
        cursor: &mut AbortCursor<'_>,
        header: &BatchHeader,
        marker: Option<EndTransactionMarker>,
    ) -> bool {
        let is_abort = marker.is_some_and(|marker| !marker.committed);
        let mut is_indexed = false;
        while let Some(entry) = cursor.head().filter(|entry| marker_offset(*entry) <= header.last_offset()) {
            match AbortedTransaction::decode(&entry) {
                Ok(entry) if is_abort && names(&entry, header) => {
                    is_indexed = true;
                    cursor.advance();
                }
                Ok(AbortedTransaction { producer_id, last_offset, .. }) => {
                    cursor.fail(format!("no transaction of producer {producer_id} is aborted at offset {last_offset}"));
                }
                Err(error) => cursor.fail(error.to_string()),
            }
        }
        if header.is_control() {
            let had_records = self.0.remove(&header.producer_id);
            return !(is_abort && had_records) || is_indexed || cursor.has_failed();
        }
        if header.is_transactional() && header.records_count > 0 && self.0.len() < MAX_OPEN_TRANSACTIONS {
            self.0.insert(header.producer_id);
        }
        true
    }
}

/// Whether the entry belongs to the abort marker with this header.
fn names(entry: &AbortedTransaction, marker: &BatchHeader) -> bool {
    entry.producer_id.0 == marker.producer_id
        && entry.last_offset == Offset(marker.last_offset())
        && entry.first_offset <= entry.last_offset
}
