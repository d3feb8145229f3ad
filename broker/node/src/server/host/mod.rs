//! This node as its services see it: the traits of [`weir_client::host`].
//!
//! | file | owns |
//! |---|---|
//! | `bound` | the web listener's socket |
//! | `entrance` | its TLS and its logins |
//! | `sessions` | signing in to the console |
//! | `visitor` | the rights of a client that has logged in there |
//! | `delivery` | the owners, the secrets and the topic of deliveries |

mod bound;
pub(super) mod delivery;
mod entrance;
mod sessions;
mod visitor;

use std::sync::Arc;

use weir_broker::cluster::administration::Administration;
use weir_client::host::{Host, RegistrySettings};
use weir_client::naming::Naming;
use weir_client::validator::Field;
use weir_client::{Address, ClientConfig};
use weir_config::in_metadata::layers;
use weir_config::key;
use weir_private::troubles::Trouble;
use weir_protocol::ids::BrokerId;

use super::own_clients::OwnClients;
pub(super) use bound::BoundWeb;

/// The parts of a broker that services use.
pub(super) struct ServiceHost {
    pub(super) node: Arc<Administration>,
    pub(super) clients: OwnClients,
    /// The listener whose security the web listener has.
    pub(super) listener: Option<String>,
}

impl Host for ServiceHost {
    fn cluster_id(&self) -> Arc<str> {
        self.node.controller.cluster_id().clone()
    }

    fn own_client(&self) -> ClientConfig {
        self.clients.of_service()
    }

    fn client_address(&self, broker: BrokerId) -> Option<Address> {
        let varies = self.node.settings.flag(key!("advertised.address.per.client"));
        let (image, listener) = (self.node.image(), self.listener.as_ref().filter(|_| !varies)?);
        image.broker(broker)?.endpoint(listener).map(|it| Address::new(&*it.host, it.port))
    }

    fn registry_settings(&self) -> RegistrySettings {
        let image = self.node.image();
        let layers = layers(self.node.id, &self.node.settings, &image);
        RegistrySettings {
            adopts_topic: layers.text(key!("schema.registry.adopt.topic")).trim().eq_ignore_ascii_case("true"),
            max_bytes: layers.text(key!("schema.registry.max.bytes")).trim().parse().unwrap_or(usize::MAX),
        }
    }

    fn naming(&self, topic: &str, field: Field) -> Naming {
        let image = self.node.image();
        Naming::read(field, |key| Some(image.topic_configs(topic)?.get(key)?.to_string()))
    }

    fn report(&self, key: &'static str, trouble: Option<Trouble>) {
        match trouble {
            Some(trouble) => self.node.troubles.raise(key, trouble),
            None => self.node.troubles.clear(key),
        }
    }
}
