//! The state of one partition's load: its number, the time of the next try, and the work that remains after it.

use std::time::Duration;

use weir_protocol::backoff::Backoff;
use weir_protocol::ids::LeaderEpoch;

use crate::DeletedTopic;
use crate::clock::Now;

/// Delay before a load that failed is tried again; it doubles with each failure in a row.
const FIRST_RETRY: Duration = Duration::from_secs(1);
/// The longest delay between two tries.
const LAST_RETRY: Duration = Duration::from_secs(30);
/// Deleted topics that a load remembers. What belongs to more of them stays in the log until it expires.
const MAX_DELETED_TOPICS: usize = 10_000;

/// A load, from the moment this broker leads until the shard is here.
pub(super) struct Loading {
    pub(super) leader_epoch: LeaderEpoch,
    /// The number of the last load that began to read, among all loads of this runtime.
    attempt: Option<u64>,
    backoff: Backoff,
    /// Time of the next try, monotonic; absent while the log is being read.
    retry_at_ms: Option<i64>,
    /// Topics deleted during the load, which the shard has yet to be told of.
    pub(super) deleted: Vec<DeletedTopic>,
}

impl Loading {
    pub(super) fn new(leader_epoch: LeaderEpoch) -> Self {
        let backoff = Backoff::new(FIRST_RETRY, LAST_RETRY);
        Loading { leader_epoch, attempt: None, backoff, retry_at_ms: None, deleted: Vec::new() }
    }

    /// Notes that this broker leads in `leader_epoch`. The load `attempt`, if there is one, reads the log from now on
    /// in place of any other.
    pub(super) fn begun(self, leader_epoch: LeaderEpoch, attempt: Option<u64>) -> Self {
        match attempt {
            Some(_) => Loading { leader_epoch, attempt, retry_at_ms: None, ..self },
            None => Loading { leader_epoch, ..self },
        }
    }

    /// Whether the data that load `attempt` has read in `leader_epoch` is wanted: that of any other load may be older.
    pub(super) fn is_read_by(&self, attempt: u64, leader_epoch: LeaderEpoch) -> bool {
        self.attempt == Some(attempt) && self.leader_epoch == leader_epoch
    }

    /// Notes that the log could not be read. Returns the time of the next try.
    pub(super) fn failed(&mut self, now: Now) -> i64 {
        let retry_at_ms = now.monotonic_ms + self.backoff.next_pause().as_millis() as i64;
        self.retry_at_ms = Some(retry_at_ms);
        retry_at_ms
    }

    pub(super) fn retry_at_ms(&self) -> Option<i64> {
        self.retry_at_ms
    }

    /// Notes that another load has been requested.
    pub(super) fn retried(&mut self) {
        self.retry_at_ms = None;
    }

    /// Notes topics that were deleted while the log is read.
    pub(super) fn note_deleted(&mut self, topics: &[DeletedTopic]) {
        let room = MAX_DELETED_TOPICS.saturating_sub(self.deleted.len());
        self.deleted.extend(topics.iter().take(room).cloned());
    }
}
