//! New and hot brokers, and the reasons to wait.

use weir_controller::image::{ConfigResource, DELETION_HOLD};
use weir_controller::record::BrokerFeature;

use super::rig::{MB, Rig};
use crate::decide::cluster::{ORDERS, registration};

#[test]
fn a_new_broker_gets_its_share_with_few_copies_and_nothing_moves_in_the_next_hour() {
    let mut rig = Rig::with_zones("aaaa");
    assert_eq!(rig.run(1), 0);
    rig.run(2);
    assert!(rig.counts().iter().all(|count| (17..=19).contains(count)), "{:?}", rig.counts());
    assert_eq!(rig.copied, rig.counts()[3]);
    assert!(rig.decisions[0].reason.contains("broker 4 has 0"), "{:?}", rig.decisions[0]);
    assert!((0..24).map(|index| rig.cluster.partition(ORDERS, index)).all(|it| it.leader == it.preferred_leader()));
    assert_eq!(rig.run(60), 0);
    rig.assert_says("idle");
    assert!(rig.cluster.image.balancer_moves().is_empty());
}

#[test]
fn a_new_broker_relieves_only_its_own_zone() {
    let mut rig = Rig::with_zones("abca");
    rig.run(3);
    assert_eq!(rig.counts(), [12, 24, 24, 12]);
    assert_eq!(rig.run(60), 0);
}

#[test]
fn a_hot_broker_sheds_partitions_if_its_load_lasts() {
    let mut rig = Rig::of("aaa", &[&[1][..], &[2], &[3]].repeat(8));
    let heat = |rig: &mut Rig, rate| rig.writes.iter_mut().step_by(3).for_each(|it| *it = rate);
    rig.run(5);
    heat(&mut rig, 5 * MB);
    assert_eq!(rig.run(3), 0);
    rig.assert_says("watching: the load is uneven");
    heat(&mut rig, MB);
    assert_eq!(rig.run(30), 0);
    heat(&mut rig, 5 * MB);
    rig.run(15);
    let written =
        |id| (0..).zip(&rig.writes).filter(|(index, _)| rig.replicas(*index) == [id]).map(|(_, it)| it / MB).sum();
    let written: [u64; 3] = [1, 2, 3].map(written);
    // It was 40, 8 and 8. The planner swaps no partitions, so it may end one hot partition above the mean.
    assert!(written.iter().all(|it| *it <= 56 / 3 + 5), "{written:?}");
}

#[test]
fn a_broker_that_is_hot_from_consumers_sheds_leaderships() {
    let mut rig = Rig::with_zones("abc");
    rig.reads.iter_mut().step_by(3).for_each(|it| *it = 20 * MB);
    rig.run(15);
    assert_eq!((0..24).step_by(3).filter(|index| rig.cluster.partition(ORDERS, *index).leader.get() == 1).count(), 3);
}

#[test]
fn nothing_moves_during_an_upgrade() {
    let mut rig = Rig::with_zones("aaaa");
    for (release, reason) in [(None, "broker 2 has not reported"), (Some("2"), "brokers run 1 and 2")] {
        rig.releases.insert(2, release);
        assert_eq!(rig.run(15), 0);
        rig.assert_says(reason);
    }
    rig.releases.clear();
    assert!(rig.run(2) > 0);
}

#[test]
fn an_upgrade_within_one_version_is_known_by_its_feature_levels_and_a_long_pause_is_reported() {
    let mut rig = Rig::with_zones("aaa");
    let supporting = |max_supported_level| {
        let mut record = registration(4, Some("a"), false);
        record.features.push(BrokerFeature { name: "later".into(), min_supported_level: 0, max_supported_level });
        record
    };
    rig.cluster.apply(supporting(1));
    assert_eq!((rig.run(59), rig.balancer.trouble()), (0, None));
    rig.assert_says("brokers 1 and 4 support different feature levels");
    rig.run(2);
    assert_eq!(rig.balancer.trouble().unwrap().effect, "Balancing has been paused for over 60 min.");
    rig.cluster.apply(supporting(0));
    assert!(rig.run(2) > 0);
    assert_eq!(rig.balancer.trouble(), None);
}

#[test]
fn nothing_moves_while_disks_may_be_ahead_of_the_metadata() {
    let mut rig = Rig::with_zones("aaaa");
    rig.cluster = rig.cluster.with_config(ConfigResource::default_broker(), DELETION_HOLD, "copied-disk,0,600000");
    assert_eq!(rig.run(9), 0);
    rig.assert_says("paused: deletions are on hold");
    assert!(rig.run(3) > 0);
}

#[test]
fn a_plan_that_was_paused_is_finished() {
    let mut rig = Rig::of("aa", &[&[1][..]; 42]);
    rig.copies = false;
    assert_eq!(rig.run(2), 16);
    rig.releases.insert(2, None);
    rig.copies = true;
    assert_eq!(rig.run(2), 0);
    rig.releases.clear();
    rig.run(2);
    assert!(rig.counts()[1] >= 19, "{:?}", rig.counts());
}

#[test]
fn moves_start_only_if_the_throttle_lets_them_catch_up() {
    let mut rig = Rig::with_zones("aaaa");
    rig.copies = false;
    let key = "follower.replication.throttled.rate";
    rig.cluster = rig.cluster.with_config(ConfigResource::default_broker(), key, "500000");
    assert_eq!(rig.run(3), 0);
    rig.assert_says("more cannot move, because writes exceed the throttle");
    rig.cluster = rig.cluster.with_config(ConfigResource::default_broker(), key, "7000000");
    rig.run(3);
    assert_eq!(rig.moving().len(), 3);
    rig.run(60);
    rig.assert_says("has been moving for over 60 min");
}

#[test]
fn nothing_is_levelled_while_only_some_brokers_have_a_zone() {
    let mut rig = Rig::with_zones("aaa");
    rig.cluster.apply(registration(4, None, false));
    assert_eq!(rig.run(15), 0);
    rig.assert_says("paused: broker 4 has no broker.rack");
}
