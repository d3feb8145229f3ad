mod append;
mod claims;
mod cleaned;
mod close;
mod copied;
pub(crate) mod disk;
mod encryption;
mod indexes;
pub(crate) mod model;
mod races;
mod read;
mod recall;
mod recovery;
mod replace;
mod replay;
mod retention;
mod roll;
mod scrub;
mod snapshots;
mod tiered;
mod torn;
mod transactions;

use std::fs;
use std::sync::Arc;

use weir_protocol::compression::Codec;
use weir_protocol::ids::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TopicId, TopicPartition};
use weir_protocol::records::batch::{BatchHeader, batches};
use weir_protocol::records::{BatchBuilder, EndTransactionMarker, RecordIter, TimestampType, batch};

use super::*;
use crate::access::Access;
use crate::config::{CleanupPolicy, CompressionType};
use crate::encryption::Keyring;
use crate::file_cache::FileCache;
use crate::producer_state::ProducerStateError;
use crate::time_index::TimestampOffset;

pub(crate) const NOW: i64 = 1_700_000_000_000;
const EPOCH: LeaderEpoch = LeaderEpoch(3);
const ENOSPC: i32 = 28;
const EIO: i32 = 5;

pub(crate) struct TestLog {
    root: tempfile::TempDir,
    context: Arc<StorageContext>,
    log: Log,
}

impl std::ops::Deref for TestLog {
    type Target = Log;

    fn deref(&self) -> &Log {
        &self.log
    }
}

/// Lets the batch that was just appended arrive at its own timestamp, or at [`NOW`], instead of by the real clock.
pub(crate) fn arrive_on_time(log: &Log, batch: &[u8]) {
    let told = batches(batch).map_while(Result::ok).map(|(header, _)| header.max_timestamp).max();
    let end = log.log_end_offset();
    log.set_arrival(end + -1..end, told.filter(|time| *time >= 0).unwrap_or(NOW));
}

pub(crate) fn keep_all() -> LogConfig {
    LogConfig { retention_ms: -1, ..LogConfig::default() }
}

pub(crate) fn new_log(config: LogConfig) -> TestLog {
    let root = tempfile::tempdir().unwrap();
    let dir = root.path().join("t-0");
    fs::create_dir(&dir).unwrap();
    let context = StorageContext::new(root.path(), Arc::new(FileCache::new(16)));
    let partition = TopicPartition::new("t", 0);
    let log = Log::create(dir, partition, TopicId::from_u128(1), Arc::clone(&context), Arc::new(config), NOW);
    TestLog { root, context, log }
}

impl TestLog {
    pub(crate) fn reopen(&mut self, shutdown: Shutdown) {
        self.try_reopen(shutdown).unwrap();
    }

    /// Opens the log again after its directory went offline.
    pub(crate) fn reopen_online(&mut self) {
        let (files, keyring) = (Arc::new(FileCache::new(16)), self.context.shared_keyring());
        self.context = StorageContext::with_keyring(self.root.path(), files, keyring);
        self.reopen(Shutdown::Unclean);
    }

    /// Opens the log again as a process with these keys does.
    pub(crate) fn restart_with(&mut self, keyring: Option<Keyring>) {
        let files = Arc::new(FileCache::new(16));
        self.context = StorageContext::with_keyring(self.root.path(), files, keyring.map(Arc::new));
        self.reopen(Shutdown::SameBoot);
    }

    fn try_reopen(&mut self, shutdown: Shutdown) -> Result<(), LoadError> {
        let how = LogLoad {
            dir: self.log.dir(),
            topic_partition: self.log.topic_partition().clone(),
            topic_id: self.log.topic_id(),
            context: Arc::clone(&self.context),
            config: self.log.config(),
            recovery_point: Some(self.log.recovery_point()),
            log_start: self.log.log_start_offset(),
            shutdown,
            producer_id_expiration_ms: i64::MAX,
            now_ms: NOW,
        };
        self.log.close_handles();
        self.log = Log::open(how)?;
        self.log.set_high_watermark(self.log.log_end_offset());
        Ok(())
    }

