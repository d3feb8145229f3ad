//! Computes the lag of groups from committed offsets and from what leaders have told about their partitions.

use std::sync::Arc;

use ahash::AHashMap;
use weir_controller::image::Topic;
use weir_coordinator::group::GroupId;
use weir_protocol::ids::{BrokerId, Offset, PartitionIndex};

use crate::partition::PartitionKey;

/// The committed offsets of a group in a topic.
#[derive(Debug)]
pub(super) struct Committed {
    pub(super) group: GroupId,
    pub(super) topic: Arc<Topic>,
    pub(super) offsets: Vec<(PartitionIndex, Offset)>,
}

impl Committed {
    fn positions(&self) -> impl Iterator<Item = (PartitionKey, Offset)> {
        self.offsets.iter().map(|(partition, offset)| ((self.topic.id, *partition), *offset))
    }
}

/// The lag of a group in a topic.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct GroupLag {
    pub(crate) group: GroupId,
    pub(crate) topic: Arc<str>,
    /// Number of records that the group has not committed, over all partitions.
    pub(crate) records: u64,
    /// Age of the oldest of them, in milliseconds; `None` if no leader has told it.
    pub(crate) age_ms: Option<u64>,
}

/// A question to the leader of a partition: where does it end, and when was the record at `committed` written? The second
/// part is left out if `committed` is `NONE`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Question {
    pub(super) leader: BrokerId,
    pub(super) partition: PartitionKey,
    pub(super) committed: Offset,
}

/// The answer to a question, as far as the leader has one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Answer {
    pub(super) end: Option<Offset>,
    pub(super) time_ms: Option<i64>,
}

/// Everything that leaders have told and that is still of use. If a leader does not answer, its last answer counts.
#[derive(Debug, Default)]
pub(super) struct Known {
    ends: AHashMap<PartitionKey, Offset>,
    /// The times of the records at committed offsets. A record never changes, so each is asked for once.
    times_ms: AHashMap<(PartitionKey, Offset), i64>,
}

impl Known {
    /// The part that concerns these offsets.
    pub(super) fn about(&self, committed: &[Committed]) -> Self {
        let mut known = Self::default();
        for (partition, offset) in committed.iter().flat_map(Committed::positions) {
            if let Some(end) = self.ends.get(&partition) {
                known.ends.insert(partition, *end);
            }
            if let Some(time_ms) = self.times_ms.get(&(partition, offset)) {
                known.times_ms.insert((partition, offset), *time_ms);
            }
        }
        known
    }

    /// Every question that these offsets need, once, ordered by leader and topic.
    pub(super) fn questions(&self, committed: &[Committed]) -> Vec<Question> {
        let of_group = |committed: &Committed| {
            let question = |(partition, offset): (PartitionKey, Offset)| {
                let leader = committed.topic.partition(partition.1)?.leader;
                let is_known = self.times_ms.contains_key(&(partition, offset));
                Some(Question { leader, partition, committed: if is_known { Offset::NONE } else { offset } })
            };
            committed.positions().filter_map(question).collect::<Vec<_>>()
        };
        let mut questions: Vec<_> = committed.iter().flat_map(of_group).collect();
        questions.sort_unstable();
        questions.dedup();
        questions
    }

    pub(super) fn learn(&mut self, question: Question, answer: Answer) {
        if let Some(end) = answer.end {
            self.ends.insert(question.partition, end);
        }
        if let Some(time_ms) = answer.time_ms {
            self.times_ms.insert((question.partition, question.committed), time_ms);
        }
    }

