//! The bucket that the brokers share. Each leader uploads to its own `bucket.url`, and the next one must find the objects
//! there.
//!
//! A broker names its bucket in its registration, as a feature that is never finalized.

use weir_protocol::error_code::ErrorCode;

use super::{ApiError, RegisterBrokerRequest};
use crate::image::{BrokerRegistration, MetadataImage};
use crate::record::{BrokerFeature, ConfigResourceType};

/// The URL follows.
const FEATURE_PREFIX: &str = "weir.bucket.at.";

/// The entry by which a registration names the broker's bucket.
pub fn bucket_feature(url: &str) -> BrokerFeature {
    BrokerFeature { name: format!("{FEATURE_PREFIX}{url}").into(), min_supported_level: 0, max_supported_level: 0 }
}

/// The bucket of every registered broker. The error is a sentence with the remedy, without its full stop.
pub fn common_bucket(image: &MetadataImage) -> Result<&str, String> {
    let Some((first, url)) = image.brokers().find_map(|broker| Some((broker.id, bucket_of(broker)?))) else {
        return Err("Set bucket.url on every broker".to_owned());
    };
    match image.brokers().find(|broker| bucket_of(broker) != Some(url)) {
        None => Ok(url),
        Some(other) => Err(format!(
            "Broker {first} has the bucket {url}, and broker {} has {}: start every registered broker with the same bucket.url",
            other.id,
            bucket_of(other).unwrap_or("none")
        )),
    }
}

/// Whether a registered broker has a bucket.
pub(super) fn has_any_bucket(image: &MetadataImage) -> bool {
    image.brokers().any(|broker| bucket_of(broker).is_some())
}

/// While a topic is tiered, refuses a broker without a bucket, or with another one than the brokers in service. So the
/// bucket can be moved while all brokers are stopped.
pub(super) fn check_registration(image: &MetadataImage, request: &RegisterBrokerRequest) -> Result<(), ApiError> {
    let own = request.features.iter().find_map(|feature| feature.name.strip_prefix(FEATURE_PREFIX));
    let counts = |broker: &BrokerRegistration| own.is_none() || (broker.id != request.broker && !broker.fenced);
    let mut buckets = image.brokers().filter(|broker| counts(broker)).filter_map(|broker| bucket_of(broker));
    let Some(theirs) = buckets.find(|url| own != Some(*url)) else { return Ok(()) };
    let mut topics = image.configured(ConfigResourceType::Topic);
    let Some((topic, _)) = topics.find(|(topic, _)| image.is_tiered(topic)) else { return Ok(()) };
    let message = format!(
        "The topic {topic} is tiered in the bucket {theirs}, and this broker has {}. Set that bucket.url. To do without \
         it, first delete every topic with remote.storage.enable=true, or switch its tiering off.",
        own.unwrap_or("none")
    );
    Err(ApiError::new(ErrorCode::InvalidRegistration, message))
}

fn bucket_of(broker: &BrokerRegistration) -> Option<&str> {
    broker.features.keys().find_map(|name| name.strip_prefix(FEATURE_PREFIX))
}
