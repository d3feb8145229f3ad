//! Decides whether consumers attend to a group. Pure.
//!
//! A survey seldom meets a consumer that crashes and restarts, so the group's rebalances count beside its present members.

use weir_coordinator::group::GroupSummary;
use weir_private::groups::LONG_MS;

/// The rebalances from which a group is restless. A consumer that starts and stops three times causes so many.
const RESTLESS_REBALANCES: usize = 6;
/// The time in which they are counted.
const RESTLESS_WITHIN_MS: u64 = 600_000;

/// Whether the group has no members, but had one within [`LONG_MS`].
pub(super) fn is_just_left(summary: &GroupSummary, wall_ms: i64) -> bool {
    summary.members == 0 && rebalances(summary, LONG_MS, wall_ms) > 0
}

/// Whether the group's offsets should move: its members have their partitions, or keep coming and going.
pub(super) fn is_reading(summary: &GroupSummary, wall_ms: i64) -> bool {
    (summary.members > 0 && summary.state.as_str() == "Stable") || is_restless(summary, wall_ms)
}

/// Whether the group has members, or is between two of them.
pub(super) fn is_attended(summary: &GroupSummary, wall_ms: i64) -> bool {
    summary.members > 0 || is_restless(summary, wall_ms)
}

fn is_restless(summary: &GroupSummary, wall_ms: i64) -> bool {
    summary.state.as_str() != "NotReady"
        && rebalances(summary, LONG_MS, wall_ms) > 0
        && rebalances(summary, RESTLESS_WITHIN_MS, wall_ms) >= RESTLESS_REBALANCES
}

fn rebalances(summary: &GroupSummary, within_ms: u64, wall_ms: i64) -> usize {
    summary.rebalanced_ms.iter().filter(|at_ms| wall_ms.abs_diff(**at_ms) < within_ms).count()
}
