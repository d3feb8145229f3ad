//! Begins moves between the log directories of a broker, and takes them back (KIP-113). A move is taken back by asking
//! for the directory in which the replica still lies.

use std::path::Path;

use weir_admin::moves::origin;
use weir_client::Admin;
use weir_protocol::ids::{BrokerId, TopicPartition};

use super::each;
use crate::error::CommandError;
use crate::output::Format;

/// `weir partition move-dir`.
pub(super) async fn move_to(
    admin: &Admin,
    broker: BrokerId,
    to: &str,
    partitions: &[TopicPartition],
    format: Format,
) -> Result<(), CommandError> {
    let id = broker.get();
    let failed = |error| CommandError::client(format!("query broker {id}"), error);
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
    let stays = format!("stays in {to} on broker {id}: its move is cancelled");
    let moves = format!("is moving to {to} on broker {id}");
    let told = [(back, stays), (moving, moves)].into_iter().filter(|(outcome, _)| !outcome.is_empty());
    CommandError::all(told.filter_map(|(outcome, done)| each(outcome, format, "move", &done).err()).collect())
}
