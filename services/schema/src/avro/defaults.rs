//! Checks the defaults of a new schema, exactly as far as Java does: any branch of a union may match, and any string
//! passes for bytes, a fixed type or an enum.

use std::collections::HashMap;

use super::scalar::non_finite;
use super::types::{Field, Kind, TypeId, Types};
use crate::limits::MAX_PAYLOAD_DEPTH;
use crate::ordered_json::Json;

/// The most values that are visited for one schema. A default includes those of the fields that it leaves out.
const MAX_STEPS: usize = 1_000_000;

/// Checks the records from `first` on.
pub(super) fn check(types: &Types, first: TypeId) -> Result<(), String> {
    let mut checker = Checker { types, steps: 0, gave_up: false };
    for owner in types.since(first) {
        let Kind::Record(record) = &owner.kind else { continue };
        for field in record.fields.iter().filter(|field| field.default.is_some()) {
            if checker.default_fits(field, 0) {
                continue;
            }
            let reason = if checker.gave_up {
                "the default contains itself, or is too large or too deep to check".to_owned()
            } else {
                format!("the default does not fit the type {}", types[field.type_id])
            };
            return Err(format!("in {owner}: field {}: {reason}", field.name));
        }
    }
    Ok(())
}

struct Checker<'a> {
    types: &'a Types,
    steps: usize,
    gave_up: bool,
}

impl Checker<'_> {
    fn default_fits(&mut self, field: &Field, depth: usize) -> bool {
        let Some(default) = &field.default else { return false };
        self.steps += 1;
        match (&self.types[field.type_id].kind, &default.json) {
            (Kind::Float | Kind::Double, Json::String(text)) => non_finite(text).is_some(),
            (_, json) => self.fits(field.type_id, json, depth),
        }
    }

    fn fits(&mut self, id: TypeId, json: &Json, depth: usize) -> bool {
        self.steps += 1;
        self.gave_up |= self.steps > MAX_STEPS || depth > MAX_PAYLOAD_DEPTH;
        match (&self.types[id].kind, json) {
            _ if self.gave_up => false,
            (Kind::Null, Json::Null)
            | (Kind::Boolean, Json::Bool(_))
            | (Kind::Float | Kind::Double, Json::Number(_))
            | (Kind::String | Kind::Bytes | Kind::Fixed(_) | Kind::Enum(_), Json::String(_)) => true,
            (Kind::Int, Json::Number(number)) => number.as_i64().is_some_and(|it| i32::try_from(it).is_ok()),
            (Kind::Long, Json::Number(number)) => number.is_i64(),
            (Kind::Array(item), Json::Array(items)) => items.iter().all(|it| self.fits(*item, it, depth + 1)),
            (Kind::Map(value), Json::Object(members)) => members.iter().all(|it| self.fits(*value, &it.1, depth + 1)),
            (Kind::Union(branches), _) => branches.iter().any(|&branch| self.fits(branch, json, depth)),
            (Kind::Record(record), Json::Object(members)) => {
                // Hashing a key costs about one step for 16 bytes.
                self.steps += members.iter().map(|(key, _)| 1 + key.len() / 16).sum::<usize>();
                let given: HashMap<_, _> = members.iter().map(|(key, value)| (key, value)).collect();
                record.fields.iter().all(|field| match given.get(&field.name) {
                    Some(value) => self.fits(field.type_id, value, depth + 1),
                    None => self.default_fits(field, depth + 1),
                })
            }
            _ => false,
        }
    }
}
