//! The operations on consumer groups (KIP-848): the part of Kafka's `GroupMetadataManager` that is about them.
//!
//! A consumer group lies in the log whole. An operation checks its request, writes records into a [`Draft`], and emits
//! them only if it succeeds. Then it sets timers (`deadlines`), which are the only state of members outside the log.
//!
//! | file | owns |
//! |---|---|
//! | `heartbeat`, `leave` | ConsumerGroupHeartbeat of members that join or stay, and of those that go |
//! | `membership` | which member a request is from |
//! | `epoch`, `target` | when the group's epoch grows; new targets |
//! | `patterns` | when regular expressions are resolved, and what follows from the result |
//! | `classic_members`, `upgrade`, `downgrade` | members of the classic protocol; the change of a group's type |
//! | `offsets`, `describe` | checks of commits and fetches of offsets; ConsumerGroupDescribe |
//!
//! # A rebalance
//!
//! 1. A heartbeat or a timer changes the members or finds other topics, and `epoch.rs` begins a new epoch of the group.
//! 2. The next heartbeat has an assignor compute every member's target, at most once a second (`target.rs`).
//! 3. Each heartbeat moves its own member a step towards its target (`group/consumer/reconcile.rs`): first the member
//!    gives up partitions, and then it gets those that no other member holds.

mod classic_members;
mod deadlines;
mod describe;
mod downgrade;
mod draft;
mod epoch;
mod heartbeat;
mod leave;
mod membership;
mod offsets;
mod patterns;
mod target;
mod upgrade;

use std::sync::Arc;

use weir_controller::image::MetadataImage;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::Offset;

pub(super) use draft::tombstones;
pub use heartbeat::HeartbeatAnswer;
pub(super) use offsets::{check_commit, check_fetch};
pub use patterns::{PatternMatches, PatternSearch};

use super::{Effects, Group, GroupCoordinatorShard, Now};
use crate::group::config::ConsumerTiming;
use crate::group::consumer::ConsumerGroup;
use crate::group::ids::GroupId;
use draft::Draft;
use patterns::PatternProgress;

/// A refusal with Kafka's code and message.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{message}")]
pub struct ConsumerError {
    /// The code for the client.
    pub code: ErrorCode,
    /// The reason in words.
    pub message: String,
}

impl ConsumerError {
    pub(crate) fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    fn no_group(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::GroupIdNotFound, message)
    }
}

/// The results of earlier looks at the cluster's metadata for one group with members, which spare the next heartbeats that
/// work. Losing it costs only time.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Watch {
    /// The metadata with which the group's topics were last compared.
    compared_at: Option<Offset>,
    /// Whether the targets were checked since the last load or refused write.
    has_checked_targets: bool,
    timing: ConsumerTiming,
    patterns: PatternProgress,
}

impl Watch {
    fn has_compared(&self, image: &MetadataImage) -> bool {
        image.applied().is_some_and(|applied| self.compared_at == Some(applied.offset))
    }
}

impl GroupCoordinatorShard {
    /// The consumer group with this id. Fails in Kafka's words if there is none.
    fn consumer_group(&self, group_id: &str) -> Result<(&GroupId, &Arc<ConsumerGroup>), ConsumerError> {
        match self.durable.entry(group_id) {
            Some((id, Group::Consumer(group))) => Ok((id, group)),
            Some(_) => Err(ConsumerError::no_group(format!("Group {group_id} is not a consumer group."))),
            None => Err(ConsumerError::no_group(format!("Consumer group {group_id} not found."))),
        }
    }

    /// Begins an operation on a group, which need not be in the log yet.
    fn draft(&self, now: Now, id: GroupId, group: Arc<ConsumerGroup>) -> Draft {
        let image = self.cluster.image();
        let mut watch = self.soft.watches.get(&id).copied().unwrap_or_default();
        let has_new_metadata = !watch.has_compared(&image);
        if has_new_metadata {
            watch.timing = self.cluster.timing(&image, &id);
        }
        Draft { id, group, records: Vec::new(), now, image, has_new_metadata, watch, config: Arc::clone(&self.config) }
    }

    /// Begins an operation on a consumer group that exists; `None` if there is no such group.
    fn draft_of(&self, now: Now, group_id: &str) -> Option<Draft> {
        let (id, Group::Consumer(group)) = self.durable.entry(group_id)? else { return None };
        Some(self.draft(now, id.clone(), Arc::clone(group)))
    }

    /// Ends an operation that has succeeded.
    fn emit(&mut self, mut draft: Draft, effects: &mut Effects) {
        effects.records.append(&mut draft.records);
        self.keep_watch(draft);
    }

    /// Keeps the draft's looks at the metadata for the group's next operation.
    fn keep_watch(&mut self, draft: Draft) {
        match self.soft.watches.get_mut(&draft.id) {
            _ if draft.group.is_empty() => _ = self.soft.watches.remove(&draft.id),
            Some(watch) => *watch = draft.watch,
            None => _ = self.soft.watches.insert(draft.id, draft.watch),
        }
    }
}
