//! The transactions that a partition's leader must leave alone.

use super::*;

const LATE_MS: i64 = TIMEOUT_MS as i64;

fn is_claimed(world: &mut World, producer: Producer, partition: i32, open_ms: i64) -> bool {
    let (producer_id, epoch) = (producer.id.get(), producer.epoch.get());
    let open = OpenTransaction { producer_id, epoch, topic: "orders".to_owned(), partition, leader_epoch: 0, open_ms };
    let question = Question { transactions: vec![open], is_final: false };
    world.run(|shard, _, effects| shard.claims(&Search::new(&question), effects)) == [0]
}

#[test]
fn a_transaction_is_claimed_at_any_age_until_its_markers_are_written() {
    for version in [TransactionVersion::One, TransactionVersion::Two] {
        let (mut world, producer) = World::open_in(3);
        assert!(is_claimed(&mut world, producer, 0, i64::MAX));
        world.end(producer, true, version).unwrap();
        assert!(is_claimed(&mut world, producer, 0, i64::MAX));
        world.finish();
        assert!(!is_claimed(&mut world, producer, 0, LATE_MS));
    }
}

#[test]
fn a_transaction_that_the_shard_has_lost_has_its_timeout_unless_its_producer_is_fenced() {
    let (mut world, producer) = World::open_in(3);
    assert!(is_claimed(&mut world, producer, 1, LATE_MS - 1));
    assert!(!is_claimed(&mut world, producer, 1, LATE_MS));
    assert!(is_claimed(&mut world, Producer::new(1, 4), 1, 0));
    assert!(!is_claimed(&mut world, Producer::new(1, 2), 0, 0), "the transaction of epoch 3 waits for its abort");
    assert!(!is_claimed(&mut world, Producer::new(2, 3), 0, 0));
}

#[test]
fn only_a_final_question_writes_and_that_changes_nothing() {
    let (mut world, _) = World::open_in(3);
    let (before, written) = (world.transaction().clone(), world.log.len());
    for (is_final, records) in [(false, 0), (true, 1)] {
        let question = Question { transactions: Vec::new(), is_final };
        world.run(|shard, _, effects| shard.claims(&Search::new(&question), effects));
        assert_eq!(world.log.len(), written + records);
    }
    world.fail_over();
    assert_eq!((world.transaction(), world.shard.key_count()), (&before, 1));
}
