//! The balancer never undoes an operator's move.

use weir_controller::balancer::Balancer;
use weir_controller::decide::{
    AlterConfigsRequest, ControllerRequest, ControllerResponse, DeleteTopicsRequest, ResourceConfigValues, TopicRef,
};
use weir_controller::image::ConfigResource;
use weir_private::balancer::Unpin;
use weir_protocol::ids::TopicPartition;

use super::rig::{GB, Rig};
use crate::decide::cluster::ORDERS;

#[test]
fn moved_partitions_stay_under_any_controller_until_they_are_unpinned() {
    let mut rig = Rig::of("aa", &[&[2][..]; 7]);
    (0..6).for_each(|index| rig.place(index, Some(&[1])));
    rig.disks.insert(1, 7 * GB);
    assert_eq!(rig.run(15), 0);
    rig.balancer = Balancer::default();
    let resources = vec![ResourceConfigValues { resource: ConfigResource::default_broker(), configs: Vec::new() }];
    rig.cluster.decide(AlterConfigsRequest { resources, validate_only: false });
    assert_eq!(rig.run(15), 0);
    let (_, response) = rig.cluster.decide(Unpin { partitions: Some(vec![TopicPartition::new("orders", 5)]) });
    assert_eq!(response, ControllerResponse::Unpin(Ok(1)));
    assert_eq!(rig.run(15), 1);
    assert_eq!(rig.replicas(5), [2]);
}

#[test]
fn an_operator_wins_against_a_move_that_is_planned_already() {
    let mut rig = Rig::of("aa", &[&[1][..]; 2]);
    let requests = (0..100).map(|_| rig.round()).find(|requests| !requests.is_empty()).unwrap();
    assert!(matches!(&requests[..], [ControllerRequest::Rebalance(it)] if it.moves.len() == 1));
    (0..2).for_each(|index| rig.place(index, Some(&[1])));
    rig.submit(requests);
    assert_eq!((rig.counts(), rig.decisions.len()), (vec![2, 0], 0));
}

#[test]
fn a_cancelled_move_is_not_repeated_and_a_redirected_one_is_not_cancelled() {
    let mut rig = Rig::of("aaa", &[&[1][..]; 3]);
    rig.copies = false;
    rig.run(2);
    let [cancelled, redirected] = rig.moving()[..] else { panic!("{:?}", rig.moving()) };
    rig.place(cancelled, None);
    rig.place(redirected, Some(&[3]));
    assert_eq!(rig.run(15), 0);
    rig.assert_says("paused: another reassignment");
    rig.fence(3);
    assert_eq!(rig.run(40), 0);
    assert_eq!(rig.moving(), [redirected]);
    assert_eq!(rig.cluster.image.pins().len(), 2);
}

#[test]
fn only_the_lost_replica_of_a_pinned_partition_is_replaced() {
    let mut rig = Rig::of("aaaa", &[&[1, 2, 3]]);
    rig.place(0, Some(&[3, 1, 2]));
    rig.fence(1);
    rig.run(35);
    assert_eq!(rig.replicas(0), [3, 4, 2]);
}

#[test]
fn pins_have_a_fixed_format_and_end_with_their_topic() {
    let mut rig = Rig::of("a", &[&[1][..]; 130]);
    [0, 127, 129].into_iter().for_each(|index| rig.place(index, Some(&[1])));
    let all = ConfigResource::default_broker();
    let notes: Vec<_> =
        rig.cluster.image.configs(&all).unwrap().iter().map(|(key, it)| format!("{key}={it}")).collect();
    let expected = ["0=80000000000000000000000000000001", "1=2"].map(|it| format!("balancer.v1.pins.{ORDERS}.{it}"));
    assert_eq!(notes, expected);
    assert_eq!(Vec::from_iter(rig.cluster.image.pins().iter().map(|(_, index)| index.get())), [0, 127, 129]);
    rig.cluster.decide(DeleteTopicsRequest { topics: vec![TopicRef::named("orders")] });
    assert_eq!(rig.cluster.decide(Unpin { partitions: Some(Vec::new()) }).1, ControllerResponse::Unpin(Ok(0)));
    assert_eq!(rig.cluster.image.configs(&all), None);
}

#[test]
fn a_broker_that_an_operator_has_emptied_stays_empty_until_it_is_given_a_replica() {
    let mut rig = Rig::of("aa", &[&[1][..], &[2]].repeat(6));
    (1..12).step_by(2).for_each(|index| rig.place(index, Some(&[1])));
    assert_eq!(rig.run(15), 0);
    rig.assert_says("broker 2 was emptied by hand");
    rig.place(1, Some(&[2]));
    rig.run(15);
    assert_eq!(rig.counts(), [6, 6]);
}

#[test]
fn a_move_that_replaces_the_balancers_and_is_cancelled_keeps_the_replication_factor() {
    let mut rig = Rig::of("aaa", &[&[1][..]; 3]);
    rig.copies = false;
    rig.run(2);
    let index = rig.moving()[0];
    rig.place(index, Some(&[5 - rig.replicas(index)[0]]));
    rig.place(index, None);
    assert_eq!(rig.replicas(index), [1]);
}

#[test]
fn an_operator_who_cancels_a_move_of_the_balancer_keeps_the_preferred_leader() {
    let mut rig = Rig::of("aaaa", &[&[1, 2, 3]]);
    rig.copies = false;
    rig.fence(1);
    assert_eq!(rig.run(31), 1);
    rig.place(0, None);
    assert_eq!(rig.replicas(0), [1, 2, 3]);
}
