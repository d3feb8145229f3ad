//! A store with S3's API. `object_store` signs the requests and reads the listings. It gets its connections and its
//! credentials from us and never retries, so it dials nothing by itself.
//!
//! Two differences between stores need no setting: a demand for a checksum header, and the lack of DeleteObjects. The
//! rejected request is repeated in the other form, which is kept once it has worked.
//!
//! | file | owns |
//! |---|---|
//! | `connector` | the requests of `object_store`, on the node's HTTP client |
//! | `refusal` | the meaning of a store's errors |
//! | `credentials` | keys from their source, renewed in time |
//! | `signer` | signatures with such keys for other services |

mod connector;
mod credentials;
mod refusal;
mod signer;

use std::error::Error;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey, Checksum};
use object_store::path::Path;
use object_store::{GetOptions, GetRange, ObjectStore, PutOptions, PutPayload, RetryConfig};
use weir_client::TlsConfig;
use weir_client::http::{HttpClient, Limits, Url, system_authorities};

use super::{Entry, MAX_LISTED, Stream, too_many_objects};
use crate::config::{PayloadCheck, S3Config, ServerEncryption};
use crate::error::{BucketError, Fault, StoreError};
use connector::{Connector, MAX_DOCUMENT_BYTES};
use credentials::Credentials;
pub use signer::Signer;

/// The limit for all pages of a listing together. S3 lists some 400 million objects in this time.
const LISTING_TIMEOUT: Duration = Duration::from_secs(24 * 3600);

pub(super) struct S3 {
    store: AmazonS3,
    /// The same store, with a checksum header on each upload and a request for each deleted object.
    fallback: AmazonS3,
    needs_checksum: AtomicBool,
    lacks_bulk_delete: AtomicBool,
    /// With a slash at its end, unless it is empty.
    prefix: String,
    connector: Connector,
}

impl std::fmt::Debug for S3 {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("S3").finish_non_exhaustive()
    }
}

impl S3 {
    pub(super) fn open(config: &S3Config) -> Result<Self, BucketError> {
        let limits = Limits { max_body_bytes: MAX_DOCUMENT_BYTES, timeout: config.timeout };
        Self::open_over(config, HttpClient::new(trust(config, &config.endpoint)?, config.proxies.clone(), limits))
    }

    pub(super) fn open_over(config: &S3Config, client: HttpClient) -> Result<Self, BucketError> {
        let connector = Connector::new(config, client);
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(&config.bucket)
            .with_region(&config.region)
            .with_endpoint(endpoint(config)?)
            .with_virtual_hosted_style_request(!config.is_path_style)
            .with_credentials(Arc::new(Credentials::new(config)?))
            .with_http_connector(connector.clone())
            .with_retry(RetryConfig { max_retries: 0, ..RetryConfig::default() })
            .with_unsigned_payload(config.payload_check != PayloadCheck::Sha256);
        if config.payload_check == PayloadCheck::Crc64Nvme {
            builder = builder.with_checksum_algorithm(Checksum::CRC64NVME);
        }
        let invalid = |error: &dyn Error| BucketError::Invalid(format!("bucket.url cannot be used: {error}"));
        if let Some(ServerEncryption { algorithm, kms_key_id }) = &config.server_encryption {
            // `object_store` exports these two keys only by their names.
            for (key, value) in
                [("aws_server_side_encryption", Some(algorithm)), ("aws_sse_kms_key_id", kms_key_id.as_ref())]
            {
                if let Some(value) = value {
                    builder =
                        builder.with_config(key.parse::<AmazonS3ConfigKey>().map_err(|error| invalid(&error))?, value);
                }
            }
        }
        let checksum =
            if config.payload_check == PayloadCheck::Sha256 { Checksum::SHA256 } else { Checksum::CRC64NVME };
        let fallback = builder.clone().with_checksum_algorithm(checksum).with_disable_bulk_delete(true);
        let fallback = fallback.build().map_err(|error| invalid(&error))?;
        let store = builder.build().map_err(|error| invalid(&error))?;
        let prefix = Path::parse(&config.prefix).map_err(|error| invalid(&error))?;
        let prefix = if prefix.is_root() { String::new() } else { format!("{prefix}/") };
        Ok(Self { store, fallback, needs_checksum: false.into(), lacks_bulk_delete: false.into(), prefix, connector })
    }

