//! Weir's own APIs about the lag and the rebalances of groups.

pub(super) mod group_lags;
pub(super) mod rebalances;
