//! Keeps a [`Track`] for each partition that the members of a group subscribe to, and feeds it with each survey.
//!
//! Where an offset has not moved, the leader is asked once more, as by a `read_committed` consumer: an open transaction, or
//! aborted records at the end of the log, make no member stuck. The tracks are soft state: the next coordinator begins with none.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use ahash::{AHashMap, AHashSet};
use parking_lot::Mutex;
use weir_controller::image::{MetadataImage, Topic};
use weir_coordinator::group::{GroupId, GroupSummary, GroupType};
use weir_private::groups::{PartitionProgress, Pending};
use weir_private::next_record::NextRecord;
use weir_protocol::ids::{Offset, PartitionIndex};
use weir_protocol::ordered::Ordered;
use weir_protocol::own_topics::DELIVERY_GROUP_PREFIX;

use super::attendance::{is_just_left, is_reading};
use super::lag::{Answer, Committed, Known, Question};
use super::progress::{Observation, Track};
use crate::partition::{Isolation, PartitionKey};

/// The number of partitions without a committed offset from which a survey leaves out further groups that have some.
const MAX_UNCOMMITTED: usize = 100_000;

type Tracks = AHashMap<PartitionKey, Track>;
type Answers = BTreeMap<Question, Answer>;

/// The progress of groups in their partitions, each with its topic.
pub(super) type Findings = AHashMap<GroupId, Vec<(Arc<str>, PartitionProgress)>>;

/// The tracks of the groups that this broker coordinates.
pub(super) struct Tracker {
    began: Instant,
    groups: Mutex<AHashMap<GroupId, Tracks>>,
}

/// The partitions of one group that a survey looks at.
pub(super) struct Subject {
    group: GroupId,
    /// Whether its offsets should move.
    is_reading: bool,
    places: Vec<Place>,
}

struct Place {
    topic: Arc<Topic>,
    facts: PartitionProgress,
    commit_ms: Option<i64>,
    /// The offset from which the leader is asked for a record that every consumer gets.
    probe: Option<i64>,
}

/// Whether the members of a group read a topic. A subscription that the coordinator cannot decode includes every topic.
pub(super) fn subscription(summary: &GroupSummary) -> impl Fn(&str) -> bool {
    let topics: AHashSet<&str> = summary.topics.iter().map(|topic| topic.as_str()).collect();
    move |topic: &str| summary.members > 0 && (topics.is_empty() || topics.contains(topic))
}

impl Tracker {
    pub(super) fn new() -> Self {
        Self { began: Instant::now(), groups: Mutex::default() }
    }

