//! Reports of brokers on their logs, kept while this node is the active controller: soft state behind
//! [`ReportLogsRequest`].
//!
//! Decides nothing. The reports on a partition are dropped once it has a leader; until then brokers repeat them. If
//! partitions wait for long because brokers are away, the log says so.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use weir_controller::decide::{ElectLeadersRequest, Report, ReportLogsRequest, awaits_reports, missing_reports};
use weir_controller::image::MetadataImage;
use weir_protocol::ids::{PartitionIndex, TopicId};
use weir_protocol::ordered::Ordered;

/// Largest number of reports kept. A broker repeats a report for which there was no room.
const MAX_REPORTS: usize = 1_000_000;

/// Time that a partition waits before the log names the missing brokers, and the interval at which the log repeats
/// that.
const PATIENCE: Duration = Duration::from_secs(30);

/// The last report of each replica of one partition.
#[derive(Debug)]
struct Reports {
    since: Instant,
    logs: Vec<Report>,
}

/// The last report of each replica, by partition.
#[derive(Debug, Default)]
pub(crate) struct LogReports {
    reports: HashMap<(TopicId, PartitionIndex), Reports>,
    count: usize,
    /// Time at which the log last named missing brokers.
    logged_at: Option<Instant>,
}

impl LogReports {
    /// Stores the reports in `request`, and adds to it those of other brokers on the same partitions.
    pub(super) fn complete(&mut self, now: Instant, image: &MetadataImage, request: &mut ReportLogsRequest) {
        self.forget_partitions_with_leaders(image);
        request.others.clear();
        for log in &request.logs {
            let waits = image.partition(log.topic_id, log.partition).is_some_and(|partition| awaits_reports(partition));
            if !waits || self.count >= MAX_REPORTS {
                continue;
            }
            let reports = self.reports.entry((log.topic_id, log.partition));
            let Reports { logs: reports, .. } = reports.or_insert_with(|| Reports { since: now, logs: Vec::new() });
            request.others.extend(reports.iter().filter(|(broker, ..)| *broker != request.broker).cloned());
            let before = reports.len();
            reports.retain(|(broker, ..)| *broker != request.broker);
            reports.push((request.broker, request.broker_epoch, log.clone()));
            self.count += reports.len() - before;
        }
        self.log_missing_brokers(now, image);
    }

    /// Logs how many partitions have waited for long, for which brokers, and what an operator can do.
    fn log_missing_brokers(&mut self, now: Instant, image: &MetadataImage) {
        let is_long_ago = |since: Instant| now.saturating_duration_since(since) >= PATIENCE;
        if self.logged_at.is_some_and(|logged_at| !is_long_ago(logged_at)) {
            return;
        }
        let waiting: Vec<_> = self.reports.iter().filter(|(_, reports)| is_long_ago(reports.since)).collect();
        if waiting.is_empty() {
            return;
        }
        let missing =
            waiting.iter().flat_map(|(partition, reports)| missing_reports(image, **partition, &reports.logs));
        let mut missing = missing.into_set().iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        if missing.is_empty() {
            missing.push_str("none, but no log is known to have everything");
        }
        tracing::warn!(
            partitions = waiting.len(), %missing,
            "partitions have no leader: no replica is known to have all that was acknowledged; start the missing \
             brokers, which may have it, fix the disks of those that run, or run `weir cluster unregister` for those \
             that are gone for good; `weir partition elect --unclean TOPIC-PARTITION` elects the longest log that is \
             there and discards the rest"
        );
        self.logged_at = Some(now);
    }

    /// The reports on the partitions for which an operator requests an election.
    pub(super) fn reports_for(&self, image: &MetadataImage, request: &ElectLeadersRequest) -> Vec<Report> {
        let all = |reports: &Reports| reports.logs.clone();
        match &request.partitions {
            None => self.reports.values().flat_map(all).collect(),
            Some(partitions) => {
                let keys = partitions.iter().filter_map(|it| Some((image.topic_id(&it.topic)?, it.partition)));
                keys.filter_map(|key| self.reports.get(&key)).flat_map(all).collect()
            }
        }
    }

    /// Drops all reports, when this node becomes the active controller or stops being it.
    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }

    fn forget_partitions_with_leaders(&mut self, image: &MetadataImage) {
        self.reports.retain(|(topic, index), _| image.partition(*topic, *index).is_some_and(|p| awaits_reports(p)));
        self.count = self.reports.values().map(|reports| reports.logs.len()).sum();
    }
}
