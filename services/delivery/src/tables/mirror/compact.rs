//! Rewrites a mirror's files without their deleted rows, and merges its small ones. Only Weir's own files are rewritten.

use std::collections::HashSet;
use std::time::Duration;

use weir_table::iceberg::Partition;
use weir_table::iceberg::merging::{Activity, choose_with_deletes};

use super::Mirror;
use crate::halt::Halt;
use crate::tables::rewrite::{Input, Rewrite, target_bytes};
use crate::tables::table::Outcome;

/// A mirror is quiet after this many intervals without a commit, and after [`MAX_QUIET_WAIT`] at the latest.
const QUIET_INTERVALS: u32 = 5;
const MAX_QUIET_WAIT: Duration = Duration::from_secs(300);
/// The most rewrites that a full buffer waits for. A commit needs about one on average.
const MAX_REWRITES_PER_FLUSH: usize = 4;

impl Mirror<'_> {
    /// Makes the rewrites that are due, or only a few while `has_rows_waiting`. Only a final halt is an error.
    pub(in crate::tables) async fn compact(
        &mut self,
        has_rows_waiting: &(dyn Fn() -> bool + Sync),
    ) -> Result<(), Halt> {
        let table = self.table;
        let activity = if self.last_flush.elapsed() >= MAX_QUIET_WAIT.min(QUIET_INTERVALS * table.settings().interval) {
            Activity::Quiet
        } else if self.is_behind {
            Activity::Behind
        } else {
            Activity::Current
        };
        let mut rewrites = 0;
        while self.settled != table.last_seen().current_snapshot_id()
            && !table.job.is_ending()
            && (rewrites < MAX_REWRITES_PER_FLUSH || !has_rows_waiting())
        {
            let outcome = self.rewrite(activity).await;
            if self.failures.note(table, "deleted rows are not compacted away", outcome)? != Some(true) {
                break;
            }
            rewrites += 1;
        }
        Ok(())
    }

    /// Makes at most one commit, and returns whether more may be left to do.
    async fn rewrite(&mut self, activity: Activity) -> Result<bool, Halt> {
        let table = self.table;
        let _turn = table.rewriting.lock().await;
        let head = table.head().await?;
        let base = &*head.metadata;
        let inventory = self.cache.inventory(&head).await?;
        let spec_id = base.spec_without_fields().map(|spec| spec.spec_id);
        let mut files = inventory.files();
        files.retain(|it| Some(it.file.spec_id) == spec_id && table.store.is_ours(&it.file.url));
        files.retain(|it| !it.has_other_deletes && !self.refused.contains(&it.file.url));
        let sizes: Vec<_> = files.iter().map(|it| (it.file.size, it.deleted_rows())).collect();

        let mut dangling = inventory.dangling();
        dangling.retain(|it| base.is_writable(it.spec_id));
        let mut removed: HashSet<_> =
            dangling.iter().map(|it| &it.url).filter(|url| table.store.is_ours(url)).cloned().collect();
        let mut inputs = Vec::new();
        for index in choose_with_deletes(&sizes, target_bytes(table), activity) {
            let live = &files[index];
            inputs.push(Input { url: &live.file.url, size: live.file.size, removed: self.cache.deleted(live).await? });
            removed.extend(live.deletes.iter().chain([&live.file]).map(|file| file.url.clone()));
        }
        if removed.is_empty() {
            self.settled = base.current_snapshot_id().filter(|_| activity == Activity::Quiet);
            return Ok(false);
        }
        let rewrite = Rewrite { spec_id: spec_id.unwrap_or_default(), partition: Partition::default(), inputs };
        let added = rewrite.run(table, base, &mut |url| self.refused.extend([url.to_owned()])).await?;
        table.job.step("table-merge-written");
        let outcome =
            table.commit(base, inventory.change(base, Vec::from_iter(added), removed, true), &|_| true).await?;
        table.job.step("table-merged");
        Ok(outcome == Outcome::Landed)
    }
}
