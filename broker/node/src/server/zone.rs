//! Gives a broker the zone of its Kubernetes node, if the settings ask for that.

use weir_broker::process::StartError;
use weir_client::one_thread_runtime;
use weir_config::BrokerConfig;

use crate::serverless::provisioner::{KUBERNETES_NODE, zone_of_kubernetes_node};

/// Sets the zone, unless `broker.rack` has.
pub(super) fn take_from_kubernetes(config: &mut BrokerConfig) -> Result<(), StartError> {
    let node = config.settings.text(KUBERNETES_NODE);
    if node.is_empty() || config.rack.is_some() {
        return Ok(());
    }
    let runtime = one_thread_runtime().map_err(StartError::Thread)?;
    let zone = runtime.block_on(zone_of_kubernetes_node(&config.settings))?;
    tracing::info!(node, zone = zone.as_deref().unwrap_or("none"), "the zone is that of the Kubernetes node");
    config.rack = zone;
    Ok(())
}
