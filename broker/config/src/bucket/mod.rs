//! The bucket of a node, from the `bucket.*` keys and the variables of its cloud. A key wins over its variable.
//!
//! | file | owns |
//! |---|---|
//! | `cloud` | a bucket in Azure Blob Storage or Google Cloud Storage |
//! | `credentials`, `azure`, `google` | the choice of one source of credentials, for AWS and for those two |
//! | `plugin` | the `rsm.config.*` keys of Aiven's plug-in for Kafka |
//! | `rules` | the rules for the keys of tiered topics |

mod azure;
mod cloud;
mod credentials;
mod google;
pub(super) mod plugin;
pub mod rules;
#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::time::Duration;

use weir_bucket::{BucketConfig, PayloadCheck, S3Config, ServerEncryption};
use weir_client::http::{Url, http_url};

use super::effective::Layers;
use super::{ConfigError, Key, Settings, Text, http_client, key, secrets};

const URL: Key<Text> = key!("bucket.url");
const ENDPOINT: Key<Text> = key!("bucket.endpoint");
const REGION: Key<Text> = key!("bucket.region");
/// Kafka's switch for tiered topics. It is on by default where there is a bucket.
const SYSTEM_ENABLE: Key<bool> = key!("remote.log.storage.system.enable");
const KMS: &str = "aws:kms";
const DEFAULT_REGION: &str = "us-east-1";
/// S3 allows 1024 bytes for the whole name of an object.
const MAX_PREFIX_BYTES: usize = 768;

/// The bucket of a node, and how the node uses it.
#[derive(Clone, Debug)]
pub struct BucketSettings {
    /// Where it is.
    pub bucket: BucketConfig,
    /// `bucket.upload.interval.ms`.
    pub upload_interval: Duration,
    /// `bucket.sweep.interval.ms`.
    pub sweep_interval: Duration,
    /// `bucket.cache.bytes`.
    pub cache_bytes: u64,
}

impl BucketSettings {
    /// The bucket by these settings and the variables of this process; `None` without `bucket.url`.
    pub fn new(settings: &Settings) -> Result<Option<Self>, ConfigError> {
        Self::read(Sources { settings, variables: &process_variable })
    }

    fn read(sources: Sources<'_>) -> Result<Option<Self>, ConfigError> {
        let settings = sources.settings;
        let Some(url) = sources.get(URL, &[]) else { return Ok(None) };
        rules::check_start(Layers::of_settings(settings))?;
        let bucket = match url.value.split_at_checked("s3://".len()) {
            Some((scheme, place)) if scheme.eq_ignore_ascii_case("s3://") => {
                BucketConfig::S3(Box::new(s3(sources, &url, place)?))
            }
            _ => match cloud::read(sources, &url)? {
                Some(config) => BucketConfig::Cloud(Box::new(config)),
                None => BucketConfig::directory(directory(&url)?),
            },
        };
        Ok(Some(Self {
            bucket,
            upload_interval: Duration::from_millis(settings.get(key!("bucket.upload.interval.ms"))),
            sweep_interval: Duration::from_millis(settings.get(key!("bucket.sweep.interval.ms"))),
            cache_bytes: settings.get(key!("bucket.cache.bytes")),
        }))
    }
}

/// The node's identity in AWS, as it would have it for a bucket in S3. No request goes to the bucket that it names.
pub fn aws_identity(settings: &Settings) -> Result<S3Config, ConfigError> {
    let unused = Given { name: URL.name(), value: "unused".to_owned() };
    s3(Sources { settings, variables: &process_variable }, &unused, &unused.value)
}

fn process_variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// Where values come from.
#[derive(Clone, Copy)]
struct Sources<'a> {
    settings: &'a Settings,
    variables: &'a dyn Fn(&str) -> Option<String>,
}

/// A value that is not empty, with the key or the variable that has it.
struct Given {
    name: &'static str,
    value: String,
}

impl Sources<'_> {
    /// The key's value, or else that of the first of `variables` that is set.
    fn get(self, key: Key<Text>, variables: &[&'static str]) -> Option<Given> {
        let set = self.settings.set(&key).and_then(|value| Given::new(key.name(), value));
        set.or_else(|| variables.iter().find_map(|name| self.variable(name)))
    }

    fn variable(self, name: &'static str) -> Option<Given> {
        Given::new(name, &(self.variables)(name)?)
    }
}

impl Given {
    fn new(name: &'static str, value: &str) -> Option<Self> {
        Some(Self { name, value: value.trim().to_owned() }).filter(|given| !given.value.is_empty())
    }

    fn wrong(&self, reason: &str) -> ConfigError {
        let value = secrets::shown_url(&self.value).to_owned();
        ConfigError { key: self.name.to_owned(), value, reason: reason.to_owned() }
    }

    /// The error for a value that is a secret, or may be one by mistake.
    fn unusable(&self, cause: &str) -> ConfigError {
        ConfigError {
            key: self.name.to_owned(),
            value: secrets::HIDDEN.to_owned(),
            reason: format!("It cannot be used, as {cause}"),
        }
    }

    /// The value as the address of a service.
    fn address(&self) -> Result<Url, ConfigError> {
        let url = http_url(&self.value).filter(|_| self.value.contains("://") && !self.value.contains(['@', '?', '#']));
        url.ok_or_else(|| self.wrong("It must be of the form https://host:port, or with http; without user and query"))
    }
}

