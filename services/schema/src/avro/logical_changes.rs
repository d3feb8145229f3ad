//! The changes of logical types that pass the [rules](super::rules), although a reader then sees other values than were
//! written. Avro's specification lets two decimals match only with equal scale and precision, but Java does not check that.

use std::collections::{HashSet, VecDeque};

use super::AvroSchema;
use super::compatibility::{MAX_PAIRS, MAX_STEPS};
use super::fault::path_text;
use super::rules::{Pair, Rules};
use super::types::{Kind, Type};
use crate::limits::MAX_WARNINGS;
use crate::ordered_json::Json;

/// One sentence for each change. It searches only as far as a comparison may.
pub(super) fn describe(new: &AvroSchema, old: &AvroSchema) -> Vec<String> {
    let rules = Rules { reader: &new.types, writer: &old.types };
    let root = Pair { reader: new.root, writer: old.root };
    // Each field that was entered, with the index of the field around it.
    let mut fields: Vec<(&str, Option<usize>)> = Vec::new();
    let mut pending = VecDeque::from([(root, None)]);
    let mut records = HashSet::new();
    let mut warnings = Vec::new();
    let mut steps = 0;
    while let Some((pair, place)) = pending.pop_front()
        && warnings.len() < MAX_WARNINGS
        && steps <= MAX_STEPS
        && fields.len() <= MAX_PAIRS
    {
        // Every cycle passes through a record.
        if matches!(new.types[pair.reader].kind, Kind::Record(_)) && !records.insert(pair) {
            continue;
        }
        if let Some(change) = change(&new.types[pair.reader], &old.types[pair.writer]) {
            let outwards = std::iter::successors(place, |index: &usize| fields[*index].1);
            let mut path: Vec<_> = outwards.map(|index| fields[index].0).collect();
            path.reverse();
            warnings.push(format!("at {}, {change}: add a new field instead", path_text(&path)));
        }
        let found = rules.apply(pair);
        steps += 1 + found.steps;
        for (inner, field) in found.inner {
            fields.extend(field.map(|name| (name, place)));
            pending.push_back((inner, if field.is_some() { Some(fields.len() - 1) } else { place }));
        }
    }
    warnings
}

fn change(new: &Type, old: &Type) -> Option<String> {
    if let (Some(new), Some(old)) = (new.decimal, old.decimal) {
        let effect = if new.scale == old.scale {
            "so a reader may reject the other version's values"
        } else {
            "so a reader may move the point in the other version's values"
        };
        return (new != old).then(|| format!("{old} becomes {new}, {effect}"));
    }
    let (new, old) = (logical_type(new)?, logical_type(old)?);
    (new != old)
        .then(|| format!("{old:.100} becomes {new:.100}, and readers do not convert the other version's values"))
}

fn logical_type(node: &Type) -> Option<&str> {
    match node.attributes.iter().find(|(key, _)| key == "logicalType")? {
        (_, Json::String(name)) => Some(name),
        _ => None,
    }
}
