//! Clean stops, kills, and the starts after them.

use super::*;

#[test]
fn what_was_appended_is_there_after_a_kill() {
    let node = Node::new(2);
    let manager = node.start();
    for index in 0..20 {
        let log = create(&manager, &partition("orders", index));
        append_times(&log, index + 1, 100);
    }
    drop(manager);

    let manager = node.open();
    assert_eq!(manager.last_stop(), LastStop::SameBoot);
    assert!(matches!(manager.status(&partition("orders", 3)), LogStatus::Absent), "nothing is read by open");
    assert_eq!(load(&manager), 20);
    for index in 0..20 {
        let log = manager.get(&partition("orders", index)).unwrap();
        assert_eq!(log.log_end_offset(), Offset(i64::from(index) + 1));
        assert_eq!(log.topic_id(), TOPIC);
    }
}

#[test]
fn a_clean_stop_is_known_by_the_next_start_and_only_by_that() {
    let node = Node::new(1);
    let manager = node.start();
    let log = create(&manager, &partition("orders", 0));
    append(&log, 10);
    log.set_high_watermark(Offset(1));
    manager.close(true, BrokerEpoch(42));
    let marker = node.path(0).join(".kafka_cleanshutdown");
    assert_eq!(fs::read_to_string(&marker).unwrap(), "{\"version\":0,\"brokerEpoch\":42}");
    assert_eq!(node.checkpoint(0, "recovery-point-offset-checkpoint"), ["orders 0 1"]);
    assert_eq!(node.checkpoint(0, "replication-offset-checkpoint"), ["orders 0 1"]);
    drop((manager, log));

    let manager = node.open();
    assert_eq!(manager.last_stop(), LastStop::Clean(Some(BrokerEpoch(42))));
    assert!(marker.exists(), "nothing changes in the directory before the load");
    load(&manager);
    assert!(!marker.exists());
    let log = manager.get(&partition("orders", 0)).unwrap();
    assert_eq!((log.log_end_offset(), log.high_watermark()), (Offset(1), Offset(1)));
    drop((manager, log));
    assert_eq!(node.open().last_stop(), LastStop::SameBoot);
}

#[test]
fn a_clean_stop_of_many_logs_writes_down_all_of_them() {
    let node = Node::new(2);
    let manager = node.start();
    for index in 0..40 {
        append_sequence(&create(&manager, &partition("t", index)), 0);
    }
    manager.close(true, BrokerEpoch(1));
    let points = |dir| node.checkpoint(dir, "recovery-point-offset-checkpoint");
    let all = [points(0), points(1)].concat();
    assert_eq!(all.len(), 40);
    assert!(all.iter().all(|line| line.ends_with(" 1")), "{all:?}");
    drop(manager);
    let manager = node.start();
    for index in 0..40 {
        let log = manager.get(&partition("t", index)).unwrap();
        assert_eq!((log.recovery_point(), log.unflushed_bytes()), (Offset(1), 0));
        assert_eq!(append_sequence(&log, 0), Offset(0), "the producer's batch is known as a duplicate");
    }
}

#[test]
fn a_clean_stop_of_hundreds_of_logs_gives_the_tiny_ones_no_index_and_they_lack_nothing() {
    let node = Node::new(1);
    let has_index = |index: i32| node.path(0).join(format!("t-{index}/00000000000000000000.index")).exists();
    let mut manager = node.start();
    append_times(&create(&manager, &partition("t", 300)), 10, 2000);
    for sequence in 0..2 {
        for index in 0..300 {
            append_sequence(&create(&manager, &partition("t", index)), sequence);
        }
        manager.close(true, BrokerEpoch(1));
        drop(manager);
        assert_eq!((has_index(0), has_index(300)), (false, true));
        manager = node.start();
        assert_eq!(manager.last_stop(), LastStop::Clean(Some(BrokerEpoch(1))));
        for index in 0..300 {
            let log = manager.get(&partition("t", index)).unwrap();
            assert_eq!(log.recovery_point(), Offset(i64::from(sequence) + 1));
            assert_eq!(append_sequence(&log, sequence), Offset(sequence.into()), "it is known as a duplicate");
        }
    }
}

#[test]
fn a_stop_before_the_load_leaves_checkpoints_and_marker_alone() {
    let node = Node::new(1);
    let manager = node.start();
    append(&create(&manager, &partition("orders", 0)), 10);
    manager.close(true, BrokerEpoch(1));
    drop(manager);
    node.open().close(true, BrokerEpoch(2));
    assert_eq!(node.checkpoint(0, "recovery-point-offset-checkpoint"), ["orders 0 1"]);
    assert_eq!(node.open().last_stop(), LastStop::Clean(Some(BrokerEpoch(1))));
}

#[test]
fn an_unclean_stop_is_remembered_until_it_is_acknowledged() {
    let mut node = Node::new(1);
    drop(node.start());
    node.config.boot_id = Some("another boot".to_owned());
    drop(node.start());
    let manager = node.start();
    assert_eq!(manager.last_stop(), LastStop::Unclean);
    manager.acknowledge_last_stop();
    drop(manager);
    assert_eq!(node.open().last_stop(), LastStop::SameBoot);
}

#[test]
fn producers_survive_a_kill_after_their_recovery_point_moved() {
    let mut node = Node::new(1);
    node.config.max_unflushed_bytes = 2 << 20;
    let manager = node.start();
    let log = create(&manager, &partition("t", 0));
    for sequence in 0..10 {
        append_sequence(&log, sequence);
    }
    append(&log, 900_000);
    append(&log, 900_000);
    manager.flush_waiting();
    assert!(log.recovery_point() > Offset(0));
    append_sequence(&log, 10);
    drop((manager, log));

    let manager = node.start();
    let log = manager.get(&partition("t", 0)).unwrap();
    let end = log.log_end_offset();
    assert_eq!(append_sequence(&log, 10), Offset(end.0 - 1), "the last batch is known as a duplicate");
    assert_eq!(append_sequence(&log, 11), end);
}

