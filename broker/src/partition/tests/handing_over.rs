//! A planned change of leader: the steps of a hand-over, and the writes that wait across it.

use weir_controller::hand_over::{Fate, HOLD_LIMIT, Notice, Step};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::LeaderEpoch;

use super::world::*;
use crate::partition::decide::hand_over::{Gate, HandOver, Stage, Write};

fn notice(fate: Fate) -> Notice {
    Notice { topic_id: TOPIC, partition: INDEX, leader_epoch: LeaderEpoch(0), fate }
}

/// Takes a step in the first leader epoch, and returns whether it is done.
fn take(world: &World, broker: i32, step: Step, fate: Fate) -> bool {
    assert!(world.partition(broker).take_hand_over_step(step, &notice(fate)));
    world.partition(broker).is_hand_over_step_done(step)
}

fn is_held(world: &World, broker: i32, sequence: Option<i32>) -> bool {
    world.append(broker, batch(1, sequence), false).is_err_and(|error| error.is_in_hand_over())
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
    assert!(!take(&world, 1, Step::Drain, Fate::Leaves));
    assert!(is_held(&world, 1, None));
    replicate(&world);
    assert!(world.partition(1).is_hand_over_step_done(Step::Drain));
    assert_eq!([1, 2, 3].map(|broker| world.log_end(broker)), [3, 3, 3]);
}

#[test]
fn only_writes_without_idempotence_are_rejected_before_the_election() {
    let world = World::new();
    assert!(take(&world, 1, Step::Release, Fate::Leaves));
    let error = world.produce(1, 1).unwrap_err();
    assert_eq!((error.code, error.is_in_hand_over()), (ErrorCode::NotLeaderOrFollower, false));
    assert!(is_held(&world, 1, Some(0)));
    assert_eq!(world.log_end(1), 0);
}

#[test]
fn the_successor_holds_writes_until_it_leads() {
    let mut world = World::new();
    assert!(take(&world, 2, Step::Drain, Fate::Stays) && take(&world, 2, Step::Release, Fate::Stays));
    assert!(is_held(&world, 2, None));
    world.elect(2, &[1, 2, 3]);
    world.produce(2, 1).unwrap();
    assert!(take(&world, 2, Step::Drain, Fate::Leaves), "a late step is of an epoch that is over");
    world.produce(2, 1).unwrap();
}

#[test]
fn a_leader_that_stays_accepts_writes_again() {
    let world = World::new();
    take(&world, 1, Step::Drain, Fate::Leaves);
    take(&world, 1, Step::Resume, Fate::Leaves);
    world.produce(1, 1).unwrap();
}

#[test]
fn a_hold_ends_by_itself_if_the_controller_fails() {
    let epoch = LeaderEpoch(0);
    let hand_over = HandOver::after_step(None, Step::Drain, &notice(Fate::Stays), epoch, None, 0).unwrap();
    let write = Write { is_idempotent: false, stage: Stage::Append };
    let until_ms = HOLD_LIMIT.as_millis() as i64;
    assert_eq!(hand_over.gate(write, epoch, until_ms - 1), Gate::Held { until_ms, is_to_be_rejected: false });
    assert_eq!(hand_over.gate(write, epoch, until_ms), Gate::Open);
}

#[test]
fn relayed_writes_are_finished_first_and_their_clients_stay_at_a_new_stand_in() {
    let world = World::new();
    let leader = world.partition(1);
    let relayed = |is_near| leader.gate(Write { is_idempotent: false, stage: Stage::Relay { is_near } });
    let uploading = leader.count_relayed();
    assert!(!take(&world, 1, Step::Finish, Fate::StandsIn));
    assert!(matches!(relayed(true), Gate::Held { .. }));
    world.produce(1, 1).unwrap();
    drop(uploading);
    assert!(leader.is_hand_over_step_done(Step::Finish));
    take(&world, 1, Step::Release, Fate::StandsIn);
    assert!(matches!(relayed(true), Gate::Held { .. }));
    assert_eq!(relayed(false), Gate::Closed);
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
