//! The new start of an exactly-once target in the same topic, and of any target in a topic that was restored from the former one.
//! It never lies before a record that the target has.
//!
//! A partition that was cut has other records at the same offsets. It may go back to the cut, as a consumer does (KIP-320).

use std::collections::BTreeMap;

use weir_admin::failure::reason;
use weir_client::{Client, Isolation, OffsetSpec};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use weir_protocol::messages::{OffsetForLeaderEpochRequest, StrBytes, TopicName};
use weir_protocol::ordered::Ordered;

use crate::job::Definition;
use crate::position::{Position, Positions};
use crate::settings::Start;

/// Moves the start of `new` behind the `delivered` records that the log still has. Returns a note if that has changed it.
pub(super) async fn fit(
    client: &Client,
    old: &Definition,
    mut delivered: Positions,
    new: &mut Definition,
) -> Result<Option<String>, String> {
    let has_stopped = old.stop.is_some() || old.topic_id != new.topic_id;
    if !old.is_paused && !has_stopped {
        let name = &old.name;
        return Err(format!("a running delivery could pass the new start: run `weir delivery pause {name}` first"));
    }
    let remaining = remaining(client, new, &delivered).await;
    let remaining = remaining.map_err(|cause| format!("the topic's logs cannot be checked ({cause}): try again"))?;
    let overlap = remaining.iter().find(|(partition, end)| new.start_of(**partition).offset < end.offset);
    if let Some((&partition, end)) = overlap.filter(|_| !has_stopped) {
        let offsets = format!("offsets {} to {}", new.start_of(partition).offset, end.offset - 1);
        return Err(format!(
            "--from goes back over {offsets} of partition {partition}, and could write them twice: create another delivery"
        ));
    }
    new.start = new.start_after(&remaining);
    delivered.retain(|partition, position| *partition >= 0 && remaining.get(partition) != Some(position));
    new.cut = delivered.into_keys().into_set();
    Ok(overlap.map(|_| "The delivery skips the records that it has delivered before.".to_owned()))
}

/// Keeps a start at the beginning from passing undelivered records that the log has lost. The source then finds the gap, and
/// counts it. Returns a note on the offsets between the `delivered` ones and the log's start, or a start by time.
pub(super) fn keep_gap(old: &Definition, delivered: &Positions, from: Start, new: &mut Definition) -> Option<String> {
    let mut gap = 0;
    for (&partition, start) in &mut new.start {
        let end = delivered.get(&partition).copied().unwrap_or(old.start_of(partition)).offset;
        gap += (start.offset - end).max(0);
        if from == Start::Beginning && end < start.offset {
            *start = Position { offset: end, epoch: None };
        }
    }
    let cause = match from {
        Start::Beginning => "the topic no longer has them, and they count as skipped",
        Start::At(_) => "--from leaves them out, or the topic no longer has them",
        Start::End => return None,
    };
    (gap > 0).then(|| format!("The target will lack up to {gap} offsets after its present end: {cause}."))
}

/// The ends of the `delivered` records that the logs still have. A restore can take whole partitions away.
async fn remaining(client: &Client, new: &Definition, delivered: &Positions) -> Result<Positions, String> {
    let wanted: Vec<_> =
        new.start.keys().map(|&it| (TopicPartition::new(&*new.topic, it), OffsetSpec::Latest)).collect();
    let ends = client.list_offsets(&wanted, Isolation::ReadUncommitted).await.map_err(|error| reason(&error))?;
    let (mut remaining, mut by_leader) = (Positions::new(), BTreeMap::<_, Vec<_>>::new());
    for (partition, end) in ends {
        let index = partition.partition.get();
        let Some(&Position { offset, epoch }) = delivered.get(&index) else { continue };
        remaining.insert(index, Position { offset: end.offset.map_or(offset, |end| end.min(offset)), epoch });
        if let Some(epoch) = epoch {
            let (leader, known) = client.leader(&partition).await.map_err(|error| reason(&error))?;
            let asked = OffsetForLeaderPartition::default().with_partition(index).with_leader_epoch(epoch);
            by_leader.entry(leader).or_default().push(asked.with_current_leader_epoch(known.leader_epoch.get()));
        }
    }
    for (leader, partitions) in by_leader {
        let name = TopicName(StrBytes::from_string(new.topic.clone()));
        let topic = OffsetForLeaderTopic::default().with_topic(name).with_partitions(partitions);
        let request = OffsetForLeaderEpochRequest::default().with_replica_id((-1).into()).with_topics(vec![topic]);
        let response = client.ask_broker(leader, &request).await.map_err(|error| reason(&error))?;
        for end in response.topics.iter().flat_map(|topic| &topic.partitions) {
            let Some(Position { offset, epoch }) = delivered.get(&end.partition) else { continue };
            let offset = match ErrorCode::from_code(end.error_code) {
                ErrorCode::None if end.end_offset >= 0 => end.end_offset.min(*offset),
                ErrorCode::None => return Err(ErrorCode::UnknownLeaderEpoch.to_string()),
                code => return Err(code.to_string()),
            };
            remaining.insert(end.partition, Position { offset, epoch: epoch.filter(|it| *it == end.leader_epoch) });
        }
    }
    Ok(remaining)
}
