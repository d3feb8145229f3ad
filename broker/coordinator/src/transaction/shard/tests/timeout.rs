use super::*;

#[test]
fn a_transaction_is_aborted_at_its_timeout_whatever_it_adds_and_whoever_coordinates() {
    let (mut world, producer) = World::open_in(0);
    world.pass(400);
    world.add(producer, &[1]).unwrap();
    world.pass(400);
    world.fail_over();
    world.pass(199);
    assert_eq!(world.state(), TransactionState::Ongoing);
    world.pass(1);
    assert_eq!(world.finish().producer, Producer::new(1, 1));
    assert_eq!(world.end(producer, true, TransactionVersion::One), Err(FENCED));
    assert_eq!(world.end(producer, true, TransactionVersion::Two), Err(FENCED));
    assert_eq!(world.init(Some(producer)), Ok(Producer::new(1, 1)), "it has no successor");
}

#[test]
fn a_clock_that_is_behind_does_not_lengthen_the_timeout() {
    let (mut world, _) = World::open_in(0);
    world.now.wall_ms -= 3_600_000;
    world.fail_over();
    world.pass(TIMEOUT_MS.into());
    assert_eq!(world.state(), TransactionState::PrepareAbort);
}

#[test]
fn an_abort_that_the_log_refuses_is_tried_again() {
    let (mut world, _) = World::open_in(0);
    world.now.monotonic_ms += i64::from(TIMEOUT_MS);
    world.shard.on_timeout(world.now, &mut Effects::default());
    world.pass(500);
    assert_eq!(world.state(), TransactionState::PrepareAbort);
}

#[test]
fn the_next_transaction_has_a_timeout_of_its_own() {
    let (mut world, producer) = World::open_in(0);
    world.pass(900);
    world.end(producer, true, TransactionVersion::One).unwrap();
    world.finish();
    world.add(producer, &[0]).unwrap();
    world.pass(900);
    assert_eq!(world.state(), TransactionState::Ongoing);
}

#[test]
fn a_timeout_in_the_last_epoch_leads_to_a_new_producer_id() {
    let (mut world, last) = World::open_in(LAST_EPOCH);
    world.pass(TIMEOUT_MS.into());
    assert_eq!(world.finish().producer, Producer::new(1, i16::MAX));
    assert_eq!(world.end(last, false, TransactionVersion::Two), Ok(Producer::new(2, 0)));
}

#[test]
fn an_idle_id_is_forgotten_but_none_that_lacks_markers() {
    let (mut world, producer) = World::open_in(0);
    world.end(producer, true, TransactionVersion::One).unwrap();
    world.pass(2 * CONFIG.id_expiration_ms);
    world.finish();
    world.pass(CONFIG.id_expiration_ms - CONFIG.expiration_interval_ms);
    assert_eq!(world.shard.key_count(), 1);
    world.pass(CONFIG.expiration_interval_ms);
    assert_eq!((world.shard.key_count(), world.add(producer, &[0])), (0, Err(UNKNOWN_PRODUCER)));
    assert_eq!(world.init(Some(producer)), Ok(Producer::new(2, 0)));
}
