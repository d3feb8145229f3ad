//! The rows of a mirror whose updates leave fields unchanged, from records to Parquet and back.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::*;
use crate::change::{Stamp, unchanged_fields};
use crate::mirror::{Carry, Changes, Indexer, Join, Lineage, Origin, indexed_columns, with_stamps, without_stamps};
use crate::parquet::{Footer, Merge, Projection, RowSet};

const PLACEHOLDER: &str = "__debezium_unavailable_value";

/// The partition, the key and the value. Null is a delete, and the key "" a truncate.
type Event = (i32, String, Value);

#[derive(Default)]
struct Mirror {
    table: Table,
    files: Vec<(Bytes, RowSet)>,
    clock: i64,
    is_behind: bool,
}

fn groups(file: &Bytes, ids: &[Option<i32>]) -> Vec<Projection> {
    let mut groups = Footer::parse(file).unwrap().project(ids).unwrap();
    for group in &mut groups {
        group.fill(group.ranges().into_iter().map(|it| file.slice(it.start as usize..it.end as usize)).collect());
    }
    groups
}

impl Mirror {
    /// Returns the fields of the updates that have failed.
    fn commit(&mut self, events: &[Event]) -> Vec<String> {
        let Table { schema, mask, declared, .. } = &mut self.table;
        let mut rows = Rows::new(&without_stamps(schema), mask, Mode::Auto).with_types(declared).of_mirror();
        let mut changes = Changes::default();
        for (partition, key, value) in events {
            self.clock += 1;
            let origin =
                Origin { partition: *partition, offset: self.clock, stamp: Stamp { micros: self.clock, lsn: 0 } };
            let entry = plain(value.to_string());
            if key.is_empty() {
                changes.truncate(origin);
            } else if value.is_null() {
                changes.delete(key.as_bytes(), origin);
            } else {
                rows.push_in(None, *partition, &entry).unwrap();
                changes.upsert(key.as_bytes(), origin);
                let unchanged = unchanged_fields(&entry, mask).unwrap();
                if !unchanged.is_empty() {
                    changes.leave_unchanged(unchanged);
                }
            }
        }
        *schema = schema.union(&with_stamps(&rows.schema()), 0).unwrap();
        let batch = rows.finish().remove(0);
        let mut written = vec![changes.write(schema, &batch).unwrap()];

        let indexer = Indexer::open(&std::env::temp_dir()).unwrap();
        let indexes = Vec::from_iter(self.files.iter().map(|(file, _)| {
            let mut index = indexer.begin();
            groups(file, &indexed_columns(schema)).iter().for_each(|group| index.extend(group).unwrap());
            index
        }));
        let mut lineage = Lineage::new(changes, &indexer, None);
        for (number, (index, (_, deleted))) in indexes.iter().zip(&self.files).enumerate() {
            lineage.search(index, Some(number), deleted).unwrap();
        }
        let mut carry = Carry::new(lineage, schema.clone(), batch, if self.is_behind { 0 } else { i64::MAX }, 2000);
        for (number, (file, _)) in self.files.iter().enumerate() {
            groups(file, &carry.columns()).iter().for_each(|group| carry.read(number, group).unwrap());
        }
        carry.write().unwrap();
        written.extend(carry.take_files());
        let (changes, failed) = carry.finish();

        let mut join = Join::new(changes.into(), &indexer, None);
        for (index, (_, deleted)) in indexes.iter().zip(&mut self.files) {
            let removed = join.against_rows(index, deleted).unwrap();
            deleted.unite(&removed);
        }
        let superseded = join.superseded();
        let mut first = 0;
        for file in written {
            self.files.push((file.bytes, (0..file.rows).filter(|row| superseded.contains(first + row)).collect()));
            first += file.rows;
        }
        failed.into_iter().map(|(_, field)| field).collect()
    }

    fn compact(&mut self) {
        let mut merge = Merge::new(&self.table.schema).unwrap();
        self.files.drain(..).for_each(|(file, deleted)| merge.add_without(file, deleted).unwrap());
        self.files.push((merge.finish().unwrap().bytes, RowSet::default()));
    }

