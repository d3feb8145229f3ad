//! `weir topic clean`: asks every broker with a replica to compact it now. Only Weir's brokers can be asked.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::Args;
use serde::Serialize;
use weir_admin::setting::{CLEANUP_POLICY, Setting, has_policy};
use weir_client::{Admin, CleaningAnswer, ItemResults, TopicMetadata};
use weir_private::log_cleaning::NextPass;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicPartition};
use weir_protocol::ordered::Ordered;

use super::compaction::{self, Logs, Replica, size};
use crate::admin::topic_lookup::find;
use crate::connection::candidates;
use crate::error::{CommandError, Failure};
use crate::input::help::examples;
use crate::output::{self, Format, joined};
use crate::terminal::progress::LateBar;

/// Interval between requests for the state of the passes that are still under way.
const POLL: Duration = Duration::from_millis(300);

/// Compact topics now, without waiting until compaction is due.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir topic clean orders", "weir topic clean orders --wait"])]
pub(super) struct Arguments {
    /// Their names.
    #[arg(required = true, add = candidates::topics())]
    names: Vec<String>,
    /// Wait until it is done, and show what it saved.
    #[arg(long)]
    wait: bool,
}

/// The logs of a topic that are compacted.
#[derive(Debug, Serialize)]
struct Cleaned {
    name: String,
    brokers: Vec<i32>,
    /// Size of the compacted part of all replicas together, before and after; null unless the command waited.
    bytes_before: Option<u64>,
    bytes_after: Option<u64>,
}

/// Why a topic, or a part of it, is not compacted.
#[derive(Debug, thiserror::Error)]
enum CleanError {
    #[error("topic {name} is not a compacted one: its {CLEANUP_POLICY} does not include compact")]
    Policy { name: String },
    #[error("broker {broker} cannot compact topic {name} on request: it runs Apache Kafka")]
    NotOffered { name: String, broker: BrokerId },
    #[error("broker {broker} does not compact topic {name}, partition {}: {reason}", joined(.partitions))]
    Refused { name: String, broker: BrokerId, partitions: Vec<i32>, reason: String },
    #[error("broker {broker} no longer reports how far topic {name} is compacted")]
    Silent { name: String, broker: BrokerId },
}

impl Failure for CleanError {
    fn hint(&self) -> Option<String> {
        match self {
            Self::Policy { name } => Some(format!(
                "`weir config set topic {name} {CLEANUP_POLICY}=compact` keeps only the last record of each key"
            )),
            Self::NotOffered { .. } => {
                Some("Apache Kafka compacts by itself, and sooner with a lower min.cleanable.dirty.ratio".to_owned())
            }
            Self::Refused { .. } => None,
            Self::Silent { name, .. } => Some(format!("`weir topic describe {name}` shows it once the broker is back")),
        }
    }
}

/// Asks for every topic, and reports the failures at the end.
pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let (mut cleaned, mut failures) = (Vec::new(), Vec::new());
    for name in &arguments.names {
        match clean(admin, name, arguments.wait, &mut failures).await {
            Ok(topic) => cleaned.extend(topic),
            Err(error) => failures.push(error),
        }
    }
    match format {
        Format::Json => output::print_json(&cleaned)?,
        Format::Table => cleaned.iter().try_for_each(|topic| output::print(&topic.sentence()))?,
    }
    CommandError::all(failures)
}

