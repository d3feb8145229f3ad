//! State that the logs of one directory share.
//!
//! Holds the directory's health and keys, the process-wide file cache, the budget of bytes after which the flusher must look at
//! the directory, and the queue of files that wait for removal (`file.delete.delay.ms`). Starts no thread: the owner of
//! the directory drains the queue.
//!
//! A directory is healthy, or in one of these states:
//!
//! - Offline, for good: a write or an fsync failed. The next open does not trust the directory either.
//! - Full: the disk is at its reserve mark. Produce is refused until there is room, and once half of the reserve is used
//!   up, so are the records of leaders, except in internal topics.
//! - Out of room: the disk has no room at all. Nothing is written until it has some.
//! - Stalled: the disk does not answer. Everything is refused until it does.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU32, AtomicU64, Ordering, fence};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use weir_protocol::ids::{Offset, PartitionIndex, TopicId};

use crate::encryption::Keyring;
use crate::file_cache::FileCache;
use crate::identity::{BOOT_ID_FILE, forget_boot_id};
use crate::retention_hold::HoldSource;
use crate::shortage::Shortage;
use crate::stall::{Change, ChangesUnderWay, Progress, SyncsUnderWay};

/// Renamed files that wait for their removal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingDeletion {
    /// Delay before the files are removed.
    pub delay_ms: i64,
    /// The renamed files.
    pub files: Vec<PathBuf>,
}

/// A deletion in the queue. Its delay begins when the housekeeper next looks at the queue, because a log only knows the
/// wall clock, which can jump.
#[derive(Debug)]
struct Queued {
    deletion: PendingDeletion,
    due_ms: Option<i64>,
}

/// Receives events from the logs of a directory. Appending threads call it, some with a log's lock held: a method must
/// be quick and must not call into a log.
pub trait ContextWatcher: Send + Sync + std::fmt::Debug {
    /// A log made the first change after [`StorageContext::take_activity`].
    fn on_activity(&self);

    /// The logs have appended as many bytes as [`StorageContext::set_budget`] allowed.
    fn on_budget_spent(&self);

    /// An append waits, because the logs have as many unflushed bytes as they may have.
    fn on_unflushed_limit(&self);

    /// The directory went offline for good, for this reason.
    fn on_offline(&self, reason: &str);

    /// A write found no room. Nothing is written until `StorageContext::set_room` is called.
    fn on_out_of_room(&self);
}

/// Told of a partition and an offset when a read meets damage in the segment that holds it. Reading threads call it, so it
/// must be quick and must not call into a log.
pub type OnSuspicion = Arc<dyn Fn((TopicId, PartitionIndex), Offset) + Send + Sync>;

/// A function that the owner sets once.
struct Hook<F>(OnceLock<F>);

impl<F> std::fmt::Debug for Hook<F> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Hook").finish_non_exhaustive()
    }
}

/// One log directory, as its logs see it. Shared by `Arc`.
#[derive(Debug)]
pub struct StorageContext {
    path: PathBuf,
    device: u64,
    files: Arc<FileCache>,
    keyring: Option<Arc<Keyring>>,
    offline: OnceLock<String>,
    /// The disk has no room for hidden records.
    crowded: AtomicBool,
    /// The disk is nearing its reserve mark.
    tight: AtomicBool,
    /// Whether a firm hold may have kept records that a tight disk gives up.
    has_held: AtomicBool,
    nearly_full: AtomicBool,
    full: AtomicBool,
    /// Half of the reserve is used up.
    refuses_replicas: AtomicBool,
    /// The disk has no room at all, not even the reserve that is kept back from clients.
    out_of_room: AtomicBool,
    stalled: AtomicBool,
    /// Offline or stalled.
    unavailable: AtomicBool,
    changes: ChangesUnderWay,
    pub(crate) syncs: SyncsUnderWay,
    compacted_segment_bytes: AtomicU32,
    /// Bytes that may still be appended before the watcher is called.
    budget: AtomicI64,
    /// Bytes of all logs that are not fsynced yet.
    unflushed_bytes: AtomicU64,
    max_unflushed_bytes: AtomicU64,
    /// A log has changed something since the last `take_activity`.
    active: AtomicBool,
    watcher: OnceLock<Box<dyn ContextWatcher>>,
    suspicions: Hook<OnSuspicion>,
    holds: Hook<HoldSource>,
    pending: Mutex<Vec<Queued>>,
    #[cfg(test)]
    pub(crate) faults: crate::faults::Faults,
}

