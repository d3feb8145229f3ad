//! The read cache: ranges of objects in memory, within a fixed size. Pure: time is an argument.
//!
//! A range counts from the moment at which it is asked for, so requests in flight are bounded too. Room is made from
//! ranges that a consumer has read to their end, then from those that nobody has used for a while. A range that is in use
//! is never pushed out by another: readers that do not fit ask again later, instead of each downloading what the next
//! one evicts.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use ahash::AHashMap;
use bytes::Bytes;
use weir_bucket::BucketError;
use weir_protocol::bucket::Extent;

/// Time after its last use for which a range stays.
const IN_USE: Duration = Duration::from_secs(2);

/// Time after its last use at which a range gives way to one that is only read ahead.
const ABANDONED: Duration = Duration::from_secs(60);

/// Time for which a failure answers for its range, so that retrying clients do not multiply the requests.
const FAILURE_KEPT: Duration = Duration::from_secs(1);

/// The memory of an entry beside its bytes, roughly.
const ENTRY_BYTES: u64 = 256;

/// The reason for a look-up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Need {
    /// A reader waits for the range.
    Now,
    /// A reader will probably come to it. Such ranges leave half of the cache to those that readers wait for.
    Soon,
}

/// The outcome of a look-up.
#[derive(Clone, Debug)]
pub(super) enum Found {
    Ready(Bytes),
    Failed(BucketError),
    /// A request is under way.
    Loading,
    /// Room is reserved. The caller makes the request, and passes its outcome to [`Cache::finish`].
    Reserved,
    /// There is no room now.
    Full,
}

#[derive(Debug)]
struct Entry {
    /// `None` while it is loaded.
    outcome: Option<Result<Bytes, BucketError>>,
    used: Instant,
    is_spent: bool,
    /// Asked for ahead, and no reader has come to it yet.
    is_ahead: bool,
    /// While it is loaded again, the outcome of the last request.
    former_failure: Option<BucketError>,
}

#[derive(Debug)]
pub(super) struct Cache {
    capacity: u64,
    size: u64,
    spent_size: u64,
    entries: AHashMap<Extent, Entry>,
    /// The entries that are not being loaded, in the order in which they give way: spent ones first.
    order: BTreeSet<(bool, Instant, Extent)>,
}

impl Cache {
    pub(super) fn new(capacity: u64) -> Self {
        Self { capacity, size: 0, spent_size: 0, entries: AHashMap::new(), order: BTreeSet::new() }
    }

    /// The size of all entries, in bytes.
    pub(super) fn size(&self) -> u64 {
        self.size
    }

    pub(super) fn look_up(&mut self, at: Extent, need: Need, now: Instant) -> Found {
        let former_failure = match self.entries.get(&at) {
            Some(Entry { outcome: None, .. }) => return Found::Loading,
            Some(Entry { outcome: Some(Ok(bytes)), is_ahead, .. }) => {
                let bytes = bytes.clone();
                // Reading ahead must not hold what an earlier reader has left: its own reader may need the room.
                if need == Need::Now || *is_ahead {
                    self.change(at, |entry| Entry {
                        used: now,
                        is_spent: false,
                        is_ahead: need == Need::Soon,
                        ..entry
                    });
                }
                return Found::Ready(bytes);
            }
            Some(Entry { outcome: Some(Err(error)), used, .. }) if now < *used + FAILURE_KEPT => {
                return Found::Failed(error.clone());
            }
            Some(_) => self.remove(at).and_then(|entry| entry.outcome?.err()),
            None => None,
        };
        if !self.make_room(cost(at), need, now) {
            return Found::Full;
        }
        self.insert(
            at,
            Entry { outcome: None, used: now, is_spent: false, is_ahead: need == Need::Soon, former_failure },
        );
        Found::Reserved
    }

    /// The failure of a range that is being loaded again.
    pub(super) fn former_failure(&self, at: Extent) -> Option<BucketError> {
        self.entries.get(&at)?.former_failure.clone()
    }

    /// Stores the outcome of the request for a reserved range.
    pub(super) fn finish(&mut self, at: Extent, outcome: Result<Bytes, BucketError>, now: Instant) {
        let is_ahead = self.remove(at).is_some_and(|entry| entry.is_ahead);
        self.insert(at, Entry { outcome: Some(outcome), used: now, is_spent: false, is_ahead, former_failure: None });
    }

    /// Notes that a reader has passed the range, so that it is the first to give way.
    pub(super) fn spend(&mut self, at: Extent, now: Instant) {
        if self.entries.get(&at).is_some_and(|entry| matches!(entry.outcome, Some(Ok(_)))) {
            self.change(at, |entry| Entry { used: now, is_spent: true, is_ahead: false, ..entry });
        }
    }

    /// Drops the ranges that nobody has used since `since`.
    pub(super) fn forget_unused(&mut self, since: Instant) {
        let unused: Vec<_> = self.order.iter().filter(|(_, used, _)| *used < since).map(|(_, _, at)| *at).collect();
        for at in unused {
            self.remove(at);
        }
    }

    fn make_room(&mut self, bytes: u64, need: Need, now: Instant) -> bool {
        let is_idle = |used: Instant| now >= used + IN_USE;
        while need == Need::Soon && self.size - self.spent_size + bytes > self.capacity / 2 {
            let unspent = self.order.iter().find(|(is_unspent, ..)| *is_unspent).copied();
            let Some((_, _, at)) = unspent.filter(|(_, used, _)| now >= *used + ABANDONED) else { return false };
            self.remove(at);
        }
        while self.size + bytes > self.capacity {
            match self.order.first().copied() {
                Some((is_unspent, used, at)) if !is_unspent || is_idle(used) => drop(self.remove(at)),
                // One range may exceed the cache, or the readers whose manifests hold the rest would never get on.
                _ => return self.size < self.capacity,
            }
        }
        true
    }

