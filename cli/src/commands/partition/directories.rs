//! Begins moves between the log directories of a broker, and takes them back (KIP-113). A move is taken back by asking
//! for the directory in which the replica still lies.

use std::path::Path;

use weir_client::{Admin, ItemResults, LogDir};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, TopicPartition};

use super::each;
use crate::error::CommandError;
use crate::output::{self, Format};

/// `weir partition move-dir`.
pub(super) async fn move_to(
    admin: &Admin,
    broker: BrokerId,
    to: &str,
    partitions: &[TopicPartition],
    format: Format,
) -> Result<(), CommandError> {
    let id = broker.get();
    let failed = |error| CommandError::client(format!("ask broker {id}"), error);
    let dirs = match admin.describe_log_dirs(broker).await {
        Ok(dirs) => dirs,
        // The list only corrects the spelling of the path, so the move goes on if the broker refuses to give it.
        Err(error) if error.code().is_some() => Vec::new(),
        Err(error) => return Err(failed(error)),
    };
    // The broker knows a directory by one spelling, and a shell's completion adds a slash.
    let to = dirs.iter().map(|dir| dir.path.as_str()).find(|path| Path::new(path) == Path::new(to)).unwrap_or(to);
    let outcome = admin.move_to_log_dir(broker, to, partitions).await.map_err(failed)?;
    let is_table = matches!(format, Format::Table);
    let (back, moving): (Vec<_>, Vec<_>) =
        outcome.into_iter().partition(|(partition, _)| is_table && origin(&dirs, partition) == Some(to));
    let stays = format!("stays in {to} on broker {id}: its move is taken back");
    let moves = format!("is moving to {to} on broker {id}");
    let told = [(back, stays), (moving, moves)].into_iter().filter(|(outcome, _)| !outcome.is_empty());
    CommandError::all(told.filter_map(|(outcome, done)| each(outcome, format, "move", &done).err()).collect())
}

/// Takes back the moves between directories of the partitions in `outcome`, which holds what came of cancelling their
/// moves between brokers. It is no longer an error that a partition had only the former kind.
pub(super) async fn take_back(admin: &Admin, outcome: &mut ItemResults<TopicPartition, ()>) {
    let brokers: Vec<BrokerId> = admin.client().metadata().brokers.keys().copied().collect();
    for broker in brokers {
        let dirs = admin.describe_log_dirs(broker).await.unwrap_or_else(|error| {
            output::remark(&format!("cannot ask broker {} for moves between its directories: {error}", broker.get()));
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

/// The directory that the replica is leaving, if it is on its way to another.
fn origin<'a>(dirs: &'a [LogDir], partition: &TopicPartition) -> Option<&'a str> {
    let holding = |is_future: bool| {
        dirs.iter().find(|dir| dir.replicas.iter().any(|it| it.partition == *partition && it.is_future == is_future))
    };
    holding(true).and(holding(false)).map(|dir| dir.path.as_str())
}
