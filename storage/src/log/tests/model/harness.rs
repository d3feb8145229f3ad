//! The log beside its model, and the operations that change both.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use weir_protocol::compression::Codec;
use weir_protocol::ids::{LeaderEpoch, Offset, TopicId, TopicPartition};
use weir_protocol::records::{BatchBuilder, patch};

use super::NOW;
use super::crashes::{files, segment_files};
use super::expected::{Model, ModelBatch};
use super::operations::{Change, Op};
use crate::checkpoint::Durability;
use crate::config::LogConfig;
use crate::context::StorageContext;
use crate::encryption::Keyring;
use crate::file_cache::FileCache;
use crate::log::{AppendError, AppendOrigin, DeletedFiles, Depth, LoadError, Log, LogLoad, Shutdown};
use crate::segment::SegmentFile;
use crate::stop_checkpoint::StopEntry;

pub(super) struct Harness {
    pub(super) root: tempfile::TempDir,
    pub(super) context: Arc<StorageContext>,
    pub(super) config: Arc<LogConfig>,
    pub(super) log: Log,
    pub(super) model: Model,
    /// The files in the folder when it was last flushed.
    pub(super) durable: BTreeMap<PathBuf, Vec<u8>>,
    pub(super) stop_entry: Option<Arc<StopEntry>>,
}

impl Harness {
    pub(super) fn new(config: LogConfig) -> Self {
        let root = tempfile::tempdir().unwrap();
        let dir = root.path().join("t-0");
        fs::create_dir(&dir).unwrap();
        let context = StorageContext::new(root.path(), Arc::new(FileCache::new(16)));
        let config = Arc::new(config);
        let log = Log::create(dir, partition(), TopicId::from_u128(1), Arc::clone(&context), Arc::clone(&config), NOW);
        Self { root, context, config, log, model: Model::default(), durable: BTreeMap::new(), stop_entry: None }
    }

    pub(super) fn dir(&self) -> PathBuf {
        self.root.path().join("t-0")
    }

    /// Replaces the context, as a new process does.
    pub(super) fn renew_context(&mut self, keyring: Option<Arc<Keyring>>) {
        self.context = StorageContext::with_keyring(self.root.path(), Arc::new(FileCache::new(16)), keyring);
    }

    pub(super) fn reopen(&mut self, shutdown: Shutdown) {
        self.log.close_handles();
        self.log = self.open(shutdown).unwrap();
        self.log.set_high_watermark(self.log.log_end_offset());
    }

    pub(super) fn open(&self, shutdown: Shutdown) -> Result<Log, LoadError> {
        let how = LogLoad {
            dir: self.dir(),
            topic_partition: partition(),
            topic_id: TopicId::from_u128(1),
            context: Arc::clone(&self.context),
            config: Arc::clone(&self.config),
            recovery_point: Some(Offset(self.model.flushed)),
            log_start: Offset(self.model.log_start),
            shutdown,
            producer_id_expiration_ms: i64::MAX,
            now_ms: NOW,
        };
        Log::open_with(how, self.stop_entry.clone(), &|| DeletedFiles::Remove)
    }

    pub(super) fn mark_durable(&mut self) {
        self.model.flushed = self.model.log_end;
        self.log.set_checkpointed_recovery_point(Offset(self.model.flushed));
        self.durable = files(&self.dir());
    }

    pub(super) fn flush(&mut self) {
        let point = self.log.flush(Offset(i64::MAX)).unwrap();
        assert_eq!(point.0, self.model.log_end);
        assert_eq!(self.log.unflushed_bytes(), 0);
        self.mark_durable();
    }

    /// A client's next batch.
    pub(super) fn batch(&self, records: u8, value_bytes: usize, age_ms: u16, producer: Option<u8>) -> Vec<u8> {
        let mut builder = BatchBuilder::new(Codec::None);
        if let Some(id) = producer {
            builder = builder.producer(i64::from(id), 0, self.model.next_sequence(id));
        }
        for n in 0..i64::from(records) {
            let value = vec![(self.model.log_end + n) as u8; value_bytes];
            builder.append(NOW - i64::from(age_ms) + n * 7 % 3, None, Some(&value), &[]).unwrap();
        }
        builder.build().unwrap().to_vec()
    }

    pub(super) fn append(&mut self, records: u8, value_bytes: usize, age_ms: u16, producer: Option<u8>) {
        let mut bytes = self.batch(records, value_bytes, age_ms, producer);
        let epoch = LeaderEpoch(self.model.epoch);
        let info = self.log.append_as_leader(&mut bytes, epoch, AppendOrigin::Client, NOW).unwrap();
        assert!(!info.duplicate);
        assert_eq!(info.first_offset.0, self.model.log_end);
        assert_eq!(info.last_offset.0, self.model.log_end + i64::from(records) - 1);
        self.model.push(&bytes);
        self.log.set_high_watermark(Offset(i64::MAX));
    }

