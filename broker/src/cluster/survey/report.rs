//! Joins the groups of this broker with their lag, for the console.

use std::collections::HashSet;

use ahash::AHashMap;
use weir_coordinator::group::GroupSummary;
use weir_private::groups::{BOOKMARK_SUFFIX, Group, Groups, QueueCounts, TopicLag};

use super::lag::{Committed, Known};

/// The groups and topics that a survey covers; by default all.
#[derive(Default)]
pub(super) struct Scope {
    pub(super) group: Option<String>,
    topics: Option<HashSet<String>>,
}

impl From<Groups> for Scope {
    fn from(Groups { group, topics }: Groups) -> Self {
        Self { group, topics: topics.map(HashSet::from_iter) }
    }
}

impl Scope {
    pub(super) fn is_whole(&self) -> bool {
        self.group.is_none() && self.topics.is_none()
    }

    pub(super) fn has_group(&self, group: &str) -> bool {
        self.group.as_ref().is_none_or(|it| it == group)
    }

    pub(super) fn has(&self, group: &str, topic: &str) -> bool {
        self.has_group(group) && self.topics.as_ref().is_none_or(|it| it.contains(topic))
    }
}

pub(super) fn groups(
    scope: &Scope,
    summaries: Vec<GroupSummary>,
    committed: &[Committed],
    known: &Known,
    now_ms: i64,
) -> Vec<Group> {
    let mut lags: AHashMap<&str, Vec<TopicLag>> = AHashMap::new();
    for committed in committed {
        lags.entry(&committed.group).or_insert_with(|| Vec::with_capacity(1)).push(topic_lag(
            committed,
            known,
            now_ms,
            scope.group.is_some(),
        ));
    }
    let group = |summary: GroupSummary| {
        let mut topics = lags.remove(summary.id.as_str()).unwrap_or_default();
        let subscribed = summary.topics.iter().filter(|topic| scope.has(&summary.id, topic));
        topics.extend(subscribed.map(|topic| TopicLag { topic: topic.to_string(), ..TopicLag::default() }));
        // The sort is stable, so the entry with the lag stays.
        topics.sort_by(|one, other| one.topic.cmp(&other.topic));
        topics.dedup_by(|later, first| later.topic == first.topic);
        (scope.topics.is_none() || !topics.is_empty()).then(|| Group {
            name: summary.id.as_str().to_owned(),
            kind: summary.group_type.name().to_owned(),
            state: summary.state.as_str().to_owned(),
            members: summary.members,
            topics,
        })
    };
    let is_bookmark = |it: &Group| it.is_queue() && it.members == 0 && it.name.ends_with(BOOKMARK_SUFFIX);
    summaries.into_iter().filter_map(group).filter(|it| scope.group.is_some() || !is_bookmark(it)).collect()
}

fn topic_lag(committed: &Committed, known: &Known, now_ms: i64, with_partitions: bool) -> TopicLag {
    let lag = known.lag(committed, now_ms);
    let count = |count: i64| u64::try_from(count).unwrap_or(0);
    TopicLag {
        topic: committed.topic.name.to_string(),
        records: lag.as_ref().map(|lag| lag.records),
        age_ms: lag.as_ref().and_then(|lag| lag.age_ms),
        partitions: if with_partitions { known.by_partition(committed, now_ms).collect() } else { Vec::new() },
        queue: lag.and_then(|lag| lag.backlog).map(|it| QueueCounts {
            held: count(it.held),
            delayed: count(it.delayed),
            dying: count(it.dying),
            given_up: count(it.given_up),
        }),
    }
}
