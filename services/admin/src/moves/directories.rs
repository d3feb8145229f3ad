//! Finds the replicas that move between the log directories of a broker (KIP-113).

use serde::Serialize;
use weir_client::{LogDir, ReplicaLog};
use weir_protocol::ids::{BrokerId, TopicPartition};

/// A replica on its way to another directory; `-o json` prints it.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct DirectoryMove {
    /// The broker of both directories.
    pub broker: i32,
    /// The directory that the replica leaves.
    pub from: Option<String>,
    /// The directory of the copy.
    pub to: String,
    /// The size of the copy.
    pub copied_bytes: u64,
    /// The size of the replica.
    pub size_bytes: u64,
    /// The number of records that the copy is behind.
    pub lag: i64,
}

/// The moves between these directories of `broker`.
pub fn directory_moves(broker: BrokerId, dirs: &[LogDir]) -> Vec<(TopicPartition, DirectoryMove)> {
    let all = || dirs.iter().flat_map(|dir| dir.replicas.iter().map(move |replica| (dir, replica)));
    let of_copy = |(to, copy): (&LogDir, &ReplicaLog)| {
        let from = all().find(|(_, it)| it.partition == copy.partition && !it.is_future);
        let found = DirectoryMove {
            broker: broker.get(),
            from: from.map(|(dir, _)| dir.path.clone()),
            to: to.path.clone(),
            copied_bytes: copy.size_bytes,
            size_bytes: from.map_or(0, |(_, it)| it.size_bytes),
            lag: copy.offset_lag,
        };
        (copy.partition.clone(), found)
    };
    all().filter(|(_, replica)| replica.is_future).map(of_copy).collect()
}

/// The directory that the replica is leaving, if it is on its way to another.
pub fn origin<'a>(dirs: &'a [LogDir], partition: &TopicPartition) -> Option<&'a str> {
    let holding = |is_future: bool| {
        dirs.iter().find(|dir| dir.replicas.iter().any(|it| it.partition == *partition && it.is_future == is_future))
    };
    holding(true).and(holding(false)).map(|dir| dir.path.as_str())
}