/// A bare word is refused: it is more likely a bucket whose `s3://` was forgotten than a directory.
fn directory(url: &Given) -> Result<PathBuf, ConfigError> {
    let path = if ["/", "./", "../"].iter().any(|start| url.value.starts_with(start)) {
        Some(PathBuf::from(&url.value))
    } else {
        let is_of_file = url.value.starts_with("file:/") && !url.value.contains(['?', '#']);
        Url::parse(&url.value).ok().filter(|_| is_of_file).and_then(|url| url.to_file_path().ok())
    };
    path.ok_or_else(|| {
        url.wrong(
            "It must be s3://name/prefix, gs://name/prefix, abfss://container@account.dfs.core.windows.net/prefix, or a \
             directory as /path, ./path or file:///path. The address of another store belongs in bucket.endpoint",
        )
    })
}

/// `place` is what follows `s3://` in `url`.
fn s3(sources: Sources<'_>, url: &Given, place: &str) -> Result<S3Config, ConfigError> {
    let settings = sources.settings;
    let (bucket, prefix) = name_and_prefix(url, place)?;
    let region = region(sources)?;
    let own_endpoint = sources.get(ENDPOINT, &["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]);
    if own_endpoint.is_none() && settings.set(&ENDPOINT).is_some() {
        // A template that was left unfilled must not send records to Amazon.
        let empty = Given { name: ENDPOINT.name(), value: String::new() };
        return Err(empty.wrong("It is empty. Name the store, or leave the key out for Amazon S3"));
    }
    let endpoint = own_endpoint.as_ref().map_or_else(|| Ok(of_amazon("s3", &region)), Given::address)?;
    // Amazon's certificate covers one more label of the host name, and no dots.
    let fits_host = bucket.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-');
    let path_style = sources.get(key!("bucket.path.style"), &[]);
    let is_path_style = path_style
        .as_ref()
        .map_or(own_endpoint.is_some() || !fits_host, |given| given.value.eq_ignore_ascii_case("true"));
    if let Some(given) = path_style.filter(|_| !is_path_style && endpoint.domain().is_none()) {
        return Err(given.wrong("The bucket's name cannot be put before the IP address in bucket.endpoint"));
    }
    let payload_check = match settings.text(key!("bucket.payload.check")) {
        "none" => PayloadCheck::None,
        "auto" if endpoint.scheme() == "https" => PayloadCheck::None,
        "sha256" => PayloadCheck::Sha256,
        _ => PayloadCheck::Crc64Nvme,
    };
    Ok(S3Config {
        bucket: bucket.to_owned(),
        prefix: prefix.to_owned(),
        credentials: credentials::choose(sources, &region)?,
        ca_file: sources.get(key!("bucket.ca.location"), &["AWS_CA_BUNDLE"]).map(|given| given.value.into()),
        server_encryption: server_encryption(sources)?,
        proxies: http_client::proxies(settings)?,
        timeout: Duration::from_millis(settings.get(key!("bucket.request.timeout.ms"))),
        endpoint,
        region,
        is_path_style,
        payload_check,
    })
}

/// A key in KMS implies `aws:kms`.
fn server_encryption(sources: Sources<'_>) -> Result<Option<ServerEncryption>, ConfigError> {
    let algorithm = sources.get(key!("bucket.server.side.encryption"), &[]).map(|given| given.value);
    let Some(key) = sources.get(key!("bucket.kms.key.id"), &[]) else {
        return Ok(algorithm
            .filter(|it| it != "none")
            .map(|algorithm| ServerEncryption { algorithm, kms_key_id: None }));
    };
    let algorithm = algorithm.unwrap_or_else(|| KMS.to_owned());
    if !algorithm.starts_with(KMS) {
        return Err(key.wrong("It needs bucket.server.side.encryption=aws:kms or aws:kms:dsse"));
    }
    if !key.value.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(key.wrong("It must be the id, the alias or the ARN of a key"));
    }
    Ok(Some(ServerEncryption { algorithm, kms_key_id: Some(key.value) }))
}

fn name_and_prefix<'a>(url: &Given, place: &'a str) -> Result<(&'a str, &'a str), ConfigError> {
    let (bucket, prefix) = place.split_once('/').unwrap_or((place, ""));
    if !is_name(bucket) || prefix.contains('?') {
        return Err(url.wrong(
            "After s3:// comes the bucket's name, of letters, digits, dots and hyphens. Host, port, keys and options \
             belong in bucket.endpoint and the other bucket.* keys",
        ));
    }
    Ok((bucket, checked_prefix(url, prefix)?))
}

fn checked_prefix<'a>(url: &Given, prefix: &'a str) -> Result<&'a str, ConfigError> {
    let prefix = prefix.trim_matches('/');
    let is_word = |word: &str| !["", ".", ".."].contains(&word) && !word.contains(char::is_control);
    if prefix.len() > MAX_PREFIX_BYTES || !(prefix.is_empty() || prefix.split('/').all(is_word)) {
        let reason =
            format!("The prefix must be words with single slashes between them, of at most {MAX_PREFIX_BYTES} bytes");
        return Err(url.wrong(&reason));
    }
    Ok(prefix)
}

fn region(sources: Sources<'_>) -> Result<String, ConfigError> {
    match sources.get(REGION, &["AWS_REGION", "AWS_DEFAULT_REGION"]) {
        None => Ok(DEFAULT_REGION.to_owned()),
        Some(given) if is_name(&given.value) && http_url(&amazon_address("s3", &given.value)).is_some() => {
            Ok(given.value)
        }
        Some(given) => Err(given.wrong("It must be the name of a region, such as eu-west-1")),
    }
}

fn is_name(text: &str) -> bool {
    let is_of_name = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);
    text.len() <= 255 && text.starts_with(|letter: char| letter.is_ascii_alphanumeric()) && text.bytes().all(is_of_name)
}

fn of_amazon(service: &str, region: &str) -> Url {
    http_url(&amazon_address(service, region)).expect("the region was checked")
}

fn amazon_address(service: &str, region: &str) -> String {
    let domain = if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" };
    format!("https://{service}.{region}.{domain}")
}
