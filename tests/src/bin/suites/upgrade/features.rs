//! The levels of features, as clients see them and operators set them.

use std::io;
use std::thread;
use std::time::Duration;

use kafka_protocol::messages::update_features_request::FeatureUpdateKey;
use kafka_protocol::messages::{ApiVersionsRequest, ApiVersionsResponse, UpdateFeaturesRequest};
use kafka_protocol::protocol::StrBytes;

use weir_tests::cluster::Cluster;
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, try_until};

const API_VERSIONS: i16 = 4;
const UPDATE_FEATURES: i16 = 1;
const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;
/// How long a feature must stay off: the active controller tries again every second.
const STAYS_OFF: Duration = Duration::from_secs(3);

/// A feature of the cluster.
#[derive(Clone, Copy)]
pub(crate) struct Feature {
    pub(crate) name: &'static str,
    /// Tries to use the feature at a node, and returns the answers that are not those of a node without it.
    pub(crate) try_out: fn(&mut Wire) -> io::Result<Vec<String>>,
}

impl Feature {
    /// The finalized level, as a node advertises it.
    fn level(self, wire: &mut Wire) -> io::Result<i16> {
        let features = api_versions(wire)?.finalized_features;
        Ok(features.iter().find(|feature| *feature.name == *self.name).map_or(0, |feature| feature.max_version_level))
    }

    /// Waits until every node advertises `wanted`.
    pub(crate) fn wait_for(self, cluster: &Cluster, wanted: i16) -> io::Result<()> {
        cluster.bootstrap().split(',').try_for_each(|address| {
            try_until(PATIENCE, || match self.level(&mut Wire::connect(address)?)? {
                found if found == wanted => Ok(()),
                found => Err(io::Error::other(format!("{} is {found} at {address}, not {wanted}", self.name))),
            })
        })
    }

    /// Sets the level as `kafka-features upgrade` or `disable` does.
    pub(crate) fn set(self, cluster: &mut Cluster, level: i16) -> io::Result<()> {
        let update = FeatureUpdateKey::default()
            .with_feature(StrBytes::from_static_str(self.name))
            .with_max_version_level(level)
            .with_upgrade_type(if level == 0 { SAFE_DOWNGRADE } else { UPGRADE });
        let request = UpdateFeaturesRequest::default().with_timeout_ms(30_000).with_feature_updates(vec![update]);
        let response = Wire::connect(&cluster.node(0).options().bootstrap())?.call(&request, UPDATE_FEATURES)?;
        match response.error_code {
            0 => self.wait_for(cluster, level),
            _ => Err(io::Error::other(format!("{} was not set to {level}: {response:?}", self.name))),
        }
    }

    /// The signs that the feature is on at the node with this address.
    pub(crate) fn signs_at(self, address: &str) -> io::Result<Vec<String>> {
        let mut wire = Wire::connect(address)?;
        let (level, mut signs) = (self.level(&mut wire)?, (self.try_out)(&mut wire)?);
        signs.extend((level != 0).then(|| format!("{} is {level}", self.name)));
        Ok(signs)
    }
}

fn api_versions(wire: &mut Wire) -> io::Result<ApiVersionsResponse> {
    let request = ApiVersionsRequest::default()
        .with_client_software_name(StrBytes::from_static_str("upgrade"))
        .with_client_software_version(StrBytes::from_static_str("1"));
    wire.call(&request, API_VERSIONS)
}

/// Watches the nodes at `places`, which run this version. Returns the signs that one of the features is on.
pub(crate) fn signs_of(features: &[Feature], cluster: &mut Cluster, places: &[usize]) -> io::Result<Vec<String>> {
    // An absence has no event to wait for.
    thread::sleep(STAYS_OFF);
    let mut signs = Vec::new();
    for place in places {
        let address = cluster.node(*place).options().bootstrap();
        for feature in features {
            signs.extend(feature.signs_at(&address)?.iter().map(|sign| format!("node {}: {sign}", place + 1)));
        }
    }
    Ok(signs)
}
