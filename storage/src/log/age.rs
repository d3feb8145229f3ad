//! The age of a segment, which retention goes by. It counts from the largest timestamp or from the arrival of the last record,
//! whichever is later. Kafka counts from the timestamp alone, and deletes a backfill at its next check.
//!
//! The arrival is the modification time of the data file, so appends pay nothing for it. Compaction, encryption and repairs keep
//! that time, and a copy of a log takes it over from its original. Whatever fails to do so only makes records stay longer.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use weir_protocol::ids::Offset;

use super::Log;
use crate::faults::{self, Operation};
use crate::segment::SealedSegment;

impl Log {
    /// Notes that the records at `offsets`, which were just appended as copies, had arrived at their original by `arrived_ms`.
    /// A segment that has later records keeps its time. May wait for the disk.
    pub fn set_arrival(&self, offsets: Range<Offset>, arrived_ms: i64) {
        let (Ok(since_epoch_ms), Ok(state)) = (u64::try_from(arrived_ms), self.lock_answering()) else { return };
        let Some(time) = UNIX_EPOCH.checked_add(Duration::from_millis(since_epoch_ms)) else { return };
        let _change = self.context.changing();
        for index in state.segment_index(offsets.start)..=state.sealed.len() {
            let view = state.view(index);
            if view.size > 0 && view.end_offset > offsets.start && view.end_offset <= offsets.end {
                let file = view.segment.data(&state.dir, &self.context, false);
                if let Err(error) = file.and_then(|file| file.set_modified(time)) {
                    tracing::debug!(partition = %self.topic_partition, %error, "a copied segment counts as new");
                }
            }
        }
    }

    /// Whether the age of the segment counts from before `oldest_ms`. False if the segment cannot be read: a bad disk
    /// must not lead to a deletion, and a truncation or a move may take the files away meanwhile.
    pub(super) fn is_older_than(&self, oldest_ms: i64, segment: &SealedSegment, dir: &Path) -> bool {
        is_older_than(oldest_ms, segment, dir).unwrap_or_else(|error| {
            if error.kind() != io::ErrorKind::NotFound {
                let (partition, base_offset) = (self.topic_partition(), segment.base_offset());
                tracing::warn!(%partition, %base_offset, %error, "cannot tell how old a segment is, keeping it for now");
            }
            false
        })
    }
}

fn is_older_than(oldest_ms: i64, segment: &SealedSegment, dir: &Path) -> io::Result<bool> {
    let largest = match segment.largest_timestamp {
        Some(known) => known,
        None => segment.read_largest_timestamp(dir)?,
    };
    if largest.timestamp >= oldest_ms {
        return Ok(false);
    }
    let arrived_ms = segment.segment.last_write_ms(dir)?;
    faults::meet(Operation::Read)?;
    Ok(arrived_ms < oldest_ms)
}
