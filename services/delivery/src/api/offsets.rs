//! The offsets of a topic, and those that open transactions keep from a query.

use std::collections::BTreeMap;

use weir_client::{Client, ClientError, Isolation, OffsetSpec};
use weir_protocol::ids::TopicPartition;

/// The offset of each partition that has one for `spec`.
pub async fn topic_offsets(
    client: &Client,
    topic: &str,
    spec: OffsetSpec,
    isolation: Isolation,
) -> Result<BTreeMap<i32, i64>, ClientError> {
    let metadata = client.metadata_of(topic).await?;
    let wanted: Vec<_> = metadata
        .topics
        .get(topic)
        .iter()
        .flat_map(|it| it.partitions.keys())
        .map(|index| (TopicPartition::new(topic, index.get()), spec))
        .collect();
    let listed = client.list_offsets(&wanted, isolation).await?;
    Ok(listed.into_iter().filter_map(|(at, listed)| Some((at.partition.get(), listed.offset?))).collect())
}

/// Describes the offsets from each partition's first open transaction on, if there are any.
///
/// A query calls it before it reads, because a transaction can end after it has hidden records.
pub async fn withheld_offsets(client: &Client, topic: &str) -> Result<Option<String>, ClientError> {
    // In this order, a record that arrives between the two requests does not count.
    let ends = topic_offsets(client, topic, OffsetSpec::Latest, Isolation::ReadUncommitted).await?;
    let stable = topic_offsets(client, topic, OffsetSpec::Latest, Isolation::ReadCommitted).await?;
    let ranges = ends.into_iter().filter_map(|(partition, end)| Some((partition, *stable.get(&partition)?..end)));
    let ranges: Vec<_> = ranges.filter(|(_, range)| !range.is_empty()).collect();
    let Some((partition, first)) = ranges.first() else { return Ok(None) };
    let count: i64 = ranges.iter().map(|(_, range)| range.end - range.start).sum();
    let noun = if count == 1 { "offset" } else { "offsets" };
    let others = if ranges.len() > 1 { format!(", and in {} more", ranges.len() - 1) } else { String::new() };
    Ok(Some(format!(
        "an open transaction hides {count} {noun} until it ends, in partition {partition} from offset {}{others}; \
         see `weir transaction list`",
        first.start
    )))
}
