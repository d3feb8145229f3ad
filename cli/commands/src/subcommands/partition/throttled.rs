//! `weir partition move --throttle`, and the removal of throttles that an interrupted command has left (KIP-73).

use std::collections::BTreeMap;

use weir_admin::moves::execution::missed;
use weir_admin::moves::survey::partition_sizes;
use weir_admin::moves::{Copies, throttle};
use weir_client::Admin;
use weir_controller::balance::PlannedMove;
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use super::changes::NewReplicas;
use super::tell;
use crate::admin::moving::{CalledOff, MoveOptions, Mover};
use crate::admin::topic_lookup::{self, LookupError};
use crate::error::CommandError;
use crate::output::{self, Format};

/// Starts all moves at once, and returns when the last has ended and the throttle is removed. Returns the partitions
/// that have moved, and an error for each other one.
pub(super) async fn carry_out(
    admin: &Admin,
    moves: Vec<NewReplicas>,
    bytes_per_s: u64,
) -> Result<(Vec<String>, Vec<CommandError>), CommandError> {
    let sizes = partition_sizes(admin).await?;
    let mut topics = BTreeMap::new();
    for NewReplicas { partition, .. } in &moves {
        if !topics.contains_key(&*partition.topic) {
            topics.insert(partition.topic.to_string(), topic_lookup::find(admin, &partition.topic).await?);
        }
    }
    // A copy that an earlier move has begun needs the throttle too.
    let copies = Copies::of(admin, &Vec::from_iter(topics.values())).await;
    let mut planned = Vec::new();
    for NewReplicas { partition, replicas } in moves {
        let found = topics.get(&*partition.topic).and_then(|topic| topic.partitions.get(&partition.partition));
        let Some(found) = found else {
            let partitions = topics.get(&*partition.topic).map_or(0, |topic| topic.partitions.len());
            let (topic, partition) = (partition.topic.to_string(), partition.partition.get());
            return Err(LookupError::UnknownPartition { topic, partition, partitions }.into());
        };
        let replica_bytes = sizes.of(&partition);
        planned.push(PlannedMove { from: copies.originals(&partition, found), partition, to: replicas, replica_bytes });
    }
    let options = MoveOptions { at_a_time: u16::MAX, throttle: Some(bytes_per_s) };
    Mover::new(admin, options).place(&planned).await?;
    let missed = missed(admin, &planned, |it, found| it.to.iter().into_set() == found.iter().into_set()).await?;
    let moved =
        planned.iter().filter(|it| !missed.contains(&it.partition)).map(|it| it.partition.to_string()).collect();
    Ok((moved, missed.into_iter().map(|partition| CalledOff { partition }.into()).collect()))
}

/// Removes every throttle.
pub(super) async fn clear(admin: &Admin, format: Format) -> Result<(), CommandError> {
    let left = throttle::find_set(admin).await?;
    warn_of_gaps(&left);
    CommandError::all_of(throttle::remove(admin, &left.throttle).await)?;
    let freed: Vec<String> = left.throttle.resources().map(|it| it.to_string()).collect();
    tell(&freed, Vec::new(), format, "is not throttled any more")
}

/// Removes the throttles of moves once none are left, as Kafka's tool does after it has called moves off.
pub(super) async fn clear_if_nothing_moves(admin: &Admin, ended: &[TopicPartition]) -> Result<(), CommandError> {
    if let Some(removed) = throttle::remove_unused(admin, ended).await? {
        output::remark("nothing moves any more, and the throttle was removed");
        warn_of_gaps(&removed);
    }
    Ok(())
}

fn warn_of_gaps(found: &throttle::Found) {
    for gap in found.gaps() {
        output::remark(&format!("warning: {gap}: run `weir partition unthrottle` when it is back"));
    }
}
