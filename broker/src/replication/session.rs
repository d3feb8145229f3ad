//! The follower's side of a fetch session (KIP-227).

use ahash::AHashSet;

use crate::partition::PartitionKey;
use crate::partition::fetch_session::{INITIAL_EPOCH, NO_SESSION};

/// The fetch session that the leader keeps for this fetcher.
#[derive(Debug)]
pub struct Session {
    /// The session's id. While a new session is asked for, it is the id of the old one, so that the leader can free it.
    id: i32,
    /// The epoch of the next request.
    epoch: i32,
    /// Partitions that the next request removes from the session.
    forgotten: AHashSet<PartitionKey>,
}

impl Default for Session {
    /// No session yet.
    fn default() -> Self {
        Self { id: NO_SESSION, epoch: INITIAL_EPOCH, forgotten: AHashSet::new() }
    }
}

impl Session {
    /// Starts a new session with the next request, which names every partition.
    pub fn reset(&mut self) {
        self.epoch = INITIAL_EPOCH;
        self.forgotten.clear();
    }

    /// Removes a partition from the session with the next request. The request that creates the session may be in flight.
    /// If the leader kept the partition, each fetch would set the follower's progress back to the old position.
    pub(crate) fn forget(&mut self, key: PartitionKey) {
        self.forgotten.insert(key);
    }

    /// Keeps a partition that is asked for again before its removal was sent: the leader would remove it even if the
    /// same request names it.
    pub(crate) fn remember(&mut self, key: &PartitionKey) {
        self.forgotten.remove(key);
    }

    /// The id and epoch of the next request, and the partitions it removes.
    pub fn next_request(&mut self) -> (i32, i32, Vec<PartitionKey>) {
        if self.epoch == INITIAL_EPOCH {
            self.forgotten.clear();
        }
        (self.id, self.epoch, self.forgotten.drain().collect())
    }

    /// Applies the session id of the leader's answer, 0 if it keeps no session. Returns false if the next request must
    /// name every partition.
    pub fn on_answer(&mut self, id: i32) -> bool {
        self.epoch = match id {
            NO_SESSION => INITIAL_EPOCH,
            // Epoch 0 asks for a new session.
            _ if self.epoch == i32::MAX => 1,
            _ => self.epoch + 1,
        };
        self.id = id;
        id != NO_SESSION
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;
    use weir_protocol::ids::PartitionIndex;

    use super::*;

    const KEY: PartitionKey = (Uuid::nil(), PartitionIndex(3));

    #[test]
    fn a_session_counts_its_requests() {
        let mut session = Session::default();
        assert_eq!(session.next_request(), (0, 0, vec![]));
        assert!(session.on_answer(7));
        session.forget(KEY);
        assert_eq!(session.next_request(), (7, 1, vec![KEY]));
        assert!(session.on_answer(7));
        assert_eq!(session.next_request(), (7, 2, vec![]));
    }

    #[test]
    fn a_partition_that_leaves_during_the_first_request_is_removed_by_the_second() {
        let mut session = Session::default();
        session.next_request();
        session.forget(KEY);
        session.on_answer(7);
        assert_eq!(session.next_request(), (7, 1, vec![KEY]));
    }

    #[test]
    fn a_new_session_names_the_one_that_it_replaces() {
        let mut session = Session::default();
        session.on_answer(7);
        session.forget(KEY);
        session.reset();
        assert_eq!(session.next_request(), (7, 0, vec![]));
    }

    #[test]
    fn a_request_does_not_forget_what_it_asks_for() {
        let mut session = Session::default();
        session.on_answer(7);
        session.forget(KEY);
        session.remember(&KEY);
        assert_eq!(session.next_request(), (7, 1, vec![]));
    }

    #[test]
    fn a_leader_without_room_for_sessions_is_told_everything_each_time() {
        let mut session = Session::default();
        assert!(!session.on_answer(0));
        session.forget(KEY);
        assert_eq!(session.next_request(), (0, 0, vec![]));
    }
}
