//! The group coordinator: classic, consumer, share and streams groups, and committed offsets, kept in `__consumer_offsets`.
//!
//! - `shard`: the pure core, one state machine per partition of `__consumer_offsets`; one file per operation.
//! - `state`: its durable half, changed only by replay. `classic`: its soft half, the classic groups with members.
//! - `epochs`: groups whose assignments the coordinator computes, which are durable whole. `consumer` (KIP-848), `share`
//!   (KIP-932) and `streams` (KIP-1071) are its three kinds, each with its assignors.
//! - `record`: the records, in Kafka's byte format. `timeline`: the last rebalances, in memory.
//! - `coordinator`: the wire requests. [`crate`] runs the shards, appends their records, releases answers.
//!
//! # A request
//!
//! 1. FindCoordinator names the leader of the `__consumer_offsets` partition that the group's id hashes to.
//! 2. There `coordinator` turns each request into an operation on that partition's shard, which returns records and
//!    answers.
//! 3. The runtime appends the records, replays them into the shard, and sends the answers once the records are
//!    replicated.
//! 4. OffsetFetch writes nothing. If it asks for stable offsets, its answer waits for a round trip to the followers, so
//!    that a coordinator which was replaced, and does not know it yet, returns no old ones. `docs/reference/groups.md` has the
//!    exceptions.
//!
//! # Invariants
//!
//! - Consumer, share and streams groups are three kinds of one group with epochs (`epochs`). A kind adds its records
//!   and its assignor.
//! - No partition is assigned to two members of a consumer group. No member learns an assignment before its record is
//!   replicated.
//! - The state of a share partition has one owner, the leader that opened it last. No acknowledgement is confirmed
//!   before a write of that owner is replicated.

mod classic;
mod cluster_view;
mod config;
mod consumer;
mod coordinator;
mod epochs;
mod group_type;
mod ids;
mod rebalance_cause;
mod record;
mod shard;
mod share;
mod state;
mod streams;
mod timeline;
mod timers;

pub use classic::{ClassicState, Protocol};
pub use cluster_view::ClusterView;
pub use config::{ConsumerConfig, GroupConfig, GroupTiming, MigrationPolicy, StreamsSettings};
pub use consumer::assignor::Assignor;
pub use consumer::pattern::TopicPattern;
pub use consumer::{Consumer, ConsumerGroup, ConsumerMember};
pub use coordinator::{GroupCoordinator, GroupProgress, LAST_PARTITION_ERROR_VERSION, RequestContext};
pub use coordinator::{heartbeat_error, refused_commit, undescribed_consumer_group};
pub use epochs::{EpochGroup, EpochMember, Kind, Subscription};
pub use group_type::GroupType;
pub use ids::{GroupId, InstanceId, MemberId};
pub use record::{
    AssignmentBasis, ClassicMembership, ConsumerRecord, CoordinatorRecord, CurrentAssignment, Description, GroupEpoch,
    GroupMetadataValue, GroupRecord, HeldPartitions, MemberMetadata, MemberState, MemberSubscription, OffsetCommitKey,
    OffsetCommitValue, Partitions, ResolvedPattern, Role, ShareHead, ShareRecord, ShareStateRecord, StreamsRecord,
    StreamsSubscription, TargetEpoch, Task, Tasks, TopicIdPartition, Topology, TopologyRecord, named_topics,
};
pub use shard::{
    Answer, Effects, GroupCoordinatorShard, GroupError, GroupHistory, GroupSummary, HeartbeatAnswer, JoinContext,
    ListFilter, PatternMatches, PatternSearch, StreamsAnswer,
};
pub use share::{Share, ShareGroup};
pub use state::{DurableState, Group, OffsetAndMetadata, Offsets, PendingOffsets, ShareStates, TopicOffsets};
pub use streams::{Streams, StreamsGroup, StreamsStatus};
pub use timeline::{NamedUnit, NotedCause, Rebalance, Shift, Shifts};
