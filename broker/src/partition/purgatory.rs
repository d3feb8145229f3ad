//! Waiting requests. Corresponds to Kafka's `DelayedOperationPurgatory`, but each request checks its own condition.
//!
//! A waiting request watches the keys that could complete it (usually partitions), looks at their state, and sleeps
//! until one of them is notified, its deadline passes or the purgatory closes. Then it checks whether it has enough
//! (`min_bytes`, the high watermark) and sleeps again if not. The purgatory knows no condition and runs no timer
//! thread; an operation that is dropped leaves it at once.
//!
//! No wake-up is lost: [`Purgatory::watch`] registers *before* its caller looks, and [`Purgatory::notify`] is called
//! *after* the change is visible. A fence on both sides ensures that one of the two sees the other. Without waiting
//! requests, a notification costs that fence and one load.
//!
//! Bounded by [`MAX_WATCHED_KEYS`]: a watch beyond it returns [`Wake::Full`] at once, and the request is answered with
//! the data available.

use std::collections::HashMap;
use std::future::poll_fn;
use std::hash::Hash;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering, fence};
use std::task::{Context, Poll, Waker};

use ahash::AHashSet;
use parking_lot::Mutex;
use slab::Slab;
use tokio::time::Instant;

use crate::net::alarm::Alarm;

/// The most (operation, key) pairs that may wait in one purgatory.
pub const MAX_WATCHED_KEYS: usize = 1 << 20;

/// Number of locks over which keys are spread.
const SHARDS: usize = 64;

/// The reason why a watch woke.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wake {
    /// One of the watched keys was notified: look again.
    Notified,
    /// The deadline passed: answer with the data available.
    Deadline,
    /// The purgatory closed (shutdown): answer with the data available.
    Closed,
    /// Too many operations wait: answer with the data available.
    Full,
}

/// Waiting operations, by key.
#[derive(Debug)]
pub struct Purgatory<K> {
    shards: Box<[Shard<K>]>,
    hasher: ahash::RandomState,
    watched_keys: AtomicUsize,
    closed: AtomicBool,
}

#[derive(Debug)]
struct Shard<K> {
    /// Number of registrations in `parked`, which `notify` reads without the lock.
    count: AtomicUsize,
    parked: Mutex<HashMap<K, Sleepers<K>, ahash::RandomState>>,
}

type Sleepers<K> = Slab<Arc<Sleeper<K>>>;

/// The part of a watch that notifiers use.
#[derive(Debug)]
struct Sleeper<K> {
    notified: AtomicBool,
    waker: Mutex<Option<Waker>>,
    /// The keys that were notified, if the watch asks for them.
    keys: Option<Mutex<AHashSet<K>>>,
}

impl<K: Hash + Eq + Clone> Sleeper<K> {
    fn notify(&self, key: &K) {
        if let Some(keys) = &self.keys {
            keys.lock().insert(key.clone());
        }
        self.wake();
    }

    fn wake(&self) {
        if !self.notified.swap(true, Ordering::AcqRel)
            && let Some(waker) = self.waker.lock().take()
        {
            waker.wake();
        }
    }
}

impl<K: Hash + Eq + Clone> Default for Purgatory<K> {
    fn default() -> Purgatory<K> {
        Purgatory::new()
    }
}

impl<K: Hash + Eq + Clone> Purgatory<K> {
    /// An empty purgatory.
    pub fn new() -> Purgatory<K> {
        let hasher = ahash::RandomState::new();
        let shard = || Shard { count: AtomicUsize::new(0), parked: Mutex::new(HashMap::with_hasher(hasher.clone())) };
        Purgatory {
            shards: (0..SHARDS).map(|_| shard()).collect(),
            hasher: hasher.clone(),
            watched_keys: AtomicUsize::new(0),
            closed: AtomicBool::new(false),
        }
    }

    /// Watches `keys` until the watch is dropped. Look at their state after this returns, never before.
    pub fn watch(self: &Arc<Self>, keys: impl IntoIterator<Item = K>, deadline: Option<Instant>) -> Watch<K> {
        let mut watch = self.empty_watch(None, deadline);
        watch.register(keys);
        watch
    }

