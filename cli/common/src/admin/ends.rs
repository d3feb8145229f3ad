//! The ends of partitions, from which lags are counted.

use std::collections::{BTreeSet, HashMap};

use weir_client::{Admin, Isolation, OffsetSpec};
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use crate::error::CommandError;

/// The end of each partition, except for those that are deleted or have no leader to ask.
pub async fn ends(
    admin: &Admin,
    partitions: &BTreeSet<&TopicPartition>,
) -> Result<HashMap<TopicPartition, i64>, CommandError> {
    let failed = |error| CommandError::client("get the end offsets of the partitions", error);
    let topics = partitions.iter().map(|partition| &*partition.topic).into_set();
    let topics: Vec<&str> = topics.into_iter().collect();
    let metadata = admin.client().refresh(Some(&topics), false).await.map_err(failed)?;
    let is_led = |partition: &TopicPartition| {
        let found = metadata.partition(&partition.topic, partition.partition);
        found.is_some_and(|found| found.leader.is_some())
    };
    let led = partitions.iter().filter(|partition| is_led(partition));
    let wanted: Vec<_> = led.map(|partition| (TopicPartition::clone(partition), OffsetSpec::Latest)).collect();
    let listed = admin.client().list_offsets(&wanted, Isolation::ReadUncommitted).await.map_err(failed)?;
    Ok(listed.into_iter().filter_map(|(partition, listed)| Some((partition, listed.offset?))).collect())
}
