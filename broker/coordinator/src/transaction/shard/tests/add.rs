use super::*;

#[test]
fn partitions_add_up_and_a_repetition_writes_nothing() {
    let (mut world, producer) = World::open_in(0);
    let started_ms = world.now.wall_ms;
    world.pass(5);
    world.add(producer, &[0, 2]).unwrap();
    let written = world.log.len();
    world.add(producer, &[2]).unwrap();
    assert_eq!((world.log.len(), world.transaction().started_ms), (written, started_ms));
    assert_eq!(world.shard.verify((ID, producer), &partitions(&[0, 1, 2])), Ok(partitions(&[1])));
}

#[test]
fn only_the_holder_adds_and_verifies() {
    let (mut world, _) = World::open_in(3);
    for (stranger, refusal) in [((1, 2), FENCED), ((1, 4), FENCED), ((2, 3), UNKNOWN_PRODUCER)] {
        let stranger = Producer::new(stranger.0, stranger.1);
        assert_eq!(world.add(stranger, &[1]), Err(refusal));
        assert_eq!(world.shard.verify((ID, stranger), &partitions(&[0])), Err(refusal));
    }
    assert_eq!(world.shard.verify(("other", Producer::new(1, 3)), &partitions(&[0])), Err(UNKNOWN_PRODUCER));
}

#[test]
fn nothing_begins_before_the_last_markers_are_written() {
    let (mut world, producer) = World::open_in(0);
    world.end(producer, true, TransactionVersion::One).unwrap();
    assert_eq!(world.add(producer, &[0]), Err(Refusal::Ending));
    assert_eq!(world.shard.verify((ID, producer), &partitions(&[0])), Err(ErrorCode::ConcurrentTransactions.into()));
    world.finish();
    assert_eq!(world.shard.verify((ID, producer), &partitions(&[0])), Ok(partitions(&[0])));
}

#[test]
fn a_transaction_does_not_outgrow_its_record() {
    let (mut world, producer) = World::open_in(0);
    assert_eq!(world.add(producer, &Vec::from_iter(0..1_000)), Err(ErrorCode::UnknownServerError.into()));
    world.end(producer, true, TransactionVersion::Two).unwrap();
    assert_eq!(world.finish().partitions, partitions(&[0]));
}
