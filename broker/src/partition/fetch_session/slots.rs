//! Selects the session that loses its slot to another, without a look at all of them.
//!
//! The rules are Kafka's (`FetchSessionCacheShard`). A session that has not been used for [`EVICTION_MS`] goes first.
//! Then, for a session with more partitions, the smallest of those that have had their slot for as long goes. Followers
//! have a cache of their own, so none is privileged.
//!
//! A fetch does not update the order of use. It is corrected when a slot is wanted, at most once for each session in
//! [`EVICTION_MS`].

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;

use super::EVICTION_MS;
use super::session::FetchSession;

/// The sessions by id, and the orders in which they lose their slots.
#[derive(Debug, Default)]
pub(super) struct Slots {
    sessions: HashMap<i32, Slot>,
    /// A time at or before each session's last use, with the session's id.
    by_use: BTreeSet<(i64, i32)>,
    /// The size of each session that has had its slot for long enough to lose it to a larger one, with the session's
    /// id.
    by_size: BTreeSet<(usize, i32)>,
}

#[derive(Debug)]
struct Slot {
    session: Arc<Mutex<FetchSession>>,
    since_ms: i64,
    /// Its place in `by_use`.
    use_place_ms: i64,
    /// Its place in `by_size`, if it has one.
    size_place: Option<usize>,
}

impl Slots {
    pub(super) fn len(&self) -> usize {
        self.sessions.len()
    }

    pub(super) fn contains(&self, id: i32) -> bool {
        self.sessions.contains_key(&id)
    }

    pub(super) fn get(&self, id: i32) -> Option<&Arc<Mutex<FetchSession>>> {
        self.sessions.get(&id).map(|slot| &slot.session)
    }

    pub(super) fn insert(&mut self, id: i32, session: Arc<Mutex<FetchSession>>, now_ms: i64) {
        self.by_use.insert((now_ms, id));
        self.sessions.insert(id, Slot { session, since_ms: now_ms, use_place_ms: now_ms, size_place: None });
    }

    pub(super) fn remove(&mut self, id: i32) {
        if let Some(slot) = self.sessions.remove(&id) {
            self.by_use.remove(&(slot.use_place_ms, id));
            if let Some(size) = slot.size_place {
                self.by_size.remove(&(size, id));
            }
        }
    }

    /// Notes that a session was used and now has `size` partitions.
    pub(super) fn on_use(&mut self, id: i32, size: usize, now_ms: i64) {
        let Some(slot) = self.sessions.get_mut(&id) else { return };
        if slot.size_place == Some(size) || now_ms - slot.since_ms < EVICTION_MS {
            return;
        }
        if let Some(before) = slot.size_place.replace(size) {
            self.by_size.remove(&(before, id));
        }
        self.by_size.insert((size, id));
    }

    /// Ends a session if one must make way for a new one with `size` partitions. Returns whether there was one.
    pub(super) fn make_way(&mut self, size: usize, now_ms: i64) -> bool {
        debug_assert!(self.by_size.len() <= self.sessions.len(), "only live sessions are ordered by size");
        let idle = self.find_idle(now_ms);
        let smaller = || self.by_size.first().filter(|(smallest, _)| *smallest < size).map(|(_, id)| *id);
        let Some(id) = idle.or_else(smaller) else { return false };
        self.remove(id);
        true
    }

    fn find_idle(&mut self, now_ms: i64) -> Option<i32> {
        loop {
            let &(place_ms, id) = self.by_use.first()?;
            if now_ms - place_ms < EVICTION_MS {
                return None;
            }
            let slot = self.sessions.get_mut(&id)?;
            let used_ms = slot.session.lock().last_used_ms;
            if used_ms == place_ms {
                return Some(id);
            }
            self.by_use.remove(&(place_ms, id));
            slot.use_place_ms = used_ms;
            self.by_use.insert((used_ms, id));
        }
    }
}
