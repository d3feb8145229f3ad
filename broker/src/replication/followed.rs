//! The partitions of one fetcher, and the changes to ask their leader for.
//!
//! A partition's fetch position changes when its log grows, when its wait ends, or when its leader changes. Only such
//! partitions are looked at before a request, so a thousand idle partitions cost nothing. Where the topic wants every
//! record flushed, a partition is fetched only after its log is on disk. While a disk is full, the partitions on it are
//! fetched without records.

use std::collections::BTreeSet;
use std::sync::Arc;

use ahash::AHashMap;
use tokio::sync::oneshot::{self, error::TryRecvError};
use weir_os::budget::Backlog;
use weir_protocol::ids::Offset;
use weir_storage::log::Log;

use super::lane::Lane;
use super::session::Session;
use crate::partition::decide::{FollowerState, NextFetch};
use crate::partition::{FollowerLog, Partition, PartitionKey, ReplicaSide};

/// The most logs that are opened or created before one request. The others wait for the next request, so that no
/// partition waits for all of them.
const MAX_OPENED: usize = 32;

/// Time that a fetch may wait at the leader while a new log start is being written to disk: the next fetch reports that
/// start.
const LOG_START_RECHECK_MS: i64 = 5;

/// Interval of the checks whether a full disk has room again.
const ROOM_RECHECK_MS: i64 = 1_000;

/// A partition that this fetcher fetches.
pub(super) struct Followed {
    pub(super) partition: Arc<Partition>,
    pub(super) state: FollowerState,
    /// The position last sent to the leader, which keeps it for every request of the session.
    pub(super) sent_position: Option<NextFetch>,
    /// Whether the replica has everything that was committed when the leader last answered.
    pub(super) has_caught_up: bool,
    pub(super) backlog: Backlog,
    /// Whether the leader has told its high watermark yet.
    pub(super) knows_lag: bool,
    /// Whether the fetcher has already asked to move the partition to another lane.
    pub(super) is_leaving: bool,
    is_due: bool,
    /// Ends once the records that the next fetch confirms are on disk.
    flushing: Option<oneshot::Receiver<()>>,
}

/// All partitions of one fetcher.
#[derive(Default)]
pub(super) struct FollowedPartitions {
    partitions: AHashMap<PartitionKey, Followed>,
    /// Partitions whose fetch position may have changed.
    due: Vec<PartitionKey>,
    /// Partitions that wait, ordered by the end of their wait.
    waiting: BTreeSet<(i64, PartitionKey)>,
    /// Number of partitions in the fetch session.
    session_size: usize,
}

impl FollowedPartitions {
    pub(super) fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    /// Number of partitions that the next request covers.
    pub(super) fn session_size(&self) -> usize {
        self.session_size
    }

    /// Whether some partitions are still to be looked at after the next request.
    pub(super) fn has_due(&self) -> bool {
        !self.due.is_empty()
    }

    /// The time at which the first waiting partition may be fetched again.
    pub(super) fn next_deadline(&self) -> Option<i64> {
        self.waiting.first().map(|(until_ms, _)| *until_ms)
    }

    pub(super) fn get_mut(&mut self, key: &PartitionKey) -> Option<&mut Followed> {
        self.partitions.get_mut(key)
    }

    /// Starts fetching a partition, or continues it in another leader epoch.
    pub(super) fn insert(
        &mut self,
        partition: Arc<Partition>,
        state: FollowerState,
        lane: Lane,
        session: &mut Session,
    ) {
        let key = partition.key();
        let has_caught_up = lane != Lane::CatchingUp;
        let followed = Followed::new(partition, state, has_caught_up);
        // Unless the next request names the partition again, the leader must drop the old position: it would refuse that at
        // once in every answer.
        self.remove(&key, session);
        self.partitions.insert(key, followed);
        self.set_due(&key);
    }

    pub(super) fn remove(&mut self, key: &PartitionKey, session: &mut Session) {
        if self.partitions.remove(key).is_some_and(|before| before.sent_position.is_some()) {
            self.session_size -= 1;
            session.forget(*key);
        }
    }

    /// Marks a partition whose fetch position may have changed.
    pub(super) fn set_due(&mut self, key: &PartitionKey) {
        if let Some(followed) = self.partitions.get_mut(key)
            && !std::mem::replace(&mut followed.is_due, true)
        {
            self.due.push(*key);
        }
    }

    /// Forgets the session's state: the next request names every partition.
    pub(super) fn forget_sent_positions(&mut self) {
        self.due.clear();
        for (key, followed) in &mut self.partitions {
            (followed.sent_position, followed.is_due) = (None, true);
            self.due.push(*key);
        }
        self.session_size = 0;
    }

    /// Delays all partitions after a failed request to the leader.
    pub(super) fn fail_all(&mut self, now_ms: i64) {
        for followed in self.partitions.values_mut() {
            followed.state.on_failure(now_ms);
        }
        self.forget_sent_positions();
    }

