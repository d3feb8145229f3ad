//! The clients. They keep no state: each goes on from what the leader knows of it, so no batch is refused.

use std::ops::Range;

use rand::RngExt;
use rand::rngs::SmallRng;
use weir_protocol::compression::Codec;
use weir_protocol::records::{BatchBuilder, EndTransactionMarker};
use weir_storage::log::{AppendOrigin, Log};

use super::settings::MINUTE_MS;

/// The ids of producers with transactions, and of idempotent ones: so many that some are silent for a long time.
const TRANSACTIONAL: Range<i64> = 0..2;
const IDEMPOTENT: Range<i64> = 2..20;

/// A batch for a leader.
pub(super) struct Sent {
    pub(super) bytes: Vec<u8>,
    pub(super) origin: AppendOrigin,
}

/// A few records of some producer, or the end of a transaction.
pub(super) fn next_batch(log: &Log, random: &mut SmallRng, now_ms: i64) -> Sent {
    if random.random_ratio(1, 3)
        && let Some(marker) = next_marker(log, random, now_ms)
    {
        return marker;
    }
    let kind = if random.random_ratio(1, 4) { TRANSACTIONAL } else { IDEMPOTENT };
    let producer = random.random_range(kind);
    let known = log.active_producers().expect("the disk answers");
    let sequence = known.iter().find(|it| it.producer_id.get() == producer).map_or(0, |it| it.last_sequence + 1);
    let mut builder =
        BatchBuilder::new(Codec::None).producer(producer, 0, sequence).transactional(TRANSACTIONAL.contains(&producer));
    // Some clients have wrong clocks.
    let skew_ms = if random.random_ratio(1, 20) { random.random_range(-5 * MINUTE_MS..5 * MINUTE_MS) } else { 0 };
    for _ in 0..random.random_range(1..=3) {
        let value = random.random::<u64>().to_be_bytes();
        builder.append(now_ms + skew_ms, None, Some(&value), &[]).expect("a small record");
    }
    Sent { bytes: builder.build().expect("a small batch").to_vec(), origin: AppendOrigin::Client }
}

/// The end of an open transaction, if there is one.
pub(super) fn next_marker(log: &Log, random: &mut SmallRng, now_ms: i64) -> Option<Sent> {
    let open = log.open_transactions().expect("the disk answers");
    let producer = open.iter().min_by_key(|it| it.current_transaction_first_offset)?.producer_id;
    let marker = EndTransactionMarker { committed: random.random(), coordinator_epoch: 0 };
    let bytes = marker.to_batch(producer.get(), 0, now_ms).expect("a small batch").to_vec();
    Some(Sent { bytes, origin: AppendOrigin::Coordinator })
}
