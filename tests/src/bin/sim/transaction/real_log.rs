//! A real log with the batches of a simulated replica, for its state of producers and its index of aborted transactions.
//!
//! It catches up with the replica when a leader needs it: it is truncated where the two differ, and gets the rest as a
//! follower would.

use std::sync::Arc;

use bytes::BytesMut;
use tempfile::TempDir;
use weir_protocol::ids::{LeaderEpoch, Offset, TopicPartition};
use weir_storage::context::StorageContext;
use weir_storage::file_cache::FileCache;
use weir_storage::log::Log;

use super::ledger::Ledger;
use crate::coordination::clock::WALL_MS;
use crate::model_log::Entry;
use crate::scratch;
use crate::topics::PARTITIONS;

const MAX_OPEN_FILES: usize = 16;

pub(super) struct RealLog {
    pub(super) log: Log,
    /// The entries of the replica whose batches it has.
    pub(super) entries: Vec<Entry>,
    _dir: TempDir,
}

impl RealLog {
    pub(super) fn new(partition: usize) -> Self {
        let (dir, partition) = (scratch::directory(), PARTITIONS[partition]);
        let name = TopicPartition { topic: partition.topic.name.into(), partition: partition.index };
        let context = StorageContext::new(dir.path(), Arc::new(FileCache::new(MAX_OPEN_FILES)));
        let log = Log::create(dir.path().to_owned(), name, partition.topic.id, context, Arc::default(), WALL_MS);
        Self { log, entries: Vec::new(), _dir: dir }
    }

    pub(super) fn catch_up(&mut self, replica: &[Entry], ledger: &Ledger) {
        // No two batches have the same value.
        if self.entries.last() == replica.last() {
            return;
        }
        let common = self.entries.iter().zip(replica).take_while(|(own, other)| own == other).count();
        self.log.truncate_to(Offset(common as i64), WALL_MS).expect("the disk works");
        let mut batches = BytesMut::new();
        replica[common..].iter().for_each(|entry| batches.extend_from_slice(&ledger.batch(entry.value).1));
        self.log.append_as_follower(&batches, LeaderEpoch(i32::MAX), WALL_MS).expect("a leader has accepted them");
        self.entries = replica.to_vec();
    }
}
