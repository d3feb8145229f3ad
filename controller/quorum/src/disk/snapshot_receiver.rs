//! Receives a snapshot in parts.
//!
//! Owns one unfinished file, `<end offset>-<epoch>-<transfer>.checkpoint.received`. Parts are taken in order. Each
//! answer tells the sender where to go on, so a transfer that was interrupted, or that another leader takes up,
//! continues. A complete file is read once (every CRC, the footer) before it is handed over; it gets its final name
//! when it is installed.
//!
//! Invariant: no transfer touches a file that was handed over. A sender that did not hear of the completion sends the
//! same snapshot again while it is being installed.
//!
//! The next start removes what a stopped process left. A transfer does not begin if the disk has no room for the
//! snapshot. If the room runs out after all, the file is removed, because the log needs the space.

use std::fs;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::Mutex;
use weir_storage::data_file::DataFile;
use weir_storage::encryption::Keyring;
use weir_storage::manager::usable_bytes;
use weir_storage::shortage::Shortage;

use super::snapshot_file::{SnapshotFile, SnapshotId};
use crate::peers::rpc::SnapshotChunk;
use crate::raft::types::{Snapshot, SnapshotMeta};

/// Size limit of a snapshot. A million partitions take a few hundred megabytes.
const MAX_SNAPSHOT_BYTES: u64 = 16 * 1024 * 1024 * 1024;

/// Delay before a sender is told that there is no room for its snapshot, because it sends the snapshot again at once.
const NO_ROOM_PACE: Duration = Duration::from_secs(1);

/// Outcome of a received part.
pub(crate) enum Received {
    /// The next part should start at this position.
    Wanted(u64),
    /// The file is complete.
    Whole(Snapshot),
}

struct Receiving {
    id: SnapshotId,
    size: u64,
    path: PathBuf,
    file: DataFile,
    received: u64,
}

/// Takes the parts of one snapshot at a time.
pub(crate) struct SnapshotReceiver {
    directory: PathBuf,
    keyring: Option<Arc<Keyring>>,
    receiving: Mutex<Option<Receiving>>,
    /// Number of transfers so far.
    transfers: AtomicU64,
}

impl SnapshotReceiver {
    pub(crate) fn new(directory: PathBuf, keyring: Option<Arc<Keyring>>) -> Self {
        Self { directory, keyring, receiving: Mutex::new(None), transfers: AtomicU64::new(0) }
    }

    /// Takes one part.
    pub(crate) async fn receive(&self, chunk: SnapshotChunk) -> io::Result<Received> {
        if chunk.size > MAX_SNAPSHOT_BYTES || chunk.position.saturating_add(chunk.bytes.len() as u64) > chunk.size {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "a part beyond the end of its snapshot"));
        }
        let mut slot = self.receiving.lock().await;
        if slot.as_ref().is_none_or(|receiving| (receiving.id, receiving.size) != (chunk.id, chunk.size)) {
            if let Some(superseded) = slot.take() {
                fs::remove_file(superseded.path)?;
            }
            *slot = match self.begin(&chunk) {
                Ok(receiving) => Some(receiving),
                Err(error) => return Err(self.refuse(&chunk, error).await),
            };
        }
        let Some(receiving) = slot.as_mut() else { return Ok(Received::Wanted(0)) };
        if chunk.position == receiving.received {
            if let Err(error) = receiving.file.write_all_at(&chunk.bytes, chunk.position) {
                let path = receiving.path.clone();
                *slot = None;
                fs::remove_file(path)?;
                return Err(self.refuse(&chunk, error).await);
            }
            receiving.received += chunk.bytes.len() as u64;
        }
        if receiving.received < receiving.size {
            return Ok(Received::Wanted(receiving.received));
        }
        // This transfer is over in any case: a damaged file has to be sent again from its start.
        let Some(whole) = slot.take() else { return Ok(Received::Wanted(0)) };
        let whole = SnapshotFile { id: whole.id, path: whole.path, keyring: self.keyring.clone() };
        let checked = tokio::task::spawn_blocking(move || check(whole)).await.map_err(io::Error::other)?;
        checked.map(Received::Whole)
    }

    /// Returns the error for a snapshot that cannot be taken. A full disk is logged, and reported after a delay.
    async fn refuse(&self, chunk: &SnapshotChunk, error: io::Error) -> io::Error {
        if Shortage::of(&error) != Some(Shortage::Room) {
            return error;
        }
        tokio::time::sleep(NO_ROOM_PACE).await;
        let (directory, id, size) = (self.directory.display(), chunk.id, chunk.size);
        tracing::error!(%directory, snapshot = %id, size_bytes = size, "the disk is full: there is no room for a metadata snapshot");
        io::Error::new(error.kind(), format!("there is no room in {directory} for snapshot {id} of {size} bytes"))
    }

    fn begin(&self, chunk: &SnapshotChunk) -> io::Result<Receiving> {
        if usable_bytes(&self.directory).is_ok_and(|free| free < chunk.size) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let transfer = self.transfers.fetch_add(1, Ordering::Relaxed);
        let keyring = self.keyring.as_deref();
        let path = self.directory.join(chunk.id.received_name(transfer, keyring.map(Keyring::new_salt)));
        let file = DataFile::create(&path, keyring)?;
        tracing::info!(snapshot = %chunk.id, size_bytes = chunk.size, "receiving a metadata snapshot");
        Ok(Receiving { id: chunk.id, size: chunk.size, path, file, received: 0 })
    }
}

