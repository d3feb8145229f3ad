//! `weir partition move --throttle`, and the removal of throttles that an interrupted command has left (KIP-73).

use std::collections::BTreeMap;
use std::time::Duration;

use weir_admin::moves::throttle;
use weir_client::{Admin, TopicMetadata};
use weir_controller::balance::PlannedMove;
use weir_protocol::ids::{BrokerId, TopicPartition};

use super::changes::NewReplicas;
use super::tell;
use crate::admin::moving::{MoveOptions, Mover};
use crate::admin::survey::partition_sizes;
use crate::admin::topic_lookup::{self, LookupError};
use crate::error::{CommandError, Failure};
use crate::output::{self, Format};

/// Most requests for the outcome of the moves. The broker that is asked may not have heard of it yet.
const ATTEMPTS: u32 = 20;
const PAUSE: Duration = Duration::from_millis(100);

/// A move that ended with other replicas than those that were asked for.
#[derive(Debug, thiserror::Error)]
#[error("{partition} was not moved: another client cancelled the move")]
struct CalledOff {
    partition: TopicPartition,
}

impl Failure for CalledOff {}

/// Starts all moves at once, and returns when the last has ended and the throttle is removed. Returns the partitions
/// that have moved, and an error for each other one.
pub(super) async fn carry_out(
    admin: &Admin,
    moves: Vec<NewReplicas>,
    bytes_per_s: u64,
) -> Result<(Vec<String>, Vec<CommandError>), CommandError> {
    let sizes = partition_sizes(admin).await?;
    let mut topics = BTreeMap::new();
    let mut planned = Vec::new();
    for NewReplicas { partition, replicas } in moves {
        if !topics.contains_key(&*partition.topic) {
            topics.insert(partition.topic.to_string(), topic_lookup::find(admin, &partition.topic).await?);
        }
        let found =
            topics.get(&*partition.topic).and_then(|topic: &TopicMetadata| topic.partitions.get(&partition.partition));
        let Some(found) = found else {
            let partitions = topics.get(&*partition.topic).map_or(0, |topic| topic.partitions.len());
            let (topic, partition) = (partition.topic.to_string(), partition.partition.get());
            return Err(LookupError::UnknownPartition { topic, partition, partitions }.into());
        };
        let replica_bytes = sizes.of(&partition);
        planned.push(PlannedMove { partition, from: found.replicas.clone(), to: replicas, replica_bytes });
    }
    let options = MoveOptions { at_a_time: u16::MAX, throttle: Some(bytes_per_s) };
    Mover::new(admin, options).carry_out(planned.clone()).await?;
    outcome(admin, &planned).await
}

/// Returns the partitions that have the planned replicas, and an error for each other one.
async fn outcome(admin: &Admin, planned: &[PlannedMove]) -> Result<(Vec<String>, Vec<CommandError>), CommandError> {
    let mut attempt = 1;
    loop {
        let topics = admin.list_topics().await.map_err(|error| CommandError::client("list the topics", error))?;
        let is_there = |it: &&PlannedMove| {
            let replicas =
                |topic: &TopicMetadata| topic.partitions.get(&it.partition.partition)?.replicas.clone().into();
            topics
                .get(&*it.partition.topic)
                .and_then(replicas)
                .is_some_and(|found| sorted(found) == sorted(it.to.clone()))
        };
        let (moved, elsewhere): (Vec<_>, Vec<_>) = planned.iter().partition(is_there);
        if elsewhere.is_empty() || attempt == ATTEMPTS {
            let called_off = |it: &PlannedMove| CalledOff { partition: it.partition.clone() }.into();
            let moved = moved.iter().map(|it| it.partition.to_string()).collect();
            return Ok((moved, elsewhere.into_iter().map(called_off).collect()));
        }
        attempt += 1;
        tokio::time::sleep(PAUSE).await;
    }
}

fn sorted(mut ids: Vec<BrokerId>) -> Vec<BrokerId> {
    ids.sort_unstable();
    ids
}

/// Removes every throttle.
pub(super) async fn clear(admin: &Admin, format: Format) -> Result<(), CommandError> {
    let left = throttle::find_set(admin).await?;
    CommandError::all_of(throttle::remove(admin, &left).await)?;
    let freed: Vec<String> = left.resources().map(|it| it.to_string()).collect();
    tell(&freed, Vec::new(), format, "is not throttled any more")
}

/// Removes the throttles once no moves are left, as Kafka's tool does after it has called moves off.
pub(super) async fn clear_if_nothing_moves(admin: &Admin, ended: &[TopicPartition]) -> Result<(), CommandError> {
    let left = throttle::find_unused(admin, ended).await?;
    if !left.is_empty() {
        CommandError::all_of(throttle::remove(admin, &left).await)?;
        output::remark("nothing moves any more, and the throttle was removed");
    }
    Ok(())
}
