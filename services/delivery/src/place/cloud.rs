//! The store and the credentials for a place at Azure or Google. The node's credentials go only to its own store.

use weir_bucket::{
    AzureKey, AzureSource, BucketConfig, CloudBucket, CloudConfig, CloudSource, GoogleKey, GoogleSource, KeyLookup,
};
use weir_client::http::http_url;

use super::{Access, STORE_TIMEOUT, connect};
use crate::Folder;
use crate::halt::Halt;
use crate::job::Node;
use crate::settings::{Aws, AwsKeys};

pub(super) fn open(node: &Node, bucket: CloudBucket, prefix: &str, access: Access<'_>) -> Result<Folder, Halt> {
    let own = own_store(node, &bucket, access.aws);
    let credentials = match (&access.aws.keys, own) {
        (Some(keys), _) => source(&bucket, keys)?,
        (None, Some(own)) => own.credentials.clone(),
        (None, None) => {
            let next = "give the account's name in --access-key-id, and its key in --secret-key-file";
            return Err(Halt::wait(format!("the node has no credentials for {bucket}"), next));
        }
    };
    let config = CloudConfig {
        endpoint: http_url(&endpoint(node, &bucket, access.aws))
            .ok_or_else(|| Halt::wait("the store has no valid URL", "correct --endpoint"))?,
        bucket,
        prefix: prefix.to_owned(),
        credentials,
        ca_file: own.and_then(|own| own.ca_file.clone()),
        proxies: node.proxies()?,
        timeout: own.map_or(STORE_TIMEOUT, |own| own.timeout),
    };
    connect(node, config.timeout, &BucketConfig::Cloud(config.into()), access)
}

/// The delivery's endpoint, else that of the node's bucket in the same store, else the cloud's.
pub(super) fn endpoint(node: &Node, bucket: &CloudBucket, aws: &Aws) -> String {
    let endpoint = match (&aws.endpoint, own_store(node, bucket, aws)) {
        (Some(endpoint), _) => endpoint.expose().to_owned(),
        (None, Some(own)) => own.endpoint.to_string(),
        (None, None) => bucket.usual_endpoint().to_string(),
    };
    endpoint.trim_end_matches('/').to_owned()
}

fn own_store<'a>(node: &'a Node, bucket: &CloudBucket, aws: &Aws) -> Option<&'a CloudConfig> {
    node.cloud_bucket().filter(|own| aws.endpoint.is_none() && own.bucket.shares_store_with(bucket))
}

/// A user supplies only keys: any other source would read the node's files or use its identity. The id must be the
/// account's, so that a catalog cannot lead a SAS to another account or cloud.
fn source(bucket: &CloudBucket, keys: &AwsKeys) -> Result<CloudSource, Halt> {
    let unusable =
        |cause: String| Halt::wait(format!("the key cannot be used, as {cause}"), "correct --secret-key-file");
    let secret = keys.secret_key.expose();
    let (account, source) = if let Some(account) = bucket.account_id() {
        let key = AzureKey::parse(secret).map_err(unusable)?;
        (account, CloudSource::Azure(AzureSource::Key(KeyLookup::fixed(key))))
    } else {
        let key = GoogleKey::parse(secret).map_err(unusable)?;
        (key.email.clone(), CloudSource::Google(GoogleSource::Key(KeyLookup::fixed(key))))
    };
    if keys.access_key_id != account {
        return Err(Halt::wait(format!("--access-key-id is not the account {account:?}"), "name that account"));
    }
    Ok(source)
}
