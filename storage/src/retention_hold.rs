//! Readers for which retention waits.
//!
//! A hold lengthens `retention.ms` for the records from an offset on. A firm one also delays retention by size and
//! compaction. The log start and the local retention of uploaded records ignore all holds.
//!
//! Storage keeps no hold: it asks its owner whenever records are about to expire.

use std::sync::Arc;

use weir_protocol::ids::{Offset, TopicId, TopicPartition};

use crate::config::LogConfig;

/// A longer retention for the end of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RetentionHold {
    /// The first record that is held.
    pub from: Offset,
    /// The time for which held records outlive `retention.ms`.
    pub extra_ms: i64,
    /// Whether retention by size and compaction also spare held records, until `extra_ms` after they were written. Nothing
    /// bounds their size then, so a disk that is nearly full ignores the hold.
    pub is_firm: bool,
}

/// Returns the present holds on a log. Runs on the threads that apply retention, and must be quick.
pub type HoldSource = Arc<dyn Fn(&TopicPartition, TopicId, &LogConfig) -> Vec<RetentionHold> + Send + Sync>;

/// The time for which the record before `end` outlives `retention.ms`. No earlier record is held for longer.
pub fn extra_ms(holds: &[RetentionHold], end: Offset) -> i64 {
    holds.iter().filter(|hold| hold.from < end).map(|hold| hold.extra_ms).fold(0, i64::max)
}

/// The time for which retention by size and compaction spare the record before `end`, if they do.
pub fn spared_ms(holds: &[RetentionHold], end: Offset) -> Option<i64> {
    holds.iter().filter(|hold| hold.is_firm && hold.from < end).map(|hold| hold.extra_ms).max()
}

/// The holds that are part of a record's ordinary life.
pub fn without_firm(holds: &[RetentionHold]) -> Vec<RetentionHold> {
    holds.iter().filter(|hold| !hold.is_firm).copied().collect()
}
