//! The messages between the simulated machines.

use std::sync::Arc;

use uuid::Uuid;
use weir_broker::partition::decide::{FetchedPartition, FollowerFetch, IsrProposal};
use weir_controller::decide::{
    AlteredPartition, AssignReplicasToDirsRequest, BrokerHeartbeatRequest, ReportLogsRequest,
};
use weir_controller::hand_over::{Notice, Step};
use weir_controller::record::MetadataRecord;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionEpoch};

use crate::group::wire::{GroupAnswer, Question};
use crate::model_log::Entry;
use crate::registration::Applicant;
use crate::transaction::wire::{Answer, Call};

/// Sender or receiver of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Address {
    Controller,
    Broker(BrokerId),
    Client,
    /// A member of a group.
    Member(usize),
    /// The producers of a transactional id.
    Producer(usize),
    /// The administrator's client, which belongs to no group.
    Administrator,
}

/// The records of one commit of the metadata log.
pub(crate) type Commit = Arc<Vec<MetadataRecord>>;

/// Content of a message.
#[derive(Clone, Debug)]
pub(crate) enum Message {
    Register {
        applicant: Applicant,
        /// Number of the attempt in this process.
        attempt: u64,
    },
    Registered {
        incarnation: Uuid,
        attempt: u64,
        epoch: BrokerEpoch,
    },
    Heartbeat(BrokerHeartbeatRequest),
    AssignDirectories(AssignReplicasToDirsRequest),
    ReportLogs(ReportLogsRequest),
    MetadataFetch {
        broker: BrokerId,
        from: usize,
    },
    Metadata {
        from: usize,
        commits: Vec<Commit>,
    },
    Fetch {
        partition: usize,
        id: u64,
        fetch: FollowerFetch,
    },
    /// A leader has appended. In a world with transactions, which wait for replicas at every step, this stands for the
    /// fetch that waits at the leader: without it a follower asks with its next tick.
    Appended {
        partition: usize,
    },
    Fetched {
        partition: usize,
        id: u64,
        epoch: LeaderEpoch,
        answer: FetchedPartition,
        entries: Vec<Entry>,
    },
    AlterPartition {
        partition: usize,
        from: BrokerId,
        broker_epoch: BrokerEpoch,
        epoch: LeaderEpoch,
        proposal: IsrProposal,
        /// Send time, by the sender's clock.
        sent_ms: i64,
    },
    Altered {
        partition: usize,
        epoch: LeaderEpoch,
        asked: PartitionEpoch,
        outcome: Result<AlteredPartition, ErrorCode>,
        /// Send time of the request that this answers.
        sent_ms: i64,
    },
    Produce {
        partition: usize,
        value: u64,
    },
    Produced {
        partition: usize,
        value: u64,
        /// The record's offset, and the epoch of the leader that acknowledged it.
        outcome: Result<(LeaderEpoch, Offset), ErrorCode>,
    },
    /// The answer to a write with `acks=1`.
    Written {
        partition: usize,
        value: u64,
    },
    HandOver {
        step: Step,
        notices: Vec<Notice>,
    },
    StepDone(BrokerId),
    AskGroups(Question),
    GroupAnswered {
        question: Question,
        answer: Arc<GroupAnswer>,
    },
    AskTransactions(Call),
    TransactionAnswered {
        call: Call,
        answer: Answer,
    },
}

impl Message {
    /// The partition of the message, if it is about one alone.
    pub(crate) fn partition(&self) -> Option<usize> {
        match self {
            Self::Fetch { partition, .. }
            | Self::Appended { partition }
            | Self::Fetched { partition, .. }
            | Self::AlterPartition { partition, .. }
            | Self::Altered { partition, .. }
            | Self::Produce { partition, .. }
            | Self::Produced { partition, .. } => Some(*partition),
            Self::AskTransactions(call) => Some(call.partition()),
            _ => None,
        }
    }
}
