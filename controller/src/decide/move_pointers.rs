//! MovePointers (Weir's own): a leader commits an upload, or raises the start of a tiered log. AdvanceSweep: ends the
//! time in which older objects can be committed.
//!
//! A move is fenced by the leader epoch. So the pointer that a new leader finds at its election is changed by no other
//! broker, and the store needs no conditional write.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use weir_protocol::bucket::Extent;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId};

use super::{ApiError, Context, Decision};
use crate::image::{BUCKET_VERSION_FEATURE, BUCKET_VERSION_WITH_HISTORY, MetadataImage};
use crate::record::{BucketPointer, BucketPointerRecord, BucketStateRecord, LinkStage, PointerEnd, PointerStart};

/// The most moves in one request.
pub const MAX_POINTER_MOVES: usize = 1_000;

/// Moves the pointers of partitions that a broker leads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovePointersRequest {
    /// The leader.
    pub broker: BrokerId,
    /// One for each partition.
    pub moves: Vec<PointerMove>,
}

/// The change of one pointer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PointerMove {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// The epoch in which the broker leads it.
    pub leader_epoch: LeaderEpoch,
    /// The change.
    pub change: PointerChange,
}

/// The ways in which a pointer moves. Uploads and trims commute, so neither has to wait for the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PointerChange {
    /// Records were uploaded.
    Upload(Upload),
    /// The log starts later. A start beyond the end takes the end along.
    Trim(PointerStart),
    /// Another manifest lists the same records, or more. Any broker may ask for this, whatever the leader epoch.
    Replace {
        /// The pointer that the manifest was made from. If it has moved since, the change is rejected.
        before: Option<BucketPointer>,
        /// The new pointer. Its end is not lower, and no new object has a lower sweep number than its manifest.
        after: BucketPointer,
    },
    /// The leader of a copy drops the records of a failover drill.
    CutBack {
        /// As in `Replace`.
        before: BucketPointer,
        /// The new pointer.
        after: BucketPointer,
    },
}

/// Parts and a manifest that are in the bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upload {
    /// The manifest that the pointer named when the upload began.
    pub previous: Option<Extent>,
    /// The first offset of the new parts. It must be the pointer's end: only a trim moves the start past a gap.
    pub from: Offset,
    /// The leader epoch of its record.
    pub from_epoch: LeaderEpoch,
    /// The offset after the new parts.
    pub end: Offset,
    /// The leader epoch of the last record.
    pub end_epoch: LeaderEpoch,
    /// The size of the new parts.
    pub bytes: u64,
    /// See [`PointerEnd::newest_ms`].
    pub newest_ms: i64,
    /// The new manifest. No object of the upload has a lower sweep number.
    pub manifest: Extent,
}

/// The outcome of each move, in their order.
pub type MovePointersResponse = Vec<Result<(), ApiError>>;

/// Raises the sweep number.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdvanceSweepRequest {
    /// The number that the broker knows. If it has risen meanwhile, nothing changes.
    pub from: u32,
}

/// An error if the cluster has no bucket.
pub type AdvanceSweepResponse = Result<(), ApiError>;

pub(super) fn decide(
    image: &MetadataImage,
    request: &MovePointersRequest,
    _context: &mut Context<'_>,
) -> Decision<MovePointersResponse> {
    let (mut records, mut seen) = (Vec::new(), BTreeSet::new());
    let outcomes = request.moves.iter().map(|asked| {
        let (topic_id, partition) = (asked.topic_id, asked.partition);
        if seen.len() >= MAX_POINTER_MOVES || !seen.insert((topic_id, partition)) {
            return Err(ApiError::new(ErrorCode::InvalidRequest, "Too many moves, or two for one partition."));
        }
        check_leader(image, request.broker, asked)?;
        let before = image.bucket().pointer(topic_id, partition);
        let pointer = asked.change.apply(before, image.bucket().state())?;
        asked.change.assert_allows(before, &pointer, image.bucket().state());
        if before != Some(&pointer) {
            records.push(BucketPointerRecord { topic_id, partition, pointer: Some(pointer) }.into());
        }
        Ok(())
    });
    let response = outcomes.collect();
    Decision { records, response }
}

pub(super) fn advance_sweep(
    image: &MetadataImage,
    request: &AdvanceSweepRequest,
    _context: &mut Context<'_>,
) -> Decision<AdvanceSweepResponse> {
    let (state, response) = (image.bucket().state(), check_feature(image));
    if response.is_err() || state.sweep != request.from {
        return Decision::unchanged(response);
    }
    Decision { records: vec![BucketStateRecord { sweep: state.sweep.saturating_add(1), ..state }.into()], response }
}

fn check_feature(image: &MetadataImage) -> Result<(), ApiError> {
    if image.feature_level(BUCKET_VERSION_FEATURE) >= 1 {
        return Ok(());
    }
    Err(ApiError::new(ErrorCode::UnsupportedVersion, format!("The feature {BUCKET_VERSION_FEATURE} is not finalized.")))
}

