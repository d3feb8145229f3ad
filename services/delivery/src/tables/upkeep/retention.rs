//! Removes the rows that are older than `--keep-rows`. Their files are deleted when the earlier snapshots expire.

use std::collections::HashMap;
use std::time::Duration;

use weir_admin::brokers::ask;
use weir_client::Client;
use weir_private::backups::{BackupAnswer, BackupRequest};
use weir_protocol::clock::now_ms;
use weir_table::iceberg::aging::{FileFate, Times};
use weir_table::iceberg::inventory::LiveFile;
use weir_table::parquet::{Projection, RowSet};
use weir_table::types::names;

use super::removal::{self, Failure, Obstacle, Removal};
use crate::halt::Halt;
use crate::job::{Definition, Job};
use crate::tables::table::Table;

const DAY_MS: i64 = 86_400_000;
/// Rows may outlive the retention by a quarter of it, and by this at most. A day's files are then dropped, not rewritten.
const MAX_SLACK_MS: i64 = DAY_MS;

/// The manifests that have nothing to remove yet, by their URL. They never change, so each is read again only when it is due.
#[derive(Default)]
pub(super) struct Retention(HashMap<String, Rest>);

struct Rest {
    /// The cutoff after which the manifest is due, in microseconds.
    until: i64,
    /// The URL of a file with overdue rows that cannot be removed.
    blocked: Option<(String, Obstacle)>,
}

impl Retention {
    /// Makes at most one commit, and returns whether more may be left to do.
    pub(super) async fn once(&mut self, table: &Table, keep: Duration) -> Result<bool, Halt> {
        let store = &table.store;
        let now_ms = now_ms();
        let keep_ms = keep.as_millis() as i64;
        let cutoff = (now_ms - keep_ms) * 1000;
        let slack = (keep_ms / 4).min(MAX_SLACK_MS) * 1000;

        let _turn = table.rewriting.lock().await;
        let base = table.head().await?.metadata;
        let Some(column) = base.schema().id_of(names::TIMESTAMP) else { return Ok(false) };
        let manifests = store.manifests(base.current_snapshot()).await?;
        self.0 = manifests.iter().filter_map(|manifest| self.0.remove_entry(&manifest.url)).collect();
        for manifest in &manifests {
            if manifest.holds_deletes || self.0.get(&manifest.url).is_some_and(|rest| rest.until >= cutoff) {
                continue;
            }
            let inventory = removal::inventory(store, &manifests, manifest, store.entries(manifest).await?).await?;
            let verdict = |live: &LiveFile<'_>| Times::of(live.file, column).judge(cutoff, slack);
            let is_due = inventory.files().into_iter().any(|live| !matches!(verdict(&live), FileFate::KeepUntil(_)));
            if is_due && !may_remove(&table.job).await? {
                return Ok(false);
            }
            let mut removal = Removal::new(table, &base);
            let mut rest = Rest { until: i64::MAX, blocked: None };
            for live in inventory.files() {
                let (until, outcome) = match verdict(&live) {
                    FileFate::KeepUntil(until) => (until, Ok(())),
                    FileFate::Drop => (cutoff + slack, removal.drop_file(&live).map_err(Failure::from)),
                    FileFate::Rewrite if removal.is_full() => (cutoff, Ok(())),
                    FileFate::Rewrite => (cutoff + slack, rewrite(table, &mut removal, &live, column, cutoff).await),
                };
                rest.until = rest.until.min(until);
                match outcome {
                    Ok(()) => {}
                    Err(Failure::Obstacle(obstacle)) => rest.blocked = Some((live.file.url.clone(), obstacle)),
                    Err(Failure::Halt(halt)) => return Err(halt),
                }
            }
            if !removal.removed.is_empty() {
                return removal.commit(&inventory, &|_| true).await.map(|_| true);
            }
            self.0.insert(manifest.url.clone(), rest);
        }
        let Some((url, obstacle)) = self.0.values().find_map(|rest| rest.blocked.as_ref()) else { return Ok(false) };
        let next = "delete its old rows with another engine, or remove the option with `--unset keep-rows`";
        Err(Halt::wait(format_args!("the file {url:.300} {obstacle}"), next))
    }
}

async fn rewrite(
    table: &Table,
    removal: &mut Removal<'_>,
    live: &LiveFile<'_>,
    column: i32,
    cutoff: i64,
) -> Result<(), Failure> {
    removal.check_rewritable(live)?;
    let add = move |(next_row, old): &mut (u64, RowSet), group: &Projection| {
        group.visit_numbers(&mut |time| {
            if time.is_some_and(|time| time < cutoff) {
                old.insert(*next_row);
            }
            *next_row += 1;
        })
    };
    let file = live.file;
    let (_, mut old) = removal::read(table, &file.url, file.size.bytes, Some(column), Default::default(), add).await?;
    if old.is_empty() {
        return Ok(());
    }
    old.unite(&removal::deleted(table, live).await?);
    removal.remove_rows(live, old).await
}

/// The time before which rows are removed now, if any are.
pub(in crate::tables) async fn oldest_kept_ms(table: &Table) -> Result<Option<i64>, Halt> {
    let Some(keep) = table.settings().keep_rows else { return Ok(None) };
    let oldest_ms = now_ms() - keep.as_millis() as i64;
    Ok(may_remove(&table.job).await?.then_some(oldest_ms))
}

/// Whether rows may be removed now. After a step back in time, `--keep-rows` may be older than the table, so the cluster's
/// hold on deletions applies. A node that was frozen or cut off may not have heard of a later change yet.
async fn may_remove(job: &Job) -> Result<bool, Halt> {
    let Job { node, definition, .. } = job;
    node.state.catch_up().await?;
    if node.state.get(&Definition::key_of(&definition.name))?.as_ref() != Some(definition) {
        return Ok(false);
    }
    let question = BackupRequest::ResumeDeletions { dry_run: true };
    let client = Client::connect(node.host.own_client()).await?;
    let answer = ask(&client, node.host.node_id(), &question).await.map_err(|cause| {
        Halt::wait(format_args!("the node does not tell whether deletions are on hold: {cause}"), "see `weir health`")
    })?;
    Ok(answer == BackupAnswer::Hold(None))
}