    /// The fields of each key. It compacts the files, so that one row group has all columns.
    fn rows(&mut self) -> Value {
        self.compact();
        let file = &self.files[0].0;
        let Some(positions) = groups(file, &[]).pop().map(|it| Vec::from_iter(it.positions())) else {
            return json!({});
        };
        let column_of =
            |leaf: &Leaf<'_>| groups(file, &[Some(leaf.id)])[0].select(0, leaf, &positions).unwrap().unwrap();
        let rows = assembled_from(&self.table.schema, positions.len(), column_of).into_iter().map(|mut row| {
            let key = row[names::KEY].as_str().unwrap().to_owned();
            row.as_object_mut().unwrap().retain(|name, _| !name.starts_with('_') || name == names::REST);
            (key, row)
        });
        Value::Object(rows.collect())
    }
}

fn event(partition: i32, key: &str, value: Value) -> Event {
    (partition, key.to_owned(), value)
}

#[test]
fn each_field_has_its_last_value_across_commits_and_merges() {
    for seed in 0..8 {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut mirror = Mirror::default();
        let mut model = BTreeMap::<String, Value>::new();
        for _ in 0..10 {
            let mut events = Vec::new();
            for _ in 0..random.usize(20..120) {
                let key = random.u8(..60).to_string();
                let n = random.u16(..);
                let tags = Vec::from_iter((0..=n % 4).map(|item| format!("t{item}-{n}")));
                let mut row = json!({"n": n, "body": format!("b{n}").repeat(40), "tags": tags, "counts": [n, 1]});
                let mut sent = row.clone();
                let numbers = json!(PLACEHOLDER.as_bytes());
                for (field, placeholder) in
                    [("body", json!(PLACEHOLDER)), ("tags", json!([PLACEHOLDER])), ("counts", numbers)]
                {
                    if let Some(previous) = model.get(&key).filter(|_| random.u8(..4) > 0) {
                        row[field] = previous[field].clone();
                        sent[field] = placeholder;
                    }
                }
                if random.u8(..10) == 0 {
                    sent = Value::Null;
                    model.remove(&key);
                } else {
                    model.insert(key.clone(), row);
                }
                events.push((random.i32(0..3), key, sent));
            }
            assert_eq!(mirror.commit(&events), [""; 0]);
            if random.u8(..4) == 0 {
                mirror.compact();
            }
        }
        assert_eq!(mirror.rows(), json!(model), "seed {seed}");
    }
}

#[test]
fn an_update_fails_and_leaves_no_row_if_its_previous_value_is_not_certain() {
    let known = |key| event(0, key, json!({"body": "a"}));
    let update = |partition, key| event(partition, key, json!({"body": PLACEHOLDER}));
    let mut mirror = Mirror::default();
    mirror.commit(&[known("deleted"), known("moved"), known("kept"), event(0, "renamed", json!({"text": "a"}))]);
    mirror.is_behind = true;
    let deleted = event(0, "deleted", Value::Null);
    let failing = [deleted, update(0, "deleted"), update(1, "moved"), update(0, "renamed"), update(0, "new")];
    assert_eq!(mirror.commit(&failing), ["body"; 4]);
    assert_eq!(mirror.commit(&[update(0, "kept"), update(0, "replaced"), known("replaced")]), [""; 0]);
    assert_eq!(mirror.rows(), json!({"kept": {"body": "a"}, "replaced": {"body": "a"}}));
    assert_eq!(
        mirror.commit(&[known("new"), event(0, "", Value::Null), update(0, "kept"), update(0, "new")]),
        ["body"; 2]
    );
    assert_eq!(mirror.rows(), json!({}));
}

#[test]
fn a_value_stays_hashed_once_in_rest_or_in_its_former_column() {
    let mut mirror = Mirror { table: masks::masked("", "secret"), ..Mirror::default() };
    mirror.commit(&[event(0, "other", json!({"odd": 1, "n": 1}))]);
    mirror.commit(&[event(0, "k", json!({"secret": "s", "odd": "text", "doc": "d", "n": "x"}))]);
    let hash = mirror.rows()["k"]["secret"].clone();
    mirror.table.declared = Declared::parse(&["doc=json".to_owned()]).unwrap();
    mirror.table.schema = mirror.table.declared.applied_to(&mirror.table.schema, 0);
    let update = json!({"secret": PLACEHOLDER, "odd": PLACEHOLDER, "doc": PLACEHOLDER, "n": "y"});
    assert_eq!(mirror.commit(&[event(0, "k", update)]), [""; 0]);
    assert_eq!(mirror.rows()["k"], json!({"secret": hash, "doc_old": "d", "_rest": r#"{"n":"y","odd":"text"}"#}));
}