    /// A leader's next batch.
    pub(super) fn leaders_batch(&self, records: u8, gap: u8) -> Vec<u8> {
        let base = self.model.log_end + i64::from(gap);
        let mut builder = BatchBuilder::new(Codec::None).base_offset(base).partition_leader_epoch(self.model.epoch);
        for _ in 0..records {
            builder.append(NOW, Some(b"key"), None, &[]).unwrap();
        }
        builder.build().unwrap().to_vec()
    }

    pub(super) fn append_as_follower(&mut self, records: u8, gap: u8) {
        let epoch = self.model.epoch;
        let mut bytes = self.leaders_batch(records, gap);
        let whole = bytes.len();
        // A fetch may end within a batch.
        bytes.extend_from_within(..whole / 2);
        self.log.append_as_follower(&bytes, LeaderEpoch(epoch), NOW).unwrap();
        self.model.push(&bytes[..whole]);
        self.log.set_high_watermark(Offset(i64::MAX));
        let again = self.log.append_as_follower(&bytes, LeaderEpoch(epoch), NOW);
        assert!(matches!(again, Err(AppendError::OffsetsOutOfOrder { .. })));
    }

    /// The batch as the producer sent it.
    fn as_sent(batch: &ModelBatch) -> Vec<u8> {
        let mut bytes = batch.bytes.clone();
        patch::set_base_offset(&mut bytes, 0);
        patch::set_partition_leader_epoch(&mut bytes, -1);
        bytes
    }

    fn repeat(&mut self, producer: u8) {
        let Some(last) = self.model.last_of(producer).cloned() else { return };
        if last.header.base_offset < self.model.log_start || last.header.records_count == 0 {
            return;
        }
        let mut bytes = Self::as_sent(&last);
        let epoch = LeaderEpoch(self.model.epoch);
        let info = self.log.append_as_leader(&mut bytes, epoch, AppendOrigin::Client, NOW).unwrap();
        assert!(info.duplicate, "batch at {} was taken twice", last.header.base_offset);
        assert_eq!(info.first_offset.0, last.header.base_offset);
        assert_eq!(info.last_offset.0, last.header.last_offset());
    }

    fn skip_sequence(&mut self, producer: u8) {
        let Some(last) = self.model.last_of(producer) else { return };
        if last.header.base_offset < self.model.log_start {
            return;
        }
        let sequence = self.model.next_sequence(producer) + 1;
        let mut builder = BatchBuilder::new(Codec::None).producer(i64::from(producer), 0, sequence);
        builder.append(NOW, None, Some(b"v"), &[]).unwrap();
        let mut bytes = builder.build().unwrap().to_vec();
        let epoch = LeaderEpoch(self.model.epoch);
        let outcome = self.log.append_as_leader(&mut bytes, epoch, AppendOrigin::Client, NOW);
        assert!(matches!(outcome, Err(AppendError::Producer(_))), "{outcome:?}");
    }

    pub(super) fn truncate_to(&mut self, offset: i64) {
        let before = self.model.log_end;
        let end = self.log.truncate_to(Offset(offset), NOW).unwrap().0;
        if offset >= before {
            assert_eq!(end, before);
            return;
        }
        self.follow_truncation(offset, end);
    }

    /// The end of a truncated log: the end of its last batch or, if the last segment has no batch, that segment's base
    /// offset, which may lie after a gap.
    pub(super) fn end_after_cut(&self) -> i64 {
        let last = segment_files(&self.dir(), ".log").pop().unwrap();
        let (_, last_base) = SegmentFile::parse(last.file_name().unwrap().to_str().unwrap()).unwrap();
        let has_batches = self.model.batches.last().is_some_and(|batch| batch.header.base_offset >= last_base.0);
        if has_batches { self.model.log_end } else { last_base.0 }
    }

    pub(super) fn follow_truncation(&mut self, offset: i64, end: i64) {
        self.model.cut(offset);
        assert_eq!(end, self.end_after_cut());
        self.model.settle(end);
        // Flushes at once: a later power cut could bring truncated records back, which this test does not cover.
        self.flush();
        self.mark_durable();
    }

