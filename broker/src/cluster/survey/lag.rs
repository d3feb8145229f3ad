//! Computes the lag of groups from their progress and from what leaders have told about their partitions.
//!
//! A committed offset counts as the progress of a share group that has finished every record before it. A consumer commits
//! the offset behind its last record, where a transaction's marker may lie: a partition with nothing but markers left has no lag.

use std::collections::BTreeSet;
use std::sync::Arc;

use ahash::{AHashMap, AHashSet};
use weir_config::in_metadata::is_repartition;
use weir_controller::image::{MetadataImage, Topic};
use weir_coordinator::group::GroupId;
use weir_coordinator::share::Progress;
use weir_private::groups::{Missed, PartitionLag};
use weir_private::next_record::NextRecord;
use weir_private::share::Backlog;
use weir_protocol::ids::{BrokerId, Offset, PartitionIndex};

use crate::partition::{Isolation, PartitionKey};

/// The time after which a record's time is requested again: retention or compaction may have removed the record.
const MAX_TIME_AGE_MS: u64 = 60_000;

/// The progress of a group in a topic.
#[derive(Debug)]
pub(super) struct Committed {
    pub(super) group: GroupId,
    pub(super) topic: Arc<Topic>,
    pub(super) is_share_group: bool,
    pub(super) isolation: Isolation,
    pub(super) partitions: Vec<(PartitionIndex, Progress)>,
    /// The time of the last commit in each of them. A share group has none.
    pub(super) commit_times_ms: Vec<i64>,
}

impl Committed {
    fn positions(&self) -> impl Iterator<Item = (PartitionKey, Offset)> {
        self.partitions.iter().map(|(index, progress)| ((self.topic.id, *index), oldest_overdue(progress)))
    }

    fn backlog(&self) -> Backlog {
        let sum = |count: fn(&Progress) -> i64| self.partitions.iter().map(|(_, progress)| count(progress)).sum();
        Backlog {
            held: sum(|it| it.held),
            delayed: sum(|it| it.delayed),
            dying: sum(|it| it.dying),
            given_up: sum(|it| it.given_up),
            oldest_ms: None,
            missed: sum(|it| it.missed),
            unreadable_times: sum(|it| it.unreadable_times),
        }
    }
}

/// The record whose age is the lag in time. A delayed record is old on purpose, and may be the first unfinished one: beside
/// such records, the first one that the group has not looked at counts.
fn oldest_overdue(progress: &Progress) -> Offset {
    if progress.delayed > 0 { progress.end } else { progress.start }
}

/// The lag of a group in a topic.
#[derive(Clone, Debug, PartialEq)]
pub struct GroupLag {
    pub group: GroupId,
    pub topic: Arc<str>,
    /// Number of records that the group has not committed or finished, over all partitions.
    pub records: u64,
    /// Age of the oldest of them that is not delayed, in milliseconds; `None` if no leader has told it.
    pub age_ms: Option<u64>,
    /// The counts of a share group.
    pub backlog: Option<Backlog>,
    /// The lag in each partition, if the survey was asked for it.
    pub partitions: Vec<PartitionLag>,
}

/// A question to the leader of a partition: where does it start and end, and when was the record at `committed` written? The second
/// part is left out if `committed` is `NONE`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Question {
    pub(crate) leader: BrokerId,
    pub(crate) isolation: Isolation,
    pub(crate) partition: PartitionKey,
    pub(crate) committed: Offset,
}

/// The answer to a question, as far as the leader has one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Answer {
    pub(crate) start: Option<Offset>,
    pub(crate) end: Option<Offset>,
    pub(crate) next: NextRecord,
}

