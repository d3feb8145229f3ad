//! The store and the credentials for a place in S3. The node's credentials go only to its own store, under its own trust.

use weir_bucket::{BucketConfig, CredentialSource, Keys, PayloadCheck, S3Config};
use weir_client::http::{Proxies, Url, http_url};

use super::{Access, STORE_TIMEOUT, connect};
use crate::Folder;
use crate::halt::Halt;
use crate::job::Node;
use crate::settings::Aws;

const DEFAULT_REGION: &str = "us-east-1";

pub(super) fn open(node: &Node, bucket: &str, prefix: &str, access: Access<'_>) -> Result<Folder, Halt> {
    let config = config(node.s3_bucket(), access.aws, bucket, prefix, &node.proxies()?)?;
    connect(node, config.timeout, &BucketConfig::S3(config.into()), access)
}

/// The endpoint and the region: the delivery's, else those of the node's bucket, else Amazon's.
pub(super) fn address(own: Option<&S3Config>, aws: &Aws) -> (String, String) {
    let region = aws.region.as_deref().or(own.map(|own| &*own.region)).unwrap_or(DEFAULT_REGION);
    let endpoint = match (&aws.endpoint, own) {
        (Some(endpoint), _) => endpoint.expose().to_owned(),
        (None, Some(own)) if !is_amazon(&own.endpoint, &own.region) => own.endpoint.to_string(),
        _ => amazon(region),
    };
    (endpoint.trim_end_matches('/').to_owned(), region.to_owned())
}

fn amazon(region: &str) -> String {
    format!("https://s3.{region}.amazonaws.com{}/", if region.starts_with("cn-") { ".cn" } else { "" })
}

fn is_amazon(endpoint: &Url, region: &str) -> bool {
    endpoint.as_str() == amazon(region)
}

fn config(own: Option<&S3Config>, aws: &Aws, bucket: &str, prefix: &str, proxies: &Proxies) -> Result<S3Config, Halt> {
    let (endpoint, region) = address(own, aws);
    let endpoint = http_url(&endpoint)
        .ok_or_else(|| Halt::wait("the store has no valid URL", "correct --endpoint or --region"))?;
    let timeout = own.map_or(STORE_TIMEOUT, |own| own.timeout);
    let own = own.filter(|_| aws.endpoint.is_none());
    let credentials = match (&aws.keys, own) {
        (Some(keys), _) => {
            let (id, secret) = (keys.access_key_id.clone(), keys.secret_key.expose().to_owned());
            CredentialSource::Keys(Keys { id, secret, token: None })
        }
        (None, Some(own)) => own.credentials.clone(),
        (None, None) => {
            return Err(Halt::wait("the node has no credentials for S3", "give --access-key-id and --secret-key-file"));
        }
    };
    // A certificate covers one more label of the host name, and no dots.
    let fits_host = bucket.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-');
    let payload_check = if endpoint.scheme() == "https" { PayloadCheck::None } else { PayloadCheck::Sha256 };
    Ok(S3Config {
        bucket: bucket.to_owned(),
        prefix: prefix.to_owned(),
        is_path_style: !fits_host || own.map_or(!is_amazon(&endpoint, &region), |own| own.is_path_style),
        ca_file: own.and_then(|own| own.ca_file.clone()),
        payload_check: own.map_or(payload_check, |own| own.payload_check),
        // Another bucket may have another policy, and no right to the node's key in KMS.
        server_encryption: own.filter(|own| own.bucket == bucket).and_then(|own| own.server_encryption.clone()),
        proxies: proxies.clone(),
        endpoint,
        region,
        credentials,
        timeout,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::{Address, AwsKeys, Secret};

    fn choose(own: Option<&S3Config>, endpoint: Option<&str>, region: &str, key: Option<&str>) -> Option<S3Config> {
        let keys = key.map(|id| AwsKeys { access_key_id: id.into(), secret_key: Secret::parse("s").unwrap() });
        let aws = Aws { endpoint: endpoint.map(|url| Address::parse(url).unwrap()), region: Some(region.into()), keys };
        config(own, &aws, "b", "p", &Proxies::default()).ok()
    }

    #[test]
    fn the_credentials_of_the_node_go_only_to_its_own_store() {
        let own = choose(None, Some("http://127.0.0.1:1"), "a", Some("node")).unwrap();
        let beside = choose(Some(&own), None, "b", None).unwrap();
        assert_eq!((&beside.endpoint, &beside.credentials), (&own.endpoint, &own.credentials));
        let other = |key| choose(Some(&own), Some("http://127.0.0.1:2"), "a", key);
        assert_ne!(other(Some("user")).unwrap().credentials, own.credentials);
        assert!(other(None).is_none() && choose(None, None, "a", None).is_none());
    }

    #[test]
    fn at_amazon_the_endpoint_follows_the_region() {
        let own = choose(None, None, "us-east-1", Some("node")).unwrap();
        let other = choose(Some(&own), None, "eu-west-1", None).unwrap();
        assert_eq!((other.endpoint.as_str(), other.is_path_style), ("https://s3.eu-west-1.amazonaws.com/", false));
    }
}
