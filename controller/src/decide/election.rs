//! Elects leaders and adjusts ISRs when brokers come and go.
//!
//! Owns [`partition_change`] (Kafka's `PartitionChangeBuilder`), [`departure_updates`] and [`arrival_updates`]
//! (`ReplicationControlManager.generateLeaderAndIsrUpdates`). Only a replica whose broker is active and whose log
//! directory is online can become leader. The order of preference is:
//!
//! 1. a member of the ISR;
//! 2. an eligible leader, if the ISR is empty;
//! 3. the replica with the longest log, once all that may hold committed records have reported (`report_logs`);
//! 4. any replica, if unclean elections are allowed.
//!
//! The last two may lack committed records, so the partition is marked as recovering. An ISR is emptied only if
//! eligible leaders are tracked. Otherwise its last members are the only record of where the committed records are.
//!
//! Within each of the first two groups, a replica whose disk has room comes before one that would refuse clients
//! ([`FullLogDirs`]).

use std::collections::HashMap;

use uuid::Uuid;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicId};

use super::catalog::{ConfigCatalog, unclean_election_enabled};
use super::eligible;
use super::full_log_dirs::FullLogDirs;
use crate::image::{DIRECTORY_UNASSIGNED, MetadataImage, PartitionRegistration, Topic};
use crate::record::{LeaderRecoveryState, MetadataRecord, PartitionChangeRecord};

/// The replica that an election prefers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Election {
    /// The preferred leader if it can lead, else any replica that can.
    Preferred,
    /// The current leader if it can lead, else any replica that can.
    Online,
    /// Like [`Election::Online`], but a replica outside the ISR if no other can lead.
    Unclean,
    /// Like [`Election::Unclean`], but no replica that a move is adding. Its election would delete the old replica, and so
    /// lose records that a cluster without the balancer keeps.
    UncleanBesideBalancer,
    /// This replica: its log is the longest, and no replica is known to hold every committed record.
    Appointed(BrokerId),
}

/// Inputs of elections besides the image.
#[derive(Clone, Copy)]
pub(super) struct ElectionContext<'a> {
    pub(super) catalog: &'a dyn ConfigCatalog,
    pub(super) full_log_dirs: &'a FullLogDirs,
}

/// The configs of a topic that its elections depend on, and the full disks.
#[derive(Clone, Copy, Debug)]
pub(super) struct ElectionRules<'a> {
    pub(super) election: Election,
    /// `min.insync.replicas`; `None` if eligible leaders are not tracked.
    pub(super) min_isr: Option<usize>,
    pub(super) full_log_dirs: &'a FullLogDirs,
}

/// The rules of each topic in a request, computed once a topic: `min.insync.replicas` may depend on all its partitions.
pub(super) struct ElectionRulesByTopic<'a> {
    image: &'a MetadataImage,
    context: ElectionContext<'a>,
    known: HashMap<TopicId, ElectionRules<'a>>,
}

impl<'a> ElectionRulesByTopic<'a> {
    pub(super) fn new(image: &'a MetadataImage, context: ElectionContext<'a>) -> Self {
        Self { image, context, known: HashMap::new() }
    }

    pub(super) fn of(&mut self, topic: &Topic) -> ElectionRules<'a> {
        *self.known.entry(topic.id).or_insert_with(|| election_rules(self.image, &topic.name, self.context))
    }
}

/// The state that a partition should get.
pub(super) struct Target {
    pub(super) isr: Vec<BrokerId>,
    /// Replicas that may have lost records they held.
    pub(super) lossy: Vec<BrokerId>,
    pub(super) leader_recovery_state: LeaderRecoveryState,
    pub(super) replicas: Vec<BrokerId>,
    pub(super) removing: Vec<BrokerId>,
    pub(super) adding: Vec<BrokerId>,
    /// The directories of replicas that the partition does not have yet.
    pub(super) directories: Vec<(BrokerId, Uuid)>,
}

