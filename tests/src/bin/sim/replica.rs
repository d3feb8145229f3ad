//! One replica of a simulated broker: its log, its role, and what a leader claims and answers.

use weir_broker::partition::decide::hand_over::HandOver;
use weir_broker::partition::decide::{FollowerState, LeaderState, LocalLog, TakenRole};
use weir_controller::image::PartitionRegistration;
use weir_controller::record::PartitionChangeRecord;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId};

use crate::directories::DIRECTORIES;
use crate::message::{Address, Message};
use crate::model_log::{Entry, ModelLog};

/// The state of a broker's role for a partition.
pub(crate) enum Role {
    Idle,
    Leader { state: Box<LeaderState>, waiting: Vec<(Offset, u64)>, asked_ms: i64 },
    Follower { state: FollowerState, asked: Option<(u64, i64)> },
}

pub(crate) struct Replica {
    pub(crate) log: ModelLog,
    pub(crate) role: Role,
    /// Index of the directory that it lies in.
    pub(crate) directory: usize,
    /// Whether a change of role waits for the disk to answer.
    pub(crate) is_role_late: bool,
    /// The role that the metadata gave last; none since the process started.
    pub(crate) taken: Option<TakenRole>,
    pub(crate) min_insync: usize,
    pub(crate) hand_over: Option<HandOver>,
    /// The values of the writes that the hand-over holds.
    pub(crate) held: Vec<u64>,
}

impl Replica {
    pub(crate) fn new(partition: usize) -> Self {
        let directory = partition % DIRECTORIES;
        Self {
            log: ModelLog::default(),
            role: Role::Idle,
            directory,
            is_role_late: false,
            taken: None,
            min_insync: 1,
            hand_over: None,
            held: Vec::new(),
        }
    }

    /// Whether it leads with too few replicas in sync.
    pub(crate) fn is_under_min_isr(&self) -> bool {
        matches!(&self.role, Role::Leader { state, .. } if state.is_under_min_isr())
    }

    /// The epoch in which it leads, if it does.
    pub(crate) fn leads(&self) -> Option<LeaderEpoch> {
        self.leader_state().map(LeaderState::leader_epoch)
    }

    pub(crate) fn leader_state(&self) -> Option<&LeaderState> {
        match &self.role {
            Role::Leader { state, .. } => Some(state),
            _ => None,
        }
    }
}

/// A high watermark that a leader has reached.
pub(crate) struct Claim {
    pub(crate) partition: usize,
    pub(crate) epoch: LeaderEpoch,
    pub(crate) high_watermark: Offset,
    /// Whether the leader would report it to clients.
    pub(crate) is_told: bool,
}

/// Effects of a broker since its last step.
#[derive(Default)]
pub(crate) struct Outbox {
    /// Messages that it sends.
    pub(crate) messages: Vec<(Address, Box<Message>)>,
    /// High watermarks that it has reached as a leader.
    pub(crate) claims: Vec<Claim>,
    /// Whether a log has become shorter, or counts as intact again.
    pub(crate) has_less: bool,
}

impl Outbox {
    pub(crate) fn push(&mut self, (to, message): (Address, Message)) {
        self.messages.push((to, Box::new(message)));
    }
}

impl Replica {
    /// Appends entries, if it leads.
    pub(crate) fn append(&mut self, partition: usize, entries: &[Entry], now_ms: i64, out: &mut Outbox) {
        if let (false, Role::Leader { state, .. }) = (entries.is_empty(), &mut self.role) {
            self.log.append(entries);
            let moved = state.on_append(self.log.log_end_offset(), now_ms);
            self.advance(partition, moved, out);
        }
    }

    /// Takes a new high watermark, and acknowledges the records that waited for it.
    pub(crate) fn advance(&mut self, partition: usize, moved: Option<Offset>, out: &mut Outbox) {
        let Some(high_watermark) = moved else { return };
        self.log.raise_high_watermark(high_watermark);
        if let Role::Leader { state, waiting, .. } = &mut self.role {
            let is_told = state.visible_high_watermark().is_some();
            out.claims.push(Claim { partition, epoch: state.leader_epoch(), high_watermark, is_told });
            let epoch = state.leader_epoch();
            waiting.retain(|(required, value)| {
                let done = *required <= high_watermark;
                if done {
                    let outcome = Ok((epoch, *required + -1));
                    out.push((Address::Client, Message::Produced { partition, value: *value, outcome }));
                }
                !done
            });
        }
    }

    /// Takes the producers that wait. They go on waiting while the broker leads without a break, in whatever epoch.
    pub(crate) fn take_waiting(&mut self) -> Vec<(Offset, u64)> {
        match &mut self.role {
            Role::Leader { waiting, .. } => std::mem::take(waiting),
            _ => Vec::new(),
        }
    }

    /// Gives up the role. Waiting producers are told that the outcome is unknown.
    pub(crate) fn drop_role(&mut self, partition: usize, out: &mut Outbox) {
        if let Role::Leader { waiting, .. } = std::mem::replace(&mut self.role, Role::Idle) {
            for (_, value) in waiting {
                let outcome = Err(ErrorCode::NotLeaderOrFollower);
                out.push((Address::Client, Message::Produced { partition, value, outcome }));
            }
        }
    }
}

/// The registration as a leader sees it that does not know eligible leaders.
pub(crate) fn without_eligible(registration: &PartitionRegistration) -> PartitionRegistration {
    let forget = PartitionChangeRecord {
        eligible_leader_replicas: Some(Vec::new()),
        ..PartitionChangeRecord::new(TopicId::nil(), PartitionIndex(0))
    };
    let mut forgetful = registration.after(&forget);
    forgetful.partition_epoch = registration.partition_epoch;
    forgetful
}
