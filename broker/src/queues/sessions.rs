//! The share sessions of a broker: for each member, the partitions that it fetches and the epoch of its next request.
//!
//! A session ends when its member closes it, or with the connection that opened it. None is ever evicted, because sessions
//! hold locks (KAFKA-19159). The locks of a detached member outlast its session: see [`weir_private::numbers::DETACHED_TAG`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use ahash::AHashMap;
use parking_lot::Mutex;
use tokio::sync::watch;
use weir_coordinator::share::MemberNumber;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ordered::Ordered;
use weir_protocol::share::{CLOSING_EPOCH, OPENING_EPOCH};

use super::table::Table;
use crate::partition::PartitionKey;

/// The most partitions in a session. They need not exist.
const MAX_PARTITIONS: usize = 20_000;

/// The name of a session.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct SessionId {
    pub(crate) group: Arc<str>,
    pub(crate) member: Box<str>,
}

/// A member with a session. Unless it is detached, its records are released when the session and its last request have ended.
pub(crate) struct Member {
    pub(crate) group: Arc<str>,
    pub(crate) number: MemberNumber,
    turn: AtomicUsize,
    is_detached: AtomicBool,
    hands_back: AtomicBool,
    queues: Arc<Table>,
}

impl Member {
    /// Lets its locks outlast its session.
    pub(crate) fn detach(&self) {
        self.is_detached.store(true, Ordering::Relaxed);
    }

    /// Lets the records that it holds at the end of its session lose no delivery.
    pub(crate) fn hand_back_at_end(&self) {
        self.hands_back.store(true, Ordering::Relaxed);
    }

    /// Rotates the partitions of a fetch, so that each has its turn at the front. The session's epoch would not do: a member
    /// that acknowledges between its fetches has only every second one.
    pub(crate) fn rotate<T>(&self, partitions: &mut [T]) {
        partitions.rotate_left(self.turn.fetch_add(1, Ordering::Relaxed) % partitions.len().max(1));
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        for queue in self.queues.of_group(&self.group) {
            if *self.is_detached.get_mut() {
                queue.forget(self.number);
            } else {
                // A queue without a core has no members.
                let _ = queue.with_core(|core, now| {
                    if *self.hands_back.get_mut() {
                        core.take_all_back(self.number);
                    }
                    core.on_gone(now, self.number);
                });
            }
        }
    }
}

/// The session after a ShareFetch.
pub(crate) struct Step {
    pub(crate) member: Arc<Member>,
    /// The partitions to fetch.
    pub(crate) partitions: Vec<PartitionKey>,
    /// Those that have left the session.
    pub(crate) forgotten: Vec<PartitionKey>,
    /// Tells a fetch that waits to take nothing more: the session has ended, was opened anew, or has lost partitions.
    pub(crate) outdated: watch::Receiver<()>,
}

struct Session {
    member: Arc<Member>,
    connection: u64,
    epoch: i32,
    partitions: BTreeSet<PartitionKey>,
    outdates: watch::Sender<()>,
}

impl Session {
    fn advance(&mut self, epoch: i32) -> Result<(), ErrorCode> {
        if epoch != self.epoch {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        self.epoch = epoch.checked_add(1).unwrap_or(1);
        Ok(())
    }

    fn step(&self, forgotten: Vec<PartitionKey>) -> Step {
        self.outdates.send_if_modified(|()| !forgotten.is_empty());
        let partitions = self.partitions.iter().copied().collect();
        Step { member: self.member.clone(), partitions, forgotten, outdated: self.outdates.subscribe() }
    }
}

/// All sessions.
pub struct Sessions {
    max_sessions: usize,
    queues: Arc<Table>,
    open: Mutex<Open>,
}

#[derive(Default)]
struct Open {
    sessions: AHashMap<SessionId, Session>,
    last_number: u32,
}

impl Sessions {
    pub(super) fn new(max_sessions: usize, queues: Arc<Table>) -> Self {
        Self { max_sessions, queues, open: Mutex::default() }
    }

    /// The ids of a group's members that have a session.
    pub(super) fn members_of(&self, group: &str) -> BTreeMap<MemberNumber, String> {
        let open = self.open.lock();
        let of_group = open.sessions.iter().filter(|(id, _)| *id.group == *group);
        of_group.map(|(id, session)| (session.member.number, id.member.to_string())).into_map()
    }

    /// Opens, continues or closes a session for a ShareFetch that came over `connection`.
    pub(crate) fn on_fetch(
        &self,
        id: SessionId,
        (epoch, connection): (i32, u64),
        named: Vec<PartitionKey>,
        forgotten: Vec<PartitionKey>,
    ) -> Result<Step, ErrorCode> {
        if epoch == CLOSING_EPOCH {
            let member = self.on_acknowledge(&id, epoch)?;
            return Ok(Step { member, partitions: Vec::new(), forgotten: Vec::new(), outdated: watch::channel(()).1 });
        }
        if named.len() > MAX_PARTITIONS {
            return Err(ErrorCode::InvalidRequest);
        }
        if epoch == OPENING_EPOCH {
            return self.open(id, connection, named.into_iter().collect());
        }
        let mut open = self.open.lock();
        let session = open.sessions.get_mut(&id).ok_or(ErrorCode::ShareSessionNotFound)?;
        if session.partitions.len() + named.iter().filter(|it| !session.partitions.contains(it)).count()
            > MAX_PARTITIONS
        {
            return Err(ErrorCode::InvalidRequest);
        }
        session.advance(epoch)?;
        session.partitions.extend(named);
        let forgotten = forgotten.into_iter().filter(|partition| session.partitions.remove(partition)).collect();
        Ok(session.step(forgotten))
    }