/// Asks the brokers of one topic. Returns `None` if none of them compacts it, and adds the reasons to `failures`.
async fn clean(
    admin: &Admin,
    name: &str,
    wait: bool,
    failures: &mut Vec<CommandError>,
) -> Result<Option<Cleaned>, CommandError> {
    let topic = find(admin, name).await?;
    let configs = admin.values_on_topics(&[name], &[CLEANUP_POLICY]).await;
    let configs = configs.map_err(|error| CommandError::client(format!("get the policy of topic {name}"), error))?;
    if !has_policy(&Vec::from_iter(configs.values().flatten().map(Setting::from)), "compact") {
        return Err(CleanError::Policy { name: name.to_owned() }.into());
    }
    let before = if wait { compaction::ask(admin, name, &topic).await } else { Logs::new() };
    let mut accepted = BTreeSet::new();
    for (broker, partitions) in compaction::replicas(name, &topic) {
        match admin.clean_now(broker, &partitions).await {
            Ok(answers) => {
                let partitions = judge((name, broker), answers, failures);
                accepted.extend(partitions.into_iter().map(|partition| (partition, broker)));
            }
            Err(error) => {
                failures.push(CommandError::client(format!("make broker {broker} compact topic {name}"), error));
            }
        }
    }
    if accepted.is_empty() {
        return Ok(None);
    }
    let brokers = accepted.iter().map(|(_, broker)| broker.get()).into_set();
    let brokers = brokers.into_iter().collect();
    let mut cleaned = Cleaned { name: name.to_owned(), brokers, bytes_before: None, bytes_after: None };
    if wait {
        let after = until_cleaned(admin, (name, &topic), &accepted, &before).await;
        failures.extend(cleaned.count(&accepted, &before, &after).into_iter().map(CommandError::from));
    }
    Ok(Some(cleaned))
}

/// The partitions that the broker compacts. The reasons why it does not compact others are added to `failures`.
fn judge(
    (name, broker): (&str, BrokerId),
    answers: ItemResults<TopicPartition, CleaningAnswer>,
    failures: &mut Vec<CommandError>,
) -> Vec<PartitionIndex> {
    let mut accepted = Vec::new();
    let mut refused: BTreeMap<String, Vec<i32>> = BTreeMap::new();
    let mut is_offered = true;
    for (partition, answer) in answers {
        match answer {
            Ok(CleaningAnswer::Accepted) => accepted.push(partition.partition),
            Ok(CleaningAnswer::Refused(reason)) => {
                refused.entry(reason).or_default().push(partition.partition.get());
            }
            Ok(CleaningAnswer::NotOffered) => is_offered = false,
            Err(error) => failures.push(CommandError::client(format!("compact {partition}"), error)),
        }
    }
    if !is_offered {
        failures.push(CleanError::NotOffered { name: name.to_owned(), broker }.into());
    }
    let refused = refused.into_iter().map(|(reason, partitions)| CleanError::Refused {
        name: name.to_owned(),
        broker,
        partitions,
        reason,
    });
    failures.extend(refused.map(CommandError::from));
    accepted
}

/// Waits until a pass over each of these logs has ended that began after the state `before`. Returns the state of all
/// logs.
async fn until_cleaned(
    admin: &Admin,
    (name, topic): (&str, &TopicMetadata),
    accepted: &BTreeSet<Replica>,
    before: &Logs,
) -> Logs {
    // A pass that was under way has missed the newest records, so the next one counts.
    let was_running = |log: &Replica| before.get(log).is_some_and(|log| log.next_pass == NextPass::Running);
    let mut passes_left = accepted.iter().map(|log| (*log, 1 + u8::from(was_running(log)))).into_map();
    let mut bar = LateBar::new("compacting");
    let mut earlier = before.clone();
    loop {
        let logs = compaction::ask(admin, name, topic).await;
        passes_left.retain(|log, passes| {
            let Some(now) = logs.get(log) else { return false };
            *passes -= u8::from(now.last_pass != earlier.get(log).and_then(|log| log.last_pass));
            *passes > 0 && matches!(now.next_pass, NextPass::Due | NextPass::Running)
        });
        if passes_left.is_empty() {
            return logs;
        }
        bar.set_left(passes_left.len() as u64);
        earlier = logs;
        tokio::time::sleep(POLL).await;
    }
}

