//! Transactions: the cost of many small ones, a copy pipeline, and the move of a coordinator.

pub(super) mod copy;
pub(super) mod failover;
pub(super) mod paced;
