//! This node's place in a delivery's group. Each future here may be dropped at any point.
//!
//! The member is static (KIP-345) for two reasons. A node that starts again removes its earlier self, and need not wait for
//! that session's end. And the range assignor orders members by instance id: a hash in it spreads small deliveries.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout, timeout_at};
use weir_admin::failure::reason;
use weir_client::host::DeliveryHost;
use weir_client::{Client, ClientConfig, ClientError, CoordinatorKind, GroupEvent, MemberConfig, Membership, murmur2};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::messages::leave_group_request::MemberIdentity;
use weir_protocol::messages::{GroupId, LeaveGroupRequest, LeaveGroupResponse, StrBytes};
use weir_protocol::ordered::Ordered;

use super::board::Slot;
use super::topic;
use crate::halt::Halt;
use crate::job::Definition;

const SESSION_TIMEOUT: Duration = Duration::from_secs(5);
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(500);
/// Time for which the member looks for its coordinator, while its job goes on.
const COORDINATOR_TIMEOUT: Duration = Duration::from_secs(15);
/// Time for a rebalance. A frozen coordinator would hold the request for minutes.
const JOIN_TIMEOUT: Duration = Duration::from_secs(20);
const JOIN_PAUSE: Duration = Duration::from_millis(500);
const LEAVE_TIMEOUT: Duration = Duration::from_secs(1);
/// Time for this node's metadata of the topic.
const LOOKUP_TIMEOUT: Duration = Duration::from_millis(500);
/// Interval at which positions are committed, for tools that show the lag of groups.
const MIRROR_INTERVAL: Duration = Duration::from_secs(2);

type Offsets = BTreeMap<TopicPartition, i64>;

pub(super) struct Member<'a> {
    host: &'a dyn DeliveryHost,
    slot: &'a Slot,
    client: Client,
    group: String,
    topic: Arc<str>,
    instance_id: String,
    membership: Option<Membership>,
}

impl<'a> Member<'a> {
    pub(super) fn new(host: &'a dyn DeliveryHost, definition: &Definition, slot: &'a Slot) -> Self {
        let config = ClientConfig {
            request_timeout: SESSION_TIMEOUT,
            connect_timeout: SESSION_TIMEOUT,
            retry_for: Some(COORDINATOR_TIMEOUT),
            retry_backoff_max: HEARTBEAT_INTERVAL,
            ..host.own_client()
        };
        let rank = murmur2(format!("{}/{}", host.node_id(), definition.name).as_bytes());
        Self {
            host,
            slot,
            client: Client::new(config),
            group: definition.group(),
            topic: definition.topic.as_str().into(),
            instance_id: format!("{rank:08x}-node-{}", host.node_id()),
            membership: None,
        }
    }

    /// Gives up its partitions, and waits for the next ones.
    pub(super) async fn assignment(&mut self) -> BTreeSet<i32> {
        loop {
            let cause = match timeout(JOIN_TIMEOUT, self.join()).await {
                Ok(Ok(partitions)) => return partitions,
                Ok(Err(error)) => reason(&error),
                Err(_) => "the coordinator does not answer".to_owned(),
            };
            self.membership = None;
            let cause = format!("the nodes cannot divide the partitions ({cause})");
            self.slot.fail(Halt::wait(cause, "bring the replicas of __consumer_offsets back"));
            sleep(JOIN_PAUSE).await;
        }
    }

    /// Keeps the membership until the group wants the partitions back, or has taken them.
    pub(super) async fn hold(&mut self) {
        let mut mirrored = Offsets::new();
        loop {
            let offsets = self.offsets();
            let is_due = offsets != mirrored && !self.is_topic_recreated().await;
            let Some(membership) = &mut self.membership else { return };
            if is_due {
                membership.commit(offsets.clone());
                mirrored = offsets;
            }
            match timeout(MIRROR_INTERVAL, membership.next()).await {
                Ok(Ok(GroupEvent::Rebalancing)) => return,
                Ok(_) => self.membership = None,
                Err(_) => {}
            }
        }
    }

    /// Keeps the membership while a job ends, so that the group waits for it.
    pub(super) async fn linger(&mut self) {
        while self.membership.is_some() {
            self.hold().await;
        }
        std::future::pending().await
    }

    /// Commits the last positions and leaves. If that fails, the end of the session frees the partitions.
    pub(super) async fn leave(mut self) {
        let offsets = if self.is_topic_recreated().await { Offsets::new() } else { self.offsets() };
        let deadline = Instant::now() + LEAVE_TIMEOUT;
        let Some(mut membership) = self.membership.take() else { return };
        membership.leave(offsets);
        let _ = timeout_at(deadline, membership.next()).await;
        let _ = timeout_at(deadline, self.remove_instance()).await;
    }

    async fn join(&mut self) -> Result<BTreeSet<i32>, ClientError> {
        if self.membership.is_none() {
            // Taking the earlier member's place would keep its assignment, which may lack new partitions.
            self.remove_instance().await?;
        }
        let membership = self.membership.get_or_insert_with(|| {
            let config = MemberConfig {
                instance_id: Some(self.instance_id.clone()),
                session_timeout: SESSION_TIMEOUT,
                heartbeat_interval: HEARTBEAT_INTERVAL,
                ..MemberConfig::default()
            };
            Membership::with_config(&self.client, &self.group, [self.topic.clone()].into(), config)
        });
        loop {
            membership.release(Offsets::new());
            if let GroupEvent::Assigned(partitions) = membership.next().await? {
                return Ok(partitions.iter().map(|assigned| assigned.partition.get()).into_set());
            }
        }
    }

    async fn remove_instance(&self) -> Result<(), ClientError> {
        let instance = Some(StrBytes::from_string(self.instance_id.clone()));
        let request = LeaveGroupRequest::default()
            .with_group_id(GroupId(StrBytes::from_string(self.group.clone())))
            .with_members(vec![MemberIdentity::default().with_group_instance_id(instance)]);
        let code = |response: &LeaveGroupResponse| ErrorCode::from_code(response.error_code);
        self.client.dedicated().ask_coordinator(CoordinatorKind::Group, &self.group, &request, code).await.map(drop)
    }

    /// A commit names its topic, so a new topic of that name would get the positions in the old one.
    async fn is_topic_recreated(&self) -> bool {
        let Ok(Ok(Some(found))) = timeout(LOOKUP_TIMEOUT, topic::find(&self.client, &self.topic)).await else {
            return false;
        };
        topic::is_recreated(self.host, &self.slot.view.lock().definition, &found)
    }

    fn offsets(&self) -> Offsets {
        let (view, tally) = (self.slot.view.lock(), self.slot.tally.lock());
        let offset = |&index| (TopicPartition::new(self.topic.clone(), index), tally.progress.position(index).offset);
        view.partitions.iter().map(offset).into_map()
    }
}
