//! Provisioners: the sources of the brokers that a cluster adds by itself.
//!
//! A provisioner decides nothing, and is not believed: the metadata say which brokers serve. Its caller gives each call
//! a time limit, drops the future when that is over, and repeats calls that failed. So every call must be safe to repeat,
//! also by another controller.
//!
//! Metadata that were restored from a backup lack later brokers and replicas. So a provisioner keeps a disk that it finds
//! to be ahead of the metadata, and warns of it.

mod docker;
mod json_api;
mod kubernetes;
mod process;
mod strangers;
mod webhook;

use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;
use std::sync::Arc;

pub use weir_controller::autoscale::Instance;
use weir_private::troubles::Trouble;
use weir_protocol::ids::BrokerId;

pub use kubernetes::restarter::restart_outdated_pods;
pub use kubernetes::zone::{KUBERNETES_NODE, zone_of_kubernetes_node};
use weir_config::{BrokerConfig, ConfigError, key};

/// The outcome of a call. An error is a sentence for the operator, with cause and remedy, and without secrets.
pub type Call<'a, T> = Pin<Box<dyn Future<Output = Result<T, String>> + Send + 'a>>;

/// Starts and removes brokers.
pub trait Provisioner: Send + Sync {
    /// Every instance of this cluster, running or not.
    fn list(&self) -> Call<'_, Vec<Instance>>;

    /// Starts a broker, with its old disk if it has one. Does nothing if it runs. Need not wait until it serves.
    /// Fails if the broker [has replicas](Order::has_replicas) and its disk is gone.
    fn start<'a>(&'a self, order: &'a Order) -> Call<'a, ()>;

    /// Stops an instance and releases its disk. Does nothing if it is gone. Never touches another instance.
    fn remove<'a>(&'a self, instance: &'a Instance) -> Call<'a, ()>;

    /// Stops an instance if it is still outdated, and keeps its disk. May put that off: the call is repeated.
    fn restart<'a>(&'a self, _instance: &'a Instance) -> Call<'a, ()> {
        Box::pin(async { Ok(()) })
    }

    /// Whether each broker brings a disk of its own, so that more brokers store more.
    fn adds_disks(&self) -> bool;

    /// Whether a removal keeps the stray logs of a broker. Otherwise a broker that has any is not removed.
    fn keeps_strays(&self) -> bool {
        false
    }

    /// Called before each call, with the added brokers that the metadata know.
    fn follow(&self, _roster: Roster) {}

    /// A way in which the set-up can lose records, as far as the calls so far have shown one.
    fn warning(&self) -> Option<Trouble> {
        None
    }

    /// Called when this node stops. Instances that cannot outlive it are stopped, and keep their disks.
    fn close(&self) {}
}

/// The provisioner that `serverless.provisioner` names.
pub fn named_by(config: &BrokerConfig, customer: &Customer) -> Result<Arc<dyn Provisioner>, ConfigError> {
    Ok(match config.settings.text(key!("serverless.provisioner")) {
        "process" => Arc::new(process::Processes::new(config, customer)?),
        "docker" => Arc::new(docker::Docker::new(&config.settings, customer)?),
        "kubernetes" => Arc::new(kubernetes::Kubernetes::new(&config.settings, customer)?),
        "webhook" => Arc::new(webhook::Webhook::new(&config.settings, customer)?),
        other => {
            let (key, reason) = ("serverless.provisioner".to_owned(), "There is no such provisioner".to_owned());
            return Err(ConfigError { key, value: other.to_owned(), reason });
        }
    })
}

/// The cluster that a provisioner works for.
#[derive(Clone, Debug)]
pub struct Customer {
    /// The cluster's id.
    pub cluster_id: Arc<str>,
    /// `serverless.broker.id.base`.
    pub first_id: BrokerId,
}

/// The added brokers in the metadata.
#[derive(Clone, Debug, Default)]
pub struct Roster {
    /// All of them, in whatever stage.
    pub added: BTreeSet<BrokerId>,
    /// Those that have registered, which proves that their disks are this cluster's.
    pub registered: BTreeSet<BrokerId>,
    /// Those that are in service, and so have compared their logs with the metadata.
    pub in_service: BTreeSet<BrokerId>,
    /// Those that have replicas.
    pub with_replicas: BTreeSet<BrokerId>,
}

/// A broker to start. It may hold secrets, so it has no `Debug`.
#[derive(Clone)]
pub struct Order {
    /// Its `node.id`.
    pub broker: BrokerId,
    /// Its zone.
    pub zone: Option<Arc<str>>,
    /// Whether the metadata place replicas on it. It must not get a new disk then.
    pub has_replicas: bool,
    /// Its settings: those of this node, made fit for a broker on the same host, with listeners on free ports.
    /// `log.dirs` is left to the provisioner.
    pub settings: BTreeMap<String, String>,
}
