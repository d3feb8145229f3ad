//! Joins the groups of this broker with their lag, for the console.

use std::sync::Arc;

use ahash::{AHashMap, AHashSet};
use weir_controller::image::MetadataImage;
use weir_coordinator::group::GroupSummary;
use weir_private::groups::{BOOKMARK_SUFFIX, Group, LONG_MS, PartitionProgress, Pending, QueueCounts, TopicLag};

use super::lag::{Committed, Known};
use super::tracker::{Findings, subscription};

/// The wait from which a list of groups names a partition. `weir health` watches groups for longer than this.
const NOTABLE_WAIT_MS: u64 = 5_000;

/// The groups and topics that a survey covers; by default all.
#[derive(Default)]
pub(super) struct Scope {
    pub(super) groups: Option<AHashSet<String>>,
    pub(super) topics: Option<AHashSet<String>>,
    /// Whether one group is asked for, with all its partitions.
    pub(super) is_detailed: bool,
}

impl Scope {
    pub(super) fn is_whole(&self) -> bool {
        self.groups.is_none() && self.topics.is_none()
    }

    pub(super) fn has_group(&self, group: &str) -> bool {
        self.groups.as_ref().is_none_or(|it| it.contains(group))
    }

    pub(super) fn has(&self, group: &str, topic: &str) -> bool {
        self.has_group(group) && self.topics.as_ref().is_none_or(|it| it.contains(topic))
    }
}

pub(super) fn groups(
    scope: &Scope,
    summaries: Vec<GroupSummary>,
    image: &MetadataImage,
    committed: &[Committed],
    known: &Known,
    mut findings: Findings,
    now_ms: i64,
) -> Vec<Group> {
    let mut lags: AHashMap<&str, (Vec<TopicLag>, Option<i64>)> = AHashMap::with_capacity(summaries.len());
    for committed in committed {
        let (topics, last_commit_ms) = lags.entry(&committed.group).or_insert_with(|| (Vec::with_capacity(1), None));
        topics.push(topic_lag(image, committed, known, now_ms, scope.is_detailed));
        *last_commit_ms = committed.commit_times_ms.iter().copied().max().max(*last_commit_ms);
    }
    let group = |summary: GroupSummary| {
        let (mut topics, last_commit_ms) = lags.remove(summary.id.as_str()).unwrap_or_default();
        if summary.members > 0 {
            let is_subscribed = subscription(&summary);
            topics.iter_mut().for_each(|lag| lag.is_unsubscribed = !is_subscribed(&lag.topic));
        }
        let subscribed = summary.topics.iter().filter(|topic| scope.has(&summary.id, topic));
        topics.extend(subscribed.map(|topic| TopicLag { topic: topic.to_string(), ..TopicLag::default() }));
        // The sort is stable, so the entry with the lag stays.
        topics.sort_by(|one, other| one.topic.cmp(&other.topic));
        topics.dedup_by(|later, first| later.topic == first.topic);
        let progress = findings.remove(&summary.id);
        let is_tracked = progress.is_some() && scope.topics.is_none();
        // In a group without members, any progress at a committed offset tells the verdict that the last member has just left.
        let is_wanted = |it: &PartitionProgress| {
            scope.is_detailed || is_notable(it) || (summary.members == 0 && it.offset.is_some())
        };
        add_progress(&mut topics, progress.unwrap_or_default(), is_wanted);
        (scope.topics.is_none() || !topics.is_empty()).then(|| Group {
            name: summary.id.as_str().to_owned(),
            kind: summary.group_type.name().to_owned(),
            state: summary.state.as_str().to_owned(),
            members: summary.members,
            topics,
            is_tracked,
            silent_ms: last_commit_ms.map(|ms| u64::try_from(now_ms.saturating_sub(ms)).unwrap_or(0)),
            has_hidden_topics: false,
        })
    };
    let is_bookmark = |it: &Group| it.is_queue() && it.members == 0 && it.name.ends_with(BOOKMARK_SUFFIX);
    summaries.into_iter().filter_map(group).filter(|it| scope.is_detailed || !is_bookmark(it)).collect()
}

/// Gives each partition to its topic. One whose pace is not known gets the quickest of the others: a consumer commits all its
/// partitions together.
fn add_progress(
    topics: &mut [TopicLag],
    partitions: Vec<(Arc<str>, PartitionProgress)>,
    is_wanted: impl Fn(&PartitionProgress) -> bool,
) {
    let quickest_ms = partitions.iter().filter_map(|(_, it)| it.pace_ms).min();
    for (topic, mut progress) in partitions.into_iter().filter(|(_, it)| is_wanted(it)) {
        if !progress.is_recommitted {
            progress.pace_ms = progress.pace_ms.or(quickest_ms);
        }
        if let Ok(at) = topics.binary_search_by(|lag| lag.topic.as_str().cmp(&topic)) {
            if progress.pending == Pending::NoLeader {
                topics[at].unanswered.get_or_insert(progress.partition);
            }
            topics[at].progress.push(progress);
        }
    }
}

/// Whether the partition can decide the verdict on its group, or is missing from its lag.
fn is_notable(progress: &PartitionProgress) -> bool {
    let is_young = progress.age_ms.is_some_and(|age_ms| age_ms < LONG_MS);
    match (progress.offset, progress.pending) {
        (None, Pending::Nothing) => progress.end > Some(0),
        (Some(_), Pending::Nothing) => !is_young,
        (Some(_), Pending::Records) => !is_young || progress.waited_ms.max(progress.behind_ms) >= NOTABLE_WAIT_MS,
        _ => true,
    }
}

fn topic_lag(
    image: &MetadataImage,
    committed: &Committed,
    known: &Known,
    now_ms: i64,
    with_partitions: bool,
) -> TopicLag {
    let beyond_end = known.beyond_end(committed);
    let lag = known.reported_lag(committed, now_ms);
    let count = |count: i64| u64::try_from(count).unwrap_or(0);
    TopicLag {
        topic: committed.topic.name.to_string(),
        records: lag.as_ref().map(|lag| lag.records),
        age_ms: lag.as_ref().and_then(|lag| lag.age_ms),
        partitions: if with_partitions { known.reported_partitions(committed, now_ms) } else { Vec::new() },
        queue: lag.and_then(|lag| lag.backlog).map(|it| QueueCounts {
            held: count(it.held),
            delayed: count(it.delayed),
            dying: count(it.dying),
            given_up: count(it.given_up),
        }),
        unanswered: known.unanswered(image, committed),
        beyond_end,
        missed: known.missed(committed),
        ..TopicLag::default()
    }
}
