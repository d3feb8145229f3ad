//! A member of a group of the classic protocol, and the request that it sends next.
//!
//! ```text
//!            ┌─ leader ─► Leading ─ partition counts ─┐
//! Joining ───┴─ follower ─────────────────────────────┴─► Syncing ──► Stable ──► Rebalancing ──► Released ──┐
//!    ▲                                                                                        last commit   │
//!    └──────────────────────────────────────────────────────────────────────────────────────────────────────┘
//! ```
//!
//! Answers Kafka's `AbstractCoordinator`, and `ConsumerCoordinator` with Java's default assignors: with them a member
//! gives up its partitions before each rebalance (`RebalanceProtocol.EAGER`), whichever assignor the group then chooses.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use weir_protocol::messages::join_group_response::JoinGroupResponseMember;
use weir_protocol::messages::leave_group_request::MemberIdentity;
use weir_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use weir_protocol::messages::{
    GroupId, HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, OffsetCommitRequest, StrBytes,
    SyncGroupRequest, SyncGroupResponse,
};
use weir_protocol::ordered::Ordered;

use super::assignor::{Assignor, Member, PartitionCounts};
use super::config::MemberConfig;
use super::state::{
    Answer, GroupEvent, MemberState, Next, Offsets, REBALANCE_TIMEOUT, REJOIN_PAUSE, Request, commit_of, refusal_of,
};
use super::subscription::{Subscription, encode_assignment};
use crate::admin::consumer_protocol::assigned_partitions;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The protocol type of a group of consumers.
const CONSUMER: &str = "consumer";
/// Interval at which the leader looks for new partitions of the group's topics.
const RECOUNT_INTERVAL: Duration = Duration::from_secs(30);

#[derive(Debug)]
enum Phase {
    /// Owns nothing and joins at this time.
    Joining {
        at: Instant,
    },
    /// Leads the group, and needs the partition counts for the assignment.
    Leading {
        assignor: Assignor,
        members: Vec<Member>,
    },
    /// Has joined. The leader's request holds the assignment of every member.
    Syncing {
        assignor: Assignor,
        assignments: Vec<SyncGroupRequestAssignment>,
    },
    /// Reads its partitions.
    Stable,
    /// Still has its partitions; the application is to give them up.
    Rebalancing,
    /// The application has given them up. The last commit is still to be made.
    Released,
    /// The last commit and LeaveGroup are still to be made.
    Leaving,
    Left,
}

/// The topics of the group and their partition counts, which the leader watches for changes.
#[derive(Debug)]
struct Watched {
    counts: PartitionCounts,
    topics: BTreeSet<Arc<str>>,
    recount_at: Instant,
}

/// One member of a group.
#[derive(Debug)]
pub(super) struct ClassicMember {
    group: GroupId,
    config: MemberConfig,
    /// The topics to read.
    topics: BTreeSet<Arc<str>>,
    /// The topics of the last JoinGroup.
    joined_topics: BTreeSet<Arc<str>>,
    member_id: StrBytes,
    generation: i32,
    phase: Phase,
    heartbeat_at: Instant,
    /// `None` for a follower.
    watched: Option<Watched>,
    to_commit: Offsets,
}

impl ClassicMember {
    pub(super) fn new(group: &str, topics: BTreeSet<Arc<str>>, config: MemberConfig, now: Instant) -> Self {
        Self {
            group: GroupId(StrBytes::from_string(group.to_owned())),
            config,
            topics,
            joined_topics: BTreeSet::new(),
            member_id: StrBytes::new(),
            generation: -1,
            phase: Phase::Joining { at: now },
            heartbeat_at: now,
            watched: None,
            to_commit: Offsets::new(),
        }
    }
}

