//! Bytes under names, in an object store or in a directory. Knows nothing of blocks and keys.
//!
//! | file | owns |
//! |---|---|
//! | `remote` | S3, Azure Blob Storage and Google Cloud Storage, through `object_store` |
//! | `directory` | files below a directory |
//! | `retries` | the schedules on which `remote` sends a request again |

mod directory;
mod remote;
mod retries;

use std::ops::Range;
use std::time::SystemTime;

use bytes::Bytes;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt};
use object_store::path::Path;
use weir_client::http::HttpClient;

use crate::config::BucketConfig;
use crate::error::{BucketError, Fault, StoreError};
use directory::Directory;
use remote::Remote;
pub use remote::Signer;
pub use retries::Retries;

/// The most objects that one listing keeps in memory. It may pass any number of others.
const MAX_LISTED: usize = 10_000_000;
/// The most names in one request to delete. It is S3's limit.
pub(crate) const MAX_DELETED: usize = 1000;

/// An object in a listing.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) name: String,
    pub(crate) size: u64,
    pub(crate) modified: SystemTime,
}

/// The stored bytes of an object or a range, as they arrive.
struct Stream {
    size: u64,
    chunks: BoxStream<'static, Result<Bytes, StoreError>>,
}

#[derive(Debug)]
enum Kind {
    Directory(Directory),
    Remote(Remote),
}

/// The programs that objects are meant for. In a directory, this sets the mode of their files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Readers {
    /// The nodes' user and group.
    Nodes,
    /// Any that the umask allows.
    Any,
}

#[derive(Debug)]
pub(crate) struct Store {
    url: String,
    kind: Kind,
    /// Takes all writes and deletions of a bucket that is only read.
    overlay: Option<Directory>,
}

impl Store {
    /// A `client` takes the place of the trust, the proxies and the timeout in `config`.
    pub(crate) fn open(
        config: &BucketConfig,
        readers: Readers,
        retries: Retries,
        client: Option<HttpClient>,
    ) -> Result<Self, BucketError> {
        let kind = match config {
            BucketConfig::Directory(path) => Kind::Directory(Directory::new(path, readers)),
            BucketConfig::S3(config) => Kind::Remote(Remote::of_s3(config, retries, client)?),
            BucketConfig::Cloud(config) => Kind::Remote(Remote::of_cloud(config, retries, client)?),
            BucketConfig::ReadOnly { bucket, overlay } => {
                return Ok(Self {
                    overlay: Some(Directory::new(overlay, readers)),
                    ..Self::open(bucket, readers, retries, client)?
                });
            }
        };
        Ok(Self { url: config.url(), kind, overlay: None })
    }

    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    /// Seconds by which the store's clock was ahead of this machine's in its last answer.
    pub(crate) fn clock_ahead_s(&self) -> Option<i64> {
        match &self.kind {
            Kind::Directory(_) => None,
            Kind::Remote(remote) => remote.clock_ahead_s(),
        }
    }

    pub(crate) async fn put(&self, name: &str, stored: Vec<Bytes>) -> Result<(), BucketError> {
        check_name(name)?;
        let outcome = match (&self.overlay, &self.kind) {
            (Some(directory), _) | (None, Kind::Directory(directory)) => directory.put(name, stored).await,
            (None, Kind::Remote(remote)) => remote.put(name, stored).await,
        };
        outcome.map_err(|error| self.explain(name, error))
    }