/// Everything that leaders have told and that is still of use. If a leader does not answer, its last answer counts.
#[derive(Debug, Default)]
pub(super) struct Known {
    ends: AHashMap<(PartitionKey, Isolation), Offset>,
    /// The ends that were told in this survey, and so after its offsets were read.
    fresh_ends: AHashSet<(PartitionKey, Isolation)>,
    /// The log starts that were told in this survey. An undo lowers a start, so no earlier one counts.
    starts: AHashMap<PartitionKey, Offset>,
    /// The times of the records at committed offsets.
    times_ms: AHashMap<(PartitionKey, Offset), i64>,
    /// The moment at which all of them were last requested, by the tracker's clock.
    times_asked_ms: u64,
    /// Whether this survey requests them again.
    doubts_times: bool,
    /// Committed offsets from which there are only markers, each with the end up to which that holds.
    markers_until: AHashMap<(PartitionKey, Offset), Offset>,
}

impl Known {
    /// The part that concerns these offsets.
    pub(super) fn about(&self, committed: &[Committed]) -> Self {
        let offsets: usize = committed.iter().map(|group| group.partitions.len()).sum();
        let ends = self.ends.len().min(offsets);
        let mut known = Self {
            ends: AHashMap::with_capacity(ends),
            fresh_ends: AHashSet::with_capacity(ends),
            times_ms: AHashMap::with_capacity(self.times_ms.len().min(offsets)),
            times_asked_ms: self.times_asked_ms,
            ..Self::default()
        };
        let positions =
            committed.iter().flat_map(|group| group.positions().map(|position| (position, group.isolation)));
        for ((partition, offset), isolation) in positions {
            if let Some(end) = self.ends.get(&(partition, isolation)) {
                known.ends.insert((partition, isolation), *end);
            }
            if let Some(time_ms) = self.times_ms.get(&(partition, offset)) {
                known.times_ms.insert((partition, offset), *time_ms);
            }
            if let Some(end) = self.markers_until.get(&(partition, offset)) {
                known.markers_until.insert((partition, offset), *end);
            }
        }
        known
    }

    /// Has the known times requested again if they are old, or if `is_forced`. They count until a leader answers.
    pub(super) fn doubt_times(&mut self, at_ms: u64, is_forced: bool) {
        self.doubts_times = is_forced || at_ms.saturating_sub(self.times_asked_ms) >= MAX_TIME_AGE_MS;
        if self.doubts_times {
            self.times_asked_ms = at_ms;
        }
    }

    /// Every question that these offsets need.
    pub(super) fn questions(&self, committed: &[Committed]) -> BTreeSet<Question> {
        let positions = committed.iter().flat_map(|group| group.positions().map(move |position| (group, position)));
        let questions = positions.filter_map(|(group, (partition, offset))| {
            let leader = group.topic.partition(partition.1)?.leader;
            let is_known = !self.doubts_times && self.times_ms.contains_key(&(partition, offset));
            let offset = if is_known { Offset::NONE } else { offset };
            Some(Question { leader, isolation: group.isolation, partition, committed: offset })
        });
        questions.collect()
    }

    pub(super) fn learn(&mut self, question: Question, answer: Answer) {
        if let Some(end) = answer.end {
            self.ends.insert((question.partition, question.isolation), end);
            self.fresh_ends.insert((question.partition, question.isolation));
            self.starts.extend(answer.start.map(|start| (question.partition, start)));
        }
        let position = (question.partition, question.committed);
        match answer.next {
            NextRecord::At(time_ms) => _ = self.times_ms.insert(position, time_ms),
            NextRecord::OnlyMarkers => self.markers_until.extend(answer.end.map(|end| (position, end))),
            NextRecord::Deleted => _ = self.times_ms.remove(&position),
            NextRecord::Unknown => {}
        }
    }

    /// A partition of the topic that has no leader in service, or whose leader has never told its end.
    pub(super) fn unanswered(&self, image: &MetadataImage, committed: &Committed) -> Option<i32> {
        // The only replica stays the leader after an orderly stop.
        let is_stopped = |id: BrokerId| image.broker(id).is_some_and(|broker| broker.fenced);
        if let Some((index, _)) = committed.topic.partitions().find(|(_, it)| !it.has_leader() || is_stopped(it.leader))
        {
            return Some(index.get());
        }
        committed.positions().find_map(|(partition, offset)| {
            // The leader of a partition that was never used has no log to ask.
            let is_missing = offset.get() > 0 && !self.ends.contains_key(&(partition, committed.isolation));
            is_missing.then_some(partition.1.get())
        })
    }

