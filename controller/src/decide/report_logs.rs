//! ReportLogs (Weir's own): a broker reports how far its logs reach, for partitions without a replica that is known to
//! be complete.
//!
//! ```text
//!   ISR and eligible leaders are empty: every member restarted uncleanly
//!     --> every registered replica reports, whether it was in sync or not
//!       --> the leader is the replica with the longest log that contradicts no last known replica
//! ```
//!
//! This is KIP-966's unclean recovery: it loses no record that one of the replicas had flushed. The last known replicas
//! had every committed record before they lost the ends of their logs. A replica that left the ISR earlier may have
//! flushed more than they kept, but also records that were never committed, so its log counts only if it continues
//! theirs. Comparing only epochs and lengths, as Raft does, is not enough: a Kafka leader commits records of earlier
//! epochs without writing one of its own.
//!
//! The log of an absent replica may have any length, so the partition waits for it without limit. An unregistered
//! broker is gone for good and is not awaited. If no last known replica is left, their records are gone with them, and
//! only an unclean election gives the partition a leader. Kafka's controller would ask the brokers (GetReplicaLogInfo).
//! Here the brokers see in the metadata that their reports are needed, and repeat them until there is a leader. The
//! reports are soft state of the active controller.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};
use weir_protocol::ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId};

use super::election::{self, Election, ElectionRules, ElectionRulesByTopic, Target};
use super::register_broker::check_broker_epoch;
use super::{ApiError, Context, Decision};
use crate::image::{MetadataImage, PartitionRegistration};
use crate::record::MetadataRecord;

/// A broker's report on its logs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportLogsRequest {
    /// The broker.
    pub broker: BrokerId,
    /// Its epoch.
    pub broker_epoch: BrokerEpoch,
    /// Its logs.
    pub logs: Vec<LogReport>,
    /// Reports of other brokers on the same partitions; the active controller adds them.
    #[serde(default)]
    pub others: Vec<Report>,
}

/// Most leader epochs in a report.
pub const MAX_REPORTED_EPOCHS: usize = 16;

/// The extent of a replica's log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogReport {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// The leader epoch of the partition at the time of the report.
    pub leader_epoch: LeaderEpoch,
    /// The leader epoch of its last record, or `LeaderEpoch::NONE`.
    pub last_epoch: LeaderEpoch,
    /// Its log end offset.
    pub log_end: Offset,
    /// The newest leader epochs of its records, each with the offset of its first record, oldest first.
    #[serde(default)]
    pub epochs: Vec<(LeaderEpoch, Offset)>,
}

impl LogReport {
    /// Whether this log has all records of `shorter`, and more.
    fn continues(&self, shorter: &Self) -> bool {
        self.log_end > shorter.log_end && self.has_all_of(shorter)
    }

    /// Whether this log has all records of `shorter`: the last of them has the same leader epoch in both.
    fn has_all_of(&self, shorter: &Self) -> bool {
        let begun = self.epochs.partition_point(|(_, start)| *start < shorter.log_end);
        let has_last_record = match (begun.checked_sub(1), self.epochs.first()) {
            _ if shorter.last_epoch == LeaderEpoch::NONE => true,
            (Some(epoch), _) => self.epochs[epoch].0 == shorter.last_epoch,
            // The oldest listed epoch starts at the end of `shorter` or later. It may in fact have started earlier:
            // records up to there were deleted.
            (None, Some((oldest, _))) => shorter.last_epoch <= *oldest,
            (None, None) => shorter.last_epoch <= self.last_epoch,
        };
        self.log_end >= shorter.log_end && has_last_record
    }
}

/// A broker, its epoch when it made the report, and the report.
pub type Report = (BrokerId, BrokerEpoch, LogReport);

/// The brokers whose reports a partition still waits for.
pub fn missing_reports(
    image: &MetadataImage,
    (topic, partition): (TopicId, PartitionIndex),
    reports: &[Report],
) -> Vec<BrokerId> {
    let partition = image.partition(topic, partition).filter(|partition| awaits_reports(partition));
    partition.map_or_else(Vec::new, |partition| {
        LeaderlessPartition::new(image, partition, reports.iter()).missing_reports().collect()
    })
}

