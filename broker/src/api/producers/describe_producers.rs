//! DescribeProducers (61): the state that a partition's leader keeps of its producers (KIP-664).

use weir_controller::decide::{ApiError, check_topic_name};
use weir_controller::image::MetadataImage;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, PartitionIndex};
use weir_protocol::messages::describe_producers_response::{PartitionResponse, ProducerState, TopicResponse};
use weir_protocol::messages::{DescribeProducersRequest, DescribeProducersResponse, ProducerId, StrBytes};

use crate::api::call::Call;
use crate::net::Dispatch;
use crate::partition::{PartitionError, Placement};
use crate::security::{Operation, Resource};

pub(in crate::api) fn handle(call: Call, request: DescribeProducersRequest) -> Dispatch {
    let image = call.image();
    // After this process was suspended, another broker may lead, as with ListOffsets.
    let is_held = !call.node.lifecycle.presence().is_certain();
    let topics = request.topics.into_iter().map(|topic| {
        let checked = check(&call, &image, &topic.name);
        let partitions = topic.partition_indexes.iter().map(|&index| match &checked {
            Err(error) => failed(index, error.code, error.message.clone()),
            Ok(()) => {
                let placement = call.node.partitions.find(&image, &topic.name, PartitionIndex(index));
                answer(index, producers(placement, is_held))
            }
        });
        TopicResponse::default().with_partitions(partitions.collect()).with_name(topic.name)
    });
    let response = DescribeProducersResponse::default().with_topics(topics.collect());
    call.ready(&response)
}

fn check(call: &Call, image: &MetadataImage, topic: &str) -> Result<(), ApiError> {
    check_topic_name(topic)?;
    call.authorise(Operation::Read, Resource::Topic(topic))?;
    image.topic_by_name(topic).map(drop).ok_or_else(|| ErrorCode::UnknownTopicOrPartition.into())
}

/// Reads the producers of a partition that this broker leads. `is_held` tells that it may have been replaced unnoticed.
fn producers(placement: Placement, is_held: bool) -> Result<Vec<ProducerState>, PartitionError> {
    let partition = match placement {
        Placement::Local(_) if is_held => return Err(ErrorCode::NotLeaderOrFollower.into()),
        Placement::Local(partition) => partition,
        Placement::Elsewhere(_) => return Err(ErrorCode::NotLeaderOrFollower.into()),
        Placement::Unknown => return Err(ErrorCode::UnknownTopicOrPartition.into()),
    };
    partition.refuse_if_cut_off()?;
    partition.check_leadership(LeaderEpoch::NONE)?;
    let producers = partition.log()?.active_producers()?.into_iter().map(|producer| {
        ProducerState::default()
            .with_producer_id(ProducerId(producer.producer_id.get()))
            .with_producer_epoch(i32::from(producer.producer_epoch.get()))
            .with_last_sequence(producer.last_sequence)
            .with_last_timestamp(producer.last_timestamp)
            .with_coordinator_epoch(producer.coordinator_epoch)
            .with_current_txn_start_offset(producer.current_transaction_first_offset.get())
    });
    Ok(producers.collect())
}

fn answer(index: i32, producers: Result<Vec<ProducerState>, PartitionError>) -> PartitionResponse {
    match producers {
        Ok(producers) => PartitionResponse::default().with_partition_index(index).with_active_producers(producers),
        Err(error) => failed(index, error.code, error.message),
    }
}

fn failed(index: i32, code: ErrorCode, message: Option<String>) -> PartitionResponse {
    PartitionResponse::default()
        .with_partition_index(index)
        .with_error_code(code.code())
        .with_error_message(message.map(StrBytes::from_string))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::partition::presence::Presence;
    use crate::partition::tests::world::{World, batch};

    #[test]
    fn a_leader_that_may_have_been_replaced_describes_no_producers() {
        let world = World::new();
        world.append(1, batch(1, Some(0)), true).unwrap();
        let described = |is_held| {
            let found = producers(Placement::Local(world.partition(1)), is_held);
            found.map(|producers| producers.len()).map_err(|error| error.code)
        };
        assert_eq!(described(false), Ok(1));
        assert_eq!(described(true), Err(ErrorCode::NotLeaderOrFollower));
        // Neither the controller nor a follower has been heard for an hour.
        world.broker(1).table.local().set_presence(Arc::new(Presence::unheard(-3_600_000)));
        assert_eq!(described(false), Err(ErrorCode::NotLeaderOrFollower));
    }
}
