//! Tells whether a request has failed because its broker has left the cluster.

use std::time::Duration;

use weir_client::{Admin, ClientError};
use weir_protocol::ids::BrokerId;

/// Whether one of these brokers is no longer in service after `error`; `false` if the cluster does not tell. A broker that has
/// just stopped may be listed for a moment, so this looks several times if a connection has failed.
pub async fn any_has_left(admin: &Admin, error: &ClientError, brokers: impl IntoIterator<Item = &BrokerId>) -> bool {
    const LOOKS: u32 = 10;
    const PAUSE: Duration = Duration::from_millis(200);
    let brokers: Vec<_> = brokers.into_iter().collect();
    for _ in 0..LOOKS {
        let Ok(now) = admin.client().refresh(Some(&[]), false).await else { break };
        if brokers.iter().any(|id| !now.brokers.contains_key(*id)) {
            return true;
        }
        if !error.is_of_connection() {
            break;
        }
        tokio::time::sleep(PAUSE).await;
    }
    false
}
