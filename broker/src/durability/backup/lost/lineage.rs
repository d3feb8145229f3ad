//! Tells a cluster's own backups and objects from those of its other histories. Pure.
//!
//! A restore abandons what the former cluster wrote after the backup, and a reclaim what the other cluster wrote. Those objects
//! have the same topic ids and offsets, and other records or other outcomes of transactions. Both steps skip sweep numbers, and
//! the metadata keep the skipped ranges.

use std::ops::Range;

use weir_controller::image::MetadataImage;
use weir_controller::record::RestoredFrom;

use crate::durability::backup::head::HeadName;

/// A restore skips this many sweep numbers, so that its first sweep finds what the former cluster wrote after the backup.
pub(crate) const RESTORE_SWEEP_MARGIN: u32 = 1_000;

/// The history of a running cluster, or of one of its backups.
#[derive(Clone, Debug)]
pub(crate) struct Lineage {
    generation: u64,
    /// The last backup that belongs to it, with the highest sweep number that its cluster has reached soon after.
    last: Option<(HeadName, u32)>,
    restored_from: Option<RestoredFrom>,
    shared_sweeps: Vec<Range<u32>>,
}

/// The origin of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    Own,
    /// It is from the time of the last branch. Its records are the cluster's as far as the restored backup had uploaded them.
    AtBranch,
    /// The other history has written it after a branch, and has the cluster's records only up to that branch.
    AfterBranch,
    /// Another restore has written it.
    Foreign,
}

impl Lineage {
    /// The history of the cluster with these metadata.
    pub(crate) fn of(image: &MetadataImage) -> Self {
        let backups = image.bucket().backups();
        let generation = image.bucket().state().generation;
        Self {
            generation,
            last: None,
            restored_from: backups.restored_from,
            shared_sweeps: backups.shared_sweeps.clone(),
        }
    }

    /// The history up to the backup `name`, which has these metadata.
    pub(crate) fn up_to(name: HeadName, image: &MetadataImage) -> Self {
        let sweep = image.bucket().state().sweep.saturating_add(RESTORE_SWEEP_MARGIN / 2);
        Self { generation: name.generation, last: Some((name, sweep)), ..Self::of(image) }
    }

    pub(super) fn has(&self, head: HeadName) -> bool {
        let is_own = head.generation == self.generation && self.last.is_none_or(|(last, _)| head <= last);
        is_own || self.is_before_restore(head)
    }

    /// Whether `head` is the backup from which the cluster was restored, or an earlier one of that generation.
    pub(super) fn is_before_restore(&self, head: HeadName) -> bool {
        self.restored_from.is_some_and(|from| from.includes(head.into()))
    }

    /// The origin of an object with this sweep number.
    pub(super) fn origin(&self, sweep: u32) -> Origin {
        if self.last.is_some_and(|(_, last_sweep)| sweep > last_sweep) {
            return Origin::Foreign;
        }
        let mut shared = self.shared_sweeps.iter().enumerate().filter(|(_, sweeps)| sweeps.contains(&sweep));
        let Some((number, sweeps)) = shared.next() else { return Origin::Own };
        match sweep - sweeps.start {
            0..=1 if number + 1 == self.shared_sweeps.len() => Origin::AtBranch,
            after if after < RESTORE_SWEEP_MARGIN / 2 => Origin::AfterBranch,
            _ => Origin::Foreign,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Origin::{AfterBranch, AtBranch, Foreign, Own};
    use super::*;

    #[test]
    fn only_sweep_numbers_outside_of_branches_are_surely_own() {
        let lineage =
            Lineage { generation: 3, last: None, restored_from: None, shared_sweeps: vec![9..2_010, 2_019..2_030] };
        let origins = [8, 9, 20, 1_010, 2_010, 2_020, 2_021, 2_030].map(|sweep| lineage.origin(sweep));
        assert_eq!(origins, [Own, AfterBranch, AfterBranch, Foreign, Own, AtBranch, AfterBranch, Own]);
    }

    #[test]
    fn the_objects_of_a_later_restore_are_no_part_of_a_backup() {
        let lineage = Lineage::up_to(HeadName { generation: 1, number: 1, cut_ms: 1 }, &MetadataImage::default());
        assert_eq!([5, RESTORE_SWEEP_MARGIN].map(|sweep| lineage.origin(sweep)), [Own, Foreign]);
    }
}
