//! How far the logs of a topic are compacted, as the brokers tell it. Apache Kafka tells nothing.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use serde::Serialize;
use tokio::time::timeout;
use weir_admin::text::quantity::rough_duration;
use weir_admin::topics::compaction::{between, in_words, saved, soonest};
use weir_client::{Admin, TopicMetadata};
use weir_controller::balance::Resource;
use weir_private::log_cleaning::{CleaningPass, LogCleaning, NextPass, UnreadableSegment};
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicPartition};
use weir_protocol::ordered::Ordered;

use crate::output::{self, numbers, words};

/// Longest wait for a broker's answer.
const PATIENCE: Duration = Duration::from_secs(5);

/// The partition and the broker of a replica.
pub(super) type Replica = (PartitionIndex, BrokerId);
/// The state of each replica's log.
pub(super) type Logs = BTreeMap<Replica, LogCleaning>;

/// The log of one replica.
#[derive(Clone, Debug, Serialize)]
pub(super) struct CompactedLog {
    broker: i32,
    /// Offset below which the log has at most one record of each key.
    cleaned_to: i64,
    clean_bytes: u64,
    dirty_bytes: u64,
    /// Null until the first pass after a start of the broker.
    last_pass: Option<CleaningPass>,
    next_pass: NextPass,
    unreadable_segments: Vec<UnreadableSegment>,
}

/// The topic's replicas on each broker.
pub(super) fn replicas(name: &str, topic: &TopicMetadata) -> BTreeMap<BrokerId, Vec<TopicPartition>> {
    let mut replicas: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (index, partition) in &topic.partitions {
        for broker in &partition.replicas {
            replicas.entry(*broker).or_default().push(TopicPartition::new(name, *index));
        }
    }
    replicas
}

/// Asks every broker of the topic. A broker that does not answer, or does not let this user ask, tells nothing.
pub(super) async fn ask(admin: &Admin, name: &str, topic: &TopicMetadata) -> Logs {
    let answers = replicas(name, topic).into_iter().map(async |(broker, partitions)| {
        let dirs = timeout(PATIENCE, admin.describe_cleaning(broker, Some(&partitions))).await;
        let replicas = dirs.ok().and_then(Result::ok).into_iter().flatten().flat_map(|dir| dir.replicas);
        replicas.filter_map(|it| Some(((it.partition.partition, broker), it.cleaning?))).collect::<Vec<_>>()
    });
    join_all(answers).await.into_iter().flatten().into_map()
}

/// The logs of one partition.
pub(super) fn of_partition(logs: &Logs, index: PartitionIndex) -> Vec<CompactedLog> {
    let logs = logs.iter().filter(|((partition, _), _)| *partition == index);
    logs.map(|((_, broker), log)| CompactedLog::new(*broker, log)).collect()
}

/// A line about the whole topic, and a table with the log of each leader and every log that something blocks. Takes the
/// index, the leader and the logs of each partition; `None` if there is nothing to tell.
pub(super) fn table<'a>(
    partitions: impl Iterator<Item = (i32, Option<i32>, &'a [CompactedLog])>,
    now_ms: i64,
) -> Option<String> {
    let (mut led, mut rows) = (Vec::new(), Vec::new());
    let mut omitted = 0_usize;
    for (partition, leader, logs) in partitions {
        omitted += usize::from(logs.iter().all(|log| leader != Some(log.broker)));
        for log in logs {
            let is_led = leader == Some(log.broker);
            if is_led {
                led.push(log);
            }
            if is_led || log.is_blocked() {
                rows.push(log.row(partition, now_ms));
            }
        }
    }
    let columns = [
        numbers("PARTITION"),
        numbers("BROKER"),
        words("LAST PASS"),
        numbers("SAVED"),
        numbers("NEW"),
        words("NEXT PASS"),
    ];
    (!rows.is_empty()).then(|| format!("{}\n\n{}", summary(&led, omitted, now_ms), output::table(columns, rows)))
}

