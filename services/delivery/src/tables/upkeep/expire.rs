//! Removes old snapshots from the table's metadata. It deletes no file.

use std::collections::HashSet;

use futures_util::future::join_all;
use weir_protocol::clock::now_ms;
use weir_table::iceberg::history;
use weir_table::iceberg::metadata::{Metadata, Snapshot};
use weir_table::iceberg::snapshot::Change;
use weir_table::iceberg::update::Commit;

use crate::halt::Halt;
use crate::tables::attempts::Attempts;
use crate::tables::ledger::Ledger;
use crate::tables::store::{MAX_REQUESTS, Store};
use crate::tables::table::{Head, Table};

/// Returns the URLs of files that the expired snapshots have used. Others may still use them.
pub(super) async fn once(table: &Table) -> Result<HashSet<String>, Halt> {
    let keep_ms = table.settings().keep_snapshots.as_millis() as i64;
    chosen(table, &|metadata| history::expired(metadata, keep_ms, now_ms())).await
}

/// The same for the snapshots whose ids `choose` returns.
pub(super) async fn chosen(
    table: &Table,
    choose: &(dyn Fn(&Metadata) -> Vec<i64> + Sync),
) -> Result<HashSet<String>, Halt> {
    let mut attempts = Attempts::default();
    loop {
        let Head { metadata, ledger, .. } = table.head().await?;
        if ledger.is_rewound {
            // An expiry could remove the only snapshot that knows the right offsets.
            table.commit(&metadata, Change::default(), &|ledger| ledger.is_rewound).await?;
            return Ok(HashSet::new());
        }
        let expired = choose(&metadata);
        if expired.is_empty() || !metadata.may_be_cleaned() {
            return Ok(HashSet::new());
        }
        if attempts.make(&table.catalog, &Commit::of_expiry(&metadata, &expired)).await? {
            table.job.step("table-expired");
            return Ok(released(&table.store, &metadata, expired.into_iter().collect()).await);
        }
    }
}

async fn released(store: &Store, before: &Metadata, expired: HashSet<i64>) -> HashSet<String> {
    // The files that a snapshot has removed were last used by its parent.
    let is_affected =
        |it: &&Snapshot| it.parent_snapshot_id.iter().chain([&it.snapshot_id]).any(|id| expired.contains(id));
    let affected: Vec<_> = before.snapshots.iter().filter(is_affected).collect();
    let mut urls = HashSet::new();
    for some in affected.chunks(MAX_REQUESTS) {
        // A failure is passed over: another engine has deleted the files, or the sweep finds ours as orphans.
        urls.extend(
            join_all(some.iter().map(|snapshot| files_of(store, snapshot))).await.into_iter().flatten().flatten(),
        );
    }
    urls
}

/// The list, the manifests and the tombstone files of a snapshot, and the files that it has removed.
async fn files_of(store: &Store, snapshot: &Snapshot) -> Result<Vec<String>, Halt> {
    let mut urls = vec![snapshot.manifest_list.clone()];
    urls.extend(Ledger::files_in(&snapshot.summary));
    for manifest in store.manifests(Some(snapshot)).await? {
        if manifest.snapshot_id == snapshot.snapshot_id && manifest.has_removed_files() {
            urls.extend(store.entries(&manifest).await?.into_iter().filter(|it| !it.is_live()).map(|it| it.file.url));
        }
        urls.push(manifest.url);
    }
    Ok(urls)
}
