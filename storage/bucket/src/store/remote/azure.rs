//! Azure Blob Storage, through the Blob API, which accounts with a hierarchical namespace have too.
//!
//! Each blob is deleted by a request of its own. The batches of `object_store` lose the error code of each blob, and panic
//! at an answer with an unknown `Content-ID`.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::azure::{AzureAuthorizer, MicrosoftAzureBuilder};
use object_store::client::HttpRequest;
use object_store::path::Path;
use weir_client::http::{Method, Url};

use super::connector::Connector;
use super::credentials::Credentials;
use super::{Dialect, Remote, invalid, unpack};
use crate::config::{AzureSource, CloudConfig};
use crate::error::{BucketError, Fault, StoreError};

const MAX_CONCURRENT_DELETIONS: usize = 16;

pub(super) struct Azure {
    account: String,
    container: Url,
    credentials: Arc<Credentials<AzureSource>>,
}

pub(super) fn open(config: &CloudConfig, source: &AzureSource, connector: Connector) -> Result<Remote, BucketError> {
    let account = config.bucket.account().ok_or_else(|| invalid("it names no storage account"))?;
    let endpoint = config.endpoint.as_str().trim_end_matches('/');
    let container = Url::parse(&format!("{endpoint}/{}", config.bucket.name())).map_err(invalid)?;
    let credentials = Arc::new(Credentials::new(source.clone(), config.ca_file.as_deref(), &config.proxies)?);
    let builder = MicrosoftAzureBuilder::new()
        .with_account(account)
        .with_container_name(config.bucket.name())
        .with_endpoint(endpoint.to_owned())
        .with_credentials(credentials.clone())
        .with_http_connector(connector.clone())
        .with_retry(connector.retries().of_bodies());
    let dialect = Dialect::Azure(Azure { account: account.to_owned(), container, credentials });
    Remote::new(builder.build().map_err(invalid)?, dialect, &config.prefix, connector)
}

impl Azure {
    pub(super) async fn delete(&self, connector: &Connector, paths: &[Path]) -> Result<(), StoreError> {
        let deletions: Vec<_> = paths.iter().map(|path| self.delete_blob(connector, path)).collect();
        stream::iter(deletions).buffer_unordered(MAX_CONCURRENT_DELETIONS).try_collect().await
    }

    async fn delete_blob(&self, connector: &Connector, path: &Path) -> Result<(), StoreError> {
        let credential = self.credentials.current().await?;
        let no_url = || StoreError::Failed(Fault::Unexpected, format!("the object {path} has no valid URL"));
        let mut url = self.container.clone();
        url.path_segments_mut().map_err(|()| no_url())?.extend(path.parts());
        let mut request = HttpRequest::new(Bytes::new().into());
        *request.method_mut() = Method::DELETE;
        *request.uri_mut() = url.as_str().parse().map_err(|_| no_url())?;
        AzureAuthorizer::new(&credential, &self.account).try_authorize(&mut request).map_err(unpack)?;
        connector.exchange(&request).await.map(drop)
    }
}
