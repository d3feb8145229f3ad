//! The ring keys of a bucket. The key of each object is derived from one, and master keys wrap nothing else.
//!
//! A wrapped copy of a ring key is the object `keys/KEY_ID-GENERATION-MASTER_ID-RANDOM`, in blocks in the clear.
//!
//! - A writer uses a ring key that only its current master key has ever wrapped: all its copies are of generation 1. So a
//!   former master key opens no later object, not even with an old copy of the folder.
//! - A writer that finds no such key makes one, and stores it before it uses it. Writers that race make one each, and all
//!   of them stay. So no write needs a condition.
//! - A writer makes a key only for its first object. While a master key is changed, nodes wrap each other's keys, and
//!   would otherwise make new ones without end. A writer that cannot open every stored key makes none.
//! - A writer whose current master key has not wrapped the latest copy that it can open stores a copy of the next
//!   generation.
//! - A writer removes copies of earlier generations than its own, except those under its other master keys, which other
//!   nodes may still need. So the latest copy is never removed.
//! - A reader changes nothing.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use futures_util::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use uuid::Uuid;
use weir_protocol::ordered::Ordered;

use crate::blocks::{Decoder, KeyId, RingKey, encode};
use crate::error::{BucketError, Fault};
use crate::store::{MAX_DELETED, Store};

/// The folder of the wrapped ring keys.
pub(crate) const FOLDER: &str = "keys";
/// A writer looks at the stored keys again after this time, and replaces a copy that was lost or damaged.
const REFRESH_INTERVAL: Duration = Duration::from_secs(600);
/// The generation of the copy with which a ring key is made. No other copy has it.
const FIRST_GENERATION: u32 = 1;
/// A copy is far smaller.
const MAX_COPY_BYTES: u64 = 64 * 1024;
/// Keys that are read at once. Each node may have made one for each master key, and a caller with a short timeout would
/// never get through them one by one.
const MAX_CONCURRENT_READS: usize = 32;

/// The master keys of a node, as far as objects need them.
pub trait KeyWrap: Debug + Send + Sync {
    /// The ids of the master keys, the current one first; never empty. An id is no secret, and consists of ASCII letters
    /// and digits.
    fn master_ids(&self) -> Vec<String>;

    /// Encrypts and authenticates a ring key under the current master key.
    fn wrap(&self, ring_key: &[u8; 32]) -> Vec<u8>;

    /// The ring key in `wrapped`; `None` if no master key opens it.
    fn unwrap(&self, wrapped: &[u8]) -> Option<[u8; 32]>;
}

/// The ring keys that a bucket holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RingKeys {
    /// Their number.
    pub total: usize,
    /// The number of those that this node cannot open.
    pub unreadable: usize,
}

/// A wrapped copy of a ring key, as its name describes it.
#[derive(Debug)]
struct Wrapped {
    name: String,
    generation: u32,
    master_id: String,
}

/// The stored copies of one ring key.
#[derive(Debug)]
struct Stored {
    /// The latest first.
    copies: Vec<Wrapped>,
    /// The place of the latest copy that this node has opened, or the reason why it has opened none.
    opened: Result<usize, BucketError>,
}

/// The stored keys after a writer has tended them.
struct Maintained {
    count: RingKeys,
    /// A key that no other master key than the current one has wrapped.
    exclusive: Option<RingKey>,
}

#[derive(Debug)]
pub(crate) struct Ring {
    masters: Arc<dyn KeyWrap>,
    keys: Mutex<BTreeMap<KeyId, RingKey>>,
    /// The key for new objects, and the time when it was last seen stored. The lock is held while the store is asked.
    current: tokio::sync::Mutex<Option<(RingKey, Instant)>>,
}

impl Ring {
    pub(crate) fn new(masters: Arc<dyn KeyWrap>) -> Self {
        Self { masters, keys: Mutex::default(), current: tokio::sync::Mutex::default() }
    }

    /// The key that the object `name` needs.
    pub(crate) async fn key(&self, store: &Store, id: KeyId, name: &str) -> Result<RingKey, BucketError> {
        if let Some(key) = self.known(id) {
            return Ok(key);
        }
        let _one_at_a_time = self.current.lock().await;
        if let Some(key) = self.known(id) {
            return Ok(key);
        }
        match self.load(store).await?.remove(&id) {
            Some(stored) => stored.opened.map(|_| self.known(id).expect("an opened key is kept")),
            None => {
                let cause = format!("the key {id:016x} of the object {name} is missing");
                Err(BucketError::Store { url: store.url().to_owned(), fault: Fault::LostKey, cause })
            }
        }
    }