fn check(snapshot: SnapshotFile) -> io::Result<Snapshot> {
    match snapshot.read(|_| Ok(())) {
        Ok(last_membership) => {
            let meta = SnapshotMeta { last_log_id: snapshot.id.last_log_id(), last_membership };
            Ok(Snapshot { meta, snapshot })
        }
        Err(error) => {
            fs::remove_file(&snapshot.path)?;
            Err(io::Error::new(io::ErrorKind::InvalidData, error.to_string()))
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use openraft::vote::RaftLeaderId;

    use super::*;
    use crate::disk::snapshot_file::SnapshotWriter;
    use crate::raft::types::{LeaderId, RaftNodeId, StoredMembership, Vote};

    fn snapshot() -> (tempfile::TempDir, SnapshotId, Bytes) {
        let directory = tempfile::tempdir().unwrap();
        let id = SnapshotId { end_offset: 42, epoch: 3 };
        let writer = SnapshotWriter::create(directory.path(), None, id, &StoredMembership::default()).unwrap();
        let file = writer.finish().unwrap();
        let bytes = fs::read(&file.path).unwrap().into();
        (tempfile::tempdir().unwrap(), id, bytes)
    }

    fn chunk(id: SnapshotId, file: &Bytes, from: usize, to: usize) -> SnapshotChunk {
        let vote = Vote { leader_id: LeaderId::new(1, RaftNodeId::from(1)), committed: true };
        SnapshotChunk { vote, id, size: file.len() as u64, position: from as u64, bytes: file.slice(from..to) }
    }

    async fn wanted(receiver: &SnapshotReceiver, chunk: SnapshotChunk) -> u64 {
        match receiver.receive(chunk).await.unwrap() {
            Received::Wanted(position) => position,
            Received::Whole(_) => panic!("not whole yet"),
        }
    }

    fn run(test: impl Future<Output = ()>) {
        tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(test);
    }

    #[test]
    fn parts_in_order_make_the_file_and_others_are_told_where_to_go_on() {
        let (directory, id, file) = snapshot();
        let receiver = SnapshotReceiver::new(directory.path().to_path_buf(), None);
        run(async {
            assert_eq!(wanted(&receiver, chunk(id, &file, 0, 10)).await, 10);
            assert_eq!(wanted(&receiver, chunk(id, &file, 0, 10)).await, 10, "repeated");
            assert_eq!(wanted(&receiver, chunk(id, &file, 30, 40)).await, 10, "ahead");
            match receiver.receive(chunk(id, &file, 10, file.len())).await.unwrap() {
                Received::Whole(snapshot) => assert_eq!(fs::read(snapshot.snapshot.path).unwrap(), file),
                Received::Wanted(position) => panic!("wanted from {position}"),
            }
        });
    }

    #[test]
    fn a_snapshot_that_is_sent_again_leaves_the_one_alone_that_is_being_installed() {
        let (directory, id, file) = snapshot();
        let receiver = SnapshotReceiver::new(directory.path().to_path_buf(), None);
        run(async {
            let whole = async |part| match receiver.receive(part).await.unwrap() {
                Received::Whole(snapshot) => snapshot.snapshot,
                Received::Wanted(position) => panic!("wanted from {position}"),
            };
            let first = whole(chunk(id, &file, 0, file.len())).await;
            // The sender did not hear that the file is complete.
            assert_eq!(wanted(&receiver, chunk(id, &file, 0, 10)).await, 10);
            let installed = first.install_into(directory.path()).unwrap();
            assert_eq!(fs::read(&installed.path).unwrap(), file);
            let second = whole(chunk(id, &file, 10, file.len())).await;
            second.discard_received();
        });
        let left = fs::read_dir(directory.path()).unwrap().map(|file| file.unwrap().file_name().into_string().unwrap());
        assert_eq!(left.collect::<Vec<_>>(), [id.to_string()]);
    }

    #[test]
    fn a_snapshot_arrives_in_the_clear_and_is_stored_encrypted() {
        let (directory, id, file) = snapshot();
        let receiver = SnapshotReceiver::new(directory.path().to_path_buf(), Some(Arc::new(Keyring::new([1; 32]))));
        run(async {
            assert_eq!(wanted(&receiver, chunk(id, &file, 0, 10)).await, 10);
            let Received::Whole(whole) = receiver.receive(chunk(id, &file, 10, file.len())).await.unwrap() else {
                panic!("it is whole");
            };
            let (installed, mut read) = (whole.snapshot.install_into(directory.path()).unwrap(), vec![0; file.len()]);
            installed.open().unwrap().read_exact_at(&mut read, 0).unwrap();
            assert!(read == file && fs::read(&installed.path).unwrap() != file);
        });
    }

    #[test]
    fn a_damaged_file_is_refused_and_removed() {
        let (directory, id, file) = snapshot();
        let receiver = SnapshotReceiver::new(directory.path().to_path_buf(), None);
        let mut damaged = file.to_vec();
        let middle = damaged.len() / 2;
        damaged[middle] ^= 1;
        run(async {
            let damaged = Bytes::from(damaged);
            assert!(receiver.receive(chunk(id, &damaged, 0, damaged.len())).await.is_err());
        });
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
    }

    #[test]
    fn an_absurd_size_or_position_writes_nothing() {
        let (directory, id, file) = snapshot();
        let receiver = SnapshotReceiver::new(directory.path().to_path_buf(), None);
        run(async {
            let part = chunk(id, &file, 0, 10);
            for (size, position) in [(u64::MAX, 0), (10, 1), (20, u64::MAX)] {
                let absurd = SnapshotChunk { vote: part.vote, id, size, position, bytes: part.bytes.clone() };
                assert!(receiver.receive(absurd).await.is_err(), "{size} {position}");
            }
        });
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
    }
}
