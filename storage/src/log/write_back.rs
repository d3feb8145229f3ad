//! Writes the appends of background work to the disk in slices. Otherwise they would pile up for one long fsync, and the
//! acknowledgements that need the disk would wait for it.

use std::fs::File;
use std::sync::Arc;

use weir_os::budget::disk;

use super::{Log, StorageError};
use crate::segment::SegmentFile;

impl Log {
    /// Follows an append of `appended_bytes` by background work, which must hold no lock. It may wait for the disk, but
    /// makes nothing durable. A failure takes the directory offline, like that of an fsync.
    pub fn write_back(&self, appended_bytes: u64) -> Result<(), StorageError> {
        let state = self.lock_answering()?;
        let size = u64::from(state.active.size);
        let Some(end) = disk::write_back_end(size.saturating_sub(appended_bytes)..size) else { return Ok(()) };
        let segment = state.active.segment.clone();
        let dir = Arc::clone(&state.dir);
        drop(state);
        // The kernel reports an error once to each handle. With the log's own, a flush at the same time could miss it.
        match File::open(segment.path(&dir, SegmentFile::Log)) {
            Ok(file) => self.fsync(|| disk::write_back(&file, end)),
            // The next flush writes these bytes, and tells a deleted file from a lost one.
            Err(_) => Ok(()),
        }
    }
}