    /// A watch without keys yet, which tells which of them were notified: see [`Watch::add`].
    pub fn watch_each(self: &Arc<Self>) -> Watch<K> {
        self.empty_watch(Some(Mutex::default()), None)
    }

    fn empty_watch(self: &Arc<Self>, keys: Option<Mutex<AHashSet<K>>>, deadline: Option<Instant>) -> Watch<K> {
        let sleeper = Arc::new(Sleeper { notified: AtomicBool::new(false), waker: Mutex::new(None), keys });
        let (registrations, alarm) = (Vec::new(), Alarm::default());
        Watch { purgatory: Arc::clone(self), sleeper, registrations, deadline, alarm, full: false }
    }

    /// Wakes every operation that watches `key`, and returns their number. Call it after the change is visible, and
    /// without holding a lock that a woken operation would take.
    pub fn notify(&self, key: &K) -> usize {
        // Pairs with the fence in `watch`: either this call sees the watch's count, or the watch's caller sees the
        // change.
        fence(Ordering::SeqCst);
        let shard = self.shard(key);
        if shard.count.load(Ordering::Relaxed) == 0 {
            return 0;
        }
        let parked = shard.parked.lock();
        let Some(sleepers) = parked.get(key) else { return 0 };
        sleepers.iter().for_each(|(_, sleeper)| sleeper.notify(key));
        sleepers.len()
    }

    /// Wakes every operation with [`Wake::Closed`], including later ones.
    pub fn close(&self) {
        self.closed.store(true, Ordering::SeqCst);
        for shard in &self.shards {
            let parked = shard.parked.lock();
            parked.values().flat_map(Slab::iter).for_each(|(_, sleeper)| sleeper.wake());
        }
    }

    /// Number of waiting (operation, key) pairs.
    pub fn watched_keys(&self) -> usize {
        self.watched_keys.load(Ordering::Relaxed)
    }

    fn shard(&self, key: &K) -> &Shard<K> {
        // The map below uses the low and the top bits of the same hash, so this uses others.
        &self.shards[(self.hasher.hash_one(key) >> 32) as usize % SHARDS]
    }

    /// Returns the sleeper's slot under the key; `None` if too many keys are watched.
    fn enter(&self, key: &K, sleeper: &Arc<Sleeper<K>>) -> Option<usize> {
        if self.watched_keys.fetch_add(1, Ordering::Relaxed) >= MAX_WATCHED_KEYS {
            self.watched_keys.fetch_sub(1, Ordering::Relaxed);
            return None;
        }
        let shard = self.shard(key);
        let mut parked = shard.parked.lock();
        shard.count.fetch_add(1, Ordering::Relaxed);
        Some(parked.entry(key.clone()).or_default().insert(Arc::clone(sleeper)))
    }

    fn leave(&self, key: &K, slot: usize) {
        let shard = self.shard(key);
        let mut parked = shard.parked.lock();
        if let Some(sleepers) = parked.get_mut(key) {
            sleepers.remove(slot);
            if sleepers.is_empty() {
                parked.remove(key);
            }
        }
        shard.count.fetch_sub(1, Ordering::Relaxed);
        drop(parked);
        self.watched_keys.fetch_sub(1, Ordering::Relaxed);
    }
}

/// One operation's registration under its keys. Dropping it leaves the purgatory.
#[derive(Debug)]
pub struct Watch<K: Hash + Eq + Clone> {
    purgatory: Arc<Purgatory<K>>,
    sleeper: Arc<Sleeper<K>>,
    registrations: Vec<(K, usize)>,
    deadline: Option<Instant>,
    alarm: Alarm,
    full: bool,
}

impl<K: Hash + Eq + Clone> Watch<K> {
    /// Changes the deadline.
    pub fn set_deadline(&mut self, deadline: Instant) {
        self.deadline = Some(deadline);
    }

    /// Watches further keys. They count as notified, so that they are looked at after they are watched.
    pub fn add(&mut self, keys: impl IntoIterator<Item = K>) {
        let known = self.registrations.len();
        self.register(keys);
        self.registrations[known..].iter().for_each(|(key, _)| self.sleeper.notify(key));
    }

