//! AlterPartitionReassignments, and the AlterPartition that ends one.

use weir_controller::decide::{
    AlterPartitionReassignmentsRequest, AlterPartitionRequest, ApiError, ElectLeadersRequest, ElectionType,
    FenceBrokerRequest, IsrMember, PartitionIsrChange, PartitionReassignment, TopicIsrChanges,
};
use weir_controller::image::{ConfigResource, DIRECTORY_LOST, DIRECTORY_UNASSIGNED, ELIGIBLE_LEADER_REPLICAS_FEATURE};
use weir_controller::record::{FeatureLevelRecord, LeaderRecoveryState, PartitionChangeRecord};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerEpoch, BrokerId, PartitionIndex, TopicPartition};

use crate::decide::cluster::{Cluster, DerivedMinIsr, ORDERS, brokers, decided, directory, error};

fn cluster() -> Cluster {
    Cluster::of(&[1, 2, 3, 4, 5]).with_topic("orders", ORDERS, &[&[1, 2, 3]])
}

/// Asks for these replicas of the first partition, or cancels its reassignment.
fn reassign(cluster: &mut Cluster, replicas: Option<&[i32]>) -> Result<(), ApiError> {
    reassign_with(cluster, "orders", 0, replicas, true)
}

fn reassign_with(
    cluster: &mut Cluster,
    topic: &str,
    index: i32,
    replicas: Option<&[i32]>,
    allow_replication_factor_change: bool,
) -> Result<(), ApiError> {
    let partition = TopicPartition::new(topic, index);
    let asked = PartitionReassignment { partition, replicas: replicas.map(brokers) };
    let request = AlterPartitionReassignmentsRequest {
        partitions: vec![asked],
        allow_replication_factor_change,
        is_planned: true,
    };
    decided!(cluster, AlterPartitionReassignments(request)).1.partitions.remove(0).outcome
}

/// The leader of the first partition asks for an ISR.
fn alter_isr(cluster: &mut Cluster, isr: &[i32]) -> Result<(), ErrorCode> {
    let partition = cluster.partition(ORDERS, 0).clone();
    let member = |id: &i32| IsrMember { broker: BrokerId(*id), broker_epoch: BrokerEpoch(10 * i64::from(*id)) };
    let change = PartitionIsrChange {
        partition: PartitionIndex(0),
        leader_epoch: partition.leader_epoch,
        partition_epoch: partition.partition_epoch,
        new_isr: isr.iter().map(member).collect(),
        leader_recovery_state: LeaderRecoveryState::Recovered,
    };
    let topics = vec![TopicIsrChanges { topic_id: ORDERS, partitions: vec![change] }];
    let broker = partition.leader;
    let request = AlterPartitionRequest { broker, broker_epoch: BrokerEpoch(10 * i64::from(broker.get())), topics };
    let mut topics = decided!(cluster, AlterPartition(request)).1.unwrap();
    topics.remove(0).partitions.remove(0).outcome.map(drop)
}

/// Replicas, adding replicas and removing replicas of the first partition.
fn assignment(cluster: &Cluster) -> [Vec<i32>; 3] {
    let partition = cluster.partition(ORDERS, 0);
    let numbers = |ids: &[BrokerId]| ids.iter().map(|id| id.get()).collect::<Vec<_>>();
    [numbers(&partition.replicas), numbers(partition.adding_replicas()), numbers(partition.removing_replicas())]
}

#[test]
fn a_move_keeps_the_old_replicas_until_the_new_are_in_sync() {
    let mut cluster = cluster();
    reassign(&mut cluster, Some(&[1, 2, 4])).unwrap();
    assert_eq!(assignment(&cluster), [vec![1, 2, 4, 3], vec![4], vec![3]]);
    assert_eq!(cluster.leadership(ORDERS, 0), (1, vec![1, 2, 3], 0, 1));
    assert_eq!(*cluster.partition(ORDERS, 0).directories, [1, 2, 4, 3].map(directory));
    alter_isr(&mut cluster, &[1, 2, 3, 4]).unwrap();
    assert_eq!(assignment(&cluster), [vec![1, 2, 4], vec![], vec![]]);
    // The removed replica must not go on in the leader epoch in which it was a replica.
    assert_eq!(cluster.leadership(ORDERS, 0), (1, vec![1, 2, 4], 1, 2));
    assert_eq!(*cluster.partition(ORDERS, 0).directories, [1, 2, 4].map(directory));
}

#[test]
fn a_replica_that_joins_on_a_broker_that_is_away_has_no_directory_yet() {
    let mut cluster = cluster().fence(4);
    reassign(&mut cluster, Some(&[1, 2, 4])).unwrap();
    assert_eq!(cluster.partition(ORDERS, 0).directory_of(BrokerId(4)), Some(DIRECTORY_UNASSIGNED));
}

