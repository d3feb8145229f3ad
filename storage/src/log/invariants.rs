//! Asserts the invariants of a log's offsets.
//!
//! A load, a flush, a deletion, a truncation and a replacement assert them in every build. An append and a rise of the
//! high watermark do so only in builds with debug assertions, because they lie on the path of a record. No file and no
//! request can break them: a load makes the offsets agree with whatever it finds.

use parking_lot::MutexGuard;

use super::Log;
use super::state::State;

impl State {
    /// Asserts `log start <= high watermark <= log end`, and that no more is flushed than was written.
    pub(super) fn assert_offsets_in_order(&self) {
        let Self { dir, log_start, high_watermark, log_end, recovery_point, flushed_offset, .. } = self;
        assert!(
            log_start <= high_watermark && high_watermark <= log_end && recovery_point <= log_end,
            "{}: start {log_start}, high watermark {high_watermark}, recovery point {recovery_point}, end {log_end}",
            dir.display()
        );
        assert!(
            recovery_point <= flushed_offset && flushed_offset <= log_end,
            "{}: flushed to {flushed_offset}",
            dir.display()
        );
    }
}

impl Log {
    /// Asserts the invariants, and shows the state to readers that do not take the lock.
    pub(super) fn publish_checked(&self, state: &MutexGuard<'_, State>) {
        self.assert_invariants(state);
        self.store_offsets(state);
    }

    /// Like [`Self::publish_checked`], for the path of a record.
    #[inline]
    pub(super) fn publish(&self, state: &MutexGuard<'_, State>) {
        if cfg!(debug_assertions) {
            self.assert_invariants(state);
        }
        self.store_offsets(state);
    }

    /// Compares the state with the offsets that were published last.
    fn assert_invariants(&self, state: &State) {
        state.assert_offsets_in_order();
        debug_assert!(
            state.sealed.last().is_none_or(|last| last.base_offset() < state.active.base_offset()),
            "the active segment is not the last"
        );
        // Readers notice a new generation, and then know that an offset may have another record.
        let is_truncated = state.generation != self.generation();
        let goes_back = state.log_start < self.log_start_offset()
            || state.high_watermark < self.high_watermark()
            || state.log_end < self.log_end_offset();
        assert!(is_truncated || !goes_back, "{}: offsets go back without a truncation", self.topic_partition);
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::ids::Offset;

    use crate::log::tests::{NOW, keep_all, new_log};

    #[test]
    #[should_panic = "high watermark 1, recovery point 0, end 0"]
    fn a_high_watermark_beyond_the_end_is_not_published() {
        let log = new_log(keep_all());
        let mut state = log.state.lock();
        state.high_watermark = Offset(1);
        log.publish_checked(&state);
    }

    #[test]
    #[should_panic = "offsets go back without a truncation"]
    fn offsets_go_back_only_in_a_truncation() {
        let log = new_log(keep_all());
        log.truncate_fully_and_start_at(Offset(5), NOW).unwrap();
        let mut state = log.state.lock();
        (state.log_start, state.high_watermark) = (Offset(4), Offset(4));
        log.publish_checked(&state);
    }
}
