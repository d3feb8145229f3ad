//! The controller of this world: it registers brokers, elects leaders from the in-sync replicas, and adds and removes
//! replicas. Brokers apply its records in order, and may be late.

use std::sync::Arc;

use rand::Rng;
use rand::rngs::SmallRng;
use uuid::Uuid;
use weir_broker::partition::decide::IsrProposal;
use weir_controller::decide::{AlteredPartition, IsrMember};
use weir_controller::image::{DIRECTORY_UNASSIGNED, MetadataImage, PartitionRegistration};
use weir_controller::record::{
    BrokerRegistrationChangeRecord, LeaderRecoveryState, MetadataRecord, PartitionChangeRecord, PartitionRecord,
    RegisterBrokerRecord, TopicRecord,
};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch, PartitionIndex, TopicId, TopicPartition};

pub(super) const TOPIC: TopicId = Uuid::from_u128(0xc1ea);
pub(super) const INDEX: PartitionIndex = PartitionIndex(0);
const NAME: &str = "compacted";

/// The one partition of this world.
pub(super) fn partition() -> TopicPartition {
    TopicPartition::new(NAME, INDEX)
}

/// Its registration in an image.
pub(super) fn registration(image: &MetadataImage) -> &Arc<PartitionRegistration> {
    image.partition(TOPIC, INDEX).expect("the partition is never deleted")
}

/// The id of a broker's log directory.
fn directory(broker: BrokerId) -> Uuid {
    Uuid::from_u128(0xd000 + broker.get() as u128)
}

#[derive(Default)]
pub(super) struct Metadata {
    records: Vec<MetadataRecord>,
    /// What all records give.
    image: MetadataImage,
}

impl Metadata {
    /// A partition with these replicas, without a leader until a broker is registered.
    pub(super) fn new(replicas: Vec<BrokerId>) -> Self {
        let mut metadata = Self::default();
        metadata.commit(TopicRecord { name: NAME.into(), topic_id: TOPIC });
        metadata.commit(PartitionRecord {
            partition: INDEX,
            topic_id: TOPIC,
            isr: replicas.clone(),
            directories: replicas.iter().copied().map(directory).collect(),
            replicas,
            removing_replicas: Vec::new(),
            adding_replicas: Vec::new(),
            leader: BrokerId::NONE,
            leader_epoch: LeaderEpoch(0),
            partition_epoch: PartitionEpoch(0),
            leader_recovery_state: LeaderRecoveryState::Recovered,
            eligible_leader_replicas: None,
            last_known_elr: None,
        });
        metadata
    }

    pub(super) fn records(&self) -> &[MetadataRecord] {
        &self.records
    }

    pub(super) fn image(&self) -> &MetadataImage {
        &self.image
    }

    pub(super) fn registration(&self) -> &Arc<PartitionRegistration> {
        registration(&self.image)
    }

    fn commit(&mut self, record: impl Into<MetadataRecord>) {
        let record = record.into();
        self.image.apply(&record).expect("a record that fits");
        self.records.push(record);
    }

    fn change(&mut self, set: impl FnOnce(&mut PartitionChangeRecord)) {
        let mut change = PartitionChangeRecord::new(TOPIC, INDEX);
        set(&mut change);
        self.commit(change);
    }

    /// Registers a broker that has just started; returns its epoch.
    pub(super) fn register(&mut self, broker: BrokerId, random: &mut SmallRng) -> BrokerEpoch {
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
        if !self.registration().has_leader() {
            self.elect(random);
        }
        broker_epoch
    }

    /// Fences a broker that is away. It leaves the ISR, unless it is the last member.
    pub(super) fn fence(&mut self, broker: BrokerId, random: &mut SmallRng) {
        let broker_epoch = self.image.broker(broker).expect("a broker that was registered").epoch;
        let unchanged = BrokerRegistrationChangeRecord::new(broker, broker_epoch);
        self.commit(BrokerRegistrationChangeRecord { fenced: Some(true), ..unchanged });
        self.leave_isr(broker, random);
    }

    fn leave_isr(&mut self, broker: BrokerId, random: &mut SmallRng) {
        let before = Arc::clone(self.registration());
        let isr: Vec<_> = before.isr.iter().copied().filter(|member| *member != broker).collect();
        if !isr.is_empty() && isr.len() < before.isr.len() {
            self.change(|change| change.isr = Some(isr));
        }
        if before.leader == broker {
            self.elect(random);
        }
    }

    /// Elects another leader from the active members of the ISR. The present one stays if there is no other, unless it
    /// is not active either.
    pub(super) fn elect(&mut self, random: &mut SmallRng) {
        let before = self.registration();
        let is_active = |broker: &BrokerId| self.image.is_active(*broker);
        let others = before.isr.iter().copied().filter(|member| *member != before.leader && is_active(member));
        let others: Vec<_> = others.collect();
        let elected = match others.len() {
            0 if before.leader == BrokerId::NONE || is_active(&before.leader) => return,
            0 => BrokerId::NONE,
            count => others[random.random_range(0..count)],
        };
        self.change(|change| change.leader = Some(elected));
    }

    /// Answers a leader's request for another ISR. A replica that was added is one like the others once it is in sync.
    pub(super) fn alter(
        &mut self,
        leader: BrokerId,
        leader_epoch: LeaderEpoch,
        proposal: &IsrProposal,
    ) -> Result<AlteredPartition, ErrorCode> {
        let before = self.registration();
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
        self.change(|change| (change.isr, change.adding_replicas) = (Some(isr.clone()), Some(adding)));
        let after = self.registration();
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
    pub(super) fn add_replica(&mut self, broker: BrokerId) {
        let before = self.registration();
        let directory = if self.image.is_active(broker) { directory(broker) } else { DIRECTORY_UNASSIGNED };
        let replicas = before.replicas.iter().copied().chain([broker]).collect();
        let directories = before.directories.iter().copied().chain([directory]).collect();
        let adding = before.adding_replicas().iter().copied().chain([broker]).collect();
        self.change(|change| {
            (change.replicas, change.directories) = (Some(replicas), Some(directories));
            change.adding_replicas = Some(adding);
        });
    }

    /// Takes a replica away. Nothing happens if no other active one is in sync.
    pub(super) fn remove_replica(&mut self, broker: BrokerId, random: &mut SmallRng) {
        let has_other = |member: &BrokerId| *member != broker && self.image.is_active(*member);
        if !self.registration().isr.iter().any(has_other) {
            return;
        }
        self.leave_isr(broker, random);
        let before = self.registration();
        let left = before.replicas.iter().copied().zip(before.directories.iter().copied());
        let (replicas, directories): (Vec<_>, Vec<_>) = left.filter(|(replica, _)| *replica != broker).unzip();
        let adding = before.adding_replicas().iter().copied().filter(|replica| *replica != broker).collect();
        self.change(|change| {
            (change.replicas, change.directories) = (Some(replicas), Some(directories));
            change.adding_replicas = Some(adding);
        });
    }

    /// Notes the directory of a broker's replica, which the broker has reported.
    pub(super) fn assign_directory(&mut self, broker: BrokerId) {
        let before = self.registration();
        if before.directory_of(broker) != Some(DIRECTORY_UNASSIGNED) {
            return;
        }
        let known = before.replicas.iter().zip(before.directories.iter());
        let directories = known.map(|(replica, known)| if *replica == broker { directory(broker) } else { *known });
        let directories = directories.collect();
        self.change(|change| change.directories = Some(directories));
    }
}