    fn try_append(&self, mut bytes: Vec<u8>) -> Result<AppendInfo, AppendError> {
        let info = self.log.append_as_leader(&mut bytes, EPOCH, AppendOrigin::Client, NOW)?;
        self.log.set_high_watermark(self.log.log_end_offset());
        if !info.duplicate {
            arrive_on_time(&self.log, &bytes);
        }
        Ok(info)
    }

    fn append(&self, bytes: Vec<u8>) -> AppendInfo {
        self.try_append(bytes).unwrap()
    }

    /// Ends a producer's transaction, as its coordinator does.
    fn end_transaction(&self, producer: i64, committed: bool) -> AppendInfo {
        let marker = EndTransactionMarker { committed, coordinator_epoch: 0 };
        let mut bytes = marker.to_batch(producer, 0, NOW).unwrap().to_vec();
        self.log.append_as_leader(&mut bytes, EPOCH, AppendOrigin::Coordinator, NOW).unwrap()
    }

    fn file(&self, name: &str) -> Vec<u8> {
        fs::read(self.root.path().join("t-0").join(name)).unwrap()
    }

    fn names(&self) -> Vec<String> {
        let mut names: Vec<_> = fs::read_dir(self.root.path().join("t-0"))
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }

    fn read_headers(&self, from: i64, max_bytes: u32, upper: i64) -> Vec<BatchHeader> {
        let read = self.log.read(Offset(from), max_bytes, ReadUpperBound(Offset(upper)), true).unwrap();
        let bytes = read.slice.map(|slice| slice.to_bytes().unwrap()).unwrap_or_default();
        batches(&bytes).map_while(Result::ok).map(|(header, _)| header).collect()
    }
}

fn batch_of(records: usize, value_bytes: usize) -> Vec<u8> {
    stamped(records, value_bytes, NOW)
}

fn stamped(records: usize, value_bytes: usize, timestamp: i64) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Codec::None);
    for _ in 0..records {
        builder.append(timestamp, Some(b"k"), Some(&vec![1; value_bytes]), &[]).unwrap();
    }
    builder.build().unwrap().to_vec()
}

fn sequenced(producer: i64, epoch: i16, sequence: i32, records: usize, transactional: bool) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Codec::None).producer(producer, epoch, sequence).transactional(transactional);
    for _ in 0..records {
        builder.append(NOW, None, Some(b"v"), &[]).unwrap();
    }
    builder.build().unwrap().to_vec()
}

fn load_of(log: &TestLog, shutdown: Shutdown) -> LogLoad {
    LogLoad {
        dir: log.dir(),
        topic_partition: log.topic_partition().clone(),
        topic_id: log.topic_id(),
        context: Arc::clone(&log.context),
        config: log.config(),
        recovery_point: Some(log.recovery_point()),
        log_start: log.log_start_offset(),
        shutdown,
        producer_id_expiration_ms: i64::MAX,
        now_ms: NOW,
    }
}

/// A leader's batch of four records.
fn replicated(base_offset: i64, producer: Option<i64>, timestamp: i64) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Codec::None).base_offset(base_offset).partition_leader_epoch(EPOCH.0);
    if let Some(id) = producer {
        builder = builder.producer(id, 0, 0);
    }
    for _ in 0..4 {
        builder.append(timestamp, None, Some(b"v"), &[]).unwrap();
    }
    builder.build().unwrap().to_vec()
}

#[test]
fn a_new_log_has_no_files_until_the_first_append() {
    let log = new_log(keep_all());
    assert!(log.names().is_empty());
    log.append(batch_of(1, 1));
    assert_eq!(log.names(), ["00000000000000000000.log"]);
}