    /// The clock of the observations.
    pub(super) fn now_ms(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Forgets the groups that are not among `all`, and pauses those in which no member reads.
    pub(super) fn keep_only(&self, all: &[GroupSummary], wall_ms: i64) {
        let mut groups = self.groups.lock();
        let mut kept = AHashMap::with_capacity(groups.len());
        for summary in all {
            let Some((group, mut tracks)) = groups.remove_entry(&summary.id) else { continue };
            if !is_reading(summary, wall_ms) {
                tracks.values_mut().for_each(Track::pause);
            }
            kept.insert(group, tracks);
        }
        *groups = kept;
    }

    /// The partitions to look at. A group that has never committed may not use offsets at all, and is left out if it is one
    /// of several.
    pub(super) fn subjects(
        &self,
        image: &MetadataImage,
        summaries: &[GroupSummary],
        committed: &[Committed],
        known: &Known,
        wall_ms: i64,
    ) -> Vec<Subject> {
        let of_groups = committed.chunk_by(|one, next| one.group == next.group);
        let mut offsets: AHashMap<&str, &[Committed]> = AHashMap::with_capacity(summaries.len());
        for all in of_groups {
            offsets.insert(all[0].group.as_str(), all);
        }
        let commits =
            |it: &&GroupSummary| it.group_type != GroupType::Share && !it.id.starts_with(DELIVERY_GROUP_PREFIX);
        let (with_members, others): (Vec<_>, Vec<_>) = summaries.iter().filter(commits).partition(|it| it.members > 0);
        let groups = self.groups.lock();
        let mut subjects = Vec::with_capacity(summaries.len());
        let mut room = MAX_UNCOMMITTED;
        for summary in with_members.into_iter().chain(others) {
            let offsets = offsets.get(summary.id.as_str()).copied().unwrap_or_default();
            if offsets.is_empty() && summaries.len() > 1 {
                continue;
            }
            let Some(mut places) = places(image, summary, offsets, known, wall_ms, &mut room) else { continue };
            let tracks = groups.get(&summary.id);
            for place in &mut places {
                place.probe = place.probe_after(tracks.and_then(|tracks| tracks.get(&place.key())));
            }
            subjects.push(Subject { group: summary.id.clone(), is_reading: is_reading(summary, wall_ms), places });
        }
        subjects
    }

    /// Adds the observations of a survey that read the offsets at `at_ms`.
    pub(super) fn observe(&self, subjects: Vec<Subject>, answers: &Answers, at_ms: u64, wall_ms: i64) -> Findings {
        let mut groups = self.groups.lock();
        let mut findings = Findings::with_capacity(subjects.len());
        for Subject { group, is_reading, mut places } in subjects {
            for place in &mut places {
                place.learn(answers, wall_ms);
            }
            if is_reading {
                track(groups.entry(group.clone()).or_default(), &mut places, at_ms);
            } else if let Some(tracks) = groups.get_mut(&group) {
                tracks.values_mut().for_each(Track::pause);
            }
            findings.insert(group, places.into_iter().map(|it| (it.topic.name.clone(), it.facts)).collect());
        }
        findings
    }
}

/// The questions to the leaders that these subjects need.
pub(super) fn questions(subjects: &[Subject]) -> BTreeSet<Question> {
    let places = subjects.iter().flat_map(|subject| &subject.places);
    places.flat_map(|place| [place.question_of_oldest(), place.question_of_probe()]).flatten().into_set()
}

/// Narrows subjects to the partitions without a committed offset, in the topics that are wanted.
pub(super) fn keep_uncommitted(subjects: &mut [Subject], is_wanted: impl Fn(&str, &str) -> bool) {
    for Subject { group, places, .. } in subjects {
        places.retain(|it| it.facts.offset.is_none() && is_wanted(group.as_str(), &it.topic.name));
    }
}

/// The facts about subjects without their durations. It changes no track, so the subjects may lack partitions.
pub(super) fn untracked(subjects: Vec<Subject>, answers: &Answers, wall_ms: i64) -> Findings {
    let facts = |mut place: Place| {
        place.learn(answers, wall_ms);
        (place.topic.name.clone(), place.facts)
    };
    subjects.into_iter().map(|it| (it.group, it.places.into_iter().map(facts).collect())).collect()
}

/// The partitions that the members subscribe to. Without members, those that lack an offset in the group's topics, and the
/// others too if the last member has just left. `None` if the partitions without an offset need more than `room`.
fn places(
    image: &MetadataImage,
    summary: &GroupSummary,
    offsets: &[Committed],
    known: &Known,
    wall_ms: i64,
    room: &mut usize,
) -> Option<Vec<Place>> {
    let is_subscribed = subscription(summary);
    let mut places = Vec::new();
    let mut add_uncommitted =
        |places: &mut Vec<Place>, topic: &Arc<Topic>, committed: Option<&Committed>| -> Option<()> {
            let committed = committed.map(|it| it.partitions.as_slice()).unwrap_or_default();
            *room = room.checked_sub(topic.partition_count().saturating_sub(committed.len()))?;
            for (index, _) in topic.partitions() {
                if committed.binary_search_by_key(&index, |(index, _)| *index).is_err() {
                    let facts = PartitionProgress { partition: index.get(), ..PartitionProgress::default() };
                    places.push(Place { topic: topic.clone(), facts, commit_ms: None, probe: None });
                }
            }
            Some(())
        };
    for committed in offsets {
        if is_subscribed(&committed.topic.name) || is_just_left(summary, wall_ms) {
            for (lag, commit_ms) in known.by_partition(committed, wall_ms).zip(&committed.commit_times_ms) {
                let pending = match lag.records {
                    // The leader of a partition that was never used has no log to ask.
                    None if lag.offset > 0 => Pending::NoLeader,
                    None | Some(0) => Pending::Nothing,
                    Some(_) => Pending::Records,
                };
                let facts = PartitionProgress {
                    partition: lag.partition,
                    offset: Some(lag.offset),
                    end: lag.end,
                    age_ms: lag.age_ms,
                    pending,
                    ..PartitionProgress::default()
                };
                places.push(Place { topic: committed.topic.clone(), facts, commit_ms: Some(*commit_ms), probe: None });
            }
        } else if summary.members > 0 {
            continue;
        }
        add_uncommitted(&mut places, &committed.topic, Some(committed))?;
    }
    if summary.members > 0 {
        let mut seen: AHashSet<_> = offsets.iter().map(|it| it.topic.id).collect();
        for topic in summary.topics.iter().filter_map(|name| image.topic_by_name(name)) {
            if seen.insert(topic.id) {
                add_uncommitted(&mut places, topic, None)?;
            }
        }
    }
    Some(places)
}

/// Replaces the tracks of a group by those of `places`, and completes their facts.
fn track(tracks: &mut Tracks, places: &mut [Place], at_ms: u64) {
    let mut earlier = std::mem::replace(tracks, Tracks::with_capacity(places.len()));
    for place in places {
        let PartitionProgress { offset, end, pending, .. } = place.facts;
        // Without a committed offset, only the records count that come from now on.
        let Some(offset) = offset.or(place.probe).or(end) else { continue };
        let next = Observation { at_ms, offset, commit_ms: place.commit_ms, end: end.unwrap_or(offset), pending };
        let mut track = earlier.remove(&place.key()).unwrap_or_else(|| Track::new(next));
        track.observe(next);
        place.facts = track.complete(place.facts);
        tracks.insert(place.key(), track);
    }
}

impl Place {
    fn key(&self) -> PartitionKey {
        (self.topic.id, PartitionIndex(self.facts.partition))
    }

