//! Flushes that meet failures, deletions, truncations and renames.

use std::fs;

use weir_protocol::compression::Codec;
use weir_protocol::ids::{LeaderEpoch, TopicId, TopicPartition};
use weir_protocol::records::{BatchBuilder, EndTransactionMarker};

use super::*;
use crate::config::LogConfig;
use crate::context::StorageContext;
use crate::faults::{Trouble, amid, count, during};
use crate::file_cache::FileCache;
use crate::log::AppendOrigin;

struct Flushed {
    _root: tempfile::TempDir,
    log: Log,
}

impl Flushed {
    fn new() -> Self {
        let root = tempfile::tempdir().unwrap();
        let dir = root.path().join("t-0");
        fs::create_dir(&dir).unwrap();
        let context = StorageContext::new(root.path(), Arc::new(FileCache::new(16)));
        let config = Arc::new(LogConfig { retention_ms: 0, ..LogConfig::default() });
        let log = Log::create(dir, TopicPartition::new("t", 0), TopicId::nil(), context, config, 0);
        Self { _root: root, log }
    }

    fn append(&self, epoch: i32) {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.append(0, None, Some(b"v"), &[]).unwrap();
        let mut bytes = builder.build().unwrap().to_vec();
        self.log.append_as_leader(&mut bytes, LeaderEpoch(epoch), AppendOrigin::Client, 0).unwrap();
        self.log.set_high_watermark(self.log.log_end_offset());
    }

    /// Appends a batch of an idempotent producer.
    fn append_sequence(&self, sequence: i32) {
        let mut batch = BatchBuilder::new(Codec::None).producer(7, 0, sequence);
        batch.append(0, None, Some(b"v"), &[]).unwrap();
        let mut bytes = batch.build().unwrap().to_vec();
        self.log.append_as_leader(&mut bytes, LeaderEpoch(0), AppendOrigin::Client, 0).unwrap();
    }

    fn round(&self) -> Round {
        self.log.begin_round(Offset(i64::MAX), Depth::Complete, Durability::OwnFsync).unwrap().unwrap()
    }
}

#[test]
fn the_folder_is_synced_whenever_a_segment_was_made_or_the_leader_epochs_were_replaced() {
    let flushed = Flushed::new();
    let syncs_folder = |(epoch, rolls)| {
        if rolls {
            flushed.log.roll(0).unwrap();
        }
        flushed.append(epoch);
        let round = flushed.round();
        assert!(flushed.log.finish_round(&round).unwrap());
        round.sync_folder
    };
    let rounds = [(0, false), (0, false), (0, true), (0, false), (1, false), (1, false)];
    assert_eq!(rounds.map(syncs_folder), [true, false, true, false, true, false]);
}

#[test]
fn an_abort_that_is_indexed_during_a_round_is_synced_by_the_next() {
    let flushed = Flushed::new();
    let abort = |producer| {
        let mut batch = BatchBuilder::new(Codec::None).producer(producer, 0, 0).transactional(true);
        batch.append(0, None, Some(b"v"), &[]).unwrap();
        let marker = EndTransactionMarker { committed: false, coordinator_epoch: 0 }.to_batch(producer, 0, 0);
        let (mut batch, mut marker) = (batch.build().unwrap().to_vec(), marker.unwrap().to_vec());
        flushed.log.append_as_leader(&mut batch, LeaderEpoch(0), AppendOrigin::Client, 0).unwrap();
        flushed.log.append_as_leader(&mut marker, LeaderEpoch(0), AppendOrigin::Coordinator, 0).unwrap();
    };
    abort(1);
    let first = flushed.round();
    abort(2);
    assert!(flushed.log.finish_round(&first).unwrap());
    let second = flushed.round();
    assert!(second.sync_indexes && flushed.log.finish_round(&second).unwrap());
    flushed.append(0);
    assert!(!flushed.round().sync_indexes);
}

#[test]
fn what_is_deleted_while_it_is_flushed_takes_nothing_offline() {
    let delete: [fn(&Log); 4] = [
        |log| assert_eq!(log.delete_expired_segments(i64::MAX).unwrap(), 2),
        |log| log.truncate_fully_and_start_at(Offset(100), 0).unwrap(),
        |log| assert_eq!(log.truncate_to(Offset(1), 0).unwrap(), Offset(1)),
        |log| assert_eq!(log.truncate_to(Offset(0), 0).unwrap(), Offset(0)),
    ];
    for delete in delete {
        let flushed = Flushed::new();
        flushed.append(0);
        flushed.log.roll(0).unwrap();
        flushed.append(0);
        let round = flushed.round();
        delete(&flushed.log);
        flushed.log.close_handles();
        assert!(flushed.log.sync(&round).unwrap());
        flushed.append(0);
        assert_eq!(flushed.log.flush(Offset(i64::MAX)).unwrap(), flushed.log.log_end_offset());
    }
}