#[test]
fn a_leader_that_its_own_request_takes_away_is_told_of_the_new_one() {
    let mut cluster = cluster();
    reassign(&mut cluster, Some(&[2, 3, 4])).unwrap();
    assert_eq!(assignment(&cluster), [vec![2, 3, 4, 1], vec![4], vec![1]]);
    assert_eq!(alter_isr(&mut cluster, &[1, 2, 3, 4]), Err(ErrorCode::NewLeaderElected));
    assert_eq!(assignment(&cluster), [vec![2, 3, 4], vec![], vec![]]);
    assert_eq!(cluster.leadership(ORDERS, 0), (2, vec![2, 3, 4], 1, 2));
}

#[test]
fn another_order_of_the_same_replicas_is_done_at_once_and_moves_no_leader() {
    let mut cluster = cluster();
    reassign(&mut cluster, Some(&[3, 1, 2])).unwrap();
    assert_eq!(assignment(&cluster), [vec![3, 1, 2], vec![], vec![]]);
    assert_eq!(cluster.leadership(ORDERS, 0), (1, vec![1, 2, 3], 0, 1));
    assert_eq!(*cluster.partition(ORDERS, 0).directories, [3, 1, 2].map(directory));
}

#[test]
fn replicas_are_taken_away_at_once_if_whoever_stays_is_in_sync_and_not_before() {
    let mut shrunk = cluster();
    reassign(&mut shrunk, Some(&[1, 2])).unwrap();
    assert_eq!(assignment(&shrunk), [vec![1, 2], vec![], vec![]]);
    assert_eq!(shrunk.leadership(ORDERS, 0), (1, vec![1, 2], 1, 1));
    let mut cluster = cluster();
    alter_isr(&mut cluster, &[1, 3]).unwrap();
    reassign(&mut cluster, Some(&[1, 2])).unwrap();
    assert_eq!(assignment(&cluster), [vec![1, 2, 3], vec![], vec![3]]);
    alter_isr(&mut cluster, &[1, 2, 3]).unwrap();
    assert_eq!(assignment(&cluster), [vec![1, 2], vec![], vec![]]);
}

#[test]
fn a_move_that_is_called_off_leaves_what_was_there_before() {
    let mut cluster = cluster();
    reassign(&mut cluster, Some(&[4, 5])).unwrap();
    alter_isr(&mut cluster, &[1, 2, 3, 4]).unwrap();
    assert_eq!(assignment(&cluster), [vec![4, 5, 1, 2, 3], vec![4, 5], vec![1, 2, 3]]);
    reassign(&mut cluster, None).unwrap();
    assert_eq!(assignment(&cluster), [vec![1, 2, 3], vec![], vec![]]);
    let (leader, isr, leader_epoch, _) = cluster.leadership(ORDERS, 0);
    assert_eq!((leader, isr, leader_epoch), (1, vec![1, 2, 3], 1));
    let again = reassign(&mut cluster, None).unwrap_err();
    assert_eq!(again, ApiError::bare(ErrorCode::NoReassignmentInProgress));
}

#[test]
fn a_move_whose_old_replicas_have_all_lagged_is_called_off_only_where_that_may_lose_records() {
    let mut cluster = cluster();
    reassign(&mut cluster, Some(&[4])).unwrap();
    cluster.apply(PartitionChangeRecord {
        isr: Some(brokers(&[4])),
        leader: Some(BrokerId(4)),
        ..PartitionChangeRecord::new(ORDERS, PartitionIndex(0))
    });
    let mut unclean =
        cluster.clone().with_config(ConfigResource::topic("orders"), "unclean.leader.election.enable", "true");
    assert_eq!(reassign(&mut cluster, None).unwrap_err().code, ErrorCode::InvalidReplicaAssignment);
    reassign(&mut unclean, None).unwrap();
    assert_eq!(assignment(&unclean), [vec![1, 2, 3], vec![], vec![]]);
    assert_eq!(unclean.leadership(ORDERS, 0).1, [1]);
}

#[test]
fn a_move_that_replaces_another_waits_for_those_whom_both_add() {
    let mut cluster = cluster();
    reassign(&mut cluster, Some(&[1, 2, 4])).unwrap();
    reassign(&mut cluster, Some(&[1, 4, 5])).unwrap();
    assert_eq!(assignment(&cluster), [vec![1, 4, 5, 2, 3], vec![4, 5], vec![2, 3]]);
    alter_isr(&mut cluster, &[1, 2, 3, 5]).unwrap();
    assert_eq!(assignment(&cluster)[1], [4, 5]);
    alter_isr(&mut cluster, &[1, 2, 3, 4, 5]).unwrap();
    assert_eq!(assignment(&cluster), [vec![1, 4, 5], vec![], vec![]]);
}

