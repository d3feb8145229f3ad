//! The one account of the bytes that background work has in flight on the network.
//!
//! A flow is the traffic with one peer for one purpose. It may begin a transfer while it has fewer bytes in flight than the
//! account has free, or than its guaranteed share. So a single flow gets half of the account, and two get a third each.
//!
//! Invariant: a flow without room has transfers of its own, and has room once they end. So it never depends on another
//! flow, whose peer may be silent, and no flow needs to wake another.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The size of the account.
const ACCOUNT_BYTES: u64 = 256 << 20;
/// The bytes that each flow may have in flight even if the account is empty.
const GUARANTEED_BYTES: u64 = 16 << 20;

static ALL_BYTES: AtomicU64 = AtomicU64::new(0);

/// The transfers with one peer for one purpose.
#[derive(Debug)]
pub struct Flow {
    own_bytes: AtomicU64,
    all_bytes: &'static AtomicU64,
}

impl Default for Flow {
    fn default() -> Self {
        Self { own_bytes: AtomicU64::new(0), all_bytes: &ALL_BYTES }
    }
}

impl Flow {
    /// The bytes that the flow may add. Unless this is zero, a transfer that cannot be divided may exceed it.
    pub fn room_bytes(&self) -> u64 {
        let free = ACCOUNT_BYTES.saturating_sub(self.all_bytes.load(Ordering::Relaxed));
        free.max(GUARANTEED_BYTES).saturating_sub(self.own_bytes.load(Ordering::Relaxed))
    }

    /// Counts a transfer for which the caller has found room.
    pub fn begin(self: &Arc<Self>, bytes: u64) -> InFlight {
        let bytes = bytes.min(ACCOUNT_BYTES);
        self.own_bytes.fetch_add(bytes, Ordering::Relaxed);
        self.all_bytes.fetch_add(bytes, Ordering::Relaxed);
        InFlight { flow: self.clone(), bytes }
    }
}

/// Bytes that are in flight until this is dropped.
#[derive(Debug)]
#[must_use]
pub struct InFlight {
    flow: Arc<Flow>,
    bytes: u64,
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.flow.own_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
        self.flow.all_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    fn flows<const COUNT: usize>() -> [Arc<Flow>; COUNT] {
        let all_bytes = &*Box::leak(Box::default());
        [(); COUNT].map(|()| Arc::new(Flow { all_bytes, ..Flow::default() }))
    }

    /// Begins transfers of a MiB while there is room.
    fn fill(flow: &Arc<Flow>) -> Vec<InFlight> {
        std::iter::from_fn(|| (flow.room_bytes() > 0).then(|| flow.begin(MIB))).collect()
    }

    #[test]
    fn flows_that_are_stuck_leave_every_other_its_share() {
        let flows = flows::<7>();
        let stuck = flows.each_ref().map(fill);
        assert_eq!(stuck.map(|transfers| transfers.len()), [128, 64, 32, 16, 16, 16, 16]);
        assert_eq!(flows[0].room_bytes(), ACCOUNT_BYTES);
    }

    #[test]
    fn busy_flows_come_to_equal_shares_within_the_account() {
        let flows = flows::<3>();
        let mut transfers = flows.each_ref().map(fill);
        for turn in (0..3).cycle().take(300) {
            transfers[turn].pop();
            transfers[turn].extend(fill(&flows[turn]));
        }
        assert!(transfers.iter().all(|own| own.len().abs_diff(64) <= 1));
    }

    #[test]
    fn a_transfer_beyond_the_account_stops_only_its_own_flow() {
        let [own, other] = flows();
        let _huge = own.begin(u64::MAX);
        assert_eq!([own.room_bytes(), other.room_bytes()], [0, GUARANTEED_BYTES]);
    }
}
