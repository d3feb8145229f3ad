//! Carries out `weir delivery erase`. Each step can be repeated, so a new job continues after a kill.
//!
//! 1. `erase_rows` takes the rows out of the current snapshot.
//! 2. The manifests that name removed files are written again, since their bounds are values of removed rows. The snapshot
//!    after that is the *cut*, and is stored with the erasure.
//! 3. The fence is raised above the cut, so that no writer can commit an earlier file.
//! 4. All snapshots before the cut expire, and all files from before it that no snapshot uses are deleted, also partial ones.

use std::collections::HashSet;

use weir_table::iceberg::history::{self, ancestors, is_rolled_back};
use weir_table::iceberg::metadata::{MAIN, Metadata};
use weir_table::iceberg::snapshot::Change;

use super::erase_rows::RowEraser;
use super::expire;
use super::removal::Obstacle;
use super::sweep::Sweeper;
use crate::halt::Halt;
use crate::job::{Erasure, KeyForms};
use crate::place;
use crate::tables::ledger::Ledger;
use crate::tables::table::{Outcome, Table};

/// The most manifests that one commit writes again.
const MAX_MANIFESTS: usize = 32;

/// Finishes the delivery's erasure, if one is running.
pub(super) async fn once(table: &Table, sweeper: &mut Sweeper) -> Result<(), Halt> {
    let job = &table.job;
    while let Some(erasure) = Erasure::load(&job.node.state, &job.definition)?.filter(Erasure::is_running) {
        let remains = match erasure.cut {
            // The original may have finished the erasure, and delivered new rows of these keys since.
            _ if erasure.round_ms != job.definition.round_ms => {
                vec!["The erasure was cancelled by a restore of the cluster or by `alter --from`.".to_owned()]
            }
            None => {
                let (cut, remains) = make_cut(table, &erasure).await?;
                erasure.amend(job, |it| it.set_cut(Some(cut), remains.clone())).await?;
                job.step("table-erase-cut");
                continue;
            }
            Some(cut) => {
                let Some(mut remains) = delete_before(table, sweeper, cut).await? else {
                    erasure.amend(job, |it| it.set_cut(None, Vec::new())).await?;
                    continue;
                };
                job.step("table-erase-swept");
                remains.extend(unknown_spellings(table, &erasure)?);
                remains
            }
        };
        let rows = table.head().await?.ledger.rows_erased_by(erasure.status.started_ms);
        erasure.amend(job, |it| it.finish(rows, &remains)).await?;
        tracing::info!(delivery = job.definition.name, erasure = erasure.status.number, rows, "an erasure has ended");
    }
    Ok(())
}

/// A sentence if the table may have the hash of a key in a spelling that the erasure has not tried.
fn unknown_spellings(table: &Table, erasure: &Erasure) -> Result<Option<String>, Halt> {
    let metadata = table.last_seen();
    let forms = KeyForms::load(&table.job.node.state, Some(&KeyForms::key_of_table(metadata.table_uuid)))?;
    // A table of the first mapping has no stored templates.
    let may_be_earlier = metadata.schema().has_first_mapping();
    let sentence = "With --hash key, a key matches only in its producer's spelling, and not all spellings in this table \
                    are known. If the key had others, give the exact text of each, or its hash.";
    Ok((erasure.needs_templates && (forms.lacks_templates || may_be_earlier)).then(|| sentence.to_owned()))
}

/// Enters the erasure in the ledger, also if no row has its keys. After a restore, only the table may know of it.
async fn enter(table: &Table, started_ms: i64) -> Result<(), Halt> {
    let _turn = table.rewriting.lock().await;
    loop {
        let head = table.head().await?;
        if head.ledger.erasure_ms() == Some(started_ms) {
            return Ok(());
        }
        let note = |ledger: &mut Ledger| {
            ledger.erased = Some((started_ms, ledger.rows_erased_by(started_ms)));
            true
        };
        table.commit(&head.metadata, Change::default(), &note).await?;
    }
}

