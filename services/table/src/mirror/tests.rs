//! A mirror in memory against a map, with partitions that are read unevenly and files that are rewritten.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use parquet::data_type::{ByteArrayType, Int64Type};
use weir_protocol::records::{Record, TimestampType};

use super::*;
use crate::change::{Action, Stamp};
use crate::entry::Entry;
use crate::mask::Mask;
use crate::parquet::{Footer, Merge, Projection, RowSet, read_deletes, write_deletes};
use crate::rows::{Mode, Rows};
use crate::types::{Schema, names};

type Event = (Action, String, Origin);

struct Table {
    schema: Schema,
    indexer: Indexer,
    files: Vec<(Bytes, RowSet)>,
    tombstones: Vec<(Bytes, i64)>,
    truncate: Option<Truncate>,
    is_redrive: bool,
}

fn rows(schema: &Schema) -> Rows {
    Rows::new(&without_stamps(schema), &Mask::default(), Mode::Bytes)
}

fn groups(file: &Bytes, ids: &[Option<i32>]) -> Vec<Projection> {
    let footer = Footer::parse(file).unwrap();
    let fill = |mut group: Projection| {
        let chunks = group.ranges().into_iter().map(|range| file.slice(range.start as usize..range.end as usize));
        group.fill(chunks.collect());
        group
    };
    footer.project(ids).unwrap().into_iter().map(fill).collect()
}

impl Table {
    fn new() -> Self {
        let schema = with_stamps(&rows(&Schema::default()).schema());
        let indexer = Indexer::open(&std::env::temp_dir()).unwrap();
        Self { schema, indexer, files: Vec::new(), tombstones: Vec::new(), truncate: None, is_redrive: false }
    }

    fn index(&self, file: &Bytes, schema: &Schema) -> Index {
        let mut index = self.indexer.begin();
        groups(file, &indexed_columns(schema)).iter().for_each(|group| index.extend(group).unwrap());
        index
    }

    fn commit(&mut self, events: &[Event], horizon_micros: i64) {
        let mut rows = rows(&self.schema);
        let mut changes = Changes::default();
        changes.is_redrive = self.is_redrive;
        for (action, key, origin) in events {
            match action {
                Action::Upsert => {
                    let value = Some(Bytes::new());
                    let record = Record { offset: origin.offset, timestamp: 0, key: None, value, headers: Vec::new() };
                    rows.push_in(None, origin.partition, &Entry::new(record, TimestampType::CreateTime)).unwrap();
                    changes.upsert(key.as_bytes(), *origin);
                }
                Action::Delete => changes.delete(key.as_bytes(), *origin),
                _ => changes.truncate(*origin),
            }
        }
        let written = rows.finish().pop().map(|batch| changes.write(&self.schema, &batch).unwrap());
        let mut join = Join::new(Arc::new(changes), &self.indexer, self.truncate);
        for (file, _) in &self.tombstones {
            join.against_tombstones(&self.index(file, &tombstone_schema())).unwrap();
        }
        for number in 0..self.files.len() {
            let (file, deleted) = &self.files[number];
            let deleted = self.indexer.store(deleted).unwrap().load().unwrap();
            let removed = join.against_rows(&self.index(file, &self.schema), &deleted).unwrap();
            if !removed.is_empty() {
                let deletes = write_deletes("file", &removed).unwrap().bytes;
                let groups = groups(&deletes, &[Some(crate::parquet::DELETED_POSITION_ID)]);
                read_deletes(&groups[0], u64::MAX, &mut self.files[number].1).unwrap();
            }
        }
        self.files.extend(written.map(|written| (written.bytes, join.superseded())));
        self.tombstones.retain(|(_, last_micros)| *last_micros >= horizon_micros);
        self.tombstones.extend(join.tombstones(horizon_micros).unwrap().map(|(written, last)| (written.bytes, last)));
        self.truncate = join.truncate();
    }