impl Target {
    /// The partition's current state.
    pub(super) fn unchanged(partition: &PartitionRegistration) -> Self {
        Self {
            isr: partition.isr.to_vec(),
            lossy: Vec::new(),
            leader_recovery_state: partition.leader_recovery_state,
            replicas: partition.replicas.to_vec(),
            removing: partition.removing_replicas().to_vec(),
            adding: partition.adding_replicas().to_vec(),
            directories: Vec::new(),
        }
    }

    /// See [`PartitionRegistration::replication_factor`].
    pub(super) fn replication_factor(&self) -> usize {
        self.replicas.iter().filter(|replica| !self.adding.contains(replica)).count()
    }

    /// Ends the reassignment under way once every replica that it adds is in sync. If it removes more replicas than it
    /// adds, every remaining replica must be in sync, too (Kafka's
    /// `PartitionReassignmentReplicas.maybeCompleteReassignment`).
    fn complete_reassignment(&mut self) {
        if self.adding.is_empty() && self.removing.is_empty() {
            return;
        }
        let stays = |ids: &[BrokerId]| ids.iter().copied().filter(|id| !self.removing.contains(id)).collect::<Vec<_>>();
        let (isr, replicas) = (stays(&self.isr), stays(&self.replicas));
        let in_sync = |ids: &[BrokerId]| ids.iter().all(|id| isr.contains(id));
        let shrinks = self.adding.len() < self.removing.len();
        if isr.is_empty() || !in_sync(&self.adding) || (shrinks && !in_sync(&replicas)) {
            return;
        }
        (self.isr, self.replicas) = (isr, replicas);
        self.removing.clear();
        self.adding.clear();
    }

    fn directory_of(&self, partition: &PartitionRegistration, id: BrokerId) -> Uuid {
        let joining = || self.directories.iter().find(|(joining, _)| *joining == id).map(|(_, directory)| *directory);
        partition.directory_of(id).or_else(joining).unwrap_or(DIRECTORY_UNASSIGNED)
    }
}

/// The elected leader, by the group of replicas it comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Elected {
    InSync(BrokerId),
    /// It holds every committed record, but is not in the ISR, which is empty.
    Eligible(BrokerId),
    /// It may lack committed records.
    Uncleanly(BrokerId),
    NoLeader,
}

impl Elected {
    fn leader(self) -> BrokerId {
        match self {
            Self::InSync(leader) | Self::Eligible(leader) | Self::Uncleanly(leader) => leader,
            Self::NoLeader => BrokerId::NONE,
        }
    }
}

fn elect(
    partition: &PartitionRegistration,
    target: &Target,
    eligible: &[BrokerId],
    rules: ElectionRules<'_>,
    is_acceptable: &dyn Fn(BrokerId) -> bool,
) -> Elected {
    let leads_cleanly = |replica: &BrokerId| {
        let holds_all = target.isr.contains(replica) || (target.isr.is_empty() && eligible.contains(replica));
        holds_all && is_acceptable(*replica)
    };
    let preferred = if rules.election == Election::Preferred { target.replicas.first() } else { None };
    let candidates = preferred.into_iter().chain([&partition.leader]).chain(&target.replicas);
    let mut clean = candidates.copied().filter(leads_cleanly);
    if let Some(first) = clean.next() {
        let is_full = |replica| rules.full_log_dirs.is_full(partition, replica);
        let with_room = match is_full(first) {
            Some(true) => clean.find(|other| is_full(*other) == Some(false)),
            _ => None,
        };
        let leader = with_room.unwrap_or(first);
        return if target.isr.contains(&leader) { Elected::InSync(leader) } else { Elected::Eligible(leader) };
    }
    let nobody_holds_all = rules.min_isr.is_some() && target.isr.is_empty() && eligible.is_empty();
    let candidate = match (rules.election, &target.replicas[..]) {
        (Election::Appointed(candidate), _) => Some(candidate),
        // A sole replica is elected at once. Several replicas must first report how far their logs reach: a broker that
        // restarts uncleanly has lost an unknown part of its log, or all of it, and any other replica may have more.
        (_, [sole]) => Some(*sole),
        _ => None,
    };
    if let Some(leader) = candidate.filter(|candidate| nobody_holds_all && is_acceptable(*candidate)) {
        return Elected::Uncleanly(leader);
    }
    let last_known = partition.last_known_elr().iter().filter(|id| target.replicas.contains(id));
    // A replica that a reassignment adds comes last: it may have copied next to nothing yet.
    let settled = target.replicas.iter().filter(|id| !target.adding.contains(id));
    let outsider = last_known.chain(settled).chain(&target.replicas).copied().find(|replica| is_acceptable(*replica));
    match outsider {
        Some(leader) if rules.election == Election::Unclean => Elected::Uncleanly(leader),
        Some(leader) if rules.election == Election::UncleanBesideBalancer && !target.adding.contains(&leader) => {
            Elected::Uncleanly(leader)
        }
        _ => Elected::NoLeader,
    }
}

