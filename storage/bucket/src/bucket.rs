//! The objects under one `bucket.url`. What is read has been verified, and what is written is encrypted if the node has a
//! master key.

use std::ops::Range;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;

use crate::blocks::{self, Decoder, HEADER_BYTES, RingKey};
use crate::buffers::Buffers;
use crate::config::BucketConfig;
use crate::error::BucketError;
use crate::folder::{FILES_FOLDER, TABLES_FOLDER};
use crate::ring::{self, KeyWrap, Ring, RingKeys};
use crate::store::{Download, Entry, MAX_DELETED, Readers, Retries, Store};
use crate::transfers::Transfers;

/// The most content of an object. One request carries it, and it lies in memory as a whole.
const MAX_CONTENT_BYTES: u64 = 2 * 1024 * 1024 * 1024;
/// More content than this is encoded on a blocking thread, so that the caller's other tasks go on.
const MAX_INLINE_BYTES: usize = 256 * 1024;
/// The folder of the objects that `weir bucket check` writes and deletes.
pub(crate) const CHECK_FOLDER: &str = "check";

/// A bucket with its connections and keys. Cheap to clone. Names are relative to the prefix in `bucket.url`.
///
/// Calls need a tokio runtime with I/O and time. A connection belongs to the runtime that opened it, so each runtime
/// opens a `Bucket` of its own.
#[derive(Clone, Debug)]
pub struct Bucket {
    store: Arc<Store>,
    ring: Option<Arc<Ring>>,
    buffers: Arc<Buffers>,
    transfers: Arc<Transfers>,
}

/// An object in a listing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Listed {
    /// Its whole name, with the folder.
    pub name: String,
    /// Its stored size in bytes, a little more than that of its content.
    pub size: u64,
}

impl Listed {
    /// The size of its content, or one byte less.
    pub fn least_content_bytes(&self) -> u64 {
        blocks::least_content_bytes(self.size)
    }

    /// Whether it is encrypted, if Weir has written it.
    pub fn is_encrypted(&self) -> bool {
        blocks::is_encrypted(self.size)
    }
}

impl Bucket {
    /// Prepares the connections, and asks the store nothing. Its retries are [`Retries::Patient`].
    pub fn open(config: &BucketConfig, keys: Option<Arc<dyn KeyWrap>>) -> Result<Self, BucketError> {
        Self::open_with(config, keys, Retries::Patient)
    }

    /// The same with these retries.
    pub fn open_with(
        config: &BucketConfig,
        keys: Option<Arc<dyn KeyWrap>>,
        retries: Retries,
    ) -> Result<Self, BucketError> {
        let store = Arc::new(Store::open(config, Readers::Nodes, retries, None)?);
        let ring = keys.map(|keys| Arc::new(Ring::new(keys)));
        Ok(Self { store, ring, buffers: Arc::default(), transfers: Arc::default() })
    }

    /// The bucket's name in messages.
    pub fn url(&self) -> &str {
        self.store.url()
    }

    /// Whether it has master keys, and so encrypts what it stores.
    pub fn encrypts(&self) -> bool {
        self.ring.is_some()
    }

    /// The memory in which it encrypts large objects. A writer may build them in it too, and releases it when it pauses.
    pub fn buffers(&self) -> &Buffers {
        &self.buffers
    }

