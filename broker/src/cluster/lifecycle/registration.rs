//! The registration of this broker: its listeners, the features that it supports, and how its last process ended.

use std::net::SocketAddr;
use std::sync::Arc;

use uuid::Uuid;
use weir_config::{BrokerConfig, ListenerConfig, SecurityProtocol, host_name};
use weir_controller::decide::{LogState, RegisterBrokerRequest, bucket_feature};
use weir_controller::image::MetadataImage;
use weir_controller::record::{BrokerEndpoint, BrokerFeature};
use weir_protocol::ids::TopicPartition;
use weir_storage::identity::LastStop;
use weir_storage::manager::LogManager;

use crate::cluster::features::{FEATURES, SESSION_VOUCHERS};

/// The registration of a starting process, which is fenced.
pub(super) fn registration(
    config: &BrokerConfig,
    cluster_id: &Arc<str>,
    incarnation_id: Uuid,
    (logs, image): (&LogManager, &MetadataImage),
    addresses: &[(Arc<str>, SocketAddr)],
) -> RegisterBrokerRequest {
    let features = FEATURES.iter().map(|feature| BrokerFeature {
        name: feature.name.into(),
        min_supported_level: feature.min,
        max_supported_level: feature.max,
    });
    let bucket = config.bucket.as_ref().map(|settings| bucket_feature(&settings.bucket.url()));
    let master_key = (!config.declines_encryption()).then(|| BrokerFeature::master_key(config.is_encrypted()));
    let vouchers = BrokerFeature { name: SESSION_VOUCHERS.into(), min_supported_level: 0, max_supported_level: 0 };
    let is_ours = |name: &TopicPartition| {
        image.partition_by_name(&name.topic, name.partition).is_some_and(|it| it.replicas.contains(&config.node_id))
    };
    let is_intact = !logs.vanished_logs().iter().any(is_ours) && logs.last_stop() != LastStop::Unclean;
    RegisterBrokerRequest {
        broker: config.node_id,
        cluster_id: cluster_id.clone(),
        incarnation_id,
        endpoints: endpoints(config, addresses),
        features: features.chain(bucket).chain(master_key).chain([vouchers]).collect(),
        rack: config.rack.as_deref().map(Arc::from),
        log_dirs: logs.online_directories(),
        fenced: true,
        log_state: if is_intact { LogState::Intact } else { LogState::TailsMayBeLost },
        previous_broker_epoch: logs.oldest_clean_stop(),
        // The controller fills this in.
        earlier_session_open: false,
    }
}

/// The endpoints that this broker registers, for listeners that are bound to `addresses`.
pub fn endpoints(config: &BrokerConfig, addresses: &[(Arc<str>, SocketAddr)]) -> Vec<BrokerEndpoint> {
    let listeners = config.listeners.iter().zip(addresses);
    listeners.map(|(listener, (_, bound))| endpoint(listener, *bound)).collect()
}

fn endpoint(listener: &ListenerConfig, bound: SocketAddr) -> BrokerEndpoint {
    let (advertised, port) = listener.advertised.clone().unwrap_or_default();
    let host = if advertised.is_empty() { own_host(listener, bound) } else { advertised };
    BrokerEndpoint {
        name: listener.name.as_str().into(),
        host: host.into(),
        // With port 0 the system chose a free port, which is the one that clients need.
        port: if port == 0 { bound.port() } else { port },
        security_protocol: match listener.protocol {
            SecurityProtocol::Plaintext => 0,
            SecurityProtocol::Ssl => 1,
            SecurityProtocol::SaslPlaintext => 2,
            SecurityProtocol::SaslSsl => 3,
        },
    }
}

/// The host of a listener for which none is advertised: its own. On all addresses it has none, and this host's name is
/// used, as in Kafka.
fn own_host(listener: &ListenerConfig, bound: SocketAddr) -> String {
    if listener.is_wildcard() { host_name().unwrap_or_else(|| bound.ip().to_string()) } else { listener.host.clone() }
}
