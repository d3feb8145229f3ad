//! `process.roles`: the roles of a node (KIP-631).

use super::definition::list;
use super::key;
use super::settings::Settings;

/// The roles of a node: broker, controller, or both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Roles {
    /// Whether the node serves clients and holds partitions.
    pub broker: bool,
    /// Whether the node may vote in the metadata quorum.
    pub controller: bool,
}

impl Roles {
    /// The configured roles; both if none is configured.
    pub fn of(settings: &Settings) -> Self {
        let has = |role| list(settings.text(key!("process.roles"))).any(|word| word == role);
        match (has("broker"), has("controller")) {
            (false, false) => Self { broker: true, controller: true },
            (broker, controller) => Self { broker, controller },
        }
    }

    /// Whether the node is a controller and not a broker.
    pub fn is_controller_only(self) -> bool {
        self.controller && !self.broker
    }

    /// Whether the node is a broker and not a controller.
    pub fn is_broker_only(self) -> bool {
        self.broker && !self.controller
    }
}