    fn register(&mut self, keys: impl IntoIterator<Item = K>) {
        for key in keys {
            let Some(slot) = self.purgatory.enter(&key, &self.sleeper) else {
                self.full = true;
                break;
            };
            self.registrations.push((key, slot));
        }
        // Pairs with the fence in `notify`: the caller's look at the state comes after the counts are visible.
        fence(Ordering::SeqCst);
    }

    /// Goes on to watch only the keys that are to be kept.
    pub fn retain(&mut self, is_kept: impl Fn(&K) -> bool) {
        for (key, slot) in self.registrations.extract_if(.., |(key, _)| !is_kept(key)) {
            self.purgatory.leave(&key, slot);
        }
    }

    /// The keys that were notified since the last call, if this watch is from [`Purgatory::watch_each`]. Their
    /// notifications wake it no more.
    pub fn take_notified(&mut self) -> AHashSet<K> {
        // In this order, a key that is notified meanwhile is returned now, or wakes the watch.
        self.take_notification();
        self.sleeper.keys.as_ref().map(|keys| std::mem::take(&mut *keys.lock())).unwrap_or_default()
    }

    /// Whether it has all its keys, and may keep them while nothing waits: half of the purgatory is left to operations
    /// that do.
    pub fn may_be_kept(&self) -> bool {
        !self.full && self.purgatory.watched_keys() <= MAX_WATCHED_KEYS / 2
    }

    /// Whether it is a watch of this purgatory.
    pub fn is_in(&self, purgatory: &Arc<Purgatory<K>>) -> bool {
        Arc::ptr_eq(&self.purgatory, purgatory)
    }

    /// Sleeps until a key is notified or the wait is over. A notification since the last wake counts.
    pub async fn wake(&mut self) -> Wake {
        poll_fn(|context| self.poll_wake(context)).await
    }

    /// [`Watch::wake`] for hand-written futures.
    pub fn poll_wake(&mut self, context: &mut Context<'_>) -> Poll<Wake> {
        if let Some(wake) = self.over() {
            return Poll::Ready(wake);
        }
        if !self.take_notification() {
            let mut waker = self.sleeper.waker.lock();
            match &*waker {
                Some(known) if known.will_wake(context.waker()) => {}
                _ => *waker = Some(context.waker().clone()),
            }
            drop(waker);
            // A notifier that came between the check and the registration of the waker found no waker.
            if !self.take_notification() {
                return self.poll_deadline(context);
            }
        }
        Poll::Ready(self.over().unwrap_or(Wake::Notified))
    }

    fn over(&self) -> Option<Wake> {
        if self.purgatory.closed.load(Ordering::Acquire) {
            return Some(Wake::Closed);
        }
        self.full.then_some(Wake::Full)
    }

    fn take_notification(&self) -> bool {
        self.sleeper.notified.load(Ordering::Acquire) && self.sleeper.notified.swap(false, Ordering::AcqRel)
    }

    fn poll_deadline(&mut self, context: &mut Context<'_>) -> Poll<Wake> {
        let Some(deadline) = self.deadline else { return Poll::Pending };
        self.alarm.poll(context, deadline).map(|()| Wake::Deadline)
    }
}

