//! Divides the rows of a commit among the partitions of the table's default spec.
//!
//! Partitions are computed from the finished columns, so they show no more than the masks let into the file. A null,
//! and so a value that did not fit its column, is a partition like any other. Rows that get no file of their partition
//! share one file under the spec without fields. Engines read that file for every filter that its statistics allow.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::HashMap;

use super::metadata::Metadata;
use super::partition::Partition;
use super::transform::{Scalar, Transform};
use crate::columns::{Batch, Column, Values};
use crate::types::Leaf;

/// The most partitions of a commit.
const MAX_FILES: usize = 256;
/// The most columns in all of these files. Each takes memory, however few values it has.
const MAX_COLUMNS: usize = 64_000;
/// If there are more partitions than files, each needs this many rows. Unique values then cost one file a commit.
const MIN_ROWS: usize = 100;
/// The most partitions whose rows are counted.
const MAX_CANDIDATES: usize = 1 << 14;
/// The candidate of the rows that name no partition.
const UNPARTITIONED: u16 = 0;

type Key<'a> = Vec<Option<Scalar<'a>>>;

impl Metadata {
    /// Returns the rows of each file, with their partition in the default spec, or `None` for the spec without fields.
    pub fn divide(&self, batch: Batch) -> Vec<(Option<Partition>, Batch)> {
        let Some(sources) = self.sources(self.spec()).filter(|sources| !sources.is_empty()) else {
            return vec![(None, batch)];
        };
        let columns: Vec<_> = sources.iter().map(|(_, leaf)| batch.column(leaf)).collect();
        let (mut owners, candidates) = candidates(&sources, &columns, batch.rows());
        let mut rows = vec![0; candidates.len() + 1];
        owners.iter().for_each(|candidate| rows[usize::from(*candidate)] += 1);

        let max_files = (MAX_COLUMNS / self.schema().leaves().len()).clamp(1, MAX_FILES);
        let mut chosen = Vec::from_iter(candidates);
        if chosen.len() > max_files {
            chosen.retain(|(_, candidate)| rows[usize::from(*candidate)] >= MIN_ROWS);
        }
        chosen.sort_unstable_by_key(|(_, candidate)| (Reverse(rows[usize::from(*candidate)]), *candidate));
        chosen.truncate(max_files);

        let mut file_of = vec![0; rows.len()];
        let mut partitions = vec![None];
        for (key, candidate) in chosen {
            file_of[usize::from(candidate)] = partitions.len() as u16;
            partitions.push(Some(Partition(key.into_iter().map(|it| it.map(Scalar::into_owned)).collect())));
        }
        drop(columns);
        owners.iter_mut().for_each(|owner| *owner = file_of[usize::from(*owner)]);
        let batches = batch.split(&owners, partitions.len());
        partitions.into_iter().zip(batches).filter(|(_, batch)| batch.rows() > 0).collect()
    }
}

/// Numbers the partitions from 1 on, and returns the number of each row with them.
fn candidates<'a>(
    sources: &[(Transform, Leaf<'_>)],
    columns: &'a [Column],
    rows: usize,
) -> (Vec<u16>, HashMap<Key<'a>, u16>) {
    let depth = |leaf: &Leaf<'_>| leaf.path.iter().filter(|field| !field.required).count() as i16;
    let depths: Vec<_> = sources.iter().map(|(_, leaf)| depth(leaf)).collect();
    let mut next_values = vec![0; columns.len()];
    let mut known = HashMap::new();
    let mut key = Key::new();
    let candidate_of = |row: usize| {
        key.clear();
        for (index, (transform, leaf)) in sources.iter().enumerate() {
            if columns[index].definitions[row] < depths[index] {
                key.push(None);
                continue;
            }
            let value = scalar(&columns[index].values, next_values[index]);
            next_values[index] += 1;
            key.extend(value.and_then(|value| transform.apply(leaf.primitive, value)).map(Some));
        }
        match known.get(&key) {
            Some(candidate) => *candidate,
            None if key.len() < sources.len() || known.len() == MAX_CANDIDATES => UNPARTITIONED,
            None => {
                let candidate = known.len() as u16 + 1;
                known.insert(key.clone(), candidate);
                candidate
            }
        }
    };
    ((0..rows).map(candidate_of).collect(), known)
}

fn scalar(values: &Values, index: usize) -> Option<Scalar<'_>> {
    Some(match values {
        Values::Boolean(truths) => Scalar::Bytes(Cow::Borrowed(if truths[index] { b"\x01" } else { b"\0" })),
        Values::Int(numbers) => Scalar::Number(numbers[index].into()),
        Values::Long(numbers) => Scalar::Number(numbers[index]),
        Values::Bytes { data, ends } => {
            let start = index.checked_sub(1).map_or(0, |before| ends[before]);
            Scalar::Bytes(data[start as usize..ends[index] as usize].into())
        }
        Values::Fixed { data, length } => Scalar::Bytes(data[index * length..][..*length].into()),
        Values::Float(_) | Values::Double(_) => return None,
    })
}
