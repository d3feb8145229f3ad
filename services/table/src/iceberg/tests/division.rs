//! Rows divided among partitions, and those partitions in manifests.

use weir_protocol::records::{Record, TimestampType};

use super::*;
use crate::columns::Batch;
use crate::entry::Entry;
use crate::mask::Mask;
use crate::rows::{Mode, Rows};

/// The rows of those values that are `wanted`, by their index.
fn rows(schema: &Schema, values: &[String], wanted: impl Fn(usize) -> bool) -> Rows {
    let mut rows = Rows::new(schema, &Mask::default(), Mode::Json);
    for (index, value) in values.iter().enumerate().filter(|(index, _)| wanted(*index)) {
        let value = Some(value.clone().into());
        let record = Record { offset: index as i64, timestamp: 1, key: None, value, headers: Vec::new() };
        rows.push_in(None, 0, &Entry::new(record, TimestampType::CreateTime)).unwrap();
    }
    rows
}

fn divided(terms: &str, values: &[String]) -> (Table, Vec<(Option<Partition>, Batch)>) {
    let rows = rows(&Schema::default(), values, |_| true);
    let mut table = Table::with(rows.schema(), &[]);
    let spec = table.metadata.next_spec(&Term::parse_all(terms).unwrap(), table.metadata.schema()).unwrap();
    let commit = Commit::of_default_spec(&table.metadata, spec);
    table.apply(&commit);
    assert!(commit.apply(&table.metadata, "", 0).is_none());
    let files = table.metadata.divide(rows.finish().remove(0));
    (table, files)
}

#[test]
fn each_file_equals_one_of_its_rows_alone_and_keeps_its_partition_in_a_manifest() {
    let groups = [r#""c":"se","t":{"b":true},"#, r#""c":"se","t":{"b":false},"#, r#""c":"","t":{},"#, ""];
    let others = [r#""l":[{"x":["a",null]},null,{"x":[]}]"#, r#""l":[]"#, r#""s":"""#, r#""s":"ab""#, r#""n":1.5"#];
    let mut random = fastrand::Rng::with_seed(1);
    let group_of: Vec<usize> = (0..300).map(|index| if index < 4 { index } else { random.usize(..4) }).collect();
    let value = |(index, group): (usize, &usize)| {
        format!("{{{}{}}}", groups[*group], others[if index == 0 { 0 } else { random.usize(..others.len()) }])
    };
    let values: Vec<_> = group_of.iter().enumerate().map(value).collect();
    let (mut table, files) = divided("c,t.b", &values);
    let schema = table.metadata.schema().clone();
    assert_eq!(files.len(), groups.len());
    for group in 0..groups.len() {
        let alone = rows(&schema, &values, |index| group_of[index] == group).finish().remove(0);
        let is_same = |batch: &Batch| schema.leaves().iter().all(|leaf| batch.column(leaf) == alone.column(leaf));
        assert!(files.iter().any(|(_, batch)| is_same(batch)), "{group}");
    }

    let mut partitions: Vec<_> = files.into_iter().map(|(partition, _)| partition.unwrap()).collect();
    let added = partitions.iter().map(|it| DataFile { spec_id: 1, partition: it.clone(), ..file("a", 0, 1) });
    table.append(added.collect());
    partitions.sort();
    assert_eq!(Vec::from_iter(table.entries().into_iter().map(|entry| entry.file.partition)), partitions);
}

#[test]
fn any_number_of_values_takes_a_bounded_number_of_files() {
    let sizes = |count: usize, value_of: fn(usize) -> usize| {
        let values: Vec<_> = (0..count).map(|index| format!(r#"{{"c":"v{}"}}"#, value_of(index))).collect();
        Vec::from_iter(divided("c", &values).1.iter().map(|(partition, batch)| (partition.is_some(), batch.rows())))
    };
    assert_eq!(sizes(256, |index| index), [(true, 1); 256]);
    assert_eq!(sizes(40_000, |index| index % 2 * index), [(false, 20_000), (true, 20_000)]);
    assert_eq!(sizes(30_000, |index| index % 300), [&[(false, 4400)][..], &[(true, 100); 256]].concat());
}