#[test]
fn closing_completes_the_indexes_and_a_clean_start_reads_them() {
    let mut log = new_log(keep_all());
    log.append(sequenced(7, 0, 0, 2, false));
    log.close().unwrap();
    assert!(matches!(log.try_append(batch_of(1, 1)), Err(AppendError::Closed)));
    assert_eq!(
        log.names(),
        [
            "00000000000000000000.index",
            "00000000000000000000.log",
            "00000000000000000000.timeindex",
            "00000000000000000002.snapshot",
            "leader-epoch-checkpoint",
        ]
    );
    assert_eq!(log.file("leader-epoch-checkpoint"), b"0\n1\n3 0\n");
    log.reopen(Shutdown::Clean);
    assert_eq!((log.log_end_offset(), log.recovery_point()), (Offset(2), Offset(2)));
    assert!(log.append(sequenced(7, 0, 0, 2, false)).duplicate);
    assert_eq!(log.append(sequenced(7, 0, 2, 1, false)).first_offset, Offset(2));
}

/// Appends one record of producer 7's transaction; returns the producer's error.
fn admit(log: &Log, epoch: i16, sequence: i32, admission: &Admission) -> Option<ProducerStateError> {
    match log.append_admitted(&mut sequenced(7, epoch, sequence, 1, true), EPOCH, AppendOrigin::Client, admission, NOW)
    {
        Ok(_) => None,
        Err(AppendError::Producer(error)) => Some(error),
        Err(error) => panic!("{error}"),
    }
}

#[test]
fn a_batch_whose_transaction_has_ended_since_it_was_admitted_opens_no_other() {
    let log = new_log(keep_all());
    let admission = || log.admission(ProducerId(7), ProducerEpoch(0), false).unwrap();
    let ended = |error| matches!(error, Some(ProducerStateError::TransactionEnded { .. }));
    let overtaken = admission();
    log.end_transaction(7, false);
    assert!(ended(admit(&log, 0, 0, &overtaken)));
    let verified = admission();
    log.end_transaction(8, false);
    assert_eq!(admit(&log, 0, 0, &verified), None, "the marker was another producer's");
    let while_open = admission();
    assert!(matches!(while_open, Admission::WhileOpen));
    log.end_transaction(7, true);
    assert!(ended(admit(&log, 0, 1, &while_open)) && ended(admit(&log, 0, 1, &verified)));
    log.set_high_watermark(log.log_end_offset());
    assert_eq!(log.last_stable_offset(), log.log_end_offset());
}

#[test]
fn a_transaction_of_version_2_begins_at_0_and_is_not_ended_by_the_marker_before_it() {
    let log = new_log(keep_all());
    let mark = |epoch| {
        let mut marker =
            EndTransactionMarker { committed: true, coordinator_epoch: 0 }.to_batch(7, epoch, NOW).unwrap();
        log.append_admitted(&mut marker, EPOCH, AppendOrigin::Coordinator, &Admission::RaisingMarker, NOW).is_ok()
    };
    let added = |epoch| log.admission(ProducerId(7), ProducerEpoch(epoch), true).unwrap();
    let (overtaken, next) = (added(0), added(1));
    assert!(matches!(admit(&log, 0, 5, &overtaken), Some(ProducerStateError::OutOfOrderSequence { .. })));
    assert_eq!(admit(&log, 0, 0, &overtaken), None);
    assert!(mark(1) && mark(1), "a repeated marker is accepted while no transaction is open");
    assert!(matches!(admit(&log, 0, 1, &overtaken), Some(ProducerStateError::InvalidProducerEpoch { .. })));
    assert_eq!(admit(&log, 1, 0, &next), None);
    assert!(!mark(1) && mark(2));
}

#[test]
fn a_transaction_that_begins_in_version_2_may_be_ended_in_version_1() {
    let log = new_log(keep_all());
    let added = log.admission(ProducerId(7), ProducerEpoch(0), true).unwrap();
    log.end_transaction(7, false);
    assert!(matches!(admit(&log, 0, 0, &added), Some(ProducerStateError::OvertakenByMarker { .. })));
}

