//! The simulated controller: real decisions against a real image, real sessions by its own clock, the metadata log as a list.
//!
//! The quorum behind it is not part of this world: committed records stay committed. Requests to the controller are
//! delayed, repeated or lost. Only proposals of in-sync sets are handled in the order in which a leader sent them, each
//! once: a broker has one connection for them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use uuid::Uuid;
use weir_config::catalog::Catalog;
use weir_controller::decide::{
    AlterPartitionRequest, BrokerHeartbeatRequest, Context, ControllerRequest, ControllerResponse, Defaults,
    ElectLeaderlessRequest, FenceBrokerRequest, FullLogDirs, LogReport, PartitionIsrChange, RegisterBrokerRequest,
    TopicIsrChanges, decide, is_on_other_disks,
};
use weir_controller::image::{ELIGIBLE_LEADER_REPLICAS_FEATURE, MetadataImage, PartitionRegistration};
use weir_controller::liveness::Liveness;
use weir_controller::record::{
    BrokerFeature, ClusterIdRecord, FeatureLevelRecord, LeaderRecoveryState, MetadataRecord, PartitionRecord,
    TopicRecord,
};
use weir_protocol::ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId};

use crate::maintenance::Postponed;
use crate::message::{Address, Commit, Message};
use crate::registration::Applicant;
use crate::topics::{PARTITIONS, Partition, TOPICS, number};
use crate::world::BROKERS;

/// `broker.session.timeout.ms`.
const SESSION_TIMEOUT: Duration = Duration::from_millis(1_500);
const CLUSTER: &str = "simulated";
const FEATURE: &str = "metadata.version";
/// The most records of one change: enough for all partitions, but not for a broker's record beside them.
const MAX_CHANGE_RECORDS: usize = 4;
/// How often a stopping broker asks whether its leaderships have moved, at most.
const STOP_ATTEMPTS: usize = 5;

/// Election of a leader that was neither in sync nor eligible: it may lack committed records.
#[derive(Clone, Copy, Debug)]
pub(crate) struct UncleanElection {
    pub(crate) partition: usize,
    pub(crate) leader: BrokerId,
    pub(crate) epoch: LeaderEpoch,
}

pub(crate) struct Controller {
    pub(crate) image: MetadataImage,
    pub(crate) log: Vec<Commit>,
    /// Each partition's registration in the image.
    pub(crate) partitions: Vec<Arc<PartitionRegistration>>,
    /// Unclean elections since the world last took them.
    pub(crate) unclean_elections: Vec<UncleanElection>,
    /// The start of the simulated time; only differences count.
    start: Instant,
    liveness: Liveness,
    /// Number of commits that the sessions know.
    followed: usize,
    full_log_dirs: FullLogDirs,
    /// The last report of each broker on the log of a leaderless partition.
    log_reports: BTreeMap<(TopicId, PartitionIndex, BrokerId), (BrokerEpoch, LogReport)>,
    /// Whether the controller dies after the first part of the next change that it can make in parts.
    pub(crate) dies_over_parts: bool,
    /// Whether that has happened, and the next controller has not yet looked for partitions without a leader.
    pub(crate) is_interrupted: bool,
    /// Send time of the last proposal that came over a broker's connection, by partition and broker, by the broker's
    /// clock.
    last_proposals: BTreeMap<(usize, BrokerId), i64>,
    /// Present if planned changes of leader wait for hand-overs in this world.
    pub(crate) postponed: Option<Postponed>,
    catalog: Arc<Catalog>,
    defaults: Defaults,
}

impl Controller {
    /// `directories` has the log directories of each broker.
    pub(crate) fn new(catalog: Arc<Catalog>, directories: &BTreeMap<BrokerId, Vec<Uuid>>) -> Self {
        let (image, start) = (MetadataImage::default(), Instant::now());
        let mut liveness = Liveness::new(start, SESSION_TIMEOUT);
        liveness.on_active(start, &image);
        let supported_features = BTreeMap::from([(FEATURE.into(), (7, 29))]);
        let mut controller = Self {
            image,
            log: Vec::new(),
            partitions: Vec::new(),
            unclean_elections: Vec::new(),
            start,
            liveness,
            followed: 0,
            full_log_dirs: FullLogDirs::default(),
            log_reports: BTreeMap::new(),
            dies_over_parts: false,
            is_interrupted: false,
            last_proposals: BTreeMap::new(),
            postponed: None,
            catalog,
            defaults: Defaults { supported_features, ..Defaults::default() },
        };
        let mut records: Vec<MetadataRecord> = vec![
            ClusterIdRecord { cluster_id: CLUSTER.into() }.into(),
            FeatureLevelRecord { name: FEATURE.into(), level: 25 }.into(),
            FeatureLevelRecord { name: ELIGIBLE_LEADER_REPLICAS_FEATURE.into(), level: 1 }.into(),
        ];
        records.extend(
            TOPICS.map(|topic| MetadataRecord::from(TopicRecord { name: topic.name.into(), topic_id: topic.id })),
        );
        let partitions = PARTITIONS.iter().enumerate();
        records.extend(partitions.map(|(number, it)| MetadataRecord::from(partition_record(number, it, directories))));
        controller.commit(records);
        controller
    }

