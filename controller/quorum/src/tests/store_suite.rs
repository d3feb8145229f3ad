//! Runs openraft's own test suite for stores on this store. It is not in `tests/`, because the suite needs node ids
//! made from numbers, which only this crate's tests can make.

use std::sync::Arc;

use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};
use parking_lot::Mutex;
use tempfile::TempDir;
use weir_controller::decide::SupportedFeatures;

use crate::disk::metadata_log::MetadataLog;
use crate::disk::quorum_state::QuorumStateFile;
use crate::raft::log_store::LogStore;
use crate::raft::state_machine::StateMachine;
use crate::raft::types::RaftTypes;

struct OnDisk;

impl StoreBuilder<RaftTypes, LogStore, StateMachine, TempDir> for OnDisk {
    async fn build(&self) -> Result<(TempDir, LogStore, StateMachine), StorageError<RaftTypes>> {
        let directory = tempfile::tempdir().unwrap();
        let machine = StateMachine::open(directory.path(), None, SupportedFeatures::new()).unwrap();
        let log = MetadataLog::open(directory.path(), None, machine.snapshot_id(), &SupportedFeatures::new()).unwrap();
        let log = Arc::new(log);
        let vote = Arc::new(Mutex::new(QuorumStateFile::open(directory.path()).unwrap()));
        Ok((directory, LogStore::new(log, vote).unwrap(), machine))
    }
}

#[test]
fn the_store_is_what_openraft_asks_of_one() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    runtime.block_on(Suite::test_all(OnDisk)).unwrap();
}
