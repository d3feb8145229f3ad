//! Rate limits of throttled replicas on this broker, as leader and as follower (KIP-73).
//!
//! While a rate is used up, a leader leaves the records of replicas that are not in sync out of its answers, and a
//! follower leaves replicas that are behind out of its requests.

use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use weir_controller::image::PartitionSet;
use weir_protocol::ids::BrokerId;

use super::Partition;
use crate::partition::decide::Throttle;

/// The side of replication that a rate limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaSide {
    /// Records that leaders here send to followers.
    Leader,
    /// Records that followers here fetch.
    Follower,
}

/// The rate limits of both sides.
#[derive(Debug)]
pub struct Throttles {
    leader: SharedThrottle,
    follower: SharedThrottle,
    /// Whether every move is throttled, as in serverless mode, and not only the replicas that topics list.
    holds_for_moves: bool,
    /// The partitions that the balancer moves.
    balancer_moves: ArcSwap<PartitionSet>,
}

/// A rate limit, with the bytes it has counted.
#[derive(Debug)]
pub struct SharedThrottle {
    throttle: Mutex<Throttle>,
    bytes: AtomicU64,
}

impl Throttles {
    /// Without limits; once a limit is set, up to `burst_ms` worth of it may pass at once.
    pub fn new(burst_ms: u64) -> Self {
        let throttle = || SharedThrottle { throttle: Mutex::new(Throttle::new(burst_ms)), bytes: AtomicU64::new(0) };
        Self { leader: throttle(), follower: throttle(), holds_for_moves: false, balancer_moves: ArcSwap::default() }
    }

    /// The same, for every move or only for the replicas that topics list.
    pub fn for_moves(self, holds_for_moves: bool) -> Self {
        Self { holds_for_moves, ..self }
    }

    /// Throttles the replicas that these moves add.
    pub fn set_balancer_moves(&self, moves: PartitionSet) {
        self.balancer_moves.store(moves.into());
    }

    /// The rate limit of one side.
    pub fn of(&self, side: ReplicaSide) -> &SharedThrottle {
        match side {
            ReplicaSide::Leader => &self.leader,
            ReplicaSide::Follower => &self.follower,
        }
    }
}

impl SharedThrottle {
    /// Changes the limit, in bytes a second.
    pub fn set_limit(&self, now_ms: i64, limit: Option<u64>) {
        self.throttle.lock().set_limit(now_ms, limit);
    }

    /// Counts bytes of throttled replicas.
    pub fn record(&self, now_ms: i64, bytes: u64) {
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
        self.throttle.lock().record(now_ms, bytes);
    }

    /// The time to check again, if more bytes have passed than the rate allows.
    pub fn exceeded_until(&self, now_ms: i64) -> Option<i64> {
        self.throttle.lock().exceeded_until(now_ms)
    }

    /// Total bytes of throttled replicas.
    pub fn bytes(&self) -> &AtomicU64 {
        &self.bytes
    }
}

impl Partition {
    /// Whether the traffic of the replica here counts against the rate of `side`.
    pub fn is_throttled(&self, side: ReplicaSide) -> bool {
        let config = self.topic.config.load();
        let throttled = match side {
            ReplicaSide::Leader => &config.leader_throttled,
            ReplicaSide::Follower => &config.follower_throttled,
        };
        let is_moving = || match side {
            ReplicaSide::Leader => !self.registration().adding_replicas().is_empty(),
            ReplicaSide::Follower => self.registration().adding_replicas().contains(&self.local.id()),
        };
        throttled.contains(self.index, self.local.id())
            || (self.local.throttles().holds_for_moves && is_moving())
            || (side == ReplicaSide::Follower && self.is_added_by_balancer(self.local.id()))
    }

    /// Whether the balancer is copying the partition to this broker. Only that copy counts against the rates.
    pub fn is_added_by_balancer(&self, broker: BrokerId) -> bool {
        self.local.throttles().balancer_moves.load().contains(&self.key())
            && self.registration().adding_replicas().contains(&broker)
    }

    /// Whether acknowledgements and hand-overs wait for this follower, so that no throttle may hold it back. That begins before
    /// the controller has added it to the ISR.
    pub fn awaits_follower(&self, broker: BrokerId) -> bool {
        self.replica.with_tenure(|tenure| match tenure.known_leader_state() {
            Some(state) => state.lock().in_sync().is_in_maximal(broker),
            None => tenure.registration().isr.contains(&broker),
        })
    }
}
