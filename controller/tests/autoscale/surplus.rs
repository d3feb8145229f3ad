//! The time at which spare brokers go. The rig's `scale_in_after_ms` is one minute.

use crate::autoscale::rig::Rig;

/// A cluster that has grown to eight brokers.
fn eight() -> Rig {
    let mut rig = Rig::single();
    assert_eq!(rig.load(7.5).run(40).target(), 8);
    rig
}

/// The seconds without traffic until a cluster that has just carried a batch is at its floor.
fn until_asleep(rig: &mut Rig) -> usize {
    rig.load(2.5).run(40).load(0.0);
    (1..100).find(|_| rig.run(1).target() == 1).unwrap()
}

#[test]
fn the_cluster_keeps_as_many_brokers_as_it_has_lately_needed() {
    let mut rig = eight();
    assert_eq!(rig.load(3.5).run(40).load(0.5).run(15).target(), 8);
    assert_eq!(rig.reason(), "8 were needed within the last 60 s");
    assert_eq!(rig.run(40).target(), 4);
    assert_eq!(rig.run(15).target(), 1);
}

#[test]
fn a_spare_broker_goes_at_the_time_that_was_told() {
    let mut rig = eight();
    let outlook = rig.load(6.5).run(30).autoscaler.status().outlook[0].clone();
    let seconds: i64 = outlook.split("another ").nth(1).and_then(|it| it.split(' ').next()?.parse().ok()).unwrap();
    assert_eq!(rig.run(seconds - 1).target(), 8, "{outlook}");
    assert_eq!(rig.run(2).target(), 7);
}

#[test]
fn sleep_comes_later_each_time_that_traffic_has_cut_it_short_until_one_has_lasted() {
    let mut rig = Rig::single();
    let mut waits: Vec<_> = (0..4).map(|_| until_asleep(rig.run(5))).collect();
    waits.push(until_asleep(rig.run(70)));
    assert!(waits.iter().zip([20, 40, 60, 60, 20]).all(|(wait, expected)| wait.abs_diff(expected) <= 3), "{waits:?}");
}

#[test]
fn a_lower_ceiling_ends_the_wait() {
    let mut rig = eight();
    rig.load(1.5).run(10).policy.ceiling = 3;
    assert_eq!(rig.run(1).target(), 3);
}
