//! The steps that the operations on consumer, share and streams groups have in common.
//!
//! Such a group lies in the log whole. An operation checks its request, writes records into a [`Draft`], and emits them only
//! if it succeeds. Then it sets timers.
//!
//! | file | owns |
//! |---|---|
//! | `draft` | an operation's records, and the group after them |
//! | `membership`, `leave` | which member a request is from; members that join and that go |
//! | `epoch` | new epochs and targets, and when they are due |
//! | `deadlines` | the ends of sessions and of steps in a rebalance |
//! | `news` | the causes, moves and ends of rebalances, for the timeline |
//! | `offsets` | checks of commits and fetches of offsets |

mod deadlines;
mod draft;
mod epoch;
mod leave;
pub(super) mod membership;
mod news;
pub(super) mod offsets;

use std::sync::Arc;

use weir_controller::image::MetadataImage;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::Offset;
use weir_protocol::messages::StrBytes;

pub(super) use draft::Draft;

use super::consumer::PatternProgress;
use super::{Effects, GroupCoordinatorShard, Now};
use crate::group::config::GroupTiming;
use crate::group::epochs::{EpochGroup, Kind};
use crate::group::ids::GroupId;

/// A refusal with Kafka's code and message.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{message}")]
pub struct GroupError {
    /// The code for the client.
    pub code: ErrorCode,
    /// The reason in words.
    pub message: String,
}

impl GroupError {
    /// A refusal with a message of its own.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    pub(super) fn no_group(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::GroupIdNotFound, message)
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::InvalidRequest, message)
    }

    /// The fields `error_code` and `error_message` of an answer.
    pub fn into_fields(self) -> (i16, Option<StrBytes>) {
        (self.code.code(), Some(readable(self.message)))
    }
}

impl From<ErrorCode> for GroupError {
    fn from(code: ErrorCode) -> Self {
        Self::new(code, code.message())
    }
}

/// Cuts a text that repeats a client's names: clients read no longer string.
pub(super) fn readable(mut text: String) -> StrBytes {
    text.truncate(text.floor_char_boundary(i16::MAX as usize));
    StrBytes::from_string(text)
}

/// The results of earlier looks at the cluster's metadata for one group with members, which spare the next heartbeats that
/// work. Losing it costs only time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Watch {
    /// The metadata with which the group's topics were last compared.
    compared_at: Option<Offset>,
    /// Whether the targets were checked since the last load or refused write.
    pub(super) has_checked_targets: bool,
    pub(super) timing: GroupTiming,
    pub(super) patterns: PatternProgress,
}

impl Watch {
    pub(super) fn has_compared(&self, image: &MetadataImage) -> bool {
        image.applied().is_some_and(|applied| self.compared_at == Some(applied.offset))
    }
}

impl GroupCoordinatorShard {
    /// The group with this id, as a heartbeat finds it. Fails in Kafka's words if there is none of this kind.
    pub(super) fn group_of<K: Kind>(&self, group_id: &str) -> Result<(&GroupId, &Arc<EpochGroup<K>>), GroupError> {
        let kind = K::TYPE.name();
        let Some((id, group)) = self.durable.entry(group_id) else {
            let (first, rest) = kind.split_at(1);
            return Err(GroupError::no_group(format!("{}{rest} group {group_id} not found.", first.to_uppercase())));
        };
        let found = K::of(group).map(|group| (id, group));
        found.ok_or_else(|| GroupError::no_group(format!("Group {group_id} is not a {kind} group.")))
    }

    /// [`Self::group_of`] for all other requests, for which Kafka has other words.
    pub(super) fn existing<K: Kind>(&self, group_id: &str) -> Result<(&GroupId, &Arc<EpochGroup<K>>), GroupError> {
        self.durable.group(group_id).ok_or_else(|| GroupError::no_group(format!("Group {group_id} not found.")))?;
        self.group_of(group_id)
    }

    /// Begins an operation on a group, which need not be in the log yet.
    pub(super) fn draft<K: Kind>(&self, now: Now, id: GroupId, group: Arc<EpochGroup<K>>) -> Draft<K> {
        let image = self.cluster.image();
        let mut watch = self.soft.watches.get(&id).copied().unwrap_or_default();
        let has_new_metadata = !watch.has_compared(&image);
        if has_new_metadata {
            watch.timing = self.cluster.timing(&image, K::TYPE, &id);
        }
        let (news, config) = (news::News::default(), Arc::clone(&self.config));
        Draft { id, group, records: Vec::new(), news, now, image, has_new_metadata, watch, config }
    }

    /// Begins an operation on a group that exists; `None` if there is none of this kind.
    pub(super) fn draft_of<K: Kind>(&self, now: Now, group_id: &str) -> Option<Draft<K>> {
        let (id, group) = self.durable.entry(group_id)?;
        Some(self.draft(now, id.clone(), Arc::clone(K::of(group)?)))
    }

    /// Begins an operation that creates its group if there is none. Fails if the id belongs to another kind.
    pub(super) fn draft_or_new<K: Kind>(&self, now: Now, group_id: &str) -> Result<Draft<K>, GroupError> {
        if self.durable.group(group_id).is_none() && !self.soft.classic.contains_key(group_id) {
            return Ok(self.draft(now, GroupId::from(group_id), Arc::default()));
        }
        self.group_of(group_id).map(|(id, group)| self.draft(now, id.clone(), Arc::clone(group)))
    }

    /// Ends an operation that has succeeded.
    pub(super) fn emit<K: Kind>(&mut self, mut draft: Draft<K>, effects: &mut Effects) {
        if !draft.records.is_empty() {
            let before = self.durable.group(&draft.id).and_then(K::of);
            draft.report_to(&mut self.soft.timeline, before.map(Arc::as_ref));
        }
        effects.records.append(&mut draft.records);
        self.keep_watch(draft);
    }

    /// Keeps the draft's looks at the metadata for the group's next operation.
    pub(super) fn keep_watch<K: Kind>(&mut self, draft: Draft<K>) {
        match self.soft.watches.get_mut(&draft.id) {
            _ if draft.group.is_empty() => {
                self.soft.watches.remove(&draft.id);
                self.soft.applications.remove(&draft.id);
            }
            Some(watch) => *watch = draft.watch,
            None => _ = self.soft.watches.insert(draft.id, draft.watch),
        }
    }
}
