//! A member of a group of the consumer protocol (KIP-848), and the request that it sends next.
//!
//! ```text
//! Joining ── a target ──► Stable ── another target ──► Rebalancing ── release ──► Released
//!                           ▲                                                        │
//!                           └─────────────────────── last commit ────────────────────┘
//! ```
//!
//! Answers Kafka's `ConsumerMembershipManager`. The application gives up all its partitions whenever the target changes,
//! and then gets the new ones. The coordinator learns that a partition is free only after the last commit.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{TopicId, TopicPartition};
use weir_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use weir_protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, GroupId, StrBytes};
use weir_protocol::ordered::Ordered;

use super::config::MemberConfig;
use super::state::{
    Answer, GroupEvent, MemberState, Next, Offsets, REBALANCE_TIMEOUT, REJOIN_PAUSE, Request, commit_of, refusal_of,
};
use crate::cluster::topic_name;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The epochs with which a member joins, leaves, and leaves to come back under its instance id.
const JOIN_EPOCH: i32 = 0;
const LEAVE_EPOCH: i32 = -1;
const STATIC_LEAVE_EPOCH: i32 = -2;
/// Least time between two heartbeats that bring no news, whatever the coordinator asks for.
const MIN_HEARTBEAT_INTERVAL: Duration = Duration::from_millis(10);

/// Partitions by the id of their topic.
type Assignment = BTreeMap<TopicId, BTreeSet<i32>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Has had no partitions since it joined.
    Joining,
    /// Reads its partitions.
    Stable,
    /// Still has its partitions; the application is to give them up.
    Rebalancing,
    /// The application has given them up, and gets those of the target after the last commit.
    Released,
    /// The last commit and the last heartbeat are still to be made.
    Leaving,
    Left,
}

/// One member of a group.
#[derive(Debug)]
pub(super) struct ConsumerMember {
    group: GroupId,
    config: MemberConfig,
    topics: BTreeSet<Arc<str>>,
    member_id: StrBytes,
    epoch: i32,
    phase: Phase,
    /// The partitions that the coordinator has last assigned.
    target: Assignment,
    /// The partitions that heartbeats claim.
    owned: Assignment,
    names: BTreeMap<TopicId, Arc<str>>,
    /// Whether names were looked up since the last heartbeat. A broker may learn of a topic later than the coordinator.
    has_looked_up: bool,
    /// Whether the target may be handed to the application. An empty first one seldom lasts beyond the next heartbeat.
    is_settled: bool,
    heartbeat_at: Instant,
    /// Whether a commit was refused because the answer with a new epoch got lost.
    is_epoch_stale: bool,
    to_commit: Offsets,
    /// The offsets of the last commit request.
    committing: Offsets,
}

impl ConsumerMember {
    /// `member_id` must be unique, such as a random UUID (KIP-1082).
    pub(super) fn new(
        group: &str,
        topics: BTreeSet<Arc<str>>,
        config: MemberConfig,
        member_id: String,
        now: Instant,
    ) -> Self {
        Self {
            group: GroupId(StrBytes::from_string(group.to_owned())),
            config,
            topics,
            member_id: StrBytes::from_string(member_id),
            epoch: JOIN_EPOCH,
            phase: Phase::Joining,
            target: Assignment::new(),
            owned: Assignment::new(),
            names: BTreeMap::new(),
            has_looked_up: false,
            is_settled: false,
            heartbeat_at: now,
            is_epoch_stale: false,
            to_commit: Offsets::new(),
            committing: Offsets::new(),
        }
    }

    /// The next step towards the target, if there is one to take.
    fn reconcile(&mut self, now: Instant) -> Option<Next> {
        if !self.has_looked_up && self.target.keys().any(|id| !self.names.contains_key(id)) {
            return Some(Next::Ask(Request::TopicIds(self.topics.clone())));
        }
        let mut wanted = self.target.clone();
        wanted.retain(|id, _| self.names.contains_key(id));
        match self.phase {
            Phase::Stable if wanted != self.owned => {
                self.phase = Phase::Rebalancing;
                Some(Next::Tell(GroupEvent::Rebalancing))
            }
            Phase::Joining | Phase::Released if self.is_settled => {
                let named = wanted.iter().flat_map(|(id, indexes)| indexes.iter().map(move |index| (id, *index)));
                let assigned = named.map(|(id, index)| TopicPartition::new(self.names[id].clone(), index)).into_set();
                (self.phase, self.owned, self.heartbeat_at) = (Phase::Stable, wanted, now);
                Some(Next::Tell(GroupEvent::Assigned(assigned)))
            }
            _ => None,
        }
    }

