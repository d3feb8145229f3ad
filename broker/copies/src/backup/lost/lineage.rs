//! Tells a cluster's own backups and objects from those of its other histories. Pure.
//!
//! A restore abandons what the former cluster wrote after the backup, and a reclaim what the other cluster wrote. Those objects
//! have the same topic ids and offsets, and other records or other outcomes of transactions. Both steps skip sweep numbers, and
//! the metadata keep the skipped ranges. A link's rewind or resync abandons the end of a partition, which the metadata keep too.

use std::ops::Range;

use weir_broker::partition::PartitionKey;
use weir_bucket::layout::Part;
use weir_controller::image::{Links, MetadataImage};
use weir_controller::record::{DroppedTail, RestoredFrom};
use weir_protocol::ids::{Offset, TopicId};

use crate::backup::head::{HeadName, Saved};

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
    links: Links,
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
            links: image.links().clone(),
        }
    }

    /// The history up to the backup `name`, which has these metadata.
    pub(crate) fn up_to(name: HeadName, image: &MetadataImage) -> Self {
        let sweep = image.bucket().state().sweep.saturating_add(RESTORE_SWEEP_MARGIN / 2);
        Self { generation: name.generation, last: Some((name, sweep)), ..Self::of(image) }
    }

    pub(crate) fn has(&self, head: HeadName) -> bool {
        let is_own = head.generation == self.generation && self.last.is_none_or(|(last, _)| head <= last);
        is_own || self.is_before_restore(head)
    }

    /// Whether `head` is the backup from which the cluster was restored, or an earlier one of that generation.
    pub(super) fn is_before_restore(&self, head: HeadName) -> bool {
        self.restored_from.is_some_and(|from| from.includes(head.into()))
    }

    /// Whether a link has copied a topic. Its source may use a leader epoch twice.
    pub(super) fn is_linked(&self, topic: TopicId) -> bool {
        self.links.of_topic(topic).is_some()
    }

    /// The records that rewinds have dropped from a topic.
    pub(super) fn dropped(&self, topic: TopicId) -> &[DroppedTail] {
        self.links.of_topic(topic).map_or(&[], |origin| &origin.dropped)
    }

    /// A partition of the backup `head`, which has the metadata `image`, without the records that were dropped since.
    pub(super) fn without_dropped(&self, head: HeadName, image: &MetadataImage, mut saved: Saved) -> Saved {
        let is_earlier = self.last.is_none_or(|(last, _)| head != last);
        let Some(origin) = self.links.of_topic(saved.topic_id).filter(|_| is_earlier) else { return saved };
        let last_epoch = saved.copy().map(|it| it.pointer).or(saved.pointer).map(|it| it.end.epoch);
        let drill = origin.dropped.iter().find(|tail| last_epoch.is_some_and(|epoch| tail.epochs.contains(&epoch)));
        let leader_epoch = image.partition(saved.topic_id, saved.partition).map(|it| it.leader_epoch);
        let resync = origin.resynced.get(&saved.partition).filter(|it| leader_epoch <= Some(it.leader_epoch));
        let mut has_copy = true;
        let starts = drill.map(|tail| tail.start_of(saved.partition)).into_iter().chain(resync.map(|it| it.from));
        if let Some(end) = starts.min() {
            saved.end = saved.end.min(end);
            has_copy = saved.copy().is_none_or(|copy| copy.pointer.end.offset <= end);
            // A drill's parts may name aborted transactions, so only the search of single parts takes them.
            saved.pointer.take_if(|pointer| drill.is_some() || end < pointer.end.offset);
        }
        // At level 1 of the bucket's feature, a resync may have left no note. None has followed the last promotion.
        let then = image.links().of_topic(saved.topic_id);
        let is_after_promotion =
            then.is_some_and(|it| it.is_promoted() && it.first_own_epoch == origin.first_own_epoch);
        if !has_copy || (!is_after_promotion && !image.has_backup_history()) {
            saved.copied = None;
            saved.bare.clear();
        }
        saved
    }

    /// The end of the records in `part` that no drill has written or aborted. The source may have committed the transactions
    /// that a promotion has aborted.
    pub(super) fn end_before_drills(&self, (topic, partition): PartitionKey, part: &Part) -> Offset {
        let mut end = part.end;
        for tail in self.dropped(topic) {
            let start = tail.start_of(partition);
            if tail.epochs.contains(&part.last_epoch) {
                end = end.min(start);
            } else if start < part.end {
                // It was uploaded after the rewind.
                continue;
            }
            let across = part.aborted().iter().filter(|it| it.first_offset < start && start <= it.last_offset);
            end = across.map(|it| it.first_offset).fold(end, Ord::min);
        }
        end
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
        let lineage = Lineage { shared_sweeps: vec![9..2_010, 2_019..2_030], ..Lineage::of(&MetadataImage::default()) };
        let origins = [8, 9, 20, 1_010, 2_010, 2_020, 2_021, 2_030].map(|sweep| lineage.origin(sweep));
        assert_eq!(origins, [Own, AfterBranch, AfterBranch, Foreign, Own, AtBranch, AfterBranch, Own]);
    }

    #[test]
    fn the_objects_of_a_later_restore_are_no_part_of_a_backup() {
        let lineage = Lineage::up_to(HeadName { generation: 1, number: 1, cut_ms: 1 }, &MetadataImage::default());
        assert_eq!([5, RESTORE_SWEEP_MARGIN].map(|sweep| lineage.origin(sweep)), [Own, Foreign]);
    }
}
