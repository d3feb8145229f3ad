//! A store with S3's API.
//!
//! Two differences between stores need no setting: a demand for a checksum header, and the lack of DeleteObjects. The
//! rejected request is repeated in the other form, which is kept once it has worked.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey};
use object_store::path::Path;
use object_store::{ObjectStore, PutOptions, PutPayload};
use weir_client::http::{HttpClient, Url};

use super::checked_upload::{CheckedUpload, Checksums};
use super::connector::Connector;
use super::credentials::Credentials;
use super::{Dialect, Remote, delete, invalid, put, unpack};
use crate::config::{PayloadCheck, Provider, S3Config, ServerEncryption};
use crate::error::{BucketError, Fault, StoreError};
use crate::store::Retries;

pub(super) struct S3 {
    /// The same store, without signatures: see [`CheckedUpload`].
    uploads: AmazonS3,
    payload_check: PayloadCheck,
    /// The same store, with a request for each deleted object.
    fallback: AmazonS3,
    needs_checksum: AtomicBool,
    lacks_bulk_delete: AtomicBool,
}

pub(super) fn open(config: &S3Config, retries: Retries, client: HttpClient) -> Result<Remote, BucketError> {
    let endpoint = endpoint(config)?;
    let connector = Connector::new(Provider::S3, &endpoint, &config.region, retries, client);
    let credentials = Credentials::new(config.credentials.clone(), config.ca_file.as_deref(), &config.proxies)?;
    let mut builder = AmazonS3Builder::new()
        .with_bucket_name(&config.bucket)
        .with_region(&config.region)
        .with_endpoint(endpoint.as_str().trim_end_matches('/'))
        .with_virtual_hosted_style_request(!config.is_path_style)
        .with_credentials(Arc::new(credentials))
        .with_http_connector(connector.clone())
        .with_retry(connector.retries().of_bodies())
        .with_unsigned_payload(config.payload_check != PayloadCheck::Sha256);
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
    let dialect = Dialect::S3(S3 {
        uploads: builder.clone().with_skip_signature(true).build().map_err(invalid)?,
        payload_check: config.payload_check,
        fallback: builder.clone().with_disable_bulk_delete(true).build().map_err(invalid)?,
        needs_checksum: false.into(),
        lacks_bulk_delete: false.into(),
    });
    Remote::new(builder.build().map_err(invalid)?, dialect, &config.prefix, connector)
}

impl S3 {
    pub(super) async fn put(&self, path: &Path, payload: PutPayload) -> Result<(), StoreError> {
        if !self.needs_checksum.load(Ordering::Relaxed) {
            match self.put_checked(path, payload.clone(), false).await {
                Err(StoreError::Failed(Fault::NeedsChecksum, _)) => {}
                outcome => return outcome,
            }
        }
        self.put_checked(path, payload, true).await?;
        if !self.needs_checksum.swap(true, Ordering::Relaxed) {
            tracing::info!("the store demands a checksum header, so every upload gets one");
        }
        Ok(())
    }

    async fn put_checked(&self, path: &Path, payload: PutPayload, needs_header: bool) -> Result<(), StoreError> {
        let checksums = Checksums::of(&payload, self.payload_check, needs_header);
        let keys = self.uploads.credentials().get_credential().await.map_err(unpack)?;
        let mut options = PutOptions::default();
        options.extensions.insert(CheckedUpload { checksums, keys });
        put(&self.uploads, path, payload, options).await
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
