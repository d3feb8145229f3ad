use super::*;
use crate::transaction::TransactionVersion::{One, Two};

#[test]
fn version_1_keeps_the_epoch_and_tells_a_repetition_by_the_state() {
    for committed in [true, false] {
        let (mut world, producer) = World::open_in(0);
        assert_eq!(world.end(producer, committed, One), Ok(producer));
        assert_eq!(world.end(producer, committed, One), Ok(producer), "it waits for no marker");
        assert_eq!(world.end(producer, !committed, One), Err(INVALID_STATE));
        let decision = world.finish();
        assert_eq!((decision.producer, decision.committed, decision.raises_epoch), (producer, committed, false));
        assert_eq!(world.end(producer, committed, One), Ok(producer));
        assert_eq!(world.end(producer, !committed, One), Err(INVALID_STATE));
        assert_eq!(world.shard.take_decided(), []);
    }
}

#[test]
fn version_1_may_abort_the_transaction_that_the_last_markers_have_kept_empty() {
    let (mut world, producer) = World::open_in(0);
    world.end(producer, true, One).unwrap();
    assert_eq!(world.add(Producer::new(2, 0), &[0]), Err(Refusal::Ending));
    assert_eq!(world.end(producer, false, One), Err(INVALID_STATE), "it means the committed transaction");
    assert_eq!(world.add(producer, &[0]), Err(Refusal::Ending));
    assert_eq!(world.end(Producer::new(1, 1), false, One), Err(FENCED));
    assert_eq!(world.end(producer, false, One), Ok(producer));
    assert!(world.finish().committed);
    assert_eq!((world.end(producer, false, One), world.state()), (Ok(producer), TransactionState::CompleteCommit));

    for committed in [false, true] {
        world.add(producer, &[0]).unwrap();
        world.end(producer, committed, One).unwrap();
        assert_eq!(world.finish().committed, committed);
    }
    assert_eq!(world.end(producer, false, One), Err(INVALID_STATE));
}

#[test]
fn version_2_raises_the_epoch_and_a_repetition_gets_the_same_answer() {
    for committed in [true, false] {
        let (mut world, producer) = World::open_in(0);
        let next = Producer::new(1, 1);
        assert_eq!(world.end(producer, committed, Two), Ok(next));
        assert_eq!(world.end(next, false, Two), Err(Refusal::Ending), "not fenced (KAFKA-18464)");
        let decision = world.finish();
        assert_eq!((decision.producer, decision.committed, decision.raises_epoch), (next, committed, true));
        world.fail_over();
        assert_eq!(world.end(producer, committed, Two), Ok(next));
        assert_eq!(world.end(producer, !committed, Two), Err(if committed { INVALID_STATE } else { FENCED }));
        world.add(next, &[0]).unwrap();
        assert_eq!(world.end(producer, committed, Two), Err(FENCED), "a late request ends no later transaction");
    }
}

#[test]
fn only_version_2_may_abort_an_empty_transaction_and_none_may_commit_it() {
    let (mut world, producer) = World::started();
    for (committed, version) in [(true, One), (false, One), (true, Two)] {
        assert_eq!(world.end(producer, committed, version), Err(INVALID_STATE));
    }
    assert_eq!(world.end(producer, false, Two), Ok(Producer::new(1, 1)));
    assert!(world.finish().partitions.is_empty());
    assert_eq!(world.end(Producer::new(1, 1), false, Two), Ok(Producer::new(1, 2)), "the same epoch is the next call");
}

#[test]
fn the_next_producer_id_outlives_a_failover() {
    let (mut world, last) = World::open_in(LAST_EPOCH);
    let next = world.end(last, true, Two).unwrap();
    world.fail_over();
    assert_eq!((next, world.finish().producer), (Producer::new(2, 0), Producer::new(1, i16::MAX)));
    world.fail_over();
    assert_eq!(world.end(last, true, Two), Ok(next));
    assert_eq!((world.add(last, &[0]), world.add(next, &[0])), (Err(UNKNOWN_PRODUCER), Ok(())));
}

#[test]
fn a_decision_of_an_earlier_shard_completes_nothing() {
    let (mut world, producer) = World::open_in(0);
    world.end(producer, true, One).unwrap();
    let stale = world.shard.take_decided().remove(0);
    world.fail_over();
    world.run(|shard, now, effects| shard.complete(now, &stale, None, effects)).unwrap();
    assert_eq!((world.shard.awaits(&stale), world.state()), (false, TransactionState::PrepareCommit));
    assert_eq!(world.finish().partitions, stale.partitions);
    world.fail_over();
    assert_eq!((world.shard.take_decided(), world.state()), (Vec::new(), TransactionState::CompleteCommit));
}