    pub(super) fn clock_ahead_s(&self) -> Option<i64> {
        self.connector.clock_ahead_s()
    }

    pub(super) async fn put(&self, name: &str, stored: Vec<Bytes>) -> Result<(), StoreError> {
        let path = self.path(name);
        let payload: PutPayload = stored.into_iter().collect();
        if !self.needs_checksum.load(Ordering::Relaxed) {
            match put(&self.store, &path, payload.clone()).await {
                Err(StoreError::Failed(Fault::NeedsChecksum, _)) => {}
                outcome => return outcome,
            }
        }
        put(&self.fallback, &path, payload).await?;
        if !self.needs_checksum.swap(true, Ordering::Relaxed) {
            tracing::info!("the store demands a checksum header, so every upload gets one");
        }
        Ok(())
    }

    pub(super) async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Stream, StoreError> {
        let options = GetOptions { range: range.map(GetRange::Bounded), ..GetOptions::default() };
        let answer = self.store.get_opts(&self.path(name), options).await.map_err(unpack)?;
        Ok(Stream { size: answer.range.end - answer.range.start, chunks: answer.into_stream().map_err(unpack).boxed() })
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
        if !self.lacks_bulk_delete.load(Ordering::Relaxed) {
            match self.delete_in(&self.store, names).await {
                // Stores reject DeleteObjects with 400, 404, 405 or 501, or demand an MD5 for it.
                Err(StoreError::Failed(Fault::Unexpected | Fault::NoBucket | Fault::NeedsChecksum, _)) => {}
                outcome => return outcome,
            }
        }
        self.delete_in(&self.fallback, names).await?;
        if !self.lacks_bulk_delete.swap(true, Ordering::Relaxed) {
            tracing::info!("the store rejects DeleteObjects, so objects are deleted one at a time");
        }
        Ok(())
    }

    async fn delete_in(&self, store: &AmazonS3, names: &[String]) -> Result<(), StoreError> {
        let paths: Vec<_> = names.iter().map(|name| Ok(self.path(name))).collect();
        let deleted = store.delete_stream(stream::iter(paths).boxed());
        deleted.try_collect::<Vec<_>>().await.map(drop).map_err(unpack)
    }

    fn path(&self, name: &str) -> Path {
        Path::parse(format!("{}{name}", self.prefix)).expect("prefix and name were checked")
    }
}

async fn put(store: &AmazonS3, path: &Path, payload: PutPayload) -> Result<(), StoreError> {
    store.put_opts(path, payload, PutOptions::default()).await.map(drop).map_err(unpack)
}

async fn within_listing_timeout<T>(listing: impl Future<Output = Result<T, StoreError>>) -> Result<T, StoreError> {
    let endless = || StoreError::Failed(Fault::Unexpected, "a listing does not end".into());
    tokio::time::timeout(LISTING_TIMEOUT, listing).await.unwrap_or_else(|_| Err(endless()))
}

/// The address of the store as `object_store` wants it: with the bucket's name only if that is part of the host name.
fn endpoint(config: &S3Config) -> Result<String, BucketError> {
    let mut url = config.endpoint.clone();
    if !config.is_path_style {
        let host = url.domain().map(|domain| format!("{}.{domain}", config.bucket));
        if host.is_none_or(|host| url.set_host(Some(&host)).is_err()) {
            let message =
                "the bucket's name cannot be put before the host of bucket.endpoint; set bucket.path.style=true";
            return Err(BucketError::Invalid(message.into()));
        }
    }
    Ok(url.as_str().trim_end_matches('/').to_owned())
}

/// The authorities that the server at `url` needs; none without TLS.
fn trust(config: &S3Config, url: &Url) -> Result<Option<TlsConfig>, BucketError> {
    if url.scheme() != "https" {
        return Ok(None);
    }
    let invalid = |cause: String| BucketError::Invalid(format!("{cause}; name a PEM file in bucket.ca.location"));
    let file = config.ca_file.clone().or_else(|| system_authorities().map(Into::into));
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