#[test]
fn a_log_that_is_renamed_while_it_is_flushed_is_flushed_under_its_new_name() {
    let flushed = Flushed::new();
    flushed.append(0);
    let round = flushed.round();
    flushed.log.rename_to(&round.dir.with_file_name("moved-0")).unwrap();
    assert!(!flushed.log.sync(&round).unwrap(), "the folder was renamed, and the indexes were not found");
    flushed.log.close_handles();
    assert!(!flushed.log.sync(&round).unwrap(), "the segment was not found either");
    assert_eq!(flushed.log.flush(Offset(1)).unwrap(), Offset(1));
}

#[test]
fn a_flush_goes_on_however_often_it_is_interrupted() {
    let flushed = Flushed::new();
    flushed.append(0);
    // The leader epochs are written now, so the next flush syncs nothing while it holds the mutex.
    flushed.log.flush(Offset(1)).unwrap();
    flushed.append(0);
    let Flushed { _root, log } = flushed;
    let log = Arc::new(log);
    let (renamed, mut names) = (Arc::clone(&log), 1..100);
    let rename = move || {
        if let Some(name) = names.next() {
            renamed.rename_to(&renamed.dir().with_file_name(format!("t-{name}"))).unwrap();
        }
    };
    assert_eq!(amid(Operation::Sync, rename, || log.flush(Offset(2))).unwrap(), Offset(2));
}

#[test]
fn what_a_truncation_leaves_is_flushed_though_it_came_before_the_file_system_was_synced() {
    let flushed = Flushed::new();
    (0..3).for_each(|_| flushed.append(0));
    let pending = flushed.log.begin_flush().unwrap().unwrap();
    flushed.log.truncate_to(Offset(2), 0).unwrap();
    flushed.log.finish_flush(pending).unwrap();
    assert_eq!(flushed.log.recovery_point(), Offset(2));
}

#[test]
fn a_partition_that_is_deleted_while_it_is_flushed_has_nothing_left_to_flush() {
    let flushed = Flushed::new();
    flushed.append(0);
    let round = flushed.round();
    flushed.log.abandon_to(&round.dir.with_file_name("deleted")).unwrap();
    assert!(!flushed.log.sync(&round).unwrap(), "another round looks again");
    assert!(flushed.log.begin_round(Offset(i64::MAX), Depth::Complete, Durability::OwnFsync).unwrap().is_none());
    assert!(!flushed.log.context().is_offline());
}

#[test]
fn a_segment_that_somebody_else_removed_takes_the_directory_offline() {
    let flushed = Flushed::new();
    flushed.append(0);
    let round = flushed.round();
    flushed.log.close_handles();
    fs::remove_file(SegmentFile::Log.path(&round.dir, Offset(0))).unwrap();
    assert!(matches!(flushed.log.sync(&round), Err(StorageError::Io { .. })));
    assert!(flushed.log.context().is_offline());
}

#[test]
fn an_index_that_cannot_be_opened_is_not_taken_for_one_that_was_deleted() {
    let flushed = Flushed::new();
    flushed.append(0);
    flushed.log.roll(0).unwrap();
    let round = flushed.round();
    let index = SegmentFile::OffsetIndex.path(&round.dir, Offset(0));
    fs::remove_file(&index).unwrap();
    std::os::unix::fs::symlink(&index, &index).unwrap();
    assert!(matches!(flushed.log.sync(&round), Err(StorageError::Io { .. })));
}

#[test]
fn a_flush_syncs_what_has_changed_since_the_last_and_nothing_else() {
    let flushed = Flushed::new();
    let syncs = || count(Operation::Sync, || assert!(flushed.log.flush(Offset(i64::MAX)).is_ok()));
    flushed.append(0);
    flushed.log.roll(0).unwrap();
    flushed.append(0);
    assert!(syncs() > 2, "both segments and the folder");
    assert_eq!(syncs(), 0);
    flushed.append(0);
    assert_eq!(syncs(), 1, "the segment that has grown");
}