    /// A member that has a session already keeps its records, and the end of its old connection leaves them (KAFKA-19950).
    fn open(&self, id: SessionId, connection: u64, partitions: BTreeSet<PartitionKey>) -> Result<Step, ErrorCode> {
        let mut open = self.open.lock();
        let (member, forgotten) = match open.sessions.remove(&id) {
            Some(old) => (old.member, old.partitions.difference(&partitions).copied().collect()),
            None if open.sessions.len() >= self.max_sessions => return Err(ErrorCode::ShareSessionLimitReached),
            None => {
                open.last_number = open.last_number.wrapping_add(1);
                let member = Member {
                    group: id.group.clone(),
                    number: MemberNumber(open.last_number),
                    turn: AtomicUsize::new(open.last_number as usize),
                    is_detached: AtomicBool::new(false),
                    hands_back: AtomicBool::new(false),
                    queues: self.queues.clone(),
                };
                (Arc::new(member), Vec::new())
            }
        };
        let session =
            Session { member, connection, epoch: OPENING_EPOCH + 1, partitions, outdates: watch::Sender::new(()) };
        let step = session.step(forgotten);
        open.sessions.insert(id, session);
        Ok(step)
    }

    /// Continues or closes a session for a ShareAcknowledge.
    pub(crate) fn on_acknowledge(&self, id: &SessionId, epoch: i32) -> Result<Arc<Member>, ErrorCode> {
        let sessions = &mut self.open.lock().sessions;
        match epoch {
            OPENING_EPOCH => Err(ErrorCode::InvalidShareSessionEpoch),
            CLOSING_EPOCH => sessions.remove(id).map(|session| session.member).ok_or(ErrorCode::ShareSessionNotFound),
            _ => {
                let session = sessions.get_mut(id).ok_or(ErrorCode::ShareSessionNotFound)?;
                session.advance(epoch).map(|()| session.member.clone())
            }
        }
    }

    /// Ends the sessions that a connection has opened.
    pub(crate) fn on_disconnected(&self, connection: u64) {
        // They are dropped without the lock.
        let _ended: Vec<_> = self.open.lock().sessions.extract_if(|_, it| it.connection == connection).collect();
    }

    /// The number of sessions.
    pub fn count(&self) -> usize {
        self.open.lock().sessions.len()
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;
    use weir_protocol::ids::PartitionIndex;

    use super::*;

    fn id(member: &str) -> SessionId {
        SessionId { group: "jobs".into(), member: member.into() }
    }

    fn keys(indexes: &[i32]) -> Vec<PartitionKey> {
        indexes.iter().map(|index| (Uuid::max(), PartitionIndex(*index))).collect()
    }

    fn fetch(sessions: &Sessions, member: &str, epoch: i32, connection: u64) -> Result<MemberNumber, ErrorCode> {
        sessions.on_fetch(id(member), (epoch, connection), keys(&[0]), Vec::new()).map(|step| step.member.number)
    }

    #[test]
    fn each_request_needs_the_next_epoch_and_a_wrong_one_changes_nothing() {
        let sessions = Sessions::new(1, Arc::default());
        assert_eq!(fetch(&sessions, "a", 1, 1), Err(ErrorCode::ShareSessionNotFound));
        let number = fetch(&sessions, "a", 0, 1).unwrap();
        assert_eq!(fetch(&sessions, "a", 2, 1), Err(ErrorCode::InvalidShareSessionEpoch));
        assert_eq!(sessions.on_acknowledge(&id("a"), 0).err(), Some(ErrorCode::InvalidShareSessionEpoch));
        assert!(sessions.on_acknowledge(&id("a"), 1).is_ok());
        assert_eq!(fetch(&sessions, "a", 2, 1), Ok(number));
        assert_eq!(fetch(&sessions, "a", -1, 1), Ok(number));
        assert_eq!(fetch(&sessions, "a", 3, 1), Err(ErrorCode::ShareSessionNotFound));
    }

    #[test]
    fn a_full_table_refuses_a_new_member_and_evicts_none() {
        let sessions = Sessions::new(1, Arc::default());
        let number = fetch(&sessions, "a", 0, 1).unwrap();
        assert_eq!(fetch(&sessions, "b", 0, 2), Err(ErrorCode::ShareSessionLimitReached));
        assert_eq!(fetch(&sessions, "a", 0, 1), Ok(number));
    }

    #[test]
    fn a_session_that_was_opened_anew_outlives_the_old_connection() {
        let sessions = Sessions::new(1, Arc::default());
        let number = fetch(&sessions, "a", 0, 1).unwrap();
        assert_eq!(fetch(&sessions, "a", 0, 2), Ok(number));
        sessions.on_disconnected(1);
        assert_eq!(fetch(&sessions, "a", 1, 2), Ok(number));
        sessions.on_disconnected(2);
        assert_eq!(sessions.count(), 0);
    }

    #[test]
    fn a_partition_stays_until_it_is_forgotten_which_outdates_earlier_fetches() {
        let sessions = Sessions::new(1, Arc::default());
        let step =
            |epoch, named, forgotten| sessions.on_fetch(id("a"), (epoch, 1), keys(named), keys(forgotten)).unwrap();
        let opening = step(0, &[0, 1], &[]);
        let (one, next) = (step(1, &[2], &[1, 7]), step(2, &[], &[]));
        assert_eq!(one.forgotten, keys(&[1]));
        assert_eq!(next.partitions, keys(&[0, 2]));
        assert_eq!([opening, one].map(|step| step.outdated.has_changed().unwrap()), [true, false]);
    }
}
