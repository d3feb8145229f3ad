//! Finds the transactions and the gaps in consecutive batches. Pure.

use bytes::Bytes;
use weir_protocol::ids::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};
use weir_protocol::ordered::Ordered;
use weir_protocol::records::{EndTransactionMarker, RecordIter, batches};

use super::head::Uncommitted;

/// The largest record of a control batch.
const MAX_CONTROL_BYTES: usize = 64 << 10;

/// The facts of a part that its batches tell.
pub(super) struct Scanned {
    pub(super) last_epoch: LeaderEpoch,
    pub(super) last_crc: Option<u32>,
    pub(super) transactions: Vec<Uncommitted>,
    /// Whether compaction has removed a record.
    pub(super) has_gap: bool,
}

/// Reads the headers of the batches from `start` on, before which the transactions `open` had no marker.
pub(super) fn scan(start: Offset, open: impl Iterator<Item = Uncommitted>, bytes: &Bytes) -> Result<Scanned, String> {
    let mut open = open.map(|transaction| (transaction.producer_id, transaction)).into_map();
    let mut scanned =
        Scanned { last_epoch: LeaderEpoch::NONE, last_crc: None, transactions: Vec::new(), has_gap: false };
    let mut next = start.get();
    for batch in batches(bytes) {
        let (header, batch) = batch.map_err(|error| error.to_string())?;
        scanned.has_gap |= header.base_offset > next || header.records_count <= header.last_offset_delta;
        (scanned.last_epoch, next) = (LeaderEpoch(header.partition_leader_epoch), header.next_offset());
        scanned.last_crc = Some(header.crc);
        let (producer_id, offset) = (ProducerId(header.producer_id), Offset(header.base_offset));
        if header.is_control() {
            if let Some(marker) = marker(bytes.slice_ref(batch))
                && let Some(ended) = open.remove(&producer_id)
                && !marker.committed
            {
                scanned.transactions.push(Uncommitted { marker: offset, ..ended });
            }
        } else if header.is_transactional() {
            let first_offset = open.get(&producer_id).map_or(offset, |earlier| earlier.first_offset);
            let producer_epoch = ProducerEpoch(header.producer_epoch);
            open.insert(producer_id, Uncommitted { producer_id, producer_epoch, first_offset, marker: Offset::NONE });
        }
    }
    scanned.transactions.extend(open.into_values());
    Ok(scanned)
}

/// The marker in a control batch. Other control records end no transaction.
fn marker(batch: Bytes) -> Option<EndTransactionMarker> {
    let record = RecordIter::new(batch, MAX_CONTROL_BYTES).ok()?.next()?.ok()?;
    EndTransactionMarker::decode(record.key.as_deref(), record.value.as_deref()).ok()
}

#[cfg(test)]
mod tests {
    use weir_protocol::compression::Codec;
    use weir_protocol::records::BatchBuilder;
    use weir_protocol::records::patch::set_base_offset;

    use super::*;

    #[test]
    fn a_scan_finds_aborted_and_open_transactions_and_gaps() {
        let data = |producer| {
            let mut builder = BatchBuilder::new(Codec::None).producer(producer, 0, 0).transactional(true);
            builder.append(0, None, Some(b"v"), &[]).unwrap();
            builder.build().unwrap()
        };
        let end = |producer, committed| {
            EndTransactionMarker { committed, coordinator_epoch: 0 }.to_batch(producer, 0, 0).unwrap()
        };
        let mut bytes = Vec::new();
        for (mut batch, offset) in
            [data(1), data(2), end(1, true), data(3), end(2, false), data(3)].into_iter().zip(10..)
        {
            set_base_offset(&mut batch, offset);
            bytes.extend_from_slice(&batch);
        }
        let (producer_id, producer_epoch) = (ProducerId(2), ProducerEpoch(0));
        let earlier = Uncommitted { producer_id, producer_epoch, first_offset: Offset(4), marker: Offset::NONE };
        let scanned = |start| scan(Offset(start), [earlier].into_iter(), &bytes.clone().into()).unwrap();
        let found = scanned(10).transactions.into_iter().map(|it| (it.producer_id.0, it.first_offset.0, it.marker.0));
        assert_eq!(found.collect::<Vec<_>>(), [(2, 4, 14), (3, 13, -1)]);
        assert_eq!([10, 9].map(|start| scanned(start).has_gap), [false, true]);
    }
}
