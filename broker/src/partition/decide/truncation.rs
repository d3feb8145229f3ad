//! Where the logs of a leader and a follower diverge, and where the follower truncates its own (KIP-101, KIP-279,
//! KIP-595).
//!
//! A leader compares the end of the follower's last epoch with its own log. If they differ, it answers the fetch with
//! its largest epoch that is not above the follower's, and that epoch's end. The follower truncates to the end of that
//! epoch in the shorter of both logs, or, if it does not have that epoch, to the end of the last one before it. Then it
//! fetches again, until both logs agree.

use weir_controller::record::BucketPointer;
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::FollowerFetch;

/// An epoch and its end in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EpochEnd {
    /// The epoch.
    pub epoch: LeaderEpoch,
    /// The offset after its last record.
    pub end_offset: Offset,
}

/// A truncation, and whether both logs agree after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Truncation {
    /// The new end of the log.
    pub to: Offset,
    /// Whether the follower has the leader's epoch. If not, the next fetch continues the search.
    pub agrees: bool,
}

/// The logs of a follower and its leader have no epoch in common: the follower starts over (OFFSET_OUT_OF_RANGE).
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the log has no epoch as old as {0}")]
pub struct NoCommonEpoch(pub LeaderEpoch);

/// The leader's answer to a follower that fetches at `fetch_offset` and whose last record is of `last_fetched_epoch`:
/// the point where the logs diverge, or `None` if the follower's log is a prefix of the leader's. `local` is the
/// largest epoch in the leader's log that is not above `last_fetched_epoch`, with its end.
pub fn divergence(
    last_fetched_epoch: LeaderEpoch,
    fetch_offset: Offset,
    local: Option<EpochEnd>,
) -> Result<Option<EpochEnd>, NoCommonEpoch> {
    if last_fetched_epoch == LeaderEpoch::NONE {
        return Ok(None);
    }
    let local = local.ok_or(NoCommonEpoch(last_fetched_epoch))?;
    let parts = local.epoch < last_fetched_epoch || local.end_offset < fetch_offset;
    Ok(parts.then_some(local))
}

/// Whether a follower with an empty log fetches beyond records that the leader has only on its disk, which starts at
/// `local_start`. No epoch shows that the follower ever had them. After an unclean election they may be new ones, which it
/// would lose as the next leader. So it begins again as a new replica, unless the leader
/// [vouches for it](super::LeaderState::vouches_for). Kafka accepts such a fetch.
///
/// `has_epoch` tells whether the leader's record at an offset has an epoch. One that a link has copied may have none, and
/// then only its log start shows that a follower is empty.
pub fn skips_records<E>(
    fetch: &FollowerFetch,
    local_start: Offset,
    pointer: Option<&BucketPointer>,
    has_epoch: impl FnOnce(Offset) -> Result<bool, E>,
) -> Result<bool, E> {
    Ok(fetch.last_fetched_epoch == LeaderEpoch::NONE
        && fetch.fetch_offset > pointer.map_or(local_start, |pointer| pointer.end.offset.max(local_start))
        && (fetch.log_start_offset == fetch.fetch_offset || has_epoch(fetch.fetch_offset + -1)?))
}

/// The follower's truncation for the leader's answer `diverging`, if its log ends at `log_end`. `local` is the largest
/// epoch in the follower's log that is not above the leader's, with its end.
///
/// A cleanly elected leader never causes truncation below the high watermark; a caller that sees it logs a warning.
pub fn truncation(diverging: EpochEnd, local: Option<EpochEnd>, log_end: Offset) -> Truncation {
    match local {
        Some(local) if local.epoch == diverging.epoch => {
            Truncation { to: local.end_offset.min(diverging.end_offset).min(log_end), agrees: true }
        }
        Some(local) => Truncation { to: local.end_offset.min(log_end), agrees: false },
        // The log has no record of that epoch or an earlier one: the leader's records of the epoch can be fetched
        // again.
        None => Truncation { to: diverging.end_offset.min(log_end), agrees: true },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn end(epoch: i32, end_offset: i64) -> EpochEnd {
        EpochEnd { epoch: LeaderEpoch(epoch), end_offset: Offset(end_offset) }
    }

    #[track_caller]
    fn check(diverging: EpochEnd, local: Option<EpochEnd>, log_end: i64, to: i64, agrees: bool) {
        assert_eq!(truncation(diverging, local, Offset(log_end)), Truncation { to: Offset(to), agrees });
    }

    #[test]
    fn a_prefix_of_the_leaders_log_does_not_part_from_it() {
        assert_eq!(divergence(LeaderEpoch(3), Offset(70), Some(end(3, 70))), Ok(None));
        assert_eq!(divergence(LeaderEpoch(3), Offset(70), Some(end(3, 90))), Ok(None));
        assert_eq!(divergence(LeaderEpoch::NONE, Offset(0), None), Ok(None));
    }

    #[test]
    fn a_leader_tells_the_end_of_the_epoch_where_a_follower_has_more_or_another() {
        assert_eq!(divergence(LeaderEpoch(3), Offset(71), Some(end(3, 70))), Ok(Some(end(3, 70))));
        assert_eq!(divergence(LeaderEpoch(3), Offset(60), Some(end(2, 70))), Ok(Some(end(2, 70))));
    }

    #[test]
    fn a_log_without_a_common_epoch_starts_over() {
        assert_eq!(divergence(LeaderEpoch(3), Offset(60), None), Err(NoCommonEpoch(LeaderEpoch(3))));
    }

    #[test]
    fn a_follower_with_more_of_the_epoch_cuts_to_the_leaders_end() {
        check(end(3, 70), Some(end(3, 100)), 120, 70, true);
    }

    #[test]
    fn a_follower_with_less_of_the_epoch_cuts_what_came_after_it() {
        check(end(3, 70), Some(end(3, 50)), 60, 50, true);
    }

    /// KIP-279: after two unclean elections both may have epochs that the other never saw.
    #[test]
    fn a_follower_without_the_epoch_cuts_to_the_last_one_before_it_and_asks_again() {
        check(end(3, 70), Some(end(2, 40)), 90, 40, false);
    }

    #[test]
    fn a_follower_with_only_later_epochs_cuts_to_the_leaders_end() {
        check(end(3, 70), None, 90, 70, true);
        check(end(3, 70), None, 20, 20, true);
    }
}
