//! The decisions that need a hand-over, and the replicas that take part.

use weir_controller::decide::{
    AlterPartitionReassignmentsRequest, BrokerHeartbeatRequest, ControllerRequest, ElectLeadersRequest, ElectionType,
    FenceBrokerRequest, PartitionReassignment,
};
use weir_controller::hand_over::Fate::{self, Leaves, StandsIn, Stays};
use weir_controller::hand_over::Plan;
use weir_controller::image::ConfigResource;
use weir_controller::record::{PartitionChangeRecord, RegisterBrokerRecord};
use weir_protocol::ids::{BrokerEpoch, BrokerId, PartitionIndex, TopicPartition};

use crate::decide::broker_heartbeat::heartbeat;
use crate::decide::cluster::{Cluster, ORDERS, brokers, directory, registration};

/// One partition that prefers broker 1 and is led by 2, on brokers in these zones.
fn in_zones(zones: [&str; 3]) -> Cluster {
    let mut cluster = Cluster::of(&[]);
    for (broker, zone) in (1..).zip(zones) {
        cluster.apply(registration(broker, Some(zone), false));
    }
    let mut cluster = cluster.with_topic("orders", ORDERS, &[&[1, 2, 3]]);
    cluster.apply(PartitionChangeRecord {
        leader: Some(BrokerId(2)),
        ..PartitionChangeRecord::new(ORDERS, PartitionIndex(0))
    });
    cluster
}

fn direct() -> Cluster {
    in_zones(["a", "b", "c"])
}

fn relayed(cluster: Cluster) -> Cluster {
    cluster.with_config(ConfigResource::topic("orders"), "replication.path", "bucket")
}

fn plan(cluster: &Cluster, request: impl Into<ControllerRequest>) -> Plan {
    let request = request.into();
    let (records, _) = cluster.clone().decide(request.clone());
    assert!(!records.is_empty(), "{request:?} changes something");
    Plan::of(&cluster.image, &request, &records)
}

fn fates(plan: &Plan) -> Vec<(i32, Fate)> {
    plan.by_broker().into_iter().map(|(broker, notices)| (broker.get(), notices[0].fate)).collect()
}

fn elect() -> ElectLeadersRequest {
    ElectLeadersRequest::new(ElectionType::Preferred, None)
}

fn stop(broker: i32) -> BrokerHeartbeatRequest {
    BrokerHeartbeatRequest { want_shut_down: true, ..heartbeat(broker) }
}

fn move_to(replicas: &[i32]) -> AlterPartitionReassignmentsRequest {
    let partition = TopicPartition::new("orders", PartitionIndex(0));
    let partitions = vec![PartitionReassignment { partition, replicas: Some(brokers(replicas)) }];
    AlterPartitionReassignmentsRequest { partitions, allow_replication_factor_change: true, is_planned: false }
}

#[test]
fn every_planned_change_of_leader_needs_a_hand_over() {
    let mut cluster = direct();
    cluster.decide(heartbeat(1));
    let full = BrokerHeartbeatRequest { full_log_dirs: vec![directory(2)], ..heartbeat(2) };
    for request in [elect().into(), stop(2).into(), move_to(&[1, 3]).into(), ControllerRequest::from(full)] {
        assert_eq!(fates(&plan(&cluster, request.clone())), [(1, Stays), (2, Leaves), (3, Stays)], "{request:?}");
    }
}

#[test]
fn the_answer_to_a_failure_waits_for_nothing() {
    let mut cluster = direct();
    assert!(plan(&cluster, FenceBrokerRequest { broker: BrokerId(2), broker_epoch: BrokerEpoch(20) }).is_empty());
    assert!(plan(&cluster, BrokerHeartbeatRequest { want_fence: true, ..heartbeat(2) }).is_empty());
    let log_dirs = vec![directory(2), directory(22)];
    cluster.apply(RegisterBrokerRecord { log_dirs, ..registration(2, Some("b"), false) });
    assert!(plan(&cluster, BrokerHeartbeatRequest { offline_log_dirs: vec![directory(2)], ..heartbeat(2) }).is_empty());
}

#[test]
fn a_fenced_broker_is_not_asked() {
    assert_eq!(fates(&plan(&direct().fence(3), elect())), [(1, Stays), (2, Leaves)]);
    assert!(plan(&direct().fence(2), elect()).is_empty());
}

#[test]
fn a_broker_without_a_replica_learns_of_the_election() {
    let mut cluster = direct();
    cluster.apply(registration(4, None, false));
    assert_eq!(fates(&plan(&cluster, elect())), [(1, Stays), (2, Leaves), (3, Stays), (4, Stays)]);
}

#[test]
fn a_follower_leaves_without_a_hand_over_unless_it_may_be_a_stand_in() {
    assert!(plan(&direct(), stop(3)).is_empty());
    assert!(plan(&direct(), move_to(&[1, 2])).is_empty());
    assert_eq!(fates(&plan(&relayed(direct()), move_to(&[1, 2]))), [(1, Stays), (2, Stays), (3, Leaves)]);
}

#[test]
fn the_old_leader_of_a_relayed_partition_keeps_its_zone_unless_it_stops_or_its_successor_is_there() {
    assert_eq!(fates(&plan(&relayed(direct()), elect())), [(1, Stays), (2, StandsIn), (3, Stays)]);
    assert_eq!(fates(&plan(&relayed(direct()), stop(2))), [(1, Stays), (2, Leaves), (3, Stays)]);
    assert_eq!(fates(&plan(&relayed(in_zones(["a", "a", "c"])), elect())), [(1, Stays), (2, Leaves), (3, Stays)]);
    assert_eq!(fates(&plan(&relayed(in_zones(["a", "b", "a"])), elect())), [(1, Stays), (2, StandsIn), (3, Leaves)]);
}

#[test]
fn a_hand_over_covers_only_its_leader_epoch_and_no_larger_change() {
    let mut cluster = relayed(direct());
    let mut prepared = plan(&cluster, elect());
    let of_stop = plan(&cluster, stop(2));
    assert!(!prepared.covers(&of_stop));
    prepared.merge(of_stop.clone());
    assert!(prepared.covers(&of_stop) && prepared.covers(&plan(&cluster, elect())));
    assert_eq!(prepared.clone().left_over(&cluster.image, &Plan::default()), prepared);
    assert!(prepared.clone().left_over(&cluster.image, &of_stop).is_empty());
    cluster.decide(move_to(&[1, 2]));
    assert!(!prepared.covers(&plan(&cluster, elect())));
    assert!(prepared.left_over(&cluster.image, &Plan::default()).is_empty());
}
