//! Flushes: on request, after `flush.ms`, and within the bound of unflushed bytes.

use super::*;

#[test]
fn all_that_wait_on_a_disk_share_a_round() {
    let node = Node::new(1);
    let manager = node.start();
    let answers = Arc::new(AtomicUsize::new(0));
    let logs: Vec<_> = (0..10).map(|index| create(&manager, &partition("t", index))).collect();
    for log in &logs {
        for _ in 0..3 {
            let end = Offset(append(log, 10).0 + 1);
            let answers = Arc::clone(&answers);
            manager.commit_flush(log, end, move |outcome| {
                outcome.unwrap();
                answers.fetch_add(1, Ordering::SeqCst);
            });
        }
    }
    assert_eq!(answers.load(Ordering::SeqCst), 0, "no answer before the fsync");
    manager.flush_waiting();
    assert_eq!(answers.load(Ordering::SeqCst), 30);
    assert!(logs.iter().all(|log| log.flushed_offset() == Offset(3)));
    let metrics = manager.metrics();
    assert_eq!((metrics.flush_rounds.get(), metrics.flushes.get(), metrics.commits.get()), (1, 10, 30));

    let answers = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&answers);
    manager.commit_flush(&logs[0], Offset(3), move |_| {
        counted.fetch_add(1, Ordering::SeqCst);
    });
    assert_eq!(answers.load(Ordering::SeqCst), 1, "a request for durable records is answered at once");
}

#[test]
fn the_flusher_thread_answers() {
    let mut node = Node::new(1);
    node.config.background = true;
    let manager = node.start();
    let log = create(&manager, &partition("t", 0));
    let (done, answer) = mpsc::channel();
    for _ in 0..100 {
        let end = Offset(append(&log, 10).0 + 1);
        let done = done.clone();
        manager.commit_flush(&log, end, move |outcome| {
            // A caller's code runs on the flusher's thread, and needs an ordinary stack.
            std::hint::black_box([0_u8; 100_000]);
            done.send((end, outcome.is_ok())).unwrap();
        });
    }
    drop(done);
    let mut answered: Vec<_> = answer.iter().collect();
    answered.sort();
    assert_eq!(answered, (1..=100).map(|end| (Offset(end), true)).collect::<Vec<_>>());
    manager.close(true, BrokerEpoch(0));
}

#[test]
fn unflushed_bytes_stay_within_the_bound_and_recovery_points_follow() {
    let mut node = Node::new(1);
    node.config.max_unflushed_bytes = 8 << 20;
    let manager = node.start();
    let (large, small) = (create(&manager, &partition("large", 0)), create(&manager, &partition("small", 0)));
    for _ in 0..20 {
        append(&large, 500_000);
        append(&small, 10);
        manager.flush_waiting();
        let unflushed = large.unflushed_bytes() + small.unflushed_bytes();
        assert!(unflushed <= 8 << 20, "{unflushed}");
    }
    let points = node.checkpoint(0, "recovery-point-offset-checkpoint");
    let point: i64 = points[0].strip_prefix("large 0 ").unwrap().parse().unwrap();
    assert!((8..=20).contains(&point), "{points:?}");
    assert_eq!(points[1], "small 0 0", "a log with few unflushed bytes is not flushed");
}

#[test]
fn records_are_flushed_within_flush_ms() {
    let node = Node::new(1);
    let manager = node.start();
    let config = Arc::new(LogConfig { flush_ms: 1_000, ..LogConfig::default() });
    let timed = manager.create(&partition("timed", 0), TOPIC, config, None).unwrap();
    let config = Arc::new(LogConfig { flush_ms: 3_000, ..LogConfig::default() });
    let slower = manager.create(&partition("slower", 0), TOPIC, config, None).unwrap();
    let untimed = create(&manager, &partition("untimed", 0));
    append(&timed, 10);
    append(&slower, 10);
    append(&untimed, 10);
    assert_eq!(manager.housekeep(NOW_MS), NOW_MS + 1_000);
    manager.flush_waiting();
    assert_eq!(timed.flushed_offset(), Offset(0));
    let flushed = || [&timed, &slower, &untimed].map(|log| log.flushed_offset().0);
    assert_eq!(manager.housekeep(node.advance(1_000)), NOW_MS + 2_000);
    manager.flush_waiting();
    assert_eq!(flushed(), [1, 0, 0]);
    manager.housekeep(node.advance(2_000));
    manager.flush_waiting();
    assert_eq!(flushed(), [1, 1, 0]);
    append(&timed, 10);
    manager.housekeep(node.advance(1_000));
    manager.flush_waiting();
    assert_eq!(flushed(), [2, 1, 0], "the directory was still marked as active, so the append woke nothing");
}