/// Returns the record that brings a partition to its target and elects a leader; `None` if nothing changes. The record
/// also ends a reassignment whose new replicas are all in sync.
pub(super) fn partition_change(
    partition: &PartitionRegistration,
    (topic_id, index): (TopicId, PartitionIndex),
    mut target: Target,
    rules: ElectionRules<'_>,
    is_acceptable: &dyn Fn(BrokerId) -> bool,
) -> Option<PartitionChangeRecord> {
    target.complete_reassignment();
    let mut eligible = rules.min_isr.map_or_else(Vec::new, |min_isr| eligible::eligible(partition, &target, min_isr));
    let elected = elect(partition, &target, &eligible, rules, is_acceptable);
    debug_assert!(elected == Elected::NoLeader || is_acceptable(elected.leader()), "{elected:?} is out of service");
    let unclean = matches!(elected, Elected::Uncleanly(leader) if leader != partition.leader);
    if let Elected::Eligible(leader) | Elected::Uncleanly(leader) = elected
        && leader != partition.leader
    {
        target.isr = vec![leader];
        // The new ISR may complete a reassignment. Nothing would end that later: the leader finds its ISR correct and
        // requests no change.
        target.complete_reassignment();
        // The new leader may be enough on its own: `min.insync.replicas` may have been lowered since the others became
        // eligible.
        let is_enough = rules.min_isr.is_none_or(|min_isr| eligible::has_enough(&target, min_isr));
        eligible.retain(|id| *id != leader && !is_enough && target.replicas.contains(id));
    }
    if unclean {
        debug_assert!(
            rules.min_isr.is_some() || matches!(rules.election, Election::Unclean | Election::UncleanBesideBalancer),
            "an unclean election that the topic does not allow"
        );
        // The new leader's log replaces what was committed, so no other replica counts as complete.
        eligible.clear();
        target.leader_recovery_state = LeaderRecoveryState::Recovering;
    }
    let last_known = match rules.min_isr {
        Some(min_isr) if !unclean => eligible::last_known(partition, &target, &eligible, min_isr),
        _ => Vec::new(),
    };
    debug_assert!(
        [BrokerId::NONE, partition.leader].contains(&elected.leader()) || target.isr.contains(&elected.leader()),
        "the new leader is not in the ISR"
    );
    debug_assert!(last_known.iter().all(|id| !target.isr.contains(id)), "a last known replica is in the ISR");
    debug_assert!(
        eligible.is_empty() || rules.min_isr.is_some_and(|min_isr| !eligible::has_enough(&target, min_isr)),
        "the leader could commit records that an eligible replica lacks"
    );
    for id in &eligible {
        debug_assert!(
            target.replicas.contains(id) && !target.isr.contains(id),
            "eligible {id} is no replica outside the ISR"
        );
        debug_assert!(
            partition.isr.contains(id) || partition.eligible_leader_replicas().contains(id),
            "eligible {id} may lack committed records"
        );
    }

    let mut change = PartitionChangeRecord::new(topic_id, index);
    change.leader = (elected.leader() != partition.leader).then(|| elected.leader());
    let may_be_empty = rules.min_isr.is_some();
    change.isr =
        ((may_be_empty || !target.isr.is_empty()) && *target.isr != *partition.isr).then(|| target.isr.clone());
    change.eligible_leader_replicas = (*eligible != *partition.eligible_leader_replicas()).then_some(eligible);
    change.last_known_elr = (*last_known != *partition.last_known_elr()).then_some(last_known);
    change.leader_recovery_state =
        (target.leader_recovery_state != partition.leader_recovery_state).then_some(target.leader_recovery_state);
    assign(partition, target, &mut change);
    (!change.is_empty()).then_some(change)
}