#[test]
fn a_stop_that_is_to_leave_the_disk_as_it_is_does_so() {
    let node = Node::new(1);
    let manager = node.start();
    append(&create(&manager, &partition("t", 0)), 10);
    manager.close(false, BrokerEpoch(1));
    drop(manager);
    assert_eq!(node.open().last_stop(), LastStop::SameBoot);
}

#[test]
fn a_partition_that_does_not_open_does_not_hold_back_the_others() {
    let node = Node::new(1);
    let manager = node.start();
    append(&create(&manager, &partition("bad", 0)), 10);
    append(&create(&manager, &partition("good", 0)), 10);
    drop(manager);
    let segment = fs::File::options().write(true).open(node.path(0).join("bad-0/00000000000000000000.log")).unwrap();
    segment.set_len(3 << 30).unwrap();
    let manager = node.start();
    assert!(manager.get(&partition("good", 0)).is_some());
    match manager.status(&partition("bad", 0)) {
        LogStatus::Failed(reason) => assert!(reason.contains("3221225472 bytes"), "{reason}"),
        other => panic!("{other:?}"),
    }
    let refused = manager.create(&partition("bad", 0), TOPIC, Arc::new(LogConfig::default()), None);
    assert!(matches!(refused, Err(CreateError::Failed { .. })));
    manager.delete(&partition("bad", 0), TOPIC).unwrap();
    create(&manager, &partition("bad", 0));
}

#[test]
fn logs_serve_as_soon_as_they_are_ready() {
    let node = Node::new(1);
    let manager = node.start();
    for index in 0..50 {
        append(&create(&manager, &partition("t", index)), 10);
    }
    drop(manager);
    let manager = node.open();
    let config = Arc::new(LogConfig::default());
    let ready = AtomicUsize::new(0);
    manager.load(&|_, _| Assignment::Ours { topic_id: TOPIC, config: Arc::clone(&config) }, &|log| {
        assert!(manager.get(log.topic_partition()).is_some(), "in service when it is announced");
        append(log, 10);
        ready.fetch_add(1, Ordering::SeqCst);
    });
    assert_eq!(ready.into_inner(), 50);
}

#[test]
fn a_start_waits_for_the_removal_of_deleted_segments_only_on_a_full_disk() {
    for is_full in [false, true] {
        let mut node = Node::new(1);
        let manager = node.start();
        let deleted = create(&manager, &partition("t", 0)).dir().join("00000000000000000000.log.deleted");
        fs::write(&deleted, b"replaced").unwrap();
        drop(manager);
        if is_full {
            node.config.disk_reserve_bytes = u64::MAX;
            node.config.disk_reserve_per_mille = 1_001;
        }
        let manager = node.start();
        assert_eq!(deleted.exists(), !is_full);
        manager.housekeep(NOW_MS);
        assert!(!deleted.exists());
    }
}

#[test]
fn a_copy_of_a_directory_in_use_counts_as_unclean_under_the_same_boot() {
    let node = Node::new(1);
    drop(node.start());
    assert_eq!(node.open().last_stop(), LastStop::SameBoot);
    let (file, copy) = (node.path(0).join(".weir-boot-id"), node.path(0).join(".copy"));
    fs::copy(&file, &copy).unwrap();
    fs::rename(copy, file).unwrap();
    assert_eq!(node.open().last_stop(), LastStop::Unclean);
    fs::remove_file(node.path(0).join(".weir-boot-inode")).unwrap();
    assert_eq!(node.open().last_stop(), LastStop::SameBoot, "a boot id without a description counts");
}

#[test]
fn the_oldest_clean_stop_of_any_directory_counts() {
    for restored in [0, 1] {
        let node = Node::new(2);
        let marker = node.path(restored).join(".kafka_cleanshutdown");
        node.start().close(true, BrokerEpoch(1));
        let old = fs::read(&marker).unwrap();
        node.start().close(true, BrokerEpoch(2));
        fs::write(marker, old).unwrap();
        assert_eq!(node.open().oldest_clean_stop(), Some(BrokerEpoch(1)));
    }
}

#[test]
fn a_folder_with_records_that_is_removed_between_two_runs_has_vanished() {
    let node = Node::new(1);
    let manager = node.start();
    for (topic, records) in [("removed", 1), ("kept", 1), ("deleted", 1), ("empty", 0)] {
        append_times(&create(&manager, &partition(topic, 0)), records, 10);
    }
    manager.close(true, BrokerEpoch(1));
    drop(manager);
    // This process is killed before its next checkpoint.
    node.start().delete(&partition("deleted", 0), TOPIC).unwrap();
    ["removed-0", "empty-0"].iter().for_each(|folder| fs::remove_dir_all(node.path(0).join(folder)).unwrap());
    assert_eq!(node.open().vanished_logs(), [partition("removed", 0)]);
}

#[test]
fn a_doubt_outlasts_restarts_until_it_is_ended() {
    let node = Node::new(2);
    assert!(!node.start().is_in_doubt());
    node.start().doubt_logs();
    node.start().close(true, BrokerEpoch(1));
    assert!(node.start().is_in_doubt());
    node.start().trust_logs();
    assert!(!node.start().is_in_doubt());
}