impl StorageContext {
    /// The context of the directory at `path`, which is not encrypted.
    pub fn new(path: impl Into<PathBuf>, files: Arc<FileCache>) -> Arc<Self> {
        Self::with_keyring(path, files, None)
    }

    /// The context of the directory at `path`. With a `keyring`, all records that are written there are encrypted.
    pub fn with_keyring(path: impl Into<PathBuf>, files: Arc<FileCache>, keyring: Option<Arc<Keyring>>) -> Arc<Self> {
        let path = path.into();
        Arc::new(Self {
            device: std::fs::metadata(&path).map_or(0, |found| found.dev()),
            path,
            files,
            keyring,
            offline: OnceLock::new(),
            crowded: AtomicBool::new(false),
            tight: AtomicBool::new(false),
            has_held: AtomicBool::new(false),
            nearly_full: AtomicBool::new(false),
            full: AtomicBool::new(false),
            refuses_replicas: AtomicBool::new(false),
            out_of_room: AtomicBool::new(false),
            stalled: AtomicBool::new(false),
            unavailable: AtomicBool::new(false),
            changes: ChangesUnderWay::default(),
            syncs: SyncsUnderWay::default(),
            compacted_segment_bytes: AtomicU32::new(u32::MAX),
            budget: AtomicI64::new(i64::MAX),
            unflushed_bytes: AtomicU64::new(0),
            max_unflushed_bytes: AtomicU64::new(u64::MAX),
            active: AtomicBool::new(false),
            watcher: OnceLock::new(),
            suspicions: Hook(OnceLock::new()),
            holds: Hook(OnceLock::new()),
            pending: Mutex::default(),
            #[cfg(test)]
            faults: crate::faults::Faults::default(),
        })
    }

    /// The device number of its file system; 0 if the directory was missing.
    pub fn device(&self) -> u64 {
        self.device
    }

    /// The directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The open files that its logs share.
    pub fn files(&self) -> &FileCache {
        &self.files
    }

    /// The keys of the directory's files, if it is encrypted.
    #[inline]
    pub fn keyring(&self) -> Option<&Keyring> {
        self.keyring.as_deref()
    }

    /// [`Self::keyring`], for another context in the same directory.
    pub(crate) fn shared_keyring(&self) -> Option<Arc<Keyring>> {
        self.keyring.clone()
    }

    /// The reason why the directory is offline, if it is.
    pub fn offline_reason(&self) -> Option<&str> {
        self.offline.get().map(String::as_str)
    }

    /// True once a write or an fsync failed. Never becomes false again, because nothing shows what the kernel has
    /// dropped.
    pub fn is_offline(&self) -> bool {
        self.offline.get().is_some()
    }

    /// Takes the directory offline; the first reason is kept and logged.
    pub fn take_offline(&self, doing: &str, error: &io::Error) {
        let reason = format!("{doing}: {error}");
        if self.offline.set(reason.clone()).is_ok() {
            self.unavailable.store(true, Ordering::Release);
            tracing::error!(dir = %self.path.display(), %error, "log directory goes offline: {doing} failed");
            if let Some(watcher) = self.watcher.get() {
                watcher.on_offline(&reason);
            }
            self.disown_boot();
        }
    }

    /// Takes the directory offline after a failed operation. After a shortage the directory stays online, and the caller may try again.
    pub(crate) fn fail(&self, doing: &str, error: &io::Error) {
        match Shortage::of(error) {
            None => self.take_offline(doing, error),
            Some(Shortage::Room) => self.run_out_of_room(),
            Some(Shortage::Handles | Shortage::Memory) => {
                tracing::warn!(dir = %self.path.display(), %error, "{doing} failed for now and is retried");
            }
        }
    }

    /// Removes the boot id: a process that restarts under this boot must not assume that everything written is still
    /// here.
    pub(crate) fn disown_boot(&self) {
        if let Err(error) = forget_boot_id(&self.path) {
            tracing::error!(dir = %self.path.display(), %error, "cannot remove {BOOT_ID_FILE}: remove it before this node is started again without a reboot");
        }
    }