impl MemberState for ClassicMember {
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
        if matches!(self.phase, Phase::Rebalancing) {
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
        if !self.to_commit.is_empty() {
            return Next::Ask(Request::Commit(self.commit_request()));
        }
        match &self.phase {
            Phase::Released => {
                self.phase = Phase::Joining { at: now };
                self.next(now)
            }
            Phase::Joining { at } if *at > now => Next::Wait(*at),
            Phase::Joining { .. } => {
                self.joined_topics.clone_from(&self.topics);
                Next::Ask(Request::Join(self.join_request()))
            }
            Phase::Leading { members, .. } => {
                let topics = members.iter().flat_map(|member| &member.subscription.topics).cloned().into_set();
                Next::Ask(Request::Count(topics))
            }
            Phase::Syncing { assignor, assignments } => {
                Next::Ask(Request::Sync(self.sync_request(*assignor, assignments.clone())))
            }
            Phase::Stable if self.topics != self.joined_topics => Next::Tell(self.rebalance()),
            Phase::Stable | Phase::Rebalancing if self.heartbeat_at <= now => {
                let request = HeartbeatRequest::default().with_group_id(self.group.clone());
                let request = request.with_generation_id(self.generation).with_member_id(self.member_id.clone());
                Next::Ask(Request::Heartbeat(request.with_group_instance_id(self.config.instance())))
            }
            Phase::Stable => match &self.watched {
                Some(watched) if watched.recount_at <= now => Next::Ask(Request::Count(watched.topics.clone())),
                Some(watched) => Next::Wait(self.heartbeat_at.min(watched.recount_at)),
                None => Next::Wait(self.heartbeat_at),
            },
            Phase::Rebalancing => Next::Wait(self.heartbeat_at),
            // A static member keeps its partitions until its session ends (KIP-345).
            Phase::Leaving if self.member_id.is_empty() || self.config.instance_id.is_some() => {
                self.phase = Phase::Left;
                Next::Tell(GroupEvent::Left)
            }
            Phase::Leaving => {
                let member = MemberIdentity::default().with_member_id(self.member_id.clone());
                let request = LeaveGroupRequest::default().with_group_id(self.group.clone());
                Next::Ask(Request::Leave(request.with_members(vec![member])))
            }
            Phase::Left => Next::Tell(GroupEvent::Left),
        }
    }

    fn on_answer(&mut self, now: Instant, answer: Answer) -> Result<Option<GroupEvent>, ErrorCode> {
        match answer {
            Answer::Join(response) => self.on_join(now, response).map(|()| None),
            Answer::Count(counts) => Ok(self.on_counts(now, counts)),
            Answer::Sync(response) => self.on_sync(now, response),
            Answer::Heartbeat(response) => {
                self.heartbeat_at = now + self.config.heartbeat_interval;
                self.on_refusal(now, ErrorCode::from_code(response.error_code))
            }
            Answer::Commit(response) => self.on_refusal(now, refusal_of(&response)),
            Answer::ConsumerHeartbeat(_) | Answer::TopicIds(_) => unreachable!("a classic member does not ask so"),
            Answer::Leave => {
                self.phase = Phase::Left;
                Ok(Some(GroupEvent::Left))
            }
        }
    }
}

