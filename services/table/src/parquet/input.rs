//! A file that is merged, and the place of a column in it. Columns are found by id, so their names and order may change.

use std::collections::HashMap;

use bytes::Bytes;
use parquet::basic::Repetition;
use parquet::file::reader::{FileReader, SerializedFileReader};
use parquet::schema::types::TypePtr;

use super::{ParquetError, checksum};
use crate::types::Leaf;

pub(super) struct Input {
    pub(super) bytes: Bytes,
    pub(super) reader: SerializedFileReader<Bytes>,
    fields: HashMap<i32, StoredField>,
}

/// A field at any depth, as the file has it.
struct StoredField {
    is_optional: bool,
    /// The index of the first column at or below it.
    column: usize,
}

/// The stored column from which a leaf gets its levels.
///
/// A leaf that the file lacks is null. But its levels must tell the same as its siblings' about the structs and lists
/// around it, so it takes those of a sibling, cut at the innermost field that both share.
pub(super) struct Origin {
    pub(super) column: usize,
    /// Whether that column is the leaf itself.
    pub(super) has_values: bool,
    /// The new definition level for each stored one. The last also serves for all higher ones.
    definitions: Vec<i16>,
    /// The number of shared lists and maps.
    max_repetition: i16,
}

impl Input {
    pub(super) fn open(bytes: Bytes) -> Result<Self, ParquetError> {
        checksum::verify(&bytes)?;
        let (reader, mut fields) = (SerializedFileReader::new(bytes.clone())?, HashMap::new());
        index(reader.metadata().file_metadata().schema().get_fields(), &mut 0, &mut fields);
        Ok(Self { bytes, reader, fields })
    }

    /// The memory that it takes. In a small file of a wide table, that is mostly the parsed footer.
    pub(super) fn size_bytes(&self) -> usize {
        self.bytes.len() + self.reader.metadata().memory_size()
    }

    /// `None` if the file lacks even the outermost field of `leaf`.
    pub(super) fn origin(&self, leaf: &Leaf<'_>) -> Result<Option<Origin>, ParquetError> {
        let (mut column, mut definitions, mut level, mut max_repetition) = (None, Vec::new(), 0, 0);
        for field in &leaf.path {
            let stored = self.fields.get(&field.id);
            if field.required && stored.is_none_or(|stored| stored.is_optional) {
                return Err(ParquetError::Unfit(field.id));
            }
            let Some(stored) = stored else { break };
            column = Some(stored.column);
            definitions.extend(stored.is_optional.then_some(level));
            level += i16::from(!field.required);
            if field.kind.is_repeated() {
                definitions.push(level);
                level += 1;
                max_repetition += 1;
            }
        }
        definitions.push(level);
        let has_values = self.fields.contains_key(&leaf.id);
        Ok(column.map(|column| Origin { column, has_values, definitions, max_repetition }))
    }
}

impl Origin {
    /// Turns stored levels into the leaf's.
    pub(super) fn translate(&self, definitions: &mut Vec<i16>, repetitions: &mut Vec<i16>) {
        if !self.has_values {
            let mut is_shared = repetitions.iter().map(|level| *level <= self.max_repetition);
            definitions.retain(|_| is_shared.next() == Some(true));
            repetitions.retain(|level| *level <= self.max_repetition);
        }
        let last = self.definitions.len() - 1;
        definitions.iter_mut().for_each(|level| *level = self.definitions[last.min(*level as usize)]);
    }
}

fn index(nodes: &[TypePtr], next_column: &mut usize, fields: &mut HashMap<i32, StoredField>) {
    for node in nodes {
        let info = node.get_basic_info();
        if info.has_id() {
            let is_optional = info.repetition() == Repetition::OPTIONAL;
            fields.insert(info.id(), StoredField { is_optional, column: *next_column });
        }
        if node.is_primitive() {
            *next_column += 1;
        } else {
            index(node.get_fields(), next_column, fields);
        }
    }
}
