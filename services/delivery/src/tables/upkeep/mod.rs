//! The upkeep of a table, by the job that has partition 0. Appends never wait for it, and it is safe
//! beside the upkeep of a former owner.
//!
//! | file | owns |
//! |---|---|
//! | `survey` | the small files of the current snapshot, and the groups that are merged next |
//! | `merge` | the `replace` of small files and small manifests |
//! | `removal`, `retention` | a commit that takes rows out of files; the rows that are older than `--keep-rows` |
//! | `erase`, `erase_rows` | the steps of an erasure; the search for its keys, and the removal of their rows |
//! | `expire` | the removal of old snapshots |
//! | `sweep` | the deletion of files that no snapshot needs |
//!
//! - Small files are merged from 10 files of similar size, and again once a past partition has been quiet for five
//!   minutes. Merged files reach an eighth of `delivery.memory.bytes`, and 256 MiB at most. Only Weir's own files are
//!   merged, and none that is older than a delete file. A mirror's writer merges its files itself.
//! - At most 200 snapshots stay, or 1 MiB of their offsets and earlier schemas. Tags and branches keep their snapshots.
//!   A snapshot outside all branches stays for five days.
//! - The files of an expired snapshot are deleted after a further `--keep-snapshots`, between 3 s and 15 minutes. Files
//!   of failed commits are deleted after an hour, and metadata files after 100 later versions.
//! - The sweep lists the table's whole folder, in memory beyond `delivery.memory.bytes`.

mod erase;
mod erase_rows;
mod expire;
mod merge;
mod removal;
mod retention;
mod survey;
mod sweep;
#[cfg(test)]
mod tests;

use std::convert::Infallible;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use weir_protocol::backoff::Backoff;

use self::retention::Retention;
pub(super) use self::retention::oldest_kept_ms;
use self::survey::Survey;
use self::sweep::Sweeper;
use super::table::Table;
use crate::halt::Halt;
use crate::job::Erasure;

/// The partition whose job does the upkeep.
const PARTITION: i32 = 0;
const MIN_PAUSE: Duration = Duration::from_secs(1);
const MAX_PAUSE: Duration = Duration::from_secs(60);
const MAX_PAUSE_AFTER_FAILURES: Duration = Duration::from_secs(300);
/// An expiry is a commit too, so it waits for the snapshots of several intervals.
const INTERVALS_PER_EXPIRY: u32 = 10;
/// A single failure is often a race with another engine's upkeep.
const MAX_SILENT_FAILURES: u32 = 2;

/// Ends only with a final halt.
pub(super) async fn run(table: &Table) -> Halt {
    if !table.job.partitions.contains(&PARTITION) {
        return std::future::pending().await;
    }
    let Err(halt) = tokio::try_join!(keep_merging(table), keep_retention(table), keep_cleaning(table));
    halt
}

async fn keep_merging(table: &Table) -> Result<Infallible, Halt> {
    if table.settings().is_mirror {
        return std::future::pending().await;
    }
    let (mut survey, mut failures) = (Survey::default(), Failures(0));
    loop {
        sleep(failures.stretch(table.settings().interval.min(MAX_PAUSE))).await;
        while failures.note(table, "small files are not merged", merge::once(table, &mut survey).await)? == Some(true) {
        }
    }
}

async fn keep_retention(table: &Table) -> Result<Infallible, Halt> {
    let Some(keep) = table.settings().keep_rows else { return std::future::pending().await };
    let mut retention = Retention::default();
    let mut failures = Failures(0);
    loop {
        let began = Instant::now();
        let has_more = failures.note(table, "old rows are not removed", retention.once(table, keep).await)?;
        // A backlog takes at most half of the time, and leaves the rest to merges and to other deliveries.
        let pause = if has_more == Some(true) { began.elapsed() } else { table.settings().interval.min(MAX_PAUSE) };
        sleep(failures.stretch(pause)).await;
    }
}

/// An erasure takes turns with the expiry, so that the files of the snapshot that it searches stay.
async fn keep_cleaning(table: &Table) -> Result<Infallible, Halt> {
    let settings = table.settings();
    let pause = (settings.interval * INTERVALS_PER_EXPIRY).min(settings.keep_snapshots).clamp(MIN_PAUSE, MAX_PAUSE);
    let (mut sweeper, mut failures) = (Sweeper::new(settings.keep_snapshots), Failures(0));
    let mut erase_failures = Failures(0);
    let state = &table.job.node.state;
    let key = Erasure::key(&table.job.definition);
    let mut changes = state.changes();
    loop {
        let seen = state.stamp(&key);
        let erased = Box::pin(erase::once(table, &mut sweeper)).await;
        let pause = match erase_failures.note(table, "the erasure does not go on", erased)? {
            Some(()) => failures.stretch(pause),
            None => erase_failures.stretch(MIN_PAUSE),
        };
        let command = async { while state.stamp(&key) == seen && changes.changed().await.is_ok() {} };
        if timeout(pause, command).await.is_ok() {
            continue;
        }
        let cleaning = async {
            sweeper.release(table, expire::once(table).await?);
            sweeper.sweep_if_due(table).await
        };
        failures.note(table, "old snapshots and files are not removed", cleaning.await)?;
    }
}

/// The failures of one task in a row.
#[derive(Default)]
pub(super) struct Failures(u32);

impl Failures {
    fn stretch(&self, pause: Duration) -> Duration {
        Backoff::new(pause, MAX_PAUSE_AFTER_FAILURES).pause_after(self.0)
    }

    /// Shows lasting failures, and passes on only a final one.
    pub(super) fn note<T>(&mut self, table: &Table, effect: &str, result: Result<T, Halt>) -> Result<Option<T>, Halt> {
        match result {
            Ok(done) => {
                if std::mem::take(&mut self.0) > MAX_SILENT_FAILURES {
                    table.job.trouble(PARTITION, None);
                }
                Ok(Some(done))
            }
            Err(halt) if halt.is_final => Err(halt),
            Err(Halt { cause, next, .. }) => {
                tracing::debug!(delivery = table.job.definition.name, cause, "{effect}");
                self.0 += 1;
                if self.0 > MAX_SILENT_FAILURES {
                    table.job.trouble(PARTITION, Some(Halt::wait(format_args!("{effect} ({cause})"), next)));
                }
                Ok(None)
            }
        }
    }
}
