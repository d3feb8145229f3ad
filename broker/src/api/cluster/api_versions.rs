//! ApiVersions (18): the APIs and features of this node (KIP-511, KIP-584).
//!
//! A client that means to reach another broker, whose address this one has taken over, is told to bootstrap again
//! (KIP-1242).

use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::api_versions_response::{ApiVersion, FinalizedFeatureKey, SupportedFeatureKey};
use weir_protocol::messages::{ApiVersionsRequest, ApiVersionsResponse, StrBytes};

use crate::api::call::Call;
use crate::api::connection_state::ClientSoftware;
use crate::api::table::{self, ListenerKind};
use crate::cluster::administration::Administration;
use crate::cluster::features::FEATURES;
use crate::net::Dispatch;

/// First version in which a feature with a minimum level of 0 may be listed.
const FIRST_VERSION_WITH_LEVEL_ZERO: i16 = 4;
/// First version in which a client names its software.
const FIRST_VERSION_WITH_SOFTWARE: i16 = 3;
/// First version in which a client names the broker that it means to reach.
const FIRST_VERSION_WITH_BROKER: i16 = 5;
/// The `node_id` of a client that names no broker.
const NO_NODE: i32 = -1;
/// The most characters of the software's name that its connection keeps. The client need not have logged in.
const MAX_KEPT_NAME_CHARS: usize = 256;

pub(in crate::api) fn handle(call: Call<Administration>, request: ApiVersionsRequest) -> Dispatch {
    if call.version() >= FIRST_VERSION_WITH_SOFTWARE {
        if !is_software_name(&request.client_software_name) || !is_software_name(&request.client_software_version) {
            let refused = ApiVersionsResponse::default().with_error_code(ErrorCode::InvalidRequest.code());
            return call.ready(&refused);
        }
        let kept = |name: &str| name.chars().take(MAX_KEPT_NAME_CHARS).collect();
        let software = ClientSoftware {
            name: kept(&request.client_software_name),
            version: kept(&request.client_software_version),
        };
        // A client may send ApiVersions twice; the first name is kept.
        let _ = call.connection.state.client_software.set(software);
    }
    if call.version() >= FIRST_VERSION_WITH_BROKER
        && let Err(code) = check_intended(&call, &request)
    {
        return call.ready(&ApiVersionsResponse::default().with_error_code(code.code()));
    }
    call.ready(&answer(&call))
}

/// As in Kafka, controllers compare nothing, and brokers nothing before a login.
fn check_intended(call: &Call<Administration>, request: &ApiVersionsRequest) -> Result<(), ErrorCode> {
    let (cluster_id, node_id) = match (&request.cluster_id, Some(request.node_id).filter(|id| *id != NO_NODE)) {
        (None, None) => return Ok(()),
        (Some(cluster_id), Some(node_id)) => (cluster_id, BrokerId(node_id)),
        _ => return Err(ErrorCode::InvalidRequest),
    };
    if call.listener_kind == ListenerKind::Controller || call.connection.state.session.awaits_login() {
        return Ok(());
    }
    let is_this_cluster = call.image().cluster_id().is_none_or(|id| id.to_string() == cluster_id.as_str());
    if is_this_cluster && node_id == call.node.id { Ok(()) } else { Err(ErrorCode::RebootstrapRequired) }
}

fn answer(call: &Call<Administration>) -> ApiVersionsResponse {
    let apis = table::advertised(call.administrative, call.listener_kind).into_iter().map(|api| {
        ApiVersion::default().with_api_key(api.key as i16).with_min_version(api.min).with_max_version(api.max)
    });
    let image = call.image();
    let lists_level_zero = call.version() >= FIRST_VERSION_WITH_LEVEL_ZERO;
    let supported = FEATURES.iter().filter(|feature| feature.min > 0 || lists_level_zero).map(|feature| {
        SupportedFeatureKey::default()
            .with_name(StrBytes::from_static_str(feature.name))
            .with_min_version(feature.min)
            .with_max_version(feature.max)
    });
    let finalized = FEATURES.iter().filter_map(|feature| {
        let level = image.feature_level(feature.name);
        (level > 0).then(|| {
            FinalizedFeatureKey::default()
                .with_name(StrBytes::from_static_str(feature.name))
                .with_min_version_level(level)
                .with_max_version_level(level)
        })
    });
    ApiVersionsResponse::default()
        .with_api_keys(apis.collect())
        .with_supported_features(supported.collect())
        .with_finalized_features(finalized.collect())
        .with_finalized_features_epoch(image.applied().map_or(-1, |applied| applied.offset.get()))
}

/// `[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?`, as KIP-511 rules.
fn is_software_name(name: &str) -> bool {
    let ends_well = |c: Option<char>| c.is_some_and(|c| c.is_ascii_alphanumeric());
    ends_well(name.chars().next())
        && ends_well(name.chars().next_back())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn software_is_named_in_letters_digits_dots_and_hyphens() {
        assert!(is_software_name("apache-kafka-java"));
        assert!(is_software_name("4.3.1"));
        assert!(!is_software_name(""));
        assert!(!is_software_name("-x"));
        assert!(!is_software_name("a b"));
    }
}