#[test]
fn a_reader_that_is_far_behind_gets_the_aborted_transactions_of_its_batches_in_order_and_not_all() {
    let log = new_log(keep_all());
    let rounds = super::transactions::ABORTS_PER_READ as i32 + 10;
    for sequence in 0..rounds {
        // The inner transaction's marker comes first.
        log.append(sequenced(7, 0, sequence, 1, true));
        log.append(sequenced(8, 0, sequence, 1, true));
        log.end_transaction(8, false);
        log.end_transaction(7, false);
    }
    log.set_high_watermark(log.log_end_offset());
    let (mut from, mut reads) = (0, 0);
    while from < log.log_end_offset().0 {
        let (read, aborted) = log
            .read_with_aborted(Offset(from), u32::MAX, ReadUpperBound(log.log_end_offset()), true, Access::MayWait)
            .unwrap();
        let bytes = read.slice.unwrap().to_bytes().unwrap();
        let headers: Vec<_> = batches(&bytes).map(|found| found.unwrap().0).collect();
        let listed: Vec<_> = aborted.iter().map(|it| it.first_offset.0).collect();
        assert!(listed.is_sorted() && listed.len() <= super::transactions::ABORTS_PER_READ + 1);
        assert!(headers.iter().all(|header| header.is_control() || listed.contains(&header.base_offset)));
        (from, reads) = (headers.last().unwrap().next_offset(), reads + 1);
    }
    assert!(reads >= 3);
}

#[test]
fn an_open_transaction_holds_the_last_stable_offset_and_an_abort_is_remembered() {
    let mut log = new_log(keep_all());
    log.append(batch_of(2, 1));
    log.append(sequenced(7, 0, 0, 3, true));
    log.append(batch_of(1, 1));
    assert_eq!((log.high_watermark(), log.last_stable_offset()), (Offset(6), Offset(2)));
    let marker = log.end_transaction(7, false);
    assert_eq!(marker.first_offset, Offset(6));
    assert_eq!(log.last_stable_offset(), Offset(2), "the marker is not replicated");
    log.set_high_watermark(Offset(7));
    assert_eq!(log.last_stable_offset(), Offset(7));
    let aborted = [AbortedTxn { producer_id: ProducerId(7), first_offset: Offset(2) }];
    assert_eq!(log.aborted_transactions(Offset(0), Offset(7)).unwrap(), aborted);
    assert_eq!(log.aborted_transactions(Offset(0), Offset(2)).unwrap(), []);
    log.append(sequenced(7, 0, 3, 1, true));
    log.end_transaction(7, true);
    log.set_high_watermark(Offset(i64::MAX));
    log.roll(NOW).unwrap();
    for shutdown in [Shutdown::SameBoot, Shutdown::Unclean] {
        log.reopen(shutdown);
        assert_eq!(log.aborted_transactions(Offset(0), Offset(9)).unwrap(), aborted, "{shutdown:?}");
        assert_eq!(log.last_stable_offset(), log.high_watermark());
    }
    let producer = log.active_producers().unwrap()[0];
    assert_eq!((producer.producer_id, producer.coordinator_epoch), (ProducerId(7), 0));
}

#[test]
fn an_open_transaction_survives_a_restart() {
    let mut log = new_log(keep_all());
    log.append(batch_of(2, 1));
    log.append(sequenced(7, 0, 0, 3, true));
    log.reopen(Shutdown::SameBoot);
    assert_eq!(log.last_stable_offset(), Offset(2));
    log.close().unwrap();
    log.reopen(Shutdown::Clean);
    assert_eq!(log.last_stable_offset(), Offset(2));
}

