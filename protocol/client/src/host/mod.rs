//! The traits by which services reach the node that they run in. The broker implements them, so that neither imports
//! the other.
//!
//! | file | owns |
//! |---|---|
//! | `caller` | a user for whom a service acts |
//! | `web` | the web listener and its logins |
//! | `console` | the sessions of the console |
//! | `delivery` | the node as deliveries see it, and deliveries as the node sees them |

mod caller;
mod console;
mod delivery;
mod web;

use std::sync::Arc;

use weir_private::troubles::Trouble;
use weir_protocol::ids::BrokerId;

use crate::ClientConfig;
use crate::address::Address;
use crate::naming::Naming;
use crate::validator::Field;
pub use caller::{Caller, Resource};
pub use console::{ConsoleMode, ConsoleSetup, Proof, Resumed, Sessions, SignInError, SqlSetup};
pub use delivery::{
    CopyStage, DELIVERIES_TOPIC, DELIVERY_CLIENT_ID, DELIVERY_GROUP_PREFIX, DeliveryFigures, DeliveryHost,
    DeliveryService, DeliverySettings, DeliveryState, Hold, Identity, Imported, Owner, SQL_CLIENT_ID,
};
pub use web::{Entrance, Peer, Secured, Stream, WebListener, foreign_host};

/// The topic of the schema registry.
pub const SCHEMAS_TOPIC: &str = "_schemas";
/// The topic key by which the registry marks a [`SCHEMAS_TOPIC`] that it has created. The value is a version.
pub const REGISTRY_FORMAT_KEY: &str = "schema.registry.format";
/// The `client.id` of the registry and of records over HTTP, for quotas and the audit log.
pub const HTTP_CLIENT_ID: &str = "weir-http";
/// The `client.id` of the console.
pub const CONSOLE_CLIENT_ID: &str = "weir-console";

/// A running node.
pub trait Host: Send + Sync + 'static {
    /// The id of its cluster.
    fn cluster_id(&self) -> Arc<str>;

    /// The settings of a client that is the node itself. Other brokers give it the rights of the node's principal.
    fn own_client(&self) -> ClientConfig;

    /// The address of a broker for applications: that of the listener whose security the web listener has. The clients of
    /// services are told the address for other brokers. `None` if it has no such listener, or tells each client another address.
    fn client_address(&self, broker: BrokerId) -> Option<Address>;

    /// The settings of the schema registry, which an operator may change at any time.
    fn registry_settings(&self) -> RegistrySettings;

    /// The subjects of a topic's keys or values, by its settings. An unknown topic has the defaults.
    fn naming(&self, topic: &str, field: Field) -> Naming;

    /// Shows a lasting problem in the log and in `weir health`. `None` ends the one with this key.
    fn report(&self, key: &'static str, trouble: Option<Trouble>);
}

/// The `schema.registry.*` keys.
#[derive(Clone, Copy, Debug)]
pub struct RegistrySettings {
    /// Whether the registry writes to a `_schemas` that it has not created.
    pub adopts_topic: bool,
    /// The most memory for stored schemas.
    pub max_bytes: usize,
}
