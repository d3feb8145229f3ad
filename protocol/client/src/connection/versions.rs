//! The versions of each API that a broker speaks, and the newest one in common (KIP-35).

use weir_protocol::messages::{ApiKey, ApiVersionsResponse, Message, Request};

use crate::{Address, ClientError};
use std::collections::HashMap;

/// The versions in one broker's ApiVersions answer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BrokerVersions {
    ranges: HashMap<i16, (i16, i16)>,
}

impl BrokerVersions {
    /// Reads a decoded answer.
    pub fn from_response(response: &ApiVersionsResponse) -> Self {
        let ranges = response.api_keys.iter().map(|api| (api.api_key, (api.min_version, api.max_version))).collect();
        Self { ranges }
    }

    /// Oldest and newest version, if the broker knows the API.
    pub fn range(&self, key: ApiKey) -> Option<(i16, i16)> {
        self.ranges.get(&(key as i16)).copied()
    }

    /// The greatest version of `R`, up to `cap`, that this client and the broker at `address` both speak.
    pub(crate) fn newest_common<R: Request>(&self, address: &Address, cap: i16) -> Result<i16, ClientError> {
        let api = api_of::<R>();
        let ours_min = R::VERSIONS.min.max(R::Response::VERSIONS.min);
        let ours_max = newest_sent::<R>().min(cap);
        let theirs = self.range(api);
        match theirs {
            Some((min, max)) if min.max(ours_min) <= max.min(ours_max) => Ok(max.min(ours_max)),
            _ => {
                let ours = (ours_min, ours_max);
                Err(ClientError::UnsupportedVersion { address: address.clone(), api, ours, theirs })
            }
        }
    }
}

/// The newest version of `R` that this client sends.
pub(crate) fn newest_sent<R: Request>() -> i16 {
    match api_of::<R>() {
        // Later versions name topics by id, and this client names them by name.
        ApiKey::OffsetCommit | ApiKey::OffsetFetch => 9,
        ApiKey::TxnOffsetCommit => 5,
        // This client needs nothing of v5, and a broker that refuses it costs each connection another round trip.
        ApiKey::ApiVersions => 4,
        _ => R::VERSIONS.max.min(R::Response::VERSIONS.max),
    }
}

/// The API of a request type.
pub(crate) fn api_of<R: Request>() -> ApiKey {
    ApiKey::try_from(R::KEY).expect("a request type has a known API key")
}

#[cfg(test)]
mod tests {
    use weir_protocol::messages::api_versions_response::ApiVersion;
    use weir_protocol::messages::{FetchRequest, InitProducerIdRequest, OffsetCommitRequest};

    use super::*;

    fn versions(key: ApiKey, min: i16, max: i16) -> BrokerVersions {
        let api = ApiVersion::default().with_api_key(key as i16).with_min_version(min).with_max_version(max);
        BrokerVersions::from_response(&ApiVersionsResponse::default().with_api_keys(vec![api]))
    }

    #[test]
    fn the_greatest_common_version_is_taken() {
        let address = Address::new("broker", 1);
        let best = |min, max, cap| versions(ApiKey::Fetch, min, max).newest_common::<FetchRequest>(&address, cap).ok();
        assert_eq!(best(4, 11, i16::MAX), Some(11));
        assert_eq!(best(4, 99, 12), Some(12));
        assert_eq!(best(90, 99, i16::MAX), None);
        assert_eq!(BrokerVersions::default().newest_common::<FetchRequest>(&address, i16::MAX).ok(), None);
    }

    #[test]
    fn no_version_is_sent_that_names_topics_by_id() {
        let theirs = versions(ApiKey::OffsetCommit, 2, 10);
        let best = theirs.newest_common::<OffsetCommitRequest>(&Address::new("broker", 1), i16::MAX);
        assert_eq!(best.ok(), Some(9));
    }

    #[test]
    fn a_response_newer_than_its_request_is_not_asked_for() {
        let address = Address::new("broker", 1);
        let best = versions(ApiKey::InitProducerId, 0, 6).newest_common::<InitProducerIdRequest>(&address, i16::MAX);
        assert_eq!(best.ok(), Some(5));
    }
}