#[test]
fn a_full_disk_takes_the_append_back_and_nothing_offline() {
    let mut log = new_log(keep_all());
    log.append(batch_of(1, 1));
    let size = log.size_bytes();
    log.context.faults.fail_next_write(40, ENOSPC);
    assert!(matches!(log.try_append(batch_of(1, 100)), Err(AppendError::DiskFull { .. })));
    assert_eq!(log.file("00000000000000000000.log").len() as u64, size);
    assert!(!log.context.is_offline());
    assert_eq!(log.append(batch_of(1, 1)).first_offset, Offset(1));
    log.reopen(Shutdown::SameBoot);
    assert_eq!(log.log_end_offset(), Offset(2));
}

#[test]
fn at_the_reserve_mark_clients_are_refused_and_coordinators_are_not() {
    let log = new_log(keep_all());
    log.context.set_full(true);
    assert!(matches!(log.try_append(batch_of(1, 1)), Err(AppendError::DiskFull { .. })));
    let mut bytes = batch_of(1, 1);
    log.append_as_leader(&mut bytes, EPOCH, AppendOrigin::Coordinator, NOW).unwrap();
    log.context.set_full(false);
    log.append(batch_of(1, 1));
}

#[test]
fn past_half_of_the_reserve_only_internal_topics_take_what_leaders_send() {
    for (internal, takes) in [(false, false), (true, true)] {
        let log = new_log(LogConfig { internal, ..keep_all() });
        let follow = |offset| {
            let mut sent = BatchBuilder::new(Codec::None).base_offset(offset).partition_leader_epoch(EPOCH.0);
            sent.append(NOW, None, Some(b"v"), &[]).unwrap();
            log.append_as_follower(&sent.build().unwrap(), EPOCH, NOW)
        };
        log.context.set_full(true);
        assert!(log.has_room_for_replication() && follow(0).is_ok(), "the first half is for what leaders accepted");
        log.context.set_refuses_replicas(true);
        let refused = follow(1);
        assert_eq!((log.has_room_for_replication(), refused.is_ok()), (takes, takes));
        assert!(takes || matches!(refused, Err(AppendError::DiskFull { .. })), "{refused:?}");
    }
}

#[test]
fn a_failed_write_takes_the_directory_offline_and_reads_go_on() {
    let log = new_log(keep_all());
    log.append(batch_of(1, 1));
    log.context.faults.fail_next_write(10, EIO);
    assert!(matches!(log.try_append(batch_of(1, 1)), Err(AppendError::Io(_))));
    assert!(matches!(log.try_append(batch_of(1, 1)), Err(AppendError::DirOffline { .. })));
    assert!(matches!(log.flush(Offset(1)), Err(StorageError::DirOffline { .. })));
    assert_eq!(log.read_headers(0, 1 << 20, 1).len(), 1);
}

#[test]
fn flush_moves_the_recovery_point_and_flush_messages_asks_for_it() {
    let log = new_log(LogConfig { flush_messages: 3, ..keep_all() });
    assert!(!log.append(batch_of(2, 1)).needs_fsync);
    assert!(log.append(batch_of(1, 1)).needs_fsync);
    assert_eq!(log.unflushed_bytes(), log.size_bytes());
    assert_eq!(log.flush(Offset(1)).unwrap(), Offset(3));
    assert_eq!((log.recovery_point(), log.unflushed_bytes()), (Offset(3), 0));
    assert!(!log.append(batch_of(2, 1)).needs_fsync);
    assert!(
        log.file("leader-epoch-checkpoint").ends_with(b"3 0\n"),
        "epochs are on disk before the recovery point moves"
    );
}

#[test]
fn an_epoch_without_records_is_not_among_the_newest() {
    let log = new_log(keep_all());
    log.append(batch_of(3, 10));
    log.assign_epoch_start(LeaderEpoch(EPOCH.0 + 1), log.log_end_offset());
    let newest = |most| {
        log.newest_epochs(most).unwrap().iter().map(|entry| (entry.epoch, entry.start_offset.0)).collect::<Vec<_>>()
    };
    assert_eq!((newest(1), newest(0)), (vec![(EPOCH, 0)], vec![]));
}

