//! The metrics of the log cleaner: those of the process, and those of each compacted topic.

use std::collections::BTreeMap;
use std::sync::Arc;

use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Unit;
use weir_storage::manager::{CleaningStatus, LogManager, NextPass};

use super::{COUNTER, GAUGE, gauge};
use crate::partition::PartitionTable;

/// The compacted logs of a topic on this broker.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct CleanedTopic {
    clean_bytes: u64,
    dirty_bytes: u64,
    /// Bytes that the last pass over each log saved, all logs together.
    saved_bytes: u64,
    /// End of the last pass over any of them.
    last_ended_ms: Option<i64>,
    /// Logs whose next pass waits for a thread.
    due: u64,
    /// Logs whose next pass waits for an operator.
    blocked: u64,
    unreadable_segments: usize,
}

impl CleanedTopic {
    fn add(&mut self, log: &CleaningStatus) {
        self.clean_bytes += log.clean_bytes;
        self.dirty_bytes += log.dirty_bytes;
        if let Some(last) = &log.last {
            self.saved_bytes += last.bytes_before.saturating_sub(last.bytes_after);
            self.last_ended_ms = self.last_ended_ms.max(Some(last.ended_ms));
        }
        self.due += u64::from(matches!(log.next, NextPass::Now));
        self.blocked += u64::from(matches!(log.next, NextPass::Blocked(_)));
        self.unreadable_segments += log.unreadable.len();
    }

    pub(super) fn size_bytes(&self) -> u64 {
        self.clean_bytes + self.dirty_bytes
    }
}

/// Every topic with a compacted log on this broker, by name.
pub(super) fn cleaned_topics(partitions: &PartitionTable, logs: &LogManager) -> Vec<(Arc<str>, CleanedTopic)> {
    let mut topics: BTreeMap<Arc<str>, CleanedTopic> = BTreeMap::new();
    for partition in partitions.all() {
        let topic = partition.topic();
        if !topic.config.load().log.cleanup.compact {
            continue;
        }
        if let Some(log) = logs.cleaning_status(&partition.topic_partition()) {
            topics.entry(topic.name.clone()).or_default().add(&log);
        }
    }
    topics.into_iter().collect()
}

/// Writes the metrics of the process.
pub(super) fn encode(
    encoder: &mut DescriptorEncoder<'_>,
    logs: &LogManager,
    topics: &[(Arc<str>, CleanedTopic)],
) -> std::fmt::Result {
    let (metrics, bytes) = (logs.metrics(), Some(&Unit::Bytes));
    let counters = [
        ("log_cleaner_passes", "Passes of the cleaner over a log.", None, &metrics.cleaner_passes),
        ("log_cleaner_failures", "Passes that failed.", None, &metrics.cleaner_failures),
        ("log_cleaner_read", "Bytes that the cleaner read.", bytes, &metrics.cleaner_read_bytes),
        ("log_cleaner_written", "Bytes that the cleaner wrote.", bytes, &metrics.cleaner_written_bytes),
        ("log_cleaner_saved", "Bytes that the cleaner removed.", bytes, &metrics.cleaner_saved_bytes),
        ("log_cleaner_removed_records", "Records that the cleaner removed.", None, &metrics.cleaner_removed_records),
    ];
    for (name, help, unit, counter) in counters {
        ConstCounter::new(counter.get()).encode(encoder.encode_descriptor(name, help, unit, COUNTER)?)?;
    }
    let state = logs.cleaner_state();
    let (ratio, overdue_seconds) = (state.highest_dirty_ratio, state.since_look_ms as f64 / 1_000.0);
    let seconds = Some(&Unit::Seconds);
    let gauges = [
        ("log_cleaner_highest_dirty_ratio", "Highest share of new bytes in a compacted log.", None, ratio),
        ("log_cleaner_overdue", "Time since the cleaner should have looked for work.", seconds, overdue_seconds),
    ];
    for (name, help, unit, value) in gauges {
        ConstGauge::new(value).encode(encoder.encode_descriptor(name, help, unit, GAUGE)?)?;
    }
    let unreadable = topics.iter().map(|(_, topic)| topic.unreadable_segments).sum();
    gauge(encoder, "log_unreadable_segments", "Segments that the cleaner could not read.", unreadable)
}

