//! The balancer of a fixed cluster: decides when replicas move without a command. [`balance`](crate::balance) decides where.
//!
//! Pure: the [`Balancer`] gets the time, the metadata and the brokers' reports once a second, and returns requests. Its shell
//! runs beside the active controller.
//!
//! | file | owns |
//! |---|---|
//! | `watch`, `averages` | the brokers that are down, and the reasons to pause; the load of each partition |
//! | `disk_sizes` | on each broker: the space of deleted logs, which its reports count as free |
//! | `survey` | the cluster as the planner sees it: room on disks, throttles, partitions that must stay |
//! | `proposal` | the moves that rebuild lost replicas, relieve disks or level the load, with their reasons |
//! | `agenda`, `copying` | the time of each plan; the moves that may start, and those to cancel |
//! | `problem` | the work that needs an operator |
//! | `rounds` | the order of all this, and the requests |
//!
//! Invariants:
//!
//! - A move adds at most one replica, and removes the old one only when the new one is in sync.
//! - No move leaves the replicas in service in fewer zones.
//! - Of a pinned partition, only a replica on a broker that is out of service moves. The balancer cancels only its own moves.
//! - Pins and moves under way are in the metadata. All other state is soft, so a new active controller begins each wait again.

mod agenda;
mod averages;
mod copying;
mod disk_sizes;
mod problem;
mod proposal;
mod rounds;
mod survey;
mod watch;

pub use disk_sizes::DiskSizes;
pub use rounds::Balancer;

/// The operator's settings. The shell reads them from the keys `balancer.*`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    /// Whether moves may start. Those under way are watched in any case.
    pub is_on: bool,
    /// Time between two plans, and for which the cluster must be stable before the first.
    pub interval_ms: i64,
    /// Time out of service after which a broker's replicas are rebuilt; `None` for never.
    pub lost_after_ms: Option<i64>,
    /// Use of a broker's disks above which it sheds replicas, in percent.
    pub max_disk_percent: u64,
    /// The throttle of moves on a broker without one of Kafka's.
    pub move_bytes_per_s: u64,
}
