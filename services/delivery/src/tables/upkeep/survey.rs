//! The small files of the current snapshot. Manifests never change, so each is read once.

use std::collections::{BTreeMap, HashMap, HashSet};

use futures_util::future::try_join_all;
use weir_table::iceberg::Partition;
use weir_table::iceberg::manifest_list::Manifest;
use weir_table::iceberg::merging::{self, Size};
use weir_table::iceberg::metadata::{Metadata, PartitionSpec};
use weir_table::iceberg::snapshot::last_delete;

use crate::halt::Halt;
use crate::tables::store::{MAX_REQUESTS, Store};

/// The time without a new file after which a partition has settled, unless it is the present period.
const SETTLING_MS: i64 = 5 * 60_000;
/// Older manifests are read once merges have made room. New ones come first, since old files may never be merged.
const MAX_KNOWN_FILES: usize = 50_000;
/// The most merged files in a commit.
const MAX_GROUPS: usize = 16;

#[derive(Default)]
pub(super) struct Survey {
    /// Our small live files, by the URL of their manifest.
    known: HashMap<String, Vec<Small>>,
    /// The URLs of files that a merge has refused.
    refused: HashSet<String>,
}

#[derive(Clone)]
pub(super) struct Small {
    pub(super) url: String,
    pub(super) size: Size,
    partition: Partition,
    sequence: i64,
}

/// The inputs of one merged file.
pub(super) struct Group<'a> {
    pub(super) spec_id: i32,
    pub(super) partition: Partition,
    /// Oldest first, each with its manifest.
    pub(super) files: Vec<(Small, &'a Manifest)>,
}

impl Survey {
    /// Forgets all manifests but these, and reads the new ones. Their list has the newest first.
    pub(super) async fn update(
        &mut self,
        store: &Store,
        manifests: &[&Manifest],
        target_bytes: u64,
    ) -> Result<(), Halt> {
        self.known = manifests.iter().filter_map(|manifest| self.known.remove_entry(&manifest.url)).collect();
        let mut count = 0;
        for some in manifests.chunks(MAX_REQUESTS) {
            if count >= MAX_KNOWN_FILES {
                some.iter().for_each(|manifest| drop(self.known.remove(&manifest.url)));
                continue;
            }
            let new: Vec<_> = some.iter().filter(|manifest| !self.known.contains_key(&manifest.url)).collect();
            let files = try_join_all(new.iter().map(|manifest| small_files(store, manifest, target_bytes))).await?;
            self.known.extend(new.iter().map(|manifest| manifest.url.clone()).zip(files));
            count += some.iter().map(|manifest| self.known[&manifest.url].len()).sum::<usize>();
        }
        Ok(())
    }

    /// Leaves a file out of later merges.
    pub(super) fn refuse(&mut self, url: String) {
        self.refused.insert(url);
    }

    /// The next merges, newest partition first. `manifests` are all those of the current snapshot.
    pub(super) fn groups<'a>(
        &self,
        table: &Metadata,
        manifests: &'a [Manifest],
        target_bytes: u64,
        now_ms: i64,
    ) -> Vec<Group<'a>> {
        let (mut partitions, last_delete) = (BTreeMap::<_, Vec<_>>::new(), last_delete(manifests));
        for manifest in manifests {
            let files = self.known.get(&manifest.url).into_iter().flatten();
            for file in files.filter(|file| file.sequence > last_delete && !self.refused.contains(&file.url)) {
                partitions.entry((manifest.spec_id, &file.partition)).or_default().push((file, manifest));
            }
        }
        let recent = table.snapshots.iter().filter(|snapshot| snapshot.timestamp_ms > now_ms - SETTLING_MS);
        let first_recent = recent.map(|snapshot| snapshot.sequence_number).min().unwrap_or(i64::MAX);

        let groups = partitions.into_iter().rev().map(|((spec_id, partition), mut files)| {
            files.sort_by_key(|(file, _)| file.sequence);
            let may_settle = match table.spec_by_id(spec_id).and_then(PartitionSpec::period) {
                Some(period) => partition.period() < Some(period.of(now_ms * 1000)),
                None => *partition != Partition::default(),
            };
            let has_settled = may_settle && files.iter().all(|(file, _)| file.sequence < first_recent);
            let sizes: Vec<_> = files.iter().map(|(file, _)| file.size).collect();
            let chosen = merging::choose(&sizes, target_bytes, has_settled).into_iter().map(|index| files[index]);
            Group {
                spec_id,
                partition: partition.clone(),
                files: chosen.map(|(file, manifest)| (file.clone(), manifest)).collect(),
            }
        });
        groups.filter(|group| !group.files.is_empty()).take(MAX_GROUPS).collect()
    }
}

async fn small_files(store: &Store, manifest: &Manifest, target_bytes: u64) -> Result<Vec<Small>, Halt> {
    let entries = store.entries(manifest).await?.into_iter();
    let small = entries.filter(|it| it.is_live() && it.file.size.is_small(target_bytes) && store.is_ours(&it.file.url));
    Ok(small
        .map(|it| Small { url: it.file.url, size: it.file.size, partition: it.file.partition, sequence: it.sequence })
        .collect())
}