impl ClassicMember {
    fn on_join(&mut self, now: Instant, response: JoinGroupResponse) -> Result<(), ErrorCode> {
        if !matches!(self.phase, Phase::Joining { .. }) {
            return Ok(());
        }
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => {}
            ErrorCode::MemberIdRequired => {
                self.member_id = response.member_id;
                return Ok(());
            }
            code @ (ErrorCode::UnknownMemberId | ErrorCode::RebalanceInProgress) => {
                self.rejoin(now, code);
                return Ok(());
            }
            code => return Err(code),
        }
        let named = |assignor: &Assignor| Some(assignor.name()) == response.protocol_name.as_deref();
        let assignor = Assignor::ALL.into_iter().find(named).ok_or(ErrorCode::InconsistentGroupProtocol)?;
        self.generation = response.generation_id;
        let is_leader = response.leader == response.member_id;
        self.member_id = response.member_id;
        self.watched = None;
        self.phase = if is_leader {
            let member = |member: JoinGroupResponseMember| {
                let subscription = Subscription::decode(&member.metadata)?;
                Some(Member { id: member.member_id, instance_id: member.group_instance_id, subscription })
            };
            let members = response.members.into_iter().map(member).collect::<Option<_>>();
            Phase::Leading { assignor, members: members.ok_or(ErrorCode::InconsistentGroupProtocol)? }
        } else {
            Phase::Syncing { assignor, assignments: Vec::new() }
        };
        Ok(())
    }

    fn on_counts(&mut self, now: Instant, counts: PartitionCounts) -> Option<GroupEvent> {
        match &mut self.phase {
            Phase::Leading { assignor, members } => {
                let assignments = assignor.assign(members, &counts).into_iter().map(|(member, partitions)| {
                    let assignment = encode_assignment(&partitions);
                    SyncGroupRequestAssignment::default().with_member_id(member).with_assignment(assignment)
                });
                let assignments = assignments.collect();
                let topics = members.iter().flat_map(|member| &member.subscription.topics).cloned().into_set();
                self.watched = Some(Watched { counts, topics, recount_at: now + RECOUNT_INTERVAL });
                self.phase = Phase::Syncing { assignor: *assignor, assignments };
                None
            }
            Phase::Stable => {
                let watched = self.watched.as_mut()?;
                watched.recount_at = now + RECOUNT_INTERVAL;
                (watched.counts != counts).then(|| self.rebalance())
            }
            _ => None,
        }
    }

    fn on_sync(&mut self, now: Instant, response: SyncGroupResponse) -> Result<Option<GroupEvent>, ErrorCode> {
        if !matches!(self.phase, Phase::Syncing { .. }) {
            return Ok(None);
        }
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => {
                let assigned = assigned_partitions(response.assignment).into_iter().into_set();
                self.phase = Phase::Stable;
                self.heartbeat_at = now + self.config.heartbeat_interval;
                Ok(Some(GroupEvent::Assigned(assigned)))
            }
            code @ (ErrorCode::RebalanceInProgress | ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration) => {
                self.rejoin(now, code);
                Ok(None)
            }
            code => Err(code),
        }
    }

    /// Follows the code of an answer to Heartbeat or OffsetCommit.
    fn on_refusal(&mut self, now: Instant, code: ErrorCode) -> Result<Option<GroupEvent>, ErrorCode> {
        match (code, &self.phase) {
            (ErrorCode::None, _) => Ok(None),
            (ErrorCode::RebalanceInProgress, Phase::Stable) => Ok(Some(self.rebalance())),
            (ErrorCode::RebalanceInProgress, _) => Ok(None),
            (ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration, phase) => match phase {
                Phase::Stable | Phase::Rebalancing | Phase::Released => {
                    self.rejoin(now, code);
                    Ok(Some(GroupEvent::Lost))
                }
                Phase::Leaving => Ok(Some(GroupEvent::Lost)),
                _ => Ok(None),
            },
            (code, _) => Err(code),
        }
    }

    fn rebalance(&mut self) -> GroupEvent {
        self.phase = Phase::Rebalancing;
        GroupEvent::Rebalancing
    }

    /// Joins again after a refusal. Only an unknown member needs another id.
    fn rejoin(&mut self, now: Instant, code: ErrorCode) {
        if code == ErrorCode::UnknownMemberId {
            self.member_id = StrBytes::new();
        }
        self.to_commit.clear();
        self.phase = Phase::Joining { at: now + REJOIN_PAUSE };
    }

    fn join_request(&self) -> JoinGroupRequest {
        let subscription =
            Subscription { topics: self.topics.clone(), owned: BTreeSet::new(), generation: self.generation };
        let metadata = subscription.encode();
        let protocol = |assignor: Assignor| {
            let name = StrBytes::from_static_str(assignor.name());
            JoinGroupRequestProtocol::default().with_name(name).with_metadata(metadata.clone())
        };
        // A group whose members have no assignor in common refuses the last of them, so both are always offered.
        let mut assignors = Assignor::ALL;
        assignors.sort_by_key(|assignor| Some(assignor.name()) != self.config.assignor.as_deref());
        JoinGroupRequest::default()
            .with_group_id(self.group.clone())
            .with_session_timeout_ms(self.config.session_timeout.as_millis().min(i32::MAX as u128) as i32)
            .with_group_instance_id(self.config.instance())
            .with_rebalance_timeout_ms(REBALANCE_TIMEOUT.as_millis() as i32)
            .with_member_id(self.member_id.clone())
            .with_protocol_type(StrBytes::from_static_str(CONSUMER))
            .with_protocols(assignors.map(protocol).to_vec())
    }

    fn sync_request(&self, assignor: Assignor, assignments: Vec<SyncGroupRequestAssignment>) -> SyncGroupRequest {
        SyncGroupRequest::default()
            .with_group_id(self.group.clone())
            .with_generation_id(self.generation)
            .with_member_id(self.member_id.clone())
            .with_group_instance_id(self.config.instance())
            .with_protocol_type(Some(StrBytes::from_static_str(CONSUMER)))
            .with_protocol_name(Some(StrBytes::from_static_str(assignor.name())))
            .with_assignments(assignments)
    }

    fn commit_request(&mut self) -> OffsetCommitRequest {
        commit_of(&std::mem::take(&mut self.to_commit))
            .with_group_id(self.group.clone())
            .with_generation_id_or_member_epoch(self.generation)
            .with_member_id(self.member_id.clone())
            .with_group_instance_id(self.config.instance())
    }
}
