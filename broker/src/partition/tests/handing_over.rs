//! A planned change of leader: the steps of a hand-over, and the writes that wait across it.

use weir_controller::hand_over::{HOLD_LIMIT, Notice, Step};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch};

use super::world::*;
use crate::partition::decide::hand_over::{HandOver, Stage};

const NOTICE: Notice = Notice { topic_id: TOPIC, partition: INDEX, leader_epoch: LeaderEpoch(0) };

/// Takes a step in the first leader epoch, and returns whether it is done.
fn take(world: &World, broker: i32, step: Step) -> bool {
    assert!(world.partition(broker).take_hand_over_step(step, &NOTICE));
    world.partition(broker).is_hand_over_step_done(step)
}

fn is_held(world: &World, broker: i32) -> bool {
    world.append(broker, batch(1, None), false).is_err_and(|error| error.is_in_hand_over())
}

fn replicate(world: &World) {
    for follower in [2, 3, 2, 3] {
        world.fetch(follower);
    }
}

#[test]
fn the_leader_holds_new_writes_until_its_followers_have_those_with_acks_1() {
    let world = World::new();
    world.append(1, batch(3, None), false).unwrap();
    assert!(!take(&world, 1, Step::Drain));
    assert!(is_held(&world, 1));
    replicate(&world);
    assert!(world.partition(1).is_hand_over_step_done(Step::Drain));
    assert_eq!([1, 2, 3].map(|broker| world.log_end(broker)), [3, 3, 3]);
}

#[test]
fn the_old_leader_rejects_and_its_successor_appends_once_they_have_seen_the_election() {
    let mut world = World::new();
    for broker in [1, 2] {
        take(&world, broker, Step::Drain);
        assert!(is_held(&world, broker) && !take(&world, broker, Step::Settle));
    }
    world.elect(2, &[1, 2, 3]);
    assert!(take(&world, 1, Step::Settle) && take(&world, 2, Step::Settle));
    let error = world.produce(1, 1).unwrap_err();
    assert_eq!((error.code, error.is_in_hand_over()), (ErrorCode::NotLeaderOrFollower, false));
    assert!(take(&world, 2, Step::Drain), "a late step is of an epoch that is over");
    world.produce(2, 1).unwrap();
}

#[test]
fn a_leader_that_stays_accepts_writes_again() {
    let world = World::new();
    take(&world, 1, Step::Drain);
    take(&world, 1, Step::Resume);
    world.produce(1, 1).unwrap();
}

#[test]
fn a_hold_ends_by_itself_if_the_controller_fails() {
    let epoch = LeaderEpoch(0);
    let hand_over = HandOver::after_step(None, Step::Drain, &NOTICE, epoch, None, 0).unwrap();
    let until_ms = HOLD_LIMIT.as_millis() as i64;
    assert_eq!(hand_over.holds_until_ms(Stage::Append, epoch, until_ms - 1), Some(until_ms));
    assert_eq!(hand_over.holds_until_ms(Stage::Append, epoch, until_ms), None);
}

#[test]
fn writes_that_are_in_transit_are_appended_first() {
    let world = World::new();
    let leader = world.partition(1);
    let in_transit = leader.enter_transit().unwrap();
    assert!(!take(&world, 1, Step::Finish));
    assert!(leader.enter_transit().is_none());
    world.produce(1, 1).unwrap();
    drop(in_transit);
    assert!(leader.is_hand_over_step_done(Step::Finish));
}

#[test]
fn a_committed_write_is_acknowledged_after_the_leadership_and_after_the_replica() {
    for replicas in [&[1, 2, 3][..], &[2, 3]] {
        let mut world = World::new();
        let leader = world.partition(1);
        let committed = world.produce(1, 3).unwrap();
        replicate(&world);
        let uncommitted = world.produce(1, 1).unwrap();
        let elected = |it: &mut weir_controller::record::PartitionChangeRecord| {
            it.leader = Some(ids(&[2])[0]);
            it.replicas = Some(ids(replicas));
            it.isr = Some(ids(replicas));
        };
        world.apply(&[change(elected)]);
        assert_eq!(leader.is_committed(committed.required_offset, committed.leader_epoch), Ok(true));
        assert!(leader.is_committed(uncommitted.required_offset, uncommitted.leader_epoch).is_err());
    }
}

#[test]
fn a_new_epoch_of_the_same_leader_fails_no_write() {
    let mut world = World::new();
    let waiting = world.produce(1, 3).unwrap();
    let is_committed = |world: &World| world.partition(1).is_committed(waiting.required_offset, waiting.leader_epoch);
    world.elect(1, &[1, 2, 3]);
    assert_eq!(is_committed(&world), Ok(false));
    replicate(&world);
    assert_eq!(is_committed(&world), Ok(true));
}

#[test]
fn no_throttle_holds_back_a_successor_that_has_caught_up_but_is_not_in_the_isr_yet() {
    let mut world = World::new();
    world.set_isr(&[1, 2]);
    world.produce(1, 3).unwrap();
    let successor = BrokerId(3);
    assert!(!world.partition(1).awaits_follower(successor));
    replicate(&world);
    assert!(!world.partition(1).registration().isr.contains(&successor));
    assert!(world.partition(1).awaits_follower(successor));
}