/// Number of partitions that got a leader, or the reason why the request was refused.
pub type ReportLogsResponse = Result<usize, ApiError>;

/// Whether a partition waits for reports: it has no leader, no replica is known to hold every committed record, and
/// there are several replicas to compare.
pub fn awaits_reports(partition: &PartitionRegistration) -> bool {
    let nobody_holds_all = partition.isr.is_empty() && partition.eligible_leader_replicas().is_empty();
    !partition.has_leader() && nobody_holds_all && partition.replicas.len() > 1
}

pub(super) fn decide(
    image: &MetadataImage,
    request: &ReportLogsRequest,
    context: &mut Context<'_>,
) -> Decision<ReportLogsResponse> {
    if let Err(error) = check_broker_epoch(image, request.broker, request.broker_epoch) {
        return Decision::unchanged(Err(error));
    }
    let others = by_partition(&request.others);
    let mut rules = ElectionRulesByTopic::new(image, context.of_elections());
    let elected = request.logs.iter().filter_map(|log| elect(image, request, log, &others, &mut rules));
    let records: Vec<_> = elected.collect();
    let count = records.len();
    Decision { records, response: Ok(count) }
}

fn elect(
    image: &MetadataImage,
    request: &ReportLogsRequest,
    log: &LogReport,
    others: &ReportsByPartition<'_>,
    rules: &mut ElectionRulesByTopic<'_>,
) -> Option<MetadataRecord> {
    let topic = image.topic(log.topic_id)?;
    let partition = topic.partition(log.partition).filter(|partition| awaits_reports(partition))?;
    let own = (request.broker, request.broker_epoch, log.clone());
    let id = (log.topic_id, log.partition);
    let reports = others.get(&id).into_iter().flatten().copied().chain([&own]);
    let rules = rules.of(topic);
    let leader = LeaderlessPartition::new(image, partition, reports)
        .new_leader(rules.min_isr.is_none_or(|min_isr| min_isr <= 1))?;
    let rules = ElectionRules { election: Election::Appointed(leader), ..rules };
    let acceptable = |id: BrokerId| election::is_acceptable_leader(image, partition, id);
    election::partition_change(partition, id, Target::unchanged(partition), rules, &acceptable)
        .map(MetadataRecord::from)
}

/// Reports by partition.
pub(super) type ReportsByPartition<'a> = HashMap<(TopicId, PartitionIndex), Vec<&'a Report>>;

pub(super) fn by_partition(reports: &[Report]) -> ReportsByPartition<'_> {
    let mut sorted = ReportsByPartition::new();
    for report in reports {
        sorted.entry((report.2.topic_id, report.2.partition)).or_default().push(report);
    }
    sorted
}

/// A partition that waits for reports, and its valid reports.
pub(super) struct LeaderlessPartition<'a> {
    image: &'a MetadataImage,
    partition: &'a PartitionRegistration,
    /// At most one for each replica, made in its current broker epoch; each of these replicas can lead.
    reports: Vec<&'a Report>,
}

impl<'a> LeaderlessPartition<'a> {
    pub(super) fn new(
        image: &'a MetadataImage,
        partition: &'a PartitionRegistration,
        reports: impl Iterator<Item = &'a Report>,
    ) -> Self {
        // While the partition has no leader, none of its logs grows: a report stays valid until its broker restarts.
        let counts = |(id, epoch, report): &&Report| {
            report.leader_epoch == partition.leader_epoch
                && partition.replicas.contains(id)
                && image.broker(*id).is_some_and(|broker| broker.epoch == *epoch)
                && election::is_acceptable_leader(image, partition, *id)
        };
        Self { image, partition, reports: reports.filter(counts).collect() }
    }

    /// The registered replicas without a valid report: their logs may have any length.
    pub(super) fn missing_reports(&self) -> impl Iterator<Item = BrokerId> {
        let is_missing = move |id: &BrokerId| self.image.broker(*id).is_some() && !self.has_reported(id);
        self.partition.replicas.iter().copied().filter(is_missing)
    }

    fn has_reported(&self, id: &BrokerId) -> bool {
        self.reports.iter().any(|report| report.0 == *id)
    }

