//! Tests of a copy, step by step and without the thread.

use weir_coordinator::{Marker, Producer};
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::records::BatchBuilder;
use weir_storage::log::Admission;
use weir_storage::manager::Moving;

use super::super::LogDirMoves;
use super::*;
use crate::partition::tests::world::*;
use crate::partition::{Append, ProduceOrigin};

/// A world in which broker 1 has the only replica, and its `LogDirMoves`.
fn world() -> (World, LogDirMoves) {
    let mut world = World::without_topic();
    world.create(&[1]);
    let moves = LogDirMoves::new(Arc::clone(&world.broker(1).logs), u64::MAX);
    (world, moves)
}

/// Begins to move the replica to the other directory.
fn begin(world: &World) -> Arc<Log> {
    let (logs, partition) = (&world.broker(1).logs, world.partition(1));
    let lies_in = logs.directory_id(&partition.log().unwrap());
    let other = logs.dirs().iter().map(|dir| dir.id).find(|id| Some(*id) != lies_in).expect("two directories");
    match logs.begin_move(&partition.topic_partition(), other).unwrap() {
        Moving::To(future) => future,
        Moving::Stays => panic!("the replica is in the other directory already"),
    }
}

fn range(log: &Log) -> (i64, i64) {
    (log.log_start_offset().get(), log.log_end_offset().get())
}

#[test]
fn a_replica_that_starts_within_a_batch_can_be_moved() {
    let (world, moves) = world();
    world.produce(1, 10).unwrap();
    world.partition(1).delete_records(Offset(5)).unwrap();
    let (future, bytes) = (begin(&world), world.bytes(1));
    assert!(copy(&moves.shared, &world.partition(1), &future, &mut Rate::new(Instant::now())).unwrap());
    assert!(Arc::ptr_eq(&world.partition(1).log().unwrap(), &future));
    assert_eq!((range(&future), world.bytes(1)), ((5, 10), bytes));
}

#[test]
fn a_copy_of_which_everything_was_deleted_goes_on_within_a_batch() {
    let (world, moves) = world();
    for records in [3, 2] {
        world.produce(1, records).unwrap();
    }
    let future = begin(&world);
    assert!(matches!(copy_chunk(&moves.shared, &world.partition(1), &future, CHUNK_BYTES), Ok(Copied::Bytes(_))));
    assert_eq!(range(&future), (0, 5));
    world.produce(1, 10).unwrap();
    world.partition(1).delete_records(Offset(8)).unwrap();
    assert!(copy(&moves.shared, &world.partition(1), &future, &mut Rate::new(Instant::now())).unwrap());
    assert_eq!(range(&future), (8, 15));
}

#[test]
fn a_cut_that_the_copy_could_not_take_is_not_forgotten() {
    let (world, moves) = world();
    world.produce(1, 3).unwrap();
    let (future, partition, logs) = (begin(&world), world.partition(1), &world.broker(1).logs);
    assert!(matches!(copy_chunk(&moves.shared, &partition, &future, CHUNK_BYTES), Ok(Copied::Bytes(_))));
    logs.truncate(&partition.log().unwrap(), Offset(0)).unwrap();
    future.context().take_offline("a write", &io::Error::from_raw_os_error(5));
    for _ in 0..2 {
        assert!(copy_chunk(&moves.shared, &partition, &future, CHUNK_BYTES).is_err());
    }
}

#[test]
fn the_thread_of_a_cancelled_move_takes_no_cut_away_from_the_next_move() {
    let (world, moves) = world();
    let (partition, logs) = (world.partition(1), &world.broker(1).logs);
    world.produce(1, 3).unwrap();
    let cancelled = begin(&world);
    moves.begin(&partition, logs.directory_id(&partition.log().unwrap()).unwrap()).unwrap();
    let future = begin(&world);
    copy_chunk(&moves.shared, &partition, &future, CHUNK_BYTES).unwrap();
    logs.truncate(&partition.log().unwrap(), Offset(0)).unwrap();
    assert!(copy_chunk(&moves.shared, &partition, &cancelled, CHUNK_BYTES).is_err());
    copy_chunk(&moves.shared, &partition, &future, CHUNK_BYTES).unwrap();
    assert_eq!(range(&future), (0, 0));
}

#[test]
fn a_thread_leaves_a_copy_in_another_directory_alone() {
    let (world, moves) = world();
    world.produce(1, 3).unwrap();
    let (future, partition) = (begin(&world), world.partition(1));
    move_replica(&moves.shared, &partition, Uuid::from_u128(1_000));
    assert_eq!(range(&future), (0, 0));
}

#[test]
fn a_move_is_not_changed_while_its_last_step_runs() {
    let (world, _) = world();
    let partition = world.partition(1);
    partition.log().unwrap();
    let step = |_: &Log| partition.change_move(Duration::ZERO, || ()).map_or(Ok(None), Err);
    assert_eq!(partition.replace_log(REPLACE_PATIENCE, step), Some(Ok(false)));
    assert_eq!(partition.change_move(Duration::ZERO, || ()), Some(()));
}

