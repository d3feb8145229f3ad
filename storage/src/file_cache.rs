//! Bounded cache of open files, shared by all logs of the process.
//!
//! Owns the handles of segments' data and offset index files. A segment keeps its handles in slots of its own, so that
//! the append path finds them with one uncontended lock. The cache only remembers which segments have open handles.
//! When a new one would exceed the cap, the least recently used segment loses its handles (second chance). A handle
//! that a reader still uses stays open until the reader drops it: the cap limits what is *kept*. So 100,000 idle
//! partitions cost no handles.
//!
//! Never holds two locks at once: a slot's lock is released before the ring's is taken, and the other way round.

use std::fs::File;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use crate::data_file::DataFile;

/// Number of files that one segment may keep open: data and offset index.
const FILES_A_SEGMENT: usize = 2;
/// Largest number of files that the cache keeps, whatever the process may open.
const MAX_KEPT_FILES: usize = 65_536;
/// Smallest number of files that a cache may be limited to; with fewer, a single busy partition would thrash.
const MIN_KEPT_FILES: usize = 16;

/// Limits the files that segments keep open. A process has one cache, which every directory shares.
#[derive(Debug)]
pub struct FileCache {
    ring: Mutex<Ring>,
    max_segments: usize,
}

#[derive(Debug, Default)]
struct Ring {
    /// Segments with at least one open handle, and dropped ones that are not forgotten yet.
    members: Vec<Weak<HandleSlots>>,
    hand: usize,
}

/// The handles of one segment.
#[derive(Debug, Default)]
pub(crate) struct HandleSlots {
    data: Mutex<Option<Arc<DataFile>>>,
    offset_index: Mutex<Option<Arc<File>>>,
    /// Whether a handle was used since the hand last passed.
    used: AtomicBool,
    /// Whether the segment is in the ring.
    member: AtomicBool,
}

impl FileCache {
    /// A cache that keeps at most `max_open_files` files open.
    pub fn new(max_open_files: usize) -> Self {
        let max_segments = max_open_files.clamp(MIN_KEPT_FILES, MAX_KEPT_FILES) / FILES_A_SEGMENT;
        Self { ring: Mutex::default(), max_segments }
    }

    /// A cache of half the files that the process may open (`RLIMIT_NOFILE`); the rest is for sockets.
    pub fn sized_for_process() -> Self {
        Self::half_of(rustix::process::getrlimit(rustix::process::Resource::Nofile).current)
    }

    /// `limit` is `None` where the number of open files is unlimited.
    fn half_of(limit: Option<u64>) -> Self {
        Self::new(limit.and_then(|files| usize::try_from(files / 2).ok()).unwrap_or(MAX_KEPT_FILES))
    }

    /// The number of segments in the cache.
    pub fn open_segments(&self) -> usize {
        self.ring.lock().members.iter().filter(|member| member.strong_count() > 0).count()
    }

    /// Adds a segment that has just got a handle, and makes room for it.
    fn admit(&self, slots: &Arc<HandleSlots>) {
        if slots.member.swap(true, Ordering::AcqRel) {
            return;
        }
        let mut evicted: Vec<Arc<HandleSlots>> = Vec::new();
        {
            let mut ring = self.ring.lock();
            ring.forget_dropped_if_full();
            while ring.members.len() >= self.max_segments {
                if let Some(victim) = ring.pass() {
                    evicted.push(victim);
                }
            }
            ring.members.push(Arc::downgrade(slots));
        }
        for victim in evicted {
            victim.close();
        }
    }
}

impl Ring {
    /// Below the cap the hand does not move, so deleted segments would pile up. The new room pays for the next search.
    fn forget_dropped_if_full(&mut self) {
        if self.members.len() == self.members.capacity() {
            self.members.retain(|member| member.strong_count() > 0);
            self.members.reserve(self.members.len());
        }
    }

    /// Moves the hand by one member: a dropped segment is forgotten, a used one gets its second chance, any other is
    /// taken out and returned.
    fn pass(&mut self) -> Option<Arc<HandleSlots>> {
        if self.hand >= self.members.len() {
            self.hand = 0;
        }
        let Some(slots) = self.members[self.hand].upgrade() else {
            self.members.swap_remove(self.hand);
            return None;
        };
        if slots.used.swap(false, Ordering::Relaxed) {
            self.hand += 1;
            return None;
        }
        self.members.swap_remove(self.hand);
        slots.member.store(false, Ordering::Release);
        Some(slots)
    }
}