/// Records the new replicas. If one is removed, the leader epoch rises, so that the removed replica cannot go on in the
/// epoch in which it was a replica.
fn assign(partition: &PartitionRegistration, target: Target, change: &mut PartitionChangeRecord) {
    if *target.replicas != *partition.replicas {
        let directories = target.replicas.iter().map(|id| target.directory_of(partition, *id));
        change.directories = Some(directories.collect());
        if change.leader.is_none() && !partition.replicas.iter().all(|id| target.replicas.contains(id)) {
            change.leader = Some(partition.leader);
        }
        change.replicas = Some(target.replicas);
    }
    change.removing_replicas = (*target.removing != *partition.removing_replicas()).then_some(target.removing);
    change.adding_replicas = (*target.adding != *partition.adding_replicas()).then_some(target.adding);
}

/// Whether a replica's broker and directory allow it to lead: the broker is active and the directory online.
pub(super) fn is_acceptable_leader(image: &MetadataImage, partition: &PartitionRegistration, id: BrokerId) -> bool {
    image.broker(id).is_some_and(|broker| broker.is_active()) && has_online_directory(image, partition, id)
}

/// Whether a replica's directory is online, as far as the metadata tells.
pub(super) fn has_online_directory(image: &MetadataImage, partition: &PartitionRegistration, id: BrokerId) -> bool {
    image.broker(id).is_some_and(|broker| broker.has_online(partition.directory_of(id)))
}

/// A broker that leaves the ISRs and leaderships of partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Departure {
    pub(super) broker: BrokerId,
    pub(super) logs: Logs,
}

/// State of the logs of a broker that departs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Logs {
    /// They stay intact. The broker stays the leader of partitions that no other replica can lead, so that its return
    /// changes nothing.
    Kept,
    /// They may be intact: the broker stays eligible until it reports otherwise.
    Unknown,
    /// They may have lost their ends, or all their records.
    MayBeLost,
}

/// Returns the partition changes that follow from a broker's departure.
pub(super) fn departure_updates(
    image: &MetadataImage,
    context: ElectionContext<'_>,
    departure: Departure,
    affects: impl Fn(&PartitionRegistration) -> bool,
) -> Vec<MetadataRecord> {
    let gone = departure.broker;
    let holds = |partition: &PartitionRegistration| {
        let is_eligible = partition.eligible_leader_replicas().contains(&gone);
        partition.isr.contains(&gone) || (departure.logs == Logs::MayBeLost && is_eligible)
    };
    let mut records = Vec::new();
    for topic in image.topics() {
        let mut rules = None;
        for (index, partition) in topic.partitions() {
            if !holds(partition) || !affects(partition) {
                continue;
            }
            let rules = *rules.get_or_insert_with(|| election_rules(image, &topic.name, context));
            let mut target = Target::unchanged(partition);
            target.isr.retain(|member| *member != gone);
            if departure.logs == Logs::MayBeLost {
                target.lossy.push(gone);
            }
            let acceptable = |id: BrokerId| id != gone && is_acceptable_leader(image, partition, id);
            let change = partition_change(partition, (topic.id, index), target, rules, &acceptable);
            let change = change.filter(|change| departure.logs != Logs::Kept || !waits_for(partition, change, gone));
            records.extend(change.map(MetadataRecord::from));
        }
    }
    records
}

