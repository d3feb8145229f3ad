//! Guarantees to clients when the leadership passes to another broker.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::world::*;
use crate::partition::{Isolation, Reader};

const CONSUMER: Reader = Reader::Consumer { isolation: Isolation::ReadUncommitted, takes_followers: true };

#[test]
fn whoever_waits_for_replicas_is_told_when_the_leadership_ends() {
    let mut world = World::new();
    let appended = world.produce(1, 3).unwrap();
    world.elect(2, &[2, 3]);
    let waited = world.partition(1).is_committed(appended.required_offset, appended.leader_epoch);
    assert_eq!(waited.unwrap_err().code, ErrorCode::NotLeaderOrFollower);
}

#[test]
fn other_records_at_the_same_offsets_acknowledge_nothing() {
    let mut world = World::new();
    let lost = world.produce(1, 3).unwrap();
    world.elect(2, &[1, 2, 3]);
    world.produce(2, 3).unwrap();
    for follower in [1, 3, 1, 3, 1, 3, 1, 3] {
        world.fetch(follower);
    }
    world.elect(1, &[1, 2, 3]);
    world.produce(1, 1).unwrap();
    for follower in [2, 3, 2, 3, 2, 3] {
        world.fetch(follower);
    }
    assert!(world.high_watermark(1) >= lost.required_offset.get());
    let waited = world.partition(1).is_committed(lost.required_offset, lost.leader_epoch);
    assert_eq!(waited.unwrap_err().code, ErrorCode::NotLeaderOrFollower);
}

#[test]
fn a_batch_that_is_repeated_to_the_next_leader_is_known_there() {
    let mut world = World::new();
    for sequence in 0..3 {
        world.append(1, batch(1, Some(sequence)), true).unwrap();
    }
    for follower in [2, 3, 2, 3] {
        world.fetch(follower);
    }
    world.elect(2, &[2, 3]);
    let again = world.append(2, batch(1, Some(2)), true).unwrap();
    assert!(again.info.duplicate);
    assert_eq!(again.info.first_offset.get(), 2);
    assert!(!world.append(2, batch(1, Some(3)), true).unwrap().info.duplicate);
}

#[test]
fn an_older_retry_is_acknowledged_once_it_is_committed_and_by_the_next_leader() {
    let mut world = World::new();
    let answer =
        |world: &World, broker| world.partition(broker).check_older_retry(&batch(1, Some(0))).unwrap_err().code;
    for sequence in 0..6 {
        world.append(1, batch(1, Some(sequence)), true).unwrap();
    }
    assert_eq!(answer(&world, 1), ErrorCode::NotEnoughReplicasAfterAppend);
    for follower in [2, 3, 2, 3, 2, 3, 2, 3] {
        world.fetch(follower);
    }
    assert_eq!(
        [1, 2].map(|it| answer(&world, it)),
        [ErrorCode::DuplicateSequenceNumber, ErrorCode::NotLeaderOrFollower]
    );
    world.elect(2, &[2, 3]);
    assert_eq!(answer(&world, 2), ErrorCode::DuplicateSequenceNumber);
}

#[test]
fn a_batch_that_overtakes_one_that_was_refused_is_asked_for_again_and_not_called_out_of_order() {
    let mut world = World::new();
    world.append(1, batch(1, Some(0)), true).unwrap();
    assert_eq!(world.append(1, batch(1, Some(2)), true).unwrap_err().code, ErrorCode::OutOfOrderSequenceNumber);
    world.set_isr(&[1]);
    assert_eq!(world.append(1, batch(1, Some(1)), true).unwrap_err().code, ErrorCode::NotEnoughReplicas);
    world.set_isr(&[1, 2]);
    assert_eq!(world.append(1, batch(1, Some(2)), true).unwrap_err().code, ErrorCode::NotLeaderOrFollower);
    world.append(1, batch(1, Some(1)), true).unwrap();
    world.append(1, batch(1, Some(2)), true).unwrap();
}

#[test]
fn a_producer_whose_first_batch_was_refused_is_not_taken_from_its_second() {
    let mut world = World::new();
    world.set_isr(&[1]);
    let produce = |world: &World, sequence| {
        let appended = world.append(1, batch(1, Some(sequence)), true);
        appended.map(|appended| appended.info.first_offset.get()).map_err(|error| error.code)
    };
    assert_eq!(produce(&world, 0), Err(ErrorCode::NotEnoughReplicas));
    world.set_isr(&[1, 2, 3]);
    assert_eq!(produce(&world, 1), Err(ErrorCode::NotLeaderOrFollower));
    assert_eq!([0, 1].map(|sequence| produce(&world, sequence)), [Ok(0), Ok(1)]);
}

