//! The line of a snapshot's ancestors, and the choice of snapshots and schemas that expire.

use std::collections::{HashMap, HashSet};

use super::metadata::{MAIN, Metadata, Snapshot};
use crate::types::Field;

/// The most snapshots that the main branch keeps. Each commit writes all of them again.
pub const MAX_SNAPSHOTS: usize = 200;
/// The same for their summaries, which grow with the topic's partitions, and for the earlier schemas that they name.
const MAX_HISTORY_BYTES: usize = 1 << 20;
/// The JSON of a field, without its name and its comment.
const FIELD_BYTES: usize = 56;
/// The life of a snapshot outside all branches, as in Java. Its writer may have staged it, to publish it later.
const STAGED_MS: i64 = 5 * 86_400_000;

/// The snapshot `id` and its ancestors, newest first, up to the first that has expired.
pub fn ancestors(table: &Metadata, id: Option<i64>) -> impl Iterator<Item = &Snapshot> {
    // Each is taken out, so a circle of parents ends too.
    let mut by_id: HashMap<_, _> = table.snapshots.iter().map(|snapshot| (snapshot.snapshot_id, snapshot)).collect();
    std::iter::successors(id.and_then(|id| by_id.remove(&id)), move |child| by_id.remove(&child.parent_snapshot_id?))
}

/// Whether the head descends from an earlier snapshot than the one with this sequence number, and not from that one.
pub fn is_rolled_back(table: &Metadata, sequence: i64) -> bool {
    let mut line = ancestors(table, table.current_snapshot_id()).map(|snapshot| snapshot.sequence_number);
    line.find(|number| *number <= sequence).is_some_and(|number| number < sequence)
}

/// The snapshots that may be removed. Those of tags and of other branches stay, and so do those that the settings of the
/// main branch ask for. Age counts from the commit of a snapshot's child, since readers were given it until then.
///
/// Removing a snapshot removes no row: the head always stays, and each snapshot lists all of its files. It only ends
/// time travel to that snapshot, and `keep_ms` gives its running queries time to finish unless the history exceeds its
/// limits. A snapshot outside the main branch may be a staged commit of another writer, so it stays for at least
/// `STAGED_MS`.
pub fn expired(table: &Metadata, keep_ms: i64, now_ms: i64) -> Vec<i64> {
    let main = table.refs.get(MAIN).cloned().unwrap_or_default();
    let age_ms = |snapshot: &Snapshot| now_ms.saturating_sub(snapshot.timestamp_ms);
    let mut expired: HashSet<i64> =
        table.snapshots.iter().filter(|it| age_ms(it) > STAGED_MS.max(keep_ms)).map(|it| it.snapshot_id).collect();

    let (mut unused_ms, mut bytes, mut bytes_of) = (0, 0, sizer(table));
    for (index, snapshot) in ancestors(table, table.current_snapshot_id()).enumerate() {
        bytes += bytes_of(snapshot);
        let is_demanded = index < main.min_snapshots_to_keep.unwrap_or(1).max(1) as usize
            || main.max_snapshot_age_ms.is_some_and(|most_ms| unused_ms <= most_ms);
        if is_demanded || unused_ms <= keep_ms && index < MAX_SNAPSHOTS && bytes <= MAX_HISTORY_BYTES {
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

/// The snapshots beyond the limits, whatever their age, once the history is twice as large as the limits allow.
pub fn surplus_snapshots(table: &Metadata) -> Vec<i64> {
    let bytes: usize = table.snapshots.iter().map(sizer(table)).sum();
    let is_overgrown = table.snapshots.len() > 2 * MAX_SNAPSHOTS || bytes > 2 * MAX_HISTORY_BYTES;
    if is_overgrown { expired(table, i64::MAX, 0) } else { Vec::new() }
}

/// The schemas that no snapshot names, once they are large. Those after the head's stay: a running commit may name them.
pub fn surplus_schemas(table: &Metadata) -> Vec<i32> {
    let used: HashSet<_> =
        table.snapshots.iter().filter_map(|it| it.schema_id).chain([table.current_schema_id]).collect();
    let of_head = table.current_snapshot().and_then(|head| head.schema_id);
    let unused = table.schemas.iter().filter(|it| Some(it.schema_id) < of_head && !used.contains(&it.schema_id));
    let bytes: usize = unused.clone().map(|schema| json_bytes(&schema.fields)).sum();
    if bytes > MAX_HISTORY_BYTES { unused.map(|schema| schema.schema_id).collect() } else { Vec::new() }
}

/// Estimates the bytes that snapshots add to the metadata. An earlier schema counts for the first one that names it.
fn sizer(table: &Metadata) -> impl FnMut(&Snapshot) -> usize {
    let mut schemas: HashMap<_, _> = table.schemas.iter().map(|schema| (schema.schema_id, schema)).collect();
    schemas.remove(&table.current_schema_id);
    move |snapshot| {
        let summary_bytes: usize = snapshot.summary.iter().map(|(key, value)| key.len() + value.len()).sum();
        summary_bytes + snapshot.schema_id.and_then(|id| schemas.remove(&id)).map_or(0, |it| json_bytes(&it.fields))
    }
}

fn json_bytes(fields: &[Field]) -> usize {
    let text_bytes = |field: &Field| field.name.len() + field.doc.as_ref().map_or(0, String::len);
    fields.iter().map(|field| FIELD_BYTES + text_bytes(field) + json_bytes(field.kind.children())).sum()
}
