//! Finds members of the quorum that have been silent for longer than the leader tolerates.
//!
//! Pure. A silent voter is reported in the log. A silent learner (a broker, or a controller without a vote) is removed
//! from the membership: it costs repeated attempts to reach it and a place in every membership entry, so one that was
//! taken out of service for good must not stay. The silence of a member that has acknowledged nothing to this leader
//! counts from the leader's first look at it. Kafka: an observer disappears from DescribeQuorum five minutes after its
//! last fetch.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use weir_protocol::ordered::Ordered;

use crate::raft::types::RaftNodeId;

/// A leader's record of silent members.
#[derive(Debug)]
pub(super) struct SilentMembers {
    patience: Duration,
    /// Time of this leader's first look at each member.
    seen: BTreeMap<RaftNodeId, Instant>,
}

impl SilentMembers {
    pub(super) fn new(patience: Duration) -> Self {
        Self { patience, seen: BTreeMap::new() }
    }

    pub(super) fn patience(&self) -> Duration {
        self.patience
    }

    /// Forgets all silence, because this node does not lead and hears no member.
    pub(super) fn reset(&mut self) {
        self.seen.clear();
    }

    /// Returns the silent ones of `members`. Each member comes with the time since its last acknowledgement to this
    /// leader, if there was one.
    pub(super) fn find_silent(
        &mut self,
        now: Instant,
        members: &[(RaftNodeId, Option<Duration>)],
    ) -> BTreeSet<RaftNodeId> {
        self.seen.retain(|seen, _| members.iter().any(|(member, _)| member == seen));
        let silent = members.iter().filter(|(member, acknowledged_ago)| {
            let seen = *self.seen.entry(*member).or_insert(now);
            acknowledged_ago.unwrap_or(now.saturating_duration_since(seen)) >= self.patience
        });
        silent.map(|(member, _)| *member).into_set()
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;
    use weir_protocol::ids::BrokerId;

    use super::*;

    const PATIENCE: Duration = Duration::from_secs(300);

    fn node(id: i32) -> RaftNodeId {
        RaftNodeId { node_id: BrokerId(id), directory_id: Uuid::from_u128(7) }
    }

    #[test]
    fn one_that_was_heard_within_the_patience_stays_however_long_it_has_been_a_member() {
        let mut silent = SilentMembers::new(PATIENCE);
        let start = Instant::now();
        let heard = [(node(1), Some(Duration::from_secs(299)))];
        assert!(silent.find_silent(start, &heard).is_empty());
        assert!(silent.find_silent(start + 10 * PATIENCE, &heard).is_empty());
    }

    #[test]
    fn one_that_was_heard_and_fell_silent_is_forgotten() {
        let mut silent = SilentMembers::new(PATIENCE);
        let learners = [(node(1), Some(PATIENCE)), (node(2), Some(Duration::ZERO))];
        assert_eq!(silent.find_silent(Instant::now(), &learners), BTreeSet::from([node(1)]));
    }

    #[test]
    fn a_new_leader_gives_one_that_it_never_heard_the_whole_patience() {
        let mut silent = SilentMembers::new(PATIENCE);
        let start = Instant::now();
        assert!(silent.find_silent(start, &[(node(1), None)]).is_empty());
        assert!(silent.find_silent(start + PATIENCE / 2, &[(node(1), None)]).is_empty());
        silent.reset();
        assert!(silent.find_silent(start + PATIENCE, &[(node(1), None)]).is_empty());
        assert_eq!(silent.find_silent(start + 2 * PATIENCE, &[(node(1), None)]), BTreeSet::from([node(1)]));
    }

    #[test]
    fn one_that_left_and_came_back_is_seen_anew() {
        let mut silent = SilentMembers::new(PATIENCE);
        let start = Instant::now();
        assert!(silent.find_silent(start, &[(node(1), None)]).is_empty());
        assert!(silent.find_silent(start + PATIENCE, &[]).is_empty());
        assert!(silent.find_silent(start + PATIENCE, &[(node(1), None)]).is_empty());
    }
}
