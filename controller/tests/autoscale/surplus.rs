//! The time at which spare brokers go. The rig's `scale_in_after_ms` is one minute.

use crate::autoscale::rig::Rig;

/// A cluster that has grown to eight brokers.
fn eight() -> Rig {
    let mut rig = Rig::single();
    assert_eq!(rig.load(7.5).run(40).target(), 8);
    rig
}

#[test]
fn spare_brokers_go_together_once_their_idle_time_pays_for_the_moves() {
    // Three are idle, and five stay: 5 times 180 s, divided by 3.
    let mut rig = eight();
    assert_eq!(rig.load(4.5).run(295).target(), 8);
    assert!(rig.reason().starts_with("5 would do, but the saving pays for the moves only in"), "{}", rig.reason());
    assert_eq!(rig.run(40).target(), 5);
    assert_eq!(rig.autoscaler.status().decisions.len(), 2);
}

#[test]
fn one_spare_broker_of_many_goes_late_and_at_the_time_that_was_told() {
    let mut rig = eight();
    let outlook = rig.load(6.5).run(100).autoscaler.status().outlook[0].clone();
    let seconds: i64 = outlook.split("another ").nth(1).and_then(|it| it.split(' ').next()?.parse().ok()).unwrap();
    assert!((1_160..1_200).contains(&seconds), "{outlook}");
    assert_eq!(rig.run(seconds - 1).target(), 8);
    assert_eq!(rig.run(2).target(), 7);
}

#[test]
fn half_of_the_brokers_wait_for_a_load_to_return() {
    let mut rig = eight();
    assert_eq!(rig.load(1.5).run(200).target(), 4);
    assert_eq!(rig.reason(), "8 were needed within the last 1080 s, and half of them stay");
    assert_eq!(rig.run(870).target(), 4);
    assert_eq!(rig.run(45).target(), 2);
}

#[test]
fn a_load_that_fits_on_one_broker_keeps_no_others() {
    let mut rig = eight();
    assert_eq!(rig.load(0.5).run(55).target(), 8);
    assert_eq!(rig.run(10).target(), 1);
}

#[test]
fn a_lower_ceiling_waits_for_no_saving() {
    let mut rig = eight();
    rig.load(1.5).run(70).policy.ceiling = 3;
    assert_eq!(rig.run(1).target(), 3);
}