    pub(super) fn retain(&mut self, change: impl FnOnce(&mut LogConfig, i64)) {
        let mut config = (*self.config).clone();
        // Segments below the log start are deleted whatever the policy is.
        self.log.delete_expired_segments(NOW).unwrap();
        let bytes = self.log.size_bytes();
        change(&mut config, bytes as i64);
        self.log.set_config(Arc::new(config.clone()));
        let before = self.log.segments_count();
        // Late enough that the real times of the files are old.
        let deleted = self.log.delete_expired_segments(10 * NOW).unwrap();
        self.log.set_config(Arc::clone(&self.config));
        assert!(self.log.segments_count() >= before - deleted);
        if config.retention_bytes >= 0 {
            assert!(self.log.size_bytes() >= bytes.min(config.retention_bytes as u64), "too much was deleted");
        }
        self.model.log_start = self.model.log_start.max(self.log.first_segment_base_offset().0);
        for gone in self.context.take_all_deletions() {
            // A restart may have removed the files already.
            gone.files.iter().for_each(|file| drop(fs::remove_file(file)));
        }
    }

    pub(super) fn start_over(&mut self) {
        let offset = self.model.log_end + 10;
        self.log.truncate_fully_and_start_at(Offset(offset), NOW).unwrap();
        let epoch = self.model.epoch;
        self.model = Model { log_start: offset, log_end: offset, flushed: offset, epoch, ..Model::default() };
        self.mark_durable();
    }

    pub(super) fn change(&mut self, change: Change) {
        match change {
            Change::Append { batches } => (0..batches).for_each(|n| self.append(1, 10, n % 50, Some(2))),
            Change::Follow => self.append_as_follower(2, 0),
            Change::Roll => drop(self.log.roll(NOW).unwrap()),
            Change::Flush => self.flush(),
            Change::Retain => self.retain(|config, _| config.retention_bytes = 0),
            Change::TruncateTo { permille } => self.truncate_to(self.model.offset_at(permille)),
            Change::StartOver => self.start_over(),
            Change::Reopen => self.reopen(Shutdown::SameBoot),
            Change::Clean(cleaning) => self.clean(cleaning),
        }
    }

    pub(super) fn apply(&mut self, op: &Op) {
        match *op {
            Op::Append { records, value_bytes, age_ms, producer, epoch_bump } => {
                self.model.epoch += i32::from(epoch_bump);
                self.append(records, usize::from(value_bytes), age_ms, producer);
            }
            Op::AppendMany { batches } => (0..batches).for_each(|n| self.append(1, 10, n % 50, Some(2))),
            Op::AppendAsFollower { records, gap } => self.append_as_follower(records, gap),
            Op::Repeat { producer } => self.repeat(producer),
            Op::SkipSequence { producer } => self.skip_sequence(producer),
            Op::Roll => drop(self.log.roll(NOW).unwrap()),
            Op::TruncateTo { permille } => self.truncate_to(self.model.offset_at(permille)),
            Op::StartOver => self.start_over(),
            Op::DeleteRecords { permille } => {
                let offset = self.model.offset_at(permille);
                assert_eq!(self.log.advance_log_start_offset(Offset(offset)).unwrap().0, offset);
                self.model.log_start = offset;
                let beyond = self.log.advance_log_start_offset(Offset(self.model.log_end + 1));
                assert!(beyond.is_err());
            }
            Op::RetentionBySize { permille } => {
                self.retain(|config, log_bytes| config.retention_bytes = log_bytes * i64::from(permille) / 1000);
            }
            Op::RetentionByTime => self.retain(|config, _| config.retention_ms = 10),
            Op::Flush => self.flush(),
            Op::Restart => {
                self.log.close().unwrap();
                self.stop_entry = None;
                self.mark_durable();
                self.reopen(Shutdown::Clean);
            }
            Op::LeanRestart { loses_entry } => self.restart_lean(loses_entry),
            Op::Kill { torn_bytes, lost_index } => self.kill(torn_bytes, lost_index),
            Op::PowerCut { seed } => self.power_cut(seed),
            Op::PowerCutAfterAcknowledgement { seed } => self.power_cut_after_acknowledgement(seed),
            Op::Clean(cleaning) => self.clean(cleaning),
            Op::CrashWhileCleaning { cleaning, permille, undone } => {
                self.crash_while_cleaning(cleaning, permille, undone);
            }
            Op::EncryptInTrouble(trouble) => self.encrypt_in_trouble(trouble),
            Op::CrashWhileEncrypting { permille, undone } => self.crash_while_encrypting(permille, undone),
            Op::Troubled { trouble, cold, change } => {
                if cold {
                    self.log.close_handles();
                }
                self.change_in_trouble(trouble, change);
            }
            Op::ChangedWhileFlushed { change } => {
                let round = self.log.begin_round(Offset(i64::MAX), Depth::Complete, Durability::OwnFsync).unwrap();
                self.change(change);
                self.log.close_handles();
                if let Some(round) = round.filter(|_| !matches!(change, Change::Reopen)) {
                    self.log.sync(&round).unwrap();
                    self.log.finish_round(&round).unwrap();
                }
            }
        }
    }
}

fn partition() -> TopicPartition {
    TopicPartition::new("t", 0)
}