#[test]
fn a_throttled_copy_stops_waiting_once_the_rate_is_changed_or_the_move_is_cancelled() {
    let (world, moves) = world();
    let (future, partition, logs) = (begin(&world), world.partition(1), &world.broker(1).logs);
    let waits = |rate, time| throttle(&moves.shared, &partition, &future, rate, Instant::now() + time);
    assert!(waits(u64::MAX, Duration::from_millis(1)));
    assert!(!waits(10, Duration::from_secs(60)));
    moves.begin(&partition, logs.directory_id(&partition.log().unwrap()).unwrap()).unwrap();
    assert!(!waits(u64::MAX, Duration::from_secs(60)));
}

fn finish(world: &World, moves: &LogDirMoves, future: &Arc<Log>) {
    assert!(copy(&moves.shared, &world.partition(1), future, &mut Rate::new(Instant::now())).unwrap());
}

/// Appends one record of a transaction.
fn write(world: &World, producer: Producer, sequence: i32, admission: &Admission) -> Result<(), ErrorCode> {
    let mut batch =
        BatchBuilder::new(Codec::None).transactional(true).producer(producer.id.get(), producer.epoch.get(), sequence);
    batch.append(1, None, Some(b"value"), &[]).unwrap();
    let mut batch = batch.build().unwrap();
    let append = Append { admission, ..Append::new(&mut batch, ProduceOrigin::Client, now_ms()) };
    let appended = world.partition(1).append(append);
    appended.map(drop).map_err(|error| error.code)
}

fn abort(world: &World, producer: Producer) {
    let marker = Marker { producer, committed: false, coordinator_epoch: 0, raises_epoch: false, attempt: None };
    let mut batch = marker.to_batch(now_ms()).unwrap();
    world.partition(1).append(Append::new(&mut batch, ProduceOrigin::Coordinator, now_ms())).unwrap();
}

#[test]
fn open_and_aborted_transactions_move_with_their_replica() {
    let ((world, moves), aborted, open) = (world(), Producer::new(7, 0), Producer::new(8, 0));
    write(&world, aborted, 0, &Admission::Unchecked).unwrap();
    let future = begin(&world);
    copy_chunk(&moves.shared, &world.partition(1), &future, CHUNK_BYTES).unwrap();
    write(&world, open, 0, &Admission::Unchecked).unwrap();
    abort(&world, aborted);
    finish(&world, &moves, &future);
    assert_eq!(future.last_stable_offset(), Offset(1));
    write(&world, open, 1, &Admission::WhileOpen).unwrap();
    abort(&world, open);
    let found = future.aborted_transactions(Offset(0), Offset(5)).unwrap();
    let found: Vec<_> = found.iter().map(|it| (it.producer_id, it.first_offset)).collect();
    assert_eq!(found, [(aborted.id, Offset(0)), (open.id, Offset(1))]);
    assert_eq!(future.last_stable_offset(), Offset(5));
}

#[test]
fn a_copy_lets_go_of_each_transaction_once_it_has_its_marker() {
    let ((world, moves), producer) = (world(), Producer::new(7, 0));
    write(&world, producer, 0, &Admission::Unchecked).unwrap();
    abort(&world, producer);
    let future = begin(&world);
    while let Copied::Bytes(_) = copy_chunk(&moves.shared, &world.partition(1), &future, CHUNK_BYTES).unwrap() {}
    assert_eq!(future.last_stable_offset(), Offset(2));
}

#[test]
fn the_answer_of_a_coordinator_counts_after_a_move_unless_a_marker_has_overtaken_it() {
    let ((world, moves), waiting, ended) = (world(), Producer::new(7, 0), Producer::new(8, 0));
    let admissions = [waiting, ended].map(|producer| world.partition(1).admission(producer, false).unwrap());
    abort(&world, ended);
    finish(&world, &moves, &begin(&world));
    assert_eq!(write(&world, waiting, 0, &admissions[0]), Ok(()));
    assert_eq!(write(&world, ended, 0, &admissions[1]), Err(ErrorCode::InvalidTxnState));
}

#[test]
fn producers_whose_records_were_deleted_move_too() {
    let ((world, moves), open, zombie) = (world(), Producer::new(7, 0), Producer::new(8, 0));
    write(&world, open, 0, &Admission::Unchecked).unwrap();
    abort(&world, Producer::new(8, 1));
    world.produce(1, 1).unwrap();
    world.partition(1).delete_records(Offset(2)).unwrap();
    let future = begin(&world);
    finish(&world, &moves, &future);
    assert_eq!(future.last_stable_offset(), Offset(2));
    assert!(future.dir().join("00000000000000000003.snapshot").exists(), "a restart finds them");
    assert_eq!(write(&world, open, 1, &Admission::WhileOpen), Ok(()));
    assert_eq!(write(&world, zombie, 0, &Admission::Unchecked), Err(ErrorCode::InvalidProducerEpoch));
}