    /// A partition whose committed offset is beyond its end. An end from an earlier survey may predate the commit.
    pub(super) fn beyond_end(&self, committed: &Committed) -> Option<i32> {
        if committed.is_share_group {
            return None;
        }
        committed.positions().find_map(|(partition, offset)| {
            let key = (partition, committed.isolation);
            let end = *self.ends.get(&key)?;
            (offset > end && self.fresh_ends.contains(&key)).then_some(partition.1.get())
        })
    }

    /// The offsets that were deleted before the group had committed past them.
    pub(super) fn missed(&self, committed: &Committed) -> Option<Missed> {
        // Kafka Streams trims such a topic right after each commit, which a survey may not have seen.
        if committed.is_share_group || is_repartition(&committed.topic.name) {
            return None;
        }
        let of_partitions = committed.positions().filter_map(|(partition, offset)| {
            let start = self.starts.get(&partition)?.get();
            let unread = self.markers_until.get(&(partition, offset)).map_or(offset, |end| offset.max(*end));
            // A single offset may have been the marker behind the last record that the group has read.
            let offsets = u64::try_from(start - unread.get()).ok().filter(|offsets| *offsets > 1)?;
            Some(Missed { offsets, partition: partition.1.get(), committed: offset.get(), start })
        });
        of_partitions.reduce(|first, other| Missed { offsets: first.offsets + other.offsets, ..first })
    }

    /// The lag of a group in each partition of a topic.
    pub(super) fn by_partition(&self, committed: &Committed, now_ms: i64) -> impl Iterator<Item = PartitionLag> {
        committed.partitions.iter().map(move |(index, progress)| {
            let (partition, overdue) = ((committed.topic.id, *index), oldest_overdue(progress));
            let unknown =
                PartitionLag { partition: index.get(), offset: progress.start.get(), ..PartitionLag::default() };
            let Some(&end) = self.ends.get(&(partition, committed.isolation)) else { return unknown };
            let is_at_end = overdue >= end || self.markers_until.get(&(partition, overdue)) >= Some(&end);
            // A share group passes markers by itself, and may have unfinished records before them.
            let records = if is_at_end && !committed.is_share_group { 0 } else { progress.lag(end).unwrap_or(0) };
            let time_ms = if is_at_end { Some(now_ms) } else { self.times_ms.get(&(partition, overdue)).copied() };
            // The producer's clock may be ahead.
            let age_ms = time_ms.map(|time_ms| u64::try_from(now_ms.saturating_sub(time_ms)).unwrap_or(0));
            PartitionLag { end: Some(end.get()), records: Some(u64::try_from(records).unwrap_or(0)), age_ms, ..unknown }
        })
    }

    /// [`Self::lag`], unless it is 0 with an offset beyond the end, which says nothing about the records that the group has read.
    pub(super) fn reported_lag(&self, committed: &Committed, now_ms: i64) -> Option<GroupLag> {
        self.lag(committed, now_ms).filter(|lag| lag.records > 0 || self.beyond_end(committed).is_none())
    }

    /// [`Self::by_partition`], without a lag for an offset beyond the end.
    pub(super) fn reported_partitions(&self, committed: &Committed, now_ms: i64) -> Vec<PartitionLag> {
        let is_any_beyond = self.beyond_end(committed).is_some();
        let reported = |lag: PartitionLag| {
            let is_beyond = is_any_beyond && lag.end.is_some_and(|end| lag.offset > end);
            if is_beyond { PartitionLag { records: None, age_ms: None, ..lag } } else { lag }
        };
        self.by_partition(committed, now_ms).map(reported).collect()
    }

