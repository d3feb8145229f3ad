//! Keeps the offsets that a request deletes or resets, so that it can be undone.
//!
//! The request is carried out first and in its order. Its answer waits a moment for the controller.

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
/// A client's resets of one group within this time are one change. A consumer that assigns partitions to itself commits as an
/// administrator does.
const SAME_RESET_MS: u64 = 600_000;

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
        let read = |group: &str| (group.to_owned(), call.node.groups.offsets_to_keep(group, is_reset, &is_lost));
        let mut groups = Vec::from_iter(groups.into_iter().map(read).filter(|(_, offsets)| !offsets.is_empty()));
        let stamp = if groups.is_empty() { None } else { call.stamp() };
        if let Some(stamp) = stamp.as_ref().filter(|_| is_reset) {
            let image = call.image();
            let recent = image.undo().changes().rev().take_while(|it| it.at_ms.abs_diff(stamp.at_ms) < SAME_RESET_MS);
            for change in recent.filter(|change| change.by == stamp.by) {
                let Loss::Offsets { group, is_reset: true, offsets: kept } = &change.loss else { continue };
                for (_, offsets) in groups.iter_mut().filter(|(name, _)| *name == **group) {
                    offsets
                        .retain(|it| !kept.iter().any(|kept| kept.partition == it.partition && kept.topic == it.topic));
                }
            }
        }
        Self { stamp, groups, is_reset }
    }

    /// Sends the answer, after the offsets that it says are gone have been kept.
    pub(super) fn send<M: Answer + Send + 'static>(
        self,
        call: Call,
        reply: Reply<M>,
        is_gone: impl Fn(&M, &str, &GroupOffset) -> bool + 'static,
    ) -> Dispatch {
        let Self { stamp: Some(stamp), groups, is_reset } = self else { return send(call, reply) };
        call.later(async move |call| {
            let response = reply.await;
            let notes = groups.into_iter().filter_map(|(group, mut offsets)| {
                offsets.retain(|offset| is_gone(&response, &group, offset));
                let loss = (!offsets.is_empty()).then(|| Loss::Offsets { group: group.into(), is_reset, offsets })?;
                Some(call.node.administration.submit(UndoRequest::Note(stamp.clone(), loss)))
            });
            let _ = timeout(PATIENCE, futures_util::future::join_all(notes)).await;
            response
        })
    }
}
