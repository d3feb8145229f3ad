//! How a follower handles a log that diverges from its leader's.

use weir_controller::record::{BucketPointer, PointerEnd, PointerStart};
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::world::*;
use crate::partition::decide::FollowerStep;
use crate::partition::{FollowError, Start};

/// Fetches until the follower's log equals the leader's, within ten fetches.
pub(super) fn catch_up(world: &World, follower: i32) {
    let leader = world.partition(follower).registration().leader.get();
    for _ in 0..10 {
        world.fetch(follower);
        if world.log_end(follower) == world.log_end(leader) && world.bytes(follower) == world.bytes(leader) {
            return;
        }
    }
    panic!("broker {follower} ends at {}, its leader at {}", world.log_end(follower), world.log_end(leader));
}

#[test]
fn what_a_deposed_leader_alone_had_is_cut_and_replaced() {
    let mut world = World::new();
    world.produce(1, 3).unwrap();
    catch_up(&world, 2);
    world.produce(1, 5).unwrap();
    world.elect(2, &[2, 3]);
    world.produce(2, 4).unwrap();
    assert!(matches!(world.fetch(1), FollowerStep::Truncate(_)));
    assert_eq!(world.log_end(1), 3);
    catch_up(&world, 1);
    assert_eq!(world.log_end(1), 7);
}

#[test]
fn a_leader_deposed_before_its_first_record_follows_at_once() {
    let mut world = World::new();
    world.produce(1, 3).unwrap();
    catch_up(&world, 2);
    world.elect(2, &[1, 2, 3]);
    world.partition(2).open().unwrap();
    world.elect(1, &[1, 2, 3]);
    world.produce(1, 1).unwrap();
    // Broker 2 has noted an epoch in which no record was written.
    world.fetch(2);
    catch_up(&world, 2);
    assert_eq!(world.log_end(2), 4);
}

#[test]
fn a_follower_that_missed_what_was_deleted_meanwhile_starts_over() {
    let mut world = World::new();
    world.set_isr(&[1, 2]);
    for _ in 0..3 {
        world.produce(1, 3).unwrap();
        catch_up(&world, 2);
        world.fetch(2);
    }
    let leader = world.partition(1);
    leader.log().unwrap().advance_log_start_offset(Offset(6)).unwrap();
    assert_eq!(world.fetch(3), FollowerStep::AskForRange);
    assert_eq!(world.partition(3).log().unwrap().log_start_offset(), Offset(6));
    catch_up(&world, 3);
}

#[test]
fn a_new_log_start_wakes_the_consumers_of_a_follower() {
    let world = World::new();
    world.produce(1, 3).unwrap();
    for follower in [2, 3, 2, 3, 2] {
        world.fetch(follower);
    }
    assert_eq!(world.high_watermark(2), 3);
    let follower = world.partition(2);
    let mut watch = follower.local.committed().watch_each();
    watch.add([follower.key()]);
    watch.take_notified();
    world.partition(1).delete_records(Offset(3)).unwrap();
    world.fetch(2);
    assert!(watch.take_notified().contains(&follower.key()));
}

#[test]
fn a_new_replica_takes_a_log_whose_start_lies_within_a_batch() {
    let mut world = World::new();
    world.set_isr(&[1, 2]);
    world.produce(1, 10).unwrap();
    catch_up(&world, 2);
    world.fetch(2);
    world.partition(1).delete_records(Offset(5)).unwrap();
    assert_eq!(world.fetch(3), FollowerStep::AskForRange);
    world.fetch(3);
    let log = world.partition(3).log().unwrap().clone();
    assert_eq!((log.log_start_offset(), log.log_end_offset()), (Offset(5), Offset(10)));
    catch_up(&world, 3);
}

#[test]
fn a_replica_whose_other_records_end_at_a_start_within_a_batch_starts_over_there() {
    let mut world = World::new();
    world.produce(1, 8).unwrap();
    world.fetch(3);
    world.elect(2, &[1, 2]);
    world.produce(2, 10).unwrap();
    catch_up(&world, 1);
    world.fetch(1);
    world.partition(2).delete_records(Offset(8)).unwrap();
    world.fetch(3);
    let log = world.partition(3).log().unwrap().clone();
    assert_eq!((log.log_start_offset(), log.log_end_offset()), (Offset(8), Offset(10)));
}