/// Writes the metrics of each topic.
pub(super) fn encode_topics(
    encoder: &mut DescriptorEncoder<'_>,
    topics: &[(Arc<str>, CleanedTopic)],
) -> std::fmt::Result {
    type Pick = fn(&CleanedTopic) -> u64;
    let bytes = Some(&Unit::Bytes);
    let gauges: [(&str, Pick, Option<&Unit>, &str); 5] = [
        ("topic_clean", |topic| topic.clean_bytes, bytes, "Bytes of compacted logs that were cleaned, by topic."),
        ("topic_dirty", |topic| topic.dirty_bytes, bytes, "Bytes of compacted logs written since, by topic."),
        ("topic_cleaning_saved", |topic| topic.saved_bytes, bytes, "Bytes that the last pass over each log saved."),
        ("topic_cleaning_due", |topic| topic.due, None, "Logs that wait for a thread of the cleaner."),
        ("topic_cleaning_blocked", |topic| topic.blocked, None, "Logs that cannot be cleaned."),
    ];
    for (name, pick, unit, help) in gauges {
        let mut family = encoder.encode_descriptor(name, help, unit, GAUGE)?;
        for (topic, cleaned) in topics {
            ConstGauge::new(pick(cleaned) as i64).encode(family.encode_family(&[("topic", &**topic)])?)?;
        }
    }
    let help = "End of the last pass over a log, in seconds since 1970, by topic.";
    let mut family = encoder.encode_descriptor("topic_cleaned_timestamp", help, Some(&Unit::Seconds), GAUGE)?;
    for (topic, cleaned) in topics {
        let Some(ended_ms) = cleaned.last_ended_ms else { continue };
        ConstGauge::new(ended_ms as f64 / 1_000.0).encode(family.encode_family(&[("topic", &**topic)])?)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use prometheus_client::collector::Collector;
    use weir_protocol::ids::Offset;
    use weir_storage::manager::LastPass;

    use super::*;
    use crate::observe::metrics::render;

    #[derive(Debug)]
    struct Topics(Vec<(Arc<str>, CleanedTopic)>);

    impl Collector for Topics {
        fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> std::fmt::Result {
            encode_topics(&mut encoder, &self.0)
        }
    }

    #[test]
    fn the_logs_of_a_topic_add_up() {
        let log = |last, next| CleaningStatus {
            cleaned_to: Offset(5),
            clean_bytes: 100,
            dirty_bytes: 10,
            last,
            next,
            unreadable: vec![(Offset(0), "bad CRC".to_owned())],
        };
        let pass = |ended_ms| Some(LastPass { ended_ms, took_ms: 1, bytes_before: 300, bytes_after: 100 });
        let mut topic = CleanedTopic::default();
        topic.add(&log(pass(2_500), NextPass::Now));
        topic.add(&log(pass(1_000), NextPass::Blocked("broker 3 does not answer".to_owned())));
        topic.add(&log(None, NextPass::Never));
        assert_eq!((topic.size_bytes(), topic.unreadable_segments), (330, 3));
        let text = render(Topics(vec![("state".into(), topic), ("new".into(), CleanedTopic::default())]));
        for line in [
            "weir_topic_clean_bytes{topic=\"state\"} 300",
            "weir_topic_cleaning_saved_bytes{topic=\"state\"} 400",
            "weir_topic_cleaning_due{topic=\"state\"} 1",
            "weir_topic_cleaning_blocked{topic=\"state\"} 1",
            "weir_topic_cleaned_timestamp_seconds{topic=\"state\"} 2.5",
        ] {
            assert!(text.lines().any(|it| it == line), "{line} is not in {text}");
        }
        assert!(!text.contains("weir_topic_cleaned_timestamp_seconds{topic=\"new\"}"), "it was never cleaned");
    }
}
