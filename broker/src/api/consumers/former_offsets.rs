//! Keeps the offsets that a request deletes or resets, so that it can be undone.
//!
//! The request is carried out first and in its order. Its answer waits a moment for the controller.
//!
//! A consumer that assigns partitions to itself sends the same request as an administrator who resets a group. So a commit counts as
//! a reset only if it replaces a member's offset and has no leader epoch: a consumer takes that from the last record that it has read.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::timeout;
use weir_controller::decide::{Stamp, UndoRequest};
use weir_controller::record::Loss;
use weir_coordinator::Reply;
use weir_private::undo::GroupOffset;
use weir_protocol::answer::Answer;

use super::groups::send;
use crate::api::call::Call;
use crate::net::Dispatch;

/// Time for which an answer waits for the controller.
const PATIENCE: Duration = Duration::from_secs(2);

/// The parts of a request that have succeeded.
pub(super) enum Done<'a> {
    /// Whole groups.
    Groups(BTreeSet<&'a str>),
    /// Topics and partitions of its one group.
    Partitions(BTreeSet<(&'a str, i32)>),
}

/// The offsets of groups before a request.
pub(super) struct FormerOffsets {
    stamp: Option<Stamp>,
    groups: Vec<(String, Vec<GroupOffset>)>,
    is_reset: bool,
}

impl FormerOffsets {
    /// Reads those offsets of `groups` that `is_lost`.
    pub(super) fn read<'a>(
        call: &Call,
        groups: impl IntoIterator<Item = &'a str>,
        is_reset: bool,
        is_lost: impl Fn(&str, i32, i64) -> bool,
    ) -> Self {
        let read = |name: &str| {
            let is_own = |loss: &Loss| matches!(loss, Loss::Offsets { group, .. } if **group == *name);
            let is_undone =
                || call.image().undo().changes().rfind(|it| is_own(&it.loss)).is_some_and(|it| !it.is_listed());
            (name.to_owned(), call.node.groups.offsets_to_keep(name, is_reset, is_undone, &is_lost))
        };
        let groups = Vec::from_iter(groups.into_iter().map(read).filter(|(_, offsets)| !offsets.is_empty()));
        let stamp = if groups.is_empty() { None } else { call.stamp() };
        Self { stamp, groups, is_reset }
    }

    /// Sends the answer once the offsets are kept that the request has deleted or replaced. `done` reads those from the answer.
    pub(super) fn send<M: Answer + Send + 'static>(
        self,
        call: Call,
        reply: Reply<M>,
        done: fn(&M) -> Done<'_>,
    ) -> Dispatch {
        let Self { stamp: Some(stamp), groups, is_reset } = self else { return send(call, reply) };
        call.later(async move |call| {
            let response = reply.await;
            let gone = done(&response);
            let notes = groups.into_iter().filter_map(|(group, mut offsets)| {
                offsets.retain(|offset| match &gone {
                    Done::Groups(groups) => groups.contains(group.as_str()),
                    Done::Partitions(partitions) => partitions.contains(&(offset.topic.as_str(), offset.partition)),
                });
                let loss = (!offsets.is_empty()).then(|| Loss::Offsets { group: group.into(), is_reset, offsets })?;
                Some(call.node.administration.submit(UndoRequest::Note(stamp.clone(), loss)))
            });
            let notes = Vec::from_iter(notes);
            drop(gone);
            let _ = timeout(PATIENCE, futures_util::future::join_all(notes)).await;
            response
        })
    }
}