#[test]
fn a_producer_of_which_nothing_is_known_begins_anywhere_where_nothing_was_refused() {
    let world = World::new();
    assert!(world.append(1, batch(1, Some(7)), true).is_ok());
}

#[test]
fn a_batch_does_not_overtake_the_first_one_which_waits_at_the_old_leader() {
    let mut world = World::new();
    world.elect(2, &[2, 3]);
    assert_eq!(world.append(2, batch(1, Some(1)), true).unwrap_err().code, ErrorCode::NotLeaderOrFollower);
    let offsets = [0, 1].map(|sequence| world.append(2, batch(1, Some(sequence)), true).unwrap().info.last_offset);
    assert_eq!(offsets, [Offset(0), Offset(1)]);
}

#[test]
fn a_forgotten_producer_goes_on_at_a_new_leader_with_its_first_retry() {
    let mut world = World::new();
    world.elect(2, &[2, 3]);
    let send = || [5, 6].map(|sequence| world.append(2, batch(1, Some(sequence)), true).is_ok());
    assert_eq!([send(), send()], [[false; 2], [true; 2]]);
}

#[test]
fn a_batch_that_was_cut_is_not_taken_for_a_repetition() {
    let mut world = World::new();
    world.append(1, batch(1, Some(0)), true).unwrap();
    world.fetch(2);
    world.append(1, batch(1, Some(1)), true).unwrap();
    world.elect(2, &[1, 2, 3]);
    world.partition(2).open().unwrap();
    world.fetch(1);
    world.elect(1, &[1, 2, 3]);
    let again = world.append(1, batch(1, Some(1)), true).unwrap();
    assert!(!again.info.duplicate);
    assert_eq!(again.info.first_offset.get(), 1);
}

#[test]
fn a_new_leader_tells_no_end_before_it_knows_what_was_committed() {
    let mut world = World::new();
    world.produce(1, 3).unwrap();
    for follower in [2, 3, 2, 3] {
        world.fetch(follower);
    }
    world.elect(2, &[2, 3]);
    let surveyed = || world.partition(2).surveyed_end(crate::partition::Isolation::ReadUncommitted);
    assert_eq!(surveyed(), None, "a lag that is counted from this leader's own high watermark would be too low");
    let end = || world.partition(2).readable_end(CONSUMER);
    assert_eq!(end().unwrap_err().code, ErrorCode::OffsetNotAvailable);
    assert_eq!(world.partition(2).readable_end(Reader::Follower).unwrap().get(), 3);
    assert_eq!(surveyed(), None);
    world.fetch(3);
    assert_eq!(end().unwrap().get(), 3);
    assert_eq!(surveyed(), end().ok());
}

#[test]
fn a_sole_leader_that_gets_followers_keeps_what_is_committed() {
    let mut world = World::without_topic();
    world.create(&[1]);
    world.produce(1, 5).unwrap();
    assert_eq!(world.high_watermark(1), 5);
    world.set_replicas(&[1, 2], &[1]);
    world.append(1, batch(1, None), false).unwrap();
    world.fetch(2);
    world.fetch(2);
    let (_, proposal) = world.partition(1).isr_proposal().expect("broker 2 has everything");
    assert_eq!(proposal.isr.len(), 2);
    assert_eq!(world.high_watermark(1), 5, "two replicas must be in sync, and only one is");
    world.set_isr(&[1, 2]);
    assert_eq!(world.high_watermark(1), 6);
    world.set_replicas(&[1], &[1]);
    world.produce(1, 1).unwrap();
    assert_eq!(world.high_watermark(1), 7);
}

#[test]
fn a_sole_leader_knows_where_its_epoch_starts_before_anything_is_written_in_it() {
    let mut world = World::without_topic();
    world.create(&[1]);
    let check = |world: &World, end| {
        let (log, epoch) = world.partition(1).log_as_leader(LeaderEpoch::NONE).unwrap();
        assert_eq!(log.epoch_for_offset(Offset(end)).unwrap(), Some(epoch), "as ListOffsets tells it");
        let asked = world.partition(1).end_of_epoch_on_disk(epoch, epoch, false);
        assert_eq!(asked.unwrap(), (epoch, Offset(end)), "as OffsetForLeaderEpoch tells it");
        epoch
    };
    let first = check(&world, 0);
    world.produce(1, 10).unwrap();
    world.elect(1, &[1]);
    world.elect(1, &[1]);
    let second = check(&world, 10);
    assert!(second.get() >= first.get() + 2);
    assert_eq!(world.partition(1).end_of_epoch_on_disk(second, first, false).unwrap(), (first, Offset(10)));
}
