//! Takes records from a queue for one fetch: it reads where the core says, and keeps the batches in which the core has
//! locked records.

use std::ops::Range;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use weir_coordinator::share::{Acquired, Batch, Demand};
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::Offset;

use super::Queue;
use super::source::{self, Found, Inspection};
use crate::partition::{PartitionError, Reader};

/// The most bytes of one read, unless its first batch is larger.
const MAX_READ_BYTES: usize = 1 << 20;

/// The most reads for one call, after which other partitions have their turn.
const MAX_READS: u32 = 16;

/// The bytes that a fetch may still take.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Room {
    pub(crate) bytes: usize,
    /// Whether the answer has no records yet. Its first batch may be of any size (KIP-74).
    pub(crate) is_empty: bool,
}

/// The outcome of [`Queue::fetch`].
#[derive(Debug, Default)]
pub(crate) struct Taken {
    /// The batches that have the acquired records, in order.
    pub(crate) batches: Vec<Bytes>,
    pub(crate) acquired: Vec<Acquired>,
    /// Whether the call has ended although there may be more to read.
    pub(crate) has_more: bool,
    /// Whether records are on their way from the bucket.
    pub(crate) awaits_bucket: bool,
    /// The name by which the records are claimed, if their member is detached.
    pub(crate) holder: Option<i64>,
}

impl Taken {
    pub(crate) fn size_bytes(&self) -> usize {
        self.batches.iter().map(Bytes::len).sum()
    }

    /// Keeps those batches of `bytes` that have `acquired` records. Each of `batches` ends at its place in `ends`.
    fn keep(&mut self, bytes: &Bytes, (batches, ends): (&[Batch], &[usize]), acquired: Vec<Acquired>) {
        let start_of = |place: usize| place.checked_sub(1).map_or(0, |before| ends[before]);
        let place_of = |offset: Offset| batches.partition_point(|batch| batch.offsets.end <= offset);
        let mut pieces: Vec<Range<usize>> = Vec::new();
        for Acquired { offsets, .. } in &acquired {
            let (start, end) = (start_of(place_of(offsets.start)), ends[place_of(offsets.end + -1)]);
            match pieces.last_mut() {
                Some(last) if start <= last.end => last.end = end,
                _ => pieces.push(start..end),
            }
        }
        // A slice keeps the whole read in memory, which the limit of an answer does not count.
        let is_sparse = 2 * pieces.iter().map(ExactSizeIterator::len).sum::<usize>() < bytes.len();
        let cut =
            |piece: Range<usize>| if is_sparse { Bytes::copy_from_slice(&bytes[piece]) } else { bytes.slice(piece) };
        self.batches.extend(pieces.into_iter().map(cut));
        self.acquired.extend(acquired);
    }
}

impl Queue {
    /// Acquires what `demand` and `room` allow. Fails only if it has acquired nothing.
    pub(crate) async fn fetch(&self, demand: &mut Demand, room: Room) -> Result<Taken, PartitionError> {
        let (mut taken, mut from) = (Taken::default(), Offset(0));
        for reads in 0..MAX_READS {
            // Each further read is twice as large: the estimate was too low, or the records are not for this fetch.
            match self.read_once(demand, (from, 1 << reads), room, &mut taken).await {
                Ok(Some(next)) => from = next,
                Err(error) if taken.acquired.is_empty() => return Err(error),
                Ok(None) | Err(_) => return Ok(taken),
            }
            if taken.acquired.is_empty() {
                tokio::task::yield_now().await;
            }
        }
        Ok(Taken { has_more: true, ..taken })
    }

    /// Reads at or after `from`, and adds to `taken`. Returns where to go on; `None` if nothing more can be taken.
    async fn read_once(
        &self,
        demand: &mut Demand,
        (from, factor): (Offset, usize),
        room: Room,
        taken: &mut Taken,
    ) -> Result<Option<Offset>, PartitionError> {
        let planned = self.with_core(|core, now| {
            core.on_timeout(now);
            core.next_read(demand, from).map(|read| (read, core.progress().end))
        })?;
        let Some(((offset, records), known_end)) = planned.flatten() else { return Ok(None) };
        let (settings, left) = (self.settings(), room.bytes.saturating_sub(taken.size_bytes()));
        let estimate = self.record_bytes.load(Ordering::Relaxed).saturating_mul(records).saturating_mul(factor);
        let max_bytes = estimate.min(left).clamp(1, MAX_READ_BYTES) as u32;
        let (bytes, aborted) = match source::read(self, settings.isolation, offset, max_bytes).await? {
            Found::Batches(bytes, _) if bytes.len() > left && !(room.is_empty && taken.batches.is_empty()) => {
                return Ok(None);
            }
            Found::Batches(bytes, aborted) => (bytes, aborted),
            Found::Before(log_start) => return self.skip_to(log_start).map(|()| Some(from)),
            found @ (Found::Nothing | Found::Later) => {
                taken.awaits_bucket = matches!(found, Found::Later);
                return Ok(None);
            }
        };
        let inspection = Inspection { settings: &settings, known_end, wall_ms: now_ms() };
        let (batches, ends) = inspection.batches(&bytes, &aborted);
        let (Some(first), Some(last)) = (batches.first(), batches.last()) else {
            return Err(PartitionError::new(ErrorCode::CorruptMessage, format!("no whole batch at offset {offset}")));
        };
        let spanned = (last.offsets.end - first.offsets.start).max(1) as usize;
        self.record_bytes.store(ends[ends.len() - 1].div_ceil(spanned), Ordering::Relaxed);
        let acquired = self.with_core(|core, now| core.acquire(now, demand, offset, &batches))?;
        taken.keep(&bytes, (&batches, &ends), acquired.unwrap_or_default());
        Ok(Some(last.offsets.end))
    }

    pub(super) fn skip_to(&self, log_start: Offset) -> Result<(), PartitionError> {
        let missed = self.with_core(|core, _| core.on_log_start(log_start))?.unwrap_or(0);
        if missed > 0 {
            let (group, partition) = (&*self.group, self.partition.topic_partition());
            tracing::warn!(group, %partition, missed, "records were deleted before a share group had finished them");
        }
        Ok(())
    }

    /// An estimate of the bytes that fetches could get now. A closed queue is not worth waiting for, and has the most.
    pub(crate) fn backlog_bytes(&self) -> usize {
        let reader = Reader::Consumer { isolation: self.settings().isolation, takes_followers: false };
        let Ok(progress) = self.with_core(|core, _| core.progress()) else { return usize::MAX };
        let records = progress
            .zip(self.partition.known_end(reader).ok())
            .and_then(|(it, end)| usize::try_from(it.lag(end)? - it.held - it.delayed - it.dying).ok());
        records.unwrap_or(0).saturating_mul(self.record_bytes.load(Ordering::Relaxed))
    }
}

#[cfg(test)]
mod tests {
    use weir_coordinator::share::Content;

    use super::*;

    #[test]
    fn only_batches_with_acquired_records_are_kept_and_a_few_do_not_keep_the_read_in_memory() {
        let read = Bytes::from(b"aabbccddee".to_vec());
        let batch = |first| Batch { offsets: Offset(first)..Offset(first + 2), content: Content::Plain };
        let acquired = |offset| Acquired { offsets: Offset(offset)..Offset(offset + 1), delivery_count: 1 };
        let mut taken = Taken::default();
        taken.keep(&read, (&[0, 2, 4, 6, 8].map(batch), &[2, 4, 6, 8, 10]), [2, 3, 9].map(acquired).into());
        assert_eq!(taken.batches, ["bb", "ee"]);
        assert!(read.is_unique());
    }
}
