//! The snapshots that expire.

use super::super::history::{MAX_SNAPSHOTS, ancestors, expired, surplus_schemas, surplus_snapshots};
use super::super::metadata::{MAIN, Reference};
use super::*;
use crate::types::Schema;

fn history(snapshots: usize) -> Metadata {
    let mut table = Table::new();
    (0..snapshots).for_each(|_| table.append(Vec::new()));
    table.metadata
}

fn name(table: &mut Metadata, name: &str, kind: &str, snapshot_id: i64) {
    table.refs.insert(name.into(), Reference { snapshot_id, kind: kind.into(), ..Reference::default() });
}

#[test]
fn age_counts_from_the_next_commit_and_the_head_stays() {
    assert_eq!(expired(&history(5), 1500, 5000), [1, 2]);
    assert_eq!(expired(&history(5), 1500, i64::MAX), [1, 2, 3, 4]);
}

#[test]
fn the_number_of_young_snapshots_is_bounded() {
    assert_eq!(expired(&history(MAX_SNAPSHOTS + 2), i64::MAX, 0), [1, 2]);
}

#[test]
fn tags_branches_and_the_settings_of_main_keep_their_snapshots() {
    let mut table = history(8);
    name(&mut table, "audit", "branch", 2);
    name(&mut table, "release", "tag", 5);
    table.refs.get_mut(MAIN).unwrap().min_snapshots_to_keep = Some(2);
    assert_eq!(expired(&table, 0, i64::MAX), [3, 4, 6]);
}

#[test]
fn a_staged_snapshot_stays_for_days() {
    let mut table = history(3);
    name(&mut table, MAIN, "branch", 2);
    assert_eq!([86_400_000, i64::MAX].map(|now_ms| expired(&table, 0, now_ms)), [vec![1], vec![1, 3]]);
}

#[test]
fn a_circle_of_parents_ends() {
    let mut table = history(3);
    table.snapshots[0].parent_snapshot_id = Some(3);
    assert_eq!(ancestors(&table, Some(3)).count(), 3);
}

#[test]
fn a_history_of_twice_the_limit_is_cut_to_the_limit() {
    let surplus = |snapshots, summary_bytes| {
        let mut table = history(snapshots);
        table.snapshots.iter_mut().for_each(|it| it.summary = [(String::new(), "x".repeat(summary_bytes))].into());
        surplus_snapshots(&table).len()
    };
    assert_eq!([surplus(400, 0), surplus(401, 0)], [0, 201]);
    assert_eq!([surplus(128, 16 << 10), surplus(129, 16 << 10)], [0, 65]);
}

#[test]
fn earlier_schemas_count_as_history_and_go_after_their_snapshots() {
    let mut table = history(5);
    let mut wide = table.schema().clone();
    wide.fields[0].doc = Some("x".repeat(500_000));
    table.schemas = (1..=7).map(|schema_id| Schema { schema_id, ..wide.clone() }).collect();
    table.current_schema_id = 7;
    table.snapshots.iter_mut().for_each(|it| it.schema_id = Some(it.snapshot_id as i32));
    assert_eq!((surplus_snapshots(&table), surplus_schemas(&table)), (vec![1, 2, 3], vec![]));
    table.snapshots.drain(..3);
    assert_eq!(surplus_schemas(&table), [1, 2, 3]);
}
