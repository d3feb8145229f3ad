//! The controller of the worlds with real logs: it registers brokers, elects leaders from the in-sync replicas, and adds
//! and removes replicas. Each topic has one partition. Brokers apply its records in order, and may be late.

use std::sync::Arc;

use rand::RngExt;
use rand::rngs::SmallRng;
use uuid::Uuid;
use weir_broker::partition::decide::IsrProposal;
use weir_controller::decide::{
    AlteredPartition, AnyConfig, Context, ControllerRequest, ControllerResponse, Defaults, FullLogDirs, IsrMember,
    decide,
};
use weir_controller::image::{DIRECTORY_UNASSIGNED, MetadataImage, PartitionRegistration};
use weir_controller::record::{
    BrokerRegistrationChangeRecord, MetadataRecord, PartitionChangeRecord, PartitionRecord, RegisterBrokerRecord,
    TopicRecord,
};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId};

pub(crate) const INDEX: PartitionIndex = PartitionIndex(0);

/// The id of a broker's log directory.
fn directory(broker: BrokerId) -> Uuid {
    Uuid::from_u128(0xd000 + broker.get() as u128)
}

#[derive(Default)]
pub(crate) struct Metadata {
    records: Vec<MetadataRecord>,
    /// What all records give.
    image: MetadataImage,
}

impl Metadata {
    /// Creates a partition with these replicas, and without a leader.
    pub(crate) fn create_topic(&mut self, name: &str, topic: TopicId, replicas: Vec<BrokerId>) {
        self.commit(TopicRecord { name: name.into(), topic_id: topic });
        self.commit(PartitionRecord {
            directories: replicas.iter().copied().map(directory).collect(),
            leader: BrokerId::NONE,
            ..PartitionRecord::new(topic, INDEX, replicas)
        });
    }

    pub(crate) fn records(&self) -> &[MetadataRecord] {
        &self.records
    }

    pub(crate) fn image(&self) -> &MetadataImage {
        &self.image
    }

    pub(crate) fn registration(&self, topic: TopicId) -> &Arc<PartitionRegistration> {
        self.image.partition(topic, INDEX).expect("a topic that exists")
    }

    pub(crate) fn topics(&self) -> Vec<TopicId> {
        self.image.topics().map(|topic| topic.id).collect()
    }

    pub(crate) fn commit(&mut self, record: impl Into<MetadataRecord>) {
        let record = record.into();
        self.image.apply(&record).expect("a record that fits");
        self.records.push(record);
    }

    pub(crate) fn change(&mut self, topic: TopicId, set: impl FnOnce(&mut PartitionChangeRecord)) {
        let mut change = PartitionChangeRecord::new(topic, INDEX);
        set(&mut change);
        self.commit(change);
    }

    /// Has the real controller decide a request that needs nothing but the image.
    pub(crate) fn decide(&mut self, request: impl Into<ControllerRequest>) -> ControllerResponse {
        let mut context = Context {
            next_offset: Offset(self.records.len() as i64),
            seed: 0,
            fresh_topic_id: &mut || unreachable!("no request creates a topic"),
            catalog: &AnyConfig,
            defaults: &Defaults::default(),
            full_log_dirs: &FullLogDirs::default(),
        };
        let decision = decide(&self.image, &request.into(), &mut context);
        decision.records.into_iter().for_each(|record| self.commit(record));
        decision.response
    }

    /// Registers a broker that has just started; returns its epoch.
    pub(crate) fn register(&mut self, broker: BrokerId, random: &mut SmallRng) -> BrokerEpoch {
        let broker_epoch = BrokerEpoch(self.records.len() as i64);
        self.commit(RegisterBrokerRecord {
            broker,
            is_migrating_zk_broker: false,
            incarnation_id: Uuid::from_u128(self.records.len() as u128),
            broker_epoch,
            endpoints: Vec::new(),
            features: Vec::new(),
            rack: None,
            fenced: false,
            in_controlled_shutdown: false,
            log_dirs: vec![directory(broker)],
            cordoned_log_dirs: None,
        });
        for topic in self.topics() {
            if !self.registration(topic).has_leader() {
                self.elect(topic, random);
            }
        }
        broker_epoch
    }

    /// Fences a broker that is away. It leaves the ISR, unless it is the last member.
    pub(crate) fn fence(&mut self, broker: BrokerId, random: &mut SmallRng) {
        let broker_epoch = self.image.broker(broker).expect("a broker that was registered").epoch;
        let unchanged = BrokerRegistrationChangeRecord::new(broker, broker_epoch);
        self.commit(BrokerRegistrationChangeRecord { fenced: Some(true), ..unchanged });
        for topic in self.topics() {
            self.leave_isr(topic, broker, random);
        }
    }

