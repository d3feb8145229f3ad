//! How far a broker's log cleaner has come: the checkpoint that Weir and Apache Kafka write after each pass.

use std::io;
use std::path::Path;
use std::time::Duration;

use weir_storage::checkpoint::{self, CLEANER_OFFSET_FILE, PartitionOffset};
use weir_wait::try_until;

/// The offset below which a partition was cleaned; 0 before its first pass.
pub fn cleaned_to(data_dir: &Path, topic: &str, partition: i32) -> io::Result<i64> {
    let entries = checkpoint::read::<PartitionOffset>(&data_dir.join(CLEANER_OFFSET_FILE)).map_err(io::Error::other)?;
    let is_asked =
        |entry: &&PartitionOffset| *entry.partition.topic == *topic && entry.partition.partition.0 == partition;
    Ok(entries.iter().find(is_asked).map_or(0, |entry| entry.offset.0))
}

/// Waits until a partition was cleaned up to `offset`.
pub fn wait_until_cleaned(
    data_dir: &Path,
    topic: &str,
    partition: i32,
    offset: i64,
    patience: Duration,
) -> io::Result<()> {
    try_until(patience, || match cleaned_to(data_dir, topic, partition)? {
        cleaned if cleaned >= offset => Ok(()),
        cleaned => {
            Err(io::Error::other(format!("{topic}-{partition} is cleaned up to offset {cleaned} and not {offset}")))
        }
    })
}
