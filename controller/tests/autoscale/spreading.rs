//! The order of moves, and moves that are not made or called off.

use weir_controller::decide::{AlterPartitionReassignmentsRequest, PartitionReassignment, UnregisterBrokerRequest};
use weir_controller::record::PartitionChangeRecord;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicPartition};

use crate::autoscale::rig::{CAPACITY, Rig};
use crate::decide::cluster::{ORDERS, brokers};

fn reassign(rig: &mut Rig, partition: i32, replicas: &[i32]) {
    let (partition, replicas) = (TopicPartition::new("orders", partition), Some(brokers(replicas)));
    let partitions = vec![PartitionReassignment { partition, replicas }];
    rig.cluster.decide(AlterPartitionReassignmentsRequest {
        partitions,
        allow_replication_factor_change: false,
        is_planned: true,
    });
}

fn fill_disk(rig: &mut Rig, broker: i32) {
    rig.reports.entry(broker).or_default().full_in_s = Some(0);
}

#[test]
fn a_new_broker_gets_its_share_and_no_partition_moves_twice() {
    let mut rig = Rig::single();
    rig.load(2.5).run(100);
    let on = |broker| (0..12).filter(|partition| rig.replicas(*partition) == [broker]).count();
    assert_eq!(([1, 5000, 5001].map(on), rig.moves.len()), ([4, 4, 4], 8));
}

#[test]
fn the_hottest_partitions_move_first() {
    let mut rig = Rig::of(&[(1, None), (5000, None)], &[&[5000][..]; 3]).with_fleet("5000=leaving");
    rig.rates = vec![100, 300, 200];
    let order: Vec<_> = rig.run(2).moves.iter().map(|it| it.partition.partition.get()).collect();
    assert_eq!(order, [1, 2, 0]);
}

#[test]
fn leaderships_move_without_a_copy_where_replicas_exist() {
    let mut rig = Rig::of(&[(1, None), (2, None)], &[&[1, 2][..]; 4]);
    (rig.copies, rig.rates) = (false, vec![CAPACITY / 5; 4]);
    rig.run(3);
    let led_by_2 = (0..4).filter(|index| rig.cluster.leadership(ORDERS, *index).0 == 2).count();
    assert_eq!((led_by_2, rig.autoscaler.status().copied_replicas), (2, 0));
}

#[test]
fn a_restarted_broker_gets_its_leaderships_back_once_their_leader_is_overloaded() {
    let mut rig = Rig::of(&[(1, None), (5000, None)], &[&[1, 5000], &[5000, 1]]);
    let restart = PartitionChangeRecord::new(ORDERS, PartitionIndex(1));
    rig.cluster.apply(PartitionChangeRecord { leader: Some(BrokerId(1)), ..restart });
    assert_eq!(rig.run(10).cluster.leadership(ORDERS, 1).0, 1);
    rig.rates = vec![CAPACITY * 2 / 5; 2];
    assert_eq!((rig.run(2).cluster.leadership(ORDERS, 1).0, rig.moves.len()), (5000, 0));
}

#[test]
fn a_move_to_a_broker_that_stays_away_is_called_off_also_by_a_new_controller() {
    let mut rig = Rig::of(&[(1, None), (2, None), (5000, None)], &[&[5000], &[1], &[2]]).with_fleet("5000=leaving");
    rig.copies = false;
    let chosen = rig.run(1).replicas(0)[0];
    assert_eq!(rig.replace_controller().fence(chosen).run(9).replicas(0), [chosen, 5000]);
    assert_eq!(rig.run(4).replicas(0), [3 - chosen, 5000]);
}

#[test]
fn a_move_to_a_leaving_broker_is_called_off_and_one_between_an_operators_brokers_is_not() {
    let mut rig = Rig::of(&[(1, None), (2, None), (5000, None)], &[&[1], &[1]]).with_fleet("5000=leaving");
    rig.copies = false;
    reassign(&mut rig, 0, &[5000]);
    reassign(&mut rig, 1, &[2]);
    rig.fence(2).run(30);
    assert_eq!([rig.replicas(0), rig.replicas(1)], [vec![1], vec![2, 1]]);
}

