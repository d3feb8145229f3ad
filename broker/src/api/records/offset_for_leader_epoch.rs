//! OffsetForLeaderEpoch (23): the end offset of a leader epoch in the leader's log (KIP-101, KIP-320).

use std::sync::Arc;

use tokio::time::Instant;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, PartitionIndex};
use weir_protocol::messages::offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderTopicResult};
use weir_protocol::messages::{OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse};
use weir_storage::log::EpochEnd;

use super::by_partition;
use crate::api::call::Call;
use crate::durability::tiering::{LookUp, WholeLog};
use crate::net::Dispatch;
use crate::partition::{Partition, Placement};
use crate::security::{Operation, Resource};

pub(in crate::api) fn handle(call: Call, request: OffsetForLeaderEpochRequest) -> Dispatch {
    let image = call.image();
    let is_follower = request.replica_id.0 >= 0;
    // Followers ask, and consumers that check whether the log was truncated (KIP-320).
    let is_broker = call.may(Operation::ClusterAction, Resource::Cluster);
    let (mut response, mut searches) = (OffsetForLeaderEpochResponse::default(), Vec::new());
    for topic in request.topics {
        let authorised =
            if is_broker { Ok(()) } else { call.authorise(Operation::Describe, Resource::Topic(&topic.topic)) };
        let partitions = topic.partitions.iter().enumerate().map(|(at, asked)| {
            let believed = LeaderEpoch(asked.current_leader_epoch);
            let epoch = LeaderEpoch(asked.leader_epoch);
            let found = match call.node.partitions.find(&image, &topic.topic, PartitionIndex(asked.partition)) {
                _ if let Err(code) = authorised => Err(code),
                Placement::Local(partition) => {
                    let log = WholeLog::new(&partition, call.node.durability.tiering());
                    match log.end_of_epoch_now(believed, epoch, is_follower) {
                        Ok(LookUp::Done(end)) if is_follower => Ok(end),
                        Ok(LookUp::Done(end)) => Ok(partition.end_of_dropped_epoch(epoch, end)),
                        Ok(LookUp::NeedsBucket) => {
                            searches.push(Search { partition, believed, epoch, place: (response.topics.len(), at) });
                            Err(ErrorCode::OffsetNotAvailable)
                        }
                        Err(error) => Err(error.code),
                    }
                }
                Placement::Elsewhere(_) => Err(ErrorCode::NotLeaderOrFollower),
                Placement::Unknown => Err(ErrorCode::UnknownTopicOrPartition),
            };
            answer(asked.partition, found)
        });
        let partitions = partitions.collect();
        response.topics.push(OffsetForLeaderTopicResult::default().with_partitions(partitions).with_topic(topic.topic));
    }
    if searches.is_empty() {
        return call.ready(&response);
    }
    // All searches together wait no longer than one would.
    let began = Instant::now();
    call.later(async move |call| {
        let run = async |search: &Search| search.run(&call, began).await;
        let found = by_partition::join(&mut searches, |it| it.partition.key(), run).await;
        for (Search { place: (topic, at), .. }, found) in searches.into_iter().zip(found) {
            let partition = &mut response.topics[topic].partitions[at];
            *partition = answer(partition.partition, found);
        }
        response
    })
}

/// A look-up that needs the bucket.
struct Search {
    partition: Arc<Partition>,
    believed: LeaderEpoch,
    epoch: LeaderEpoch,
    /// Topic and partition index of its answer in the response.
    place: (usize, usize),
}

impl Search {
    async fn run(&self, call: &Call, began: Instant) -> Result<EpochEnd, ErrorCode> {
        let log = WholeLog::new(&self.partition, call.node.durability.tiering());
        let found = log.end_of_epoch(self.believed, self.epoch, began).await.map_err(|error| error.code)?;
        Ok(self.partition.end_of_dropped_epoch(self.epoch, found))
    }
}

fn answer(index: i32, end: Result<EpochEnd, ErrorCode>) -> EpochEndOffset {
    let answer = EpochEndOffset::default().with_partition(index);
    match end {
        Ok((epoch, end)) => answer.with_leader_epoch(epoch.get()).with_end_offset(end.get()),
        Err(code) => answer.with_error_code(code.code()).with_leader_epoch(-1).with_end_offset(-1),
    }
}
