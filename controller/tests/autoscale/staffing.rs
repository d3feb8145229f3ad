//! The stages and zones of added brokers.

use std::sync::Arc;

use weir_controller::autoscale::{ProvisionerCall, StartingZones};
use weir_controller::image::ConfigResource;
use weir_protocol::ids::BrokerId;

use crate::autoscale::rig::{Rig, is_removal, is_start};
use crate::decide::cluster::registration;

#[test]
fn a_broker_is_emptied_retired_removed_and_unregistered_in_this_order() {
    let mut rig = Rig::of(&[(1, None), (5000, None)], &[&[1], &[5000]]);
    rig.copies = false;
    rig.fails = is_removal;
    assert_eq!(rig.run(70).fleet(), "5000=leaving");
    assert!(rig.times_of(is_removal).is_empty());
    rig.copies = true;
    assert_eq!((rig.run(2).fleet(), rig.replicas(1)), ("5000=retired".to_owned(), vec![1]));
    assert!(rig.cluster.image.is_active(BrokerId(5000)));
    rig.fails = |_| false;
    assert_eq!(rig.run(5).fleet(), "");
    assert!(rig.instances.is_empty() && rig.cluster.image.broker_count() == 1);
}

#[test]
fn a_leaving_broker_that_is_wanted_again_stays() {
    let mut rig = Rig::of(&[(1, None), (5003, None)], &[&[1], &[5003]]);
    rig.copies = false;
    assert_eq!(rig.run(70).fleet(), "5003=leaving");
    assert_eq!(rig.load(1.5).run(5).fleet(), "5003=serving");
    assert!(rig.times_of(is_start).is_empty());
}

#[test]
fn new_brokers_go_to_the_emptiest_zones_and_the_fullest_zone_gives_one_up() {
    let mut rig = Rig::of(&[(1, Some("a"))], &[&[1][..]; 12]);
    rig.policy.zones = vec!["a".into(), "b".into(), "c".into()];
    rig.load(3.5).run(10);
    let start = |id, zone: &str| ProvisionerCall::Start(BrokerId(id), Some(zone.into()));
    let starts: Vec<_> = rig.calls.iter().map(|(_, call)| call.clone()).filter(is_start).collect();
    assert_eq!(starts, [start(5000, "b"), start(5001, "c"), start(5002, "a")]);

    let mut rig = Rig::of(&[(1, Some("a")), (5000, Some("a")), (5001, Some("b"))], &[&[1], &[5000], &[5001]]);
    rig.policy.floor = 2;
    assert_eq!(rig.run(70).fleet(), "5001=serving");
}

#[test]
fn a_starting_broker_keeps_its_zone_beside_a_lower_id_and_under_a_new_controller() {
    let mut rig = Rig::of(&[(1, Some("a"))], &[&[1]]).with_fleet("5001=serving");
    (rig.policy.zones, rig.policy.floor, rig.boots) = (vec!["a".into(), "b".into(), "c".into()], 2, false);
    rig.run(5).policy.floor = 3;
    let start = |id, zone: &str| ProvisionerCall::Start(BrokerId(id), Some(zone.into()));
    let shown = ["a", "c", "b"].map(|zone| Some(Arc::<str>::from(zone)));
    assert_eq!(rig.run(5).shown_zones(), shown);
    assert_eq!(rig.replace_controller().run(5).shown_zones(), shown);
    let starts: Vec<_> = rig.calls.iter().map(|(_, call)| call.clone()).filter(is_start).collect();
    let expected = [start(5001, "b"), start(5000, "c")];
    assert!(
        expected.iter().all(|it| starts.contains(it)) && starts.iter().all(|it| expected.contains(it)),
        "{starts:?}"
    );
    rig.boots = true;
    assert_eq!(rig.run(35).shown_zones(), shown);
    assert_eq!(StartingZones::of(&rig.cluster.image), StartingZones::default(), "both have registered");
}

#[test]
fn the_brokers_that_a_partition_needs_for_its_replicas_or_its_zones_stay() {
    let mut rig = Rig::of(&[(1, None), (5000, None), (5001, None)], &[&[5000, 5001]]);
    assert_eq!((rig.run(70).target(), rig.reason()), (2, "topic orders has 2 replicas"));
    let mut rig = Rig::of(&[(1, Some("a")), (2, Some("a")), (5000, Some("b"))], &[&[1, 5000]]);
    assert_eq!((rig.run(70).target(), rig.reason()), (3, "topic orders has replicas in 2 zones"));
}

#[test]
fn a_leaving_broker_stays_for_a_partition_that_was_assigned_to_it_by_hand() {
    let mut rig = Rig::of(&[(1, None), (5000, None)], &[&[1, 5000]]).with_fleet("5000=leaving");
    assert_eq!(rig.run(100).fleet(), "5000=serving");
    assert_eq!(rig.autoscaler.status().decisions[0].change, "broker 5000 stays");
    let brokers = [(1, Some("a")), (5000, Some("a")), (5001, Some("b"))];
    let mut rig = Rig::of(&brokers, &[&[1, 5001]]).with_fleet("5000=serving,5001=leaving");
    assert_eq!(rig.run(100).fleet(), "5001=serving");
}