    /// Whether the directory can be used: it has not failed, and its disk answers.
    #[inline]
    pub fn is_available(&self) -> bool {
        !self.unavailable.load(Ordering::Acquire)
    }

    /// The reason why the directory is not available, if it is not.
    pub fn unavailable_reason(&self) -> Option<&str> {
        self.offline_reason().or_else(|| self.is_stalled().then_some("its disk does not answer"))
    }

    /// Whether the disk does not answer: changes are under way and none of them ends.
    pub fn is_stalled(&self) -> bool {
        self.stalled.load(Ordering::Acquire)
    }

    /// Sets the result of [`Self::is_stalled`].
    pub(crate) fn set_stalled(&self, stalled: bool) {
        self.stalled.store(stalled, Ordering::Release);
        // A swap: if it overwrites the store of `take_offline`, the check below sees the reason.
        self.unavailable.swap(stalled || self.is_offline(), Ordering::AcqRel);
        if self.is_offline() {
            // The directory may have gone offline between the check and the swap above.
            self.unavailable.store(true, Ordering::Release);
        }
    }

    /// Counts a change of the disk as under way, until the returned guard is dropped.
    #[inline]
    pub(crate) fn changing(&self) -> Change<'_> {
        self.changes.begin()
    }

    /// The numbers of changes that are under way and that have ended.
    pub(crate) fn progress(&self) -> Progress {
        self.changes.progress()
    }

    /// True while the disk is so full that nothing is kept for an undo.
    pub fn is_crowded(&self) -> bool {
        self.crowded.load(Ordering::Relaxed) || self.is_tight()
    }

    pub(crate) fn set_crowded(&self, crowded: bool) {
        self.crowded.store(crowded, Ordering::Relaxed);
    }

    /// True while the disk is near its reserve mark, or at it: logs keep no segment that is in the bucket.
    pub fn is_tight(&self) -> bool {
        self.tight.load(Ordering::Relaxed) || self.is_full()
    }

    pub(crate) fn note_firm_hold(&self) {
        self.has_held.store(true, Ordering::Relaxed);
    }

    /// True once after the disk has become too tight for its holds.
    pub(crate) fn take_broken_holds(&self) -> bool {
        self.is_tight() && self.has_held.swap(false, Ordering::Relaxed)
    }

    pub(crate) fn set_tight(&self, tight: bool) {
        self.tight.store(tight, Ordering::Relaxed);
    }

    /// True while the disk is about to refuse clients' appends, or does.
    pub(crate) fn is_nearly_full(&self) -> bool {
        self.nearly_full.load(Ordering::Relaxed) || self.is_full()
    }

    pub(crate) fn set_nearly_full(&self, nearly_full: bool) {
        self.nearly_full.store(nearly_full, Ordering::Relaxed);
    }

    /// True while the disk is at its reserve mark: clients' appends are refused with a retriable error.
    pub fn is_full(&self) -> bool {
        self.full.load(Ordering::Relaxed)
    }

    /// Sets or clears the reserve mark.
    pub fn set_full(&self, full: bool) {
        self.full.store(full, Ordering::Relaxed);
    }

    /// The largest segment of a compacted log on this disk, whatever `segment.bytes` is. The cleaner could not rewrite a
    /// larger one once the disk is full.
    pub(crate) fn compacted_segment_bytes(&self) -> u32 {
        self.compacted_segment_bytes.load(Ordering::Relaxed)
    }

    /// Sets [`Self::compacted_segment_bytes`].
    pub(crate) fn set_compacted_segment_bytes(&self, bytes: u32) {
        self.compacted_segment_bytes.store(bytes, Ordering::Relaxed);
    }

    /// True while less than half of the reserve is left: records of leaders are refused too, except in internal topics.
    pub fn refuses_replicas(&self) -> bool {
        self.refuses_replicas.load(Ordering::Relaxed)
    }

    /// Sets the result of [`Self::refuses_replicas`].
    pub fn set_refuses_replicas(&self, refuses: bool) {
        self.refuses_replicas.store(refuses, Ordering::Relaxed);
    }

    /// True from a write that found the disk full until there is room again. Meanwhile the replicas in the directory take
    /// no records; reads and deletions go on.
    #[inline]
    pub fn is_out_of_room(&self) -> bool {
        self.out_of_room.load(Ordering::Acquire)
    }

    /// Notes that a write found the disk full. Does nothing without a watcher, because no thread would look for room
    /// later: each write then tries again.
    pub(crate) fn run_out_of_room(&self) {
        let Some(watcher) = self.watcher.get() else { return };
        if !self.out_of_room.swap(true, Ordering::AcqRel) {
            self.set_full(true);
            self.set_refuses_replicas(true);
            tracing::error!(dir = %self.path.display(), "no room is left in a log directory: nothing is written to it until there is some, and other brokers lead its partitions where they can");
            watcher.on_out_of_room();
        }
    }

    /// Notes that there is room again.
    pub(crate) fn set_room(&self) {
        self.out_of_room.store(false, Ordering::Release);
    }

    /// Sets the watcher, which can be done only once.
    pub fn set_watcher(&self, watcher: Box<dyn ContextWatcher>) {
        let set = self.watcher.set(watcher);
        assert!(set.is_ok(), "the watcher of {} is set once", self.path.display());
    }

    /// Sets the receiver of suspicions. The first one stays.
    pub fn on_suspicion(&self, tell: OnSuspicion) {
        self.suspicions.0.get_or_init(|| tell);
    }

    /// Sets the source of the holds on retention. The first one stays.
    pub(crate) fn set_hold_source(&self, source: HoldSource) {
        self.holds.0.get_or_init(|| source);
    }

    /// That source, if there is one.
    pub(crate) fn hold_source(&self) -> Option<&HoldSource> {
        self.holds.0.get()
    }

    /// Passes a suspicion on, if there is a receiver.
    pub(crate) fn suspect(&self, partition: (TopicId, PartitionIndex), offset: Offset) {
        if let Some(tell) = self.suspicions.0.get() {
            tell(partition, offset);
        }
    }

    /// Sets the number of bytes that the logs may append before the watcher is called. It is called once for each
    /// budget.
    pub fn set_budget(&self, bytes: u64) {
        self.budget.store(i64::try_from(bytes).unwrap_or(i64::MAX), Ordering::Relaxed);
    }

    /// Whether producers and followers must wait before they append, because the disk is behind. If so, the flusher is
    /// asked to catch up.
    #[inline]
    pub fn is_at_unflushed_limit(&self) -> bool {
        let is_at_limit = self.has_max_unflushed_bytes();
        if is_at_limit && let Some(watcher) = self.watcher.get() {
            watcher.on_unflushed_limit();
        }
        is_at_limit
    }

    /// [`Self::is_at_unflushed_limit`] without the request to the flusher.
    #[inline]
    pub(crate) fn has_max_unflushed_bytes(&self) -> bool {
        self.unflushed_bytes.load(Ordering::Relaxed) >= self.max_unflushed_bytes.load(Ordering::Relaxed)
    }

    /// Sets the number of unflushed bytes at which appends wait.
    pub(crate) fn set_max_unflushed_bytes(&self, bytes: u64) {
        self.max_unflushed_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Notes that the unflushed bytes of one log have changed.
    #[inline]
    pub(crate) fn on_unflushed_bytes(&self, before: u64, now: u64) {
        self.unflushed_bytes.fetch_add(now.wrapping_sub(before), Ordering::Relaxed);
    }

    /// Whether a log has changed anything since the last [`Self::take_activity`].
    pub fn is_active(&self) -> bool {
        self.active.load(Ordering::Relaxed)
    }

    /// Returns [`Self::is_active`] and resets it.
    pub fn take_activity(&self) -> bool {
        let was_active = self.active.swap(false, Ordering::AcqRel);
        // Pairs with the fence in `on_activity`.
        fence(Ordering::SeqCst);
        was_active
    }

    /// Notes that a log appended this many bytes.
    #[inline]
    pub(crate) fn on_append(&self, bytes: u64) {
        let bytes = bytes as i64;
        let before = self.budget.fetch_sub(bytes, Ordering::Relaxed);
        if before > 0
            && before <= bytes
            && let Some(watcher) = self.watcher.get()
        {
            watcher.on_budget_spent();
        }
        self.on_activity();
    }

    /// Notes that a log changed something that a checkpoint records.
    #[inline]
    pub(crate) fn on_activity(&self) {
        // Either this call sees the reset by `take_activity`, or the checkpoint after that reset sees the change.
        fence(Ordering::SeqCst);
        // Load before the swap, so that the cache line stays shared between appending threads.
        if !self.active.load(Ordering::Relaxed)
            && !self.active.swap(true, Ordering::AcqRel)
            && let Some(watcher) = self.watcher.get()
        {
            watcher.on_activity();
        }
    }

    /// Queues renamed files for removal.
    pub fn defer_deletion(&self, deletion: PendingDeletion) {
        if !deletion.files.is_empty() {
            self.pending.lock().push(Queued { deletion, due_ms: None });
        }
    }

    /// Takes the deletions that are due at `now_ms` of a monotonic clock; the caller removes the files.
    pub fn take_due_deletions(&self, now_ms: i64) -> Vec<PendingDeletion> {
        let mut pending = self.pending.lock();
        let is_due = |queued: &mut Queued| {
            *queued.due_ms.get_or_insert(now_ms.saturating_add(queued.deletion.delay_ms)) <= now_ms
        };
        pending.extract_if(.., is_due).map(|queued| queued.deletion).collect()
    }

    /// The time at which the next deletion is due, among those that [`Self::take_due_deletions`] has seen.
    pub fn next_deletion_ms(&self) -> Option<i64> {
        self.pending.lock().iter().filter_map(|queued| queued.due_ms).min()
    }

    /// Takes every deletion, due or not.
    pub fn take_all_deletions(&self) -> Vec<PendingDeletion> {
        std::mem::take(&mut *self.pending.lock()).into_iter().map(|queued| queued.deletion).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_deletions_that_are_due_are_taken() {
        let context = StorageContext::new("/nowhere", Arc::new(FileCache::new(16)));
        let deletion =
            |delay_ms| PendingDeletion { delay_ms, files: vec![PathBuf::from(format!("{delay_ms}.deleted"))] };
        context.defer_deletion(deletion(10));
        context.defer_deletion(deletion(20));
        assert_eq!(context.take_due_deletions(1_000), []);
        assert_eq!(context.next_deletion_ms(), Some(1_010));
        assert_eq!(context.take_due_deletions(1_010), [deletion(10)]);
        assert_eq!(context.take_due_deletions(1_010), []);
        assert_eq!(context.take_all_deletions(), [deletion(20)]);
    }

    #[derive(Debug, Default)]
    struct Counts(Arc<[AtomicI64; 2]>);

    impl ContextWatcher for Counts {
        fn on_activity(&self) {
            self.0[0].fetch_add(1, Ordering::Relaxed);
        }

        fn on_offline(&self, _: &str) {}

        fn on_out_of_room(&self) {}

        fn on_unflushed_limit(&self) {}

        fn on_budget_spent(&self) {
            self.0[1].fetch_add(1, Ordering::Relaxed);
        }
    }

    #[test]
    fn the_watcher_is_told_once_for_each_rest_and_each_budget() {
        let context = StorageContext::new("/nowhere", Arc::new(FileCache::new(16)));
        let counts = Counts::default();
        let seen = Arc::clone(&counts.0);
        context.set_watcher(Box::new(counts));
        let told = || (seen[0].load(Ordering::Relaxed), seen[1].load(Ordering::Relaxed));
        context.set_budget(100);
        context.on_append(99);
        assert_eq!(told(), (1, 0));
        context.on_append(1);
        context.on_append(500);
        assert_eq!(told(), (1, 1));
        assert!(context.take_activity() && !context.is_active());
        context.set_budget(10);
        context.on_append(11);
        assert_eq!(told(), (2, 2));
    }

    #[test]
    fn the_first_reason_takes_a_directory_offline_for_good() {
        let context = StorageContext::new("/nowhere", Arc::new(FileCache::new(16)));
        assert!(!context.is_offline());
        context.take_offline("append", &io::Error::from_raw_os_error(5));
        context.take_offline("fsync", &io::Error::from_raw_os_error(28));
        assert!(context.offline_reason().unwrap().starts_with("append"));
    }
}
