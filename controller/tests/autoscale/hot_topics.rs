//! More partitions for topics that are hot.

use weir_controller::autoscale::MAX_PARTITIONS;
use weir_controller::image::ConfigResource;

use crate::autoscale::rig::{CAPACITY, Rig};
use crate::decide::cluster::ORDERS;

const LIMIT: u64 = CAPACITY / 10;

/// Two partitions at their limit, which may become five.
fn growing() -> Rig {
    let mut rig = Rig::of(&[(1, None)], &[&[1], &[1]]);
    rig.cluster = rig.cluster.with_config(ConfigResource::topic("orders"), MAX_PARTITIONS, "5");
    rig.rates = vec![LIMIT; 2];
    rig
}

fn partitions(rig: &Rig) -> usize {
    rig.cluster.image.topic(ORDERS).unwrap().partition_count()
}

#[test]
fn a_topic_that_stays_hot_doubles_up_to_its_maximum() {
    let mut rig = growing();
    assert_eq!(partitions(rig.run(10)), 2);
    assert_eq!(partitions(rig.run(3)), 4);
    assert_eq!(partitions(rig.run(60)), 4);
    rig.rates = vec![LIMIT; 4];
    assert_eq!(partitions(rig.run(60)), 5);
}

#[test]
fn no_topic_grows_beyond_the_limit_of_the_cluster() {
    let mut rig = growing();
    rig.policy.max_partitions = 3;
    assert_eq!(partitions(rig.run(15)), 3);
    rig.rates = vec![LIMIT; 3];
    assert_eq!(partitions(rig.run(60)), 3);
}

#[test]
fn a_topic_that_does_not_allow_it_never_grows() {
    assert_eq!(partitions(Rig::of(&[(1, None)], &[&[1], &[1]]).load(0.2).run(60)), 2);
}

#[test]
fn neither_one_hot_key_nor_one_wrong_report_makes_a_topic_grow() {
    let mut rig = growing();
    rig.rates = vec![9 * LIMIT, 0];
    assert_eq!(partitions(rig.run(60)), 2);
    assert_eq!(partitions(rig.load(1e9).run(1).load(0.01).run(60)), 2);
}

#[test]
fn partitions_whose_clients_wait_are_at_their_limit_although_nothing_arrives() {
    let mut rig = growing();
    (rig.rates, rig.throttled) = (vec![0; 2], vec![0]);
    assert_eq!(partitions(rig.run(60)), 2);
    rig.throttled = vec![0, 1];
    assert_eq!(partitions(rig.run(15)), 4);
}

#[test]
fn partitions_that_are_throttled_in_turns_are_all_at_their_limit() {
    let mut rig = growing();
    (rig.rates, rig.throttled) = (vec![0; 2], vec![0]);
    rig.run(20).throttled = vec![1];
    assert_eq!(partitions(rig.run(15)), 4);
}

#[test]
fn a_wait_counts_no_more_after_a_pause_or_after_a_write_without_one() {
    for (rate, between) in [(0, vec![]), (1, vec![1])] {
        let mut rig = growing();
        (rig.rates, rig.throttled) = (vec![rate; 2], vec![0]);
        rig.run(20).throttled = between;
        rig.run(5).throttled = vec![1];
        assert_eq!(partitions(rig.run(60)), 2);
    }
}
