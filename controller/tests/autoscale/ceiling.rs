//! The ceiling as a bound on instances, also on those that never start, and the order in a stack of them.

use weir_controller::autoscale::ProvisionerCall;
use weir_protocol::ids::BrokerId;

use crate::autoscale::rig::{Rig, is_removal};
use crate::decide::cluster::registration;

/// Lets a cluster want as many brokers as its ceiling allows.
fn at_ceiling(mut rig: Rig, brokers: usize, is_stacked: bool) -> Rig {
    (rig.policy.floor, rig.policy.ceiling, rig.policy.is_stacked) = (brokers, brokers, is_stacked);
    rig
}

fn is_start_of_5000(call: &ProvisionerCall) -> bool {
    matches!(call, ProvisionerCall::Start(BrokerId(5000), _))
}

#[test]
fn instances_that_never_start_do_not_outgrow_the_ceiling_whether_removals_work_or_not() {
    for (is_stacked, removals_fail) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut rig = at_ceiling(Rig::single(), 4, is_stacked);
        rig.boots = false;
        if removals_fail {
            rig.fails = is_removal;
        }
        assert_eq!(rig.run(400).replace_controller().run(400).most_instances, 3);
        rig.boots = true;
        rig.fails = |_| false;
        assert_eq!(rig.run(100).cluster.image.broker_count(), 4);
        assert_eq!((rig.most_instances, rig.problems()), (3, String::new()));
    }
}

#[test]
fn in_a_stack_a_broker_that_never_came_up_is_not_replaced() {
    let mut rig = Rig::single();
    (rig.policy.floor, rig.policy.is_stacked, rig.boots) = (2, true, false);
    assert_eq!(rig.run(400).fleet(), "5000=serving");
    assert!(rig.times_of(is_removal).is_empty());
    assert!(rig.problems().contains("has started broker 5000, but it is not in service"), "{}", rig.problems());
}

#[test]
fn a_pile_that_an_earlier_release_left_is_taken_down() {
    let rig = Rig::single().with_fleet("5000=retired,5001=retired,5002=retired,5003=serving");
    let mut rig = at_ceiling(rig, 2, true);
    (rig.instances, rig.boots) = ((5000..=5003).collect(), false);
    assert_eq!(rig.run(400).fleet(), "5000=serving");
    assert_eq!(rig.instances, [5000]);
}

#[test]
fn in_a_stack_an_empty_broker_below_another_waits_and_can_serve_again() {
    let mut rig = Rig::of(&[(1, None), (5000, None), (5001, None)], &[&[1], &[5001]]);
    rig = rig.with_fleet("5000=leaving,5001=serving");
    (rig.policy.floor, rig.policy.is_stacked) = (2, true);
    assert_eq!(rig.run(30).fleet(), "5000=leaving,5001=serving");
    assert_eq!(rig.problems(), "broker 5000 is empty, and stays until those above it are removed");
    rig.policy.floor = 3;
    assert_eq!(rig.run(5).fleet(), "5000=serving,5001=serving");
    assert!(rig.times_of(is_removal).is_empty());
}

#[test]
fn in_a_stack_no_broker_is_added_above_a_retired_one() {
    let mut rig = Rig::of(&[(1, None), (5000, None)], &[&[1]]).with_fleet("5000=retired");
    (rig.policy.floor, rig.policy.is_stacked, rig.fails) = (2, true, is_removal);
    assert_eq!(rig.run(100).fleet(), "5000=retired");
    rig.fails = |_| false;
    assert_eq!(rig.run(100).fleet(), "5000=serving");
    assert_eq!(rig.most_instances, 1);
}

#[test]
fn at_the_ceiling_a_lost_broker_is_emptied_and_removed_before_it_is_replaced() {
    for is_stacked in [false, true] {
        let mut rig = at_ceiling(Rig::of(&[(1, None), (2, None), (5000, None)], &[&[1, 5000]]), 3, is_stacked);
        rig.boots = false;
        assert_eq!(rig.fence(5000).run(200).replicas(0), [1, 2]);
        assert_eq!((rig.times_of(is_removal).len(), rig.most_instances), (1, 1));
        assert!(rig.fleet().ends_with("=serving"), "{}", rig.fleet());
    }
}

#[test]
fn at_the_ceiling_replicas_that_fit_nowhere_get_a_successor_except_in_a_stack() {
    let lost = |is_stacked| {
        let mut rig = at_ceiling(Rig::of(&[(1, None), (5000, None)], &[&[1, 5000]]), 2, is_stacked);
        rig.fails = is_start_of_5000;
        rig.fence(5000).run(200);
        rig
    };
    assert_eq!(lost(false).replicas(0), [1, 5001]);
    let mut rig = lost(true);
    assert_eq!(rig.fleet(), "5000=leaving");
    assert!(rig.problems().contains("still counts against the ceiling of 2"), "{}", rig.problems());
    rig.cluster.apply(registration(5000, None, false));
    assert_eq!(rig.run(2).fleet(), "5000=serving");
}
