//! Cluster metadata: records, image, decisions, and the Raft quorum that makes them durable.
//!
//! # Invariants
//!
//! - An answered change is fsynced on a majority and applied. A decision of one term is never proposed in another, and
//!   no change of the quorum's members runs beside a proposal.
//! - At a start, a node fsyncs its log and its vote before it relies on them, because the last process may have been
//!   killed before its fsync.
//! - A node that meets a record or feature level of a newer release stops before it applies any part of that entry. At
//!   a start, it stops before it writes any metadata.
//! - A member of the quorum is a node with its directory. A node that returns without its directory or its metadata log
//!   is another member.
//! - Two processes of one member, as after a copy of its directory, never take part together. While the first is heard,
//!   the second is rejected and stands for no election.
//! - Voters change only if a majority of the new voters answers. Only an operator gives back a vote that an operator
//!   removed.
//! - A provisioner removes only a retired broker. No broker with a replica is retired, and no retired broker gets a
//!   replica.
//! - A broker in service is restarted for a newer program or settings only while all others serve and every replica is
//!   in sync.
//! - A feature level is finalized only if every registered broker and every voter supports it. Until then, nothing is
//!   written that the previous release cannot read.

pub mod autoscale;
pub mod balance;
pub mod decide;
pub mod forward;
pub mod image;
pub mod liveness;
pub mod moves;
pub mod quorum;
pub mod quota;
pub mod record;
pub mod zones;
