use super::*;

#[test]
fn each_new_producer_fences_the_one_before() {
    let (mut world, first) = World::started();
    assert_eq!((first, world.init(None)), (Producer::new(1, 0), Ok(Producer::new(1, 1))));
    assert_eq!((world.add(first, &[0]), world.init(Some(first))), (Err(FENCED), Err(FENCED)));
    assert_eq!(world.init(Some(Producer::new(9, 1))), Err(FENCED));
}

#[test]
fn a_repeated_raise_gets_the_same_epoch_after_a_failover_too() {
    let (mut world, first) = World::started();
    let raised = world.init(Some(first)).unwrap();
    world.fail_over();
    assert_eq!((raised, world.init(Some(first))), (Producer::new(1, 1), Ok(raised)));
    world.add(raised, &[0]).unwrap();
    assert_eq!(world.init(Some(first)), Err(FENCED));
    assert_eq!(world.state(), TransactionState::Ongoing, "a zombie aborts nothing");
}

#[test]
fn an_open_transaction_is_aborted_first_and_its_producer_cannot_return() {
    let (mut world, old) = World::open_in(0);
    assert_eq!((world.init(None), world.init(None)), (Err(Refusal::Ending), Err(Refusal::Ending)));
    let decision = world.finish();
    assert_eq!((decision.producer, decision.committed, decision.raises_epoch), (Producer::new(1, 1), false, true));
    assert_eq!((world.init(Some(old)), world.end(old, false, TransactionVersion::Two)), (Err(FENCED), Err(FENCED)));
    assert_eq!(world.init(None), Ok(Producer::new(1, 2)));
}

#[test]
fn a_producer_may_give_up_its_own_transaction() {
    let (mut world, producer) = World::open_in(0);
    assert_eq!(world.init(Some(producer)), Err(Refusal::Ending));
    world.finish();
    assert_eq!(world.init(Some(producer)), Ok(Producer::new(1, 1)));
}

#[test]
fn after_the_last_epoch_comes_a_new_producer_id() {
    let (mut world, last) = World::open_in(LAST_EPOCH);
    world.end(last, true, TransactionVersion::One).unwrap();
    world.finish();
    assert_eq!(world.init(Some(last)), Ok(Producer::new(2, 0)));
    world.fail_over();
    assert_eq!(world.init(Some(last)), Ok(Producer::new(2, 0)));
}

#[test]
fn the_timeout_must_be_positive_and_within_the_limit() {
    let (mut world, _) = World::started();
    for timeout_ms in [-1, 0, CONFIG.max_timeout_ms + 1] {
        let request = Init { id: ID, timeout_ms, current: None, client: "" };
        let answer = world.run(|shard, now, effects| shard.init(now, request, None, effects));
        assert_eq!(answer, Err(ErrorCode::InvalidTransactionTimeout.into()));
    }
}