fn check_leader(image: &MetadataImage, broker: BrokerId, asked: &PointerMove) -> Result<(), ApiError> {
    check_feature(image)?;
    // The objects of a hidden topic are rewritten like any other.
    if matches!(asked.change, PointerChange::Replace { before: Some(_), .. })
        && image.undo().hides_topic(asked.topic_id)
    {
        return Ok(());
    }
    let topic = image.topic(asked.topic_id);
    let Some((topic, partition)) = topic.and_then(|topic| Some((topic, topic.partition(asked.partition)?))) else {
        return Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, "The partition does not exist."));
    };
    if matches!(asked.change, PointerChange::Replace { .. }) {
        if !image.has_backup_history() {
            let message = format!("The feature {BUCKET_VERSION_FEATURE} is below {BUCKET_VERSION_WITH_HISTORY}.");
            return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
        }
    } else if (partition.leader, partition.leader_epoch) != (broker, asked.leader_epoch) {
        return Err(ApiError::new(ErrorCode::NotLeaderOrFollower, "The partition has another leader epoch."));
    }
    let is_rewound =
        image.links().of_topic(topic.id).is_some_and(|it| it.drill.is_some() && it.stage == LinkStage::Copying);
    if matches!(asked.change, PointerChange::CutBack { .. }) && !is_rewound {
        return Err(stale("The topic is no copy that follows a drill."));
    }
    // A restored partition that is not tiered has a pointer until its replicas have downloaded it.
    let is_restored = matches!(asked.change, PointerChange::Replace { before: Some(_), .. });
    if image.is_tiered(&topic.name) || is_restored { Ok(()) } else { Err(stale("The topic is not tiered.")) }
}

fn stale(reason: &str) -> ApiError {
    ApiError::new(ErrorCode::InvalidUpdateVersion, reason)
}

impl PointerChange {
    /// The pointer after this change.
    pub fn apply(&self, before: Option<&BucketPointer>, state: BucketStateRecord) -> Result<BucketPointer, ApiError> {
        match self {
            Self::Upload(upload) => uploaded(before, upload, state),
            Self::Trim(start) => Ok(trimmed(before, *start)),
            Self::Replace { before: expected, after } => {
                let is_current =
                    before == expected.as_ref() && before.is_none_or(|it| it.end.offset <= after.end.offset);
                swapped(is_current, after, state)
            }
            Self::CutBack { before: expected, after } => swapped(before == Some(expected), after, state),
        }
    }

    /// Asserts the rules on which replicas and the sweep rely when they delete.
    fn assert_allows(&self, before: Option<&BucketPointer>, after: &BucketPointer, state: BucketStateRecord) {
        let is_same_manifest = after.end.manifest == before.and_then(|before| before.end.manifest);
        assert!(
            is_same_manifest || after.end.manifest.is_none_or(|at| state.accepts(at.object.sweep)),
            "a pointer would name an object that the sweep may have deleted"
        );
        let Some(before) = before else { return };
        assert!(
            matches!(self, Self::CutBack { .. }) || after.end.offset >= before.end.offset,
            "a pointer would drop records that have left the disks"
        );
        debug_assert!(
            !matches!(self, Self::Trim(_)) || after.start.offset >= before.start.offset,
            "a trim moves the log start back"
        );
    }
}

fn swapped(is_current: bool, after: &BucketPointer, state: BucketStateRecord) -> Result<BucketPointer, ApiError> {
    if !is_current {
        return Err(stale("The pointer has moved since its manifest was read."));
    }
    if after.end.manifest.is_some_and(|at| !state.accepts(at.object.sweep)) {
        return Err(stale("The change took longer than bucket.sweep.interval.ms, so its objects may be gone."));
    }
    Ok(*after)
}

fn uploaded(
    before: Option<&BucketPointer>,
    upload: &Upload,
    state: BucketStateRecord,
) -> Result<BucketPointer, ApiError> {
    if !state.accepts(upload.manifest.object.sweep) {
        return Err(stale("The upload took longer than bucket.sweep.interval.ms, so its objects may be gone."));
    }
    let continues = before.is_none_or(|before| before.end.offset == upload.from);
    if before.and_then(|before| before.end.manifest) != upload.previous || !continues || upload.end <= upload.from {
        return Err(stale("The pointer has moved since the upload began."));
    }
    let bytes = before.map_or(0, |before| before.end.bytes);
    let start = match before {
        Some(before) if !before.is_empty() => before.start,
        _ => PointerStart { offset: upload.from, epoch: upload.from_epoch, bytes, oldest_ms: PointerStart::UNKNOWN_MS },
    };
    let end = PointerEnd {
        offset: upload.end,
        epoch: upload.end_epoch,
        bytes: bytes.saturating_add(upload.bytes),
        newest_ms: upload.newest_ms,
        manifest: Some(upload.manifest),
    };
    Ok(BucketPointer { start, end })
}

fn trimmed(before: Option<&BucketPointer>, start: PointerStart) -> BucketPointer {
    match before {
        Some(before) if start.offset < before.start.offset => *before,
        Some(&BucketPointer { start: earlier, end }) if start.offset <= end.offset => {
            let bytes = if start.offset == end.offset { end.bytes } else { start.bytes.max(earlier.bytes) };
            BucketPointer { start: PointerStart { bytes, ..start }, end }
        }
        _ => {
            let (offset, bytes) = (start.offset, before.map_or(0, |before| before.end.bytes));
            let end = PointerEnd { offset, epoch: LeaderEpoch::NONE, bytes, newest_ms: i64::MIN, manifest: None };
            BucketPointer { start: PointerStart { bytes, ..start }, end }
        }
    }
}