    fn leave_isr(&mut self, topic: TopicId, broker: BrokerId, random: &mut SmallRng) {
        let before = Arc::clone(self.registration(topic));
        let isr: Vec<_> = before.isr.iter().copied().filter(|member| *member != broker).collect();
        if !isr.is_empty() && isr.len() < before.isr.len() {
            self.change(topic, |change| change.isr = Some(isr));
        }
        if before.leader == broker {
            self.elect(topic, random);
        }
    }

    /// Elects another leader from the active members of the ISR. The present one stays if there is no other, unless it
    /// is not active either.
    pub(crate) fn elect(&mut self, topic: TopicId, random: &mut SmallRng) {
        let before = self.registration(topic);
        let is_active = |broker: &BrokerId| self.image.is_active(*broker);
        let others = before.isr.iter().copied().filter(|member| *member != before.leader && is_active(member));
        let others: Vec<_> = others.collect();
        let elected = match others.len() {
            0 if before.leader == BrokerId::NONE || is_active(&before.leader) => return,
            0 => BrokerId::NONE,
            count => others[random.random_range(0..count)],
        };
        self.change(topic, |change| change.leader = Some(elected));
    }

    /// Answers a leader's request for another ISR. A replica that was added is one like the others once it is in sync.
    pub(crate) fn alter(
        &mut self,
        topic: TopicId,
        leader: BrokerId,
        leader_epoch: LeaderEpoch,
        proposal: &IsrProposal,
    ) -> Result<AlteredPartition, ErrorCode> {
        let before = self.registration(topic);
        if (before.leader, before.leader_epoch) != (leader, leader_epoch) {
            return Err(ErrorCode::NewLeaderElected);
        }
        if before.partition_epoch != proposal.partition_epoch {
            return Err(ErrorCode::InvalidUpdateVersion);
        }
        let is_eligible = |member: &IsrMember| {
            let registered = self.image.broker(member.broker).filter(|broker| broker.is_active());
            registered.is_some_and(|it| member.broker_epoch == BrokerEpoch::NONE || member.broker_epoch == it.epoch)
        };
        if !proposal.isr.iter().all(is_eligible) {
            return Err(ErrorCode::IneligibleReplica);
        }
        let isr: Vec<_> = proposal.isr.iter().map(|member| member.broker).collect();
        let adding = before.adding_replicas().iter().copied().filter(|replica| !isr.contains(replica)).collect();
        self.change(topic, |change| (change.isr, change.adding_replicas) = (Some(isr.clone()), Some(adding)));
        let after = self.registration(topic);
        Ok(AlteredPartition {
            leader,
            leader_epoch,
            isr,
            eligible_leader_replicas: Vec::new(),
            leader_recovery_state: after.leader_recovery_state,
            partition_epoch: after.partition_epoch,
        })
    }

    /// Adds a replica. As the real controller does, it names no directory on a broker that is away.
    pub(crate) fn add_replica(&mut self, topic: TopicId, broker: BrokerId) {
        let before = self.registration(topic);
        let directory = if self.image.is_active(broker) { directory(broker) } else { DIRECTORY_UNASSIGNED };
        let replicas = before.replicas.iter().copied().chain([broker]).collect();
        let directories = before.directories.iter().copied().chain([directory]).collect();
        let adding = before.adding_replicas().iter().copied().chain([broker]).collect();
        self.change(topic, |change| {
            (change.replicas, change.directories) = (Some(replicas), Some(directories));
            change.adding_replicas = Some(adding);
        });
    }

    /// Takes a replica away. As in the real controller, that ends the leader epoch. Nothing happens if no other active replica
    /// is in sync.
    pub(crate) fn remove_replica(&mut self, topic: TopicId, broker: BrokerId, random: &mut SmallRng) {
        let has_other = |member: &BrokerId| *member != broker && self.image.is_active(*member);
        if !self.registration(topic).isr.iter().any(has_other) {
            return;
        }
        self.leave_isr(topic, broker, random);
        let before = self.registration(topic);
        let left = before.replicas.iter().copied().zip(before.directories.iter().copied());
        let (replicas, directories): (Vec<_>, Vec<_>) = left.filter(|(replica, _)| *replica != broker).unzip();
        let adding = before.adding_replicas().iter().copied().filter(|replica| *replica != broker).collect();
        let leader = before.leader;
        self.change(topic, |change| {
            (change.replicas, change.directories) = (Some(replicas), Some(directories));
            (change.adding_replicas, change.leader) = (Some(adding), Some(leader));
        });
    }

    /// Notes the directory of a broker's replica, which the broker has reported.
    pub(crate) fn assign_directory(&mut self, topic: TopicId, broker: BrokerId) {
        let before = self.registration(topic);
        if before.directory_of(broker) != Some(DIRECTORY_UNASSIGNED) {
            return;
        }
        let known = before.replicas.iter().zip(before.directories.iter());
        let directories = known.map(|(replica, known)| if *replica == broker { directory(broker) } else { *known });
        let directories = directories.collect();
        self.change(topic, |change| change.directories = Some(directories));
    }
}
