//! Weir's own API about the groups that this broker coordinates, and their lag ([`weir_private::groups`]).
//!
//! The survey's thread collects them. The network thread only removes those that the client may not describe.

use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource};
use weir_private::Outcome;
use weir_private::groups::Groups;
use weir_protocol::error_code::ErrorCode;

/// Groups that are checked before the thread's other connections have their turn.
const GROUPS_AT_ONCE: usize = 500;

pub(in crate::api) fn handle(call: PrivateCall) -> Dispatch {
    let Some(question) = call.question::<Groups>() else { return refuse_private(&call.connection) };
    Dispatch::Waiting(Box::pin(async move { call.answer::<Groups>(list(&call, question).await) }))
}

async fn list(call: &PrivateCall, question: Groups) -> Outcome<Groups> {
    let is_visible = |topic: &str| call.allows(Operation::Describe, Resource::Topic(topic));
    let (mut blockers, needs_topic) = (Vec::new(), question.topics.is_some());
    if let Some(group) = &question.group {
        call.authorise_on(Operation::Describe, Resource::Group(group))?;
        blockers = call.broker.queues.blockers(&call.node.image(), group);
        blockers.retain(|blocker| is_visible(&blocker.topic));
    }
    let mut list = call.broker.surveys.groups(question).await.ok_or(ErrorCode::CoordinatorNotAvailable)?;
    list.blockers = blockers;
    let all = std::mem::take(&mut list.groups);
    list.groups.reserve_exact(all.len());
    for (mut group, count) in all.into_iter().zip(1_usize..) {
        if call.allows(Operation::Describe, Resource::Group(&group.name)) {
            let topics = group.topics.len();
            group.topics.retain(|lag| is_visible(&lag.topic));
            // An asker who names topics must not learn that a hidden one exists.
            group.has_hidden_topics = !needs_topic && group.topics.len() < topics;
            if !(needs_topic && group.topics.is_empty()) {
                list.groups.push(group);
            }
        }
        if count.is_multiple_of(GROUPS_AT_ONCE) {
            tokio::task::yield_now().await;
        }
    }
    Ok(list)
}