    fn change(&mut self, at: Extent, change: impl FnOnce(Entry) -> Entry) {
        if let Some(entry) = self.remove(at) {
            self.insert(at, change(entry));
        }
    }

    fn insert(&mut self, at: Extent, entry: Entry) {
        self.size += cost(at);
        self.spent_size += if entry.is_spent { cost(at) } else { 0 };
        if entry.outcome.is_some() {
            self.order.insert((!entry.is_spent, entry.used, at));
        }
        self.entries.insert(at, entry);
    }

    fn remove(&mut self, at: Extent) -> Option<Entry> {
        let entry = self.entries.remove(&at)?;
        self.size -= cost(at);
        self.spent_size -= if entry.is_spent { cost(at) } else { 0 };
        self.order.remove(&(!entry.is_spent, entry.used, at));
        Some(entry)
    }
}

fn cost(at: Extent) -> u64 {
    u64::from(at.length) + ENTRY_BYTES
}

#[cfg(test)]
mod tests {
    use weir_protocol::bucket::ObjectId;

    use super::*;

    const LENGTH: u32 = 1_000 - ENTRY_BYTES as u32;

    fn range(number: u64) -> Extent {
        Extent { object: ObjectId { sweep: 0, random: number }, position: 0, length: LENGTH }
    }

    /// A cache for four ranges, which holds those below `count`.
    fn cache_with(count: u64, now: Instant) -> Cache {
        let mut cache = Cache::new(4_000);
        for number in 0..count {
            assert!(matches!(cache.look_up(range(number), Need::Now, now), Found::Reserved));
            cache.finish(range(number), Ok(Bytes::new()), now);
        }
        cache
    }

    #[test]
    fn a_range_is_asked_for_once_however_many_wait_for_it() {
        let (mut cache, now) = (Cache::new(4_000), Instant::now());
        assert!(matches!(cache.look_up(range(0), Need::Now, now), Found::Reserved));
        assert!(matches!(cache.look_up(range(0), Need::Now, now + 100 * IN_USE), Found::Loading));
        cache.finish(range(0), Ok("bytes".into()), now);
        assert!(matches!(cache.look_up(range(0), Need::Now, now), Found::Ready(bytes) if bytes == "bytes"));
    }

    #[test]
    fn ranges_in_use_stay_and_a_spent_or_idle_one_gives_way() {
        let now = Instant::now();
        let mut cache = cache_with(4, now);
        assert!(matches!(cache.look_up(range(4), Need::Now, now), Found::Full));
        cache.spend(range(2), now);
        assert!(matches!(cache.look_up(range(4), Need::Now, now), Found::Reserved));
        assert!(matches!(cache.look_up(range(0), Need::Now, now + IN_USE), Found::Ready(_)));
        assert!(matches!(cache.look_up(range(5), Need::Now, now + IN_USE), Found::Reserved));
        assert_eq!([0, 1, 2, 3].map(|number| cache.entries.contains_key(&range(number))), [true, false, false, true]);
        assert_eq!(cache.size(), 4_000);
    }

    #[test]
    fn reading_ahead_leaves_half_of_the_cache_to_readers_that_wait() {
        let now = Instant::now();
        let mut cache = cache_with(2, now);
        assert!(matches!(cache.look_up(range(2), Need::Soon, now), Found::Full));
        cache.spend(range(0), now);
        assert!(matches!(cache.look_up(range(2), Need::Soon, now), Found::Reserved));
    }

    #[test]
    fn reading_ahead_holds_nothing_that_an_earlier_reader_has_left() {
        let now = Instant::now();
        let mut cache = cache_with(4, now);
        for number in 0..4 {
            cache.spend(range(number), now);
            cache.look_up(range(number), Need::Soon, now);
        }
        assert!(matches!(cache.look_up(range(4), Need::Now, now), Found::Reserved));
    }

    #[test]
    fn reading_ahead_pushes_out_no_range_of_a_slow_reader() {
        let now = Instant::now();
        let mut cache = cache_with(2, now);
        assert!(matches!(cache.look_up(range(2), Need::Soon, now + 10 * IN_USE), Found::Full));
        assert!(matches!(cache.look_up(range(2), Need::Soon, now + ABANDONED), Found::Reserved));
    }

    #[test]
    fn one_range_that_is_larger_than_the_cache_is_read_all_the_same() {
        let now = Instant::now();
        let (mut cache, large) = (cache_with(1, now), |number| Extent { length: 9_000, ..range(number) });
        assert!(matches!(cache.look_up(large(1), Need::Now, now), Found::Reserved));
        assert!(matches!(cache.look_up(large(2), Need::Now, now), Found::Full));
    }

    #[test]
    fn a_failure_answers_for_a_moment_and_then_the_range_is_asked_for_again() {
        let (mut cache, now) = (Cache::new(4_000), Instant::now());
        cache.finish(range(0), Err(BucketError::Missing { name: "name".to_owned() }), now);
        assert!(matches!(cache.look_up(range(0), Need::Now, now), Found::Failed(_)));
        assert!(matches!(cache.look_up(range(0), Need::Now, now + FAILURE_KEPT), Found::Reserved));
        assert!(cache.former_failure(range(0)).is_some());
        cache.finish(range(0), Ok(Bytes::new()), now + FAILURE_KEPT);
        assert_eq!(cache.former_failure(range(0)), None);
    }

    #[test]
    fn a_cache_without_readers_gives_its_memory_back() {
        let now = Instant::now();
        let mut cache = cache_with(3, now);
        cache.forget_unused(now + IN_USE);
        assert_eq!((cache.size(), cache.entries.len(), cache.order.len()), (0, 0, 0));
    }
}
