//! Reads manifests, pages, indexes and chunks through the cache.
//!
//! A request runs to its end whether or not its reader still waits, so a store that is slower than a fetch may wait makes
//! progress all the same.

use std::sync::Arc;
use std::time::{Duration, Instant};

use ahash::{AHashMap, AHashSet};
use bytes::Bytes;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::{Notify, Semaphore};
use weir_bucket::BucketError;
use weir_bucket::layout::{Entry, Folder, LayoutError, Manifest, PartIndex, Step, Walk, decode_page};
use weir_protocol::bucket::Extent;
use weir_protocol::ids::Offset;

use super::cache::{Cache, Found, Need};
use super::store::{Store, is_of_object};
use super::windows::Windows;
use crate::partition::PartitionKey;
use crate::partition::purgatory::Purgatory;

/// The most requests at a time. Others wait within their share of the cache.
const MAX_REQUESTS: usize = 64;

/// The least size of the cache. A reader needs its manifest, pages and index at once.
const MIN_CACHE_BYTES: u64 = 1 << 20;

/// The size of the cache for the sweep and for splices.
const UPKEEP_CACHE_BYTES: u64 = 64 << 20;

/// Delay before a task asks again for room in the cache.
const ROOM_RETRY: Duration = Duration::from_millis(100);

/// Time after which a range that nobody uses gives its memory back.
const UNUSED: Duration = Duration::from_secs(600);

/// The reason why a look-up has no bytes.
#[derive(Clone, Debug)]
pub(super) enum Miss {
    /// They are on their way, or there is no room for them yet.
    Pending,
    Failed(BucketError),
}

/// The reader for which a look-up is made.
#[derive(Clone, Copy, Debug)]
pub(super) struct Asker {
    pub(super) need: Need,
    /// The partition whose waiting fetches are woken when the bytes have come.
    pub(super) wakes: Option<PartitionKey>,
}

impl Asker {
    /// A task that waits in [`Loader::until_loaded`].
    pub(super) const TASK: Self = Self { need: Need::Now, wakes: None };
}

pub(super) struct Loader {
    pub(super) store: Store,
    state: Mutex<State>,
    requests: Semaphore,
    loaded: Notify,
    runtime: Handle,
    fetches: Arc<Purgatory<PartitionKey>>,
    /// Whether a missing or damaged object is a trouble.
    reports_damage: bool,
}

struct State {
    cache: Cache,
    windows: Windows,
    /// The partitions to wake, for each range that is being loaded.
    awaited: AHashMap<Extent, AHashSet<PartitionKey>>,
    /// The last range that was found missing or damaged, and the time.
    damaged: Option<(Extent, Instant)>,
}

impl Loader {
    pub(super) fn new(store: Store, cache_bytes: u64, runtime: Handle, fetches: Arc<Purgatory<PartitionKey>>) -> Self {
        let windows = Windows::within(cache_bytes);
        let cache = Cache::new(cache_bytes.max(MIN_CACHE_BYTES) - windows.capacity());
        let state = Mutex::new(State { cache, windows, awaited: AHashMap::new(), damaged: None });
        let requests = Semaphore::new(MAX_REQUESTS);
        Self { store, state, requests, loaded: Notify::new(), runtime, fetches, reports_damage: true }
    }

    /// A loader for the sweep and for splices, which take no room from consumers. It reports no object: it also reads those
    /// of former pointers.
    pub(super) fn for_upkeep(store: Store, runtime: Handle) -> Self {
        Self { reports_damage: false, ..Self::new(store, UPKEEP_CACHE_BYTES, runtime, Arc::new(Purgatory::new())) }
    }

    pub(super) fn cached_bytes(&self) -> u64 {
        let state = self.state.lock();
        state.cache.size() + state.windows.size()
    }

    /// Notes that a reader has passed a range.
    pub(super) fn spend(&self, at: Extent) {
        self.state.lock().cache.spend(at, Instant::now());
    }

    /// Gives back the memory of unused ranges, and ends the report of an object that nobody needs any more.
    pub(super) fn tidy(&self) {
        let Some(since) = Instant::now().checked_sub(UNUSED) else { return };
        let mut state = self.state.lock();
        state.cache.forget_unused(since);
        state.windows.forget_before(since);
        if state.damaged.take_if(|(_, found)| *found < since).is_some() {
            self.store.clear_object();
        }
    }

    /// The bytes of a range if they are in memory. Otherwise it has them loaded.
    pub(super) fn bytes(self: &Arc<Self>, folder: Folder, at: Extent, asker: Asker) -> Result<Bytes, Miss> {
        let mut state = self.state.lock();
        match state.cache.look_up(at, asker.need, Instant::now()) {
            Found::Ready(bytes) => return Ok(bytes),
            Found::Failed(error) => return Err(Miss::Failed(error)),
            Found::Full => return Err(Miss::Pending),
            Found::Loading => {}
            Found::Reserved => drop(self.runtime.spawn(self.clone().load(folder, at))),
        }
        state.awaited.entry(at).or_default().extend(asker.wakes);
        // To a consumer, an empty answer between two errors looks like a recovery.
        Err(asker.wakes.and_then(|_| state.cache.former_failure(at)).map_or(Miss::Pending, Miss::Failed))
    }

    async fn load(self: Arc<Self>, folder: Folder, at: Extent) {
        let turn = self.requests.acquire().await;
        let outcome = self.read(folder, at).await;
        drop(turn);
        self.finish(at, outcome);
    }

