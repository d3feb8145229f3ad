//! One Fetch from one leader, and the way of its records onto a page.

use std::time::Duration;

use bytes::Bytes;
use tokio::sync::OwnedSemaphorePermit;
use tokio::task::coop::consume_budget;
use weir_client::{Client, FetchBounds, FetchPosition, FetchedBatches, Isolation};
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicId, TopicPartition};
use weir_protocol::messages::fetch_response::PartitionData;

use crate::rest::page::Page;
use crate::rest::refusals::{self, OUT_OF_RANGE, of_client};
use crate::rest::topics::Topic;
use crate::rest::unpack::Unpacker;
use crate::web::{Memory, Refusal};

/// The longest wait of one fetch.
pub(super) const MAX_WAIT: Duration = Duration::from_secs(5);

/// The settings of a fetch.
#[derive(Clone, Copy)]
pub(super) struct Fetch {
    pub(super) isolation: Isolation,
    /// The first batch comes whatever its size.
    pub(super) max_bytes: usize,
    pub(super) wait: Duration,
}

/// A fetch that borrows no metadata, so that a task can send it.
pub(super) struct Request {
    topic_id: TopicId,
    positions: Vec<FetchPosition>,
    bounds: FetchBounds,
}

/// An answer, which is charged until it is dropped.
pub(super) struct Fetched {
    pub(super) partitions: Vec<PartitionData>,
    pub(super) follower_lags: bool,
    _charge: OwnedSemaphorePermit,
}

impl Fetch {
    /// The request for partitions that `topic` has, from these offsets on.
    pub(super) fn request(self, topic: &Topic<'_>, positions: &[(PartitionIndex, i64)]) -> Request {
        let positions = positions.iter().map(|&(index, offset)| {
            let leader_epoch = topic.partitions()[&index].leader_epoch.get();
            FetchPosition { partition: index.get(), leader_epoch, offset, last_epoch: None }
        });
        let max_wait = Duration::from_millis(self.wait.min(MAX_WAIT).as_micros().div_ceil(1000) as u64);
        let max_bytes = self.max_bytes as i32;
        let bounds = FetchBounds { isolation: self.isolation, max_wait, max_bytes, max_partition_bytes: max_bytes };
        Request { topic_id: topic.id(), positions: positions.collect(), bounds }
    }
}

pub(super) async fn send(
    client: &Client,
    leader: BrokerId,
    request: Request,
    memory: &Memory,
) -> Result<Fetched, Refusal> {
    let fetched = client.fetch_batches_nearby(leader, request.topic_id, &request.positions, request.bounds).await;
    let FetchedBatches { error_code, partitions, follower_lags } = fetched.map_err(|error| of_client(&error))?;
    refusals::check(error_code, None)?;
    let bytes = partitions.iter().flat_map(|data| &data.records).map(|records| records.len()).sum();
    Ok(Fetched { partitions, follower_lags, _charge: memory.charge(bytes)? })
}

/// The batch that has `offset`, committed or not. It is empty if the leader has nothing to send yet.
pub async fn batch_at(
    client: &Client,
    partition: &TopicPartition,
    offset: i64,
    memory: &Memory,
) -> Result<Bytes, Refusal> {
    let topic = Topic::find(client, &partition.topic, Some(partition.partition)).await?;
    topic.partition(partition.partition)?;
    let (leader, _) = client.leader(partition).await.map_err(|error| of_client(&error))?;
    let fetch = Fetch { isolation: Isolation::ReadUncommitted, max_bytes: 1, wait: MAX_WAIT };
    let request = fetch.request(&topic, &[(partition.partition, offset)]);
    let data = send(client, leader, request, memory).await?.partitions.pop().unwrap_or_default();
    check(&data, offset).map(|()| data.records.unwrap_or_default())
}

/// The refusal in a partition's answer, if there is one.
pub(super) fn check(data: &PartitionData, offset: i64) -> Result<(), Refusal> {
    refusals::check(data.error_code, None).map_err(|refusal| match refusal.error_code {
        OUT_OF_RANGE => {
            let message =
                format!("Partition {} has no offset {offset}: begin at earliest or latest", data.partition_index);
            Refusal { message, ..refusal }
        }
        _ => refusal,
    })
}

/// The text around each record.
pub(super) enum Layout {
    Array,
    /// An event, whose id has the partition's next offset between these texts.
    Event {
        before: String,
        after: String,
    },
}

/// Adds the records from `position` on until the page is full. Returns the position behind them.
pub(super) async fn fill(
    page: &mut Page<'_>,
    data: &PartitionData,
    mut position: i64,
    layout: &Layout,
) -> Result<i64, Refusal> {
    let aborted = data.aborted_transactions.as_deref().unwrap_or_default();
    let mut unpacker = Unpacker::new(data.records.as_deref().unwrap_or_default(), aborted);
    while !page.is_full() {
        let batch = match unpacker.next_batch(&page.view.memory) {
            Ok(Some(batch)) => batch,
            Err(refusal) if page.is_empty() => return Err(refusal),
            // The reader gets the records before an error first.
            Ok(None) | Err(_) => break,
        };
        let mut is_unreadable = false;
        for entry in batch.entries() {
            if entry.offset < position {
                continue;
            }
            if page.is_full() {
                return Ok(position);
            }
            (position, is_unreadable) = (entry.offset + 1, entry.record.is_err());
            match layout {
                Layout::Array => write!(page, "{}{{", page.separator()),
                Layout::Event { before, after } => write!(page, "id: {before}{position}{after}\ndata: {{"),
            }
            page.add(data.partition_index, &entry).await?;
            write!(page, "}}{}", if matches!(layout, Layout::Array) { "" } else { "\n\n" });
        }
        position = position.max(batch.header.next_offset());
        // Such a batch takes much work and little room on the page.
        if is_unreadable {
            break;
        }
        consume_budget().await;
    }
    Ok(position)
}
