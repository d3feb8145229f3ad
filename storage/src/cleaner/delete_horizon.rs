//! When a tombstone or a transaction marker may go (KIP-534).
//!
//! Both outlive the records that they delete or decide. Consumers that have read those records still need them, and so
//! do replicas that still hold those records. So the first pass that keeps one writes a delete horizon into its batch. A later
//! pass removes it once two things are true:
//!
//! - the horizon has passed: every consumer had `delete.retention.ms` to read it;
//! - before this pass, every replica was cleaned beyond it, this one included. Then none has an older record of the key, or
//!   a record whose transaction the marker ends, and none can hand one on to a new replica.
//!
//! Kafka looks at the time alone. There a replica that was away for longer brings deleted keys back.
//!
//! Those in the log's last batch stay until another batch follows. Kafka never cleans the active segment, and clients rely
//! on that: they have loaded a table when they have seen the record before the log's end offset.

use std::cell::OnceCell;

use weir_protocol::ids::Offset;
use weir_protocol::records::BatchHeader;

use super::Pace;

/// The fate of the tombstones or of the marker in a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expiry {
    /// They go.
    Expired,
    /// They stay.
    Pending,
    /// They stay, and this horizon is written into the batch.
    Stamp(i64),
}

/// The facts that the decisions depend on, besides the batch.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    pub(super) now_ms: i64,
    /// `delete.retention.ms`.
    pub(super) retention_ms: i64,
    /// The log was cleaned below this offset before this pass.
    pub(super) from: Offset,
    /// This pass removes what is replaced below this offset.
    pub(super) end: Offset,
    /// Base offset of the first segment that cannot be read.
    pub(super) first_unreadable: Option<Offset>,
}

/// Decides about one batch after the other, and notes what is left to do for later passes.
pub(super) struct DeleteHorizons<'a> {
    bounds: Bounds,
    pace: &'a dyn Pace,
    cleaned_everywhere: OnceCell<Offset>,
    next_ms: Option<i64>,
    waits_for_replicas: bool,
    waits_for_successor: bool,
}

impl<'a> DeleteHorizons<'a> {
    pub(super) fn new(bounds: Bounds, pace: &'a dyn Pace) -> Self {
        Self {
            bounds,
            pace,
            cleaned_everywhere: OnceCell::new(),
            next_ms: None,
            waits_for_replicas: false,
            waits_for_successor: false,
        }
    }

    /// Decides about the batch's marker, or about those of its tombstones that no later record replaces.
    pub(super) fn judge(&mut self, batch: &BatchHeader, ends_log: bool) -> Expiry {
        let Bounds { now_ms, retention_ms, from, end, first_unreadable } = self.bounds;
        let last_offset = Offset(batch.last_offset());
        if last_offset >= end {
            // Older records of their keys may be left after this pass.
            return Expiry::Pending;
        }
        // A horizon in the dirty part is that of another replica, from which the batch was copied. The older records have
        // been here until now, so consumers of this replica get their time from now on.
        let Some(horizon_ms) = batch.delete_horizon().filter(|_| last_offset < from) else {
            let horizon_ms = now_ms.saturating_add(retention_ms);
            self.await_horizon(horizon_ms);
            return if batch.delete_horizon() == Some(horizon_ms) {
                Expiry::Pending
            } else {
                Expiry::Stamp(horizon_ms)
            };
        };
        if horizon_ms > now_ms {
            self.await_horizon(horizon_ms);
            return Expiry::Pending;
        }
        if ends_log {
            self.waits_for_successor = true;
            return Expiry::Pending;
        }
        if first_unreadable.is_some_and(|unreadable| unreadable < last_offset) {
            // That segment may hold older records of their keys.
            return Expiry::Pending;
        }
        if last_offset >= *self.cleaned_everywhere.get_or_init(|| self.pace.cleaned_everywhere()) {
            self.waits_for_replicas = true;
            return Expiry::Pending;
        }
        Expiry::Expired
    }

    /// Whether every replica has answered that it was cleaned beyond the batch. Asks none of them.
    pub(super) fn is_cleaned_everywhere(&self, batch: &BatchHeader) -> bool {
        self.cleaned_everywhere.get().is_some_and(|cleaned| batch.last_offset() < cleaned.0)
    }

    fn await_horizon(&mut self, horizon_ms: i64) {
        self.next_ms = Some(self.next_ms.map_or(horizon_ms, |next_ms| next_ms.min(horizon_ms)));
    }

    /// The earliest horizon that has not passed.
    pub(super) fn next_ms(&self) -> Option<i64> {
        self.next_ms
    }

