//! Free space on the disk of a log directory.
//!
//! Owns the marks on the way down, and the free space at which each ends again. Pure except for one `statvfs`.
//!
//! | free space | refused |
//! |---|---|
//! | less than a quarter, by default | nothing, but hidden records go |
//! | less than ten times the reserve | nothing, but segments that are in the bucket go |
//! | less than twice the reserve | nothing, but its leaderships are handed over |
//! | less than the reserve | records of clients |
//! | less than half of it | also records of leaders, except in internal topics |
//! | less than 1 MiB | every write |
//!
//! A hand-over must end before the first write is refused: a producer without idempotence reorders its retries. The free space
//! is read again before half of what is above the reserve is written, so half a reserve or more is left for the hand-over.
//!
//! Followers have the first half of the reserve for what their leaders have accepted: if all disks of a cluster fill at
//! the same pace, every replica stays in sync. The second half is for internal topics, and for the files that the node
//! needs to free space: checkpoints, indexes, new segments.

use std::io;
use std::path::Path;

use super::config::{DISK_RESUME_PER_MILLE, LogManagerConfig};
use super::spare_room::SPARE_BYTES;

/// Free space below which a disk counts as having no room at all, because the next large batch or index would not fit.
pub(super) const LEAST_ROOM_BYTES: u64 = 1 << 20;

/// Free space at which a disk without room counts as having some again, so that it does not run out at once. More than
/// what a full disk is given by [`super::spare_room`].
const SOME_ROOM_BYTES: u64 = 3 * SPARE_BYTES;

/// The size of a disk and the free space on it, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct DiskSpace {
    pub(super) total: u64,
    /// Free space that this user may write to.
    pub(super) usable: u64,
    /// Space that files take. With `usable`, it is less than `total` where some is reserved or provisioned thinly.
    pub(super) used: u64,
}

/// The number of bytes that this user may still write to the disk of `dir`.
pub fn usable_bytes(dir: &Path) -> io::Result<u64> {
    DiskSpace::of(dir).map(|space| space.usable)
}

impl DiskSpace {
    pub(super) fn of(dir: &Path) -> io::Result<Self> {
        let stat = rustix::fs::statvfs(dir)?;
        let bytes = |blocks: u64| blocks.saturating_mul(stat.f_frsize);
        Ok(Self {
            total: bytes(stat.f_blocks),
            usable: bytes(stat.f_bavail),
            used: bytes(stat.f_blocks.saturating_sub(stat.f_bfree)),
        })
    }

    /// The bytes that may be written until `df` shows `percent`; negative beyond that.
    pub(super) fn room_below(&self, percent: u8) -> i128 {
        let used = i128::from(self.used);
        (used + i128::from(self.usable)) * i128::from(percent) / 100 - used
    }

    /// Whether the disk has no room at all.
    pub(super) fn has_none(&self) -> bool {
        self.usable < LEAST_ROOM_BYTES
    }

    /// Whether a disk that had no room has some again: on a large disk a quarter of the reserve.
    pub(super) fn has_some(&self, reserve: Reserve) -> bool {
        self.usable >= SOME_ROOM_BYTES.min(self.total / 8).max(self.kept_back(reserve) / 4)
    }

    /// The free space that is kept back from clients.
    fn kept_back(&self, reserve: Reserve) -> u64 {
        reserve.bytes.min((self.total / 1000).saturating_mul(reserve.per_mille))
    }

    /// Whether uploaded segments make room. That takes some seconds, in which the disk must not become full.
    pub(super) fn is_tight(&self, reserve: Reserve) -> bool {
        const RESERVES: u64 = 10;
        self.usable < self.kept_back(reserve).saturating_mul(RESERVES)
    }

    /// Whether leaderships should go to other disks, given whether they should before.
    pub(super) fn is_nearly_full(&self, reserve: Reserve, was_nearly_full: bool) -> bool {
        self.is_below(self.kept_back(reserve).saturating_mul(2), was_nearly_full)
    }

    /// Whether produce is refused, given whether it was before.
    pub(super) fn is_full(&self, reserve: Reserve, was_full: bool) -> bool {
        self.is_below(self.kept_back(reserve), was_full)
    }

    /// Whether the records of leaders are refused, given whether they were before.
    pub(super) fn refuses_replicas(&self, reserve: Reserve, refused: bool) -> bool {
        self.is_below(self.kept_back(reserve) / 2, refused)
    }

    /// Whether less is free than `mark`, with a margin once that was so.
    fn is_below(&self, mark: u64, was_below: bool) -> bool {
        let margin = if was_below { mark / 1000 * DISK_RESUME_PER_MILLE } else { 0 };
        self.usable < mark + margin
    }

    /// The number of bytes that may be appended before the reserve mark is reached.
    pub(super) fn headroom(&self, reserve: Reserve) -> u64 {
        self.usable.saturating_sub(self.kept_back(reserve))
    }

    /// The number of bytes that the log cleaner may write before it frees any. It has half of the reserve too, because
    /// it makes room. The rest is for coordinators and for the directory's own files, but the cleaner always has a part
    /// of it: on a disk with compacted topics alone, nothing else makes room.
    pub(super) fn cleaning_room(&self, reserve: Reserve) -> u64 {
        const SHARE_OF_REST: u64 = 8;
        let above = self.usable.saturating_sub((self.kept_back(reserve) / 2).max(LEAST_ROOM_BYTES));
        // On a very small disk an eighth would not hold the smallest segment, so the cleaner may take up to half.
        let least = (self.usable / 2).min(LEAST_ROOM_BYTES);
        above.max(self.usable / SHARE_OF_REST).max(least)
    }

