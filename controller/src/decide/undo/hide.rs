//! Raises the starts that clients see, and lowers them again.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};
use weir_private::undo::ChangeId;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId};

use super::{Stamp, find, refused};
use crate::decide::ApiError;
use crate::image::MetadataImage;
use crate::record::{Loss, MetadataRecord, UndoableChange, VisibleStart, VisibleStartRecord};

/// One DeleteRecords reaches each leader as a request of its own. Those that a client sends within this time are one change.
const SAME_TRIM_MS: u64 = 10_000;

/// A leader's request to hide the first records of its partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewStart {
    /// The partition.
    pub partition: PartitionIndex,
    /// The epoch in which the broker leads it.
    pub leader_epoch: LeaderEpoch,
    /// The offsets from the present visible start to the new one. They are committed.
    pub offsets: Range<Offset>,
}

pub(super) fn decide(
    image: &MetadataImage,
    stamp: &Stamp,
    topic_id: TopicId,
    part_of: Option<ChangeId>,
    starts: &[NewStart],
) -> Result<Vec<MetadataRecord>, ApiError> {
    let cause = part_of.map(|id| find(image, id)).transpose()?;
    let mut records = Vec::new();
    let mut hidden = BTreeMap::new();
    for &NewStart { partition, leader_epoch, ref offsets } in starts {
        let registration = image.partition(topic_id, partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        if registration.leader_epoch != leader_epoch {
            return Err(ErrorCode::NotLeaderOrFollower.into());
        }
        // The leader may not know its own last request yet.
        let own = image.undo().visible_start(topic_id, partition).filter(|start| start.epoch == leader_epoch);
        let from = own.map_or(offsets.start, |start| start.offset.max(offsets.start));
        if from < offsets.end && hidden.insert(partition, from..offsets.end).is_none() {
            let start = VisibleStart { offset: offsets.end, epoch: leader_epoch };
            records.push(VisibleStartRecord { topic_id, partition, start }.into());
        }
    }
    if hidden.is_empty() {
        return Ok(records);
    }

    let is_same_trim = |change: &UndoableChange| {
        change.by == stamp.by
            && change.at_ms.abs_diff(stamp.at_ms) <= SAME_TRIM_MS
            && hidden.keys().all(|partition| change.hidden_in(*partition).is_none())
    };
    let earlier = image.undo().of_topic(topic_id).rfind(|it| matches!(it.loss, Loss::Records { .. }));
    let continued = earlier.filter(|it| it.part_of() == part_of && (part_of.is_some() || is_same_trim(it)));
    let mut change = continued.map(|it| UndoableChange::clone(it)).unwrap_or_else(|| {
        let loss = Loss::Records { topic_id, ranges: BTreeMap::new(), removed: 0, part_of };
        let change = stamp.on(image.undo().next_id(), loss, Vec::new());
        UndoableChange { until_ms: cause.map_or(change.until_ms, |cause| cause.until_ms), ..change }
    });
    if let Loss::Records { ranges, .. } = &mut change.loss {
        for (partition, Range { start, end }) in hidden {
            let start = ranges.get(&partition).map_or(start, |earlier| earlier.start.min(start));
            ranges.insert(partition, start..end);
        }
    }
    records.push(change.into());
    Ok(records)
}

/// Takes the records below these stored starts out of their changes. All replicas take over the start of the one that leads, so
/// an undo must not show a record that any of them lacks.
pub(super) fn give_up(image: &MetadataImage, starts: &[(TopicId, PartitionIndex, Offset)]) -> Vec<MetadataRecord> {
    let mut changed = BTreeMap::new();
    for &(topic_id, partition, stored) in starts {
        for change in image.undo().of_topic(topic_id) {
            if change.hidden_in(partition).is_some_and(|hidden| hidden.start < stored.min(hidden.end))
                && let Loss::Records { ranges, removed, .. } =
                    &mut changed.entry(change.id).or_insert_with(|| UndoableChange::clone(change)).loss
                && let Some(hidden) = ranges.get_mut(&partition)
            {
                let start = stored.clamp(hidden.start, hidden.end);
                *removed += (start - hidden.start).cast_unsigned();
                hidden.start = start;
            }
        }
    }
    changed.into_values().map(MetadataRecord::from).collect()
}

/// The other changes that hide records in a partition of `change`.
fn in_same_partitions<'a>(
    image: &'a MetadataImage,
    change: &'a UndoableChange,
) -> impl Iterator<Item = &'a UndoableChange> {
    let overlaps = |other: &&UndoableChange| {
        let Loss::Records { ranges, .. } = &other.loss else { return false };
        other.id != change.id && ranges.keys().any(|partition| change.hidden_in(*partition).is_some())
    };
    change.topic_id().into_iter().flat_map(|id| image.undo().of_topic(id)).map(|other| &**other).filter(overlaps)
}

/// The changes that hide records in front of those of `change`. A log is removed from its front, so they go first.
pub(super) fn in_front_of<'a>(image: &'a MetadataImage, change: &'a UndoableChange) -> impl Iterator<Item = ChangeId> {
    in_same_partitions(image, change).map(|other| other.id).filter(|id| *id < change.id)
}

/// The records that show the records of `change` again. Its parts come the newest first.
pub(super) fn revert(image: &MetadataImage, change: &UndoableChange) -> Result<Vec<MetadataRecord>, ApiError> {
    let Loss::Records { topic_id, ref ranges, part_of, .. } = change.loss else { return Ok(Vec::new()) };
    // Records that an earlier change has hidden since then expire again after the undo.
    let cause = part_of.unwrap_or(change.id);
    let is_other = |other: &&UndoableChange| image.keeps_topic(topic_id) && other.part_of().unwrap_or(other.id) > cause;
    if let Some(later) = in_same_partitions(image, change).filter(is_other).filter(|it| it.id > change.id).last() {
        let id = later.part_of().unwrap_or(later.id);
        return Err(refused(format!(
            "Change {id} has deleted later records of the same partitions. Undo that one first."
        )));
    }
    let lowered = ranges.iter().filter(|(_, hidden)| !hidden.is_empty()).filter_map(|(&partition, hidden)| {
        let present = image.undo().visible_start(topic_id, partition)?;
        let start = VisibleStart { offset: hidden.start.min(present.offset), ..present };
        Some(VisibleStartRecord { topic_id, partition, start }.into())
    });
    Ok(lowered.collect())
}