    /// Whether anything stayed only because another replica was not cleaned so far.
    pub(super) fn waits_for_replicas(&self) -> bool {
        self.waits_for_replicas
    }

    /// Whether anything stayed beyond its horizon because it is in the log's last batch.
    pub(super) fn waits_for_successor(&self) -> bool {
        self.waits_for_successor
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use weir_protocol::compression::Codec;
    use weir_protocol::records::BatchBuilder;

    use super::*;
    use crate::cleaner::Interrupted;

    /// Other replicas that were cleaned to this offset, and how often they were asked.
    struct Replicas(Offset, Cell<u32>);

    impl Pace for Replicas {
        fn spend(&self, _: usize) -> Result<(), Interrupted> {
            Ok(())
        }

        fn room(&self) -> u64 {
            u64::MAX
        }

        fn cleaned_everywhere(&self) -> Offset {
            self.1.set(self.1.get() + 1);
            self.0
        }
    }

    const BOUNDS: Bounds =
        Bounds { now_ms: 1_000, retention_ms: 50, from: Offset(100), end: Offset(200), first_unreadable: None };

    /// A batch of two records that ends at this offset.
    fn batch(last_offset: i64, horizon_ms: Option<i64>) -> BatchHeader {
        let builder = BatchBuilder::new(Codec::None).base_offset(last_offset - 1).last_offset_delta(1);
        let builder = horizon_ms.into_iter().fold(builder, BatchBuilder::delete_horizon);
        BatchHeader::parse(&builder.build().unwrap()).unwrap()
    }

    fn judge(bounds: Bounds, cleaned_everywhere: i64, batch: &BatchHeader) -> (Expiry, Option<i64>, bool) {
        let replicas = Replicas(Offset(cleaned_everywhere), Cell::new(0));
        let mut horizons = DeleteHorizons::new(bounds, &replicas);
        (horizons.judge(batch, false), horizons.next_ms(), horizons.waits_for_replicas())
    }

    #[test]
    fn the_first_pass_stamps_and_a_later_one_removes() {
        let judge = |last_offset, horizon_ms| judge(BOUNDS, 1_000, &batch(last_offset, horizon_ms));
        assert_eq!(judge(99, None), (Expiry::Stamp(1_050), Some(1_050), false));
        assert_eq!(judge(99, Some(1_001)), (Expiry::Pending, Some(1_001), false));
        assert_eq!(judge(99, Some(1_000)), (Expiry::Expired, None, false));
    }

    #[test]
    fn a_horizon_that_was_copied_from_another_replica_begins_anew() {
        let judge = |last_offset, horizon_ms| judge(BOUNDS, 1_000, &batch(last_offset, horizon_ms));
        assert_eq!(judge(100, Some(7)), (Expiry::Stamp(1_050), Some(1_050), false));
        assert_eq!(judge(199, Some(1_050)), (Expiry::Pending, Some(1_050), false), "the same pass began again");
        assert_eq!(judge(200, None), (Expiry::Pending, None, false), "this pass does not come so far");
    }

    #[test]
    fn nothing_goes_that_another_replica_may_need() {
        let expired = batch(50, Some(7));
        assert_eq!(judge(BOUNDS, 51, &expired), (Expiry::Expired, None, false));
        assert_eq!(judge(BOUNDS, 50, &expired), (Expiry::Pending, None, true));
    }

    #[test]
    fn nothing_goes_that_hides_records_in_a_segment_that_cannot_be_read() {
        let judge = |first_unreadable| {
            let bounds = Bounds { first_unreadable: Some(Offset(first_unreadable)), ..BOUNDS };
            judge(bounds, 1_000, &batch(50, Some(7)))
        };
        assert_eq!(judge(60), (Expiry::Expired, None, false));
        assert_eq!(judge(40), (Expiry::Pending, None, false), "no pass is due before the segment can be read");
    }

    #[test]
    fn the_other_replicas_are_asked_once_and_only_if_it_matters() {
        let replicas = Replicas(Offset(90), Cell::new(0));
        let mut horizons = DeleteHorizons::new(BOUNDS, &replicas);
        for horizon_ms in [None, Some(1_001)] {
            horizons.judge(&batch(50, horizon_ms), false);
        }
        assert_eq!(replicas.1.get(), 0);
        let expired = [50, 95, 60].map(|last_offset| horizons.judge(&batch(last_offset, Some(7)), false));
        assert_eq!(expired, [Expiry::Expired, Expiry::Pending, Expiry::Expired]);
        assert_eq!((replicas.1.get(), horizons.waits_for_replicas()), (1, true));
    }
}
