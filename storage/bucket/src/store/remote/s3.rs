//! A store with S3's API.
//!
//! Two differences between stores need no setting: a demand for a checksum header, and the lack of DeleteObjects. The
//! rejected request is repeated in the other form, which is kept once it has worked.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey, Checksum};
use object_store::path::Path;
use object_store::{ObjectStore, PutPayload};
use weir_client::http::{HttpClient, Url};

use super::connector::Connector;
use super::credentials::Credentials;
use super::{Dialect, Remote, delete, invalid, no_retries, put};
use crate::config::{PayloadCheck, Provider, S3Config, ServerEncryption};
use crate::error::{BucketError, Fault, StoreError};

pub(super) struct S3 {
    /// The same store, with a checksum header on each upload and a request for each deleted object.
    fallback: AmazonS3,
    needs_checksum: AtomicBool,
    lacks_bulk_delete: AtomicBool,
}

pub(super) fn open(config: &S3Config, client: HttpClient) -> Result<Remote, BucketError> {
    let endpoint = endpoint(config)?;
    let connector = Connector::new(Provider::S3, &endpoint, &config.region, client);
    let credentials = Credentials::new(config.credentials.clone(), config.ca_file.as_deref(), &config.proxies)?;
    let mut builder = AmazonS3Builder::new()
        .with_bucket_name(&config.bucket)
        .with_region(&config.region)
        .with_endpoint(endpoint.as_str().trim_end_matches('/'))
        .with_virtual_hosted_style_request(!config.is_path_style)
        .with_credentials(Arc::new(credentials))
        .with_http_connector(connector.clone())
        .with_retry(no_retries())
        .with_unsigned_payload(config.payload_check != PayloadCheck::Sha256);
    if config.payload_check == PayloadCheck::Crc64Nvme {
        builder = builder.with_checksum_algorithm(Checksum::CRC64NVME);
    }
    if let Some(ServerEncryption { algorithm, kms_key_id }) = &config.server_encryption {
        // `object_store` exports these two keys only by their names.
        for (key, value) in
            [("aws_server_side_encryption", Some(algorithm)), ("aws_sse_kms_key_id", kms_key_id.as_ref())]
        {
            if let Some(value) = value {
                builder = builder.with_config(key.parse::<AmazonS3ConfigKey>().map_err(invalid)?, value);
            }
        }
    }
    let checksum = if config.payload_check == PayloadCheck::Sha256 { Checksum::SHA256 } else { Checksum::CRC64NVME };
    let fallback = builder.clone().with_checksum_algorithm(checksum).with_disable_bulk_delete(true);
    let fallback = fallback.build().map_err(invalid)?;
    let dialect = Dialect::S3(S3 { fallback, needs_checksum: false.into(), lacks_bulk_delete: false.into() });
    Remote::new(builder.build().map_err(invalid)?, dialect, &config.prefix, connector)
}

impl S3 {
    pub(super) async fn put(
        &self,
        store: &dyn ObjectStore,
        path: &Path,
        payload: PutPayload,
    ) -> Result<(), StoreError> {
        if !self.needs_checksum.load(Ordering::Relaxed) {
            match put(store, path, payload.clone()).await {
                Err(StoreError::Failed(Fault::NeedsChecksum, _)) => {}
                outcome => return outcome,
            }
        }
        put(&self.fallback, path, payload).await?;
        if !self.needs_checksum.swap(true, Ordering::Relaxed) {
            tracing::info!("the store demands a checksum header, so every upload gets one");
        }
        Ok(())
    }

    pub(super) async fn delete(&self, store: &dyn ObjectStore, paths: Vec<Path>) -> Result<(), StoreError> {
        if !self.lacks_bulk_delete.load(Ordering::Relaxed) {
            match delete(store, paths.clone()).await {
                // Stores reject DeleteObjects with 400, 404, 405 or 501, or demand an MD5 for it.
                Err(StoreError::Failed(Fault::Unexpected | Fault::NoBucket | Fault::NeedsChecksum, _)) => {}
                outcome => return outcome,
            }
        }
        delete(&self.fallback, paths).await?;
        if !self.lacks_bulk_delete.swap(true, Ordering::Relaxed) {
            tracing::info!("the store rejects DeleteObjects, so objects are deleted one at a time");
        }
        Ok(())
    }
}

/// The address of the store as `object_store` wants it: with the bucket's name only if that is part of the host name.
fn endpoint(config: &S3Config) -> Result<Url, BucketError> {
    let mut url = config.endpoint.clone();
    if !config.is_path_style {
        let host = url.domain().map(|domain| format!("{}.{domain}", config.bucket));
        if host.is_none_or(|host| url.set_host(Some(&host)).is_err()) {
            let message =
                "the bucket's name cannot be put before the host of bucket.endpoint; set bucket.path.style=true";
            return Err(BucketError::Invalid(message.into()));
        }
    }
    Ok(url)
}
