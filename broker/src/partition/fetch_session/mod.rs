//! Incremental fetch sessions (KIP-227): they remember a fetcher's partitions and their last answers, so that only
//! changes are sent.
//!
//! A pure core: time and new ids are arguments. The cache has a fixed number of slots; a fetcher without one is served
//! without a session. A session's partitions are kept in the order in which they are served, and a partition that
//! returned data moves to the end, so that none starves. A partition without news *rests*: requests leave it
//! out until it is woken (`api/records/fetch/watched.rs`).

mod cache;
mod session;
mod slots;

pub use cache::{FetchPlan, FetchSessionCache, SessionRequest};
pub use session::{FetchPartition, FetchSession, PartitionAnswer};

/// The epoch of a request for a new session.
pub const INITIAL_EPOCH: i32 = 0;
/// The epoch of a request without a session.
pub const FINAL_EPOCH: i32 = -1;
/// The session id that stands for no session.
pub const NO_SESSION: i32 = 0;
/// Time after which a session's slot may be taken: from an idle session, or from one that has had the slot for so long
/// against a larger one.
pub const EVICTION_MS: i64 = 120_000;
