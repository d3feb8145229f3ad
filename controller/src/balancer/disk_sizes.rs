//! Counts the files of deleted logs as free space, while they wait for `log.segment.delete.delay.ms`.
//!
//! Until they are removed, they count neither as logs nor as free space, so the balancer would move too many replicas away.
//! Therefore each disk reports the largest size that it had within the delay. Space that other programs take is noticed only
//! after the delay.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use crate::autoscale::DiskLoad;

/// Time that the removal of files may take after their delay.
const REMOVAL: Duration = Duration::from_secs(10);
/// The longest delay that is bridged.
const MAX_DELAY: Duration = Duration::from_secs(600);

/// The recent measurements of a broker's disks, oldest first.
#[derive(Debug, Default)]
pub struct DiskSizes(VecDeque<(Instant, DiskLoad)>);

impl DiskSizes {
    /// Adds the space that each disk has lost within `delay` to its free space. A full disk stays full.
    pub fn count_deleted_as_free(&mut self, now: Instant, delay: Duration, disks: &mut [DiskLoad]) {
        self.0.retain(|(time, _)| now.duration_since(*time) <= delay.min(MAX_DELAY) + REMOVAL);
        for disk in disks.iter_mut().filter(|disk| disk.free_bytes > 0) {
            self.0.push_back((now, disk.clone()));
            let recent = self.0.iter().filter(|(_, it)| it.directories == disk.directories);
            let size_bytes = recent.map(|(_, it)| it.used_bytes.saturating_add(it.free_bytes)).max().unwrap_or(0);
            disk.free_bytes = size_bytes.saturating_sub(disk.used_bytes);
        }
    }
}
