//! When the first batch of a leader epoch may go without a trace.
//!
//! A replica that copies the log learns epochs from batches alone. Without the first batch it takes the epoch before for
//! longer than it was. As a leader it would then let another replica keep records of that epoch that were never committed.
//! So the header stays until every other replica was cleaned beyond it: only committed records are cleaned, so none of them
//! differs there any more. Kafka drops the batch at once.

use std::cell::OnceCell;

use weir_protocol::ids::Offset;
use weir_protocol::records::BatchHeader;

use super::Pace;

/// Follows the leader epochs through the batches of a pass.
pub(super) struct EpochStarts<'a> {
    pace: &'a dyn Pace,
    /// The highest leader epoch so far, and the base offset of its first batch.
    latest: (i32, i64),
    /// The same at the beginning of the run.
    before_run: (i32, i64),
    others_cleaned_to: OnceCell<Offset>,
}

impl<'a> EpochStarts<'a> {
    pub(super) fn new(pace: &'a dyn Pace) -> Self {
        Self { pace, latest: (-1, -1), before_run: (-1, -1), others_cleaned_to: OnceCell::new() }
    }

    /// Notes the next batch.
    pub(super) fn take_in(&mut self, batch: &BatchHeader) {
        if batch.partition_leader_epoch > self.latest.0 {
            self.latest = (batch.partition_leader_epoch, batch.base_offset);
        }
    }

    /// Whether a header has to stay of the batch that was noted last.
    pub(super) fn need(&self, batch: &BatchHeader) -> bool {
        self.latest.1 == batch.base_offset
            && Offset(batch.last_offset()) >= *self.others_cleaned_to.get_or_init(|| self.pace.others_cleaned_to())
    }

    /// Notes that a run begins.
    pub(super) fn begin_run(&mut self) {
        self.before_run = self.latest;
    }

    /// Forgets the batches of a run that was given up. They may be noted again.
    pub(super) fn give_up_run(&mut self) {
        self.latest = self.before_run;
    }
}