#[test]
fn asking_for_what_was_there_before_a_move_ends_it() {
    let mut cluster = cluster();
    reassign(&mut cluster, Some(&[1, 2, 4])).unwrap();
    reassign(&mut cluster, Some(&[1, 2, 3])).unwrap();
    assert_eq!(assignment(&cluster), [vec![1, 2, 3], vec![], vec![]]);
}

#[test]
fn a_fenced_broker_is_waited_for() {
    let mut cluster = cluster().fence(4);
    reassign(&mut cluster, Some(&[4, 1, 2])).unwrap();
    assert_eq!(assignment(&cluster), [vec![4, 1, 2, 3], vec![4], vec![3]]);
    assert_eq!(alter_isr(&mut cluster, &[1, 2, 3, 4]), Err(ErrorCode::IneligibleReplica));
}

#[test]
fn a_move_away_from_a_lost_disk_ends_with_the_unclean_election_of_the_new_replica() {
    let mut cluster = Cluster::of(&[1, 2]).with_topic("orders", ORDERS, &[&[1]]);
    cluster.apply(FeatureLevelRecord { name: ELIGIBLE_LEADER_REPLICAS_FEATURE.into(), level: 1 });
    cluster.apply(PartitionChangeRecord {
        leader: Some(BrokerId::NONE),
        isr: Some(vec![]),
        last_known_elr: Some(brokers(&[1])),
        directories: Some(vec![DIRECTORY_LOST]),
        ..PartitionChangeRecord::new(ORDERS, PartitionIndex(0))
    });
    reassign(&mut cluster, Some(&[2])).unwrap();
    assert_eq!(assignment(&cluster), [vec![2, 1], vec![2], vec![1]]);
    let partitions = Some(vec![TopicPartition::new("orders", 0)]);
    decided!(cluster, ElectLeaders(ElectLeadersRequest::new(ElectionType::Unclean, partitions)));
    assert_eq!((cluster.leadership(ORDERS, 0).0, assignment(&cluster)), (2, [vec![2], vec![], vec![]]));
}

#[test]
fn the_number_of_replicas_changes_only_where_that_is_allowed() {
    let mut cluster = cluster();
    let refused = reassign_with(&mut cluster, "orders", 0, Some(&[1, 2]), false).unwrap_err();
    let message = "The replication factor is changed from 3 to 2";
    assert_eq!(refused, error(ErrorCode::InvalidReplicationFactor, message));
    reassign_with(&mut cluster, "orders", 0, Some(&[1, 2, 4]), false).unwrap();
    // During a move, the number of replicas after the move counts.
    reassign_with(&mut cluster, "orders", 0, Some(&[3, 4, 5]), false).unwrap();
}

#[test]
fn what_cannot_be_is_refused_in_kafkas_words() {
    let mut cluster = cluster();
    let mut refused =
        |topic, index, replicas: &[i32]| reassign_with(&mut cluster, topic, index, Some(replicas), true).unwrap_err();
    let unknown = |message| error(ErrorCode::UnknownTopicOrPartition, message);
    assert_eq!(refused("nothing", 0, &[1]), unknown("Unable to find a topic named nothing."));
    assert_eq!(refused("orders", 7, &[1]), unknown("Unable to find partition orders:7."));
    let invalid = |message| error(ErrorCode::InvalidReplicaAssignment, message);
    let empty = invalid("The manual partition assignment includes an empty replica list.");
    assert_eq!(refused("orders", 0, &[]), empty);
    let twice = invalid("The manual partition assignment includes the broker 2 more than once.");
    assert_eq!(refused("orders", 0, &[2, 2]), twice);
    let absent = "The manual partition assignment includes broker 9, but no such broker is registered.";
    assert_eq!(refused("orders", 0, &[9, 1]), invalid(absent));
}

#[test]
fn a_move_goes_on_when_its_leader_dies() {
    let mut cluster = cluster();
    reassign(&mut cluster, Some(&[1, 2, 4])).unwrap();
    let fence = weir_controller::decide::FenceBrokerRequest { broker: BrokerId(1), broker_epoch: BrokerEpoch(10) };
    decided!(cluster, FenceBroker(fence)).1.unwrap();
    assert_eq!(cluster.leadership(ORDERS, 0).0, 2);
    assert_eq!(assignment(&cluster), [vec![1, 2, 4, 3], vec![4], vec![3]]);
    assert!(!cluster.partition(ORDERS, 0).directories.contains(&DIRECTORY_LOST));
    alter_isr(&mut cluster, &[2, 3, 4]).unwrap();
    assert_eq!(assignment(&cluster), [vec![1, 2, 4], vec![], vec![]]);
}

