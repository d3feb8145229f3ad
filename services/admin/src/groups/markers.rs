//! Finds committed offsets behind which there are only transaction markers, in the same way as a broker's survey of lag.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use weir_client::Client;
use weir_private::next_record::{NextRecord, decode_numbers, encode_numbers};
use weir_private::numbers::NEXT_RECORD_TAG;
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use weir_protocol::messages::{ListOffsetsRequest, StrBytes, TopicName};
use weir_protocol::ordered::Ordered;

/// Most partitions in a request, so that no answer holds up other clients of the leader.
const MAX_PARTITIONS: usize = 500;
/// The ListOffsets timestamp that asks for the end of the readable records.
const LATEST: i64 = -1;

/// An offset in a partition.
pub(super) type Place = (TopicPartition, i64);

/// The places with only markers behind them. A leader that does not answer, or is Apache Kafka, names none.
pub(super) async fn before_markers(client: &Client, places: BTreeSet<Place>) -> BTreeSet<Place> {
    let (metadata, mut by_leader) = (client.metadata(), BTreeMap::<BrokerId, Vec<Place>>::new());
    for (partition, offset) in places {
        if let Some(leader) = metadata.partition(&partition.topic, partition.partition).and_then(|it| it.leader) {
            by_leader.entry(leader).or_default().push((partition, offset));
        }
    }
    let found = join_all(by_leader.iter().map(|(leader, places)| ask(client, *leader, places))).await;
    found.into_iter().flatten().into_set()
}

async fn ask(client: &Client, leader: BrokerId, places: &[Place]) -> Vec<Place> {
    let mut found = Vec::new();
    for places in places.chunks(MAX_PARTITIONS) {
        let Ok(response) = client.ask_broker(leader, &request(places)).await else { break };
        let Some(told) = response.unknown_tagged_fields.get(&NEXT_RECORD_TAG) else { break };
        let told = places.iter().zip(decode_numbers(told).map(NextRecord::from));
        found.extend(told.filter(|(_, next)| *next == NextRecord::OnlyMarkers).map(|(place, _)| place.clone()));
    }
    found
}

fn request(places: &[Place]) -> ListOffsetsRequest {
    let topics = places.chunk_by(|(one, _), (next, _)| one.topic == next.topic).map(|of_topic| {
        let latest = ListOffsetsPartition::default().with_current_leader_epoch(-1).with_timestamp(LATEST);
        let partitions = of_topic.iter().map(|(it, _)| latest.clone().with_partition_index(it.partition.get()));
        ListOffsetsTopic::default()
            .with_name(TopicName(StrBytes::from_string(of_topic[0].0.topic.to_string())))
            .with_partitions(partitions.collect())
    });
    ListOffsetsRequest::default()
        .with_replica_id((-1).into())
        .with_topics(topics.collect())
        .with_unknown_tagged_field(NEXT_RECORD_TAG, encode_numbers(places.iter().map(|(_, offset)| *offset)))
}
