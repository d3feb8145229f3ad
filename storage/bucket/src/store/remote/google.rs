//! Google Cloud Storage, through its XML API. Its listings and errors are those of S3, and each deletion is a request.

use std::sync::Arc;

use object_store::StaticCredentialProvider;
use object_store::gcp::{GcpSigningCredential, GoogleCloudStorageBuilder};

use super::connector::Connector;
use super::credentials::Credentials;
use super::{Dialect, Remote, invalid};
use crate::config::{CloudConfig, GoogleSource};
use crate::error::BucketError;

pub(super) fn open(config: &CloudConfig, source: &GoogleSource, connector: Connector) -> Result<Remote, BucketError> {
    let credentials = Credentials::new(source.clone(), config.ca_file.as_deref(), &config.proxies)?;
    // No URL is ever signed. Without this, the builder would choose the metadata service as the signer.
    let no_signer = GcpSigningCredential { email: String::new(), private_key: None };
    let builder = GoogleCloudStorageBuilder::new()
        .with_bucket_name(config.bucket.name())
        .with_base_url(config.endpoint.as_str().trim_end_matches('/'))
        .with_credentials(Arc::new(credentials))
        .with_signing_credentials(Arc::new(StaticCredentialProvider::new(no_signer)))
        // Bulk deletions go to the JSON API. All other requests, and the errors that we understand, are of the XML API.
        .with_disable_bulk_delete(true)
        .with_http_connector(connector.clone())
        .with_retry(connector.retries().of_bodies());
    Remote::new(builder.build().map_err(invalid)?, Dialect::Google, &config.prefix, connector)
}
