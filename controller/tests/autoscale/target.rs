//! The number of brokers.

use weir_protocol::ids::BrokerId;

use crate::autoscale::rig::{CAPACITY, Rig};
use crate::decide::cluster::registration;

/// A cluster that has grown to three brokers.
fn three() -> Rig {
    let mut rig = Rig::single();
    assert_eq!(rig.load(2.5).run(40).target(), 3);
    rig
}

#[test]
fn a_step_of_the_load_counts_in_full_after_three_samples() {
    let mut rig = Rig::single();
    rig.load(0.5).run(40);
    assert_eq!(rig.load(3.8).run(2).target(), 1);
    assert_eq!(rig.run(1).target(), 4);
    assert_eq!(rig.fleet(), "5000=serving,5001=serving,5002=serving");
    assert_eq!(rig.autoscaler.status().decisions[0].change, "1 -> 4 brokers");
}

#[test]
fn a_single_sample_changes_nothing() {
    let mut rig = three();
    for lie in [1e9, 0.0] {
        assert_eq!(rig.load(lie).run(1).target(), 3);
        assert_eq!(rig.load(2.5).run(70).target(), 3);
    }
    assert_eq!(rig.autoscaler.status().decisions.len(), 1);
}

#[test]
fn a_load_that_jumps_each_second_gets_brokers_for_its_mean_and_keeps_them() {
    let mut rig = Rig::single();
    let mut targets = Vec::new();
    for _ in 0..100 {
        targets.extend([rig.load(5.0).run(1).target(), rig.load(0.2).run(1).target()]);
    }
    assert!(targets.is_sorted() && rig.target() == 3, "{targets:?}");
}

#[test]
fn a_broker_goes_only_after_the_load_has_fitted_for_the_whole_time() {
    let mut rig = three();
    assert_eq!(rig.load(1.5).run(50).load(2.5).run(3).target(), 3);
    assert_eq!(rig.load(1.5).run(55).target(), 3);
    assert_eq!(rig.run(40).target(), 2);
    assert_eq!(rig.run(5).fleet(), "5000=serving");
}

#[test]
fn a_new_controller_adds_brokers_at_once_and_removes_none_before_it_has_watched_the_load() {
    assert_eq!(three().replace_controller().load(4.5).run(3).target(), 5);
    let mut rig = three();
    rig.load(0.5).run(50).replace_controller();
    assert_eq!(rig.run(59).target(), 3);
    assert_eq!(rig.run(3).target(), 1);
}

#[test]
fn a_cluster_without_traffic_shrinks_to_its_floor_sooner() {
    let mut rig = three();
    rig.policy.floor = 2;
    assert_eq!(rig.load(0.0).run(18).target(), 3);
    assert_eq!(rig.run(12).target(), 2);
    assert_eq!(rig.reason(), "there is no traffic, and the floor is 2");
}

#[test]
fn a_schedule_raises_the_floor_for_its_time() {
    let mut rig = Rig::single();
    rig.policy.schedule = "thu 00:01-00:03=3".parse().unwrap();
    assert_eq!(rig.run(60).target(), 1);
    assert_eq!((rig.run(1).target(), rig.reason()), (3, "the schedule requires 3"));
    assert_eq!(rig.run(119).target(), 3);
    assert_eq!(rig.run(1).target(), 1);
}

#[test]
fn the_ceiling_wins_over_the_load_and_the_floor() {
    let mut rig = Rig::single();
    assert_eq!(rig.load(11.0).run(5).target(), 8);
    assert!(rig.reason().ends_with("the ceiling is 8"), "{}", rig.reason());
    (rig.policy.floor, rig.policy.ceiling) = (4, 2);
    assert_eq!(rig.run(10).fleet(), "5000=serving");
    assert!(rig.problems().contains("the floor of 4 is above the ceiling"), "{}", rig.problems());
}

#[test]
fn one_hot_partition_gets_no_brokers_that_cannot_share_it() {
    let mut rig = Rig::single();
    rig.rates.fill(0);
    rig.rates[0] = 5 * CAPACITY;
    assert_eq!(rig.run(40).target(), 1);
    assert!(rig.reason().ends_with("add partitions"), "{}", rig.reason());
}

#[test]
fn no_broker_leaves_while_a_partition_lacks_a_replica() {
    let mut rig = Rig::of(&[(1, None), (2, None), (5000, None)], &[&[1, 2], &[5000, 1]]);
    rig.policy.lost_after_ms = 1_000;
    assert_eq!(rig.fence(2).run(100).fleet(), "5000=serving");
    let mut rig = Rig::of(&[(1, None), (2, None), (5000, None)], &[&[1], &[5000]]);
    assert_eq!(rig.fence(2).run(100).fleet(), "5000=serving");
    assert!(rig.reason().contains("broker 2 reports no load"), "{}", rig.reason());
}

#[test]
fn requests_during_moves_keep_the_brokers_that_they_needed_and_add_none() {
    let mut rig = Rig::single();
    rig.copies = false;
    rig.reports.entry(1).or_default().requests_per_s = 2_500;
    assert_eq!(rig.run(10).target(), 3);
    assert!(rig.autoscaler.status().moving_partitions > 0);
    rig.report.requests_per_s = 2_000;
    assert_eq!(rig.run(200).target(), 3);
}

#[test]
fn a_cluster_that_has_shrunk_soon_does_not_grow_again_for_the_load_that_has_gone() {
    let mut rig = Rig::single();
    rig.policy.scale_in_after_ms = 1_000;
    assert_eq!(rig.load(7.3).run(40).target(), 8);
    let targets: Vec<_> = (0..40).map(|_| rig.load(3.3).run(1).target()).collect();
    assert!(targets.is_sorted_by(|before, after| before >= after) && targets[39] == 4, "{targets:?}");
}

#[test]
fn the_floor_counts_on_the_operators_nodes_until_they_are_lost() {
    let mut rig = Rig::single();
    (rig.policy.floor, rig.policy.nodes) = (4, [1, 2, 3].map(BrokerId).into());
    assert_eq!(rig.run(5).fleet(), "5000=serving");
    rig.cluster.apply(registration(2, None, false));
    assert_eq!(rig.run(100).fleet(), "5000=serving");
    assert_eq!(rig.run(20).fleet(), "5000=serving,5001=serving");
    assert_eq!(rig.autoscaler.status().decisions[1].reason, "the floor is 4");
}

#[test]
fn a_new_topic_gets_the_brokers_that_it_asks_for_up_to_the_ceiling() {
    let mut rig = Rig::single();
    rig.reports.entry(1).or_default().wanted_replicas = 3;
    assert_eq!((rig.run(1).target(), rig.reason()), (3, "a new topic requests 3 replicas"));
    rig.reports.entry(1).or_default().wanted_replicas = 99;
    assert_eq!(rig.run(1).target(), 8);
}