/// Whether a change leaves a partition without a leader, and `gone` is the only replica that can ever lead it cleanly.
fn waits_for(partition: &PartitionRegistration, change: &PartitionChangeRecord, gone: BrokerId) -> bool {
    let eligible = change.eligible_leader_replicas.as_deref().unwrap_or(partition.eligible_leader_replicas());
    change.leader == Some(BrokerId::NONE) && eligible.iter().all(|id| *id == gone)
}

/// Returns the partition changes that follow from brokers that became active.
pub(super) fn arrival_updates(image: &MetadataImage, context: ElectionContext<'_>) -> Vec<MetadataRecord> {
    image.topics().flat_map(|topic| topic_updates(image, topic, context)).collect()
}

/// Returns the partition changes that take leaderships in full directories from a broker, where another replica can lead
/// and has room.
pub(super) fn room_updates(image: &MetadataImage, context: ElectionContext<'_>, full: BrokerId) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    for topic in image.topics() {
        let mut rules = None;
        for (index, partition) in topic.partitions() {
            if partition.leader != full || context.full_log_dirs.is_full(partition, full) != Some(true) {
                continue;
            }
            let rules = *rules.get_or_insert_with(|| election_rules(image, &topic.name, context));
            let acceptable = |id: BrokerId| id == full || is_acceptable_leader(image, partition, id);
            let target = Target::unchanged(partition);
            let change = partition_change(partition, (topic.id, index), target, rules, &acceptable);
            records.extend(change.filter(|change| change.leader.is_some()).map(MetadataRecord::from));
        }
    }
    records
}

/// Returns the changes of a topic's partitions after a change of their brokers or of the topic's configs.
pub(super) fn topic_updates(image: &MetadataImage, topic: &Topic, context: ElectionContext<'_>) -> Vec<MetadataRecord> {
    let mut rules = None;
    let waiting = topic.partitions().filter(|(_, partition)| {
        let outsiders = [partition.eligible_leader_replicas(), partition.last_known_elr()];
        outsiders.iter().any(|ids| !ids.is_empty()) || !is_acceptable_leader(image, partition, partition.leader)
    });
    let changes = waiting.filter_map(|(index, partition)| {
        let rules = *rules.get_or_insert_with(|| election_rules(image, &topic.name, context));
        let change_with = |acceptable: &dyn Fn(BrokerId) -> bool| {
            partition_change(partition, (topic.id, index), Target::unchanged(partition), rules, acceptable)
        };
        let acceptable = |id: BrokerId| is_acceptable_leader(image, partition, id);
        let change = change_with(&acceptable)?;
        if partition.has_leader() && change.leader == Some(BrokerId::NONE) {
            // The leader stopped cleanly and kept a partition that no other replica can lead: its return changes
            // nothing.
            return change_with(&|id| id == partition.leader || acceptable(id));
        }
        Some(change)
    });
    changes.map(MetadataRecord::from).collect()
}

/// Reads the election rules of a topic from its configs.
pub(super) fn election_rules<'a>(
    image: &MetadataImage,
    topic: &str,
    context: ElectionContext<'a>,
) -> ElectionRules<'a> {
    let ElectionContext { catalog, full_log_dirs } = context;
    let election = if !unclean_election_enabled(image, topic, catalog) {
        Election::Online
    } else if image.balancer_moves().iter().any(|(id, _)| image.topic_id(topic) == Some(*id)) {
        Election::UncleanBesideBalancer
    } else {
        Election::Unclean
    };
    let min_isr = eligible::is_enabled(image).then(|| catalog.min_insync_replicas(image, topic));
    ElectionRules { election, min_isr, full_log_dirs }
}