/// Partitions of a topic whose minimum ISR is one less than the number of its replicas.
fn cluster_that_needs_all_but_one(partitions: &[&[i32]]) -> Cluster {
    let mut cluster = Cluster::of(&[1, 2, 3]);
    cluster.apply(FeatureLevelRecord { name: ELIGIBLE_LEADER_REPLICAS_FEATURE.into(), level: 1 });
    cluster.catalog = &DerivedMinIsr;
    cluster.with_topic("orders", ORDERS, partitions)
}

fn fence(cluster: &mut Cluster, broker: i32) {
    let request = FenceBrokerRequest { broker: BrokerId(broker), broker_epoch: BrokerEpoch(10 * i64::from(broker)) };
    decided!(cluster, FenceBroker(request)).1.unwrap();
}

#[test]
fn while_one_partition_moves_no_other_needs_more_replicas_in_sync() {
    let mut cluster = cluster_that_needs_all_but_one(&[&[1, 2], &[1, 2]]);
    reassign(&mut cluster, Some(&[1, 3])).unwrap();
    fence(&mut cluster, 2);
    for index in [0, 1] {
        assert_eq!(cluster.leadership(ORDERS, index).1, [1]);
        assert!(
            cluster.partition(ORDERS, index).eligible_leader_replicas().is_empty(),
            "one in-sync replica is enough for partition {index}"
        );
    }
}

#[test]
fn a_topic_that_is_left_with_fewer_replicas_needs_fewer_in_sync_in_every_partition() {
    let mut cluster = cluster_that_needs_all_but_one(&[&[1, 2, 3], &[1, 2, 3]]);
    fence(&mut cluster, 3);
    fence(&mut cluster, 2);
    assert_eq!(cluster.partition(ORDERS, 1).eligible_leader_replicas(), [BrokerId(2)]);
    reassign(&mut cluster, Some(&[1])).unwrap();
    assert!(cluster.partition(ORDERS, 1).eligible_leader_replicas().is_empty());
}

#[test]
fn without_eligible_leaders_a_reassignment_leaves_the_other_partitions_of_its_topic_alone() {
    let mut cluster = cluster_that_needs_all_but_one(&[&[1, 2, 3], &[1, 2, 3]]);
    cluster.apply(FeatureLevelRecord { name: ELIGIBLE_LEADER_REPLICAS_FEATURE.into(), level: 0 });
    let without_leader =
        PartitionChangeRecord { leader: Some(BrokerId::NONE), ..PartitionChangeRecord::new(ORDERS, PartitionIndex(1)) };
    cluster.apply(without_leader);
    let before = cluster.leadership(ORDERS, 1);
    reassign(&mut cluster, Some(&[1])).unwrap();
    assert_eq!(cluster.leadership(ORDERS, 1), before);
}

#[test]
fn a_partition_that_is_named_twice_moves_as_it_was_asked_first() {
    let mut cluster = cluster();
    let asked = |replicas| PartitionReassignment {
        partition: TopicPartition::new("orders", 0),
        replicas: Some(brokers(replicas)),
    };
    let partitions = vec![asked(&[1, 2, 4]), asked(&[1, 2, 5])];
    let request =
        AlterPartitionReassignmentsRequest { partitions, allow_replication_factor_change: true, is_planned: true };
    let (_, response) = decided!(cluster, AlterPartitionReassignments(request));
    let outcomes: Vec<_> = response.partitions.into_iter().map(|partition| partition.outcome).collect();
    assert_eq!(outcomes, [Ok(()), Err(error(ErrorCode::InvalidRequest, "orders-0 is named twice."))]);
    assert_eq!(assignment(&cluster), [vec![1, 2, 4, 3], vec![4], vec![3]]);
}

#[test]
fn a_replica_that_a_move_adds_to_a_partition_without_a_leader_does_not_lead_it() {
    let cluster = Cluster::of(&[1, 2]).with_topic("orders", ORDERS, &[&[1]]);
    let unclean = (ConfigResource::topic("orders"), "unclean.leader.election.enable");
    let mut cluster = cluster.with_config(unclean.0, unclean.1, "true");
    fence(&mut cluster, 1);
    reassign(&mut cluster, Some(&[2])).unwrap();
    assert_eq!(cluster.leadership(ORDERS, 0).0, -1, "the added replica has no records yet");
}

#[test]
fn an_unclean_election_takes_a_replica_that_lags_rather_than_one_that_a_move_has_just_added() {
    let mut cluster = cluster().with_config(ConfigResource::topic("orders"), "unclean.leader.election.enable", "true");
    alter_isr(&mut cluster, &[1]).unwrap();
    reassign(&mut cluster, Some(&[4, 1, 2])).unwrap();
    assert_eq!(assignment(&cluster), [vec![4, 1, 2, 3], vec![4], vec![3]]);
    fence(&mut cluster, 1);
    assert_eq!(cluster.leadership(ORDERS, 0).0, 2);
}
