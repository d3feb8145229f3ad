//! Starts the tasks of a node's security.

use std::sync::{Arc, Weak};
use std::time::Duration;

use weir_broker::cluster::administration::Administration;
use weir_broker::security::settings::FIRST_CREDENTIALS_KEY;
use weir_config::{BrokerConfig, key};
use weir_controller::decide::StoreFirstCredentialsRequest;
use weir_controller::image::SECURITY_VERSION_FEATURE;

/// Interval between checks whether the cluster can store the first credentials yet.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// The largest frame before a login.
pub(super) fn login_max_bytes(config: &BrokerConfig) -> usize {
    usize::try_from(config.settings.number(key!("sasl.server.max.receive.size"))).unwrap_or(usize::MAX)
}

/// Has logins follow the metadata, stores the first credentials, and reads the keys of token providers. These tasks end by
/// themselves.
pub(super) fn start_security(node: &Arc<Administration>) {
    if !node.security.logins.listeners.is_empty() {
        node.security.revocations.follow(&node.controller);
    }
    node.controller.runtime().spawn(store_first_credentials(Arc::downgrade(node)));
    for (keys, _) in node.security.logins.listeners.values().filter_map(|listener| listener.tokens.as_ref()) {
        if let Err(error) = keys.clone().prefetch() {
            tracing::warn!(%error, "the token provider's keys are read at the first login");
        }
    }
}

/// Has the node's first credentials stored in the metadata, as soon as the cluster can. Ends when any node's are.
async fn store_first_credentials(node: Weak<Administration>) {
    while let Some(node) = node.upgrade() {
        let (image, credentials) = (node.image(), &node.security.logins.credentials.first);
        if credentials.is_empty() || image.accounts().has_first_credentials() {
            return;
        }
        if image.feature_level(SECURITY_VERSION_FEATURE) >= 1 {
            let stored =
                node.controller_client.submit(StoreFirstCredentialsRequest { credentials: credentials.clone() });
            if let Ok(Ok(true)) = stored.await {
                tracing::info!(
                    credentials = credentials.len(),
                    "the users of {FIRST_CREDENTIALS_KEY} are stored; the setting may be removed"
                );
            }
        }
        drop(node);
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}
