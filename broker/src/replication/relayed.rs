//! The follower's side of the relay: it asks for extents, and turns them into records before an answer is applied.

use std::sync::{Arc, OnceLock, Weak};

use bytes::Bytes;
use futures_util::future::{BoxFuture, join_all};
use weir_controller::image::MetadataImage;
use weir_private::numbers::RELAY_TAG;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::{FetchRequest, FetchResponse};

use crate::partition::Partition;
use crate::partition::decide::NO_RECORDS;

/// The least size limit of a fetch for extents. Each answer takes a download, so a small limit would cap the throughput.
const FETCH_BYTES: i32 = 32 << 20;

/// The source of records that travel through the bucket.
pub trait RelayedRecords: Send + Sync {
    /// Whether downloads are expected to succeed.
    fn can_download(&self) -> bool;

    /// The verified records that a leader has described. After `None`, downloads are not expected to succeed for a while.
    fn records(self: Arc<Self>, message: Bytes) -> BoxFuture<'static, Option<Bytes>>;
}

/// Set when the relay starts. Until then its lane fetches records.
pub(super) type RelaySlot = Arc<OnceLock<Weak<dyn RelayedRecords>>>;

impl Partition {
    /// Whether its records travel between zones through the bucket.
    pub(crate) fn is_relayed(&self) -> bool {
        self.topic().config.load().is_relayed
    }
}

/// Whether both brokers have a zone, and not the same.
pub(crate) fn crosses_zones(image: &MetadataImage, one: BrokerId, other: BrokerId) -> bool {
    let zone = |id| image.broker(id).and_then(|broker| broker.rack.as_deref());
    zone(one).zip(zone(other)).is_some_and(|(one, other)| one != other)
}

pub(super) fn ask_for_extents(relay: &dyn RelayedRecords, request: &mut FetchRequest) {
    request.unknown_tagged_fields.insert(RELAY_TAG, vec![u8::from(relay.can_download())].into());
    request.max_bytes = request.max_bytes.max(FETCH_BYTES);
    let partitions = request.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
    for partition in partitions.filter(|partition| partition.partition_max_bytes != NO_RECORDS) {
        partition.partition_max_bytes = partition.partition_max_bytes.max(FETCH_BYTES);
    }
}

/// Fills in the records. A partition whose download fails has none, and the next fetch gets them directly.
pub(super) async fn download(relay: Arc<dyn RelayedRecords>, response: &mut FetchResponse) {
    let mut downloads = Vec::new();
    for topic in &mut response.responses {
        for data in &mut topic.partitions {
            if let Some(message) = data.unknown_tagged_fields.remove(&RELAY_TAG) {
                let records = relay.clone().records(message);
                downloads.push(async move { data.records = records.await });
            }
        }
    }
    join_all(downloads).await;
}
