//! The rules that hold after every event.
//!
//! | rule | broken when |
//! |---|---|
//! | one leader an epoch | two brokers lead a partition in the same leader epoch |
//! | the committed prefix never changes | a leader's high watermark covers a record that differs from what was committed there |
//! | the high watermark never goes back | a leader reports a lower one than before in the same epoch |
//! | in-sync replicas are complete | a member of the ISR, or an eligible leader, as the controller knows them, lacks a committed record |
//! | nothing acknowledged is lost or moved | an acknowledged record is not committed at its acknowledged offset |
//! | only records that no replica has are lost | the elected leader lacks a committed record that another replica has |
//!
//! The last rule is what remains of the others once several machines have lost power, or their disks, together. Records
//! that no replica has any more are given up with the election, and claims of leaders of earlier epochs no longer
//! count. Where unclean elections are allowed, the new leader's log counts, whatever the others have.
//!
//! The rules of the metadata are in [`crate::metadata_rules`], those of the groups in [`crate::group::rules`], and those
//! of transactions in [`crate::transaction::rules`].

use std::collections::BTreeMap;

use weir_broker::partition::decide::LocalLog;
use weir_controller::image::PartitionRegistration;
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset};

use crate::broker::Broker;
use crate::controller::UncleanElection;
use crate::coordination::records::Records;
use crate::group::rules::{GroupRules, Rule};
use crate::model_log::ModelLog;
use crate::planted::Bug;
use crate::replica::Claim;
use crate::topics::{COORDINATOR_PARTITION, PARTITIONS};
use crate::transaction::rules::TransactionRules;

/// The committed records of one partition.
#[derive(Default)]
struct Committed {
    values: Vec<u64>,
    /// The epoch of the last election that gave records up; claims of earlier leaders no longer count.
    since: LeaderEpoch,
    /// Whether an election gave up records that no remaining replica has, but its winner never led: the next election
    /// may give up the same records.
    is_given_up: bool,
    last_acknowledged: Option<u64>,
}

pub(crate) struct Checker {
    committed: Vec<Committed>,
    leaders: BTreeMap<(usize, LeaderEpoch), (BrokerId, Offset)>,
    pub(crate) acknowledged: usize,
    /// Committed records that were given up because no replica had them any more, or unclean elections were allowed.
    pub(crate) lost: usize,
    pub(crate) groups: GroupRules,
    /// Present if this world has transactions.
    pub(crate) transactions: Option<TransactionRules>,
    broken: Option<String>,
}

impl Checker {
    pub(crate) fn new(records: Records, bug: Option<Bug>) -> Self {
        Self {
            committed: PARTITIONS.iter().map(|_| Committed::default()).collect(),
            leaders: BTreeMap::new(),
            acknowledged: 0,
            lost: 0,
            groups: GroupRules::new(records, bug.and_then(Bug::group_rule)),
            transactions: None,
            broken: None,
        }
    }

    pub(crate) fn broken(&self) -> Option<&str> {
        self.broken
            .as_deref()
            .or(self.groups.broken.as_deref())
            .or_else(|| self.transactions.as_ref()?.broken.as_deref())
    }

    pub(crate) fn last_acknowledged(&self, partition: usize) -> Option<u64> {
        self.committed[partition].last_acknowledged
    }

    pub(crate) fn break_rule(&mut self, what: String) {
        self.broken.get_or_insert(what);
    }

    /// Checks the claims that a broker made in its last step against the known committed records.
    pub(crate) fn check_claims(&mut self, broker: &mut Broker, claims: &[Claim]) {
        for claim in claims {
            if claim.epoch < self.committed[claim.partition].since {
                continue;
            }
            self.check_epoch(broker.id, claim);
            self.commit(claim.partition, &broker.replicas[claim.partition].log, claim.high_watermark, broker.id);
        }
        if let Some(rules) = &mut self.transactions {
            claims.iter().for_each(|claim| rules.check_log(claim.partition, &self.committed[claim.partition].values));
        } else if claims.iter().any(|claim| claim.partition == COORDINATOR_PARTITION) {
            self.groups.check_log(&self.committed[COORDINATOR_PARTITION].values);
        }
        if let Some(what) = broker.groups.differs.take() {
            let id = broker.id;
            self.groups
                .break_rule(Rule::StateIsTheLogs, || format!("broker {id} holds what its log does not give: {what}"));
        }
    }

    fn check_epoch(&mut self, broker: BrokerId, claim: &Claim) {
        let Claim { partition, epoch, high_watermark, is_told } = *claim;
        let known = self.leaders.entry((partition, epoch)).or_insert((broker, Offset(0)));
        let (leader, told) = *known;
        if is_told {
            *known = (broker, high_watermark);
        }
        if leader != broker {
            self.break_rule(format!("brokers {leader} and {broker} lead partition {partition} in epoch {epoch}"));
        }
        if is_told && high_watermark < told {
            let went = format!("from {told} to {high_watermark} in epoch {epoch}");
            self.break_rule(format!("the high watermark of partition {partition} went back {went}"));
        }
    }