    /// The fetch positions that the leader does not know yet.
    pub(super) fn new_fetch_positions(&mut self, now_ms: i64, session: &mut Session) -> Vec<(PartitionKey, NextFetch)> {
        while let Some((_, key)) = self.waiting.first().copied().filter(|(until_ms, _)| *until_ms <= now_ms) {
            self.waiting.pop_first();
            self.set_due(&key);
        }
        let mut opened = 0;
        let mut positions = Vec::new();
        let mut later = Vec::new();
        for key in std::mem::take(&mut self.due) {
            let Some(followed) = self.partitions.get_mut(&key) else { continue };
            if followed.partition.opened_log().is_none() {
                opened += 1;
                if opened > MAX_OPENED {
                    later.push(key);
                    continue;
                }
            }
            followed.is_due = false;
            let held_back_until = followed.held_back_until(now_ms);
            let next = match held_back_until {
                None => followed.next_fetch(now_ms),
                Some(_) if followed.knows_lag => None,
                // A replica that lacks nothing must not wait for the bytes of others.
                Some(_) => followed.next_fetch(now_ms).map(|next| NextFetch { takes_records: false, ..next }),
            };
            if next.is_some() && followed.keeps_log_start() {
                self.waiting.insert((now_ms + LOG_START_RECHECK_MS, key));
            }
            if next.is_some_and(|next| !next.takes_records) {
                // All checks of an interval fall on its end, so that a partition never waits for more than one.
                self.waiting.insert(((now_ms / ROOM_RECHECK_MS + 1) * ROOM_RECHECK_MS, key));
            }
            match (followed.sent_position, next) {
                (before, Some(next)) if before != Some(next) => {
                    self.session_size += usize::from(before.is_none());
                    followed.sent_position = Some(next);
                    session.remember(&key);
                    positions.push((key, next));
                }
                (_, Some(_)) => {}
                (before, None) => {
                    if before.is_some() {
                        self.session_size -= 1;
                        followed.sent_position = None;
                        session.forget(key);
                    }
                    if let Some(until_ms) = held_back_until.or(followed.state.next_deadline()) {
                        self.waiting.insert((until_ms, key));
                    }
                }
            }
        }
        self.due.extend(later);
        positions
    }
}

impl Followed {
    fn new(partition: Arc<Partition>, state: FollowerState, has_caught_up: bool) -> Self {
        Self {
            partition,
            state,
            sent_position: None,
            has_caught_up,
            backlog: Backlog::default(),
            knows_lag: false,
            is_leaving: false,
            is_due: false,
            flushing: None,
        }
    }

    /// The time to check again, if the rate of throttled replicas is used up. A replica that has caught up is not held
    /// back, because acknowledgements may wait for it; its bytes count all the same (KIP-73).
    fn held_back_until(&self, now_ms: i64) -> Option<i64> {
        if self.has_caught_up || !self.partition.is_throttled(ReplicaSide::Follower) || self.partition.is_in_hand_over()
        {
            return None;
        }
        self.partition.local().throttles().of(ReplicaSide::Follower).exceeded_until(now_ms)
    }

    fn next_fetch(&mut self, now_ms: i64) -> Option<NextFetch> {
        if self.state.next_deadline().is_none_or(|until_ms| until_ms > now_ms) {
            return None;
        }
        match self.partition.log() {
            Ok(log) if log.owes_checkpoint() => {
                self.partition.local().checkpoint_soon(&log);
                self.state.on_failure(now_ms);
                None
            }
            Ok(log) if owes_flush(&log, self.partition.copied_to()) => {
                self.flush_first(log.log_end_offset());
                self.state.on_failure(now_ms);
                None
            }
            Ok(log) => self.state.next_fetch(now_ms, &FollowerLog(&log)),
            Err(error) => {
                // Usually the log is being recovered. Worse errors are logged where logs are opened at the start.
                tracing::debug!(partition = %self.partition.topic_partition(), reason = error.message, "a log to follow into cannot be opened yet");
                self.state.on_failure(now_ms);
                None
            }
        }
    }

    /// Whether the log's start offset is still being written to disk.
    fn keeps_log_start(&self) -> bool {
        self.partition.opened_log().is_some_and(|log| log.kept_log_start_offset() < log.log_start_offset())
    }

    /// Flushes records that another fetcher, or this broker as the former leader, has appended and not flushed yet.
    fn flush_first(&mut self, up_to: Offset) {
        let under_way = |flushing: &mut oneshot::Receiver<()>| matches!(flushing.try_recv(), Err(TryRecvError::Empty));
        if !self.flushing.as_mut().is_some_and(under_way) {
            let (done, flushing) = oneshot::channel();
            // A failure takes the directory offline, and the log is then unavailable.
            self.partition.flush_then(up_to, move |_| {
                let _ = done.send(());
            });
            self.flushing = Some(flushing);
        }
    }
}