    /// Chooses the new leader once no other replica can have more records.
    ///
    /// If one replica was enough to acknowledge a write (`one_sufficed`), every log that continues those of the last
    /// known replicas may hold acknowledged records. If such logs contradict each other, none is chosen.
    fn new_leader(&self, one_sufficed: bool) -> Option<BrokerId> {
        let has_last_known = self.partition.last_known_elr().iter().any(|id| self.has_reported(id));
        let is_complete = has_last_known && self.missing_reports().next().is_none();
        let (known, longer) = self.candidates();
        let leader = longest_of(&longer).or(known).filter(|_| is_complete)?;
        (!one_sufficed || longer.iter().all(|other| leader.2.has_all_of(&other.2))).then_some(leader.0)
    }

    /// The replica with the longest log among those that have reported, even if reports are missing.
    pub(super) fn longest(&self) -> Option<BrokerId> {
        let (known, longer) = self.candidates();
        longest_of(&longer).or(known).map(|report| report.0)
    }

    /// Returns the longest log of the last known replicas, and the logs of other replicas that continue it.
    fn candidates(&self) -> (Option<&'a Report>, Vec<&'a Report>) {
        let last_known = self.partition.last_known_elr();
        let (known, others): (Vec<&Report>, Vec<&Report>) =
            self.reports.iter().copied().partition(|(id, ..)| last_known.contains(id));
        // Among equal logs, that of the last leader is preferred; it is the first of the last known replicas.
        let led_last = |report: &Report| last_known.first() == Some(&report.0);
        let known = known.into_iter().max_by_key(|report| (length(report), led_last(report)));
        let continues = |other: &&Report| known.is_none_or(|known| other.2.continues(&known.2));
        (known, others.into_iter().filter(continues).collect())
    }
}

fn longest_of<'a>(reports: &[&'a Report]) -> Option<&'a Report> {
    reports.iter().copied().max_by_key(|report| length(report))
}

/// Sort key for logs, as in Raft: the epoch of the last record, then the log end.
fn length((_, _, report): &Report) -> (LeaderEpoch, Offset) {
    (report.last_epoch, report.log_end)
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;
    use weir_protocol::ids::PartitionEpoch;

    use super::*;
    use crate::record::{PartitionRecord, RegisterBrokerRecord, TopicRecord};

    const TOPIC: Uuid = Uuid::from_u128(7_000);

    /// An image with brokers 1 and 2, and a leaderless partition on them and on broker 3, which is unregistered.
    fn leaderless() -> MetadataImage {
        let mut image = MetadataImage::default();
        for id in [1, 2] {
            let broker = RegisterBrokerRecord {
                broker: BrokerId(id),
                is_migrating_zk_broker: false,
                incarnation_id: Uuid::from_u128(1),
                broker_epoch: BrokerEpoch(10),
                endpoints: Vec::new(),
                features: Vec::new(),
                rack: None,
                fenced: false,
                in_controlled_shutdown: false,
                log_dirs: Vec::new(),
                cordoned_log_dirs: None,
            };
            image.apply(&broker.into()).expect("a record that fits");
        }
        let partition = PartitionRecord {
            isr: Vec::new(),
            leader: BrokerId::NONE,
            leader_epoch: LeaderEpoch(5),
            partition_epoch: PartitionEpoch(5),
            last_known_elr: Some(vec![BrokerId(1)]),
            ..PartitionRecord::new(TOPIC, PartitionIndex(0), [1, 2, 3].map(BrokerId).to_vec())
        };
        for record in [TopicRecord { name: "topic".into(), topic_id: TOPIC }.into(), MetadataRecord::from(partition)] {
            image.apply(&record).expect("a record that fits");
        }
        image
    }

    #[test]
    fn brokers_that_are_there_and_have_not_reported_are_missing() {
        let log = LogReport {
            topic_id: TOPIC,
            partition: PartitionIndex(0),
            leader_epoch: LeaderEpoch(5),
            last_epoch: LeaderEpoch(4),
            log_end: Offset(9),
            epochs: Vec::new(),
        };
        let reports = [(BrokerId(1), BrokerEpoch(10), log)];
        assert_eq!(missing_reports(&leaderless(), (TOPIC, PartitionIndex(0)), &reports), [BrokerId(2)]);
    }
}
