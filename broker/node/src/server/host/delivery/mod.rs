//! This node as its deliveries see it.
//!
//! | file | owns |
//! |---|---|
//! | `owner` | the user for whom a delivery acts |
//! | `state_topic` | the creation of `__weir_deliveries` |

mod owner;
mod state_topic;

use std::path::PathBuf;
use std::sync::{Arc, OnceLock, Weak};

use futures_util::future::BoxFuture;
use weir_broker::broker::Broker;
use weir_broker::cluster::retention_holds::RetentionHolds;
use weir_broker::cluster::stored_secrets::StoredSecrets;
use weir_broker::deliveries::Deliveries;
use weir_broker::durability::tiering::{Standing, Tiering};
use weir_broker::net::{ConnectionContext, User};
use weir_broker::peers::other_metadata_than;
use weir_client::ClientConfig;
use weir_client::host::{
    Caller, CopyStage, DELIVERIES_TOPIC, DELIVERY_CLIENT_ID, DeliveryHost, DeliveryService, DeliverySettings, Hold,
    Identity, Owner,
};
use weir_client::http::Proxies;
use weir_config::delivery::delivery_settings;
use weir_config::{BrokerConfig, ConfigError, http_client};
use weir_controller::image::StepBack;
use weir_controller::record::LinkStage;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{BrokerId, TopicId};

use super::ServiceHost;
use super::visitor::{Validity, Visitor};
use owner::Delegate;

/// The folder of a single node's tables and files. No partition's folder has such a name.
const FOLDER: &str = "deliveries";

/// The part of a broker's configuration that deliveries need.
#[derive(Clone)]
pub(in crate::server) struct DeliveryConfig {
    settings: DeliverySettings,
    /// The directory of the metadata log, which stays when log directories are added or removed.
    home: PathBuf,
}

impl DeliveryConfig {
    pub(in crate::server) fn of(config: &BrokerConfig) -> Result<Self, ConfigError> {
        Ok(Self { settings: delivery_settings(&config.settings)?, home: config.metadata_log_dir.clone() })
    }
}

/// The parts of a broker that deliveries use.
pub(in crate::server) struct DeliveryNode {
    host: Arc<ServiceHost>,
    config: DeliveryConfig,
    secrets: Arc<StoredSecrets>,
    proxies: OnceLock<Result<Proxies, String>>,
    holds: Arc<RetentionHolds>,
    tiering: Weak<Tiering>,
}

impl DeliveryNode {
    pub(in crate::server) fn new(host: Arc<ServiceHost>, config: DeliveryConfig, broker: &Broker) -> Self {
        Self {
            host,
            config,
            secrets: broker.secrets.clone(),
            proxies: OnceLock::new(),
            holds: broker.retention_holds.clone(),
            tiering: broker.durability.tiering().map_or_else(Weak::new, Arc::downgrade),
        }
    }
}

impl DeliveryHost for DeliveryNode {
    fn node_id(&self) -> BrokerId {
        self.host.node.id
    }

    fn cluster_id(&self) -> Arc<str> {
        self.host.node.controller.cluster_id().clone()
    }

    fn settings(&self) -> &DeliverySettings {
        &self.config.settings
    }

    fn proxies(&self) -> Result<Proxies, String> {
        let read = || http_client::proxies(&self.host.node.settings).map_err(|error| error.to_string());
        self.proxies.get_or_init(read).clone()
    }

    fn restores(&self) -> u64 {
        self.host.node.image().bucket().restores().into()
    }

    fn identity(&self) -> Identity {
        let image = self.host.node.image();
        let has_stepped_back = || image.deletion_hold(now_ms()).is_some_and(|hold| hold.cause.leaves_disks_ahead());
        match self.tiering.upgrade().map(|tiering| tiering.store.standing()) {
            _ if image.bucket().backups().is_read_only => Identity::ReadOnly,
            Some(Standing::Foreign) => Identity::Doubtful,
            Some(Standing::Unconfirmed) if has_stepped_back() => Identity::Doubtful,
            Some(Standing::Unconfirmed) => Identity::Unchecked,
            _ => Identity::Sole,
        }
    }

