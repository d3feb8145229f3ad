//! The restart of outdated brokers.

use weir_controller::autoscale::ProvisionerCall;

use crate::autoscale::rig::Rig;

/// Two outdated brokers that the floor keeps, of which the higher one shares a partition with broker 1.
fn outdated() -> Rig {
    let mut rig = Rig::of(&[(1, None), (5000, None), (5001, None)], &[&[1, 5001], &[5000]]);
    (rig.policy.floor, rig.outdated) = (3, vec![5000, 5001]);
    rig
}

#[test]
fn the_next_broker_is_restarted_only_when_every_replica_is_in_sync_again() {
    // The rig's brokers come back, but never catch up.
    let mut rig = outdated();
    assert_eq!(rig.run(60).outdated, [5000]);
    assert!(rig.cluster.image.brokers().all(|broker| broker.is_active()));
}

#[test]
fn brokers_are_restarted_one_after_the_other() {
    let mut rig = Rig::of(&[(1, None), (5000, None), (5001, None)], &[&[1]]);
    (rig.policy.floor, rig.outdated) = (3, vec![5000, 5001]);
    assert_eq!(rig.run(2).outdated, [5000, 5001]);
    assert!(rig.run(20).outdated.is_empty());
    assert_eq!(rig.fleet(), "5000=serving,5001=serving");
}

#[test]
fn none_is_restarted_while_another_broker_is_away_except_one_that_does_not_come_up() {
    let mut rig = outdated();
    rig.boots = false;
    assert_eq!(rig.fence(5000).run(9).outdated, [5000, 5001]);
    assert_eq!(rig.run(30).outdated, [5001]);
}

#[test]
fn a_restart_that_fails_is_a_problem() {
    let mut rig = outdated();
    rig.fails = |call| matches!(call, ProvisionerCall::Restart(_));
    assert_eq!(rig.run(10).problems(), "the provisioner cannot restart broker 5001: it is out of order");
}
