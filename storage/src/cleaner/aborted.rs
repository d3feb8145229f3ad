//! The aborted transactions that have records in a segment.
//!
//! They are read from the transaction indexes, as for consumers. The abort marker is of no use here, because it comes
//! after the records that it aborts.

use weir_protocol::ids::{Offset, ProducerId};
use weir_protocol::records::BatchHeader;

use super::attempt::{Attempt, Stop};
use crate::log::ReplaceableSegment;
use crate::transaction_index::AbortedTransaction;

/// The aborted transactions of a segment, ordered by producer and first offset. Those of one producer never overlap.
#[derive(Debug)]
pub(super) struct AbortedTransactions(Vec<AbortedTransaction>);

impl AbortedTransactions {
    pub(super) fn of(attempt: &Attempt<'_>, segment: &ReplaceableSegment) -> Result<Self, Stop> {
        let log = attempt.pass.log;
        let from = segment.base_offset.max(log.log_start_offset());
        let found = log.indexed_aborts(from, segment.end_offset);
        found.map(Self::new).map_err(|error| attempt.read_failed(segment, error))
    }

    fn new(mut transactions: Vec<AbortedTransaction>) -> Self {
        transactions.sort_unstable_by_key(|transaction| (transaction.producer_id, transaction.first_offset));
        Self(transactions)
    }

    /// Whether this data batch belongs to one of them.
    pub(super) fn contain(&self, batch: &BatchHeader) -> bool {
        let (producer_id, offset) = (ProducerId(batch.producer_id), Offset(batch.base_offset));
        let has_begun = |transaction: &AbortedTransaction| {
            (transaction.producer_id, transaction.first_offset) <= (producer_id, offset)
        };
        let latest = self.0[..self.0.partition_point(has_begun)].last();
        batch.is_transactional()
            && latest.is_some_and(|latest| latest.producer_id == producer_id && offset < latest.last_offset)
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::compression::Codec;
    use weir_protocol::records::BatchBuilder;

    use super::*;

    #[test]
    fn a_batch_belongs_to_the_transaction_that_its_producer_had_open() {
        let aborted = |producer_id: i64, first_offset: i64, last_offset: i64| AbortedTransaction {
            producer_id: ProducerId(producer_id),
            first_offset: Offset(first_offset),
            last_offset: Offset(last_offset),
            last_stable_offset: Offset(0),
        };
        let aborts = AbortedTransactions::new(vec![aborted(2, 5, 9), aborted(1, 20, 25), aborted(1, 10, 15)]);
        let contain = |producer_id, offset, transactional| {
            let builder = BatchBuilder::new(Codec::None).base_offset(offset).producer(producer_id, 0, 0);
            let batch = builder.transactional(transactional).last_offset_delta(0).build().unwrap();
            aborts.contain(&BatchHeader::parse(&batch).unwrap())
        };
        let of_first: Vec<_> = (0..30).filter(|offset| contain(1, *offset, true)).collect();
        assert_eq!(of_first, [10, 11, 12, 13, 14, 20, 21, 22, 23, 24]);
        assert_eq!((0..30).filter(|offset| contain(2, *offset, true)).count(), 4);
        assert!(!(0..30).any(|offset| contain(3, offset, true) || contain(1, offset, false)));
    }
}