    fn on_heartbeat(&mut self, now: Instant, response: ConsumerGroupHeartbeatResponse) {
        let interval = Duration::from_millis(u64::try_from(response.heartbeat_interval_ms).unwrap_or(0));
        self.heartbeat_at = now + interval.max(MIN_HEARTBEAT_INTERVAL);
        if let Some(assignment) = response.assignment {
            let topics = assignment.topic_partitions.into_iter().filter(|topic| !topic.partitions.is_empty());
            self.target = topics.map(|topic| (topic.topic_id, topic.partitions.into_iter().into_set())).into_map();
        }
        if let Some(id) = response.member_id.filter(|id| !id.is_empty()) {
            self.member_id = id;
        }
        self.is_settled = self.epoch != JOIN_EPOCH || !self.target.is_empty();
        self.epoch = response.member_epoch;
        (self.has_looked_up, self.is_epoch_stale) = (false, false);
    }

    /// Follows the code of a refused heartbeat or commit.
    fn on_refusal(&mut self, now: Instant, code: ErrorCode) -> Result<Option<GroupEvent>, ErrorCode> {
        match code {
            ErrorCode::FencedMemberEpoch | ErrorCode::UnknownMemberId => {}
            // The group was deleted after the member's session had ended.
            ErrorCode::GroupIdNotFound if self.epoch != JOIN_EPOCH => {}
            code => return Err(code),
        }
        let event = (self.phase != Phase::Joining).then_some(GroupEvent::Lost);
        if self.phase != Phase::Leaving {
            self.phase = Phase::Joining;
        }
        (self.epoch, self.heartbeat_at) = (JOIN_EPOCH, now + REJOIN_PAUSE);
        (self.target, self.owned, self.to_commit) = Default::default();
        (self.is_settled, self.is_epoch_stale) = (false, false);
        Ok(event)
    }

    /// Every heartbeat has all fields, so none depends on an earlier one that may have been lost.
    fn heartbeat(&self) -> ConsumerGroupHeartbeatRequest {
        let owned = self.owned.iter().map(|(id, indexes)| {
            TopicPartitions::default().with_topic_id(*id).with_partitions(indexes.iter().copied().collect())
        });
        self.identified(self.epoch)
            .with_rebalance_timeout_ms(REBALANCE_TIMEOUT.as_millis() as i32)
            .with_subscribed_topic_names(Some(self.topics.iter().map(|name| topic_name(name)).collect()))
            .with_server_assignor(self.config.assignor.clone().map(StrBytes::from_string))
            .with_topic_partitions(Some(owned.collect()))
    }

    fn identified(&self, epoch: i32) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest::default()
            .with_group_id(self.group.clone())
            .with_member_id(self.member_id.clone())
            .with_member_epoch(epoch)
            .with_instance_id(self.config.instance())
    }
}

impl MemberState for ConsumerMember {
    fn subscribe(&mut self, topics: BTreeSet<Arc<str>>) {
        self.topics = topics;
    }

    fn commit(&mut self, offsets: Offsets) {
        if matches!(self.phase, Phase::Stable | Phase::Rebalancing | Phase::Released) {
            self.to_commit = offsets;
        }
    }

    fn release(&mut self, offsets: Offsets) {
        self.commit(offsets);
        if self.phase == Phase::Rebalancing {
            self.phase = Phase::Released;
        }
    }

    fn leave(&mut self, offsets: Offsets) -> bool {
        if matches!(self.phase, Phase::Leaving | Phase::Left) {
            return false;
        }
        self.commit(offsets);
        self.phase = Phase::Leaving;
        true
    }

