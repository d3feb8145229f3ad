//! The fetch of a client inside a node, whose records come from a replica in that node's zone (KIP-392).
//!
//! The leader still gets every fetch: it waits for records, checks epoch and offset, and tells the end of the log. In place
//! of the records it names a replica. If that fails or lags, the leader is asked for the records. So the caller never
//! takes a follower's error or end for the partition's.

use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::timeout;
use weir_protocol::ids::{BrokerId, TopicId};
use weir_protocol::messages::StrBytes;
use weir_protocol::messages::fetch_response::PartitionData;

use super::batch_fetch::{FetchBounds, FetchPosition, FetchedBatches};
use crate::{Client, ClientError};

/// Time for a follower to learn that the records are committed.
const FOLLOWER_WAIT: Duration = Duration::from_millis(250);
/// Time for all followers of one fetch, with their dials.
const FOLLOWER_TIMEOUT: Duration = Duration::from_secs(1);

impl Client {
    /// [`Client::fetch_batches`] with as few bytes between zones as the replicas allow.
    pub fn fetch_batches_nearby<'a>(
        &'a self,
        leader: BrokerId,
        topic_id: TopicId,
        positions: &'a [FetchPosition],
        bounds: FetchBounds,
    ) -> BoxFuture<'a, Result<FetchedBatches, ClientError>> {
        let Some(zone) = self.zone() else { return self.fetch_batches(leader, topic_id, positions, bounds) };
        let request = bounds.request(vec![bounds.topic(positions).with_topic_id(topic_id)]).with_rack_id(zone);
        Box::pin(async move {
            let mut fetched = FetchedBatches::from(self.ask_broker(leader, &request).await?);
            let filled = self.fill_from_followers(&mut fetched, topic_id, positions, bounds);
            if timeout(FOLLOWER_TIMEOUT, filled).await == Ok(Some(())) {
                return Ok(fetched);
            }
            drop(fetched);
            self.fetch_batches(leader, topic_id, positions, bounds).await
        })
    }

    /// The zone of the node that this client runs in.
    fn zone(&self) -> Option<StrBytes> {
        let home = self.config().bootstrap.first().filter(|_| self.config().dialler.is_some())?;
        let metadata = self.metadata();
        metadata.brokers.values().find(|broker| broker.address == *home)?.rack.clone().map(StrBytes::from_string)
    }

    /// Adds the records for which the leader has named a replica. `None` if a replica fails, or sends nothing.
    async fn fill_from_followers(
        &self,
        fetched: &mut FetchedBatches,
        topic_id: TopicId,
        positions: &[FetchPosition],
        bounds: FetchBounds,
    ) -> Option<()> {
        let FetchedBatches { partitions, follower_lags, .. } = fetched;
        let mut room_bytes = (bounds.max_bytes as usize).saturating_sub(size_bytes(partitions));
        for (replica, wanted) in by_replica(partitions, positions) {
            let bounds = FetchBounds { max_wait: FOLLOWER_WAIT, max_bytes: room_bytes.max(1) as i32, ..bounds };
            let answered = self.spare().fetch_batches(replica, topic_id, &wanted, bounds).await.ok()?.partitions;
            let bytes = size_bytes(&answered);
            if bytes == 0 || answered.iter().any(|data| data.error_code != 0) {
                return None;
            }
            for near in answered {
                let data = partitions.iter_mut().find(|data| data.partition_index == near.partition_index)?;
                *follower_lags |= near.high_watermark < data.high_watermark;
                data.records = near.records;
                data.aborted_transactions = near.aborted_transactions;
                data.high_watermark = data.high_watermark.max(near.high_watermark);
                data.last_stable_offset = data.last_stable_offset.max(near.last_stable_offset);
            }
            room_bytes = room_bytes.saturating_sub(bytes);
            if room_bytes == 0 {
                break;
            }
        }
        Some(())
    }
}

/// The positions to fetch from each replica. They keep the caller's order, by which it takes turns among partitions.
fn by_replica(partitions: &[PartitionData], positions: &[FetchPosition]) -> Vec<(BrokerId, Vec<FetchPosition>)> {
    let mut replicas: Vec<(BrokerId, Vec<FetchPosition>)> = Vec::new();
    for data in partitions.iter().filter(|data| data.preferred_read_replica.0 >= 0) {
        let replica = BrokerId(data.preferred_read_replica.0);
        let position = positions.iter().find(|it| it.partition == data.partition_index).copied();
        match replicas.iter_mut().find(|(known, _)| *known == replica) {
            Some((_, wanted)) => wanted.extend(position),
            None => replicas.push((replica, Vec::from_iter(position))),
        }
    }
    replicas
}

fn size_bytes(partitions: &[PartitionData]) -> usize {
    partitions.iter().flat_map(|data| &data.records).map(|records| records.len()).sum()
}
