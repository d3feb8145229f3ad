//! Members as their clients run them, of both protocols, in the group `g`.

use std::collections::BTreeSet;

use bytes::{BufMut, Bytes, BytesMut};
use uuid::Uuid;
use weir_coordinator::group::{
    ClusterView, ConsumerConfig, CoordinatorRecord, GroupConfig, GroupTiming, HeartbeatAnswer, JoinContext,
};
pub(super) use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::consumer_group_describe_response::DescribedGroup;
use weir_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use weir_protocol::messages::consumer_protocol_assignment::TopicPartition as Assigned;
use weir_protocol::messages::consumer_protocol_subscription::TopicPartition as Owned;
use weir_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use weir_protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, ConsumerProtocolAssignment,
    ConsumerProtocolSubscription, Decodable, Encodable, TopicName,
};

pub(super) use crate::harness::*;

pub(super) const GROUP: &str = "g";
/// The topic of most tests, with six partitions.
pub(super) const TOPIC: &str = "topic";
pub(super) const CONSUMER_SESSION_MS: i64 = 45_000;

/// A shard whose cluster has [`TOPIC`], and whose groups assign without a pause.
pub(super) fn bench() -> Bench {
    bench_with(ConsumerConfig::default())
}

pub(super) fn bench_with(consumer: ConsumerConfig) -> Bench {
    let bench = Bench::with(GroupConfig { consumer, initial_rebalance_delay_ms: 0, ..GroupConfig::default() });
    bench.cluster.set_timing(GroupTiming { assignment_interval_ms: 0, ..GroupTiming::default() });
    bench.cluster.grow(TOPIC, 6);
    bench
}

/// A member of the consumer protocol.
#[derive(Clone, Debug)]
pub(super) struct Client {
    /// Its full request, without owned partitions.
    pub(super) request: ConsumerGroupHeartbeatRequest,
    pub(super) owned: BTreeSet<(Uuid, i32)>,
}

pub(super) fn client(id: &str) -> Client {
    let request = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(group_id(GROUP))
        .with_member_id(text(id))
        .with_rebalance_timeout_ms(REBALANCE_MS as i32);
    Client { request, owned: BTreeSet::new() }.reading(&[TOPIC])
}

impl Client {
    pub(super) fn reading(mut self, topics: &[&str]) -> Self {
        self.request.subscribed_topic_names = Some(topics.iter().map(|topic| TopicName(text(topic))).collect());
        self
    }

    pub(super) fn matching(mut self, pattern: &str) -> Self {
        self.request.subscribed_topic_regex = Some(text(pattern));
        self.reading(&[])
    }

    pub(super) fn with_instance(mut self, instance: &str) -> Self {
        self.request.instance_id = Some(text(instance));
        self
    }

    pub(super) fn epoch(&self) -> i32 {
        self.request.member_epoch
    }

    /// The indexes of its partitions, by topic.
    pub(super) fn indexes(&self) -> Vec<i32> {
        self.owned.iter().map(|(_, index)| *index).collect()
    }

    /// A request with all fields.
    pub(super) fn full(&self) -> ConsumerGroupHeartbeatRequest {
        let owned = self
            .owned
            .iter()
            .map(|(id, index)| TopicPartitions::default().with_topic_id(*id).with_partitions(vec![*index]));
        self.request.clone().with_topic_partitions(Some(owned.collect()))
    }

    /// A request that says that nothing has changed.
    pub(super) fn brief(&self) -> ConsumerGroupHeartbeatRequest {
        let request = ConsumerGroupHeartbeatRequest::default().with_group_id(group_id(GROUP));
        let request = request.with_member_id(self.request.member_id.clone()).with_member_epoch(self.epoch());
        request.with_instance_id(self.request.instance_id.clone()).with_topic_partitions(None)
    }

