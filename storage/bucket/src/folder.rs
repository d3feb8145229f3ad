//! Plain objects for other programs to read: tables and files. They are stored as they are given, never in blocks and
//! never encrypted.

use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::{Bytes, BytesMut};
use weir_client::http::HttpClient;
use weir_os::budget;

use crate::config::{BucketConfig, CloudBucket};
use crate::error::BucketError;
use crate::store::{Entry, MAX_DELETED, Readers, Retries, Store, check_name};
use crate::transfers::Transfers;

/// The folder of tables below `bucket.url`.
pub const TABLES_FOLDER: &str = "tables";
/// The folder of delivered files below `bucket.url`.
pub const FILES_FOLDER: &str = "files";

/// A folder in an object store or in a directory. Cheap to clone. Names are relative to it, and cannot lead out of it.
#[derive(Clone, Debug)]
pub struct Folder {
    store: Arc<Store>,
    transfers: Arc<Transfers>,
    /// The way from the store's top, with a slash at its end unless it is empty.
    prefix: Arc<str>,
    url: Arc<str>,
}

/// A plain object in a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stored {
    /// Its name, as [`Folder::get`] takes it.
    pub name: String,
    /// Its size in bytes.
    pub size: u64,
    /// The time since it was written, by the store's clock.
    pub age: Duration,
}

impl Folder {
    /// Prepares the connections, and asks the store nothing. Its retries are [`Retries::Patient`].
    pub fn open(config: &BucketConfig) -> Result<Self, BucketError> {
        Store::open(config, Readers::Any, Retries::Patient, None).map(Self::top_of)
    }

    /// The same with the caller's client, whose trust, proxies and timeout take the place of those in `config`.
    pub fn open_over(config: &BucketConfig, client: HttpClient) -> Result<Self, BucketError> {
        Store::open(config, Readers::Any, Retries::Patient, Some(client)).map(Self::top_of)
    }

    fn top_of(store: Store) -> Self {
        Self { url: store.url().into(), prefix: "".into(), store: Arc::new(store), transfers: Arc::default() }
    }

    /// A folder below this one, on the same connections.
    pub fn below(&self, name: &str) -> Result<Self, BucketError> {
        check_name(name)?;
        let prefix = format!("{}/", self.path(name)).into();
        Ok(Self { prefix, url: self.url_of(name).into(), ..self.clone() })
    }

    /// Such as `s3://bucket/folder` or `file:///folder`, without a final slash. Nothing is escaped, as in Iceberg.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// The URL of an object.
    pub fn url_of(&self, name: &str) -> String {
        format!("{}/{name}", self.url)
    }

    /// The name of the object at `url`, if that lies below this folder. Hadoop's spellings are understood too.
    pub fn name_of<'a>(&self, url: &'a str) -> Option<&'a str> {
        let name = if let Some((bucket, own)) = CloudBucket::split(&self.url).ok()? {
            let (_, path) = CloudBucket::split(url).ok()?.filter(|(other, _)| *other == bucket)?;
            if own.is_empty() { path } else { path.strip_prefix(own)?.strip_prefix('/')? }
        } else {
            let (scheme, own) = self.url.split_once("://")?;
            let spellings = if scheme == "file" { ["file://", "file:", ""] } else { ["s3://", "s3a://", "s3n://"] };
            let path = spellings.into_iter().find_map(|start| url.strip_prefix(start))?;
            path.strip_prefix(own)?.strip_prefix('/')?
        };
        check_name(name).is_ok().then_some(name)
    }

    /// Stores an object durably. A reader sees all of it or nothing. After an error it may exist all the same.
    pub async fn put(&self, name: &str, content: Bytes) -> Result<(), BucketError> {
        self.put_joined(name, vec![content]).await
    }

    /// The same for content that lies in pieces.
    pub async fn put_joined(&self, name: &str, mut pieces: Vec<Bytes>) -> Result<(), BucketError> {
        pieces.retain(|piece| !piece.is_empty());
        let path = self.path(name);
        let bytes = pieces.iter().map(|piece| piece.len() as u64).sum();
        let store = self.store.clone();
        self.transfers.run(bytes, async move { store.put(&path, pieces).await }).await
    }

    /// A whole object. One of more than `max_bytes` is refused before it is read.
    pub async fn get(&self, name: &str, max_bytes: u64) -> Result<Bytes, BucketError> {
        /// The most that is counted as in flight. Many callers pass a limit far above the size.
        const MAX_COUNTED_BYTES: u64 = 4 << 20;

        let path = self.path(name);
        let folder = self.clone();
        let read = async move { folder.read(&path, None, max_bytes).await };
        self.transfers.run(max_bytes.min(MAX_COUNTED_BYTES), read).await
    }

    /// Exactly these bytes of an object. The object counts as damaged if it ends before them.
    pub async fn get_range(&self, name: &str, range: Range<u64>) -> Result<Bytes, BucketError> {
        if range.is_empty() {
            return Ok(Bytes::new());
        }
        let (path, size) = (self.path(name), range.end - range.start);
        let folder = self.clone();
        let read = async move { folder.read(&path, Some(range), size).await };
        let content = self.transfers.run(size, read).await?;
        if (content.len() as u64) < size {
            return Err(BucketError::damaged(&self.path(name), "it ends before the range that is read"));
        }
        Ok(content)
    }

    /// All objects below `folder`, at any depth, sorted by name. This folder itself is `""`.
    pub async fn list(&self, folder: &str) -> Result<Vec<Stored>, BucketError> {
        let (path, now) = (self.path(folder), SystemTime::now());
        let mut entries = self.store.list(path.trim_end_matches('/'), Some).await?;
        entries.sort_unstable_by(|one, other| one.name.cmp(&other.name));
        entries.dedup_by(|one, other| one.name == other.name);
        // A store whose clock is behind must not make a new object look abandoned.
        let behind = Duration::from_secs(self.store.clock_ahead_s().unwrap_or(0).min(0).unsigned_abs());
        let stored = |Entry { name, size, modified }| {
            let age = now.duration_since(modified).unwrap_or_default().saturating_sub(behind);
            Some(Stored { name: name.strip_prefix(&*self.prefix)?.to_owned(), size, age })
        };
        Ok(entries.into_iter().filter_map(stored).collect())
    }

    /// Deletes objects. A missing one is no error.
    pub async fn delete(&self, names: &[String]) -> Result<(), BucketError> {
        for names in names.chunks(MAX_DELETED) {
            let paths: Vec<_> = names.iter().map(|name| self.path(name)).collect();
            self.store.delete(&paths).await?;
        }
        Ok(())
    }

    fn path(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    async fn read(&self, path: &str, range: Option<Range<u64>>, max_bytes: u64) -> Result<Bytes, BucketError> {
        /// The most memory that is taken on the store's word alone.
        const MAX_RESERVED_BYTES: u64 = 64 * 1024 * 1024;

        let mut download = self.store.get(path, range).await?;
        let size = download.left_bytes();
        if size > max_bytes {
            return Err(BucketError::damaged(path, format!("it has {size} bytes, and at most {max_bytes} are read")));
        }
        let mut content = BytesMut::with_capacity(size.min(MAX_RESERVED_BYTES) as usize);
        while let Some(chunk) = download.next().await? {
            budget::give_way();
            content.extend_from_slice(&chunk);
        }
        Ok(content.freeze())
    }
}
