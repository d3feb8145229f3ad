//! Calls moves off, between brokers (KIP-455) and between the directories of a broker (KIP-113).

use weir_client::{Admin, ItemResults};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;

use super::{in_service, origin};
use crate::failure::Failed;

/// Leaves the replicas of these partitions where they were. `remark` hears of each broker that cannot be asked.
pub async fn cancel(
    admin: &Admin,
    partitions: Vec<TopicPartition>,
    remark: impl Fn(&str),
) -> Result<ItemResults<TopicPartition, ()>, Failed> {
    let moves: Vec<_> = partitions.into_iter().map(|partition| (partition, None)).collect();
    let mut outcome = admin.move_partitions(&moves).await.map_err(|error| Failed::new("cancel the moves", error))?;
    take_back(admin, &mut outcome, remark).await;
    Ok(outcome)
}

/// Takes back the moves between directories of the partitions in `outcome`, which holds what came of cancelling their
/// moves between brokers. It is no longer an error that a partition had only the former kind.
async fn take_back(admin: &Admin, outcome: &mut ItemResults<TopicPartition, ()>, remark: impl Fn(&str)) {
    for broker in in_service(admin).await {
        let dirs = admin.describe_log_dirs(broker).await.unwrap_or_else(|error| {
            remark(&format!("cannot list the moves between the directories of broker {}: {error}", broker.get()));
            Vec::new()
        });
        for (partition, result) in outcome.iter_mut() {
            let Some(path) = origin(&dirs, partition) else { continue };
            let answers = admin.move_to_log_dir(broker, path, std::slice::from_ref(&*partition)).await;
            let taken_back = answers.and_then(|answers| answers.into_iter().try_for_each(|(_, answer)| answer));
            let has_failed = result.as_ref().is_err_and(|it| it.code() != Some(ErrorCode::NoReassignmentInProgress));
            if !has_failed {
                *result = taken_back;
            }
        }
    }
}