/// Returns the cut, and a sentence for each kind of file in it that may still hold the rows.
async fn make_cut(table: &Table, erasure: &Erasure) -> Result<(i64, Vec<String>), Halt> {
    enter(table, erasure.status.started_ms).await?;
    let mut eraser = RowEraser::new(table, erasure);
    let mut clean = eraser.run().await?;
    let head = loop {
        let _turn = table.rewriting.lock().await;
        let head = table.head().await?;
        if is_rolled_back(&head.metadata, clean) {
            drop(_turn);
            clean = eraser.run().await?;
            continue;
        }
        let mut change = Change::default();
        for manifest in table.store.manifests(head.metadata.current_snapshot()).await? {
            if !manifest.has_removed_files() || manifest.sequence > clean || change.rewritten.len() >= MAX_MANIFESTS {
                continue;
            }
            if manifest.live_files() > 0 && !head.metadata.is_writable(manifest.spec_id) {
                eraser.blocked.insert(Obstacle::Partitioning, manifest.url);
                continue;
            }
            change.entries.extend(table.store.entries(&manifest).await?);
            change.rewritten.insert(manifest.url);
        }
        if change.rewritten.is_empty() {
            break head;
        }
        table.commit(&head.metadata, change, &|_| true).await?;
    };

    let blocked = |(obstacle, url): (&Obstacle, &String)| {
        format!("The file {url:.300} {obstacle}. Let another engine delete the rows and rewrite all such files.")
    };
    let mut remains: Vec<_> = eraser.blocked.iter().map(blocked).collect();
    if eraser.has_equality_deletes {
        remains.push("Equality delete files may hold the keys. Let another engine compact them away.".to_owned());
    }
    if eraser.is_remembered(&head.ledger).await? {
        let cause = "The mirror remembers the delete of a key until it commits a record with no partition behind.";
        remains.push(cause.to_owned());
    }
    Ok((head.metadata.current_sequence(), remains))
}

/// Returns a sentence for each kind of earlier file that stays. `None` if a rollback has undone the cut.
async fn delete_before(table: &Table, sweeper: &mut Sweeper, cut: i64) -> Result<Option<Vec<String>>, Halt> {
    loop {
        let _turn = table.rewriting.lock().await;
        let head = table.head().await?;
        if is_rolled_back(&head.metadata, cut) {
            return Ok(None);
        }
        if !head.metadata.may_be_cleaned() {
            return Ok(Some(vec!["Earlier snapshots and their files stay, because gc.enabled is false.".to_owned()]));
        }
        let raise = |ledger: &mut Ledger| ledger.raise_fence(cut);
        if head.ledger.is_fenced(cut)
            || table.commit(&head.metadata, Change::default(), &raise).await? == Outcome::Landed
        {
            break;
        }
    }
    table.job.step("table-erase-fenced");
    sweeper.release(table, expire::chosen(table, &|metadata| expirable(metadata, cut)).await?);
    if place::is_in_s3_tables(table.store.folder.url()) {
        let metadata = table.head().await?.metadata;
        let stay =
            "Earlier files stay until S3 Tables removes them with the table's other unreferenced files.".to_owned();
        return Ok(
            (!is_rolled_back(&metadata, cut)).then(|| survivors(&metadata, cut).into_iter().chain([stay]).collect())
        );
    }
    // This comes first, because an upload that finishes meanwhile leaves a file for the sweep.
    place::remove_partial_uploads(&table.job.node, &table.store.folder).await?;
    let (metadata, foreign) = sweeper.sweep_now(table).await?;
    let foreign = foreign.map(|url| {
        format!("No snapshot uses {url:.300}, which Weir has not written. Delete such orphan files with your engine.")
    });
    Ok((!is_rolled_back(&metadata, cut)).then(|| survivors(&metadata, cut).into_iter().chain(foreign).collect()))
}

