//! The metrics of the log cleaner: those of the process, and those of each compacted topic.

use std::collections::BTreeMap;
use std::sync::Arc;

use prometheus_client::encoding::DescriptorEncoder;
use weir_broker::partition::PartitionTable;
use weir_storage::manager::{CleaningStatus, LogManager, NextPass};

use super::table;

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
    let metrics = logs.metrics();
    table::CLEANER_PASSES.write(encoder, metrics.cleaner_passes.get())?;
    table::CLEANER_FAILURES.write(encoder, metrics.cleaner_failures.get())?;
    table::CLEANER_READ.write(encoder, metrics.cleaner_read_bytes.get())?;
    table::CLEANER_WRITTEN.write(encoder, metrics.cleaner_written_bytes.get())?;
    table::CLEANER_SAVED.write(encoder, metrics.cleaner_saved_bytes.get())?;
    table::CLEANER_REMOVED_RECORDS.write(encoder, metrics.cleaner_removed_records.get())?;
    let state = logs.cleaner_state();
    table::CLEANER_HIGHEST_DIRTY_RATIO.write(encoder, state.highest_dirty_ratio)?;
    table::CLEANER_OVERDUE.write(encoder, state.since_look_ms as f64 / 1e3)?;
    let unreadable: usize = topics.iter().map(|(_, topic)| topic.unreadable_segments).sum();
    table::LOG_UNREADABLE_SEGMENTS.write(encoder, unreadable)
}

/// Writes the metrics of each topic.
pub(super) fn encode_topics(
    encoder: &mut DescriptorEncoder<'_>,
    topics: &[(Arc<str>, CleanedTopic)],
) -> std::fmt::Result {
    let by_topic = |pick: fn(&CleanedTopic) -> u64| topics.iter().map(move |(name, topic)| ([name], pick(topic)));
    table::TOPIC_CLEAN.write_all(encoder, by_topic(|topic| topic.clean_bytes))?;
    table::TOPIC_DIRTY.write_all(encoder, by_topic(|topic| topic.dirty_bytes))?;
    table::TOPIC_CLEANING_SAVED.write_all(encoder, by_topic(|topic| topic.saved_bytes))?;
    table::TOPIC_CLEANING_DUE.write_all(encoder, by_topic(|topic| topic.due))?;
    table::TOPIC_CLEANING_BLOCKED.write_all(encoder, by_topic(|topic| topic.blocked))?;
    let ends = topics.iter().filter_map(|(name, topic)| Some(([name], topic.last_ended_ms? as f64 / 1e3)));
    table::TOPIC_CLEANED_TIMESTAMP.write_all(encoder, ends)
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
