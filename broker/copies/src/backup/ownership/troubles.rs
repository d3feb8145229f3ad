//! The words for a bucket that is not the cluster's.

use weir_private::troubles::{Facts, Severity, Trouble};

use super::{BucketRelation, Found};
use crate::backup::time;

const STOPPED: &str = "This cluster makes no backup, and uploads and deletes no object.";

/// The trouble of a verdict that stops the cluster's writes.
pub(in crate::backup) fn of(verdict: BucketRelation, found: Found, cluster_id: &str) -> Trouble {
    let newest = found.head.map_or_else(|| "none".to_owned(), |head| time(head.cut_ms));
    let (what, effect, next) = match verdict {
        BucketRelation::Occupied => (
            format!("The bucket holds the data of an earlier cluster with the id {cluster_id}"),
            "Its disks fill up.",
            "to keep this cluster, give it another prefix in bucket.url. To bring the earlier one back instead, start all nodes \
             with --restore on new, empty directories: that cluster has none of this one's records",
        ),
        BucketRelation::TakenOver => (
            "Another cluster has taken the bucket over, by a restore or a reclaim".to_owned(),
            "Its disks fill up, and its old records may be deleted from the bucket. Its writes since the other \
             cluster's backup, and its topics without a copy, exist only here.",
            "if the takeover was a mistake, stop that cluster and run `weir backup reclaim` here. Otherwise move the clients \
             there, and copy out the records that only this cluster has before you delete it",
        ),
        BucketRelation::Diverged => (
            format!("The bucket has a backup of {newest} that this cluster does not know"),
            "Either its metadata has been rolled back, as after a disk snapshot or recover-quorum, and it may lack \
             records and topics that the backup has; or a copy of it runs on the same bucket.",
            "if this is a copy, stop it. Otherwise `weir backup reclaim` keeps all that this cluster has, and names what only \
             the backup has, which can then be copied in. A start with --restore on new, empty directories gives only the \
             backup: it lacks the topics without a copy and all later writes, so keep the old directories",
        ),
        BucketRelation::CopiedDisk => (
            "This cluster has started from a copy of a disk, and the bucket may still be the original's".to_owned(),
            "Its writes exist only here.",
            "if this cluster replaces the original, run `weir backup reclaim`. If it is a clone, remove its bucket.url, or \
             use `weir serve --restore --read-only` instead",
        ),
        BucketRelation::Own | BucketRelation::Unmarked | BucketRelation::Empty | BucketRelation::Behind => (
            format!("At this broker the bucket lacks the objects of this cluster (its newest backup there: {newest})"),
            "This broker keeps all its segments, and may be unable to read records that have left the disks.",
            "check bucket.url and bucket.endpoint, and that all brokers have the same volume mounted there. If this is the \
             right bucket, and it is new or has lost objects, run `weir backup reclaim`",
        ),
    };
    Trouble {
        facts: Facts::default(),
        severity: Severity::Problem,
        what,
        effect: format!("{STOPPED} {effect}"),
        next: next.to_owned(),
    }
}

/// The note of a read-only restore.
pub(super) fn read_only() -> Trouble {
    Trouble {
        facts: Facts::default(),
        severity: Severity::Note,
        what: "This cluster is a read-only restore".to_owned(),
        effect: format!("{STOPPED} It reads the objects of another cluster, which deletes them in time."),
        next: "use it for a drill or to copy records out, and then delete it".to_owned(),
    }
}
