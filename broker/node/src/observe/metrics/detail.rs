//! The metrics with users' names in their labels: traffic and compaction by topic, the lag of groups, and queues.
//!
//! `metrics.detail` turns them off. Their number is limited, because every combination of labels costs a scraper memory.

use std::cmp::Reverse;
use std::sync::Arc;

use prometheus_client::encoding::DescriptorEncoder;
use weir_broker::cluster::survey::GroupLag;
use weir_broker::partition::Traffic;
use weir_private::share::Backlog;

use super::cleaning::{self, CleanedTopic};
use super::table;

/// Most topics whose traffic or compaction is told: those with the most bytes.
const MAX_TOPICS: usize = 5_000;
/// Most combinations of group and topic whose lag is told: those with the largest lag.
const MAX_GROUP_TOPICS: usize = 20_000;

/// The value of `metrics.detail`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Detail {
    /// The broker alone.
    Broker,
    /// Also the traffic and the compaction of each topic.
    Topic,
    /// Also the lag of each group in each topic, and the backlog of share groups.
    Group,
}

impl Detail {
    /// The level that a checked setting names.
    pub(super) fn of(setting: &str) -> Self {
        match setting {
            "broker" => Self::Broker,
            "topic" => Self::Topic,
            _ => Self::Group,
        }
    }
}

/// Writes the traffic of topics, how far compacted ones are cleaned, the lag of groups, and how many of them are left
/// out.
pub(super) fn encode(
    encoder: &mut DescriptorEncoder<'_>,
    mut topics: Vec<(Arc<str>, Traffic)>,
    mut cleaned: Vec<(Arc<str>, CleanedTopic)>,
    mut lags: Vec<GroupLag>,
) -> std::fmt::Result {
    let bytes = |traffic: &Traffic| traffic.produced.bytes() + traffic.consumed.bytes();
    let topics_left_out = keep_largest(&mut topics, MAX_TOPICS, |(_, traffic)| bytes(traffic));
    topics.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
    let cleaned_left_out = keep_largest(&mut cleaned, MAX_TOPICS, |(_, topic)| topic.size_bytes());
    let groups_left_out = keep_largest(&mut lags, MAX_GROUP_TOPICS, |lag| lag.records);
    traffic(encoder, &topics)?;
    cleaning::encode_topics(encoder, &cleaned)?;
    lag(encoder, &lags)?;
    queues(encoder, &lags)?;
    let left_out = [(["topic"], topics_left_out), (["cleaned"], cleaned_left_out), (["group"], groups_left_out)];
    table::LABEL_SETS_LEFT_OUT.write_all(encoder, left_out)
}

fn traffic(encoder: &mut DescriptorEncoder<'_>, topics: &[(Arc<str>, Traffic)]) -> std::fmt::Result {
    let by_topic = |pick: fn(&Traffic) -> u64| topics.iter().map(move |(topic, traffic)| ([topic], pick(traffic)));
    table::TOPIC_PRODUCED_RECORDS.write_all(encoder, by_topic(|it| it.produced.records()))?;
    table::TOPIC_PRODUCED_BYTES.write_all(encoder, by_topic(|it| it.produced.bytes()))?;
    table::TOPIC_CONSUMED_RECORDS.write_all(encoder, by_topic(|it| it.consumed.records()))?;
    table::TOPIC_CONSUMED_BYTES.write_all(encoder, by_topic(|it| it.consumed.bytes()))
}

fn lag(encoder: &mut DescriptorEncoder<'_>, lags: &[GroupLag]) -> std::fmt::Result {
    table::GROUP_LAG_RECORDS.write_all(encoder, lags.iter().map(|lag| (labels(lag), lag.records)))?;
    let ages = lags.iter().filter_map(|lag| Some((labels(lag), lag.age_ms? as f64 / 1e3)));
    table::GROUP_LAG_SECONDS.write_all(encoder, ages)
}

fn queues(encoder: &mut DescriptorEncoder<'_>, lags: &[GroupLag]) -> std::fmt::Result {
    let by_queue =
        |pick: fn(&Backlog) -> i64| lags.iter().filter_map(move |lag| Some((labels(lag), pick(&lag.backlog?))));
    table::QUEUE_HELD_RECORDS.write_all(encoder, by_queue(|it| it.held))?;
    table::QUEUE_DELAYED_RECORDS.write_all(encoder, by_queue(|it| it.delayed))?;
    table::QUEUE_DYING_RECORDS.write_all(encoder, by_queue(|it| it.dying))?;
    table::QUEUE_GIVEN_UP_RECORDS.write_all(encoder, by_queue(|it| it.given_up))?;
    table::QUEUE_MISSED_OFFSETS.write_all(encoder, by_queue(|it| it.missed))?;
    table::QUEUE_UNREADABLE_DUE_TIMES.write_all(encoder, by_queue(|it| it.unreadable_times))
}

fn labels(lag: &GroupLag) -> [&str; 2] {
    [lag.group.as_str(), &lag.topic]
}

/// Keeps the `most` largest elements; returns how many others there were.
pub(super) fn keep_largest<T>(elements: &mut Vec<T>, most: usize, size: impl Fn(&T) -> u64) -> usize {
    let left_out = elements.len().saturating_sub(most);
    if left_out > 0 {
        elements.select_nth_unstable_by_key(most, |element| Reverse(size(element)));
        elements.truncate(most);
    }
    left_out
}

#[cfg(test)]
mod tests {
    use prometheus_client::collector::Collector;

    use super::*;
    use crate::observe::metrics::render;

    #[derive(Debug)]
    struct Lags(Vec<GroupLag>);

    impl Collector for Lags {
        fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> std::fmt::Result {
            encode(&mut encoder, Vec::new(), Vec::new(), self.0.clone())
        }
    }

    fn lag(group: &str, records: u64) -> GroupLag {
        GroupLag {
            group: group.into(),
            topic: "orders".into(),
            records,
            age_ms: Some(1_500),
            backlog: None,
            partitions: Vec::new(),
        }
    }

    #[test]
    fn names_of_users_stay_text() {
        let text = render(Lags(vec![lag("a \"group\"\\\nof ünïcode", 7)]));
        let labels = r#"{group="a \"group\"\\\nof ünïcode",topic="orders"}"#;
        assert!(text.contains(&format!("\nweir_group_lag_records{labels} 7\n")), "{text}");
        assert!(text.contains(&format!("\nweir_group_lag_seconds{labels} 1.5\n")), "{text}");
    }

    #[test]
    fn beyond_the_limit_the_groups_with_the_least_lag_are_left_out_and_counted() {
        let groups = (0..MAX_GROUP_TOPICS as u64 + 3).map(|number| lag(&format!("group-{number}"), number));
        let text = render(Lags(groups.collect()));
        let told = text.lines().filter(|line| line.starts_with("weir_group_lag_records{")).count();
        assert_eq!(told, MAX_GROUP_TOPICS);
        assert!(!text.contains("\"group-2\"") && text.contains("\"group-3\""));
        assert!(text.contains("\nweir_label_sets_left_out{detail=\"group\"} 3\n"));
    }
}
