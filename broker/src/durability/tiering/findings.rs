//! Signs that records may be missing from the bucket, which `copies/backup/lost` examines: damage that a reader has met, and a
//! first pointer that the metadata may have lost. Also holds the segments that local retention must keep for a repair.

use std::ops::Range;

use ahash::AHashMap;
use bytes::Bytes;
use parking_lot::Mutex;
use weir_bucket::BucketError;
use weir_bucket::layout::{Folder, Manifest};
use weir_controller::decide::Upload;
use weir_protocol::bucket::Extent;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::Offset;

use super::loader::Asker;
use super::recent_uploads::{NewParts, RecentUploads};
use super::{Lost, Tiering};
use crate::partition::{Partition, PartitionKey};

/// The most suspect ranges of one partition that wait for their examination. Further ones are found again.
const MAX_SUSPECTS: usize = 64;

#[derive(Default)]
pub struct Findings {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The first offset on disk when the bucket was searched for the records before it, in vain.
    searched: AHashMap<PartitionKey, Offset>,
    /// The offsets at which a reader has met damage.
    suspects: Lost,
    /// The lost offsets, whose segments stay on disk.
    kept: Lost,
    /// The last manifest that this broker has uploaded for each partition.
    manifests: AHashMap<PartitionKey, (Extent, Manifest)>,
    uploads: AHashMap<PartitionKey, RecentUploads>,
}

impl Findings {
    /// Has the leader read these offsets from the bucket soon.
    pub fn suspect(&self, key: PartitionKey, offsets: Range<Offset>) {
        let mut state = self.state.lock();
        let suspects = state.suspects.entry(key).or_default();
        if suspects.len() < MAX_SUSPECTS && !suspects.contains(&offsets) {
            suspects.push(offsets);
        }
    }

    pub fn take_suspects(&self) -> Lost {
        std::mem::take(&mut self.state.lock().suspects)
    }

    /// Keeps the segments with these offsets from local retention, in the place of those of the last call.
    pub fn keep(&self, key: PartitionKey, offsets: Vec<Range<Offset>>) {
        let mut state = self.state.lock();
        if offsets.is_empty() {
            state.kept.remove(&key);
        } else {
            state.kept.insert(key, offsets);
        }
    }

    /// The start of the first kept range that is still on disk.
    pub(super) fn first_kept(&self, key: PartitionKey, local_start: Offset) -> Option<Offset> {
        self.state.lock().kept.get(&key)?.iter().find(|it| it.end > local_start).map(|it| it.start)
    }

    /// Whether the bucket was found to have no record before `local_start`.
    pub(super) fn was_searched(&self, key: PartitionKey, local_start: Offset) -> bool {
        self.state.lock().searched.get(&key) == Some(&local_start)
    }

    pub(super) fn note_uploaded(&self, key: PartitionKey, at: Extent, manifest: Manifest) {
        self.state.lock().manifests.insert(key, (at, manifest));
    }

    /// Notes the parts of an upload that is about to be committed.
    pub(super) fn note_new_parts(&self, key: PartitionKey, upload: &Upload, parts: NewParts) {
        self.state.lock().uploads.entry(key).or_default().note(upload.previous, upload.manifest, parts);
    }

    /// The parts that were added between two manifests, if this broker's last uploads are the only difference.
    pub fn take_new_parts(&self, key: PartitionKey, older: Option<Extent>, newer: Option<Extent>) -> Option<NewParts> {
        self.state.lock().uploads.get_mut(&key)?.take(older, newer?)
    }

    /// Forgets the partitions that have left this broker, and the manifests of those that it no longer leads.
    pub(super) fn retain(&self, is_here: impl Fn(&PartitionKey) -> bool, is_led: impl Fn(&PartitionKey) -> bool) {
        let mut state = self.state.lock();
        state.searched.retain(|key, _| is_here(key));
        state.kept.retain(|key, _| is_here(key));
        state.manifests.retain(|key, _| is_led(key));
        state.uploads.retain(|key, _| is_led(key));
    }
}

impl Tiering {
    /// Whether the metadata may have lost the first pointer of a partition. The bucket must then be searched before an upload
    /// makes the first offset on disk the log start.
    pub fn may_have_lost_pointer(&self, partition: &Partition) -> bool {
        if !partition.is_tiered() || partition.has_had_pointer() {
            return false;
        }
        let Some(local_start) = partition.opened_log().map(|log| log.log_start_offset()) else { return false };
        let image = self.node.image();
        local_start > Offset(0)
            && image.has_backup_history()
            && image.deletion_hold(now_ms()).is_some_and(|hold| hold.cause.leaves_disks_ahead())
            && !self.findings.was_searched(partition.key(), local_start)
    }

    /// Notes that the bucket has none of the missing records before `local_start`.
    pub fn note_searched(&self, partition: &Partition, local_start: Offset) {
        self.findings.state.lock().searched.insert(partition.key(), local_start);
    }

    /// The manifest at `at`, if it is the last that this broker has uploaded for the partition.
    pub fn uploaded_manifest(&self, key: PartitionKey, at: Extent) -> Option<Manifest> {
        self.findings.state.lock().manifests.get(&key).filter(|(own, _)| *own == at).map(|(_, it)| it.clone())
    }

    /// Reads a range through the consumers' cache.
    pub async fn cached(&self, folder: Folder, at: Extent) -> Result<Bytes, BucketError> {
        self.loader.until_loaded(|| self.loader.bytes(folder, at, Asker::TASK)).await
    }

    /// Has the readers of a partition use its newest manifest.
    pub fn forget_manifest(&self, key: PartitionKey) {
        self.manifests_in_use.lock().forget(key);
    }

    /// Ends the readers' report of an object. The next reader that meets damage makes a new one.
    pub fn forget_damage(&self) {
        self.loader.store.clear_object();
    }
}