    /// The lag of a group in a topic, over the partitions whose end is known; `None` if there are none.
    pub(super) fn lag(&self, committed: &Committed, now_ms: i64) -> Option<GroupLag> {
        let behind = |(partition, offset)| {
            let end = self.ends.get(&partition)?;
            Some((partition, offset, u64::try_from(*end - offset).unwrap_or(0)))
        };
        let mut positions = committed.positions().filter_map(behind).peekable();
        positions.peek()?;
        let (mut records, mut oldest_ms) = (0, None);
        for (partition, offset, behind) in positions.filter(|(_, _, behind)| *behind > 0) {
            records += behind;
            let time_ms = self.times_ms.get(&(partition, offset)).copied();
            oldest_ms = [oldest_ms, time_ms].into_iter().flatten().min();
        }
        let age_ms = match oldest_ms {
            _ if records == 0 => Some(0),
            // The producer's clock may be ahead.
            time_ms => time_ms.map(|time_ms| u64::try_from(now_ms.saturating_sub(time_ms)).unwrap_or(0)),
        };
        Some(GroupLag { group: committed.group.clone(), topic: committed.topic.name.clone(), records, age_ms })
    }
}

#[cfg(test)]
mod tests {
    use weir_controller::image::MetadataImage;
    use weir_controller::record::TopicRecord;

    use super::*;
    use crate::partition::tests::world::{TOPIC, partition_record};

    const NOW_MS: i64 = 100_000;

    /// A topic whose partition is led by broker 1.
    fn image() -> MetadataImage {
        let mut image = MetadataImage::default();
        image.apply(&TopicRecord { name: "orders".into(), topic_id: TOPIC }.into()).unwrap();
        for index in 0..2 {
            let mut partition = partition_record(TOPIC, &[1 + index, 3]);
            partition.partition = PartitionIndex(index);
            image.apply(&partition.into()).unwrap();
        }
        image
    }

    fn committed(offsets: &[i64]) -> Committed {
        let offsets = offsets.iter().enumerate().map(|(index, offset)| (PartitionIndex(index as i32), Offset(*offset)));
        Committed { group: "g".into(), topic: image().topic(TOPIC).unwrap().clone(), offsets: offsets.collect() }
    }

    fn question(partition: i32, committed: i64) -> Question {
        let leader = BrokerId(1 + partition);
        Question { leader, partition: (TOPIC, PartitionIndex(partition)), committed: Offset(committed) }
    }

    fn answer(end: i64, time_ms: Option<i64>) -> Answer {
        Answer { end: Some(Offset(end)), time_ms }
    }

    fn lag(known: &Known, offsets: &[i64]) -> Option<(u64, Option<u64>)> {
        known.lag(&committed(offsets), NOW_MS).map(|lag| (lag.records, lag.age_ms))
    }

    #[test]
    fn the_lag_is_the_sum_over_the_partitions_and_as_old_as_the_oldest_record() {
        let mut known = Known::default();
        assert_eq!(lag(&known, &[3, 5]), None, "no leader has answered");
        known.learn(question(0, 3), answer(10, Some(90_000)));
        assert_eq!(lag(&known, &[3, 5]), Some((7, Some(10_000))));
        known.learn(question(1, 5), answer(6, Some(40_000)));
        assert_eq!(lag(&known, &[3, 5]), Some((8, Some(60_000))));
        assert_eq!(lag(&known, &[10, 7]), Some((0, Some(0))), "nothing is left to read");
        assert_eq!(lag(&known, &[4, 6]), Some((6, None)), "the time of that record is not known");
    }

    #[test]
    fn each_question_is_asked_once_and_never_again_for_the_time_of_a_known_record() {
        let groups = [committed(&[3, 5]), committed(&[3, 6])];
        let mut known = Known::default();
        assert_eq!(known.questions(&groups), [question(0, 3), question(1, 5), question(1, 6)]);
        known.learn(question(0, 3), answer(10, Some(1)));
        assert_eq!(known.questions(&groups), [question(0, -1), question(1, 5), question(1, 6)]);
        let known = known.about(&groups[..1]);
        assert_eq!(lag(&known, &[3, 5]), Some((7, Some(99_999))), "the last answer counts until there is another");
        assert_eq!(lag(&known.about(&[]), &[3, 5]), None, "what no group needs is forgotten");
    }
}