#[test]
fn an_acknowledgement_costs_one_fsync_however_the_indexes_grow() {
    let flushed = Flushed::new();
    let log = &flushed.log;
    log.set_config(Arc::new(LogConfig { index_interval_bytes: 0, ..LogConfig::default() }));
    let syncs = |epoch| {
        (0..3).for_each(|_| flushed.append(epoch));
        let flush = || {
            log.flush_to_depth(Offset(i64::MAX), Depth::Records).unwrap();
            assert_eq!(log.flushed_offset(), log.log_end_offset());
        };
        count(Operation::Sync, flush)
    };
    assert_eq!(syncs(0), 3, "the batches, and the names of their file and of its folder");
    assert_eq!([0, 0, 1].map(syncs), [1; 3]);
    assert_eq!((log.recovery_point(), log.unflushed_bytes()), (Offset(0), 0));
    assert_eq!(log.bytes_to_recover(), log.size_bytes());
    log.roll(0).unwrap();
    assert!(syncs(1) > 3 && log.recovery_point() == log.log_end_offset(), "a new segment begins with a complete flush");
    assert_eq!(syncs(1), 1);
}

#[test]
fn a_flush_of_the_records_is_complete_while_the_checkpoint_is_above_a_truncation() {
    let flushed = Flushed::new();
    let log = &flushed.log;
    (0..3).for_each(|_| flushed.append(0));
    log.set_checkpointed_recovery_point(log.flush(Offset(3)).unwrap());
    log.truncate_to(Offset(1), 0).unwrap();
    assert_eq!(log.flushed_offset(), Offset(1));
    flushed.append(1);
    log.flush_to_depth(Offset(2), Depth::Records).unwrap();
    assert_eq!((log.flushed_offset(), log.recovery_point()), (Offset(2), Offset(2)));
}

#[test]
fn flushes_that_overlap_count_no_byte_twice() {
    let flushed = Flushed::new();
    flushed.append(0);
    let rounds = [flushed.round(), flushed.round()];
    flushed.append(0);
    rounds.iter().for_each(|round| assert!(flushed.log.finish_round(round).unwrap()));
    assert_eq!(flushed.log.unflushed_bytes(), flushed.log.size_bytes() / 2);
}

#[test]
fn a_flush_writes_a_snapshot_of_the_producers_once_so_much_was_appended_and_makes_its_name_durable() {
    let flushed = Flushed::new();
    flushed.append_sequence(0);
    let counted = flushed.log.state.lock().bytes_since_snapshot;
    assert_eq!(counted, flushed.log.size_bytes());
    let syncs = || count(Operation::Sync, || assert!(flushed.log.flush(Offset(i64::MAX)).is_ok()));
    syncs();
    flushed.append_sequence(1);
    assert_eq!(syncs(), 1, "the batches");
    flushed.log.state.lock().bytes_since_snapshot = SNAPSHOT_EVERY_BYTES;
    flushed.append_sequence(2);
    assert_eq!(syncs(), 3, "the batches, the snapshot and the folder");
    assert!(flushed.log.dir().join(snapshot_file_name(Offset(3))).exists());
}

#[test]
fn a_stop_makes_a_snapshot_durable_though_all_records_were_flushed() {
    let flushed = Flushed::new();
    flushed.append_sequence(0);
    flushed.log.flush(Offset(1)).unwrap();
    assert_eq!(count(Operation::Sync, || flushed.log.close().unwrap()), 2, "the snapshot and the folder");
}

#[test]
fn a_close_that_found_no_handles_is_made_up_for_by_the_next() {
    let close_together = |log: &Log| log.begin_close()?.map_or(Ok(()), |pending| log.finish_flush(pending));
    for close in [Log::close, close_together] {
        for after in 0..10 {
            let flushed = Flushed::new();
            flushed.append_sequence(0);
            flushed.log.close_handles();
            let no_handles = Trouble { operation: Operation::Open, os_error: 24, after };
            let failed = during(&[no_handles], || close(&flushed.log)).is_err();
            assert!(failed || after > 0);
            close(&flushed.log).unwrap();
            assert_eq!(flushed.log.recovery_point(), Offset(1), "after {after} files");
        }
    }
}

