//! The partitions and offsets of a delivery's topic.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use weir_client::host::DeliveryHost;
use weir_client::{Client, ClientConfig, ClientError, Isolation, OffsetSpec, TopicMetadata};
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use crate::job::Definition;

/// Time for a broker's answer to a [`quick_client`].
const QUICK_TIMEOUT: Duration = Duration::from_secs(3);

/// A client that does not wait for a broker that is away.
pub(super) fn quick_client(config: ClientConfig) -> Client {
    let (request_timeout, connect_timeout) = (QUICK_TIMEOUT, QUICK_TIMEOUT);
    Client::new(ClientConfig { request_timeout, connect_timeout, max_attempts: 1, ..config })
}

/// The topic by this node's metadata.
pub(super) async fn find(client: &Client, topic: &str) -> Result<Option<TopicMetadata>, ClientError> {
    Ok(client.refresh(Some(&[topic]), false).await?.topics.get(topic).cloned())
}

/// Whether `topic` has only its name in common with the one that the delivery's positions belong to.
pub(super) fn is_recreated(host: &dyn DeliveryHost, definition: &Definition, topic: &TopicMetadata) -> bool {
    let known = definition.topic_id;
    !known.is_nil() && topic.id.is_some_and(|id| id != known && !host.is_restored_from(id, known))
}

/// The last stable offsets, after [`find`]. A leader that does not answer leaves out only its own partitions.
pub(super) async fn ends(client: &Client, topic: &str, partitions: &[i32]) -> BTreeMap<i32, i64> {
    offsets(client, topic, partitions, OffsetSpec::Latest).await
}

/// The log start offsets, asked in the same way as the [`ends`].
pub(super) async fn starts(client: &Client, topic: &str, partitions: &[i32]) -> BTreeMap<i32, i64> {
    offsets(client, topic, partitions, OffsetSpec::Earliest).await
}

async fn offsets(client: &Client, topic: &str, partitions: &[i32], spec: OffsetSpec) -> BTreeMap<i32, i64> {
    let (metadata, mut by_leader) = (client.metadata(), BTreeMap::<_, Vec<_>>::new());
    for &index in partitions {
        let partition = TopicPartition::new(topic, index);
        if let Some(leader) = metadata.partition(topic, partition.partition).and_then(|known| known.leader) {
            by_leader.entry(leader).or_default().push((partition, spec));
        }
    }
    let ask = |wanted| tokio::time::timeout(QUICK_TIMEOUT, client.list_offsets(wanted, Isolation::ReadCommitted));
    let questions: Vec<_> = by_leader.values().map(Vec::as_slice).map(ask).collect();
    let answers = join_all(questions).await.into_iter().filter_map(|answer| answer.ok()?.ok()).flatten();
    answers.filter_map(|(partition, listed)| Some((partition.partition.get(), listed.offset?))).into_map()
}

/// The [`ends`] of all partitions. A missing topic has none.
pub(super) async fn all_ends(client: &Client, topic: &str) -> Result<BTreeMap<i32, i64>, ClientError> {
    let count = find(client, topic).await?.map_or(0, |topic| topic.partitions.len());
    Ok(ends(client, topic, &Vec::from_iter(0..count as i32)).await)
}

pub(super) fn lag(offset: i64, end: i64) -> u64 {
    u64::try_from(end - offset).unwrap_or(0)
}

/// Whether this node is the one that reports for all, by the client's last metadata.
pub(super) fn is_first_broker(client: &Client, host: &dyn DeliveryHost) -> bool {
    client.metadata().brokers.keys().next() == Some(&host.node_id())
}