    async fn read(&self, folder: Folder, at: Extent) -> Result<Bytes, BucketError> {
        let name = self.store.name(folder, at.object);
        match self.read_in_window(&name, at).await {
            Some(bytes) => Ok(bytes),
            None => self.store.get_range(&name, at.range()).await,
        }
    }

    /// `None` if the range needs a request of its own.
    async fn read_in_window(&self, name: &str, at: Extent) -> Option<Bytes> {
        let (window, content) = self.state.lock().windows.share(at, Instant::now())?;
        let read = content.get_or_init(|| async {
            let bytes = self.store.get_up_to(name, window.range()).await.ok();
            self.state.lock().windows.resize(window, bytes.as_ref().map_or(0, Bytes::len));
            bytes
        });
        let start = (at.position - window.position) as usize;
        // A copy, so that the cache does not hold the whole window for it.
        read.await.as_ref()?.get(start..start + at.length as usize).map(Bytes::copy_from_slice)
    }

    fn finish(&self, at: Extent, outcome: Result<Bytes, BucketError>) {
        let mut state = self.state.lock();
        self.note_damage(&mut state, at, &outcome, Store::report_object);
        state.cache.finish(at, outcome, Instant::now());
        let awaited = state.awaited.remove(&at);
        drop(state);
        for partition in awaited.iter().flatten() {
            self.fetches.notify(partition);
        }
        self.loaded.notify_waiters();
    }

    /// Reads the batches of a part for a restored replica. Only that needs them, and only once, so they stay out of the cache.
    pub(super) async fn copy(&self, part: Entry) -> Result<Bytes, BucketError> {
        let outcome = self.read(part.folder(), part.at).await;
        self.note_damage(&mut self.state.lock(), part.at, &outcome, Store::report_copy);
        outcome
    }

    /// Reports a range that is missing or damaged, and ends the report once it has been read.
    fn note_damage(
        &self,
        state: &mut State,
        at: Extent,
        outcome: &Result<Bytes, BucketError>,
        report: fn(&Store, &BucketError),
    ) {
        match outcome {
            Err(error) if is_of_object(error) && self.reports_damage => {
                state.damaged = Some((at, Instant::now()));
                report(&self.store, error);
            }
            Ok(_) if state.damaged.take_if(|(damaged, _)| *damaged == at).is_some() => self.store.clear_object(),
            _ => {}
        }
    }

    /// Reads the structure in a range.
    fn decoded<T>(
        self: &Arc<Self>,
        folder: Folder,
        at: Extent,
        asker: Asker,
        decode: impl FnOnce(&Bytes) -> Result<T, LayoutError>,
    ) -> Result<T, Miss> {
        decode(&self.bytes(folder, at, asker)?).map_err(|error| self.reject(folder, at, error))
    }

    /// Notes that the bytes of a range are not what they should be.
    pub(super) fn reject(&self, folder: Folder, at: Extent, error: LayoutError) -> Miss {
        let error = error.in_object(self.store.name(folder, at.object));
        self.finish(at, Err(error.clone()));
        Miss::Failed(error)
    }

    pub(super) fn manifest(self: &Arc<Self>, of: PartitionKey, at: Extent, asker: Asker) -> Result<Manifest, Miss> {
        self.decoded(Folder::Manifests, at, asker, |bytes| Manifest::decode(bytes, of.0, of.1))
    }

    pub(super) fn page(self: &Arc<Self>, page: &Entry, asker: Asker) -> Result<Vec<Entry>, Miss> {
        self.decoded(Folder::Data, page.at, asker, |bytes| decode_page(page, bytes))
    }

    pub(super) fn index(self: &Arc<Self>, part: &Entry, asker: Asker) -> Result<PartIndex, Miss> {
        self.decoded(Folder::Data, part.index_extent(), asker, |bytes| PartIndex::decode(part, bytes))
    }

    /// The next part of `walk` that `is_wanted`. After a miss the walk is of no use.
    pub(super) fn next_part(
        self: &Arc<Self>,
        walk: &mut Walk,
        asker: Asker,
        mut is_wanted: impl FnMut(&Entry) -> bool,
    ) -> Result<Option<Entry>, Miss> {
        loop {
            match walk.step(&mut is_wanted) {
                Step::Part(part) => return Ok(Some(part)),
                Step::Page(page) => walk.enter(self.page(&page, asker)?),
                Step::End => return Ok(None),
            }
        }
    }

    /// The pages and the part that have the offset before `end`, from the top down.
    pub(super) fn path(self: &Arc<Self>, entries: &[Entry], end: Offset) -> Result<Vec<Entry>, Miss> {
        let covering = |entries: &[Entry]| entries.iter().find(|it| it.start < end && end <= it.end).copied();
        let mut path = Vec::from_iter(covering(entries));
        while let Some(page) = path.last().filter(|entry| entry.level > 0) {
            let Some(next) = covering(&self.page(page, Asker::TASK)?) else { break };
            path.push(next);
        }
        Ok(path)
    }

    /// Repeats a look-up until everything that it needs is in memory.
    pub(super) async fn until_loaded<T>(&self, mut look_up: impl FnMut() -> Result<T, Miss>) -> Result<T, BucketError> {
        loop {
            let loaded = self.loaded.notified();
            match look_up() {
                Ok(found) => return Ok(found),
                Err(Miss::Failed(error)) => return Err(error),
                Err(Miss::Pending) => drop(tokio::time::timeout(ROOM_RETRY, loaded).await),
            }
        }
    }
}
