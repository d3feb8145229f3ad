//! The rule for a cut: whether the ends that the brokers have reported belong to one moment of the cluster. Pure.
//!
//! The image after the cut is at least as new as that of every broker. If it shows the leader epochs in which the ends were
//! noted, no marker and no consumer has reached another leader of these partitions.

use ahash::AHashMap;
use weir_controller::image::{MetadataImage, Topic};
use weir_controller::record::{BucketStateRecord, RestoreStage};
use weir_coordinator::TRANSACTION_STATE;
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset};

use super::head::Saved;
use super::steps::{Kind, Report};

/// Checks that an image with this `state` is the whole of the cluster of `generation`. The sweep judges by it, so one from
/// before the end of a restore would have every object deleted.
pub(super) fn check_whole(state: BucketStateRecord, generation: u64) -> Result<(), String> {
    if state.restore == RestoreStage::None && state.generation == generation {
        return Ok(());
    }
    Err("the cluster is being restored, or has only just taken its generation".to_owned())
}

/// Fails if a partition that a backup needs has no leader.
pub(super) fn check_leaders(image: &MetadataImage, kind_of: impl Fn(&Topic) -> Kind) -> Result<(), String> {
    for topic in image.topics() {
        if let Some((index, _)) = topic.partitions().find(|(_, partition)| !partition.has_leader())
            && (kind_of(topic) != Kind::Unsaved || *topic.name == *TRANSACTION_STATE.name)
        {
            return Err(format!("{}-{index} has no leader", topic.name));
        }
    }
    Ok(())
}

/// Checks the reports of a cut between the images `before` and `after`. Returns the partitions that need no copies.
pub(super) fn check(
    before: &MetadataImage,
    after: &MetadataImage,
    reports: &[(BrokerId, Report)],
    kind_of: impl Fn(&Topic) -> Kind,
) -> Result<Vec<Saved>, String> {
    let ends = reports.iter().flat_map(|(_, report)| &report.ends);
    let ends: AHashMap<_, _> = ends.map(|end| ((end.key, end.leader_epoch), end)).collect();
    let mut empty = Vec::new();
    for topic in after.topics() {
        let kind = kind_of(topic);
        for (index, partition) in topic.partitions() {
            let (key, epoch) = ((topic.id, index), partition.leader_epoch);
            let report = reports.iter().find(|(broker, _)| *broker == partition.leader).map(|(_, report)| report);
            let is_new = before.partition(topic.id, index).is_none();
            let is_sound = match ends.get(&(key, epoch)) {
                _ if *topic.name == *TRANSACTION_STATE.name => {
                    report.is_some_and(|report| report.shards.contains(&(index, epoch)))
                }
                Some(end) => {
                    empty.extend((end.kind == Kind::Unsaved).then(|| Saved::empty(key, end.offset)));
                    (end.kind == Kind::Tiered) == (kind == Kind::Tiered)
                }
                // Its first leader had not opened it yet.
                None if is_new && epoch == LeaderEpoch(0) && report.is_some() => {
                    empty.push(Saved::empty(key, Offset(0)));
                    true
                }
                // A partition whose records are not saved may be away for long. Its end stays unknown.
                None => kind == Kind::Unsaved && !partition.has_leader(),
            };
            if !is_sound {
                return Err(format!(
                    "{}-{index} has changed its leader, or its leader does not serve it yet",
                    topic.name
                ));
            }
        }
    }
    Ok(empty)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::head::tests::add_topic;
    use crate::backup::steps::End;

    /// The leader of a partition, and its epoch.
    type Led = Option<(i32, i32)>;

    /// Judges a topic of one partition, of which broker 1 reports the end 5 in the epoch `reported`. Returns the ends of
    /// the partitions that need no copies.
    fn judge(name: &str, kind: Kind, before: Led, after: Led, reported: Option<i32>) -> Option<Vec<i64>> {
        let [before, after] = [before, after].map(|led| {
            let mut image = MetadataImage::default();
            if let Some((leader, epoch)) = led {
                add_topic(&mut image, name, leader, epoch);
            }
            image
        });
        let (key, mut report) = (add_topic(&mut MetadataImage::default(), name, 1, 0), Report::default());
        if let Some(leader_epoch) = reported.map(LeaderEpoch) {
            report.shards.push((key.1, leader_epoch));
            report.ends.push(End { key, leader_epoch, offset: Offset(5), kind });
        }
        let empty = check(&before, &after, &[(BrokerId(1), report)], |_| kind).ok()?;
        Some(empty.iter().map(|saved| saved.end.get()).collect())
    }

    #[test]
    fn a_saved_partition_needs_its_end_in_the_epoch_that_holds_after_the_cut() {
        let judge = |after, reported| judge("t", Kind::Whole, Some((1, 3)), Some(after), reported);
        assert_eq!(judge((1, 3), Some(3)), Some(vec![]));
        assert_eq!([judge((2, 4), Some(3)), judge((1, 5), Some(3)), judge((1, 3), None)], [None, None, None]);
    }

    #[test]
    fn a_coordinator_that_did_not_hold_its_markers_fails_the_cut() {
        let judge = |before, after, held| judge(TRANSACTION_STATE.name, Kind::Unsaved, before, Some(after), held);
        assert_eq!(judge(Some((1, 3)), (1, 3), Some(3)), Some(vec![]));
        assert_eq!(judge(Some((1, 3)), (2, 4), Some(3)), None, "it failed over");
        assert_eq!(judge(Some((1, 3)), (1, 5), Some(3)), None, "it came back");
        assert_eq!(judge(Some((-1, 3)), (-1, 3), None), None, "it may have died between two markers");
        assert_eq!(judge(None, (1, 0), None), None, "it began during the hold");
    }

    #[test]
    fn a_partition_that_was_created_meanwhile_is_empty_if_its_first_leader_took_part() {
        let judge = |after| judge("t", Kind::Tiered, None, Some(after), None);
        assert_eq!([judge((1, 0)), judge((2, 0)), judge((1, 1))], [Some(vec![0]), None, None]);
    }

    #[test]
    fn a_partition_without_saved_records_stops_no_backup_by_being_away() {
        let judge = |before, after, reported| judge("t", Kind::Unsaved, Some(before), Some(after), reported);
        assert_eq!(judge((1, 3), (1, 3), Some(3)), Some(vec![5]));
        assert_eq!(judge((-1, 3), (-1, 3), None), Some(vec![]));
        assert_eq!(judge((1, 3), (2, 4), Some(3)), None, "the next attempt learns its end");

        let mut image = MetadataImage::default();
        add_topic(&mut image, "t", -1, 3);
        assert_eq!(check_leaders(&image, |_| Kind::Unsaved), Ok(()));
        assert_eq!(check_leaders(&image, |_| Kind::Tiered), Err("t-0 has no leader".to_owned()));
    }

    #[test]
    fn no_backup_is_made_of_a_cluster_that_is_half_restored() {
        let state = |generation, restore| BucketStateRecord { sweep: 0, generation, restore };
        assert!(check_whole(state(7, RestoreStage::None), 7).is_ok());
        for half in
            [state(0, RestoreStage::None), state(7, RestoreStage::Begun), state(7, RestoreStage::Chosen { cut_ms: 1 })]
        {
            assert!(check_whole(half, 7).is_err());
        }
    }
}