#[test]
fn a_lost_broker_is_replaced_and_keeps_its_disk_while_it_has_the_only_replica() {
    let mut rig = Rig::of(&[(1, None), (5000, None)], &[&[1], &[5000]]);
    rig.policy.floor = 2;
    rig.fails = |call| matches!(call, ProvisionerCall::Start(BrokerId(5000), _));
    assert_eq!(rig.fence(5000).run(119).fleet(), "5000=serving");
    assert_eq!(rig.run(200).fleet(), "5000=leaving,5001=serving");
    assert!(rig.times_of(is_removal).is_empty() && rig.moves.is_empty());
    assert!(rig.problems().contains("broker 5000 is lost; its disk is kept"), "{}", rig.problems());
}

#[test]
fn no_move_begins_from_a_leader_that_is_out_of_service() {
    let mut rig = Rig::of(&[(1, None), (5000, None)], &[&[1], &[5000]]);
    (rig.policy.floor, rig.boots) = (2, false);
    rig.cluster.apply(registration(5000, None, true));
    assert!(rig.run(130).fleet().starts_with("5000=leaving") && rig.moves.is_empty(), "{:?}", rig.moves);
}

#[test]
fn a_broker_that_is_lost_while_it_leaves_gets_a_successor_if_its_replicas_need_one() {
    let mut rig = Rig::of(&[(1, None), (5000, None)], &[&[1, 5000]]).with_fleet("5000=leaving");
    rig.fails = |call| matches!(call, ProvisionerCall::Start(BrokerId(5000), _));
    assert_eq!(rig.fence(5000).run(140).fleet(), "5001=serving");
    assert_eq!(rig.replicas(0), [1, 5001]);
}

#[test]
fn a_broker_added_by_hand_takes_the_place_of_an_added_one() {
    let mut rig = Rig::single();
    rig.load(1.5).run(70).cluster.apply(registration(2, None, false));
    // Even if the provisioner claims it.
    rig.instances.push(2);
    assert_eq!(rig.run(300).fleet(), "");
    assert_eq!((rig.cluster.image.broker_count(), rig.instances), (2, vec![2]));
}

#[test]
fn a_broker_that_was_not_asked_for_is_removed_and_raises_no_target() {
    let mut rig = Rig::single();
    rig.run(1).cluster.apply(registration(5007, None, true));
    rig.instances.push(5007);
    assert_eq!(rig.run(5).fleet(), "");
    assert!(rig.instances.is_empty() && rig.times_of(is_start).is_empty());
}

#[test]
fn a_stack_gives_up_its_highest_broker_unless_a_partition_needs_that_zone() {
    let brokers = [(1, Some("a")), (5000, Some("a")), (5001, Some("b"))];
    for (partition, fleet) in [(&[1][..], "5000=serving"), (&[1, 5001], "5000=serving,5001=serving")] {
        let mut rig = Rig::of(&brokers, &[partition]);
        (rig.policy.floor, rig.policy.is_stacked) = (2, true);
        assert_eq!((rig.run(100).fleet(), rig.problems()), (fleet.to_owned(), String::new()));
        assert!(rig.autoscaler.status().decisions.len() <= 1);
    }
}

fn cordon(rig: &mut Rig, broker: i32) {
    let mut drained = registration(broker, None, false);
    drained.cordoned_log_dirs = Some(drained.log_dirs.clone());
    rig.cluster.apply(drained);
}

#[test]
fn a_broker_is_added_for_the_replicas_of_an_operators_node_that_is_drained() {
    let mut rig = Rig::of(&[(1, None), (2, None), (3, None)], &[&[1, 2, 3]]);
    cordon(&mut rig, 3);
    assert_eq!(rig.run(100).fleet(), "5000=serving");
    assert_eq!(rig.reason(), "broker 3 is drained, and topic orders has 3 replicas");
}

#[test]
fn a_drained_broker_gets_a_successor() {
    let mut rig = Rig::of(&[(1, None), (5000, None)], &[&[1, 5000]]);
    cordon(&mut rig, 5000);
    let own = ConfigResource::broker(BrokerId(5000));
    rig.cluster = rig.cluster.with_config(own.clone(), "cordoned.log.dirs", "*");
    rig.cluster = rig.cluster.with_config(own.clone(), "leader.replication.throttled.rate", "1000");
    assert_eq!((rig.run(10).fleet(), rig.replicas(0)), ("5001=serving".to_owned(), vec![1, 5001]));
    assert!(rig.autoscaler.status().decisions.iter().any(|it| it.reason == "an operator has drained it"));
    assert!(
        rig.cluster.image.configs(&own).is_none_or(|set| set.is_empty()),
        "its id is free of the cordon and the throttle"
    );
}