    /// Stores the joined pieces of `content`, durably. After an error the object may exist all the same.
    pub async fn put(&self, name: &str, content: Vec<Bytes>) -> Result<(), BucketError> {
        let size: usize = content.iter().map(Bytes::len).sum();
        if size as u64 > MAX_CONTENT_BYTES {
            return Err(BucketError::Invalid(format!("{name} would have more than {MAX_CONTENT_BYTES} bytes")));
        }
        let key = match &self.ring {
            Some(ring) => Some(ring.current(&self.store).await?),
            None => None,
        };
        let stored = if size > MAX_INLINE_BYTES {
            let (name, buffers) = (name.to_owned(), self.buffers.clone());
            let encoded = tokio::task::spawn_blocking(move || match &key {
                Some(key) => buffers.with(|buffer| blocks::encode(&name, content, Some(key), buffer)),
                None => blocks::encode(&name, content, None, &mut BytesMut::new()),
            });
            encoded.await.map_err(|error| BucketError::Invalid(format!("an object was not encoded: {error}")))?
        } else {
            blocks::encode(name, content, key.as_ref(), &mut BytesMut::new())
        };
        let store = self.store.clone();
        let name = name.to_owned();
        self.transfers.run(size as u64, async move { store.put(&name, stored).await }).await
    }

    /// The whole content of an object. Its size is unknown, so it is not counted among the bytes in flight.
    pub async fn get(&self, name: &str) -> Result<Bytes, BucketError> {
        self.read(name, None, false).await
    }

    /// Exactly these bytes of an object's content, by one request. The object counts as damaged if it ends before them.
    pub async fn get_range(&self, name: &str, range: Range<u64>) -> Result<Bytes, BucketError> {
        if range.start > range.end || range.end > MAX_CONTENT_BYTES {
            return Err(BucketError::damaged(name, format!("no object has the bytes {range:?}")));
        }
        self.read_range(name, range, false).await
    }

    /// The same, but the object may end within the range.
    pub async fn get_up_to(&self, name: &str, range: Range<u64>) -> Result<Bytes, BucketError> {
        let range = range.start..range.end.min(MAX_CONTENT_BYTES);
        self.read_range(name, range, true).await
    }

    /// All objects below `folder`, at any depth, sorted by name. The top folder is `""`.
    pub async fn list(&self, folder: &str) -> Result<Vec<Listed>, BucketError> {
        let mut listed = self.list_as(folder, Some).await?;
        listed.dedup_by(|one, other| one.name == other.name);
        Ok(listed)
    }