    /// Begins to read the object, or as much of `range` as it has.
    pub(crate) async fn get<'a>(
        &'a self,
        name: &'a str,
        range: Option<Range<u64>>,
    ) -> Result<Download<'a>, BucketError> {
        check_name(name)?;
        let in_overlay = match &self.overlay {
            Some(overlay) => overlay.get(name, range.clone()).await,
            None => Err(StoreError::Missing),
        };
        let outcome = match (in_overlay, &self.kind) {
            (Err(StoreError::Missing), Kind::Directory(directory)) => directory.get(name, range).await,
            (Err(StoreError::Missing), Kind::Remote(remote)) => remote.get(name, range).await,
            (found, _) => found,
        };
        let Stream { size, chunks } = outcome.map_err(|error| self.explain(name, error))?;
        Ok(Download { store: self, name, left_bytes: size, chunks: chunks.fuse() })
    }

    /// All objects below `folder`, in the store's order. Of each, only the result of `pick` stays in memory.
    pub(crate) async fn list<T: Send + 'static>(
        &self,
        folder: &str,
        pick: impl Fn(Entry) -> Option<T> + Clone + Send + 'static,
    ) -> Result<Vec<T>, BucketError> {
        check_folder(folder)?;
        let outcome = match &self.kind {
            Kind::Directory(directory) => directory.list(folder, pick.clone()).await,
            Kind::Remote(remote) => remote.list(folder, pick.clone()).await,
        };
        let mut listed = outcome.map_err(|error| self.explain(folder, error))?;
        if let Some(overlay) = &self.overlay {
            listed.extend(overlay.list(folder, pick).await.map_err(|error| self.explain(folder, error))?);
        }
        Ok(listed)
    }

    /// The folders in `folder` that hold an object, in the store's order.
    pub(crate) async fn folders(&self, folder: &str) -> Result<Vec<String>, BucketError> {
        check_folder(folder)?;
        let outcome = match &self.kind {
            Kind::Directory(directory) => directory.folders(folder).await,
            Kind::Remote(remote) => remote.folders(folder).await,
        };
        outcome.map_err(|error| self.explain(folder, error))
    }

    /// Deletes up to [`MAX_DELETED`] objects. A missing one is no error.
    pub(crate) async fn delete(&self, names: &[String]) -> Result<(), BucketError> {
        names.iter().try_for_each(|name| check_name(name))?;
        let outcome = match (&self.overlay, &self.kind) {
            (Some(directory), _) | (None, Kind::Directory(directory)) => directory.delete(names).await,
            (None, Kind::Remote(remote)) => remote.delete(names).await,
        };
        match outcome {
            Ok(()) | Err(StoreError::Missing) => Ok(()),
            Err(error) => Err(self.explain(&names[0], error)),
        }
    }

    fn explain(&self, name: &str, error: StoreError) -> BucketError {
        match error {
            StoreError::Missing => BucketError::Missing { name: name.to_owned() },
            StoreError::BeyondEnd => BucketError::damaged(name, "it ends before the range that is read"),
            StoreError::Failed(fault, cause) => BucketError::Store { url: self.url.clone(), fault, cause },
        }
    }
}

/// An answer that is being read. It has exactly the announced length, so a cut body is never taken for a damaged object.
pub(crate) struct Download<'a> {
    store: &'a Store,
    name: &'a str,
    left_bytes: u64,
    chunks: futures_util::stream::Fuse<BoxStream<'static, Result<Bytes, StoreError>>>,
}

impl Download<'_> {
    pub(crate) fn left_bytes(&self) -> u64 {
        self.left_bytes
    }

    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, BucketError> {
        let error = match self.chunks.try_next().await {
            Ok(None) if self.left_bytes == 0 => return Ok(None),
            Ok(Some(chunk)) if chunk.len() as u64 <= self.left_bytes => {
                self.left_bytes -= chunk.len() as u64;
                return Ok(Some(chunk));
            }
            Ok(_) => StoreError::Failed(Fault::CutBody, "an answer has another length than it announced".into()),
            Err(error) => error,
        };
        Err(self.store.explain(self.name, error))
    }
}

/// A name stays below the prefix, and means the same in every store.
pub(crate) fn check_name(name: &str) -> Result<(), BucketError> {
    if !name.is_empty() && Path::parse(name).is_ok_and(|path| path.as_ref() == name) {
        return Ok(());
    }
    Err(BucketError::Invalid(format!(
        "{name:?} cannot name an object: it needs words with single slashes between them"
    )))
}

fn check_folder(folder: &str) -> Result<(), BucketError> {
    if folder.is_empty() { Ok(()) } else { check_name(folder) }
}

fn too_many_objects() -> StoreError {
    StoreError::Failed(Fault::Unexpected, format!("a listing has more than {MAX_LISTED} objects"))
}