#[test]
fn a_new_flush_ms_holds_for_what_was_written_before() {
    let node = Node::new(1);
    let manager = node.start();
    let log = create(&manager, &partition("t", 0));
    append(&log, 10);
    manager.housekeep(NOW_MS);
    manager.housekeep(node.advance(5_000));
    assert!(!log.context().is_active(), "the directory is at rest");
    manager.set_config(log.topic_partition(), Arc::new(LogConfig { flush_ms: 1_000, ..LogConfig::default() }));
    manager.housekeep(node.advance(0));
    manager.housekeep(node.advance(1_000));
    manager.flush_waiting();
    assert_eq!(log.flushed_offset(), Offset(1));
}

#[test]
fn records_that_a_kill_left_are_flushed_within_flush_ms_and_a_start_without_any_has_nothing_to_do() {
    let node = Node::new(1);
    let name = partition("timed", 0);
    let config = Arc::new(LogConfig { flush_ms: 1_000, ..LogConfig::default() });
    let start = || {
        let manager = node.open();
        manager.load(&|_, _| Assignment::Ours { topic_id: TOPIC, config: Arc::clone(&config) }, &|_| {});
        manager
    };
    append(&start().create(&name, TOPIC, Arc::clone(&config), None).unwrap(), 10);
    let manager = start();
    assert_eq!(manager.housekeep(NOW_MS), NOW_MS + 1_000);
    manager.housekeep(node.advance(1_000));
    manager.flush_waiting();
    assert_eq!(manager.get(&name).unwrap().flushed_offset(), Offset(1));
    manager.close(true, BrokerEpoch(1));
    drop(manager);
    let now = node.advance(0);
    assert_eq!(start().housekeep(now), now + 30_000, "retention");
}

#[test]
fn the_next_checkpoint_moves_the_recovery_point_past_acknowledged_records() {
    let node = Node::new(1);
    let manager = node.start();
    let log = create(&manager, &partition("t", 0));
    append(&log, 10);
    manager.commit_flush(&log, Offset(1), |outcome| outcome.unwrap());
    manager.housekeep(NOW_MS);
    manager.flush_waiting();
    assert_eq!((log.flushed_offset(), log.recovery_point()), (Offset(1), Offset(0)));
    manager.housekeep(node.advance(node.config.checkpoint_interval_ms));
    manager.flush_waiting();
    assert_eq!(node.checkpoint(0, "recovery-point-offset-checkpoint"), ["t 0 1"]);
}

#[test]
fn a_folder_that_is_removed_before_that_checkpoint_takes_no_directory_offline() {
    let node = Node::new(1);
    let manager = node.start();
    let log = create(&manager, &partition("t", 0));
    append(&log, 10);
    manager.commit_flush(&log, Offset(1), Result::unwrap);
    manager.flush_waiting();
    manager.housekeep(NOW_MS);
    std::fs::remove_dir_all(log.dir()).unwrap();
    manager.housekeep(node.advance(node.config.checkpoint_interval_ms));
    manager.flush_waiting();
    assert!(!log.context().is_offline());
}

#[test]
fn logs_that_ask_for_a_flush_soon_share_a_round_and_can_ask_again() {
    let node = Node::new(1);
    let manager = node.start();
    let logs = [0, 1].map(|index| create(&manager, &partition("t", index)));
    for round in 1..=2 {
        for log in logs.iter().chain(&logs) {
            append(log, 10);
            manager.flush_soon(log);
        }
        manager.flush_waiting();
        assert!(logs.iter().all(|log| log.unflushed_bytes() == 0));
        assert_eq!((manager.metrics().flush_rounds.get(), manager.metrics().commits.get()), (round, 2 * round));
    }
}

#[test]
fn a_directory_is_at_its_limit_until_a_flush_or_a_deletion_ends_that() {
    let mut node = Node::new(1);
    // Below the smallest budget, so only an append that waits has the directory relieved.
    node.config.max_unflushed_bytes = 100_000;
    let manager = node.start();
    manager.flush_waiting();
    let logs = [0, 1].map(|index| create(&manager, &partition("t", index)));
    let fill = || {
        append(&logs[0], 60_000);
        assert!(!manager.is_at_unflushed_limit());
        append(&logs[1], 60_000);
        assert!(manager.is_at_unflushed_limit());
    };
    fill();
    assert!(logs[0].context().is_at_unflushed_limit());
    manager.flush_waiting();
    fill();
    manager.delete(logs[1].topic_partition(), TOPIC).unwrap();
    assert!(!manager.is_at_unflushed_limit());
}

#[test]
fn acknowledged_records_behind_a_gap_that_was_copied_survive_a_power_cut() {
    let mut node = Node::new(1);
    let manager = node.start();
    let log = create(&manager, &partition("t", 0));
    let mut batch = BatchBuilder::new(Codec::None).base_offset(5);
    batch.append(NOW_MS, None, Some(b"copied"), &[]).unwrap();
    log.append_as_follower(&batch.build().unwrap(), LeaderEpoch(0), NOW_MS).unwrap();
    append(&log, 10);
    manager.commit_flush(&log, Offset(7), |outcome| outcome.unwrap());
    manager.flush_waiting();
    drop((log, manager));
    node.reboot();
    assert_eq!(node.start().get(&partition("t", 0)).unwrap().log_end_offset(), Offset(7));
}