/// Whether a fetch at the end of this log would confirm records that must be on disk and are not flushed yet: all, if
/// the topic wants that, and those that a move has copied.
fn owes_flush(log: &Log, copied_to: Offset) -> bool {
    let flushed_to = log.flushed_offset();
    flushed_to < log.log_end_offset() && (flushed_to < copied_to || log.config().flush_messages == 1)
}

#[cfg(test)]
mod tests {
    use weir_config::TopicConfig;
    use weir_storage::config::LogConfig;

    use super::*;
    use crate::partition::tests::world::*;

    #[test]
    fn while_a_disk_is_full_its_partitions_are_fetched_without_records() {
        let world = World::new();
        let partition = world.partition(2);
        let (key, context) = (partition.key(), Arc::clone(partition.log().unwrap().context()));
        let mut followed = FollowedPartitions::default();
        followed.insert(
            partition.clone(),
            FollowerState::new(&partition.registration()),
            Lane::InSync,
            &mut Session::default(),
        );
        let asked = |followed: &mut FollowedPartitions, now_ms| {
            let positions = followed.new_fetch_positions(now_ms, &mut Session::default());
            positions.iter().map(|(_, next)| next.takes_records).collect::<Vec<_>>()
        };
        assert_eq!(asked(&mut followed, 0), [true]);
        context.set_refuses_replicas(true);
        followed.set_due(&key);
        assert_eq!(asked(&mut followed, 10), [false]);
        context.set_refuses_replicas(false);
        assert!(asked(&mut followed, 999).is_empty());
        assert_eq!(asked(&mut followed, 1_000), [true], "the disk is looked at again");
    }

    #[test]
    fn a_partition_that_gets_a_new_epoch_and_leaves_before_the_next_request_leaves_the_session() {
        let world = World::new();
        let (partition, mut followed, mut session) =
            (world.partition(2), FollowedPartitions::default(), Session::default());
        let follow = |followed: &mut FollowedPartitions, session: &mut Session| {
            followed.insert(partition.clone(), FollowerState::new(&partition.registration()), Lane::InSync, session);
        };
        follow(&mut followed, &mut session);
        assert_eq!(followed.new_fetch_positions(0, &mut session).len(), 1);
        session.on_answer(7);
        follow(&mut followed, &mut session);
        assert_eq!(followed.new_fetch_positions(0, &mut session).len(), 1);
        assert_eq!(session.next_request().2, [], "a partition that is named again stays");
        follow(&mut followed, &mut session);
        followed.remove(&partition.key(), &mut session);
        assert_eq!(session.next_request().2, [partition.key()]);
    }

    #[test]
    fn a_replica_that_a_move_adds_confirms_its_copy_only_once_that_is_flushed() {
        let mut world = World::new();
        world.apply(&[change(|it| (it.isr, it.adding_replicas) = (Some(ids(&[1, 3])), Some(ids(&[2]))))]);
        let copy = |id| {
            let partition = world.partition(id);
            let end = partition.log().unwrap().log_end_offset();
            let mut records = batch(3, None);
            records[..8].copy_from_slice(&end.get().to_be_bytes());
            partition.append_as_follower(fetched_at(end.get()), &records, Offset(0), Offset(0), 1).unwrap();
            partition.on_caught_up(Offset(end.get() + 3));
            Followed::new(partition.clone(), FollowerState::new(&partition.registration()), true)
        };
        let asked = |followed: &mut Followed, now_ms| followed.next_fetch(now_ms).map(|next| next.fetch_offset.get());
        assert_eq!(asked(&mut copy(3), 0), Some(3), "a replica that was there before");
        let mut added = copy(2);
        assert_eq!(asked(&mut added, 0), None);
        world.broker(2).logs.flush_waiting();
        assert_eq!(asked(&mut added, 1_000), Some(3));
        assert_eq!(asked(&mut copy(2), 1_000), Some(6), "new records need no flush");
    }

    #[test]
    fn where_every_record_is_to_be_flushed_a_fetch_waits_until_the_log_is() {
        let mut world = World::without_topic();
        world.config = TopicConfig::of_log(LogConfig { flush_messages: 1, ..LogConfig::default() }, 2);
        world.create(&[1, 2, 3]);
        let partition = world.partition(2);
        partition.log().unwrap();
        // Another fetcher has appended the batch.
        partition.append_as_follower(fetched_at(0), &batch(3, None), Offset(0), Offset(0), 1).unwrap();
        let state = FollowerState::new(&partition.registration());
        let mut followed = Followed::new(partition, state, true);
        for now_ms in [0, 1_000] {
            assert_eq!(followed.next_fetch(now_ms), None);
        }
        world.broker(2).logs.flush_waiting();
        assert_eq!(followed.next_fetch(2_000).map(|next| next.fetch_offset), Some(Offset(3)));
    }
}