    /// The key for a new object. It is stored under the current master key.
    pub(crate) async fn current(&self, store: &Store) -> Result<RingKey, BucketError> {
        let mut current = self.current.lock().await;
        if let Some((key, _)) = current.as_ref().filter(|(_, seen)| seen.elapsed() < REFRESH_INTERVAL) {
            return Ok(key.clone());
        }
        let Maintained { count, exclusive } = self.maintain(store).await?;
        let previous = current.as_ref().map(|(key, _)| key.clone());
        let any = self.keys.lock().values().next().filter(|_| count.unreadable > 0).cloned();
        let key = match exclusive.or(previous).or(any) {
            Some(key) => key,
            None => {
                let key = RingKey::generate();
                self.store_copy(store, &key, FIRST_GENERATION).await?;
                self.keys.lock().insert(key.id(), key.clone());
                key
            }
        };
        *current = Some((key.clone(), Instant::now()));
        Ok(key)
    }

    /// Stores every ring key under the current master key, and removes the copies that are no longer needed.
    pub(crate) async fn refresh(&self, store: &Store) -> Result<RingKeys, BucketError> {
        let _one_at_a_time = self.current.lock().await;
        Ok(self.maintain(store).await?.count)
    }

    /// Stores the keys again that are not listed.
    pub(crate) async fn replace_lost(&self, store: &Store) -> Result<(), BucketError> {
        let known: Vec<KeyId> = self.keys.lock().keys().copied().collect();
        let listed = list(store).await?;
        if !known.iter().all(|id| listed.contains_key(id)) {
            tracing::warn!("a ring key has left the bucket, and is stored again: find out what deletes objects there");
            self.refresh(store).await?;
        }
        Ok(())
    }

    /// Counts the ring keys, and changes nothing. Takes one request if this node has opened all of them before.
    pub(crate) async fn survey(&self, store: &Store) -> Result<RingKeys, BucketError> {
        if list(store).await?.keys().all(|id| self.known(*id).is_some()) {
            return self.count(&BTreeMap::new());
        }
        self.count(&self.load(store).await?)
    }

    fn known(&self, id: KeyId) -> Option<RingKey> {
        self.keys.lock().get(&id).cloned()
    }

    /// Fails if the bucket has ring keys and this node has none of them: it must not begin a second set.
    fn count(&self, stored: &BTreeMap<KeyId, Stored>) -> Result<RingKeys, BucketError> {
        let keys = self.keys.lock();
        let unreadable = stored.iter().filter(|(id, _)| !keys.contains_key(id));
        let errors: Vec<_> = unreadable.filter_map(|(_, stored)| stored.opened.as_ref().err()).collect();
        match errors.first() {
            Some(error) if keys.is_empty() => Err((*error).clone()),
            _ => Ok(RingKeys { total: keys.len() + errors.len(), unreadable: errors.len() }),
        }
    }

    async fn maintain(&self, store: &Store) -> Result<Maintained, BucketError> {
        let stored = self.load(store).await?;
        let count = self.count(&stored)?;
        let master_ids = self.masters.master_ids();
        let keys: Vec<RingKey> = self.keys.lock().values().cloned().collect();
        let mut superseded = Vec::new();
        let mut exclusive = None;
        for key in keys {
            let stored = stored.get(&key.id());
            if stored.is_some_and(|stored| matches!(stored.opened, Err(BucketError::WrongKey { .. }))) {
                // The master key was changed without this node. Its copy would bring the former one back into use.
                continue;
            }
            let copies = stored.map_or(&[][..], |stored| &stored.copies[..]);
            let opened = stored.and_then(|stored| stored.opened.as_ref().ok()).map(|place| &copies[*place]);
            let is_original = |copy: &Wrapped| copy.generation == FIRST_GENERATION && copy.master_id == master_ids[0];
            if opened.is_some() && copies.iter().all(is_original) {
                exclusive.get_or_insert_with(|| key.clone());
            }
            let generation = match opened {
                Some(copy) if copy.master_id == master_ids[0] => copy.generation,
                _ => {
                    let next = copies.first().map_or(FIRST_GENERATION, |latest| latest.generation).saturating_add(1);
                    self.store_copy(store, &key, next).await?;
                    next
                }
            };
            let is_superseded =
                |copy: &&Wrapped| copy.generation < generation && !master_ids[1..].contains(&copy.master_id);
            superseded.extend(copies.iter().filter(is_superseded).map(|copy| copy.name.clone()));
        }
        for names in superseded.chunks(MAX_DELETED) {
            if let Err(error) = store.delete(names).await {
                tracing::warn!(%error, "copies of the bucket's keys under a former master key remain");
            }
        }
        Ok(Maintained { count, exclusive })
    }

