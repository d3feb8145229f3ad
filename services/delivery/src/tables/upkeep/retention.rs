//! Removes the rows that are older than `--keep-rows`. Their files are deleted when the earlier snapshots expire.

use std::collections::HashMap;
use std::time::Duration;

use weir_protocol::clock::now_ms;
use weir_table::iceberg::aging::{Times, Verdict};
use weir_table::iceberg::inventory::LiveFile;
use weir_table::parquet::{Projection, RowSet};
use weir_table::types::names;

use super::removal::{self, Failure, Obstacle, Removal};
use crate::halt::Halt;
use crate::job::Definition;
use crate::tables::table::Table;

const DAY_MS: i64 = 86_400_000;
/// Rows may outlive the retention by a quarter of it, and by this at most. A day's files are then dropped, not rewritten.
const MAX_SLACK_MS: i64 = DAY_MS;
/// The time after a step back of the cluster in which no row is removed. The retention may have been raised since.
const HOLD_MS: i64 = DAY_MS;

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
        if is_held(&table.job.definition, table.job.node.host.copied_at_ms(), now_ms) {
            return Ok(false);
        }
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
            let mut removal = Removal::new(table, &base);
            let mut rest = Rest { until: i64::MAX, blocked: None };
            for live in inventory.files() {
                let (until, outcome) = match Times::of(live.file, column).judge(cutoff, slack) {
                    Verdict::KeepUntil(until) => (until, Ok(())),
                    Verdict::Drop => (cutoff + slack, removal.drop_file(&live).map_err(Failure::from)),
                    Verdict::Rewrite if removal.is_full() => (cutoff, Ok(())),
                    Verdict::Rewrite => (cutoff + slack, rewrite(table, &mut removal, &live, column, cutoff).await),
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
pub(in crate::tables) fn oldest_kept_ms(table: &Table) -> Option<i64> {
    let now_ms = now_ms();
    let keep = table.settings().keep_rows?;
    (!is_held(&table.job.definition, table.job.node.host.copied_at_ms(), now_ms))
        .then(|| now_ms - keep.as_millis() as i64)
}

/// Whether the delivery was resumed after a restore, or its cluster started from a copy of a disk, within [`HOLD_MS`].
fn is_held(definition: &Definition, copied_at_ms: Option<i64>, now_ms: i64) -> bool {
    let resumed_ms = Some(definition.round_ms).filter(|_| definition.restores > 0);
    resumed_ms.max(copied_at_ms).is_some_and(|since_ms| since_ms > definition.created_ms && now_ms < since_ms + HOLD_MS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_row_is_removed_for_a_day_after_a_step_back() {
        let held = |restores, round_ms, copied_at_ms| {
            let definition = Definition { created_ms: 5, restores, round_ms, ..Definition::sample("a", "b") };
            [10, DAY_MS + 10].map(|now_ms| is_held(&definition, copied_at_ms, now_ms))
        };
        assert_eq!(held(1, 10, None), [true, false]);
        assert_eq!(held(0, 5, Some(10)), [true, false]);
        assert_eq!(held(0, 10, None), [false, false], "a new start is no step back");
        assert_eq!(held(1, 5, Some(4)), [false, false], "the delivery was created afterwards");
    }
}
