//! The search for the first record in which a copy and its source differ. Pure.
//!
//! Leader epochs tell most differences (KIP-279). A source that starts from a snapshot of its disk uses an epoch a second
//! time, so a bisection then compares the headers of batches. A batch that compaction has changed counts as equal.

use std::ops::Range;

use weir_broker::partition::decide::EpochEnd;
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::decide::{Alignment, CopyPosition, Difference, SourceLog, compare};

pub(super) struct Search {
    /// The part of the copy that the epochs have not ruled out.
    common: CopyPosition,
    source: SourceLog,
    /// Whether `source` has the end of an epoch that is no longer the last of `common`.
    is_epoch_end_stale: bool,
    /// The offsets among which the first difference may be.
    unknown: Range<Offset>,
}

/// The next read of a search, or its outcome.
pub(super) enum Step {
    /// The copy's end of this epoch of the source.
    OwnEpochEnd(EpochEnd),
    /// The source's end of the last epoch of this part of the copy.
    SourceEpochEnd(CopyPosition),
    CompareBatches(Offset),
    Found(Difference),
}

impl Search {
    pub(super) fn new(copy: CopyPosition, source: SourceLog) -> Self {
        Self { common: copy, source, is_epoch_end_stale: false, unknown: copy.start.max(source.start)..copy.end }
    }

    pub(super) fn next(&self) -> Step {
        let Range { start, end } = self.unknown;
        if !self.is_epoch_end_stale
            && let Alignment::Diverged(theirs) = compare(self.common, self.source)
        {
            Step::OwnEpochEnd(theirs)
        } else if self.unknown.is_empty() {
            let has_common = end > self.common.start.max(self.source.start);
            let at = if has_common { end } else { self.common.start };
            Step::Found(Difference { at, is_within_epoch: end < self.common.end })
        } else if self.is_epoch_end_stale {
            Step::SourceEpochEnd(self.common)
        } else {
            // Mostly the last batch is equal, so the bisection begins there.
            Step::CompareBatches(if end == self.common.end { end + -1 } else { start + (end - start) / 2 })
        }
    }

    pub(super) fn on_own_epoch_end(&mut self, theirs: EpochEnd, (epoch, own_end): (LeaderEpoch, Offset)) {
        let end = theirs.end_offset.min(self.common.end + -1);
        self.unknown.end = if own_end == Offset::NONE { end } else { end.min(own_end) };
        self.common = CopyPosition { end: self.unknown.end, epoch, ..self.common };
        self.is_epoch_end_stale = true;
    }

    pub(super) fn on_source_epoch_end(&mut self, epoch_end: Option<EpochEnd>) {
        self.source.epoch_end = epoch_end;
        self.is_epoch_end_stale = false;
    }

    /// `different` is the base offset of the copy's batch at `offset`, if the source has another batch there.
    pub(super) fn on_batches(&mut self, offset: Offset, different: Option<Offset>) {
        match different {
            Some(base) => self.unknown.end = base,
            None => self.unknown.start = offset + 1,
        }
    }
}

/// Whether only the last batch can still tell a difference from the source.
pub(super) fn needs_last_batch(copy: CopyPosition, source: SourceLog) -> bool {
    let has_last = !copy.is_empty() && source.start < copy.end && copy.end <= source.end;
    has_last && compare(copy, source) == Alignment::Continues
}

/// Whether the logs differ at an offset that only a search finds.
pub(super) fn needs_search(copy: CopyPosition, source: SourceLog, has_other_last_batch: bool) -> bool {
    has_other_last_batch || matches!(compare(copy, source), Alignment::Diverged(_)) && !copy.is_empty()
}
