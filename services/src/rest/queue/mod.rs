//! A share group as a queue over HTTP: `receive` hands out records with a `receipt` each, and `acknowledge` settles them.
//!
//! The locks are [detached](weir_private::numbers::DETACHED_TAG): a partition's leader keeps them without a session. So any node
//! takes any receipt, even after the node that gave it has died.
//!
//! Callers are no members of the group, because it would assign partitions to them that nobody reads between two requests.
//!
//! A response has the records of one leader. Leaders are queried in turn, so a new record may wait 300 ms, and a leader
//! that hangs delays a request by up to 30 s. Records that were locked and not sent lose no delivery attempt.

pub(super) mod acknowledge;
mod receipt;
pub(super) mod receive;

use std::collections::HashMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use weir_admin::queues::readers::bookmark_owner;
use weir_client::{Admin, CoordinatorKind};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicId;
use weir_protocol::messages::{GroupId, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, StrBytes, TopicName};

use super::topics::Topic;
use super::{Call, refusals};
use crate::pool::Lease;
use crate::web::Refusal;

/// The longest name of a group.
const MAX_GROUP_BYTES: usize = 1000;
/// The most subscriptions that a node remembers, and the time for which it does.
const MAX_SUBSCRIPTIONS: usize = 4096;
const SUBSCRIPTION_TIME: Duration = Duration::from_secs(300);
/// The epochs with which a member joins and leaves.
const JOIN_EPOCH: i32 = 0;
const LEAVE_EPOCH: i32 = -1;

fn group_id(call: &Call<'_>) -> Result<GroupId, Refusal> {
    if call.names.group.len() > MAX_GROUP_BYTES {
        return Err(Refusal::coded(400, format!("The name of a queue has at most {MAX_GROUP_BYTES} bytes")));
    }
    Ok(GroupId(StrBytes::from_string(call.names.group.to_owned())))
}

/// The times at which this node has subscribed groups to topics with a number of partitions.
#[derive(Default)]
pub(super) struct Subscriptions(Mutex<HashMap<(GroupId, TopicId, usize), Instant>>);

impl Subscriptions {
    /// Makes sure that the group exists and has a state in each partition. A member that joins brings that about, and it
    /// leaves at once.
    async fn ensure(&self, lease: &Lease, group: &GroupId, topic: &Topic<'_>) -> Result<(), Refusal> {
        let key = (group.clone(), topic.id(), topic.partitions().len());
        if self.0.lock().get(&key).is_some_and(|at| at.elapsed() < SUBSCRIPTION_TIME) {
            return Ok(());
        }
        let name: &str = group;
        if let Some(owner) = bookmark_owner(&Admin::new(lease.client().clone()), name).await {
            return Err(Refusal::coded(
                400,
                format!("{name} is not a queue: it remembers which dead letters of {owner} are settled"),
            ));
        }
        let topics = vec![TopicName(StrBytes::from_string(topic.name.to_owned()))];
        let joined = heartbeat(lease, group, JOIN_EPOCH, Some(topics)).await?;
        refusals::check(joined.error_code, joined.error_message.as_deref())?;
        heartbeat(lease, group, LEAVE_EPOCH, None).await?;
        let mut known = self.0.lock();
        if known.len() == MAX_SUBSCRIPTIONS {
            known.clear();
        }
        known.insert(key, Instant::now());
        Ok(())
    }

    /// A leader has found no state: the group may have been deleted.
    fn forget(&self, group: &GroupId, topic: &Topic<'_>) {
        self.0.lock().remove(&(group.clone(), topic.id(), topic.partitions().len()));
    }
}

async fn heartbeat(
    lease: &Lease,
    group: &GroupId,
    epoch: i32,
    topics: Option<Vec<TopicName>>,
) -> Result<ShareGroupHeartbeatResponse, Refusal> {
    let request = ShareGroupHeartbeatRequest::default()
        .with_group_id(group.clone())
        .with_member_id(lease.member_id())
        .with_member_epoch(epoch)
        .with_subscribed_topic_names(topics);
    let code = |response: &ShareGroupHeartbeatResponse| ErrorCode::from_code(response.error_code);
    let answer = lease.client().ask_coordinator(CoordinatorKind::Group, group, &request, code).await;
    answer.map_err(|error| refusals::of_client(&error))
}
