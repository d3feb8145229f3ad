//! The metrics with users' names in their labels: traffic and compaction by topic, the lag of groups, and queues.
//!
//! `metrics.detail` turns them off. Their number is limited, because every combination of labels costs a scraper memory.

use std::cmp::Reverse;
use std::sync::Arc;

use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Unit;
use weir_private::share::Backlog;

use super::cleaning::{self, CleanedTopic};
use super::{COUNTER, GAUGE};
use crate::cluster::survey::GroupLag;
use crate::partition::{Traffic, Volume};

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
    let help = "Label sets that a limit left out of this scrape.";
    let mut family = encoder.encode_descriptor("label_sets_left_out", help, None, GAUGE)?;
    for (of, left_out) in [("topic", topics_left_out), ("cleaned", cleaned_left_out), ("group", groups_left_out)] {
        ConstGauge::new(left_out as i64).encode(family.encode_family(&[("detail", of)])?)?;
    }
    Ok(())
}

fn traffic(encoder: &mut DescriptorEncoder<'_>, topics: &[(Arc<str>, Traffic)]) -> std::fmt::Result {
    type Pick = fn(&Traffic) -> &Volume;
    let sides: [(&str, Pick, &str); 2] = [
        ("produced", |traffic| &traffic.produced, "written to leaders here"),
        ("consumed", |traffic| &traffic.consumed, "sent to consumers"),
    ];
    for (side, pick, meaning) in sides {
        let (name, help) = (format!("topic_{side}_records"), format!("Records {meaning}, by topic."));
        let mut records = encoder.encode_descriptor(&name, &help, None, COUNTER)?;
        for (topic, traffic) in topics {
            ConstCounter::new(pick(traffic).records()).encode(records.encode_family(&[("topic", &**topic)])?)?;
        }
        let (name, help) = (format!("topic_{side}"), format!("Bytes of records {meaning}, by topic."));
        let mut bytes = encoder.encode_descriptor(&name, &help, Some(&Unit::Bytes), COUNTER)?;
        for (topic, traffic) in topics {
            ConstCounter::new(pick(traffic).bytes()).encode(bytes.encode_family(&[("topic", &**topic)])?)?;
        }
    }
    Ok(())
}

fn lag(encoder: &mut DescriptorEncoder<'_>, lags: &[GroupLag]) -> std::fmt::Result {
    let help = "Records that a group has not committed or finished, by topic.";
    let mut records = encoder.encode_descriptor("group_lag_records", help, None, GAUGE)?;
    for lag in lags {
        let labels = [("group", lag.group.as_str()), ("topic", &*lag.topic)];
        ConstGauge::new(lag.records as i64).encode(records.encode_family(&labels)?)?;
    }
    let help = "Age of the oldest of them that is not delayed, by topic.";
    let mut age = encoder.encode_descriptor("group_lag", help, Some(&Unit::Seconds), GAUGE)?;
    for lag in lags {
        let Some(age_ms) = lag.age_ms else { continue };
        let labels = [("group", lag.group.as_str()), ("topic", &*lag.topic)];
        ConstGauge::new(age_ms as f64 / 1_000.0).encode(age.encode_family(&labels)?)?;
    }
    Ok(())
}

fn queues(encoder: &mut DescriptorEncoder<'_>, lags: &[GroupLag]) -> std::fmt::Result {
    type Pick = fn(&Backlog) -> i64;
    let parts: [(&str, Pick, &str); 3] = [
        ("queue_held_records", |it| it.held, "Records that members of a share group hold, by topic."),
        ("queue_delayed_records", |it| it.delayed, "Records that wait for a time or for their key, by topic."),
        ("queue_dying_records", |it| it.dying, "Records whose dead letters are not written yet, by topic."),
    ];
    let labelled =
        lags.iter().filter_map(|lag| Some(([("group", lag.group.as_str()), ("topic", &*lag.topic)], lag.backlog?)));
    let queues: Vec<_> = labelled.collect();
    for (name, pick, help) in parts {
        let mut family = encoder.encode_descriptor(name, help, None, GAUGE)?;
        for (labels, backlog) in &queues {
            ConstGauge::new(pick(backlog)).encode(family.encode_family(labels)?)?;
        }
    }
    let help = "Records that were rejected or reached the limit of deliveries, by topic.";
    let mut given_up = encoder.encode_descriptor("queue_given_up_records", help, None, COUNTER)?;
    for (labels, backlog) in &queues {
        ConstCounter::new(backlog.given_up.unsigned_abs()).encode(given_up.encode_family(labels)?)?;
    }
    Ok(())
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
        GroupLag { group: group.into(), topic: "orders".into(), records, age_ms: Some(1_500), backlog: None }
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