    fn commit(&mut self, records: Vec<MetadataRecord>) {
        if records.is_empty() {
            return;
        }
        for record in &records {
            self.image.apply(record).expect("a decision can be applied");
            match record {
                MetadataRecord::Partition(_) => {
                    let new = Arc::clone(self.registration(self.partitions.len()));
                    self.partitions.push(new);
                }
                MetadataRecord::PartitionChange(change) => {
                    let partition = number(change.topic_id, change.partition);
                    let now = Arc::clone(self.registration(partition));
                    let before = std::mem::replace(&mut self.partitions[partition], now);
                    self.look_at_leader(partition, &before);
                }
                _ => {}
            }
        }
        self.log.push(Arc::new(records));
    }

    fn registration(&self, partition: usize) -> &Arc<PartitionRegistration> {
        let Partition { topic, index } = PARTITIONS[partition];
        self.image.partition(topic.id, index).expect("a partition of this world")
    }

    fn look_at_leader(&mut self, partition: usize, before: &PartitionRegistration) {
        let now = &self.partitions[partition];
        let had_all = before.isr.contains(&now.leader) || before.eligible_leader_replicas().contains(&now.leader);
        // A leader that joined the ISR in the same change, as the last one that a move waited for, has every record
        // too.
        let is_recovering = now.leader_recovery_state == LeaderRecoveryState::Recovering;
        if now.has_leader() && now.leader != before.leader && !had_all && is_recovering {
            let (leader, epoch) = (now.leader, now.leader_epoch);
            self.unclean_elections.push(UncleanElection { partition, leader, epoch });
        }
    }

    /// Decides a request and commits the records. Returns no answer if the request is too large or waits for a hand-over, or if
    /// the controller dies between two parts of a change.
    pub(crate) fn decide(&mut self, request: impl Into<ControllerRequest>) -> Option<ControllerResponse> {
        let request = request.into();
        if let ControllerRequest::BrokerHeartbeat(heartbeat) = &request {
            self.full_log_dirs.note(heartbeat);
        }
        let mut fresh_topic_id = Uuid::nil;
        let mut context = Context {
            next_offset: Offset(self.log.len() as i64),
            seed: 0,
            fresh_topic_id: &mut fresh_topic_id,
            catalog: &*self.catalog,
            defaults: &self.defaults,
            full_log_dirs: &self.full_log_dirs,
        };
        let mut decision = decide(&self.image, &request, &mut context);
        if self.postponed.as_mut().is_some_and(|it| it.takes(&self.image, &request, &decision.records)) {
            return None;
        }
        if !request.is_divisible() && decision.records.len() > MAX_CHANGE_RECORDS {
            // Refused as too large.
            return None;
        }
        if request.is_divisible() && decision.records.len() > 1 && std::mem::take(&mut self.dies_over_parts) {
            decision.records.truncate(decision.records.len() / 2);
            self.commit(decision.records);
            self.is_interrupted = true;
            return None;
        }
        self.commit(decision.records);
        Some(decision.response)
    }

    fn at(&self, now_ms: i64) -> Instant {
        self.start + Duration::from_millis(now_ms.unsigned_abs())
    }

    /// Fences brokers that have been silent for a session. Dials have no result in this world, whose brokers keep no
    /// connections.
    pub(crate) fn on_tick(&mut self, now_ms: i64) {
        if std::mem::take(&mut self.is_interrupted) {
            self.decide(ElectLeaderlessRequest { limit: MAX_CHANGE_RECORDS });
        }
        let now = self.at(now_ms);
        for silent in self.liveness.poll(now).fence {
            self.decide(FenceBrokerRequest { broker: silent.broker, broker_epoch: silent.epoch });
        }
        self.follow(now);
    }

    /// Passes new metadata on to the sessions.
    fn follow(&mut self, now: Instant) {
        if std::mem::replace(&mut self.followed, self.log.len()) < self.log.len() {
            self.liveness.follow(now, &self.image);
        }
    }

