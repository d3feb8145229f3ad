//! NoteFleet, and what the stages of added brokers mean for placement.

use weir_controller::autoscale::{FLEET, Fleet, Stage, StartingZones, short_of_disk};
use weir_controller::decide::{
    AlterConfigsRequest, AlterPartitionReassignmentsRequest, ConfigOperation, ConfigOperationType, CreateTopicsRequest,
    IncrementalAlterConfigsRequest, NewTopic, NoteFleetRequest, PartitionReassignment, ReplicaAssignment,
    ResourceConfigOperations, ResourceConfigValues, UnregisterBrokerRequest,
};
use weir_controller::image::ConfigResource;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicPartition};

use crate::decide::cluster::{Cluster, ORDERS, brokers, decided};

const ADDED: BrokerId = BrokerId(5000);

/// Broker 1, which has `orders`, and broker 5000 in a stage.
fn cluster(stage: Stage) -> Cluster {
    let cluster = Cluster::of(&[1, 5000]).with_topic("orders", ORDERS, &[&[1]]);
    cluster.with_config(ConfigResource::default_broker(), FLEET, &fleet(Some(stage)).to_string())
}

fn fleet(stage: Option<Stage>) -> Fleet {
    Fleet(stage.map(|stage| (ADDED, stage)).into_iter().collect())
}

fn note(cluster: &mut Cluster, stage: Option<Stage>) -> bool {
    let (before, after) = (Fleet::of(&cluster.image), fleet(stage));
    decided!(
        cluster,
        NoteFleet(NoteFleetRequest {
            before,
            after,
            short_of_disk: [].into(),
            starting_zones: StartingZones::default()
        })
    )
    .1
    .is_ok()
}

fn reassign(cluster: &mut Cluster, replicas: Option<&[i32]>) -> bool {
    let (partition, replicas) = (TopicPartition::new("orders", 0), replicas.map(brokers));
    let partitions = vec![PartitionReassignment { partition, replicas }];
    let request =
        AlterPartitionReassignmentsRequest { partitions, allow_replication_factor_change: false, is_planned: true };
    decided!(cluster, AlterPartitionReassignments(request)).1.partitions[0].outcome.is_ok()
}

fn create(cluster: &mut Cluster, (num_partitions, replication_factor): (i32, i16), assigned: &[i32]) -> bool {
    let assignment = |id: &i32| ReplicaAssignment { partition: PartitionIndex(0), brokers: brokers(&[*id]) };
    let assignments = assigned.iter().map(assignment).collect();
    let topic = NewTopic { name: "new".into(), num_partitions, replication_factor, assignments, configs: vec![] };
    let request = CreateTopicsRequest { topics: vec![topic], validate_only: false };
    decided!(cluster, CreateTopics(request)).1.topics[0].outcome.is_ok()
}

#[test]
fn a_note_is_written_once_and_only_on_the_fleet_that_it_is_based_on() {
    let mut cluster = Cluster::of(&[1]);
    let (after, short) = (fleet(Some(Stage::Serving)), [BrokerId(1)]);
    let request = NoteFleetRequest {
        before: fleet(None),
        after: after.clone(),
        short_of_disk: short.into(),
        starting_zones: StartingZones::default(),
    };
    assert_eq!(cluster.decide(request.clone()).0.len(), 2);
    assert_eq!(Fleet::of(&cluster.image), after);
    assert_eq!(short_of_disk(cluster.image.configs(&ConfigResource::default_broker()).unwrap()), short.into());
    let (records, response) = decided!(cluster, NoteFleet(request.clone()));
    assert!(records.is_empty() && response.is_err());
    assert_eq!(decided!(cluster, NoteFleet(NoteFleetRequest { before: after, ..request })), (vec![], Ok(())));
}

#[test]
fn a_broker_is_not_retired_while_it_has_a_replica_or_a_move_adds_one() {
    let mut assigned = cluster(Stage::Leaving);
    assert!(create(&mut assigned, (-1, -1), &[5000]) && !note(&mut assigned, Some(Stage::Retired)));
    let mut moving = cluster(Stage::Leaving);
    assert!(reassign(&mut moving, Some(&[5000])) && !note(&mut moving, Some(Stage::Retired)));
    assert!(reassign(&mut moving, None) && note(&mut moving, Some(Stage::Retired)));
}

#[test]
fn a_retired_broker_never_comes_back() {
    let mut cluster = cluster(Stage::Retired);
    assert!(!note(&mut cluster, Some(Stage::Serving)) && !note(&mut cluster, Some(Stage::Leaving)));
}

#[test]
fn only_a_retired_broker_that_is_not_registered_is_forgotten() {
    for stage in [Stage::Serving, Stage::Leaving, Stage::Retired] {
        let mut cluster = cluster(stage);
        assert!(!note(&mut cluster, None));
        cluster.decide(UnregisterBrokerRequest { broker: ADDED });
        assert_eq!(note(&mut cluster, None), stage == Stage::Retired);
    }
}

#[test]
fn placement_passes_over_a_broker_that_departs() {
    for stage in [Stage::Serving, Stage::Leaving, Stage::Retired] {
        assert_eq!(create(&mut cluster(stage), (1, 2), &[]), stage == Stage::Serving);
        let mut cluster = cluster(stage);
        assert!(create(&mut cluster, (4, 1), &[]));
        let is_used = cluster.image.topic_by_name("new").unwrap().partitions().any(|(_, it)| it.leader == ADDED);
        assert_eq!(is_used, stage == Stage::Serving);
    }
}

#[test]
fn no_request_can_name_a_retired_broker_as_a_replica() {
    let mut cluster = cluster(Stage::Retired);
    assert!(!create(&mut cluster, (-1, -1), &[5000]) && !reassign(&mut cluster, Some(&[5000])));
}

#[test]
fn a_client_cannot_delete_the_note_of_a_retired_broker() {
    let mut cluster = cluster(Stage::Retired);
    let resources = vec![ResourceConfigValues { resource: ConfigResource::default_broker(), configs: vec![] }];
    cluster.decide(AlterConfigsRequest { resources, validate_only: false });
    let operations = vec![ConfigOperation { key: FLEET.into(), operation: ConfigOperationType::Delete, value: None }];
    let resources = vec![ResourceConfigOperations { resource: ConfigResource::default_broker(), operations }];
    cluster.decide(IncrementalAlterConfigsRequest { resources, validate_only: false });
    assert_eq!(Fleet::of(&cluster.image), fleet(Some(Stage::Retired)));
}

#[test]
fn the_zone_of_a_starting_broker_is_read_back_whatever_its_name() {
    let mut cluster = cluster(Stage::Serving);
    let starting_zones = StartingZones([(BrokerId(5001), "a,b=%2C".into()), (BrokerId(5002), "c".into())].into());
    let before = fleet(Some(Stage::Serving));
    cluster.decide(NoteFleetRequest {
        after: before.clone(),
        before,
        short_of_disk: [].into(),
        starting_zones: starting_zones.clone(),
    });
    assert_eq!(StartingZones::of(&cluster.image), starting_zones);
}
