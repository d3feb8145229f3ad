//! A schema as the list of its Parquet columns. Lists and maps have Parquet's three levels.

use super::{Field, Primitive, Schema, Type};

/// A field of a primitive type, at any depth.
#[derive(Debug)]
pub struct Leaf<'a> {
    /// The field's id.
    pub id: i32,
    /// The field's type.
    pub primitive: Primitive,
    /// The fields from the outermost to this one.
    pub path: Vec<&'a Field>,
}

impl Leaf<'_> {
    /// The definition level of a value that is not null.
    pub(crate) fn max_definition(&self) -> i16 {
        self.path.iter().filter(|field| !field.required).count() as i16 + self.max_repetition()
    }

    /// The number of lists and maps around it.
    pub(crate) fn max_repetition(&self) -> i16 {
        self.path.iter().filter(|field| field.kind.is_repeated()).count() as i16
    }
}

impl Schema {
    /// All leaves, in the order of a data file's columns.
    pub fn leaves(&self) -> Vec<Leaf<'_>> {
        let mut leaves = Vec::new();
        collect(&self.fields, &mut Vec::new(), &mut leaves);
        leaves
    }
}

fn collect<'a>(fields: &'a [Field], path: &mut Vec<&'a Field>, leaves: &mut Vec<Leaf<'a>>) {
    for field in fields {
        path.push(field);
        match field.kind {
            Type::Primitive(primitive) => leaves.push(Leaf { id: field.id, primitive, path: path.clone() }),
            _ => collect(field.kind.children(), path, leaves),
        }
        path.pop();
    }
}
