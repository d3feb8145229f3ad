//! Whether a bucket is a cluster's own, by the newest marker and head in it. Pure.

use weir_controller::decide::Lineage;
use weir_controller::record::BackupId;

use crate::backup::generation::{is_beside, ordinal};

/// The newest objects of a listing.
#[derive(Clone, Copy, Debug)]
pub(in crate::backup) struct Found {
    pub(in crate::backup) marker: Option<u64>,
    pub(in crate::backup) head: Option<BackupId>,
}

impl Found {
    /// The highest generation that has left an object.
    pub(in crate::backup) fn generation(self) -> Option<u64> {
        self.marker.max(self.head.map(|head| head.generation))
    }
}

/// The relation between a cluster and a bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::backup) enum BucketRelation {
    /// The newest marker and head are the cluster's.
    Own,
    /// The same, but the marker is lost or was never written.
    Unmarked,
    /// The bucket has no head, and no marker but those of generations that the cluster gave up before its first backup.
    Empty,
    /// It lacks a backup or a generation that the cluster has made: it is not shared, or it is an older copy.
    Behind,
    /// It holds an earlier cluster with this id, and this one has never written to it.
    Occupied,
    /// A restore or a reclaim has given it to another cluster.
    TakenOver,
    /// Its newest backup is of this generation, and these metadata do not know it: they have gone back in time, or a copy of the
    /// cluster runs too.
    Diverged,
    /// The cluster has started from a copy of a disk since the newest backup. The original may only be stopped.
    CopiedDisk,
}

/// Judges a listing. `seen` is [`weir_controller::record::BackupsRecord::seen`] from before the listing, and `lineage` is from
/// after it. So neither a backup that began meanwhile nor one that ended meanwhile counts against the bucket.
pub(super) fn judge(found: Found, seen: Option<BackupId>, lineage: &Lineage) -> BucketRelation {
    let Lineage { generation: own, backups } = lineage;
    let Some(generation) = found.generation() else { return BucketRelation::Empty };
    if *own == 0 {
        return BucketRelation::Occupied;
    }
    if ordinal(generation) > ordinal(*own) || (ordinal(generation) == ordinal(*own) && generation > *own) {
        return BucketRelation::TakenOver;
    }
    if generation != *own {
        if found.head.is_none() && backups.knows_none() && is_beside(generation, *own) {
            return BucketRelation::Empty;
        }
        // A reclaim was interrupted between the controller and the marker.
        let is_reclaimed = backups.announced.is_empty() && backups.seen.is_some() && backups.seen == found.head;
        return if is_reclaimed { BucketRelation::Unmarked } else { BucketRelation::Behind };
    }
    if found.head < seen {
        return BucketRelation::Behind;
    }
    // A former cluster may complete one more backup after a restore, and then stops.
    if found.head.is_some_and(|head| head.generation == *own && !backups.knows_none() && !backups.knows(head)) {
        return BucketRelation::Diverged;
    }
    if found.marker == Some(*own) { BucketRelation::Own } else { BucketRelation::Unmarked }
}

#[cfg(test)]
mod tests {
    use weir_controller::record::BackupsRecord;

    use super::BucketRelation::*;
    use super::*;
    use crate::backup::generation::beside;

    const FIRST: u64 = (1 << 32) + 7;
    const SECOND: u64 = 2 << 32;

    fn id(generation: u64, number: u32) -> BackupId {
        BackupId { generation, number, cut_ms: number.into() }
    }

    /// The verdict of a cluster that has seen its backup 4, and announced 5.
    fn verdict(marker: Option<u64>, head: Option<BackupId>) -> BucketRelation {
        let seen = Some(id(FIRST, 4));
        let backups = BackupsRecord { seen, announced: vec![id(FIRST, 5)], ..Default::default() };
        judge(Found { marker, head }, seen, &Lineage { generation: FIRST, backups })
    }

    #[test]
    fn only_a_head_that_the_metadata_know_is_the_clusters_own() {
        let heads = [3, 4, 5, 6].map(|number| verdict(Some(FIRST), Some(id(FIRST, number))));
        assert_eq!(heads, [Behind, Own, Own, Diverged]);
        assert_eq!(verdict(Some(FIRST), Some(BackupId { cut_ms: 9, ..id(FIRST, 5) })), Diverged, "that of a clone");
        assert_eq!(verdict(Some(FIRST), None), Behind);
    }

    #[test]
    fn a_head_stands_for_a_lost_marker() {
        assert_eq!(verdict(None, Some(id(FIRST, 5))), Unmarked);
        assert_eq!(verdict(Some(FIRST), Some(id(SECOND, 6))), TakenOver);
        assert_eq!(verdict(None, None), Empty);
    }

    #[test]
    fn another_generation_is_never_the_clusters_own() {
        assert_eq!(
            [SECOND, FIRST + 1, FIRST - 1].map(|marker| verdict(Some(marker), None)),
            [TakenOver, TakenOver, Behind]
        );
        let new = Lineage { generation: 0, backups: BackupsRecord::default() };
        assert_eq!(judge(Found { marker: Some(FIRST), head: None }, None, &new), Occupied);
    }

    #[test]
    fn the_late_marker_of_an_earlier_attempt_leaves_a_bucket_empty() {
        let lineage = Lineage { generation: beside(beside(FIRST)), backups: BackupsRecord::default() };
        let verdict = |marker, head| judge(Found { marker: Some(marker), head }, None, &lineage);
        assert_eq!([FIRST, beside(FIRST), lineage.generation].map(|it| verdict(it, None)), [Empty, Empty, Own]);
        assert_eq!(verdict(FIRST, Some(id(FIRST, 1))), Behind, "that generation has made a backup");
        for generation in [FIRST + 1_000_000, SECOND] {
            let other = Lineage { generation, backups: BackupsRecord::default() };
            assert_eq!(judge(Found { marker: Some(FIRST), head: None }, None, &other), Behind, "another cluster");
        }
    }

    #[test]
    fn a_restored_or_reclaiming_cluster_accepts_the_heads_of_the_former_one() {
        let head = Some(id(FIRST, 9));
        let lineage = |seen| Lineage { generation: SECOND, backups: BackupsRecord { seen, ..Default::default() } };
        assert_eq!(judge(Found { marker: Some(SECOND), head }, None, &lineage(None)), Own);
        assert_eq!(judge(Found { marker: Some(FIRST), head }, head, &lineage(head)), Unmarked);
        assert_eq!(
            judge(Found { marker: Some(FIRST), head }, None, &lineage(None)),
            Behind,
            "a copy from before the restore"
        );
    }
}
