//! Undo (Weir's own): a change that deletes takes effect for clients at once, and for the bytes a day later.
//!
//! ```text
//!                     ┌── Revert ──► undone
//! can be undone ──────┤
//!                     └── Expire, Purge ──► final: brokers remove what was hidden
//! ```
//!
//! | file | owns |
//! |---|---|
//! | `losses` | finds the deletions among the records of any request, so that no request needs to know of undo |
//! | `hide` | the starts that clients see after a trim or under a shortened retention |
//! | `revert` | takes a change back |
//! | `transactions` | the outcomes of the transactions that were open in a deleted topic |
//!
//! Invariant: the hidden records before the first offset that a change hides are the only ones that brokers may remove because of it.

mod hide;
mod losses;
mod revert;
mod transactions;

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_private::undo::{Actor, ChangeId, Placement};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId};

use super::{ApiError, Context, ControllerRequest, ControllerResponse, Decision, Request};
use crate::image::{MetadataImage, UNDO_VERSION_FEATURE};
use crate::record::{
    Loss, MetadataRecord, StaticRetentionRecord, UndoRecord, UndoableChange, VisibleStart, VisibleStartRecord,
};
use crate::retention::Retention;

pub use hide::NewStart;

/// The client and the time of a change, as the broker that was asked knows them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamp {
    /// The client.
    pub by: Actor,
    /// The present time.
    pub at_ms: i64,
    /// The time at which the change becomes final.
    pub until_ms: i64,
}

impl Stamp {
    fn on(&self, id: ChangeId, loss: Loss, former: Vec<MetadataRecord>) -> UndoableChange {
        UndoableChange { id, by: self.by.clone(), at_ms: self.at_ms, until_ms: self.until_ms, loss, former }
    }
}

/// A request whose deletions can be undone. Its answer is that of the request inside.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StampedRequest {
    /// The client and the time.
    pub stamp: Stamp,
    /// The request.
    pub request: Box<ControllerRequest>,
}

/// A request with its stamp. Without one, its deletions are final.
#[derive(Clone, Debug)]
pub struct Undoable<R>(pub Option<Stamp>, pub R);

impl<R: Request> From<Undoable<R>> for ControllerRequest {
    fn from(Undoable(stamp, request): Undoable<R>) -> Self {
        match stamp {
            Some(stamp) => Self::Stamped(StampedRequest { stamp, request: Box::new(request.into()) }),
            None => request.into(),
        }
    }
}

impl<R: Request> Request for Undoable<R> {
    type Answer = R::Answer;

    fn answer(response: ControllerResponse) -> Option<R::Answer> {
        R::answer(response)
    }
}

/// A step in the life of changes that can be undone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UndoRequest {
    /// Raises the starts that clients see.
    Hide {
        /// The client and the time.
        stamp: Stamp,
        /// The topic.
        topic_id: TopicId,
        /// The change by which the records have expired. `None` for a trim.
        part_of: Option<ChangeId>,
        /// One for each partition.
        starts: Vec<NewStart>,
    },
    /// Lowers a visible start, because the log has lost its end and has new records from an earlier offset.
    Continued {
        /// The topic.
        topic_id: TopicId,
        /// The partition.
        partition: PartitionIndex,
        /// The epoch in which the broker leads it.
        epoch: LeaderEpoch,
        /// The offset of the first new record.
        offset: Offset,
    },
    /// Notes the stored starts of replicas that have removed hidden records. No undo shows those again.
    GivenUp(Vec<(TopicId, PartitionIndex, Offset)>),
    /// Notes a loss of offsets or of time, or the outcome of a transaction. No record of the metadata shows these.
    Note(Stamp, Loss),
    /// Notes the retention that a broker was started with, or that it has left.
    Started(BrokerId, Option<Retention>),
    /// Takes a change back.
    Revert(ChangeId, Placement),
    /// Makes a change final before its time, and the earlier ones that hide records in front of its own.
    Purge(ChangeId),
    /// Makes all trims of a topic final, and what has expired in it so far.
    PurgeRecords(TopicId),
    /// Makes the changes final that are due at this time.
    Expire(i64),
}

/// An error if nothing was changed.
pub type UndoResponse = Result<(), ApiError>;

/// The most changes that one request makes final.
const MAX_EXPIRED: usize = 10_000;

pub(super) fn decide_stamped(image: &MetadataImage, stamped: &StampedRequest, context: &mut Context<'_>) -> Decision {
    let mut decision = super::decide(image, &stamped.request, context);
    if image.has_undo() {
        decision.records = losses::with_changes(image, decision.records, &stamped.stamp);
    }
    decision
}

