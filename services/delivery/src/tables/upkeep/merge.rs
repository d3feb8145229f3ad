//! Replaces small files by larger ones. The same commit joins their manifests and the other small ones.

use futures_util::future::try_join_all;
use weir_protocol::clock::now_ms;
use weir_table::iceberg::DataFile;
use weir_table::iceberg::manifest_list::Manifest;
use weir_table::iceberg::merging::Size;
use weir_table::iceberg::metadata::{Metadata, PartitionSpec};
use weir_table::iceberg::snapshot::{Change, MAX_MANIFEST_ENTRIES};
use weir_table::parquet::{Merge, ParquetError};

use super::survey::{Group, Survey};
use crate::halt::Halt;
use crate::tables::store::MAX_REQUESTS;
use crate::tables::table::{Outcome, Table};

/// The size of a merged file, if the node's budget allows it.
const MAX_TARGET_BYTES: usize = 256 << 20;
/// A merge holds its output, and at most as much input.
const MEMORY_PER_BYTE: usize = 2;
/// The number of small manifests that is worth a commit of its own.
const MIN_SMALL_MANIFESTS: usize = 20;
/// The most small manifests that one commit joins, beside those of its inputs.
const MAX_SMALL_MANIFESTS: usize = 100;

/// Makes at most one commit, and returns whether more may be left to do.
pub(super) async fn once(table: &Table, survey: &mut Survey) -> Result<bool, Halt> {
    let (job, store, base) = (&table.job, &table.store, table.head().await?.metadata);
    let target_bytes = MAX_TARGET_BYTES.min(job.node.memory.work_bytes() / MEMORY_PER_BYTE) as u64;
    let manifests = store.manifests(base.current_snapshot()).await?;
    let is_writable =
        |it: &&Manifest| !it.holds_deletes && base.spec_by_id(it.spec_id).is_some_and(PartitionSpec::is_writable);
    let mut writable: Vec<_> = manifests.iter().filter(is_writable).collect();
    survey.update(store, &writable, target_bytes).await?;

    let groups = survey.groups(&base, &manifests, target_bytes, now_ms());
    let small = writable.iter().filter(|it| it.live_files() < MAX_MANIFEST_ENTRIES / 2).take(MAX_SMALL_MANIFESTS);
    let mut change = Change { rewritten: small.map(|it| it.url.clone()).collect(), ..Change::default() };
    // Each spec keeps a small manifest in any case.
    if groups.is_empty() && change.rewritten.len() < MIN_SMALL_MANIFESTS + base.partition_specs.len() {
        return Ok(false);
    }
    for group in groups {
        change.added.push(join(table, &base, &group, survey).await?);
        for (file, manifest) in group.files {
            change.removed.insert(file.url);
            change.rewritten.insert(manifest.url.clone());
        }
    }
    job.step("table-merge-written");

    writable.retain(|manifest| change.rewritten.contains(&manifest.url));
    for some in writable.chunks(MAX_REQUESTS) {
        let entries = try_join_all(some.iter().map(|manifest| store.entries(manifest))).await?;
        change.entries.extend(entries.into_iter().flatten());
    }
    let outcome = table.commit(&base, change, &|_| true).await?;
    job.step("table-merged");
    Ok(outcome == Outcome::Landed)
}

/// Writes and stores the file that has the rows of `group`.
async fn join(table: &Table, base: &Metadata, group: &Group<'_>, survey: &mut Survey) -> Result<DataFile, Halt> {
    let (node, store) = (&table.job.node, &table.store);
    let total = group.files.iter().map(|(file, _)| file.size).fold(Size::default(), Size::plus);
    let _memory = node.memory.reserve(total.bytes as usize * MEMORY_PER_BYTE).await;
    let failed = |cause: ParquetError| Halt::wait(cause, "see the node's log");

    let mut merge = Merge::new(base.schema()).map_err(failed)?;
    for some in group.files.chunks(MAX_REQUESTS) {
        let contents = try_join_all(some.iter().map(|(file, _)| store.get(&file.url, file.size.bytes))).await?;
        for ((file, _), content) in some.iter().zip(contents) {
            merge = node.compute(move || merge.add(content).map(|()| merge)).await.map_err(|cause| {
                tracing::warn!(file = file.url, %cause, "a file of a table is left out of merges");
                survey.refuse(file.url.clone());
                failed(cause)
            })?;
        }
    }
    let written = node.compute(|| merge.finish()).await.map_err(failed)?;
    if written.rows != total.rows {
        return Err(Halt::wait(
            "files have other numbers of rows than their manifests say",
            "put them back from a copy",
        ));
    }
    let file = DataFile::new(store.new_data_url(base.last_sequence_number), group.spec_id, group.partition, &written);
    store.put(&file.url, written.bytes).await?;
    Ok(file)
}