    /// The largest segment of a compacted log: a hundredth of the disk, which is the [`Self::cleaning_room`] of a small
    /// disk that has just become full.
    pub(super) fn compacted_segment_bytes(&self) -> u32 {
        const SHARE_OF_DISK: u64 = 100;
        const LEAST_BYTES: u64 = 512 << 10;
        // Some file systems tell no size.
        let total = if self.total == 0 { u64::MAX } else { self.total };
        u32::try_from((total / SHARE_OF_DISK).max(LEAST_BYTES)).unwrap_or(u32::MAX)
    }
}

/// The free space to keep on a disk: `bytes`, or `per_mille` thousandths of the disk if that is less.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reserve {
    pub(super) bytes: u64,
    pub(super) per_mille: u64,
}

impl Reserve {
    pub(super) fn of(config: &LogManagerConfig) -> Self {
        Self { bytes: config.disk_reserve_bytes, per_mille: config.disk_reserve_per_mille }
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::ids::BrokerId;

    use super::*;

    fn default_reserve() -> Reserve {
        Reserve::of(&LogManagerConfig::new(Vec::new(), BrokerId(1)))
    }

    #[test]
    fn reserve_is_a_share_of_a_small_disk() {
        let reserve = default_reserve();
        let small = DiskSpace { total: 1_000_000, usable: 30_000, used: 0 };
        assert_eq!(small.kept_back(reserve), 20_000);
        assert_eq!(small.headroom(reserve), 10_000);
        let large = DiskSpace { total: 1 << 40, usable: 1 << 39, used: 0 };
        assert_eq!(large.kept_back(reserve), 1 << 30);
    }

    #[test]
    fn the_cleaner_has_half_of_the_reserve_and_a_part_of_the_rest() {
        let room = |total, usable| DiskSpace { total, usable, used: 0 }.cleaning_room(default_reserve());
        assert_eq!([1 << 30, 1 << 29, 0].map(|usable| room(1 << 40, usable)), [1 << 29, 1 << 26, 0]);
        assert_eq!(room(64 << 20, 1 << 20), 512 << 10);
        assert_eq!(room(1 << 20, 3 << 20), 2 << 20, "some room is always left");
    }

    #[test]
    fn a_segment_of_a_compacted_log_can_be_rewritten_when_its_disk_has_become_full() {
        let full = DiskSpace { total: 8_000_000_000, usable: 160_000_000, used: 0 };
        assert_eq!(u64::from(full.compacted_segment_bytes()), full.cleaning_room(default_reserve()));
        let bytes = |total| DiskSpace { total, usable: 0, used: 0 }.compacted_segment_bytes();
        assert_eq!([1 << 20, 1 << 40, 0].map(bytes), [512 << 10, u32::MAX, u32::MAX]);
    }

    #[test]
    fn a_full_disk_resumes_with_a_margin() {
        let is_full =
            |usable, was_full| DiskSpace { total: 1_000_000, usable, used: 0 }.is_full(default_reserve(), was_full);
        assert_eq!([20_000, 19_999].map(|usable| is_full(usable, false)), [false, true]);
        assert_eq!([21_999, 22_000].map(|usable| is_full(usable, true)), [true, false]);
    }

    #[test]
    fn leaderships_go_while_produce_is_still_accepted() {
        let marks = |usable| {
            let space = DiskSpace { total: 1_000_000, usable, used: 0 };
            (space.is_nearly_full(default_reserve(), false), space.is_full(default_reserve(), false))
        };
        assert_eq!([40_000, 39_999, 19_999].map(marks), [(false, false), (true, false), (true, true)]);
    }

    #[test]
    fn a_disk_is_tight_long_before_it_is_full() {
        let is_tight = |(total, usable)| DiskSpace { total, usable, used: 0 }.is_tight(default_reserve());
        assert_eq!([(1_000_000, 200_000), (1_000_000, 199_999)].map(is_tight), [false, true]);
        assert_eq!([(1 << 40, 10 << 30), (1 << 40, 9 << 30)].map(is_tight), [false, true]);
    }

    #[test]
    fn replicas_have_half_of_the_reserve() {
        let space = |usable| DiskSpace { total: 1_000_000, usable, used: 0 };
        let refuses = |usable, refused| space(usable).refuses_replicas(default_reserve(), refused);
        assert_eq!([10_000, 9_999].map(|usable| refuses(usable, false)), [false, true]);
        assert_eq!([10_999, 11_000].map(|usable| refuses(usable, true)), [true, false]);
    }

    #[test]
    fn less_than_a_mebibyte_is_no_room() {
        let has_none = |usable| DiskSpace { total: 1 << 40, usable, used: 0 }.has_none();
        assert_eq!([0, (1 << 20) - 1, 1 << 20].map(has_none), [true, true, false]);
    }

    #[test]
    fn a_disk_that_had_no_room_has_some_once_it_does_not_run_out_at_once() {
        const MIB: u64 = 1 << 20;
        let has_some = |(total, usable)| DiskSpace { total, usable, used: 0 }.has_some(default_reserve());
        assert_eq!([(1 << 40, 255 * MIB), (1 << 40, 256 * MIB)].map(has_some), [false, true]);
        assert_eq!([(512 * MIB, 11 * MIB), (512 * MIB, 12 * MIB)].map(has_some), [false, true]);
        assert_eq!([(8 * MIB, MIB - 1), (8 * MIB, MIB)].map(has_some), [false, true]);
    }

    #[test]
    fn a_disk_has_room() {
        let dir = std::env::temp_dir();
        let space = DiskSpace::of(&dir).unwrap();
        assert!(space.total > 0 && space.usable <= space.total);
        assert!(usable_bytes(&dir).unwrap() > LEAST_ROOM_BYTES, "enough for these tests");
    }
}