pub(super) fn decide(
    image: &MetadataImage,
    request: &UndoRequest,
    context: &mut Context<'_>,
) -> Decision<UndoResponse> {
    match records(image, request, context) {
        Ok(records) => Decision { records, response: Ok(()) },
        Err(error) => Decision::unchanged(Err(error)),
    }
}

fn records(
    image: &MetadataImage,
    request: &UndoRequest,
    context: &Context<'_>,
) -> Result<Vec<MetadataRecord>, ApiError> {
    if !image.has_undo() {
        let message = format!("The feature {UNDO_VERSION_FEATURE} is not finalized.");
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
    }
    let undo = image.undo();
    Ok(match request {
        UndoRequest::Hide { stamp, topic_id, part_of, starts } => {
            hide::decide(image, stamp, *topic_id, *part_of, starts)?
        }
        &UndoRequest::Continued { topic_id, partition, epoch, offset } => {
            let leads = image.partition(topic_id, partition).is_some_and(|it| it.leader_epoch == epoch);
            let former = undo.visible_start(topic_id, partition).filter(|it| it.epoch < epoch && it.offset > offset);
            let start = VisibleStart { offset, epoch };
            Vec::from_iter(
                (leads && former.is_some()).then(|| VisibleStartRecord { topic_id, partition, start }.into()),
            )
        }
        UndoRequest::GivenUp(starts) => hide::give_up(image, starts),
        UndoRequest::Note(stamp, loss) => {
            // A broker repeats a request whose answer it has not got.
            let is_known = match *loss {
                Loss::Outcome { producer_id, deletion, .. } => undo.outcome(producer_id, deletion).is_some(),
                _ => undo.changes().any(|it| it.at_ms == stamp.at_ms && it.loss == *loss),
            };
            Vec::from_iter((!is_known).then(|| stamp.on(undo.next_id(), loss.clone(), Vec::new()).into()))
        }
        &UndoRequest::Started(broker, retention) => vec![StaticRetentionRecord { broker, retention }.into()],
        UndoRequest::Revert(id, placement) => {
            let change = find(image, *id)?;
            let mut records = revert::decide(image, change, placement, context)?;
            match transactions::returned(change).or_else(|| without_offsets(change)) {
                Some(returned) => records.push(returned),
                None => records.extend(end(image, [*id].into())),
            }
            records
        }
        &UndoRequest::Purge(id) => {
            let purged = with_parts(image, find(image, id)?);
            end(image, purged.flat_map(|change| hide::in_front_of(image, change)).chain([id]).collect())
        }
        &UndoRequest::PurgeRecords(topic_id) => {
            let hiding = undo.of_topic(topic_id).filter(|change| matches!(change.loss, Loss::Records { .. }));
            end(image, hiding.map(|change| change.id).collect())
        }
        &UndoRequest::Expire(now_ms) => end(image, undo.due(now_ms).into_iter().rev().take(MAX_EXPIRED).collect()),
    })
}

/// What remains of an undone change of a group: the change without the offsets that it has given back.
fn without_offsets(change: &UndoableChange) -> Option<MetadataRecord> {
    let Loss::Offsets { group, is_reset, .. } = &change.loss else { return None };
    let loss = Loss::Offsets { group: group.clone(), is_reset: *is_reset, offsets: Vec::new() };
    Some(UndoableChange { loss, ..change.clone() }.into())
}

fn find(image: &MetadataImage, id: ChangeId) -> Result<&Arc<UndoableChange>, ApiError> {
    let change = image.undo().change(id).filter(|change| change.is_listed());
    change.ok_or_else(|| refused(format!("Change {id} is undone or final, or there has been none with that id.")))
}

/// A change, and the records that have expired because of it.
fn with_parts<'a>(
    image: &'a MetadataImage,
    change: &'a Arc<UndoableChange>,
) -> impl Iterator<Item = &'a Arc<UndoableChange>> {
    image.undo().changes().filter(|it| it.id == change.id || it.part_of() == Some(change.id))
}

/// The records that end these changes and their parts.
fn end(image: &MetadataImage, ids: BTreeSet<ChangeId>) -> Vec<MetadataRecord> {
    let ended =
        image.undo().changes().filter(|it| ids.contains(&it.id) || it.part_of().is_some_and(|id| ids.contains(&id)));
    ended.map(|change| UndoRecord { id: change.id, change: None }.into()).collect()
}

fn refused(reason: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, reason.into())
}
