//! A bucket in Azure Blob Storage or Google Cloud Storage. No variable of AWS applies to it.

use std::time::Duration;

use weir_bucket::{AzureSource, CloudBucket, CloudConfig, CloudSource};

use super::credentials::private_address;
use super::{ENDPOINT, Given, Sources, azure, checked_prefix, google};
use crate::{ConfigError, Key, Text, http_client, key};

/// Keys of S3 that promise encryption, and so must not be ignored.
const ENCRYPTION: [Key<Text>; 2] = [key!("bucket.server.side.encryption"), key!("bucket.kms.key.id")];

/// `None` if `url` is of neither cloud.
pub(super) fn read(sources: Sources<'_>, url: &Given) -> Result<Option<CloudConfig>, ConfigError> {
    let settings = sources.settings;
    let split = CloudBucket::split(&url.value).map_err(|error| url.wrong(&format!("It names no bucket: {error}")))?;
    let Some((bucket, path)) = split else { return Ok(None) };
    let prefix = checked_prefix(url, path)?.to_owned();
    if let Some(given) = ENCRYPTION.into_iter().filter_map(|key| sources.get(key, &[])).find(|it| it.value != "none") {
        return Err(given.wrong("It applies only to S3. Remove it, and set a default key on the bucket or its account"));
    }
    let credentials = if bucket.account().is_some() {
        CloudSource::Azure(azure::choose(sources)?)
    } else {
        CloudSource::Google(google::choose(sources)?)
    };
    let endpoint = match sources.get(ENDPOINT, &[]) {
        Some(given) if matches!(credentials, CloudSource::Azure(AzureSource::Key(_))) => given.address()?,
        // Each request carries a token that opens more than this bucket.
        Some(given) => private_address(&given)?,
        None if settings.set(&ENDPOINT).is_some() => {
            let empty = Given { name: ENDPOINT.name(), value: String::new() };
            return Err(empty.wrong("It is empty. Name the store, or leave the key out for the cloud's own"));
        }
        None => bucket.usual_endpoint(),
    };
    Ok(Some(CloudConfig {
        bucket,
        prefix,
        endpoint,
        credentials,
        ca_file: sources.get(key!("bucket.ca.location"), &[]).map(|given| given.value.into()),
        proxies: http_client::proxies(settings)?,
        timeout: Duration::from_millis(settings.get(key!("bucket.request.timeout.ms"))),
    }))
}