#[test]
fn a_replica_that_lags_behind_a_start_within_a_batch_starts_over_there() {
    let mut world = World::new();
    world.produce(1, 3).unwrap();
    catch_up(&world, 2);
    catch_up(&world, 3);
    world.elect(2, &[1, 2]);
    world.produce(2, 10).unwrap();
    catch_up(&world, 1);
    world.fetch(1);
    world.partition(2).delete_records(Offset(8)).unwrap();
    assert_eq!(world.fetch(3), FollowerStep::AskForRange);
    world.fetch(3);
    let log = world.partition(3).log().unwrap().clone();
    assert_eq!((log.log_start_offset(), log.log_end_offset()), (Offset(8), Offset(13)));
    world.produce(2, 1).unwrap();
    catch_up(&world, 3);
}

#[test]
fn a_follower_with_more_than_an_uncleanly_elected_leader_is_cut_to_it() {
    let mut world = World::new();
    world.produce(1, 3).unwrap();
    catch_up(&world, 2);
    // Broker 3 has no records and leads all the same.
    world.elect(3, &[3]);
    world.append(3, batch(1, None), false).unwrap();
    world.fetch(2);
    catch_up(&world, 2);
    assert_eq!(world.log_end(2), 1);
}

#[test]
fn an_empty_follower_that_starts_above_an_uncleanly_elected_leader_copies_all_its_records() {
    // Its start lies within the new leader's log, at its end, and beyond.
    for start in [2, 3, 9] {
        let mut world = World::new();
        world.partition(2).start_over(fetched_at(0), Offset(start)).unwrap();
        world.elect(3, &[3]);
        for _ in 0..3 {
            world.append(3, batch(1, None), false).unwrap();
        }
        world.fetch(2);
        world.broker(2).logs.flush_waiting();
        catch_up(&world, 2);
        assert_eq!(world.partition(2).log().unwrap().log_start_offset(), Offset(0), "from {start}");
    }
}

#[test]
fn nothing_is_taken_in_for_an_epoch_that_is_over() {
    let mut world = World::new();
    let follower = world.partition(2);
    world.elect(3, &[1, 2, 3]);
    let late = follower.append_as_follower(fetched_at(0), &batch(1, None), Offset(1), Offset(0), 1);
    assert!(matches!(late, Err(FollowError::Over)), "{late:?}");
    assert!(matches!(follower.truncate(fetched_at(0), Offset(0)), Err(FollowError::Over)));
}

#[test]
fn the_answer_of_a_second_fetcher_changes_nothing_once_the_log_ends_elsewhere() {
    let world = World::new();
    let follower = world.partition(2);
    let at = |offset: i64| {
        let mut records = batch(3, None);
        records[..8].copy_from_slice(&offset.to_be_bytes());
        follower.append_as_follower(fetched_at(offset), &records, Offset(0), Offset(0), 1)
    };
    at(0).unwrap();
    assert!(matches!(at(0), Err(FollowError::Overtaken)), "the same records again");
    assert!(matches!(follower.truncate(fetched_at(0), Offset(0)), Err(FollowError::Overtaken)));
    follower.start_over(fetched_at(3), Offset(0)).unwrap();
    assert!(matches!(at(3), Err(FollowError::Overtaken)), "it would leave a gap");
    assert_eq!(world.log_end(2), 0);
}

#[test]
fn a_wait_for_the_bucket_is_told_from_a_fault_also_once_it_is_over() {
    let (world, epoch) = (World::new(), LeaderEpoch(0));
    let follower = world.partition(2);
    let pointer = BucketPointer {
        start: PointerStart { offset: Offset(0), epoch, bytes: 0, oldest_ms: 0 },
        end: PointerEnd { offset: Offset(7), epoch, bytes: 0, newest_ms: 0, manifest: None },
    };
    follower.set_pointer(Some(&pointer));
    let refusal = follower.open().unwrap_err();
    follower.start_from_bucket(Some((&pointer, Start { producers: Vec::new(), aborted: None }))).unwrap();
    assert_eq!(world.log_end(2), 7);
    assert!(refusal.is_awaiting_bucket(), "{refusal:?}");
}

#[test]
fn a_follower_of_a_promoted_topic_keeps_its_end_when_its_retention_is_ahead_of_its_leaders() {
    let mut world = World::without_topic();
    world.config.log.first_own_epoch = LeaderEpoch(0);
    world.create(&[1, 2]);
    world.produce(1, 3).unwrap();
    for _ in 0..3 {
        world.fetch(2);
    }
    world.partition(2).log().unwrap().advance_log_start_offset(Offset(3)).unwrap();
    world.produce(1, 1).unwrap();
    world.fetch(2);
    assert_eq!(world.log_end(2), 4);
}