    fn next(&mut self, now: Instant) -> Next {
        if self.is_epoch_stale {
            return Next::Ask(Request::ConsumerHeartbeat(self.heartbeat()));
        }
        if !self.to_commit.is_empty() {
            self.committing = std::mem::take(&mut self.to_commit);
            let request = commit_of(&self.committing)
                .with_group_id(self.group.clone())
                .with_member_id(self.member_id.clone())
                .with_generation_id_or_member_epoch(self.epoch)
                .with_group_instance_id(self.config.instance());
            return Next::Ask(Request::Commit(request));
        }
        match self.phase {
            Phase::Left => Next::Tell(GroupEvent::Left),
            Phase::Leaving => {
                let epoch = if self.config.instance_id.is_some() { STATIC_LEAVE_EPOCH } else { LEAVE_EPOCH };
                Next::Ask(Request::ConsumerLeave(self.identified(epoch)))
            }
            _ => match self.reconcile(now) {
                Some(step) => step,
                None if self.heartbeat_at <= now => Next::Ask(Request::ConsumerHeartbeat(self.heartbeat())),
                None => Next::Wait(self.heartbeat_at),
            },
        }
    }

    fn on_answer(&mut self, now: Instant, answer: Answer) -> Result<Option<GroupEvent>, ErrorCode> {
        match answer {
            Answer::ConsumerHeartbeat(response) => match ErrorCode::from_code(response.error_code) {
                ErrorCode::None => self.on_heartbeat(now, response),
                code => return self.on_refusal(now, code),
            },
            Answer::TopicIds(names) => {
                self.names.retain(|id, _| self.target.contains_key(id));
                self.names.extend(names);
                self.has_looked_up = true;
            }
            Answer::Commit(response) => match refusal_of(&response) {
                ErrorCode::None => {}
                ErrorCode::StaleMemberEpoch => {
                    self.is_epoch_stale = true;
                    if self.to_commit.is_empty() {
                        self.to_commit = std::mem::take(&mut self.committing);
                    }
                }
                code => return self.on_refusal(now, code),
            },
            Answer::Leave => {
                self.phase = Phase::Left;
                return Ok(Some(GroupEvent::Left));
            }
            Answer::Join(_) | Answer::Count(_) | Answer::Sync(_) | Answer::Heartbeat(_) => {
                unreachable!("a member of the consumer protocol does not ask so")
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::messages::OffsetCommitResponse;
    use weir_protocol::messages::consumer_group_heartbeat_response as response;
    use weir_protocol::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};

    use super::*;

    const TOPIC: TopicId = TopicId::from_u128(7);

    fn assigned(epoch: i32, indexes: &[i32]) -> Answer {
        let topic = response::TopicPartitions::default().with_topic_id(TOPIC).with_partitions(indexes.to_vec());
        let assignment = response::Assignment::default().with_topic_partitions(vec![topic]);
        let response = ConsumerGroupHeartbeatResponse::default().with_member_epoch(epoch);
        Answer::ConsumerHeartbeat(response.with_heartbeat_interval_ms(5000).with_assignment(Some(assignment)))
    }

    fn committed(code: ErrorCode) -> Answer {
        let partition = OffsetCommitResponsePartition::default().with_error_code(code.code());
        let topic = OffsetCommitResponseTopic::default().with_partitions(vec![partition]);
        Answer::Commit(OffsetCommitResponse::default().with_topics(vec![topic]))
    }

    fn at(offset: i64) -> Offsets {
        Offsets::from([(TopicPartition::new("t", 0), offset)])
    }

    /// The next step, in words.
    fn step(member: &mut ConsumerMember, now: Instant) -> String {
        match member.next(now) {
            Next::Ask(Request::ConsumerHeartbeat(it)) => {
                let owned: Vec<_> = it.topic_partitions.unwrap().into_iter().flat_map(|it| it.partitions).collect();
                format!("heartbeat {} {owned:?}", it.member_epoch)
            }
            Next::Ask(Request::Commit(it)) => {
                let offset = it.topics[0].partitions[0].committed_offset;
                format!("commit {offset} in {}", it.generation_id_or_member_epoch)
            }
            Next::Ask(Request::ConsumerLeave(it)) => format!("leave {}", it.member_epoch),
            Next::Ask(Request::TopicIds(_)) => "look up".to_owned(),
            Next::Tell(GroupEvent::Assigned(it)) => {
                format!("assigned {:?}", it.iter().map(|it| it.partition.get()).collect::<Vec<_>>())
            }
            Next::Wait(until) => format!("wait {:?}", until - now),
            other => format!("{other:?}"),
        }
    }

    fn joining(config: MemberConfig) -> (ConsumerMember, Instant) {
        let now = Instant::now();
        let mut member = ConsumerMember::new("g", BTreeSet::from([Arc::from("t")]), config, "me".to_owned(), now);
        assert_eq!(step(&mut member, now), "heartbeat 0 []");
        (member, now)
    }

    /// A member that reads partitions 0 and 1 in epoch 1.
    fn stable(config: MemberConfig) -> (ConsumerMember, Instant) {
        let (mut member, now) = joining(config);
        member.on_answer(now, assigned(1, &[0, 1])).unwrap();
        assert_eq!(step(&mut member, now), "look up");
        member.on_answer(now, Answer::TopicIds(BTreeMap::from([(TOPIC, Arc::from("t"))]))).unwrap();
        assert_eq!(step(&mut member, now), "assigned [0, 1]");
        assert_eq!(step(&mut member, now), "heartbeat 1 [0, 1]");
        (member, now)
    }

    #[test]
    fn a_partition_is_claimed_until_its_last_offset_is_committed() {
        let (mut member, now) = stable(MemberConfig::default());
        member.on_answer(now, assigned(1, &[1])).unwrap();
        assert_eq!(step(&mut member, now), "Tell(Rebalancing)");
        assert_eq!(step(&mut member, now), "wait 5s");
        assert_eq!(step(&mut member, now + Duration::from_secs(5)), "heartbeat 1 [0, 1]");
        member.on_answer(now, assigned(1, &[1])).unwrap();
        member.release(at(9));
        assert_eq!(step(&mut member, now), "commit 9 in 1");
        member.on_answer(now, committed(ErrorCode::None)).unwrap();
        assert_eq!([step(&mut member, now), step(&mut member, now)], ["assigned [1]", "heartbeat 1 [1]"]);
    }

    #[test]
    fn a_fenced_member_commits_nothing_and_joins_again() {
        let (mut member, now) = stable(MemberConfig::default());
        let fenced = ConsumerGroupHeartbeatResponse::default().with_error_code(ErrorCode::FencedMemberEpoch.code());
        assert_eq!(member.on_answer(now, Answer::ConsumerHeartbeat(fenced)), Ok(Some(GroupEvent::Lost)));
        member.commit(at(9));
        assert_eq!(step(&mut member, now + REJOIN_PAUSE), "heartbeat 0 []");
    }

    #[test]
    fn a_commit_with_a_stale_epoch_is_repeated_with_the_new_one() {
        for (instance_id, last) in [(None, "leave -1"), (Some("one".to_owned()), "leave -2")] {
            let (mut member, now) = stable(MemberConfig { instance_id, ..MemberConfig::default() });
            member.leave(at(9));
            assert_eq!(step(&mut member, now), "commit 9 in 1");
            member.on_answer(now, committed(ErrorCode::StaleMemberEpoch)).unwrap();
            assert_eq!(step(&mut member, now), "heartbeat 1 [0, 1]");
            member.on_answer(now, assigned(2, &[0, 1])).unwrap();
            assert_eq!(step(&mut member, now), "commit 9 in 2");
            member.on_answer(now, committed(ErrorCode::None)).unwrap();
            assert_eq!(step(&mut member, now), last);
        }
    }

    #[test]
    fn a_topic_without_a_name_is_looked_up_after_each_heartbeat() {
        let (mut member, now) = joining(MemberConfig::default());
        member.on_answer(now, assigned(1, &[])).unwrap();
        assert_eq!(step(&mut member, now), "wait 5s", "an empty first target is not told");
        member.on_answer(now, assigned(2, &[0])).unwrap();
        assert_eq!(step(&mut member, now), "look up");
        member.on_answer(now, Answer::TopicIds(BTreeMap::new())).unwrap();
        assert_eq!([step(&mut member, now), step(&mut member, now)], ["assigned []", "heartbeat 2 []"]);
        member.on_answer(now, assigned(2, &[0])).unwrap();
        assert_eq!(step(&mut member, now), "look up");
    }
}