    fn copied_at_ms(&self) -> Option<i64> {
        let hold = self.host.node.image().last_deletion_hold().filter(|_| self.tiering.upgrade().is_none())?;
        (hold.cause == StepBack::CopiedDisk).then_some(hold.since_ms)
    }

    fn is_restored_from(&self, topic: TopicId, former: TopicId) -> bool {
        self.host.node.image().bucket().origin(topic).is_some_and(|origin| origin.ancestors.contains(&former))
    }

    fn copy_stage(&self, topic: TopicId) -> Option<CopyStage> {
        Some(match &self.host.node.image().links().of_topic(topic)?.stage {
            LinkStage::Copying | LinkStage::Sealing => CopyStage::Copying,
            LinkStage::Promoted { ends } => CopyStage::Promoted(ends.iter().map(|end| end.get()).collect()),
        })
    }

    fn default_folder(&self) -> Option<PathBuf> {
        self.config.home.canonicalize().ok().filter(|_| self.secrets.is_alone()).map(|home| home.join(FOLDER))
    }

    fn own_client(&self) -> ClientConfig {
        self.host.clients.of_cluster()
    }

    fn has_state_topic(&self) -> bool {
        self.host.node.image().has_deliveries()
    }

    fn until_state_topic(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            let mut image = self.host.node.image();
            while !image.has_deliveries() {
                other_metadata_than(&self.host.node.controller, &image).await;
                image = self.host.node.image();
            }
        })
    }

    fn create_state_topic(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(state_topic::create(&self.host.node))
    }

    fn owner(&self, caller: &dyn Caller) -> Owner {
        let has_account = owner::has_account(&self.host.node, caller.name());
        Owner { name: caller.name().to_owned(), address: caller.address(), has_account }
    }

    fn act_for(&self, owner: &Owner) -> Arc<dyn Caller> {
        let user = User { name: owner.name.clone(), address: owner.address };
        let context = ConnectionContext::outside_network("", owner.address, owner.address);
        let visitor = visitor(&self.host, context, user);
        if owner.has_account { Arc::new(Delegate { visitor, node: self.host.node.clone() }) } else { Arc::new(visitor) }
    }

    fn seal(&self, secret: &[u8], label: &str) -> Result<String, String> {
        self.secrets.seal(secret, DELIVERIES_TOPIC, label)
    }

    fn open(&self, sealed: &str, label: &str) -> Result<Vec<u8>, String> {
        self.secrets.open(sealed, DELIVERIES_TOPIC, label)
    }

    fn hold(&self, holds: Vec<Hold>) {
        self.holds.set_deliveries(holds);
    }
}

/// Has `service` answer the broker's clients, its metrics and `weir health`.
pub(in crate::server) fn install(service: Arc<dyn DeliveryService>, host: Arc<ServiceHost>, broker: &Broker) {
    // The service owns the list of troubles, by way of its host.
    let watched = Arc::downgrade(&service);
    host.node.troubles.watch_all(move || watched.upgrade().map(|it| it.troubles()).unwrap_or_default());
    let caller = move |connection: &ConnectionContext, user: User| -> Arc<dyn Caller> {
        let context = ConnectionContext::outside_network(&connection.listener, connection.local_address, user.address);
        Arc::new(visitor(&host, context, user))
    };
    let installed = broker.deliveries.set(Deliveries { service, caller: Box::new(caller) });
    assert!(installed.is_ok(), "a broker has one service of deliveries");
}

fn visitor(host: &Arc<ServiceHost>, context: ConnectionContext, user: User) -> Visitor {
    Visitor::on(host.clone(), context, user, "Deliveries", DELIVERY_CLIENT_ID, Validity::Lasting)
}
