//! Applies changes of a broker's configuration while it runs (KIP-226): connection limits, the expiration of producer
//! ids, the rates of throttled replicas, the log cleaner. [`crate::cluster::publisher`] applies changed defaults of topics, and
//! [`crate::security::tls`] certificates.

use std::collections::HashMap;
use std::net::{IpAddr, ToSocketAddrs};
use std::sync::Arc;

use parking_lot::Mutex;
use weir_config::broker_keys::{STORE_KEYS, broker_key};
use weir_config::cleaner::{self, cleaner_config};
use weir_config::connection_limits::{Host, MAX_PER_IP_KEY, OVERRIDES_KEY, connection_limits, overrides};
use weir_config::effective::Layers;
use weir_config::in_metadata::layers;
use weir_config::settings::listener_key;
use weir_config::{Settings, balancer, key, serverless};
use weir_controller::image::{MetadataImage, ResourceConfigs};
use weir_protocol::ids::BrokerId;
use weir_storage::manager::LogManager;

use crate::cluster::cordon::check_cordon;
use crate::net::ConnectionQuota;
use crate::partition::{PartitionTable, ReplicaSide};

/// Applies the current configuration of this broker.
#[derive(Debug)]
pub struct Reconfigurer {
    pub id: BrokerId,
    pub settings: Settings,
    pub quota: Arc<ConnectionQuota>,
    pub logs: Arc<LogManager>,
    pub partitions: Arc<PartitionTable>,
    /// Addresses of the hosts that [`OVERRIDES_KEY`] names; `None` until it has named one.
    pub hosts: Mutex<Option<HashMap<String, Vec<IpAddr>>>>,
}

impl Reconfigurer {
    /// Applies all settings that need no file and no name server. A value that does not parse was set by another
    /// version of the broker: the previous value stays.
    pub fn apply_limits(&self, image: &MetadataImage) {
        let layers = layers(self.id, &self.settings, image);
        let addresses = |name: &str| self.hosts.lock().as_ref()?.get(name).cloned();
        match connection_limits(layers, |name| addresses(name).unwrap_or_default()) {
            Ok(limits) => self.quota.set_limits(limits),
            Err(error) => tracing::warn!(%error, "the limits of connections stay as they are"),
        }
        if let Ok(expiration_ms) = layers.text(key!("producer.id.expiration.ms")).parse() {
            self.logs.set_producer_id_expiration_ms(expiration_ms);
        }
        match cleaner_config(layers) {
            Ok(config) => self.logs.set_cleaner_config(config),
            Err(error) => tracing::warn!(%error, "the settings of the log cleaner stay as they are"),
        }
        self.apply_throttles(image);
    }

    /// Applies the rates of throttled replicas.
    pub(crate) fn apply_throttles(&self, image: &MetadataImage) {
        let layers = layers(self.id, &self.settings, image);
        let local = self.partitions.local();
        let balancer_moves = image.balancer_moves();
        let of_moves = if self.settings.flag(serverless::ENABLE) {
            layers.text(key!("serverless.move.bytes.per.second")).parse().ok()
        } else {
            (!balancer_moves.is_empty()).then(|| balancer::policy(&self.settings, image).move_bytes_per_s)
        };
        local.throttles().set_balancer_moves(balancer_moves);
        for (side, key) in [
            (ReplicaSide::Leader, key!("leader.replication.throttled.rate")),
            (ReplicaSide::Follower, key!("follower.replication.throttled.rate")),
        ] {
            // Without a rate there is no limit.
            local.throttles().of(side).set_limit(local.now_ms(), layers.text(key).parse().ok().or(of_moves));
        }
    }

    /// The host names in [`OVERRIDES_KEY`].
    fn host_names(&self, image: &MetadataImage) -> Vec<String> {
        let hosts = overrides(&layers(self.id, &self.settings, image).text(OVERRIDES_KEY)).unwrap_or_default();
        let name = |(host, _)| match host {
            Host::Name(name) => Some(name),
            Host::Address(_) => None,
        };
        hosts.into_iter().filter_map(name).collect()
    }

    /// Whether hosts must be looked up after a change of the settings. After the first look-up, every later change
    /// needs one too: look-ups run one after the other, and the last one must use the latest settings.
    pub fn must_look_up_hosts(&self, image: &MetadataImage) -> bool {
        let mut hosts = self.hosts.lock();
        if hosts.is_none() && !self.host_names(image).is_empty() {
            *hosts = Some(HashMap::new());
        }
        hosts.is_some()
    }

    /// Looks up the hosts in [`OVERRIDES_KEY`] and applies the limits. This takes as long as the name server takes.
    pub fn look_up_hosts(&self, image: &MetadataImage) {
        let look_up = |name: String| match (name.as_str(), 0).to_socket_addrs() {
            Ok(addresses) => Some((name, addresses.map(|address| address.ip()).collect())),
            Err(error) => {
                tracing::warn!(host = name, %error, "{OVERRIDES_KEY}: the host has no address, so its limit does not count until this is set again or the broker restarted");
                None
            }
        };
        let hosts = self.host_names(image).into_iter().filter_map(look_up).collect();
        *self.hosts.lock() = Some(hosts);
        self.apply_limits(image);
    }

    /// Checks new settings of all brokers, as far as they concern this one: whether its log cleaner could change to
    /// them. The controller checks the rest.
    pub fn check_of_all(&self, image: &MetadataImage, set: &ResourceConfigs) -> Result<(), String> {
        let current = layers(self.id, &self.settings, image);
        cleaner::check_change(current, Layers { cluster: set, ..current }).map_err(|error| error.to_string())
    }

    /// Checks new settings of this broker: whether clients could still connect, whether the log cleaner could change to
    /// them, and whether the cordoned directories exist.
    pub fn check(&self, image: &MetadataImage, set: &ResourceConfigs) -> Result<(), String> {
        let current = layers(self.id, &self.settings, image);
        let layers = Layers { broker: set, ..current };
        // If the current limits are invalid already, that is no reason to refuse another setting.
        if connection_limits(current, |_| Vec::new()).is_ok() {
            connection_limits(layers, |_| Vec::new()).map_err(|error| error.to_string())?;
        }
        cleaner::check_change(current, layers).map_err(|error| error.to_string())?;
        let cordoned = set.get(CORDONED_LOG_DIRS).map_or("", |value| value);
        check_cordon(cordoned, &self.logs).map_err(|error| error.to_string())
    }
}

/// The directories of a broker that take no new replicas (KIP-1066).
const CORDONED_LOG_DIRS: &str = "cordoned.log.dirs";

/// Whether only the broker itself can check a value of `key`.
pub fn is_judged_by_the_broker(key: &str) -> bool {
    [CORDONED_LOG_DIRS, MAX_PER_IP_KEY.name(), OVERRIDES_KEY.name()].contains(&key)
        || key.starts_with(cleaner::PREFIX)
        || is_about_certificates(key)
}

/// Whether `key` belongs to the TLS settings of a listener.
pub fn is_about_certificates(key: &str) -> bool {
    let plain_key = || broker_key(key).filter(|key| !STORE_KEYS.contains(&key.name));
    listener_key(key).or_else(plain_key).is_some_and(|definition| definition.name.starts_with("ssl."))
}
