//! Tells the controller the log directories of replicas, where they differ from the metadata (KIP-858).
//!
//! A broker with several directories chooses one for a replica that was assigned without a directory, and replicas move
//! between directories. Until the controller knows the new directory, its failure would not move the leadership.
//! Corresponds to Kafka's `AssignmentsManager`.

use std::sync::Arc;
use std::time::Duration;

use ahash::AHashMap;
use tokio::sync::mpsc::UnboundedReceiver;
use uuid::Uuid;
use weir_controller::decide::{AssignReplicasToDirsRequest, MAX_ASSIGNMENTS_PER_REQUEST, ReplicaDirectory};
use weir_protocol::backoff::Backoff;
use weir_protocol::error_code::ErrorCode;

use crate::partition::{LocalBroker, PartitionKey};
use crate::peers::controller_client::ControllerClient;

/// Delay before an unanswered report is repeated. It doubles up to `LONGEST_RETRY`.
const FIRST_RETRY: Duration = Duration::from_millis(20);
const LONGEST_RETRY: Duration = Duration::from_secs(1);

/// Reports replicas' directories, the latest one of each replica, until every sender is dropped.
pub(super) async fn assign(
    mut placed: UnboundedReceiver<ReplicaDirectory>,
    local: Arc<LocalBroker>,
    controller: Arc<ControllerClient>,
) {
    let mut waiting: AHashMap<PartitionKey, Uuid> = AHashMap::new();
    let mut backoff = Backoff::new(FIRST_RETRY, LONGEST_RETRY);
    loop {
        if waiting.is_empty() {
            match placed.recv().await {
                Some(replica) => take(&mut waiting, replica),
                None => return,
            }
        }
        while let Ok(replica) = placed.try_recv() {
            take(&mut waiting, replica);
        }
        let assignments: Vec<_> = waiting.iter().take(MAX_ASSIGNMENTS_PER_REQUEST).map(replica).collect();
        let request = AssignReplicasToDirsRequest {
            broker: local.id(),
            broker_epoch: local.epoch(),
            assignments: assignments.clone(),
        };
        match submit(&controller, request).await {
            Ok(results) => {
                backoff.reset();
                for (replica, result) in assignments.iter().zip(results) {
                    waiting.remove(&(replica.topic_id, replica.partition));
                    if let Err(code) = result {
                        // The replica is no longer here; the metadata says so too.
                        tracing::debug!(?replica, ?code, "the controller did not accept a replica's directory");
                    }
                }
            }
            Err(code) => {
                tracing::debug!(?code, "the controller did not accept the directories of replicas; retrying");
                tokio::time::sleep(backoff.next_pause()).await;
            }
        }
    }
}

fn take(waiting: &mut AHashMap<PartitionKey, Uuid>, replica: ReplicaDirectory) {
    waiting.insert((replica.topic_id, replica.partition), replica.directory);
}

fn replica((key, directory): (&PartitionKey, &Uuid)) -> ReplicaDirectory {
    ReplicaDirectory { topic_id: key.0, partition: key.1, directory: *directory }
}

async fn submit(
    controller: &ControllerClient,
    request: AssignReplicasToDirsRequest,
) -> Result<Vec<Result<(), ErrorCode>>, ErrorCode> {
    controller.submit(request).await.map_err(|error| error.error_code())?.map_err(|error| error.code)
}