#[test]
fn a_corrupt_batch_below_the_recovery_point_is_reported_and_never_cut() {
    let mut log = new_log(keep_all());
    for _ in 0..3 {
        log.append(batch_of(1, 100));
    }
    log.flush(Offset(3)).unwrap();
    let path = log.dir().join("00000000000000000000.log");
    let mut bytes = fs::read(&path).unwrap();
    let second = bytes.len() / 3;
    bytes[second + 16] = 9;
    fs::write(&path, &bytes).unwrap();
    log.log.close_handles();
    let refused = log.read(Offset(1), 1 << 20, ReadUpperBound::LOG_END, true);
    // The batch is among the newest ones in memory, so its header is not read. A restarted log reads the header.
    assert!(refused.is_ok());
    assert!(matches!(log.try_reopen(Shutdown::Unclean), Err(LoadError::Segment(SegmentLoadError::Corrupt { .. }))));
    assert_eq!(fs::read(&path).unwrap(), bytes, "nothing was changed");
}

#[test]
fn indexes_that_are_missing_or_made_of_zeros_are_made_again() {
    let mut log = new_log(LogConfig { index_interval_bytes: 100, ..keep_all() });
    for _ in 0..50 {
        log.append(batch_of(1, 100));
    }
    log.roll(NOW).unwrap();
    for _ in 0..50 {
        log.append(batch_of(1, 100));
    }
    log.close().unwrap();
    let names = ["00000000000000000000.index", "00000000000000000000.timeindex", "00000000000000000050.index"];
    let before: Vec<_> = names.iter().map(|name| log.file(name)).collect();
    fs::remove_file(log.dir().join(names[0])).unwrap();
    fs::remove_file(log.dir().join(names[1])).unwrap();
    fs::write(log.dir().join(names[2]), [0; 4096]).unwrap();
    log.reopen(Shutdown::Clean);
    log.close().unwrap();
    for (name, before) in names.iter().zip(before) {
        assert_eq!(log.file(name), before, "{name}");
    }
}

#[test]
fn a_log_is_small_in_memory() {
    // The limit is 6 KiB for everything that the broker keeps of a partition in memory.
    assert!(size_of::<Log>() <= 1056, "{} bytes", size_of::<Log>());
}

#[test]
fn look_ups_by_time_decode_to_the_record() {
    let log = new_log(keep_all());
    let mut builder = BatchBuilder::new(Codec::Lz4);
    for age in [300, 100, 200] {
        builder.append(NOW - age, None, Some(b"v"), &[]).unwrap();
    }
    log.append(builder.build().unwrap().to_vec());
    log.roll(NOW).unwrap();
    log.append(stamped(1, 1, NOW - 150));
    let at = |time| log.offset_for_timestamp(time).unwrap().map(|found| found.offset.0);
    assert_eq!((at(0), at(NOW - 299), at(NOW - 100), at(NOW - 99)), (Some(0), Some(1), Some(1), None));
    let largest = log.max_timestamp_offset().unwrap().unwrap();
    assert_eq!((largest.offset, largest.timestamp, largest.leader_epoch), (Offset(1), NOW - 100, EPOCH));
}

#[test]
fn a_leader_epoch_without_records_goes_with_a_truncation_to_the_log_end() {
    let log = new_log(keep_all());
    let mut batch = BatchBuilder::new(Codec::None);
    batch.append(1, None, Some(b"value"), &[]).unwrap();
    log.append_as_leader(&mut batch.build().unwrap(), EPOCH, AppendOrigin::Client, NOW).unwrap();
    log.assign_epoch_start(LeaderEpoch(4), Offset(1));
    assert_eq!(log.latest_epoch(), Some(LeaderEpoch(4)));
    assert_eq!(log.truncate_to(Offset(1), NOW).unwrap(), Offset(1));
    assert_eq!(log.latest_epoch(), Some(EPOCH));
}