#[test]
fn a_snapshot_that_a_close_wrote_and_could_not_sync_is_synced_by_the_next() {
    let mut failures = 0;
    for after in 0..10 {
        let flushed = Flushed::new();
        flushed.append_sequence(0);
        flushed.log.flush(Offset(1)).unwrap();
        let no_handles = Trouble { operation: Operation::Open, os_error: 24, after };
        if during(&[no_handles], || flushed.log.close()).is_err() {
            failures += 1;
            let syncs = count(Operation::Sync, || flushed.log.close().unwrap());
            assert_eq!(syncs, 2, "the snapshot and the folder, after {after} files");
        }
    }
    assert!(failures > 1);
}

#[test]
fn a_flush_that_finds_no_handles_or_no_room_can_be_done_again() {
    for (operation, os_error) in [(Operation::Open, 24), (Operation::Open, 23), (Operation::Write, 122)] {
        let flushed = Flushed::new();
        flushed.append(0);
        flushed.log.close_handles();
        for after in 0..3 {
            let flush = || flushed.log.flush(Offset(1));
            let outcome = during(&[Trouble { operation, os_error, after }], flush);
            assert_eq!(flushed.log.recovery_point() == Offset(1), outcome.is_ok());
        }
        assert!(!flushed.log.context().is_offline());
        assert_eq!(flushed.log.flush(Offset(1)).unwrap(), Offset(1));
    }
}

#[test]
fn a_write_back_makes_nothing_durable_and_its_failure_is_that_of_an_fsync() {
    let Flushed { log, _root } = Flushed::new();
    let append = || {
        let mut builder = BatchBuilder::new(Codec::None);
        let half = vec![0; weir_os::budget::disk::WRITE_BACK_BYTES as usize / 2];
        builder.append(0, None, Some(&half), &[]).unwrap();
        log.append_as_leader(&mut builder.build().unwrap(), LeaderEpoch(0), AppendOrigin::Client, 0).unwrap().bytes
    };
    let write_backs = |bytes| count(Operation::Sync, || log.write_back(bytes).unwrap());
    assert_eq!([(); 3].map(|()| write_backs(append())), [0, 1, 0]);
    assert_eq!(log.recovery_point(), Offset(0));
    let bytes = append();
    during(&[Trouble { operation: Operation::Sync, os_error: 5, after: 0 }], || log.write_back(bytes)).unwrap_err();
    assert!(log.context().is_offline() && log.flush(Offset(1)).is_err());
}

#[test]
fn a_failed_fsync_is_final_whatever_it_says() {
    for os_error in [5, 28, 122] {
        let flushed = Flushed::new();
        flushed.append(0);
        // The first fsync is that of the leader epoch checkpoint, which is written to a new file that replaces the
        // old one.
        let trouble = Trouble { operation: Operation::Sync, os_error, after: 1 };
        during(&[trouble], || flushed.log.flush(Offset(1))).unwrap_err();
        assert!(flushed.log.context().is_offline());
    }
}

#[test]
fn an_abort_has_its_index_synced_though_no_other_index_has_grown() {
    let flushed = Flushed::new();
    let mut transactional = BatchBuilder::new(Codec::None).producer(7, 0, 0).transactional(true);
    transactional.append(0, None, Some(b"v"), &[]).unwrap();
    let append = |mut batch: Vec<u8>, origin| {
        flushed.log.append_as_leader(&mut batch, LeaderEpoch(0), origin, 0).unwrap();
    };
    append(transactional.build().unwrap().to_vec(), AppendOrigin::Client);
    flushed.log.flush(Offset(1)).unwrap();
    flushed.append(0);
    assert!(!flushed.round().sync_indexes);
    let marker = EndTransactionMarker { committed: false, coordinator_epoch: 0 };
    append(marker.to_batch(7, 0, 0).unwrap().to_vec(), AppendOrigin::Coordinator);
    let round = flushed.round();
    assert!(round.sync_indexes && flushed.log.finish_round(&round).unwrap());
    flushed.append(0);
    assert!(!flushed.round().sync_indexes, "no index has grown since");
}

#[test]
fn an_index_that_cannot_be_written_takes_the_directory_offline() {
    let flushed = Flushed::new();
    flushed.log.set_config(Arc::new(LogConfig { index_interval_bytes: 0, ..LogConfig::default() }));
    (0..2).for_each(|_| flushed.append(0));
    let index = SegmentFile::TimeIndex.path(&flushed.log.dir(), Offset(0));
    std::os::unix::fs::symlink(&index, &index).unwrap();
    assert!(matches!(flushed.log.flush(Offset(2)), Err(StorageError::Io { .. })));
    assert!(flushed.log.context().is_offline());
}
