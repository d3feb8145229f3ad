//! The ways to fetch a partition: at once, because acknowledgements wait for it, or separately, because much is missing or
//! its records come through the bucket.
//!
//! A follower that was away fetches the records it missed by the megabyte. On the connection and thread that fetch new
//! records, each of those answers would delay acknowledgements. So replicas that are behind have their own connection
//! to the leader, and a thread that yields to all others.

/// The lane in which a partition is fetched.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Lane {
    /// The replica is in sync, or about to be: acknowledgements wait until it has fetched new records.
    InSync,
    /// The same, but its records come through the bucket. No other topic waits for those downloads.
    Relayed,
    /// No acknowledgement waits for the replica: it is in no in-sync set, and has not reached the leader's high
    /// watermark yet.
    CatchingUp,
}

impl Lane {
    /// The first lane of a replica. An in-sync replica has everything that is committed, and a change of leader must
    /// not hold it back.
    pub(super) fn of(is_in_sync: bool) -> Self {
        if is_in_sync { Self::InSync } else { Self::CatchingUp }
    }

    /// Chooses between the two lanes for replicas in sync.
    pub(super) fn by_path(self, is_relayed: bool) -> Self {
        match self {
            Self::CatchingUp => self,
            Self::InSync | Self::Relayed if is_relayed => Self::Relayed,
            Self::InSync | Self::Relayed => Self::InSync,
        }
    }

    /// The lane to change to after an answer, if any. A replica that was removed from the in-sync set leaves the
    /// `InSync` lane only when an answer leaves it behind: a replica that is about to join is not in the set either.
    pub(super) fn change(self, has_caught_up: bool, is_in_sync: impl Fn() -> bool) -> Option<Self> {
        match self {
            Self::CatchingUp if has_caught_up => Some(Self::InSync),
            Self::InSync | Self::Relayed if !has_caught_up && !is_in_sync() => Some(Self::CatchingUp),
            Self::CatchingUp | Self::InSync | Self::Relayed => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_that_is_behind_and_in_no_in_sync_set_is_fetched_beside_the_others() {
        assert_eq!(Lane::of(false), Lane::CatchingUp);
        assert_eq!(Lane::CatchingUp.change(false, || false), None);
        assert_eq!(Lane::InSync.change(false, || false), Some(Lane::CatchingUp));
    }

    #[test]
    fn one_that_has_caught_up_is_fetched_with_those_that_acknowledgements_wait_for() {
        assert_eq!(Lane::CatchingUp.change(true, || false), Some(Lane::InSync));
        assert_eq!(Lane::InSync.change(true, || false), None);
    }

    #[test]
    fn one_in_sync_stays_whatever_an_answer_left_out() {
        assert_eq!(Lane::of(true), Lane::InSync);
        assert_eq!(Lane::InSync.change(false, || true), None);
    }
}