impl Cleaned {
    /// Adds up the passes that have ended since `before`, and returns the reasons why some have not.
    fn count(&mut self, accepted: &BTreeSet<Replica>, before: &Logs, after: &Logs) -> Vec<CleanError> {
        let (mut bytes_before, mut bytes_after) = (0, 0);
        let (mut blocked, mut silent) = (Vec::new(), BTreeSet::new());
        for log in accepted {
            let (partition, broker) = log;
            let Some(now) = after.get(log) else {
                silent.insert(*broker);
                continue;
            };
            let pass = now.last_pass.filter(|pass| before.get(log).and_then(|log| log.last_pass) != Some(*pass));
            match (pass, &now.next_pass) {
                (Some(pass), _) => {
                    bytes_before += pass.bytes_before;
                    bytes_after += pass.bytes_after;
                }
                (None, NextPass::Blocked { reason }) => blocked.push(CleanError::Refused {
                    name: self.name.clone(),
                    broker: *broker,
                    partitions: vec![partition.get()],
                    reason: reason.clone(),
                }),
                // There was nothing to do.
                (None, _) => {}
            }
        }
        (self.bytes_before, self.bytes_after) = (Some(bytes_before), Some(bytes_after));
        let silent = silent.into_iter().map(|broker| CleanError::Silent { name: self.name.clone(), broker });
        blocked.into_iter().chain(silent).collect()
    }

    fn sentence(&self) -> String {
        let plural = if self.brokers.len() == 1 { "" } else { "s" };
        let brokers = format!("broker{plural} {}", joined(&self.brokers));
        match self.bytes_before.zip(self.bytes_after) {
            None => format!("{brokers} will compact topic {} now", self.name),
            Some((before, after)) if after < before => {
                format!("topic {} went from {} to {} on {brokers}", self.name, size(before), size(after))
            }
            Some(_) => format!("topic {} had nothing to remove on {brokers}", self.name),
        }
    }
}

#[cfg(test)]
mod tests {
    use weir_private::log_cleaning::{CleaningPass, LogCleaning};
    use weir_protocol::ids::{Offset, PartitionEpoch, TopicId};

    use super::*;

    fn log(ended_ms: Option<i64>, next_pass: NextPass) -> LogCleaning {
        let pass = |ended_ms| CleaningPass { ended_ms, took_ms: 1, bytes_before: 4096, bytes_after: 1024 };
        LogCleaning {
            topic_id: TopicId::nil(),
            partition_epoch: PartitionEpoch(0),
            cleaned_to: Offset(0),
            clean_bytes: 0,
            dirty_bytes: 0,
            last_pass: ended_ms.map(pass),
            next_pass,
            unreadable_segments: Vec::new(),
        }
    }

    #[test]
    fn only_passes_since_the_request_count_and_a_blocked_log_is_told() {
        let key = |broker| (PartitionIndex(0), BrokerId(broker));
        let blocked = || NextPass::Blocked { reason: "the disk is full".to_owned() };
        let before = Logs::from([(key(1), log(Some(5), NextPass::Never)), (key(2), log(Some(5), blocked()))]);
        let after = Logs::from([(key(1), log(Some(9), NextPass::Never)), (key(2), log(Some(5), blocked()))]);
        let mut cleaned =
            Cleaned { name: "orders".to_owned(), brokers: vec![1, 2, 3], bytes_before: None, bytes_after: None };
        assert_eq!(cleaned.sentence(), "brokers 1,2,3 will compact topic orders now");
        let failures = cleaned.count(&[1, 2, 3].map(key).into(), &before, &after);
        let failures: Vec<_> = failures.iter().map(ToString::to_string).collect();
        assert_eq!(
            failures,
            [
                "broker 2 does not compact topic orders, partition 0: the disk is full",
                "broker 3 no longer reports how far topic orders is compacted",
            ]
        );
        assert_eq!(cleaned.sentence(), "topic orders went from 4.0 KiB to 1.0 KiB on brokers 1,2,3");
    }

    #[test]
    fn a_cluster_that_cannot_be_asked_is_told_once_for_each_broker() {
        let partition = |index| TopicPartition::new("orders", PartitionIndex(index));
        let answers = (0..50).map(|index| (partition(index), Ok(CleaningAnswer::NotOffered))).collect();
        let mut failures = Vec::new();
        assert_eq!(judge(("orders", BrokerId(1)), answers, &mut failures), []);
        assert!(matches!(&failures[..], [failure] if failure.to_string().contains("Apache Kafka")), "{failures:?}");
    }
}