    /// The lag of a group in a topic, over the partitions whose end is known; `None` if there are none.
    pub(super) fn lag(&self, committed: &Committed, now_ms: i64) -> Option<GroupLag> {
        let mut with_end = self.by_partition(committed, now_ms).filter(|lag| lag.end.is_some()).peekable();
        with_end.peek()?;
        let (mut records, mut oldest_ms, mut knows_all_ages) = (0, 0, true);
        for lag in with_end {
            records += lag.records.unwrap_or(0);
            oldest_ms = oldest_ms.max(lag.age_ms.unwrap_or(0));
            knows_all_ages &= lag.age_ms.is_some();
        }
        let age_ms = (oldest_ms > 0 || knows_all_ages).then_some(oldest_ms);
        let backlog = committed.is_share_group.then(|| committed.backlog());
        Some(GroupLag {
            group: committed.group.clone(),
            topic: committed.topic.name.clone(),
            records,
            age_ms,
            backlog,
            partitions: Vec::new(),
        })
    }
}

#[cfg(test)]
mod tests {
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
        let partitions =
            offsets.iter().zip(0..).map(|(offset, index)| (PartitionIndex(index), Progress::at(Offset(*offset))));
        Committed {
            group: "g".into(),
            topic: image().topic(TOPIC).unwrap().clone(),
            is_share_group: false,
            isolation: Isolation::ReadUncommitted,
            partitions: partitions.collect(),
            commit_times_ms: Vec::new(),
        }
    }

    fn question(partition: i32, committed: i64) -> Question {
        let (leader, isolation) = (BrokerId(1 + partition), Isolation::ReadUncommitted);
        Question { leader, isolation, partition: (TOPIC, PartitionIndex(partition)), committed: Offset(committed) }
    }

    fn answer(end: i64, time_ms: Option<i64>) -> Answer {
        Answer { start: None, end: Some(Offset(end)), next: time_ms.map_or(NextRecord::Unknown, NextRecord::At) }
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
    fn markers_at_the_end_are_no_lag_until_a_record_follows_them() {
        let mut known = Known::default();
        known.learn(question(0, 3), Answer { next: NextRecord::OnlyMarkers, ..answer(5, None) });
        assert_eq!(lag(&known.about(&[committed(&[3])]), &[3]), Some((0, Some(0))));
        known.learn(question(0, 3), answer(6, Some(99_000)));
        assert_eq!(lag(&known, &[3]), Some((3, Some(1_000))));
    }

    #[test]
    fn only_an_end_of_this_survey_shows_that_an_offset_is_beyond_it() {
        let mut known = Known::default();
        known.learn(question(0, 6), answer(5, None));
        assert_eq!(known.beyond_end(&committed(&[5])), None);
        assert_eq!(known.beyond_end(&committed(&[6])), Some(0));
        assert_eq!(known.about(&[committed(&[6])]).beyond_end(&committed(&[6])), None);
    }

    #[test]
    fn an_offset_beyond_the_end_is_not_reported_as_no_lag() {
        let mut known = Known::default();
        known.learn(question(0, 6), answer(5, None));
        for (offset, records) in [(5, Some(0)), (6, None)] {
            assert_eq!(known.reported_lag(&committed(&[offset]), NOW_MS).map(|lag| lag.records), records);
            assert_eq!(known.reported_partitions(&committed(&[offset]), NOW_MS)[0].records, records);
        }
    }

    #[test]
    fn a_partition_is_unanswered_if_it_has_no_leader_or_was_used_and_has_no_end() {
        let mut known = Known::default();
        known.learn(question(0, 5), answer(5, None));
        assert_eq!(known.unanswered(&image(), &committed(&[5, 0])), None);
        assert_eq!(known.unanswered(&image(), &committed(&[5, 1])), Some(1));
        let (mut image, mut offline) = (image(), partition_record(TOPIC, &[3]));
        offline.partition = PartitionIndex(2);
        offline.leader = BrokerId::NONE;
        image.apply(&offline.into()).unwrap();
        let group = Committed { topic: image.topic(TOPIC).unwrap().clone(), ..committed(&[5, 0, 0]) };
        assert_eq!(known.unanswered(&image, &group), Some(2));
    }

    #[test]
    fn deleted_records_have_no_age() {
        let mut known = Known::default();
        known.learn(question(0, 3), answer(5, Some(1)));
        known.learn(question(0, 3), Answer { next: NextRecord::Deleted, ..answer(5, None) });
        assert_eq!(lag(&known, &[3]), Some((2, None)));
    }

    #[test]
    fn offsets_before_the_start_are_missed_unless_they_may_have_been_markers() {
        let starting_at = |start| Answer { start: Some(Offset(start)), ..answer(10, None) };
        let mut known = Known::default();
        known.learn(question(0, 3), starting_at(8));
        known.learn(question(1, 5), starting_at(7));
        assert_eq!(
            known.missed(&committed(&[3, 5])),
            Some(Missed { offsets: 7, partition: 0, committed: 3, start: 8 })
        );
        assert_eq!(known.missed(&committed(&[7, 9])), None, "a single offset");
        assert_eq!(known.missed(&Committed { is_share_group: true, ..committed(&[3, 5]) }), None);
        assert_eq!(known.about(&[committed(&[3])]).missed(&committed(&[3])), None, "an undo may have come between");
        known.learn(question(0, 3), Answer { next: NextRecord::OnlyMarkers, ..answer(8, None) });
        assert_eq!(known.missed(&committed(&[3])), None);
    }

    #[test]
    fn delayed_records_of_a_queue_count_as_lag_and_do_not_make_it_old() {
        let lag = |delayed, end| {
            let progress = Progress { start: Offset(2), unfinished: 3, delayed, ..Progress::at(Offset(10)) };
            let queue =
                Committed { is_share_group: true, partitions: vec![(PartitionIndex(0), progress)], ..committed(&[]) };
            let mut known = Known::default();
            known.learn(question(0, 2), answer(end, Some(10_000)));
            known.learn(question(0, 10), answer(end, Some(99_000)));
            let lag = known.lag(&queue, NOW_MS).unwrap();
            assert_eq!(lag.backlog, Some(Backlog { delayed, ..Backlog::default() }));
            (lag.records, lag.age_ms)
        };
        assert_eq!([lag(0, 10), lag(3, 10), lag(3, 12)], [(3, Some(90_000)), (3, Some(0)), (5, Some(1_000))]);
    }

    #[test]
    fn each_isolation_level_has_its_own_end() {
        let (isolation, mut known) = (Isolation::ReadCommitted, Known::default());
        known.learn(question(0, 3), answer(10, None));
        known.learn(Question { isolation, ..question(0, 3) }, answer(4, None));
        let groups = [committed(&[3]), Committed { isolation, ..committed(&[3]) }];
        assert_eq!(groups.each_ref().map(|it| known.about(&groups).lag(it, NOW_MS).unwrap().records), [7, 1]);
    }

    #[test]
    fn each_question_is_asked_once_and_not_again_for_the_time_of_a_known_record() {
        let groups = [committed(&[3, 5]), committed(&[3, 6])];
        let mut known = Known::default();
        assert_eq!(known.questions(&groups), [question(0, 3), question(1, 5), question(1, 6)].into());
        known.learn(question(0, 3), answer(10, Some(1)));
        assert_eq!(known.questions(&groups), [question(0, -1), question(1, 5), question(1, 6)].into());
        let known = known.about(&groups[..1]);
        assert_eq!(lag(&known, &[3, 5]), Some((7, Some(99_999))), "the last answer counts until there is another");
        assert_eq!(lag(&known.about(&[]), &[3, 5]), None, "what no group needs is forgotten");
    }
}
