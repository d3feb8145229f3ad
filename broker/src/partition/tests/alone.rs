//! A leader that is the only in-sync replica flushes before it acknowledges.

use weir_protocol::ids::Offset;

use super::world::{World, batch};
use crate::partition::Appended;

/// Broker 1 leads, and one replica in sync is enough.
fn world(replicas: &[i32]) -> World {
    let mut world = World::of_brokers(true);
    world.config.min_insync_replicas = 1;
    world.create(replicas);
    world
}

fn is_acknowledged(world: &World, appended: &Appended) -> bool {
    let leader = world.partition(1);
    let is_committed = leader.is_committed(appended.required_offset, appended.leader_epoch).unwrap();
    assert_eq!(leader.has_committed(appended.required_offset, appended.leader_epoch), is_committed);
    is_committed
}

/// Does what the caller of an append does, and the flusher after it.
fn flush(world: &World, appended: &Appended) {
    assert!(appended.info.needs_fsync);
    world.partition(1).flush_then(appended.required_offset, |outcome| outcome.unwrap());
    world.broker(1).logs.flush_waiting();
}

fn flushed_offset(world: &World) -> Offset {
    world.partition(1).log().unwrap().flushed_offset()
}

#[test]
fn acks_all_is_neither_acknowledged_nor_read_before_its_flush() {
    for replicas in [&[1][..], &[1, 2]] {
        let mut world = world(replicas);
        world.set_isr(&[1]);
        let appended = world.produce(1, 3).unwrap();
        assert_eq!((is_acknowledged(&world, &appended), world.high_watermark(1)), (false, 0));
        flush(&world, &appended);
        assert_eq!((is_acknowledged(&world, &appended), world.high_watermark(1)), (true, 3));
    }
}

#[test]
fn acks_1_is_read_at_once_and_flushed_later_and_acknowledges_no_earlier_write() {
    for replicas in [&[1][..], &[1, 2]] {
        let mut world = world(replicas);
        world.set_isr(&[1]);
        let earlier = world.produce(1, 1).unwrap();
        assert!(!world.append(1, batch(1, None), false).unwrap().info.needs_fsync);
        assert_eq!((is_acknowledged(&world, &earlier), world.high_watermark(1)), (false, 2));
        world.broker(1).logs.flush_waiting();
        assert_eq!(flushed_offset(&world), Offset(2));
    }
}

#[test]
fn a_repeated_batch_waits_for_the_flush_of_its_first_attempt() {
    let world = world(&[1]);
    let send = || world.append(1, batch(1, Some(0)), true).unwrap();
    send();
    flush(&world, &send());
    let again = send();
    assert!(again.info.duplicate && !again.info.needs_fsync && is_acknowledged(&world, &again));
}

#[test]
fn two_brokers_need_no_flush() {
    let world = world(&[1, 2]);
    let appended = world.produce(1, 3).unwrap();
    world.fetch(2);
    world.fetch(2);
    world.broker(1).logs.flush_waiting();
    assert_eq!((is_acknowledged(&world, &appended), flushed_offset(&world)), (true, Offset(0)));
}

#[test]
fn a_write_that_loses_its_last_follower_waits_for_a_flush_instead() {
    let changes: [fn(&mut World); 2] = [|world| world.set_isr(&[1]), |world| world.set_replicas(&[1], &[1])];
    for change in changes {
        let mut world = world(&[1, 2]);
        let appended = world.produce(1, 3).unwrap();
        assert!(!appended.info.needs_fsync);
        change(&mut world);
        assert!(!is_acknowledged(&world, &appended));
        world.broker(1).logs.flush_waiting();
        assert!(is_acknowledged(&world, &appended));
    }
}

#[test]
fn a_follower_that_is_elected_alone_flushes_what_it_has_copied() {
    let mut world = world(&[2, 1]);
    world.produce(2, 3).unwrap();
    world.fetch(1);
    world.elect(1, &[1]);
    world.broker(1).logs.flush_waiting();
    assert_eq!(flushed_offset(&world), Offset(3));
}
