//! Added processes in a container: they listen on ports that the engine does not publish.
//!
//! Clients in the container's network reach them; a client that comes through a published port would lose every partition
//! that moves there. Once such a client has been seen, the cluster shrinks to its own nodes and stays there. An operator
//! who has given the added brokers known ports and an advertised host is trusted to publish them.

use weir_config::BrokerConfig;
use weir_config::serverless::lacks_published_ports;
use weir_controller::autoscale::{Policy, Schedule};
use weir_private::troubles::{Facts, Severity, Trouble};

use crate::cluster::client_address::ClientAddresses;
use crate::process::troubles::Troubles;

const KEY: &str = "serverless.ports";
const REMEDY: &str = "set serverless.port.base=20000 and advertised.listeners=PLAINTEXT://localhost:9092, and publish ten \
                      ports for each added broker, as with -p 20000-20149:20000-20149";

/// Tells the operator at the start.
pub fn warn(config: &BrokerConfig, addresses: &ClientAddresses) {
    if addresses.has_published_ports() && lacks_published_ports(config) {
        tracing::warn!(
            "only clients in this container's network reach added brokers, so the cluster stops adding them once a \
             client comes through a published port; to scale for such clients too, {REMEDY}"
        );
    }
}

/// Keeps the cluster at its own nodes once a client has come through a published port. Returns the problem then.
pub fn limit(policy: &mut Policy, addresses: &ClientAddresses, troubles: &Troubles) -> Option<String> {
    if !addresses.has_client_behind_port() {
        return None;
    }
    (policy.floor, policy.ceiling, policy.schedule) = (1, 1, Schedule::default());
    let what = "the cluster adds no brokers, because clients come through a published port and would not reach them";
    let effect = "Brokers that it has added are emptied and removed.".to_owned();
    troubles.raise(
        KEY,
        Trouble {
            facts: Facts::default(),
            severity: Severity::Note,
            what: what.to_owned(),
            effect,
            next: REMEDY.to_owned(),
        },
    );
    Some(format!("{what}: {REMEDY}"))
}