impl<K: Hash + Eq + Clone> Drop for Watch<K> {
    fn drop(&mut self) {
        self.retain(|_| false);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn runtime() -> tokio::runtime::Runtime {
        tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap()
    }

    fn poll<K: Hash + Eq + Clone>(watch: &mut Watch<K>) -> Poll<Wake> {
        watch.poll_wake(&mut Context::from_waker(Waker::noop()))
    }

    #[test]
    fn any_of_its_keys_wakes_a_watch_and_others_do_not() {
        let purgatory = Arc::new(Purgatory::new());
        let mut watch = purgatory.watch(["a", "b"], None);
        assert_eq!(poll(&mut watch), Poll::Pending);
        assert_eq!(purgatory.notify(&"c"), 0);
        assert_eq!(poll(&mut watch), Poll::Pending);
        for key in ["b", "a", "b"] {
            assert_eq!(purgatory.notify(&key), 1);
            assert_eq!(poll(&mut watch), Poll::Ready(Wake::Notified));
            assert_eq!(poll(&mut watch), Poll::Pending);
        }
    }

    #[test]
    fn a_watch_of_each_key_tells_the_new_and_the_notified_ones_once() {
        let purgatory = Arc::new(Purgatory::new());
        let mut watch = purgatory.watch_each();
        watch.add([1, 2, 3]);
        assert_eq!(poll(&mut watch), Poll::Ready(Wake::Notified));
        assert_eq!(watch.take_notified(), AHashSet::from([1, 2, 3]));
        watch.retain(|key| *key != 3);
        assert_eq!([2, 2, 3].map(|key| purgatory.notify(&key)), [1, 1, 0]);
        assert_eq!(watch.take_notified(), AHashSet::from([2]));
        assert_eq!((poll(&mut watch), purgatory.watched_keys()), (Poll::Pending, 2));
    }

    #[test]
    fn no_watch_is_kept_once_half_of_the_purgatory_is_taken() {
        let purgatory = Arc::new(Purgatory::new());
        let watch = purgatory.watch([0], None);
        assert!(watch.may_be_kept());
        purgatory.watched_keys.fetch_add(MAX_WATCHED_KEYS / 2, Ordering::Relaxed);
        assert!(!watch.may_be_kept());
    }

    #[test]
    fn a_notification_between_watching_and_sleeping_is_not_lost() {
        let purgatory = Arc::new(Purgatory::new());
        let mut watch = purgatory.watch([1], None);
        purgatory.notify(&1);
        assert_eq!(poll(&mut watch), Poll::Ready(Wake::Notified));
    }

    #[test]
    fn the_deadline_wakes_a_watch_that_nobody_notifies() {
        runtime().block_on(async {
            let purgatory = Arc::new(Purgatory::new());
            let mut watch = purgatory.watch([1], Some(Instant::now() + Duration::from_millis(1)));
            assert_eq!(watch.wake().await, Wake::Deadline);
        });
    }

    #[test]
    fn closing_wakes_those_who_wait_and_those_to_come() {
        let purgatory = Arc::new(Purgatory::new());
        let mut before = purgatory.watch([1], None);
        assert_eq!(poll(&mut before), Poll::Pending);
        purgatory.close();
        assert_eq!(poll(&mut before), Poll::Ready(Wake::Closed));
        assert_eq!(poll(&mut purgatory.watch([2], None)), Poll::Ready(Wake::Closed));
    }

    #[test]
    fn a_dropped_watch_leaves_nothing_behind() {
        let purgatory = Arc::new(Purgatory::new());
        let watches: Vec<_> = (0..1000).map(|n| purgatory.watch([n % 10, 10 + n], None)).collect();
        assert_eq!(purgatory.watched_keys(), 2000);
        assert_eq!(purgatory.notify(&3), 100);
        drop(watches);
        assert_eq!(purgatory.watched_keys(), 0);
        assert_eq!(purgatory.notify(&3), 0);
        assert!(purgatory.shards.iter().all(|shard| shard.parked.lock().is_empty()));
    }

    #[test]
    fn beyond_the_bound_a_watch_answers_at_once() {
        let purgatory = Arc::new(Purgatory::new());
        let crowd = purgatory.watch(0..MAX_WATCHED_KEYS, None);
        assert_eq!(poll(&mut purgatory.watch([1], None)), Poll::Ready(Wake::Full));
        drop(crowd);
        assert_eq!(poll(&mut purgatory.watch([1], None)), Poll::Pending);
    }

    /// Each side sends the other a number and waits for the answer: one lost wake-up would hang the test.
    #[test]
    fn no_wake_up_is_lost_between_threads() {
        const ROUNDS: usize = 20_000;
        let purgatory = Arc::new(Purgatory::new());
        let state = Arc::new([AtomicUsize::new(0), AtomicUsize::new(0)]);
        let side = |me: usize| {
            let (purgatory, state) = (Arc::clone(&purgatory), Arc::clone(&state));
            std::thread::spawn(move || {
                runtime().block_on(async move {
                    for round in 1..=ROUNDS {
                        state[me].store(round, Ordering::Relaxed);
                        purgatory.notify(&me);
                        let mut watch = purgatory.watch([1 - me], None);
                        while state[1 - me].load(Ordering::Relaxed) < round {
                            watch.wake().await;
                        }
                    }
                });
            })
        };
        let sides = [side(0), side(1)];
        sides.into_iter().for_each(|side| side.join().unwrap());
    }
}