#[test]
fn a_leader_epoch_whose_records_were_deleted_is_not_back_after_a_truncation() {
    let log = new_log(keep_all());
    for epoch in [1, 2, 2] {
        log.append_as_leader(&mut batch_of(1, 1), LeaderEpoch(epoch), AppendOrigin::Client, NOW).unwrap();
    }
    log.set_high_watermark(Offset(3));
    log.advance_log_start_offset(Offset(1)).unwrap();
    log.truncate_to(Offset(2), NOW).unwrap();
    let epochs: Vec<_> = log.newest_epochs(9).unwrap().iter().map(|entry| (entry.epoch, entry.start_offset)).collect();
    assert_eq!(epochs, [(LeaderEpoch(2), Offset(1))]);
}

#[test]
fn after_a_clean_restart_a_flush_syncs_the_new_batches_alone() {
    use crate::faults::{Operation, count};
    let mut log = new_log(keep_all());
    log.append(batch_of(1, 1));
    log.close().unwrap();
    log.reopen(Shutdown::Clean);
    log.append(batch_of(1, 1));
    assert_eq!(count(Operation::Sync, || assert!(log.flush(Offset(2)).is_ok())), 1);
}

#[test]
fn the_first_flush_of_a_log_that_a_clean_stop_left_empty_syncs_the_folders() {
    use crate::faults::{Operation, count};
    let mut log = new_log(keep_all());
    log.close().unwrap();
    log.reopen(Shutdown::Clean);
    // The batch has no leader epoch, whose file would have the folders synced as well.
    log.append_as_follower(&batch_of(1, 1), EPOCH, NOW).unwrap();
    let syncs = count(Operation::Sync, || assert!(log.flush(Offset(1)).is_ok()));
    assert_eq!(syncs, 3, "the batch, the folder and the one above");
}

#[test]
fn a_request_does_not_wait_for_a_log_whose_disk_does_not_answer() {
    let TestLog { root: _root, context, log } = new_log(keep_all());
    let mut batch = batch_of(1, 10);
    log.append_as_leader(&mut batch, EPOCH, AppendOrigin::Client, NOW).unwrap();
    let log = Arc::new(log);
    // A write that does not return holds the lock.
    let _held = log.state.lock();
    context.set_stalled(true);
    let (tell, told) = std::sync::mpsc::channel();
    let asked = Arc::clone(&log);
    std::thread::spawn(move || {
        let largest = TimestampOffset { timestamp: NOW, offset: Offset(0) };
        asked.remember_largest_timestamp(&crate::segment::Segment::new(Offset(0)), largest);
        let answers = [
            asked.latest_epoch() == Some(EPOCH),
            asked.end_offset_for_epoch(EPOCH).is_err(),
            asked.epoch_for_offset(Offset(0)).is_err(),
            asked.newest_epochs(1).is_err(),
            asked.offset_for_timestamp(NOW).is_err(),
            asked.max_timestamp_offset().is_err(),
            asked.active_producers().is_err(),
            asked.remove_expired_producers(i64::MAX) == 0,
        ];
        tell.send(answers)
    });
    assert_eq!(told.recv_timeout(weir_wait::PATIENCE), Ok([true; 8]));
}

#[test]
fn settings_can_be_changed_while_a_write_does_not_return() {
    use crate::faults::{Operation, amid};
    let TestLog { root: _root, log, .. } = new_log(keep_all());
    let log = Arc::new(log);
    let written = Arc::clone(&log);
    let is_free = move || assert!(written.config.try_write().is_some());
    amid(Operation::Write, is_free, || {
        log.append_as_leader(&mut batch_of(1, 10), EPOCH, AppendOrigin::Client, NOW).unwrap();
        let mut next = BatchBuilder::new(Codec::None).base_offset(1).partition_leader_epoch(EPOCH.0);
        next.append(NOW, None, Some(b"value"), &[]).unwrap();
        log.append_as_follower(&next.build().unwrap(), EPOCH, NOW).unwrap();
    });
}
