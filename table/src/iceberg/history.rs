//! The line of a snapshot's ancestors, and the choice of snapshots that expire.

use std::collections::{HashMap, HashSet};

use super::metadata::{MAIN, Metadata, Snapshot};

/// The most snapshots that the main branch keeps. Each commit writes all of them again.
pub const MAX_SNAPSHOTS: usize = 200;
/// The same for their summaries, which grow with the topic's partitions.
const MAX_SUMMARY_BYTES: usize = 1 << 20;
/// The life of a snapshot outside all branches, as in Java. Its writer may have staged it, to publish it later.
const STAGED_MS: i64 = 5 * 86_400_000;

/// The snapshot `id` and its ancestors, newest first, up to the first that has expired.
pub fn ancestors(table: &Metadata, id: Option<i64>) -> impl Iterator<Item = &Snapshot> {
    // Each is taken out, so a circle of parents ends too.
    let mut by_id: HashMap<_, _> = table.snapshots.iter().map(|snapshot| (snapshot.snapshot_id, snapshot)).collect();
    std::iter::successors(id.and_then(|id| by_id.remove(&id)), move |child| by_id.remove(&child.parent_snapshot_id?))
}

/// The snapshots that may be removed. Those of tags and of other branches stay, and so do those that the settings of the
/// main branch ask for. Age counts from the commit of a snapshot's child, since readers were given it until then.
pub fn expired(table: &Metadata, keep_ms: i64, now_ms: i64) -> Vec<i64> {
    let main = table.refs.get(MAIN).cloned().unwrap_or_default();
    let age_ms = |snapshot: &Snapshot| now_ms.saturating_sub(snapshot.timestamp_ms);
    let mut expired: HashSet<i64> =
        table.snapshots.iter().filter(|it| age_ms(it) > STAGED_MS.max(keep_ms)).map(|it| it.snapshot_id).collect();

    let (mut unused_ms, mut summary_bytes) = (0, 0);
    for (index, snapshot) in ancestors(table, table.current_snapshot_id()).enumerate() {
        summary_bytes += snapshot.summary.iter().map(|(key, value)| key.len() + value.len()).sum::<usize>();
        let is_demanded = index < main.min_snapshots_to_keep.unwrap_or(1).max(1) as usize
            || main.max_snapshot_age_ms.is_some_and(|most_ms| unused_ms <= most_ms);
        if is_demanded || unused_ms <= keep_ms && index < MAX_SNAPSHOTS && summary_bytes <= MAX_SUMMARY_BYTES {
            expired.remove(&snapshot.snapshot_id);
        } else {
            expired.insert(snapshot.snapshot_id);
        }
        unused_ms = unused_ms.max(age_ms(snapshot));
    }
    for (_, other) in table.refs.iter().filter(|(name, _)| *name != MAIN) {
        expired.remove(&other.snapshot_id);
        if other.kind != "tag" {
            for snapshot in ancestors(table, Some(other.snapshot_id)) {
                expired.remove(&snapshot.snapshot_id);
            }
        }
    }
    table.snapshots.iter().map(|snapshot| snapshot.snapshot_id).filter(|id| expired.contains(id)).collect()
}