impl HandleSlots {
    /// The handle of the `.log`, if it is open.
    pub(crate) fn data(&self) -> Option<Arc<DataFile>> {
        self.get(&self.data)
    }

    /// The handle of the `.index`, if it is open.
    pub(crate) fn offset_index(&self) -> Option<Arc<File>> {
        self.get(&self.offset_index)
    }

    /// Keeps the handle of the `.log` for the next caller, within the cache's bound.
    pub(crate) fn put_data(self: &Arc<Self>, file: Arc<DataFile>, cache: &FileCache) {
        self.put(&self.data, file, cache);
    }

    /// Keeps the handle of the `.index` for the next caller, within the cache's bound.
    pub(crate) fn put_offset_index(self: &Arc<Self>, file: Arc<File>, cache: &FileCache) {
        self.put(&self.offset_index, file, cache);
    }

    fn get<F>(&self, slot: &Mutex<Option<Arc<F>>>) -> Option<Arc<F>> {
        let file = slot.lock().clone();
        // Load before the store, so that the cache line stays shared between threads that read the same segment.
        if file.is_some() && !self.used.load(Ordering::Relaxed) {
            self.used.store(true, Ordering::Relaxed);
        }
        file
    }

    fn put<F>(self: &Arc<Self>, slot: &Mutex<Option<Arc<F>>>, file: Arc<F>, cache: &FileCache) {
        *slot.lock() = Some(file);
        self.used.store(true, Ordering::Relaxed);
        cache.admit(self);
    }

    /// Drops both handles; the files close when their last reader is done.
    pub(crate) fn close(&self) {
        let data = self.data.lock().take();
        let offset_index = self.offset_index.lock().take();
        drop((data, offset_index));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open() -> Arc<DataFile> {
        Arc::new(File::open("/dev/null").unwrap().into())
    }

    #[test]
    fn the_least_recently_used_segment_loses_its_handles_at_the_cap() {
        let cache = FileCache::new(MIN_KEPT_FILES);
        let slots: Vec<_> = (0..9).map(|_| Arc::new(HandleSlots::default())).collect();
        for slot in &slots[..8] {
            slot.put_data(open(), &cache);
        }
        for slot in &slots[..8] {
            slot.used.store(false, Ordering::Relaxed);
        }
        assert!(slots[0].data().is_some());
        slots[8].put_data(open(), &cache);
        assert!(slots[0].data().is_some(), "it was used");
        assert!(slots[1].data().is_none(), "it was not");
        assert_eq!(cache.open_segments(), 8);
    }

    #[test]
    fn a_segment_that_is_gone_makes_room_without_an_eviction() {
        let cache = FileCache::new(MIN_KEPT_FILES);
        let kept: Vec<_> = (0..7).map(|_| Arc::new(HandleSlots::default())).collect();
        for slot in &kept {
            slot.put_data(open(), &cache);
        }
        let gone = Arc::new(HandleSlots::default());
        gone.put_data(open(), &cache);
        drop(gone);
        assert_eq!(cache.open_segments(), 7);
        let new = Arc::new(HandleSlots::default());
        new.put_data(open(), &cache);
        assert!(kept.iter().all(|slot| slot.data().is_some()));
    }

    #[test]
    fn deleted_segments_do_not_pile_up_below_the_cap() {
        let cache = FileCache::new(MAX_KEPT_FILES);
        (0..1000).for_each(|_| Arc::new(HandleSlots::default()).put_data(open(), &cache));
        assert!(cache.ring.lock().members.len() < 10);
    }

    #[test]
    fn half_of_the_files_that_a_process_may_open_are_left_for_sockets() {
        let kept = |limit| FileCache::half_of(limit).max_segments * FILES_A_SEGMENT;
        assert_eq!([Some(1_000), None].map(kept), [500, MAX_KEPT_FILES]);
    }

    #[test]
    fn an_evicted_segment_can_come_back() {
        let cache = FileCache::new(MIN_KEPT_FILES);
        let slots: Vec<_> = (0..20).map(|_| Arc::new(HandleSlots::default())).collect();
        for slot in slots.iter().chain(&slots) {
            slot.put_data(open(), &cache);
        }
        assert!(cache.open_segments() <= 8);
    }
}
