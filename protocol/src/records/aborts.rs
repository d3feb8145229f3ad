//! Tells which batches a reader skips: control batches, and those of aborted transactions (KIP-98).
//!
//! A producer's transactional batches are hidden from the first offset of an aborted transaction up to the producer's
//! next abort marker. Kafka: `CompletedFetch.nextFetchedRecord`.

use std::cmp::Reverse;
use std::collections::HashSet;

use super::{BatchHeader, ControlRecordType, RecordError, RecordViews, batch};
use crate::messages::fetch_response::AbortedTransaction;

/// Most bytes that a control batch may decompress to. It has one small record.
const MAX_CONTROL_BYTES: usize = 1 << 20;

/// Follows the aborted transactions through consecutive batches of one partition.
#[derive(Debug)]
pub struct Aborts {
    /// The producer id and first offset of each transaction that has not begun, the next one last.
    ahead: Vec<(i64, i64)>,
    /// The producers whose current transaction is aborted.
    producers: HashSet<i64>,
}

impl Aborts {
    /// Begins before the first batch, with the producer id and first offset of each aborted transaction, in any order.
    pub fn new(mut aborted: Vec<(i64, i64)>) -> Self {
        aborted.sort_unstable_by_key(|&(_, first_offset)| Reverse(first_offset));
        Self { ahead: aborted, producers: HashSet::new() }
    }

    /// [`Aborts::new`] with the list in a Fetch response.
    pub fn listed(aborted: &[AbortedTransaction]) -> Self {
        Self::new(aborted.iter().map(|it| (it.producer_id.0, it.first_offset)).collect())
    }

    /// Whether `batch` is aborted or a control batch. The caller passes every batch in order, and may repeat the last.
    ///
    /// Fails only for a damaged control batch. That batch counts as an abort marker, so a caller that continues still
    /// gets the producer's later transactions.
    pub fn hides(&mut self, header: &BatchHeader, batch: &[u8]) -> Result<bool, RecordError> {
        while let Some((producer, _)) = self.ahead.pop_if(|(_, first_offset)| *first_offset <= header.last_offset()) {
            self.producers.insert(producer);
        }
        if !header.is_control() {
            return Ok(header.is_transactional() && self.producers.contains(&header.producer_id));
        }
        let is_abort = is_abort_marker(header, batch);
        if !matches!(is_abort, Ok(false)) {
            self.producers.remove(&header.producer_id);
        }
        is_abort.map(|_| true)
    }
}

fn is_abort_marker(header: &BatchHeader, batch: &[u8]) -> Result<bool, RecordError> {
    batch::verify_crc(batch)?;
    let mut is_abort = false;
    for record in RecordViews::new(header, &batch::decompressed_records(header, batch, MAX_CONTROL_BYTES)?) {
        is_abort |= ControlRecordType::from_key(record?.key) == Ok(ControlRecordType::Abort);
    }
    Ok(is_abort)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compression::Codec;
    use crate::records::{BatchBuilder, EndTransactionMarker, batches, patch};

    fn data(producer_id: i64, is_transactional: bool) -> Vec<u8> {
        let mut builder = BatchBuilder::new(Codec::None).producer(producer_id, 0, 0).transactional(is_transactional);
        builder.append(0, None, Some(b"value"), &[]).unwrap();
        builder.build().unwrap().to_vec()
    }

    fn marker(producer_id: i64, committed: bool) -> Vec<u8> {
        EndTransactionMarker { committed, coordinator_epoch: 0 }.to_batch(producer_id, 0, 0).unwrap().to_vec()
    }

    /// Gives the batches the offsets from 10 on. In `expected`, `v` is visible, `-` is hidden and `!` is an error.
    #[track_caller]
    fn check(aborted: &[(i64, i64)], log: &[Vec<u8>], expected: &str) {
        let mut aborts = Aborts::new(aborted.to_vec());
        let mut found = String::new();
        for (offset, mut bytes) in (10..).zip(log.to_vec()) {
            patch::set_base_offset(&mut bytes, offset);
            let (header, batch) = batches(&bytes).next().unwrap().unwrap();
            let is_hidden = aborts.hides(&header, batch).ok();
            assert_eq!(aborts.hides(&header, batch).ok(), is_hidden, "the repetition at {offset}");
            found.push(is_hidden.map_or('!', |is_hidden| if is_hidden { '-' } else { 'v' }));
        }
        assert_eq!(found, expected);
    }

    #[test]
    fn only_the_aborted_transactions_of_a_producer_are_hidden() {
        let log = [false, true, false, true].map(|committed| [data(7, true), marker(7, committed)]).concat();
        check(&[(7, 10), (7, 14)], &log, "--v---v-");
        check(&[(7, 14), (7, 10)], &log, "--v---v-");
        check(&[], &log, "v-v-v-v-");
    }

    #[test]
    fn a_transaction_may_begin_before_the_first_batch() {
        check(&[(7, 3)], &[data(7, true), marker(7, false), data(7, true)], "--v");
    }

    #[test]
    fn other_producers_and_batches_outside_transactions_are_visible() {
        check(&[(7, 10)], &[data(7, true), data(8, true), data(7, false), marker(8, false), data(7, true)], "-vv--");
    }

    #[test]
    fn only_an_abort_marker_ends_an_abort() {
        check(&[(7, 10)], &[data(7, true), marker(7, true), data(7, true), marker(7, false), data(7, true)], "----v");
    }

    #[test]
    fn a_damaged_marker_is_an_error_and_hides_no_later_transaction() {
        let mut damaged = marker(7, false);
        *damaged.last_mut().unwrap() ^= 1;
        check(&[(7, 10)], &[data(7, true), damaged, data(7, true)], "-!v");
    }
}