    pub(crate) fn on_message(&mut self, now_ms: i64, message: Message) -> Option<(Address, Message)> {
        match message {
            Message::Register { applicant, attempt } => self.register(now_ms, applicant, attempt),
            Message::Heartbeat(request) => {
                self.heartbeat(now_ms, request);
                None
            }
            Message::MetadataFetch { broker, from } => {
                let commits = self.log.get(from..).filter(|commits| !commits.is_empty())?.to_vec();
                Some((Address::Broker(broker), Message::Metadata { from, commits }))
            }
            Message::AlterPartition { partition, from, broker_epoch, epoch, proposal, sent_ms } => {
                let last_ms = self.last_proposals.entry((partition, from)).or_insert(i64::MIN);
                if sent_ms <= *last_ms {
                    return None;
                }
                *last_ms = sent_ms;
                let asked = proposal.partition_epoch;
                let Partition { topic, index } = PARTITIONS[partition];
                let change = PartitionIsrChange {
                    partition: index,
                    leader_epoch: epoch,
                    partition_epoch: asked,
                    new_isr: proposal.isr,
                    leader_recovery_state: LeaderRecoveryState::Recovered,
                };
                let topics = vec![TopicIsrChanges { topic_id: topic.id, partitions: vec![change] }];
                let request = AlterPartitionRequest { broker: from, broker_epoch, topics };
                let Some(ControllerResponse::AlterPartition(response)) = self.decide(request) else { return None };
                let outcome = match response {
                    Ok(mut topics) => topics.pop()?.partitions.pop()?.outcome,
                    Err(error) => Err(error.code),
                };
                Some((Address::Broker(from), Message::Altered { partition, epoch, asked, outcome, sent_ms }))
            }
            Message::AssignDirectories(request) => {
                self.decide(request);
                None
            }
            Message::ReportLogs(mut request) => {
                for log in &request.logs {
                    let all =
                        (log.topic_id, log.partition, BrokerId(0))..=(log.topic_id, log.partition, BrokerId(BROKERS));
                    let others = self.log_reports.range(all).filter(|((.., broker), _)| *broker != request.broker);
                    request.others.extend(others.map(|((.., broker), (epoch, log))| (*broker, *epoch, log.clone())));
                    let key = (log.topic_id, log.partition, request.broker);
                    self.log_reports.insert(key, (request.broker_epoch, log.clone()));
                }
                self.decide(request);
                None
            }
            _ => None,
        }
    }

    fn register(&mut self, now_ms: i64, applicant: Applicant, attempt: u64) -> Option<(Address, Message)> {
        let features = [(FEATURE, 29), (ELIGIBLE_LEADER_REPLICAS_FEATURE, 1)];
        let feature = |(name, max_supported_level): (&str, i16)| BrokerFeature {
            name: name.into(),
            min_supported_level: 0,
            max_supported_level,
        };
        let Applicant { broker, incarnation, log_dirs, log_state, closed_by } = applicant;
        let mut request = RegisterBrokerRequest {
            broker,
            cluster_id: CLUSTER.into(),
            incarnation_id: incarnation,
            endpoints: Vec::new(),
            features: features.map(feature).to_vec(),
            rack: None,
            log_dirs,
            fenced: true,
            log_state,
            previous_broker_epoch: closed_by,
            earlier_session_open: false,
        };
        let is_elsewhere = is_on_other_disks(&self.image, &request);
        request.earlier_session_open =
            self.liveness.is_earlier_session_open(self.at(now_ms), broker, incarnation, is_elsewhere);
        let Some(ControllerResponse::RegisterBroker(response)) = self.decide(request) else { return None };
        let epoch = response.ok()?;
        self.hear(now_ms, broker, epoch);
        Some((Address::Broker(broker), Message::Registered { incarnation, attempt, epoch }))
    }

    fn heartbeat(&mut self, now_ms: i64, request: BrokerHeartbeatRequest) {
        let (broker, epoch) = (request.broker, request.broker_epoch);
        if let Some(ControllerResponse::BrokerHeartbeat(Ok(_))) = self.decide(request) {
            self.hear(now_ms, broker, epoch);
        }
    }

    fn hear(&mut self, now_ms: i64, broker: BrokerId, epoch: BrokerEpoch) {
        let now = self.at(now_ms);
        self.follow(now);
        self.liveness.on_heard(now, broker, epoch);
    }

    /// A broker asks to stop until the controller lets it go, and stops after the last attempt in any case.
    pub(crate) fn let_go(&mut self, broker: BrokerId, broker_epoch: BrokerEpoch) {
        for _ in 0..STOP_ATTEMPTS {
            let request = BrokerHeartbeatRequest {
                broker,
                broker_epoch,
                current_metadata_offset: Offset(self.log.len() as i64 - 1),
                want_fence: false,
                want_shut_down: true,
                offline_log_dirs: Vec::new(),
                cordoned_log_dirs: None,
                full_log_dirs: Vec::new(),
            };
            let Some(ControllerResponse::BrokerHeartbeat(answer)) = self.decide(request) else { return };
            if answer.is_ok_and(|state| state.should_shut_down) {
                return;
            }
        }
    }

    /// The leader that a client would ask; clients may have older information.
    pub(crate) fn leader_of(&self, partition: usize) -> Option<BrokerId> {
        let registration = &self.partitions[partition];
        registration.has_leader().then_some(registration.leader)
    }
}

fn partition_record(
    number: usize,
    partition: &Partition,
    directories: &BTreeMap<BrokerId, Vec<Uuid>>,
) -> PartitionRecord {
    let mut replicas: Vec<BrokerId> = directories.keys().copied().collect();
    replicas.rotate_left(number % directories.len());
    replicas.truncate(partition.topic.replicas);
    PartitionRecord {
        leader: BrokerId::NONE,
        directories: replicas.iter().map(|broker| directories[broker][number % directories[broker].len()]).collect(),
        ..PartitionRecord::new(partition.topic.id, partition.index, replicas)
    }
}
