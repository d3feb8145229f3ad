//! Writes a batch of the broker's own to a topic, with acks=all, whichever broker leads the partition.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use tokio::time::Instant;
use weir_coordinator::clock::now_ms;
use weir_coordinator::is_internal;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::PartitionIndex;
use weir_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use weir_protocol::messages::{ProduceRequest, StrBytes, TopicName};
use weir_protocol::private_api::LEADER_INCARNATION_TAG;

use crate::broker::Broker;
use crate::partition::{Placement, ProduceOrigin};
use crate::peers::{Peers, Purpose};

/// Time that a batch waits to be replicated.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// Makes one attempt. A missing topic is created. `choose` picks the partition, from their number.
pub(crate) async fn write(
    broker: &Broker,
    peers: &Peers,
    name: &str,
    choose: impl FnOnce(usize) -> PartitionIndex,
    mut batch: BytesMut,
) -> Result<(), ErrorCode> {
    if broker.image().topic_by_name(name).is_none() {
        broker.create_automatically(vec![name.to_owned()]).await;
    }
    let image = broker.image();
    let topic = image.topic_by_name(name).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let index = choose(topic.partition_count());
    let leader = topic.partition(index).ok_or(ErrorCode::UnknownTopicOrPartition)?.leader;
    if leader != broker.id() {
        let data = PartitionProduceData::default().with_index(index.get()).with_records(Some(batch.freeze()));
        let data = TopicProduceData::default()
            .with_name(TopicName(StrBytes::from_string(name.to_owned())))
            .with_topic_id(topic.id)
            .with_partition_data(vec![data]);
        let incarnation = image.broker(leader).filter(|_| is_internal(name)).map(|it| it.incarnation_id);
        let proof = incarnation.map(|id| (LEADER_INCARNATION_TAG, Bytes::copy_from_slice(id.as_bytes())));
        let request = ProduceRequest::default()
            .with_acks(-1)
            .with_timeout_ms(WRITE_TIMEOUT.as_millis() as i32)
            .with_topic_data(vec![data])
            .with_unknown_tagged_fields(BTreeMap::from_iter(proof));
        let purpose = if is_internal(name) { Purpose::Usage } else { Purpose::Audit };
        let response =
            peers.ask_leader(broker.controller(), purpose, (leader, (name, index)), &request, WRITE_TIMEOUT).await?;
        let answer = response.responses.first().and_then(|topic| topic.partition_responses.first());
        return match answer.map_or(ErrorCode::UnknownServerError, |answer| ErrorCode::from_code(answer.error_code)) {
            ErrorCode::None => Ok(()),
            code => Err(code),
        };
    }
    let Placement::Local(partition) = broker.partitions.find(&image, name, index) else {
        return Err(ErrorCode::NotLeaderOrFollower);
    };
    let appended =
        partition.append(&mut batch, ProduceOrigin::Coordinator, true, now_ms()).map_err(|error| error.code)?;
    if appended.info.needs_fsync {
        // The high watermark follows the flush.
        partition.flush_then(appended.required_offset, |_| {});
    }
    let required = (appended.required_offset, appended.leader_epoch);
    partition.replicated(required, None, Instant::now() + WRITE_TIMEOUT).await.map_err(|error| error.code)
}