    /// Takes the epoch and the partitions of an answer.
    pub(super) fn obey(&mut self, response: &ConsumerGroupHeartbeatResponse) {
        self.request.member_epoch = response.member_epoch;
        if let Some(assignment) = &response.assignment {
            let topics = assignment.topic_partitions.iter();
            self.owned = topics.flat_map(|it| it.partitions.iter().map(|index| (it.topic_id, *index))).collect();
        }
    }
}

/// A classic member with a cooperative assignor.
#[derive(Clone, Debug, Default)]
pub(super) struct Classic {
    pub(super) id: String,
    pub(super) instance: Option<String>,
    pub(super) generation: i32,
    /// Its partitions of [`TOPIC`].
    pub(super) owned: Vec<i32>,
}

fn versioned(message: &impl Encodable) -> Bytes {
    let mut bytes = BytesMut::new();
    bytes.put_i16(3);
    message.encode(&mut bytes, 3).expect("it can be encoded");
    bytes.freeze()
}

pub(super) fn assignment(partitions: &[i32], user_data: Option<Bytes>) -> Bytes {
    let assigned = Assigned::default().with_topic(TopicName(text(TOPIC))).with_partitions(partitions.to_vec());
    versioned(&ConsumerProtocolAssignment::default().with_assigned_partitions(vec![assigned]).with_user_data(user_data))
}

pub(super) fn assigned(bytes: &Bytes) -> Vec<i32> {
    if bytes.is_empty() {
        return Vec::new();
    }
    assert_eq!(bytes[..2], [0, 3], "the version of the subscription");
    let assignment = ConsumerProtocolAssignment::decode(&mut bytes.slice(2..), 3).expect("an assignment");
    assignment.assigned_partitions.into_iter().flat_map(|topic| topic.partitions).collect()
}

impl Classic {
    pub(super) fn join(&self) -> Join {
        let owned = Owned::default().with_topic(TopicName(text(TOPIC))).with_partitions(self.owned.clone());
        let subscription = ConsumerProtocolSubscription::default().with_topics(vec![text(TOPIC)]);
        let mut join = join(GROUP, &self.id).at_version(3).subscribing(&[]);
        join.request.protocols[0].metadata = versioned(&subscription.with_owned_partitions(vec![owned]));
        join.request.group_instance_id = self.instance.as_deref().map(text);
        join
    }
}

impl Bench {
    /// Sends a heartbeat, and leaves a search for topics to the caller.
    pub(super) fn send(&mut self, request: &ConsumerGroupHeartbeatRequest) -> Result<HeartbeatAnswer, ErrorCode> {
        let context = JoinContext { client_id: "app", client_host: "/127.0.0.1", api_version: 1, random: Uuid::max() };
        let answer = self.run(|shard, now, effects| shard.consumer_heartbeat(now, &context, request, effects));
        if self.has_refused { Err(ErrorCode::CoordinatorNotAvailable) } else { answer.map_err(|error| error.code) }
    }

    /// Sends a heartbeat, and runs its search.
    pub(super) fn ask(
        &mut self,
        request: &ConsumerGroupHeartbeatRequest,
    ) -> Result<ConsumerGroupHeartbeatResponse, ErrorCode> {
        let HeartbeatAnswer { response, search } = self.send(request)?;
        if let Some(search) = search {
            self.run(|shard, now, effects| shard.store_matches(now, search.run(|_| true), effects));
        }
        Ok(response)
    }

    pub(super) fn refusal(&mut self, request: &ConsumerGroupHeartbeatRequest) -> ErrorCode {
        let length = self.log.len();
        let code = self.ask(request).expect_err("a refusal");
        assert_eq!(self.log.len(), length, "a refused request writes nothing");
        code
    }

    /// One heartbeat of a client, which follows the answer.
    pub(super) fn beat(&mut self, client: &mut Client) {
        client.obey(&self.ask(&client.full()).expect("an answer"));
    }

    /// Lets the clients send heartbeats until each has its target.
    pub(super) fn settle<const N: usize>(&mut self, mut clients: [Client; N]) -> [Client; N] {
        for _ in 0..5 {
            clients.iter_mut().for_each(|client| self.beat(client));
        }
        assert_eq!(self.described().group_state.as_str(), "Stable");
        clients
    }