/// The snapshots before the cut that no tag, branch or setting of another engine keeps.
fn expirable(table: &Metadata, cut: i64) -> Vec<i64> {
    let mut expired = history::expired(table, -1, weir_protocol::clock::now_ms());
    // Another engine may have staged a snapshot outside the branches. One of ours is left over from a tag or a rollback.
    let line: HashSet<_> = ancestors(table, table.current_snapshot_id()).map(|it| it.snapshot_id).collect();
    let is_left_over =
        |id: &i64| !line.contains(id) && table.snapshot(*id).is_some_and(|it| Ledger::is_in(&it.summary));
    expired.extend(history::expired(table, -1, i64::MAX).into_iter().filter(is_left_over));
    expired.sort_unstable();
    expired.dedup();
    let is_before = |id: &i64| table.snapshot(*id).is_some_and(|snapshot| snapshot.sequence_number < cut);
    expired.retain(|id| is_before(id) && !is_rolled_back(table, cut));
    expired
}

/// Describes the snapshots that may have the rows: all but the cut and its descendants in the main branch.
fn survivors(table: &Metadata, cut: i64) -> Option<String> {
    let line = ancestors(table, table.current_snapshot_id()).take_while(|snapshot| snapshot.sequence_number >= cut);
    let clean: HashSet<_> = line.map(|snapshot| snapshot.snapshot_id).collect();
    let survivor = table.snapshots.iter().find(|snapshot| !clean.contains(&snapshot.snapshot_id))?;
    Some(match table.refs.iter().find(|(name, it)| *name != MAIN && !clean.contains(&it.snapshot_id)) {
        Some((name, it)) => format!("The {:.10} {name:.100} keeps earlier files. Drop it with your engine.", it.kind),
        None => format!(
            "Snapshot {} keeps earlier files: it is staged or rolled back, or a branch retains it. Expire it with your engine.",
            survivor.snapshot_id
        ),
    })
}

#[cfg(test)]
mod tests {
    use weir_table::iceberg::metadata::{NewTable, PartitionSpec, Reference, Snapshot};
    use weir_table::iceberg::update::Commit;

    use super::*;

    /// Plays a history: `w` is a commit, `t` tags the head, and a digit is a rollback. Ids are sequence numbers.
    fn after(history: &str) -> Metadata {
        let partition_spec = PartitionSpec { spec_id: 0, fields: Vec::new() };
        let new = NewTable { schema: Default::default(), partition_spec, properties: Default::default() };
        let mut table = Metadata::new(new, uuid::Uuid::nil(), String::new(), 0);
        for event in history.chars() {
            let next = table.last_sequence_number + 1;
            if let Some(id) = event.to_digit(10) {
                table.refs.get_mut(MAIN).unwrap().snapshot_id = id.into();
            } else if event == 't' {
                let tag = Reference { snapshot_id: next - 1, kind: "tag".to_owned(), ..Reference::default() };
                table.refs.insert("audit".to_owned(), tag);
            } else {
                let snapshot = Snapshot {
                    snapshot_id: next,
                    parent_snapshot_id: table.current_snapshot_id(),
                    sequence_number: next,
                    timestamp_ms: weir_protocol::clock::now_ms(),
                    manifest_list: String::new(),
                    summary: Default::default(),
                    schema_id: None,
                };
                table = Commit::of_snapshot(&table, snapshot, Default::default()).apply(&table, "", 0).unwrap();
            }
        }
        table
    }

    #[test]
    fn all_snapshots_before_the_cut_expire_or_are_reported() {
        let cases = [
            ("wwww", vec![1, 2], None),
            ("wwwtw", vec![1, 2], None),
            ("wtwww", vec![2], Some("The tag audit ")),
            ("ww1ww", vec![1], Some("Snapshot 2 ")),
        ];
        for (history, expired, words) in cases {
            let mut table = after(history);
            assert_eq!(expirable(&table, 3), expired, "{history}");
            table.snapshots.retain(|snapshot| !expired.contains(&snapshot.snapshot_id));
            let told = survivors(&table, 3);
            assert_eq!(told.as_ref().map(|it| &it[..words.map_or(0, str::len)]), words, "{history}");
            assert!(!is_rolled_back(&table, 3) && !is_rolled_back(&table, 1), "{history}");
        }
    }

    #[test]
    fn a_rollback_undoes_the_cut() {
        for history in ["www2", "www2ww"] {
            assert!(is_rolled_back(&after(history), 3) && expirable(&after(history), 3).is_empty(), "{history}");
        }
    }
}