    async fn store_copy(&self, store: &Store, key: &RingKey, generation: u32) -> Result<(), BucketError> {
        let (master_id, random) = (self.masters.master_ids().swap_remove(0), Uuid::new_v4().simple());
        let name = format!("{FOLDER}/{:016x}-{generation}-{master_id}-{random}", key.id());
        let stored = encode(&name, vec![self.masters.wrap(key.secret()).into()], None, &mut BytesMut::new());
        store.put(&name, stored).await
    }

    /// Opens every ring key that a master key of this node has wrapped, and keeps it.
    async fn load(&self, store: &Store) -> Result<BTreeMap<KeyId, Stored>, BucketError> {
        let stored = self.load_once(store).await?;
        // Another writer has replaced a copy since the listing.
        let is_stale = stored.values().any(|stored| matches!(stored.opened, Err(BucketError::Missing { .. })));
        if is_stale { self.load_once(store).await } else { Ok(stored) }
    }

    async fn load_once(&self, store: &Store) -> Result<BTreeMap<KeyId, Stored>, BucketError> {
        let listed = list(store).await?;
        let reads: Vec<_> = listed.into_iter().map(|(id, copies)| self.open(store, id, copies)).collect();
        stream::iter(reads).buffer_unordered(MAX_CONCURRENT_READS).try_collect().await
    }

    async fn open(&self, store: &Store, id: KeyId, mut copies: Vec<Wrapped>) -> Result<(KeyId, Stored), BucketError> {
        copies.sort_by_key(|copy| Reverse(copy.generation));
        let opened = self.open_latest(store, id, &copies).await;
        match opened {
            Err(error @ (BucketError::Store { .. } | BucketError::Newer { .. })) => Err(error),
            opened => Ok((id, Stored { copies, opened })),
        }
    }

    async fn open_latest(&self, store: &Store, id: KeyId, copies: &[Wrapped]) -> Result<usize, BucketError> {
        let master_ids = self.masters.master_ids();
        let mut failure = BucketError::WrongKey { needed: copies[0].master_id.clone(), present: master_ids.join(", ") };
        for (place, Wrapped { name, master_id, .. }) in copies.iter().enumerate() {
            if !master_ids.contains(master_id) {
                continue;
            }
            let unwrapped = read(store, name).await.map(|wrapped| self.masters.unwrap(&wrapped));
            failure = match unwrapped.map(|secret| secret.map(RingKey::new).filter(|key| key.id() == id)) {
                Ok(Some(key)) => {
                    self.keys.lock().insert(id, key);
                    return Ok(place);
                }
                Ok(None) => BucketError::damaged(name, "its master key does not open it"),
                Err(error @ (BucketError::Missing { .. } | BucketError::Damaged { .. })) => error,
                Err(error) => return Err(error),
            };
        }
        Err(failure)
    }
}

/// The number of ring keys in the bucket, for a node without a master key.
pub(crate) async fn count_without_master(store: &Store) -> Result<RingKeys, BucketError> {
    let entries = store.list(FOLDER, Some).await?;
    let total = entries.into_iter().filter_map(|entry| parse_name(entry.name)).into_map().len();
    Ok(RingKeys { total, unreadable: total })
}

/// The stored copies of each ring key.
async fn list(store: &Store) -> Result<BTreeMap<KeyId, Vec<Wrapped>>, BucketError> {
    let mut listed: BTreeMap<KeyId, Vec<Wrapped>> = BTreeMap::new();
    for entry in store.list(FOLDER, Some).await? {
        if let Some((id, copy)) = parse_name(entry.name).filter(|_| entry.size <= MAX_COPY_BYTES) {
            listed.entry(id).or_default().push(copy);
        }
    }
    Ok(listed)
}

fn parse_name(name: String) -> Option<(KeyId, Wrapped)> {
    let mut words = name.strip_prefix(FOLDER)?.strip_prefix('/')?.split('-');
    let id = KeyId::new(u64::from_str_radix(words.next()?, 16).ok()?)?;
    let (generation, master_id) = (words.next()?.parse().ok()?, words.next()?.to_owned());
    Some((id, Wrapped { name, generation, master_id }))
}

async fn read(store: &Store, name: &str) -> Result<Bytes, BucketError> {
    let (mut download, mut decoder) = (store.get(name, None).await?, Decoder::new(name, None, None, 0));
    if download.left_bytes() > MAX_COPY_BYTES {
        return Err(BucketError::damaged(name, "it is larger than a wrapped key"));
    }
    while let Some(chunk) = download.next().await? {
        decoder.feed(&chunk)?;
    }
    decoder.finish()
}