    fn compact(&mut self) {
        let mut merge = Merge::new(&self.schema).unwrap();
        self.files.drain(..).for_each(|(file, deleted)| merge.add_without(file, deleted).unwrap());
        self.files.push((merge.finish().unwrap().bytes, RowSet::default()));
    }

    /// The key and the offset of each live row.
    fn content(&self) -> Vec<(String, i64)> {
        let ids = [names::KEY, names::OFFSET].map(|name| Some(self.schema.field(name).unwrap().id));
        let mut content = Vec::new();
        for (file, deleted) in &self.files {
            let mut all = Vec::new();
            for group in groups(file, &ids) {
                let mut keys = group.cursor::<ByteArrayType>(0).unwrap();
                let mut offsets = group.cursor::<Int64Type>(1).unwrap();
                for rows in group.steps(100) {
                    let pairs = keys.read(rows).unwrap().zip(offsets.read(rows).unwrap());
                    all.extend(pairs.map(|(key, at)| (key.unwrap().as_utf8().unwrap().to_owned(), *at.unwrap())));
                }
            }
            content.extend((0..).zip(all).filter(|(row, _)| !deleted.contains(*row)).map(|(_, pair)| pair));
        }
        content.sort();
        content
    }
}

fn play(seed: u64, events: i64, keys: u32, commit_events: usize) {
    let mut random = fastrand::Rng::with_seed(seed);
    let mut partitions = vec![VecDeque::<Event>::new(); random.usize(1..=4)];
    let mut model = BTreeMap::new();
    for offset in 0..events {
        let key = random.u32(..keys).to_string();
        let action = if random.i64(..).rem_euclid(events) == 0 {
            model.clear();
            Action::Truncate
        } else if random.u8(..4) == 0 {
            model.remove(&key);
            Action::Delete
        } else {
            model.insert(key.clone(), offset);
            Action::Upsert
        };
        let partition = random.usize(..partitions.len());
        let stamp = Stamp { micros: offset / 3, lsn: offset };
        partitions[partition].push_back((action, key, Origin { partition: partition as i32, offset, stamp }));
    }

    let mut table = Table::new();
    while partitions.iter().any(|partition| !partition.is_empty()) {
        let mut read = Vec::new();
        for _ in 0..random.u8(1..=3) {
            let partition = random.choice(&mut partitions).unwrap();
            read.extend(partition.drain(..partition.len().min(random.usize(..commit_events))));
        }
        let unread = partitions.iter().filter_map(|partition| Some(partition.front()?.2.stamp.micros));
        table.commit(&read, unread.min().unwrap_or(i64::MAX));
        if random.u8(..4) == 0 {
            table.compact();
        }
    }
    assert!(table.content() == Vec::from_iter(model), "seed {seed}");
    assert!(table.tombstones.is_empty());
}

#[test]
fn the_rows_are_those_of_a_map_however_the_partitions_are_read() {
    (0..30).for_each(|seed| play(seed, 300, 40, 40));
}

#[test]
fn indexes_of_many_blocks_find_the_same_rows() {
    (0..2).for_each(|seed| play(seed, 40_000, 15_000, 8000));
}

#[test]
fn a_redrive_replaces_no_newer_row_and_stays_behind_a_truncate() {
    let event = |action, key: &str, offset| {
        (action, key.to_owned(), Origin { partition: 0, offset, stamp: Stamp { micros: offset, lsn: 0 } })
    };
    let mut table = Table::new();
    table.commit(&[event(Action::Truncate, "", 2), event(Action::Upsert, "newer", 5)], i64::MAX);
    table.is_redrive = true;
    table.commit(&[("truncated", 1), ("newer", 3), ("missing", 4)].map(|(key, at)| event(Action::Upsert, key, at)), 0);
    table.commit(&[event(Action::Truncate, "", 2)], 0);
    assert_eq!(table.content(), [("missing".to_owned(), 4), ("newer".to_owned(), 5)]);
}

#[test]
fn the_ids_of_a_tombstone_file_are_fixed() {
    assert_eq!(indexed_columns(&tombstone_schema()), [1, 2, 3, 4].map(Some));
}