/// The last and the next pass over any of the logs, and the bytes that the last passes over all of them saved.
/// `omitted` counts the partitions whose leader has reported no log.
fn summary(logs: &[&CompactedLog], omitted: usize, now_ms: i64) -> String {
    let passes = || logs.iter().filter_map(|log| log.last_pass);
    let last = passes().map(|pass| pass.ended_ms).max();
    let last = last.map_or_else(
        || "no pass yet".to_owned(),
        |ended_ms| format!("last pass {}, {} saved", ago(ended_ms, now_ms), size(passes().map(saved).sum())),
    );
    let next = soonest(logs.iter().map(|log| &log.next_pass));
    let next = next.map_or_else(|| "-".to_owned(), |next| in_words(next, now_ms, size));
    let (known, all) = (logs.len(), logs.len() + omitted);
    let scope = if omitted > 0 { format!(" ({known} of {all} partitions reported)") } else { String::new() };
    format!("compaction{scope}: {last}; next pass: {next}")
}

impl CompactedLog {
    fn new(broker: BrokerId, log: &LogCleaning) -> Self {
        Self {
            broker: broker.get(),
            cleaned_to: log.cleaned_to.get(),
            clean_bytes: log.clean_bytes,
            dirty_bytes: log.dirty_bytes,
            last_pass: log.last_pass,
            next_pass: log.next_pass.clone(),
            unreadable_segments: log.unreadable_segments.clone(),
        }
    }

    fn is_blocked(&self) -> bool {
        matches!(self.next_pass, NextPass::Blocked { .. }) || !self.unreadable_segments.is_empty()
    }

    fn row(&self, partition: i32, now_ms: i64) -> [String; 6] {
        let mut next = in_words(&self.next_pass, now_ms, size);
        if let Some(UnreadableSegment { base_offset, reason }) = self.unreadable_segments.first() {
            next.push_str(&format!("; the segment at offset {base_offset} cannot be read: {reason}"));
        }
        [
            partition.to_string(),
            self.broker.to_string(),
            output::or_dash(self.last_pass.map(|pass| ago(pass.ended_ms, now_ms))),
            output::or_dash(self.last_pass.map(|pass| size(saved(pass)))),
            size(self.dirty_bytes),
            next,
        ]
    }
}

/// Bytes for people.
pub(super) fn size(bytes: u64) -> String {
    Resource::DiskBytes.figure(bytes as f64).to_string()
}

fn ago(then_ms: i64, now_ms: i64) -> String {
    format!("{} ago", rough_duration(between(then_ms, now_ms)))
}

#[cfg(test)]
mod tests {
    use weir_protocol::ids::Offset;

    use super::*;

    const NOW_MS: i64 = 1_000_000;

    fn log(broker: i32, next_pass: NextPass) -> CompactedLog {
        CompactedLog {
            broker,
            cleaned_to: 100,
            clean_bytes: 1 << 20,
            dirty_bytes: 2048,
            last_pass: None,
            next_pass,
            unreadable_segments: Vec::new(),
        }
    }

    #[test]
    fn a_topic_is_told_by_its_leaders_and_by_what_is_blocked() {
        let pass = CleaningPass { ended_ms: NOW_MS - 180_000, took_ms: 5, bytes_before: 3 << 20, bytes_after: 1 << 20 };
        let cleaned = CompactedLog { last_pass: Some(pass), ..log(1, NextPass::At { at_ms: NOW_MS + 840_000 }) };
        let blocked = log(3, NextPass::Blocked { reason: "broker 4 does not answer".to_owned() });
        let unreadable = UnreadableSegment { base_offset: Offset(40), reason: "bad CRC".to_owned() };
        let damaged =
            CompactedLog { unreadable_segments: vec![unreadable], ..log(2, NextPass::AfterBytes { bytes: 1024 }) };
        let partitions: [(i32, Option<i32>, &[CompactedLog]); 2] =
            [(0, Some(1), &[cleaned, log(2, NextPass::Due), blocked]), (1, Some(2), &[log(1, NextPass::Due), damaged])];
        let expected = "compaction: last pass 3m ago, 2.0 MiB saved; next pass: within 14m\n\n\
                        PARTITION  BROKER  LAST PASS    SAVED      NEW  NEXT PASS\n        \
                        0       1  3m ago     2.0 MiB  2.0 KiB  within 14m\n        \
                        0       3  -                -  2.0 KiB  blocked: broker 4 does not answer\n        \
                        1       2  -                -  2.0 KiB  after 1.0 KiB more; the segment at offset 40 cannot be read: bad CRC";
        assert_eq!(table(partitions.into_iter(), NOW_MS).as_deref(), Some(expected));
    }

    #[test]
    fn nothing_is_told_where_the_cluster_tells_nothing() {
        assert_eq!(table([(0, Some(1), &[][..])].into_iter(), NOW_MS), None);
    }
}
