//! A partition whose brokers go down and return, for the tests of elections.

use uuid::Uuid;
use weir_controller::decide::{
    AlterPartitionRequest, BrokerHeartbeatRequest, ConfigOperation, ConfigOperationType, FenceBrokerRequest,
    IncrementalAlterConfigsRequest, IsrMember, LogState, PartitionIsrChange, RegisterBrokerRequest,
    ResourceConfigOperations, TopicIsrChanges,
};
use weir_controller::image::ConfigResource;
use weir_controller::record::{BrokerFeature, FeatureLevelRecord, LeaderRecoveryState};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerEpoch, BrokerId, Offset, PartitionIndex};

use crate::decide::cluster::{Cluster, ORDERS, decided, directory};

pub(crate) const FEATURE: &str = "eligible.leader.replicas.version";
pub(crate) const MIN_ISR: &str = "min.insync.replicas";

/// Three brokers and a partition on all of them, with a minimum ISR of two.
pub(crate) fn cluster() -> Cluster {
    cluster_of(&[1, 2, 3], 2)
}

pub(crate) fn cluster_of(replicas: &[i32], min_isr: usize) -> Cluster {
    let mut cluster = Cluster::of(&[1, 2, 3]);
    cluster.defaults.supported_features.insert(FEATURE.into(), (0, 1));
    cluster.apply(FeatureLevelRecord { name: FEATURE.into(), level: 1 });
    let cluster = cluster.with_config(ConfigResource::default_broker(), MIN_ISR, &min_isr.to_string());
    cluster.with_topic("orders", ORDERS, &[replicas])
}

/// Leader, ISR, eligible leader replicas and last known ones of the partition.
pub(crate) fn state(cluster: &Cluster) -> (i32, Vec<i32>, Vec<i32>, Vec<i32>) {
    let partition = cluster.partition(ORDERS, 0);
    let ids = |ids: &[BrokerId]| ids.iter().map(|id| id.get()).collect::<Vec<_>>();
    let outsiders = (ids(partition.eligible_leader_replicas()), ids(partition.last_known_elr()));
    (partition.leader.get(), ids(&partition.isr), outsiders.0, outsiders.1)
}

pub(crate) fn epoch(cluster: &Cluster, broker: i32) -> BrokerEpoch {
    cluster.image.broker(BrokerId(broker)).unwrap().epoch
}

pub(crate) fn fence(cluster: &mut Cluster, broker: i32) {
    let broker_epoch = epoch(cluster, broker);
    decided!(cluster, FenceBroker(FenceBrokerRequest { broker: BrokerId(broker), broker_epoch })).1.unwrap();
}

pub(crate) fn request(broker: i32, log_state: LogState) -> RegisterBrokerRequest {
    let feature =
        |name: &str, min, max| BrokerFeature { name: name.into(), min_supported_level: min, max_supported_level: max };
    RegisterBrokerRequest {
        broker: BrokerId(broker),
        cluster_id: "cluster".into(),
        incarnation_id: Uuid::new_v4(),
        endpoints: vec![],
        features: vec![feature("metadata.version", 7, 29), feature(FEATURE, 0, 1)],
        rack: None,
        log_dirs: vec![directory(broker)],
        fenced: true,
        log_state,
        previous_broker_epoch: None,
        earlier_session_open: false,
    }
}

pub(crate) fn register(cluster: &mut Cluster, broker: i32, log_state: LogState) {
    decided!(cluster, RegisterBroker(request(broker, log_state))).1.unwrap();
}

/// Brings a broker into service.
pub(crate) fn unfence(cluster: &mut Cluster, broker: i32) {
    heartbeat(cluster, broker, false);
}

pub(crate) fn heartbeat(cluster: &mut Cluster, broker: i32, want_shut_down: bool) {
    let request = BrokerHeartbeatRequest {
        broker: BrokerId(broker),
        broker_epoch: epoch(cluster, broker),
        current_metadata_offset: Offset(i64::MAX),
        want_fence: false,
        want_shut_down,
        offline_log_dirs: vec![],
        cordoned_log_dirs: None,
        full_log_dirs: vec![],
    };
    decided!(cluster, BrokerHeartbeat(request)).1.unwrap();
}

/// The leader asks for another ISR.
pub(crate) fn alter_isr(cluster: &mut Cluster, isr: &[i32]) {
    let now = cluster.partition(ORDERS, 0).clone();
    let member = |id: &i32| IsrMember { broker: BrokerId(*id), broker_epoch: epoch(cluster, *id) };
    let change = PartitionIsrChange {
        partition: PartitionIndex(0),
        leader_epoch: now.leader_epoch,
        partition_epoch: now.partition_epoch,
        new_isr: isr.iter().map(member).collect(),
        leader_recovery_state: LeaderRecoveryState::Recovered,
    };
    let topics = vec![TopicIsrChanges { topic_id: ORDERS, partitions: vec![change] }];
    let request = AlterPartitionRequest { broker: now.leader, broker_epoch: epoch(cluster, now.leader.get()), topics };
    decided!(cluster, AlterPartition(request)).1.unwrap()[0].partitions[0].outcome.clone().unwrap();
}

pub(crate) fn set(cluster: &mut Cluster, resource: ConfigResource, key: &str, value: &str) -> Result<(), ErrorCode> {
    let operation = ConfigOperationType::Set;
    let operations = vec![ConfigOperation { key: key.into(), operation, value: Some(value.into()) }];
    let resources = vec![ResourceConfigOperations { resource, operations }];
    let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
    let (_, response) = decided!(cluster, IncrementalAlterConfigs(request));
    response.resources[0].outcome.clone().map_err(|error| error.code)
}
