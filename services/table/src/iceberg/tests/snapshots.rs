//! Appends and replaces.

use super::super::inventory::Inventory;
use super::super::manifest::Status::{Added, Deleted, Existing};
use super::super::snapshot::MAX_MANIFEST_ENTRIES;
use super::*;
use crate::parquet::write_deletes;

fn three_files() -> Table {
    let mut table = Table::new();
    ["a", "b", "c"].into_iter().for_each(|url| table.append(vec![file(url, 7, 10)]));
    table
}

#[test]
fn a_replace_passes_an_append_and_keeps_the_numbers_of_the_other_files() {
    let mut table = three_files();
    let merge = table.merge(&["a", "c"], file("ac", 7, 20));
    table.append(vec![file("d", 8, 1)]);
    table.commit(&merge);

    let entries = table.entries();
    let seen: Vec<_> = entries.iter().map(|it| (&*it.file.url, it.status, it.snapshot_id, it.sequence)).collect();
    assert_eq!(
        seen,
        [("b", Existing, 2, 2), ("ac", Added, 4, 5), ("a", Deleted, 4, 1), ("c", Deleted, 4, 3), ("d", Added, 5, 4)]
    );
    assert!(entries.iter().all(|it| it.file_sequence == Some(it.sequence)));
    assert_eq!(entries[0].file, file("b", 7, 10));
    let listed: Vec<_> = table.head().iter().map(|it| (it.sequence, it.min_sequence, it.files, it.rows)).collect();
    assert_eq!(listed, [(5, 2, [1, 1, 2], [20, 10, 20]), (4, 4, [1, 0, 0], [1, 0, 0])]);
    let summary = &table.metadata.current_snapshot().unwrap().summary;
    let keys = ["operation", "total-records", "total-data-files", "deleted-records", "removed-files-size"];
    assert_eq!(keys.map(|key| &summary[key]), ["replace", "31", "3", "20", "200"]);
}

#[test]
fn only_one_of_two_merges_of_a_file_fits() {
    let mut table = three_files();
    let (first, second) = (table.merge(&["a", "b"], file("ab", 7, 20)), table.merge(&["b", "c"], file("bc", 7, 20)));
    table.commit(&first);
    assert!(!second.fits(&table.head()) && !first.fits(&table.head()));
}

#[test]
fn a_merge_does_not_fit_once_a_delete_may_hit_its_inputs() {
    let mut table = three_files();
    let merge = table.merge(&["b", "c"], file("bc", 7, 20));
    let fits = |sequence| {
        let mut head = table.head();
        head.push(Manifest { url: "deletes".into(), holds_deletes: true, sequence, ..head[0].clone() });
        merge.fits(&head)
    };
    assert_eq!([1, 2, 4].map(fits), [true, false, false]);
}

fn inventory(table: &Table) -> Inventory {
    let entries = |it: &Manifest| manifest::read(&table.objects[&it.url], it).unwrap().into();
    Inventory(table.head().iter().map(|it| (it.clone(), entries(it))).collect())
}

#[test]
fn deletes_find_their_file_and_fit_only_the_files_that_they_were_planned_on() {
    let mut table = three_files();
    let deletes = file("b", 7, 10).deletes("d".into(), &write_deletes("b", &[1, 4].into_iter().collect()).unwrap());
    let plan = |table: &mut Table, added, removed: &[&str], keeps_rows| {
        let removed = removed.iter().map(|url| url.to_string()).collect();
        table.draft(inventory(table).change(&table.metadata, added, removed, keeps_rows))
    };
    let summary = |table: &Table| {
        let keys = ["operation", "total-records", "total-delete-files", "total-position-deletes"];
        keys.map(|key| table.metadata.current_snapshot().unwrap().summary[key].clone())
    };
    let overwrite = plan(&mut table, vec![file("e", 7, 1), deletes.clone()], &[], false);
    let stale = plan(&mut table, vec![file("b2", 7, 10)], &["b"], true);
    table.append(Vec::new());
    table.commit(&overwrite);
    assert!(!stale.fits(&table.head()));
    assert_eq!(summary(&table), ["overwrite", "31", "1", "2"]);
    let found = inventory(&table);
    assert_eq!(Vec::from_iter(found.files().iter().map(|it| it.deleted_rows())), [0, 2, 0, 0]);
    assert_eq!(found.files()[1].deletes, [&deletes]);

    let foreign = plan(&mut table, vec![file("b2", 7, 8)], &["b"], true);
    table.commit(&foreign);
    assert_eq!(inventory(&table).dangling(), [&deletes]);
    let shared = DataFile { target: None, details: file("", 7, 1).details, url: "shared".into(), ..deletes };
    let foreign = plan(&mut table, vec![shared], &["d"], false);
    table.commit(&foreign);
    assert_eq!(summary(&table), ["delete", "29", "1", "2"]);
    table.append(vec![file("f", 7, 1)]);
    let are_affected = Vec::from_iter(inventory(&table).files().iter().map(|it| it.has_other_deletes));
    assert_eq!(are_affected, [true, true, true, true, false]);
}

#[test]
fn a_manifest_has_one_spec_and_a_bounded_size() {
    let mut table = Table::new();
    table.apply(&Commit::of_spec_without_fields(&table.metadata));
    let stray = DataFile { spec_id: 1, partition: Partition::default(), ..file("stray", 0, 1) };
    table.append((0..=MAX_MANIFEST_ENTRIES).map(|n| file(&n.to_string(), 1, 1)).chain([stray.clone()]).collect());
    let listed: Vec<_> = table.head().iter().map(|it| (it.spec_id, it.live_files())).collect();
    assert_eq!(listed, [(0, MAX_MANIFEST_ENTRIES), (0, 1), (1, 1)]);
    assert_eq!((table.entries().pop().unwrap().file, table.metadata.default_spec_id), (stray, 0));
}