    /// The same for a folder that may be large: of each object, only the result of `pick` stays in memory. The results are
    /// sorted, and one that the store has listed twice is there twice.
    pub async fn list_as<T: Ord + Send + 'static>(
        &self,
        folder: &str,
        pick: impl Fn(Listed) -> Option<T> + Clone + Send + Sync + 'static,
    ) -> Result<Vec<T>, BucketError> {
        let pick = move |Entry { name, size, .. }| pick(Listed { name, size });
        let mut picked = self.store.list(folder.trim_end_matches('/'), pick).await?;
        picked.sort_unstable();
        Ok(picked)
    }

    /// Passes each object below `folder` to `add`, in the store's order. Only the sum stays in memory, so the folder may hold
    /// any number of objects.
    pub async fn fold<T: Send + 'static>(
        &self,
        folder: &str,
        empty: T,
        add: fn(&mut T, Listed),
    ) -> Result<T, BucketError> {
        let sum = Arc::new(Mutex::new(Some(empty)));
        let shared = sum.clone();
        let visit = move |Entry { name, size, .. }| {
            if let Some(sum) = shared.lock().as_mut() {
                add(sum, Listed { name, size });
            }
            None::<()>
        };
        self.store.list(folder.trim_end_matches('/'), visit).await?;
        Ok(sum.lock().take().expect("the sum is taken once"))
    }

    /// The names of the folders directly in `folder`, without that folder's name, sorted.
    pub async fn folders(&self, folder: &str) -> Result<Vec<String>, BucketError> {
        let mut folders = self.store.folders(folder.trim_end_matches('/')).await?;
        folders.sort_unstable();
        Ok(folders)
    }

    /// The top folders that hold neither keys nor deliveries. That of a cluster has its id as its name.
    pub async fn clusters(&self) -> Result<Vec<String>, BucketError> {
        let mut folders = self.folders("").await?;
        folders.retain(|folder| ![ring::FOLDER, CHECK_FOLDER, TABLES_FOLDER, FILES_FOLDER].contains(&folder.as_str()));
        Ok(folders)
    }

    /// Deletes objects. A missing one is no error.
    pub async fn delete(&self, names: &[String]) -> Result<(), BucketError> {
        for names in names.chunks(MAX_DELETED) {
            self.store.delete(names).await?;
        }
        Ok(())
    }

    /// Wraps every ring key under the current master key, and removes the copies under master keys that the node no
    /// longer has. Puts do this by themselves, at first and then every ten minutes.
    pub async fn refresh_keys(&self) -> Result<RingKeys, BucketError> {
        match &self.ring {
            Some(ring) => ring.refresh(&self.store).await,
            None => ring::count_without_master(&self.store).await,
        }
    }

    /// Stores the ring keys again that this node has opened and the bucket lacks. Takes one request if there is none.
    pub async fn replace_lost_keys(&self) -> Result<(), BucketError> {
        match &self.ring {
            Some(ring) => ring.replace_lost(&self.store).await,
            None => Ok(()),
        }
    }

    /// Counts the ring keys, and changes nothing. Fails if the node has master keys, and they open none.
    pub async fn ring_keys(&self) -> Result<RingKeys, BucketError> {
        match &self.ring {
            Some(ring) => ring.survey(&self.store).await,
            None => ring::count_without_master(&self.store).await,
        }
    }

    /// The same bucket on the same connections, as a node without a master key has it.
    pub(crate) fn in_the_clear(&self) -> Self {
        Self { ring: None, ..self.clone() }
    }

    pub(crate) fn store(&self) -> &Store {
        &self.store
    }

    async fn read_range(&self, name: &str, range: Range<u64>, may_end: bool) -> Result<Bytes, BucketError> {
        if range.is_empty() {
            return Ok(Bytes::new());
        }
        let bytes = range.end - range.start;
        let bucket = self.clone();
        let name = name.to_owned();
        self.transfers.run(bytes, async move { bucket.read(&name, Some(&range), may_end).await }).await
    }

    /// Verifies each chunk as it arrives, so that the runtime is never held for long.
    async fn read(&self, name: &str, range: Option<&Range<u64>>, may_end: bool) -> Result<Bytes, BucketError> {
        let mut download = self.store.get(name, range.map(blocks::stored_range)).await?;
        let stored_bytes = download.left_bytes();
        if stored_bytes > blocks::stored_range(&(0..MAX_CONTENT_BYTES)).end {
            return Err(BucketError::damaged(name, "it is larger than any object that Weir writes"));
        }
        let start = with_header(&mut download).await?;
        let key = self.key_of(name, &start, range.map_or(0, |range| blocks::block_of(range.start))).await?;
        let mut decoder = Decoder::new(name, range, key, stored_bytes as usize);
        decoder.feed(&start)?;
        while let Some(chunk) = download.next().await? {
            decoder.feed(&chunk)?;
        }
        if may_end { decoder.finish_early() } else { decoder.finish() }
    }

    async fn key_of(&self, name: &str, block: &[u8], number: u64) -> Result<Option<RingKey>, BucketError> {
        match (blocks::key_id_of(block, name, number)?, &self.ring) {
            (None, _) => Ok(None),
            (Some(id), Some(ring)) => ring.key(&self.store, id, name).await.map(Some),
            (Some(_), None) => Err(BucketError::NoKey { name: name.to_owned() }),
        }
    }
}

/// The first bytes of `download`: at least a block's header, unless it has fewer.
async fn with_header(download: &mut Download<'_>) -> Result<Bytes, BucketError> {
    let mut start = Bytes::new();
    while start.len() < HEADER_BYTES
        && let Some(chunk) = download.next().await?
    {
        start = if start.is_empty() { chunk } else { [start, chunk].concat().into() };
    }
    Ok(start)
}
