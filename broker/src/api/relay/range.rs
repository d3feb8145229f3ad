//! A consumer's offset that a stand-in's log lacks. OFFSET_OUT_OF_RANGE resets the consumer's position, and a stand-in may
//! lag without knowing it. So it asks the leader, and has the consumer retry until the answer is there.

use std::time::Duration;

use bytes::Bytes;
use tokio::sync::oneshot::{self, error::TryRecvError};
use weir_protocol::ids::{BrokerId, Offset};
use weir_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use weir_protocol::messages::fetch_response::PartitionData;
use weir_protocol::messages::{FetchRequest, StrBytes, TopicName};
use weir_protocol::response::decode;

use crate::api::call::Call;
use crate::partition::Partition;
use crate::relay::Outgoing;

const TIMEOUT: Duration = Duration::from_secs(5);

/// A fetch that was sent to a leader. A connection has at most one for each partition.
#[derive(Debug)]
pub(super) struct Inquiry {
    asked: (BrokerId, Offset),
    answered: oneshot::Receiver<Option<PartitionData>>,
}

impl Call {
    /// The leader's answer to a fetch at `offset`, without records. The first call asks, and a later one gets the answer.
    pub(super) fn ask_leader(&self, leader: BrokerId, partition: &Partition, offset: Offset) -> Option<PartitionData> {
        let mut inquiries = self.inquiries();
        let earlier = inquiries.remove(&partition.key()).filter(|it| it.asked == (leader, offset));
        let mut inquiry = earlier.or_else(|| self.inquire(leader, partition, offset))?;
        match inquiry.answered.try_recv() {
            Ok(answer) => answer,
            Err(TryRecvError::Closed) => None,
            Err(TryRecvError::Empty) => {
                inquiries.insert(partition.key(), inquiry);
                None
            }
        }
    }

    fn inquire(&self, leader: BrokerId, partition: &Partition, offset: Offset) -> Option<Inquiry> {
        let relay = self.node.relay.get().filter(|_| self.image().is_active(leader))?;
        let wanted = FetchPartition::default().with_partition(partition.index().get()).with_fetch_offset(offset.get());
        let topic = FetchTopic::default()
            .with_topic(TopicName(StrBytes::from_string(partition.topic().name.to_string())))
            .with_topic_id(partition.topic().id)
            .with_partitions(vec![wanted]);
        let frame = self.frame_of(&FetchRequest::default().with_topics(vec![topic]))?;
        // A fetch that is given up must not end the channel, which may carry batches too.
        let request =
            Outgoing { frame, batches: Vec::new(), timeout: TIMEOUT, age: Duration::ZERO, outlives_client: true };
        let response = self.channel(relay, leader).send(relay, request);
        let version = self.version();
        let (answer, answered) = oneshot::channel();
        tokio::task::spawn_local(async move {
            // The consumer may have disconnected.
            let _ = answer.send(response.await.ok().and_then(|frame| without_records(version, frame)));
        });
        Some(Inquiry { asked: (leader, offset), answered })
    }
}

/// Keeps no slice of `frame`, which may hold a batch. A consumer that has moved to the leader never takes its answer.
fn without_records(version: i16, frame: Bytes) -> Option<PartitionData> {
    let answer = decode::frame::<FetchRequest>(version, frame).ok()?.responses.pop()?.partitions.pop()?;
    Some(answer.with_records(None))
}
