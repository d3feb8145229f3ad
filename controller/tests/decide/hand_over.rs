//! The decisions that need a hand-over, and the replicas that take part.

use weir_controller::decide::{
    AlterPartitionReassignmentsRequest, BrokerHeartbeatRequest, ControllerRequest, ElectLeadersRequest, ElectionType,
    FenceBrokerRequest, PartitionReassignment, UnregisterBrokerRequest,
};
use weir_controller::hand_over::{Plan, Round, Step};
use weir_controller::image::ConfigResource;
use weir_controller::record::{PartitionChangeRecord, RegisterBrokerRecord};
use weir_protocol::ids::{BrokerEpoch, BrokerId, PartitionIndex, TopicPartition};

use crate::decide::broker_heartbeat::heartbeat;
use crate::decide::cluster::{Cluster, ORDERS, brokers, directory, registration};

/// One partition on brokers 1 to 3 that prefers 1 and is led by 2. Broker 4 has no replica.
fn direct() -> Cluster {
    let mut cluster = Cluster::of(&[1, 2, 3, 4]).with_topic("orders", ORDERS, &[&[1, 2, 3]]);
    cluster.apply(PartitionChangeRecord {
        leader: Some(BrokerId(2)),
        ..PartitionChangeRecord::new(ORDERS, PartitionIndex(0))
    });
    cluster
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

/// Each step with its brokers, and the number of partitions that each is told of.
fn calls(rounds: &[Round]) -> Vec<(Step, Vec<(i32, usize)>)> {
    let of_round = |round: &Round| round.calls.iter().map(|(broker, notices)| (broker.get(), notices.len())).collect();
    rounds.iter().map(|round| (round.step, of_round(round))).collect()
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
    let unregister = ControllerRequest::from(UnregisterBrokerRequest { broker: BrokerId(2) });
    for request in [elect().into(), stop(2).into(), move_to(&[1, 3]).into(), full.into(), unregister] {
        let expected =
            [(Step::Finish, vec![(1, 1), (2, 1), (3, 1)]), (Step::Drain, vec![(1, 1), (2, 1), (3, 1), (4, 0)])];
        assert_eq!(calls(&plan(&cluster, request.clone()).before_election()), expected, "{request:?}");
    }
}

#[test]
fn the_answer_to_a_failure_waits_for_nothing() {
    let mut cluster = direct();
    assert!(plan(&cluster, FenceBrokerRequest { broker: BrokerId(2), broker_epoch: BrokerEpoch(20) }).is_empty());
    assert!(plan(&cluster, BrokerHeartbeatRequest { want_fence: true, ..heartbeat(2) }).is_empty());
    let log_dirs = vec![directory(2), directory(22)];
    cluster.apply(RegisterBrokerRecord { log_dirs, ..registration(2, None, false) });
    assert!(plan(&cluster, BrokerHeartbeatRequest { offline_log_dirs: vec![directory(2)], ..heartbeat(2) }).is_empty());
}

#[test]
fn a_fenced_broker_is_not_asked() {
    let rounds = plan(&direct().fence(3), elect()).before_election();
    assert_eq!(calls(&rounds)[1], (Step::Drain, vec![(1, 1), (2, 1), (4, 0)]));
    assert!(plan(&direct().fence(2), elect()).is_empty());
}

#[test]
fn a_follower_leaves_without_a_hand_over_unless_it_may_be_a_stand_in() {
    assert!(plan(&direct(), stop(3)).is_empty());
    assert!(plan(&direct(), move_to(&[1, 2])).is_empty());
    assert!(!plan(&relayed(direct()), move_to(&[1, 2])).is_empty());
}

#[test]
fn replicas_resume_unless_their_leader_epoch_has_ended() {
    let mut cluster = direct();
    let prepared = plan(&cluster, elect());
    let replicas = vec![(1, 1), (2, 1), (3, 1)];
    let end = (Step::End, vec![(1, 0), (2, 0), (3, 0), (4, 0)]);
    let unchanged = [(Step::Resume, replicas.clone()), (Step::Settle, vec![]), end.clone()];
    assert_eq!(calls(&prepared.after_election(&cluster.image)), unchanged);
    cluster.decide(elect());
    assert_eq!(
        calls(&prepared.after_election(&cluster.image)),
        [(Step::Resume, vec![]), (Step::Settle, replicas), end]
    );
}

#[test]
fn a_hand_over_covers_any_election_in_its_leader_epoch_and_none_in_the_next() {
    let mut cluster = direct();
    let prepared = plan(&cluster, elect());
    assert!(prepared.covers(&plan(&cluster, stop(2))));
    cluster.decide(move_to(&[1, 2]));
    assert!(!prepared.covers(&plan(&cluster, elect())));
}
