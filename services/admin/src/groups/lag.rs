//! The lag of groups in each partition, in records and in time, from APIs that Apache Kafka has too.
//!
//! The lag in time is the age of the first record that is not consumed, which is read for it. It is 0 at the end of a
//! partition, and unknown if that record has no timestamp or may not be read.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use futures_util::future::join_all;
use serde::Serialize;
use weir_client::{Admin, ClientError, GroupDescription, Isolation, OffsetSpec};
use weir_private::groups::SHARE;
use weir_protocol::clock;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use super::markers::{Place, before_markers};
use super::positions::Positions;
use crate::failure::Failed;

/// The positions of some groups, and the answers of the leaders about them.
#[derive(Debug, Default)]
pub struct Lags {
    /// By group.
    pub positions: BTreeMap<String, Positions>,
    /// The end of each partition that has a leader.
    pub ends: HashMap<TopicPartition, i64>,
    /// The committed offsets that only transaction markers follow. No consumer gets those, and many never commit past them.
    pub before_markers: BTreeSet<Place>,
    /// The age of the record at each position that is not at the end.
    pub ages_ms: HashMap<Place, i64>,
    /// The first question that the leaders have not answered. The other answers are valid.
    pub failure: Option<Failed>,
}

/// The lag of one group.
#[derive(Debug)]
pub struct GroupLag {
    /// The partitions that a member reads or that have a committed offset.
    pub partitions: Vec<PartitionPosition>,
}

/// The position of a group in one partition.
#[derive(Debug, Serialize)]
pub struct PartitionPosition {
    /// The topic's name.
    pub topic: String,
    /// The partition's index.
    pub partition: i32,
    /// In a share group, the first unfinished record.
    pub committed_offset: Option<i64>,
    /// Null if the partition is deleted, or has no leader.
    pub end_offset: Option<i64>,
    /// Records from the committed offset to the end; in a share group, the unfinished ones among them.
    pub lag: Option<i64>,
    /// Age of the first record that is not consumed; 0 at the end, null if it is not known.
    pub lag_ms: Option<i64>,
    /// The member that reads it. Null in a share group.
    pub member_id: Option<String>,
    /// The members that read it. Only in a share group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub member_ids: Option<Vec<String>>,
}

impl Lags {
    /// Asks each leader once about all partitions that have a position or are `assigned`.
    pub async fn ask(admin: &Admin, positions: BTreeMap<String, Positions>, assigned: &[&TopicPartition]) -> Self {
        let partitions = positions.values().flat_map(|it| it.offsets.keys()).chain(assigned.iter().copied());
        let ends = match ends(admin, &partitions.into_set()).await {
            Ok(ends) => ends,
            Err(failed) => return Self { positions, failure: Some(failed), ..Self::default() },
        };
        let committing = positions.values().filter(|it| !it.is_share());
        let before_markers = before_markers(admin.client(), behind(committing, &ends)).await;
        Self { positions, ends, before_markers, ..Self::default() }
    }

    /// Adds the lags in time, at the cost of a fetch for each position that is not at the end.
    pub async fn with_times(mut self, admin: &Admin) -> Self {
        let places = behind(self.positions.values(), &self.ends);
        let ages = join_all(places.iter().map(|(partition, offset)| record_age_ms(admin, partition, *offset))).await;
        for (place, age_ms) in places.into_iter().zip(ages) {
            match age_ms {
                Ok(age_ms) => self.ages_ms.extend(age_ms.map(|age_ms| (place, age_ms))),
                Err(error) => {
                    self.failure.get_or_insert(Failed::new("read the times of the next records", error));
                }
            }
        }
        self
    }

    /// The lag of the group `name`. Without its description, no partition has a member.
    pub fn of(&self, name: &str, description: Option<&GroupDescription>) -> GroupLag {
        let no_positions = Positions::default();
        let positions = self.positions.get(name).unwrap_or(&no_positions);
        let is_share = description.is_some_and(|it| it.group_type == SHARE);
        let mut readers = positions.offsets.keys().map(|partition| (partition, Vec::new())).into_map();
        for member in description.iter().flat_map(|it| &it.members) {
            member.partitions.iter().for_each(|it| readers.entry(it).or_default().push(member.id.clone()));
        }
        let position = |(partition, ids): (&TopicPartition, Vec<String>)| {
            let committed_offset = positions.offsets.get(partition).copied();
            let place = committed_offset.map(|offset| (partition.clone(), offset));
            let is_done = !positions.is_share() && place.as_ref().is_some_and(|it| self.before_markers.contains(it));
            let lag = if is_done { Some(0) } else { positions.lag(partition, &self.ends) };
            PartitionPosition {
                topic: partition.topic.to_string(),
                partition: partition.partition.get(),
                committed_offset,
                end_offset: self.ends.get(partition).copied(),
                lag,
                lag_ms: if lag == Some(0) { Some(0) } else { place.and_then(|it| self.ages_ms.get(&it).copied()) },
                member_id: if is_share { None } else { ids.last().cloned() },
                member_ids: is_share.then_some(ids),
            }
        };
        GroupLag { partitions: readers.into_iter().map(position).collect() }
    }
}