#[test]
fn a_move_to_fewer_replicas_that_waits_for_a_lost_broker_is_called_off() {
    let mut rig = Rig::of(&[(1, None), (2, None), (3, None), (4, None), (5000, None)], &[&[1, 2, 5000]]);
    (rig.copies, rig.boots) = (false, false);
    let (partition, replicas) = (TopicPartition::new("orders", 0), Some(brokers(&[1, 5000])));
    let partitions = vec![PartitionReassignment { partition, replicas }];
    let request =
        AlterPartitionReassignmentsRequest { partitions, allow_replication_factor_change: true, is_planned: true };
    rig.fence(5000).cluster.decide(request);
    assert!(rig.run(119).moves.is_empty());
    assert_eq!(rig.run(10).cluster.partition(ORDERS, 0).removing_replicas(), [BrokerId(5000)]);
}

#[test]
fn a_disk_that_fills_during_a_scale_in_stops_it_until_there_is_room() {
    let mut rig = Rig::of(&[(1, None), (5000, None)], &[&[5000]]).with_fleet("5000=leaving");
    rig.copies = false;
    fill_disk(rig.run(1), 1);
    assert_eq!(rig.run(20).replicas(0), [5000]);
    assert!(rig.problems().contains("broker 5000 stays, because"), "{}", rig.problems());
    (rig.reports, rig.copies) = (Default::default(), true);
    assert_eq!(rig.run(10).fleet(), "");
}

#[test]
fn a_replica_waits_for_a_broker_in_its_zone() {
    let zones = [(1, Some("a")), (2, Some("a")), (3, Some("b")), (5000, Some("b"))];
    let mut rig = Rig::of(&zones, &[&[1, 5000]]).with_fleet("5000=leaving");
    fill_disk(&mut rig, 3);
    assert_eq!(rig.run(20).replicas(0), [1, 5000]);
    rig.reports.clear();
    assert_eq!(rig.run(2).replicas(0), [1, 3]);
}

#[test]
fn a_move_that_the_controller_would_refuse_is_not_asked_for_and_is_explained() {
    let mut rig = Rig::of(&[(1, None), (2, None), (3, None), (5000, None)], &[&[5000, 2]]).with_fleet("5000=leaving");
    rig.cluster.decide(UnregisterBrokerRequest { broker: BrokerId(2) });
    assert!(rig.run(35).moves.is_empty());
    assert!(rig.problems().contains("broker 5000 still has 1 replicas"), "{}", rig.problems());
}

#[test]
fn moves_whose_source_has_died_hold_no_others_up() {
    let partitions: Vec<&[i32]> = (0..50).map(|index| if index < 40 { &[5000][..] } else { &[5001] }).collect();
    let mut rig =
        Rig::of(&[(1, None), (5000, None), (5001, None)], &partitions).with_fleet("5000=leaving,5001=leaving");
    (rig.copies, rig.boots) = (false, false);
    rig.run(1).fence(5000).copies = true;
    assert_eq!(rig.run(10).fleet(), "5000=leaving");
}

#[test]
fn a_change_of_the_size_copies_about_as_many_replicas_as_a_replay_counts() {
    const REPLICAS: u64 = 48 * 3;
    let partitions = [&[1, 2, 3][..], &[2, 3, 1], &[3, 1, 2]].repeat(16);
    let mut rig = Rig::of(&[(1, None), (2, None), (3, None)], &partitions);
    (rig.policy.ceiling, rig.policy.scale_in_after_ms) = (16, 30_000);
    let mut counted = 0;
    for (before, after) in [(3u64, 8u64), (8, 4), (4, 6), (6, 7), (7, 9), (9, 13), (13, 7)] {
        let seconds = if after > before { 20 } else { 150 };
        assert_eq!(rig.load((after as f64 - 0.7) / 3.0).run(seconds).target() as u64, after);
        counted += (REPLICAS * after.abs_diff(before)).div_ceil(after.max(before));
    }
    let copied = rig.autoscaler.status().copied_replicas;
    assert!(copied.abs_diff(counted) <= counted / 10, "{copied} copied, {counted} counted");
}
