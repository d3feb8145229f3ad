//! Tells which brokers are in service, and whether a request has failed because its broker has left the cluster.

use std::time::{Duration, Instant};

use weir_client::{Admin, ClientError};
use weir_protocol::ids::BrokerId;

/// The longest wait for the cluster to notice that a broker has stopped: more than Kafka's default session.
const PATIENCE: Duration = Duration::from_secs(12);
const PAUSE: Duration = Duration::from_millis(200);

/// The brokers in the client's metadata, without those that are out of service. Metadata list a broker for a moment after
/// its stop. Older clusters do not tell which are out of service.
pub async fn in_service(admin: &Admin) -> Vec<BrokerId> {
    serving_and_absent(admin).await.0
}

/// The brokers of [`in_service`], and the other registered ones.
pub(super) async fn serving_and_absent(admin: &Admin) -> (Vec<BrokerId>, Vec<BrokerId>) {
    let registered = admin.describe_cluster().await.map(|cluster| cluster.brokers).unwrap_or_default();
    let is_up = |id: &BrokerId| !registered.iter().any(|it| it.is_fenced && it.broker_id.0 == id.get());
    let serving: Vec<_> = admin.client().metadata().brokers.keys().copied().filter(is_up).collect();
    let absent = registered.iter().map(|it| BrokerId(it.broker_id.0)).filter(|id| !serving.contains(id)).collect();
    (serving, absent)
}

/// Whether one of these brokers is no longer in service after `error`; `false` if the cluster does not tell. This looks
/// several times if a connection has failed.
pub(super) async fn any_has_left(admin: &Admin, error: &ClientError, brokers: &[BrokerId]) -> bool {
    let began = Instant::now();
    while admin.client().refresh(Some(&[]), false).await.is_ok() {
        let serving = in_service(admin).await;
        if brokers.iter().any(|id| !serving.contains(id)) {
            return true;
        }
        // The only broker has just answered, so a wait for its departure would only delay the error.
        let is_alone = admin.client().metadata().brokers.len() == 1;
        if is_alone || !error.is_of_connection() || began.elapsed() > PATIENCE {
            break;
        }
        tokio::time::sleep(PAUSE).await;
    }
    false
}
