//! The rule of a change of routes, for the batches that one client connection brings for one partition.
//!
//! A client moves only to the broker that Metadata names. So there the first batch after each change of routes waits until
//! the client's other routes have drained. A batch on any other route never waits: it is the older one.

use weir_protocol::ids::PartitionEpoch;

/// Changes whenever the routes to a partition may have changed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RouteVersion {
    /// The number of changes of `replication.path`.
    pub path_switches: u32,
    /// Covers the leader and the ISR.
    pub partition_epoch: PartitionEpoch,
}

/// The state of one partition on one client connection, at a leader or a stand-in.
#[derive(Clone, Debug, Default)]
pub struct Inlet {
    named: Option<RouteVersion>,
    received: u64,
    drained: u64,
}

impl Inlet {
    /// Whether the batch waits for the other routes. `named` is set if Metadata gives this broker to the client.
    pub fn on_batch(&mut self, named: Option<RouteVersion>) -> bool {
        self.received += 1;
        std::mem::replace(&mut self.named, named) != named && named.is_some()
    }

    /// The number of batches so far.
    pub fn received(&self) -> u64 {
        self.received
    }

    /// Notes that the first `count` batches are appended or have failed.
    pub fn on_drained(&mut self, count: u64) {
        self.drained = self.drained.max(count);
    }

    /// Whether another route must wait for this one.
    pub fn is_in_use(&self) -> bool {
        self.drained < self.received
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_batch_on_a_named_route_waits() {
        let mut inlet = Inlet::default();
        let version = |path_switches| RouteVersion { path_switches, ..RouteVersion::default() };
        let waits = [Some(0), Some(0), None, Some(0), Some(2), Some(2)].map(|it| inlet.on_batch(it.map(version)));
        assert_eq!(waits, [true, false, false, true, true, false]);
    }

    #[test]
    fn a_batch_during_a_drain_keeps_the_route_in_use() {
        let mut inlet = Inlet::default();
        inlet.on_batch(None);
        inlet.on_batch(None);
        inlet.on_drained(1);
        assert!(inlet.is_in_use());
        inlet.on_drained(2);
        assert!(!inlet.is_in_use());
    }
}
