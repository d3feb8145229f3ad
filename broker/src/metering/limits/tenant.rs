//! One principal on one broker: its share of each limit, its use, and the waits that it was given.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use weir_controller::quota::{Demand, Share};

use super::rate::Rate;
use super::{Bound, MAX_DEBT, MAX_SHORT_WAIT, Shared};

/// Time for which a tenant counts as throttled after a wait has ended.
const LATELY_NS: u64 = 10_000_000_000;

/// A principal. All its connections share it.
#[derive(Debug)]
pub(crate) struct Tenant {
    /// The principal, as ACLs name it.
    pub(super) principal: Arc<str>,
    /// By [`Shared`].
    uses: [Use; Shared::ALL.len()],
    /// By [`Bound`].
    waits: [Waits; Bound::ALL.len()],
}

#[derive(Debug)]
struct Use {
    /// The share of a rate.
    rate: Rate,
    /// The share of connections.
    max_count: AtomicU64,
    is_by_own_limit: AtomicBool,
    /// The amount since the last round, or the connections that are open.
    counted: AtomicU64,
    /// The amount per second in the last round.
    per_second: AtomicU64,
}

#[derive(Debug, Default)]
struct Waits {
    time_ms: AtomicU64,
    /// The time until which the tenant counts as throttled.
    shown_until_ns: AtomicU64,
}

impl Tenant {
    pub(super) fn new(principal: Arc<str>) -> Self {
        let uses = Shared::ALL.map(|shared| Use {
            // Requests wait for a short time only, so they would never pay a larger debt off.
            rate: Rate::new(if shared == Shared::Requests { MAX_SHORT_WAIT } else { MAX_DEBT }),
            max_count: AtomicU64::new(u64::MAX),
            is_by_own_limit: AtomicBool::new(false),
            counted: AtomicU64::new(0),
            per_second: AtomicU64::new(0),
        });
        Self { principal, uses, waits: Default::default() }
    }

    pub(super) fn set_share(&self, shared: Shared, share: Share, now_ns: u64) {
        let used = &self.uses[shared as usize];
        used.is_by_own_limit.store(share.is_by_own_limit, Ordering::Relaxed);
        match shared {
            Shared::Connections => used.max_count.store(share.amount as u64, Ordering::Relaxed),
            _ => used.rate.set(share.amount, now_ns),
        }
    }

    /// The limit that sets the tenant's share.
    pub(super) fn bound(&self, shared: Shared) -> Bound {
        let is_own = self.uses[shared as usize].is_by_own_limit.load(Ordering::Relaxed);
        if is_own { shared.of_tenant() } else { shared.of_cluster() }
    }

    pub(super) fn rate(&self, shared: Shared) -> &Rate {
        &self.uses[shared as usize].rate
    }

    /// Counts a use of a rate. Returns the debt after it.
    pub(super) fn charge(&self, shared: Shared, amount: u64, now_ns: u64) -> Duration {
        self.uses[shared as usize].counted.fetch_add(amount, Ordering::Relaxed);
        self.rate(shared).charge(amount, now_ns)
    }

    /// Counts a connection, if the share has room for it.
    pub(super) fn open_connection(&self) -> bool {
        let Use { max_count, counted, .. } = &self.uses[Shared::Connections as usize];
        let one_more = |open| (open < max_count.load(Ordering::Relaxed)).then_some(open + 1);
        counted.try_update(Ordering::Relaxed, Ordering::Relaxed, one_more).is_ok()
    }

    pub(super) fn close_connection(&self) {
        self.uses[Shared::Connections as usize].counted.fetch_sub(1, Ordering::Relaxed);
    }

    /// Ends a round that took `seconds`. Returns the demand in it, unless there was none.
    pub(super) fn end_round(&self, shared: Shared, seconds: f64, now_ns: u64) -> Option<Demand> {
        let Use { rate, counted, per_second, .. } = &self.uses[shared as usize];
        if shared != Shared::Connections {
            per_second.store((counted.swap(0, Ordering::Relaxed) as f64 / seconds).round() as u64, Ordering::Relaxed);
        }
        match self.used(shared) {
            used if rate.is_exhausted(used, now_ns) => Some(Demand::Hungry),
            0 => None,
            used => Some(Demand::Used(used)),
        }
    }

    /// The rate in the last round, or the connections that are open.
    pub(super) fn used(&self, shared: Shared) -> u64 {
        let Use { counted, per_second, .. } = &self.uses[shared as usize];
        if shared == Shared::Connections { counted } else { per_second }.load(Ordering::Relaxed)
    }

    pub(super) fn note_wait(&self, bound: Bound, wait: Duration, now_ns: u64) {
        let waits = &self.waits[bound as usize];
        waits.time_ms.fetch_add(wait.as_millis() as u64, Ordering::Relaxed);
        waits.shown_until_ns.fetch_max(now_ns + wait.as_nanos() as u64 + LATELY_NS, Ordering::Relaxed);
    }

    pub(super) fn waited_ms(&self, bound: Bound) -> u64 {
        self.waits[bound as usize].time_ms.load(Ordering::Relaxed)
    }

    /// The limits that have held the tenant back lately.
    pub(super) fn throttled_by(&self, now_ns: u64) -> impl Iterator<Item = Bound> {
        let is_recent = move |it: &Bound| now_ns < self.waits[*it as usize].shown_until_ns.load(Ordering::Relaxed);
        Bound::ALL.into_iter().filter(is_recent)
    }

    /// Whether the tenant has no use, no debt and no recent wait.
    pub(super) fn is_idle(&self, now_ns: u64) -> bool {
        let is_unused = |shared| self.used(shared) == 0 && self.rate(shared).is_idle(now_ns);
        Shared::ALL.into_iter().all(is_unused) && self.throttled_by(now_ns).next().is_none()
    }
}
