//! New and wider columns. A column is never dropped, renamed or narrowed, and an id is never used again.

use std::collections::{HashMap, HashSet};

use super::{Field, Schema, Type, names};

/// A column has a type that cannot hold the values of its field.
#[derive(Debug, PartialEq, thiserror::Error)]
#[error("the column {column} has the type {has:.200}, but its field needs {needs:.200}")]
pub struct Conflict {
    column: String,
    has: String,
    needs: String,
}

impl Schema {
    /// This schema with the changes that let it hold rows of `needed`. It equals `self` if none is needed.
    ///
    /// Columns are matched by their [source](Field::source), and the ids in `needed` are ignored. New columns get ids
    /// above `last_column_id`. Required columns become optional, since any record may be a tombstone.
    pub fn union(&self, needed: &Self, last_column_id: i32) -> Result<Self, Conflict> {
        let mut fields = self.fields.clone();
        let mut last_id = last_column_id.max(self.highest_id());
        unite_fields(&mut fields, &needed.fields, true, &mut last_id)?;
        fields.iter_mut().for_each(make_optional);
        Ok(Self { schema_id: self.schema_id, identifier_field_ids: Vec::new(), fields })
    }
}

fn unite_fields(fields: &mut Vec<Field>, needed: &[Field], is_outer: bool, last_id: &mut i32) -> Result<(), Conflict> {
    let mut missing: HashMap<_, _> = needed.iter().map(|field| (field.source(), field)).collect();
    let by_source = missing.clone();
    for field in fields.iter_mut() {
        if let Some(needed) = by_source.get(field.source()) {
            missing.remove(field.source());
            unite(field, &needed.kind, last_id)?;
            field.set_content(needed.content());
            if needed.has_misfits() {
                field.note_misfits();
            }
        }
    }
    // The fields of the value have no rank, and so come first.
    let rank = |field: &Field| {
        let mut ours = names::OURS.into_iter().chain([names::REST_SOURCE]).chain(names::STAMP_SOURCES);
        ours.position(|ours| is_outer && ours == field.source())
    };
    let mut taken: HashSet<_> = fields.iter().map(|field| field.name.to_lowercase()).collect();
    let reserved: Vec<_> = names::reserved().filter(|_| is_outer).collect();
    for needed in needed.iter().filter(|field| missing.contains_key(field.source())) {
        let mut new = emptied(needed, last_id);
        let mut claim = |name: String| (rank(needed).is_some() || !reserved.contains(&name)) && taken.insert(name);
        let mut number = 1;
        while !claim(new.name.to_lowercase()) {
            number += 1;
            new = if new.doc.is_none() { new.named_for_sql() } else { new };
            new.name = format!("{}_{number}", needed.name);
        }
        unite(&mut new, &needed.kind, last_id)?;
        let later = fields.iter().rev().take_while(|field| rank(field) > rank(needed)).count();
        fields.insert(fields.len() - later, new);
    }
    Ok(())
}

fn unite(field: &mut Field, needed: &Type, last_id: &mut i32) -> Result<(), Conflict> {
    let inner = match (&mut field.kind, needed) {
        (Type::Primitive(has), Type::Primitive(needs)) if let Some(widest) = has.widest(*needs) => {
            *has = widest;
            Ok(())
        }
        (Type::Struct(fields), Type::Struct(needed)) => unite_fields(fields, needed, false, last_id),
        (has @ Type::List(_), Type::List(_)) | (has @ Type::Map(_), Type::Map(_)) => {
            let mut parts = has.children_mut().iter_mut().zip(needed.children());
            parts.try_for_each(|(part, needed)| unite(part, &needed.kind, last_id))
        }
        (has, _) => {
            return Err(Conflict { column: field.name.clone(), has: has.to_string(), needs: needed.to_string() });
        }
    };
    inner.map_err(|conflict| Conflict { column: format!("{}.{}", field.name, conflict.column), ..conflict })
}

/// A copy with new ids, whose structs have no fields yet.
fn emptied(field: &Field, last_id: &mut i32) -> Field {
    *last_id = last_id.saturating_add(1);
    let id = *last_id;
    let kind = match &field.kind {
        Type::Primitive(primitive) => Type::Primitive(*primitive),
        Type::Struct(_) => Type::Struct(Vec::new()),
        Type::List(element) => Type::List(emptied(element, last_id).into()),
        Type::Map(entry) => Type::Map(entry.each_ref().map(|part| emptied(part, last_id)).into()),
    };
    Field { id, name: field.name.clone(), required: field.required, kind, doc: field.doc.clone() }
}

fn make_optional(field: &mut Field) {
    field.required = false;
    match &mut field.kind {
        Type::Map(entry) => make_optional(&mut entry[1]),
        other => other.children_mut().iter_mut().for_each(make_optional),
    }
}