    pub(super) fn depart(&mut self, client: &Client, epoch: i32) {
        assert_eq!(self.ask(&client.brief().with_member_epoch(epoch)).expect("an answer").member_epoch, epoch);
    }

    pub(super) fn described(&self) -> DescribedGroup {
        self.shard.describe_consumer_group(&group_id(GROUP))
    }

    pub(super) fn member_ids(&self) -> Vec<String> {
        self.described().members.iter().map(|member| member.member_id.to_string()).collect()
    }

    pub(super) fn cause(&self) -> String {
        self.shard.rebalance_cause(GROUP).map(|cause| cause.to_string()).unwrap_or_default()
    }

    pub(super) fn group_type(&self) -> Option<&'static str> {
        self.durable().group(GROUP).map(|group| group.group_type().name())
    }

    /// Advances the clock while these clients send heartbeats that change nothing.
    pub(super) fn pass(&mut self, ms: i64, alive: &[&Client]) {
        for step in (0..ms).step_by(5_000).map(|at| (ms - at).min(5_000)) {
            alive.iter().for_each(|client| drop(self.ask(&client.brief())));
            self.advance(step);
        }
    }

    /// A stable classic group whose leader has given each member these bytes.
    pub(super) fn classic_group<const N: usize>(&mut self, members: [(Option<&str>, Bytes); N]) -> [Classic; N] {
        let new = |instance: Option<&str>| Classic { instance: instance.map(str::to_owned), ..Classic::default() };
        let tickets = members.each_ref().map(|(instance, _)| self.send_join(new(*instance).join()));
        self.advance(1);
        let joined = tickets.map(|ticket| self.joined(ticket).expect("joined"));
        let give = |index: usize| {
            let given = SyncGroupRequestAssignment::default().with_member_id(joined[index].member_id.clone());
            given.with_assignment(members[index].1.clone())
        };
        self.sync_now(sync(GROUP, &joined[0].leader, 1).with_assignments((0..N).map(give).collect()));
        std::array::from_fn(|index| {
            let owned = assigned(&self.sync_now(sync(GROUP, &joined[index].member_id, 1)).assignment);
            Classic { id: joined[index].member_id.to_string(), generation: 1, owned, ..new(members[index].0) }
        })
    }

    pub(super) fn classic_beat(&mut self, member: &Classic) -> ErrorCode {
        self.heartbeat(GROUP, &member.id, member.generation)
    }

    /// JoinGroup and SyncGroup of a classic member that waits for no other.
    pub(super) fn rejoin(&mut self, member: &mut Classic) {
        let joined = self.join_now(member.join());
        assert_eq!((code(joined.error_code), joined.leader.as_str()), (ErrorCode::None, ""));
        (member.id, member.generation) = (joined.member_id.to_string(), joined.generation_id);
        let synced = self.sync_now(sync(GROUP, &member.id, member.generation));
        assert_eq!(code(synced.error_code), ErrorCode::None);
        member.owned = assigned(&synced.assignment);
    }

    /// Removes the records below `end` that a later one replaces, and with `drops_tombstones` those too.
    pub(super) fn compact(&mut self, end: usize, drops_tombstones: bool) {
        use weir_coordinator::LogRecord;
        let mut keys = BTreeSet::new();
        let stays = |(offset, record): &(usize, CoordinatorRecord)| {
            let is_last = keys.insert(record.encode_key());
            *offset >= end || is_last && !(drops_tombstones && record.encode_value().is_none())
        };
        self.log = std::mem::take(&mut self.log).into_iter().enumerate().rev().filter(stays).map(|it| it.1).collect();
        self.log.reverse();
    }

    pub(super) fn partition_count(&self) -> usize {
        self.cluster.image().topic_by_name(TOPIC).map_or(0, |topic| topic.partition_count())
    }
}