    fn probe_after(&self, track: Option<&Track>) -> Option<i64> {
        let last = track.map(|track| track.last);
        let Some(offset) = self.facts.offset else {
            return last.filter(|it| it.commit_ms.is_none()).map(|it| it.offset);
        };
        (self.facts.pending == Pending::Records && last.is_none_or(|last| last.offset == offset)).then_some(offset)
    }

    fn question(&self, isolation: Isolation, offset: i64) -> Option<Question> {
        let partition = self.key();
        let leader = self.topic.partition(partition.1)?.leader;
        Some(Question { leader, isolation, partition, committed: Offset(offset) })
    }

    /// Asks for the end and the oldest record of a partition without a committed offset.
    fn question_of_oldest(&self) -> Option<Question> {
        if self.facts.offset.is_none() { self.question(Isolation::ReadUncommitted, 0) } else { None }
    }

    fn question_of_probe(&self) -> Option<Question> {
        self.question(Isolation::ReadCommitted, self.probe?)
    }

    fn learn(&mut self, answers: &Answers, wall_ms: i64) {
        let answer = |question: Option<Question>| question.and_then(|it| answers.get(&it)).copied().unwrap_or_default();
        if self.facts.offset.is_none() {
            let oldest = answer(self.question_of_oldest());
            self.facts.end = oldest.end.map(|end| end.get());
            self.facts.age_ms = oldest.next.time_ms().map(|ms| u64::try_from(wall_ms.saturating_sub(ms)).unwrap_or(0));
            self.facts.pending = Pending::Nothing;
        }
        let (Some(offset), Some(end)) = (self.probe, self.facts.end) else { return };
        let Answer { end: stable, next, .. } = answer(self.question_of_probe());
        self.facts.pending = match stable.map(|stable| stable.get()) {
            None => Pending::NoLeader,
            Some(stable) if offset < stable && next == NextRecord::Unknown => Pending::Unknown,
            Some(stable) if offset < stable && next.time_ms().is_some() => Pending::Records,
            Some(stable) if stable < end && offset < end => Pending::Transaction,
            Some(_) => Pending::Nothing,
        };
    }
}
