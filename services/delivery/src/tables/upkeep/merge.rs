//! Replaces small files by larger ones. The same commit joins their manifests and the other small ones.

use futures_util::future::try_join_all;
use weir_protocol::clock::now_ms;
use weir_table::iceberg::manifest_list::Manifest;
use weir_table::iceberg::snapshot::{Change, MAX_MANIFEST_ENTRIES};
use weir_table::parquet::RowSet;

use super::survey::Survey;
use crate::halt::Halt;
use crate::tables::rewrite::{Input, Rewrite, target_bytes};
use crate::tables::store::MAX_REQUESTS;
use crate::tables::table::{Outcome, Table};

/// The number of small manifests that is worth a commit of its own.
const MIN_SMALL_MANIFESTS: usize = 20;
/// The most small manifests that one commit joins, beside those of its inputs.
const MAX_SMALL_MANIFESTS: usize = 100;

/// Makes at most one commit, and returns whether more may be left to do.
pub(super) async fn once(table: &Table, survey: &mut Survey) -> Result<bool, Halt> {
    let _turn = table.rewriting.lock().await;
    let (job, store, base) = (&table.job, &table.store, table.head().await?.metadata);
    let target_bytes = target_bytes(table);
    let manifests = store.manifests(base.current_snapshot()).await?;
    let is_writable = |it: &&Manifest| !it.holds_deletes && base.is_writable(it.spec_id);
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
        let whole = group.files.iter().map(|(it, _)| Input { url: &it.url, size: it.size, removed: RowSet::default() });
        let rewrite = Rewrite { spec_id: group.spec_id, partition: group.partition, inputs: whole.collect() };
        change.added.extend(rewrite.run(table, &base, &mut |url| survey.refuse(url.to_owned())).await?);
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
