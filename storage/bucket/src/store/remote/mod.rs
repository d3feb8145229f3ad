//! A store behind HTTP: S3, Azure Blob Storage or Google Cloud Storage. `object_store` signs the requests and reads the
//! listings. The connector retries each request, and `object_store` resumes a body that breaks off.
//!
//! A builder of `object_store` without credentials falls back to the cloud's metadata service. Each builder here gets our
//! credentials, and its only connections are those of the connector, which dials no host but the store's.
//!
//! Only requests that all stores treat alike are made: a PUT of a whole object without a condition, and ranges with both ends.
//!
//! | file | owns |
//! |---|---|
//! | `s3`, `azure`, `google` | each store's builder, and its differences |
//! | `connector` | the requests of `object_store`, on the node's HTTP client; their retries |
//! | `checked_upload` | the checksum and the signature of an upload to S3 |
//! | `refusal` | the meaning of a store's errors |
//! | `credentials` | keys from their source, renewed in time |
//! | `signer` | signatures with such keys for other services |

mod azure;
mod checked_upload;
mod connector;
mod credentials;
mod google;
mod refusal;
mod s3;
mod signer;

use std::error::Error;
use std::ops::Range;
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::path::Path;
use object_store::{GetOptions, GetRange, ObjectStore, PutOptions, PutPayload};
use weir_client::TlsConfig;
use weir_client::http::{HttpClient, Limits, Proxies, Url, system_authorities};
use weir_os::budget::SLICE_BYTES;

use super::{Entry, MAX_LISTED, Retries, Stream, too_many_objects};
use crate::config::{CloudConfig, CloudSource, Provider, S3Config};
use crate::error::{BucketError, Fault, StoreError};
use connector::{Connector, MAX_DOCUMENT_BYTES};
pub use signer::Signer;

/// The limit for all pages of a listing together. S3 lists some 400 million objects in this time.
const LISTING_TIMEOUT: Duration = Duration::from_secs(24 * 3600);

pub(super) struct Remote {
    store: Box<dyn ObjectStore>,
    dialect: Dialect,
    /// With a slash at its end, unless it is empty.
    prefix: String,
    connector: Connector,
}

/// The state of the requests in which stores differ.
enum Dialect {
    S3(s3::S3),
    Azure(azure::Azure),
    Google,
}

impl std::fmt::Debug for Remote {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Remote").finish_non_exhaustive()
    }
}

impl Remote {
    /// Without a `client`, trust, proxies and timeout are those of `config`.
    pub(super) fn of_s3(config: &S3Config, retries: Retries, client: Option<HttpClient>) -> Result<Self, BucketError> {
        let own = || own_client(&config.endpoint, config.ca_file.as_deref(), &config.proxies, config.timeout);
        s3::open(config, retries, client.map_or_else(own, Ok)?)
    }

    /// The same for Azure and Google.
    pub(super) fn of_cloud(
        config: &CloudConfig,
        retries: Retries,
        client: Option<HttpClient>,
    ) -> Result<Self, BucketError> {
        let own = || own_client(&config.endpoint, config.ca_file.as_deref(), &config.proxies, config.timeout);
        let client = client.map_or_else(own, Ok)?;
        let connector = |provider| Connector::new(provider, &config.endpoint, "", retries, client);
        match &config.credentials {
            CloudSource::Azure(source) => azure::open(config, source, connector(Provider::Azure)),
            CloudSource::Google(source) => google::open(config, source, connector(Provider::Google)),
        }
    }

    fn new(store: impl ObjectStore, dialect: Dialect, prefix: &str, connector: Connector) -> Result<Self, BucketError> {
        let prefix = Path::parse(prefix).map_err(invalid)?;
        let prefix = if prefix.is_root() { String::new() } else { format!("{prefix}/") };
        Ok(Self { store: Box::new(store), dialect, prefix, connector })
    }

    pub(super) fn clock_ahead_s(&self) -> Option<i64> {
        self.connector.clock_ahead_s()
    }

    pub(super) async fn put(&self, name: &str, stored: Vec<Bytes>) -> Result<(), StoreError> {
        let path = self.path(name);
        // The checksum and the connection give way between pieces.
        let slices = stored.iter().flat_map(|piece| piece.chunks(SLICE_BYTES).map(|slice| piece.slice_ref(slice)));
        let payload: PutPayload = slices.collect();
        match &self.dialect {
            Dialect::S3(s3) => s3.put(&path, payload).await,
            Dialect::Azure(_) | Dialect::Google => put(&*self.store, &path, payload, PutOptions::default()).await,
        }
    }

    pub(super) async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Stream, StoreError> {
        let options = GetOptions { range: range.map(GetRange::Bounded), ..GetOptions::default() };
        let answer = self.store.get_opts(&self.path(name), options).await.map_err(unpack)?;
        Ok(Stream {
            size: answer.range.end - answer.range.start,
            chunks: answer.into_stream().map_err(unpack_of_body).boxed(),
        })
    }

