//! `weir partition moves`: the moves under way, between brokers (KIP-455) and between the directories of a broker
//! (KIP-113).

use serde::Serialize;
use weir_admin::moves::survey::log_dirs;
use weir_admin::moves::{DirectoryMove, directory_moves, in_service, throttle};
use weir_client::{Admin, LogDir, Reassignment};
use weir_controller::balance::Resource;
use weir_protocol::ids::BrokerId;

use crate::error::CommandError;
use crate::output::{self, Format, joined, numbers, words};

#[derive(Debug, Serialize)]
struct MoveRow {
    partition: String,
    replicas: Vec<i32>,
    adding: Vec<i32>,
    removing: Vec<i32>,
    /// The move between directories, for a replica that stays on its broker.
    directory: Option<DirectoryMove>,
}

pub(super) async fn show(admin: &Admin, format: Format) -> Result<(), CommandError> {
    let moves = admin.list_reassignments().await.map_err(|error| CommandError::client("list the moves", error))?;
    let mut rows: Vec<MoveRow> = moves.iter().map(MoveRow::between_brokers).collect();
    for broker in in_service(admin).await {
        match log_dirs(admin, &[broker]).await {
            Ok(dirs) => rows.extend(dirs.iter().flat_map(|(broker, dirs)| between_directories(*broker, dirs))),
            // The moves on other brokers are still shown.
            Err(error) => output::remark(&error.to_string()),
        }
    }
    match format {
        Format::Json => output::print_json(&rows)?,
        Format::Table => output::print(&tables(&rows))?,
    }
    if moves.is_empty() && !throttle::find_set(admin).await?.throttle.is_empty() {
        output::remark("replication is throttled, and nothing moves: `weir partition unthrottle` removes the throttle");
    }
    Ok(())
}

impl MoveRow {
    fn between_brokers(it: &Reassignment) -> Self {
        let ids = |ids: &[BrokerId]| ids.iter().map(|id| id.get()).collect();
        Self {
            partition: it.partition.to_string(),
            replicas: ids(&it.replicas),
            adding: ids(&it.adding),
            removing: ids(&it.removing),
            directory: None,
        }
    }
}

fn between_directories(broker: BrokerId, dirs: &[LogDir]) -> Vec<MoveRow> {
    let rows = directory_moves(broker, dirs).into_iter().map(|(partition, directory)| MoveRow {
        partition: partition.to_string(),
        replicas: vec![broker.get()],
        adding: Vec::new(),
        removing: Vec::new(),
        directory: Some(directory),
    });
    rows.collect()
}

/// A table of the moves between brokers, and one of those between directories if there are any.
fn tables(rows: &[MoveRow]) -> String {
    let columns = [words("PARTITION"), words("REPLICAS"), words("ADDING"), words("REMOVING")];
    let between_brokers = rows.iter().filter(|it| it.directory.is_none());
    let row = |it: &MoveRow| [it.partition.clone(), joined(&it.replicas), joined(&it.adding), joined(&it.removing)];
    let mut text = output::table(columns, between_brokers.map(row));
    let bytes = |bytes: u64| Resource::DiskBytes.figure(bytes as f64).to_string();
    let row = |it: &MoveRow| {
        let dir = it.directory.as_ref()?;
        let (copied, of) = (bytes(dir.copied_bytes), bytes(dir.size_bytes));
        let (from, to) = (output::or_dash(dir.from.as_ref()), dir.to.clone());
        Some([it.partition.clone(), dir.broker.to_string(), from, to, copied, of, dir.lag.to_string()])
    };
    let directories: Vec<_> = rows.iter().filter_map(row).collect();
    if !directories.is_empty() {
        let columns = [
            words("PARTITION"),
            numbers("BROKER"),
            words("FROM"),
            words("TO"),
            numbers("COPIED"),
            numbers("OF"),
            numbers("LAG"),
        ];
        text = format!("{text}\n\n{}", output::table(columns, directories));
    }
    text
}

#[cfg(test)]
mod tests {
    use weir_client::ReplicaLog;
    use weir_protocol::ids::{PartitionIndex, TopicPartition};

    use super::*;

    #[test]
    fn a_copy_on_its_way_is_told_with_the_directory_that_it_comes_from() {
        let dir = |path: &str, size_bytes, offset_lag, is_future| LogDir {
            path: path.to_owned(),
            is_online: true,
            space: None,
            full_in: None,
            replicas: vec![ReplicaLog {
                partition: TopicPartition::new("orders", PartitionIndex(0)),
                size_bytes,
                offset_lag,
                is_future,
                cleaning: None,
            }],
        };
        let rows = between_directories(BrokerId(2), &[dir("/data/1", 4096, 0, false), dir("/data/2", 1024, 7, true)]);
        let expected = "PARTITION  REPLICAS  ADDING  REMOVING\n\n\
                        PARTITION  BROKER  FROM     TO        COPIED       OF  LAG\n\
                        orders-0        2  /data/1  /data/2  1.0 KiB  4.0 KiB    7";
        assert_eq!(tables(&rows), expected);
    }
}
