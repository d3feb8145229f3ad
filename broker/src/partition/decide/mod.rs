//! The decisions of replication: which role a broker has by the metadata, what follows from followers' fetches for a
//! leader, and from a leader's answers for a follower, and what a cleaned log may lose beside the other replicas.
//!
//! Pure: no file, socket, clock or lock. Time is an argument, in milliseconds of one machine's monotonic clock, and
//! never compared with another machine's. A leader never changes its ISR alone: it proposes a change, and until the
//! controller has answered, it counts with the larger of the committed and the proposed ISR (KIP-497), so the high
//! watermark is safe whatever the answer is. Corresponds to Kafka's `Partition`, `Replica` and `PartitionState`.

mod cleaned;
mod follower;
mod follower_progress;
pub mod hand_over;
mod in_sync;
mod leader;
mod pulse;
mod role;
mod stale;
mod throttle;
pub mod tier;
mod truncation;

pub use cleaned::{CleanedReplica, cleaned_by_all, is_outdated};
pub use follower::{
    DEFAULT_BACKOFF_MS, FetchedPartition, FollowerState, FollowerStep, LocalLog, NO_RECORDS, NextFetch, Restart,
};
pub use follower_progress::{FollowerFetch, FollowerProgress, RollCall, StaleFetch};
pub use in_sync::{InSyncReplicas, IsrProposal, ProposalOutcome};
pub use leader::{Candidate, FetchEffects, FetchRefusal, LeaderSettings, LeaderState, LogAtElection};
pub use pulse::Pulse;
pub use role::{Role, RoleChange, RoleHolder, TakenRole};
pub use stale::has_gap;
pub use throttle::Throttle;
pub use truncation::{EpochEnd, NoCommonEpoch, Truncation, divergence, skips_records, truncation};