    pub(super) async fn list<T>(&self, folder: &str, pick: impl Fn(Entry) -> Option<T>) -> Result<Vec<T>, StoreError> {
        let folder = self.path(folder);
        let mut objects = self.store.list(Some(&folder));
        within_listing_timeout(async move {
            let mut picked = Vec::new();
            while let Some(object) = objects.try_next().await.map_err(unpack)? {
                if picked.len() > MAX_LISTED {
                    return Err(too_many_objects());
                }
                // Some tools write an empty object with the name of a folder.
                let is_below = object.location != folder && object.location.prefix_matches(&folder);
                let name = object.location.as_ref().strip_prefix(&self.prefix).filter(|_| is_below);
                let modified =
                    UNIX_EPOCH + Duration::from_millis(object.last_modified.timestamp_millis().max(0) as u64);
                picked.extend(name.and_then(|name| pick(Entry { name: name.to_owned(), size: object.size, modified })));
            }
            Ok(picked)
        })
        .await
    }

    pub(super) async fn folders(&self, folder: &str) -> Result<Vec<String>, StoreError> {
        let folder = self.path(folder);
        let listing = async { self.store.list_with_delimiter(Some(&folder)).await.map_err(unpack) };
        let paths = within_listing_timeout(listing).await?.common_prefixes;
        Ok(paths.iter().filter(|path| **path != folder).filter_map(Path::filename).map(str::to_owned).collect())
    }

    pub(super) async fn delete(&self, names: &[String]) -> Result<(), StoreError> {
        let paths: Vec<_> = names.iter().map(|name| self.path(name)).collect();
        match &self.dialect {
            Dialect::S3(s3) => s3.delete(&*self.store, paths).await,
            Dialect::Azure(azure) => azure.delete(&self.connector, &paths).await,
            Dialect::Google => delete(&*self.store, paths).await,
        }
    }

    fn path(&self, name: &str) -> Path {
        Path::parse(format!("{}{name}", self.prefix)).expect("prefix and name were checked")
    }
}

async fn put(store: &dyn ObjectStore, path: &Path, payload: PutPayload, options: PutOptions) -> Result<(), StoreError> {
    store.put_opts(path, payload, options).await.map(drop).map_err(unpack)
}

async fn delete(store: &dyn ObjectStore, paths: Vec<Path>) -> Result<(), StoreError> {
    let deleted = store.delete_stream(stream::iter(paths).map(Ok).boxed());
    deleted.try_collect::<Vec<_>>().await.map(drop).map_err(unpack)
}

async fn within_listing_timeout<T>(listing: impl Future<Output = Result<T, StoreError>>) -> Result<T, StoreError> {
    let endless = || StoreError::Failed(Fault::Unexpected, "a listing does not end".into());
    tokio::time::timeout(LISTING_TIMEOUT, listing).await.unwrap_or_else(|_| Err(endless()))
}

fn invalid(cause: impl std::fmt::Display) -> BucketError {
    BucketError::Invalid(format!("bucket.url cannot be used: {cause}"))
}

fn own_client(
    endpoint: &Url,
    ca_file: Option<&std::path::Path>,
    proxies: &Proxies,
    timeout: Duration,
) -> Result<HttpClient, BucketError> {
    let limits = Limits { max_body_bytes: MAX_DOCUMENT_BYTES, timeout };
    Ok(HttpClient::new(trust(ca_file, endpoint)?, proxies.clone(), limits))
}

/// The authorities that the server at `url` needs; none without TLS.
fn trust(ca_file: Option<&std::path::Path>, url: &Url) -> Result<Option<TlsConfig>, BucketError> {
    if url.scheme() != "https" {
        return Ok(None);
    }
    let invalid = |cause: String| BucketError::Invalid(format!("{cause}; name a PEM file in bucket.ca.location"));
    let file = ca_file.map(std::path::Path::to_path_buf).or_else(|| system_authorities().map(Into::into));
    let file = file.ok_or_else(|| invalid("this system has no trusted CA certificates".into()))?;
    let unusable =
        |error: &dyn Error| invalid(format!("the CA certificates in {} cannot be used: {error}", file.display()));
    let pem = std::fs::read(&file).map_err(|error| unusable(&error))?;
    TlsConfig::with_ca_pem(&pem).map(Some).map_err(|error| unusable(&error))
}

/// The error that the connector or the credentials have sent through `object_store`, or else its own complaint.
fn unpack(error: object_store::Error) -> StoreError {
    let outermost: &(dyn Error + 'static) = &error;
    let mut causes = std::iter::successors(Some(outermost), |&error| error.source());
    causes.find_map(|cause| cause.downcast_ref::<StoreError>()).cloned().unwrap_or_else(|| {
        let complaint = refusal::printable(&outermost.source().unwrap_or(outermost).to_string());
        StoreError::Failed(Fault::Unexpected, format!("the store's answer is not understood ({complaint})"))
    })
}

/// The same for the body of an object. A wrong answer to the request for its rest says nothing about the object.
fn unpack_of_body(error: object_store::Error) -> StoreError {
    match unpack(error) {
        StoreError::BeyondEnd | StoreError::Failed(Fault::Unexpected, _) => {
            StoreError::Failed(Fault::CutBody, "an answer is incomplete, and the store does not send its rest".into())
        }
        error => error,
    }
}
