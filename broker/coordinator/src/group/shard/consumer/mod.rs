//! The operations on consumer groups (KIP-848): the part of Kafka's `GroupMetadataManager` that is about them.
//!
//! They build on `epochs`, which has the drafts, members and deadlines.
//!
//! | file | owns |
//! |---|---|
//! | `heartbeat`, `leave` | ConsumerGroupHeartbeat of members that join or stay, and of those that go |
//! | `epoch`, `target` | when the group's epoch grows; new targets |
//! | `patterns` | when regular expressions are resolved, and what follows from the result |
//! | `classic_members`, `upgrade`, `downgrade` | members of the classic protocol; the change of a group's type |
//! | `draft`, `describe` | partitions by id and by name; ConsumerGroupDescribe |
//!
//! # A rebalance
//!
//! 1. A heartbeat or a timer changes the members or finds other topics, and `epoch.rs` begins a new epoch of the group.
//! 2. The next heartbeat has an assignor compute every member's target, at most once a second (`target.rs`).
//! 3. Each heartbeat moves its own member a step towards its target (`group/epochs/reconcile.rs`): first the member
//!    gives up partitions, and then it gets those that no other member holds.

mod classic_members;
mod describe;
mod downgrade;
mod draft;
mod epoch;
mod heartbeat;
mod leave;
mod patterns;
mod target;
mod upgrade;

pub use heartbeat::HeartbeatAnswer;
pub(super) use patterns::PatternProgress;
pub use patterns::{PatternMatches, PatternSearch};

use super::epochs::GroupError;
use crate::group::consumer::Consumer;

type Draft = super::epochs::Draft<Consumer>;
