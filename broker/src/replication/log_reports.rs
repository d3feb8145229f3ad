//! Reports to the controller on the logs of partitions that no replica can lead cleanly (KIP-966).
//!
//! Decides nothing: the controller elects the leader. It forgets the reports when another node becomes the active
//! controller, so a broker repeats them until the partition has a leader.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use weir_controller::decide::{LogReport, MAX_REPORTED_EPOCHS, ReportLogsRequest, awaits_reports};
use weir_controller::image::PartitionRegistration;
use weir_protocol::ids::{BrokerEpoch, LeaderEpoch};
use weir_storage::log::Log;

use super::ReplicaDependencies;
use crate::partition::{Partition, PartitionKey};
use crate::replication::files::FileTask;

/// The pause after a report. It doubles while there is nothing new to report, because a missing broker may stay away.
const FIRST_INTERVAL: Duration = Duration::from_millis(500);
/// The longest pause. It is bounded because a new active controller knows no reports.
const MAX_INTERVAL: Duration = Duration::from_secs(4);
/// The most partitions in one report; the next report continues with the others.
const MAX_REPORTED: usize = 10_000;

/// The partitions whose log reports the controller waits for.
#[derive(Default)]
pub(super) struct LogReports {
    waiting: BTreeMap<PartitionKey, (Weak<Partition>, LeaderEpoch)>,
    due: Option<Instant>,
    /// The pause after the next report.
    interval: Duration,
    /// The last partition of the previous report, unless that was the last report of a round.
    reported_to: Option<PartitionKey>,
    /// Number of logs that were open at the last report.
    open: usize,
}

impl LogReports {
    /// Notes whether the controller waits for reports on a partition, by its new registration.
    pub(super) fn note(&mut self, partition: &Arc<Partition>, registration: &PartitionRegistration) {
        if awaits_reports(registration) {
            self.waiting.insert(partition.key(), (Arc::downgrade(partition), registration.leader_epoch));
            (self.due, self.interval) = (Some(Instant::now()), FIRST_INTERVAL);
        } else if !self.waiting.is_empty() {
            self.waiting.remove(&partition.key());
        }
    }

    /// Time of the next report, if one is due.
    pub(super) fn due(&self) -> Option<Instant> {
        self.due
    }

    /// Reports every log that is open, and has the others opened.
    pub(super) fn report(&mut self, dependencies: &ReplicaDependencies) {
        let mut open = Vec::new();
        self.waiting.retain(|key, (partition, leader_epoch)| {
            let Some(partition) = partition.upgrade() else { return false };
            match partition.opened_log() {
                // A write that does not return may hold the log's lock, and such a log cannot lead.
                Some(log) if !log.context().is_available() => {}
                Some(log) => open.push((*key, (Arc::clone(&log), *leader_epoch))),
                // The receiver ends only when the broker stops.
                None => drop(dependencies.files.send(FileTask::Open(partition))),
            }
            true
        });
        let (part, is_last) = next_part(&open, self.reported_to, MAX_REPORTED);
        self.reported_to = part.last().filter(|_| !is_last).map(|(key, _)| *key);
        let logs: Vec<_> =
            part.iter().filter_map(|(key, (log, leader_epoch))| report_on(*key, log, *leader_epoch)).collect();
        let open = open.len();
        let local = dependencies.partitions.local();
        let is_registered = local.epoch() != BrokerEpoch::NONE;
        let next = Instant::now() + self.interval;
        self.due = (!self.waiting.is_empty()).then_some(next);
        let is_news = std::mem::replace(&mut self.open, open) != open;
        if is_last {
            self.interval =
                if is_registered && !is_news { (self.interval * 2).min(MAX_INTERVAL) } else { FIRST_INTERVAL };
        }
        if logs.is_empty() || !is_registered {
            return;
        }
        let request = ReportLogsRequest { broker: local.id(), broker_epoch: local.epoch(), logs, others: Vec::new() };
        let controller = dependencies.controller.clone();
        dependencies.runtime.spawn(async move {
            // Without an active controller the request waits for one, but not beyond the next report.
            match controller.submit_by(request.into(), next.into()).await {
                Ok(_) if is_news => {
                    tracing::info!(
                        partitions = open,
                        "told the controller how far the logs of partitions without a leader reach"
                    );
                }
                Ok(_) => {}
                Err(error) => {
                    tracing::debug!(%error, "the controller accepted no report on partitions without a leader")
                }
            }
        });
    }
}

/// Returns the next `max` of the `open` partitions, which are in the order of their keys, and whether they end the
/// round. A round continues by key, because other partitions may come and go between its reports.
fn next_part<T>(
    open: &[(PartitionKey, T)],
    reported_to: Option<PartitionKey>,
    max: usize,
) -> (&[(PartitionKey, T)], bool) {
    let left = &open[reported_to.map_or(0, |last| open.partition_point(|(key, _)| *key <= last))..];
    (&left[..left.len().min(max)], left.len() <= max)
}

/// The report on a log; `None` if its disk has stopped answering a moment ago.
fn report_on((topic_id, partition): PartitionKey, log: &Log, leader_epoch: LeaderEpoch) -> Option<LogReport> {
    let epochs = log.newest_epochs(MAX_REPORTED_EPOCHS).ok()?;
    let epochs: Vec<_> = epochs.into_iter().map(|entry| (entry.epoch, entry.start_offset)).collect();
    Some(LogReport {
        topic_id,
        partition,
        leader_epoch,
        last_epoch: epochs.last().map_or(LeaderEpoch::NONE, |(epoch, _)| *epoch),
        log_end: log.log_end_offset(),
        epochs,
    })
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;
    use weir_protocol::ids::PartitionIndex;

    use super::*;

    #[test]
    fn a_round_skips_no_partition_while_others_come_and_go() {
        let key = |index| (Uuid::nil(), PartitionIndex(index));
        let part = |open: &[i32], reported_to: Option<i32>| {
            let open: Vec<_> = open.iter().map(|index| (key(*index), ())).collect();
            let (part, is_last) = next_part(&open, reported_to.map(key), 2);
            (part.iter().map(|((_, index), ())| index.get()).collect::<Vec<_>>(), is_last)
        };
        assert_eq!(part(&[1, 2, 3, 4, 5], None), (vec![1, 2], false));
        assert_eq!(part(&[3, 4, 5], Some(2)), (vec![3, 4], false), "1 and 2 have a leader by now");
        assert_eq!(part(&[0, 1, 2, 3, 5], Some(4)), (vec![5], true));
        assert_eq!(part(&[1, 2], Some(4)), (vec![], true));
        assert_eq!(part(&[1, 2], None), (vec![1, 2], true));
    }
}