    /// Checks that a leader's committed records begin with the known ones, and notes the new ones.
    fn commit(&mut self, partition: usize, log: &ModelLog, high_watermark: Offset, leader: BrokerId) {
        let end = usize::try_from(high_watermark.get()).unwrap_or(0);
        let Some(here) = log.entries().get(..end) else {
            return self.break_rule(format!("leader {leader} of partition {partition} commits {end} and has less"));
        };
        let committed = &mut self.committed[partition].values;
        let both = committed.len().min(end);
        // Comparing the last records is enough here; `check_everything` compares all.
        let from = both.saturating_sub(20);
        let differs = (from..both).find(|at| here[*at].value != committed[*at]);
        committed.extend(here.iter().skip(both).map(|entry| entry.value));
        if let Some(at) = differs {
            self.break_rule(format!("leader {leader} of partition {partition} has another record at offset {at}"));
        }
    }

    /// Checks that a broker has every committed record, if it is in the ISR or an eligible leader.
    pub(crate) fn check_isr(&mut self, partition: usize, registration: &PartitionRegistration, broker: &Broker) {
        let committed = &self.committed[partition].values;
        let Some(last) = committed.len().checked_sub(1) else { return };
        let is_eligible = registration.eligible_leader_replicas().contains(&broker.id);
        // Until the broker has registered, the controller cannot know which records a power cut took.
        if !broker.is_known || !(registration.isr.contains(&broker.id) || is_eligible) {
            return;
        }
        let log = &broker.replicas[partition].log;
        if log.entries().get(last).map(|entry| entry.value) != Some(committed[last]) {
            let end = log.log_end_offset();
            let what = if is_eligible { "eligible for" } else { "in sync with" };
            let name = format!("broker {} is {what} partition {partition}", broker.id);
            self.break_rule(format!("{name} and lacks what is committed at {last}; its log ends at {end}"));
        }
    }

    pub(crate) fn check_everything(&mut self, broker: &Broker) {
        for (partition, replica) in broker.replicas.iter().enumerate() {
            let committed = &self.committed[partition].values;
            let same = replica.log.entries().iter().zip(committed).position(|(a, b)| a.value != *b);
            if let Some(at) = same {
                let name = format!("broker {} at offset {at} of partition {partition}", broker.id);
                self.break_rule(format!("{name} has not what is committed there"));
            }
        }
    }

    /// Checks the election of a leader that may lack committed records. `replicas` are those that the cluster has not
    /// given up. A leader that `is_placed_anew` deletes its earlier log of the partition, if it has one, as soon as it
    /// learns of its new replica.
    pub(crate) fn check_unclean_election<'a>(
        &mut self,
        election: UncleanElection,
        (is_allowed, is_placed_anew): (bool, bool),
        replicas: impl Iterator<Item = &'a Broker>,
    ) {
        let UncleanElection { partition, leader, epoch } = election;
        let committed = &mut self.committed[partition];
        let has = |broker: &Broker| {
            let entries = broker.replicas[partition].log.entries().iter();
            entries.zip(&committed.values).take_while(|(entry, value)| entry.value == **value).count()
        };
        let had: Vec<_> = replicas.map(|broker| (broker, has(broker))).collect();
        let elected = had.iter().find(|(broker, _)| broker.id == leader);
        if !is_allowed && elected.is_some_and(|(broker, _)| !broker.is_known) {
            // The broker has lost power since it reported its log, and never leads in this epoch: the controller is
            // about to learn of that, and elects again.
            committed.is_given_up |= had.iter().all(|(_, had)| *had < committed.values.len());
            return;
        }
        let is_allowed = std::mem::take(&mut committed.is_given_up) || is_allowed;
        let kept = elected.filter(|_| !(is_allowed && is_placed_anew)).map_or(0, |(_, had)| *had);
        if let Some((other, more)) = had.iter().max_by_key(|(_, had)| *had).filter(|(_, more)| *more > kept)
            && !is_allowed
        {
            let name = format!("broker {leader} was elected to lead partition {partition} in epoch {epoch}");
            let other = other.id;
            return self.break_rule(format!("{name} with {kept} committed records, and broker {other} has {more}"));
        }
        committed.since = epoch;
        let lost = committed.values.len() - kept;
        if lost > 0 {
            self.lost += lost;
            committed.values.truncate(kept);
            if partition == COORDINATOR_PARTITION {
                self.groups.start_over(epoch, &committed.values);
            }
        }
    }

    /// Checks a record that was acknowledged to a client.
    pub(crate) fn acknowledge(&mut self, partition: usize, epoch: LeaderEpoch, offset: Offset, value: u64) {
        let committed = &mut self.committed[partition];
        if epoch < committed.since {
            return;
        }
        self.acknowledged += 1;
        committed.last_acknowledged = Some(value);
        let at = usize::try_from(offset.get()).unwrap_or(usize::MAX);
        if committed.values.get(at) != Some(&value) {
            let name = format!("record {value} is acknowledged at {offset} of partition {partition}");
            self.break_rule(format!("{name} in epoch {epoch}, and is not committed there"));
        }
    }
}
