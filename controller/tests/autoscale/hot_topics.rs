//! More partitions for topics that are hot.

use weir_controller::autoscale::MAX_PARTITIONS;
use weir_controller::image::ConfigResource;

use crate::cluster::ORDERS;
use crate::rig::{CAPACITY, Rig};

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