impl GroupLag {
    /// The sum over the partitions with a committed offset and a known lag, if there are any.
    pub fn total(&self) -> Option<i64> {
        let committed = self.partitions.iter().filter(|it| it.committed_offset.is_some());
        committed.filter_map(|it| it.lag).reduce(i64::saturating_add)
    }

    /// Whether the total leaves out a partition that was written to.
    pub fn is_lower_bound(&self) -> bool {
        self.partitions.iter().any(|it| it.lag.is_none() && it.end_offset > Some(0))
    }
}

/// The partitions that the members of a group read.
pub fn assigned(group: &GroupDescription) -> impl Iterator<Item = &TopicPartition> {
    group.members.iter().flat_map(|member| &member.partitions)
}

/// The end of each partition, except for those that are deleted or have no leader to ask.
pub async fn ends(
    admin: &Admin,
    partitions: &BTreeSet<&TopicPartition>,
) -> Result<HashMap<TopicPartition, i64>, Failed> {
    let failed = |error| Failed::new("get the end offsets of the partitions", error);
    let topics = Vec::from_iter(partitions.iter().map(|partition| &*partition.topic).into_set());
    let metadata = admin.client().refresh(Some(&topics), false).await.map_err(failed)?;
    let is_led =
        |it: &TopicPartition| metadata.partition(&it.topic, it.partition).is_some_and(|it| it.leader.is_some());
    let led = partitions.iter().filter(|partition| is_led(partition));
    let wanted: Vec<_> = led.map(|partition| (TopicPartition::clone(partition), OffsetSpec::Latest)).collect();
    let listed = admin.client().list_offsets(&wanted, Isolation::ReadUncommitted).await.map_err(failed)?;
    Ok(listed.into_iter().filter_map(|(partition, listed)| Some((partition, listed.offset?))).collect())
}

/// The age of the first record at or after `offset`; `None` if it has no timestamp, or only transaction markers follow.
pub async fn record_age_ms(admin: &Admin, partition: &TopicPartition, offset: i64) -> Result<Option<i64>, ClientError> {
    match admin.client().record_time(partition, offset).await {
        // A user who may describe a topic may not always read it.
        Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => Ok(None),
        time_ms => Ok(time_ms?.map(age_ms)),
    }
}

/// The age of a timestamp. It is 0 if the producer's clock is ahead.
pub fn age_ms(time_ms: i64) -> i64 {
    clock::now_ms().saturating_sub(time_ms).max(0)
}

/// The positions that are not at the end of their partitions.
fn behind<'a>(groups: impl Iterator<Item = &'a Positions>, ends: &HashMap<TopicPartition, i64>) -> BTreeSet<Place> {
    let places = groups.flat_map(|group| group.offsets.clone());
    places.filter(|(partition, offset)| ends.get(partition) > Some(offset)).into_set()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lag_is_counted_where_the_end_is_known() {
        let partition = |index| TopicPartition::new("t", index);
        let lag = |offsets: &[(i32, i64)]| {
            let committed = offsets.iter().map(|(index, offset)| (partition(*index), *offset)).into_map();
            let lags = Lags {
                positions: [("g".to_owned(), committed.into())].into(),
                ends: [(partition(0), 10), (partition(1), 3)].into(),
                before_markers: [(partition(0), 9)].into(),
                ..Lags::default()
            };
            let lag = lags.of("g", None);
            (lag.total(), lag.is_lower_bound())
        };
        assert_eq!(lag(&[(0, 4), (1, 5), (2, 0)]), (Some(6), true), "partition 1 was created anew, 2 is deleted");
        assert_eq!(lag(&[(0, 9), (1, 1)]), (Some(2), false), "only a marker is left in partition 0");
        assert_eq!([lag(&[]), lag(&[(2, 0)])], [(None, false); 2]);
    }
}
