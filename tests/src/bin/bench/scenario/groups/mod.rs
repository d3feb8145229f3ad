//! Consumer groups: the cost of many, the speed of a rebalance, and the move of a coordinator.

pub(super) mod failover;
pub(super) mod heartbeats;
pub(super) mod many_offsets;
pub(super) mod rebalance;
