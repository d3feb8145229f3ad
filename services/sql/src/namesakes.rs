//! The columns of a topic's fields that would have one name in SQL, such as `userId` and `userID`. Pure.
//!
//! A table gives that name to the first field for good. The range of a topic moves, so here a name follows from its field alone.

use std::collections::{BTreeMap, HashSet};

use weir_table::types::Field;
use weir_table::types::names::{OURS, REST, column_name, is_ours};

use crate::syntax::{joined, readable_identifier};

/// The most remarks about one topic.
const MAX_REMARKS: usize = 5;

/// Names the namesakes at any depth, and returns whether a name has changed.
pub(crate) fn rename(fields: &mut [Field]) -> bool {
    let mut is_changed = false;
    for field in fields.iter_mut() {
        is_changed |= rename(field.kind.children_mut());
    }
    let groups = groups(fields);
    if groups.iter().all(|group| group.len() == 1) {
        return is_changed;
    }
    let mut taken: HashSet<String> = OURS.into_iter().chain([REST]).map(str::to_owned).collect();
    for group in &groups {
        for &index in group {
            let source = fields[index].source();
            let is_alike = |other: &usize| *other != index && fields[*other].source().eq_ignore_ascii_case(source);
            let keeps_spelling = group.len() > 1 && !source.is_empty() && !source.contains(char::is_control);
            let mut name = if keeps_spelling { source.to_owned() } else { column_name(source) };
            if group.iter().any(is_alike) {
                name += &capitals(source);
            }
            // DuckDB ignores only the case of ASCII letters.
            while !taken.insert(name.to_ascii_lowercase()) {
                name.push('_');
            }
            is_changed |= fields[index].name != name;
            fields[index].name = name;
        }
    }
    is_changed
}

/// Tells the column of each namesake.
pub(crate) fn remarks(fields: &[Field]) -> Vec<String> {
    let place =
        |index: usize| format!("{} is the column {}", fields[index].source(), readable_identifier(&fields[index].name));
    let alike = groups(fields).into_iter().filter(|group| group.len() > 1);
    let own = alike.map(|group| format!("fields have similar names, so {}", joined(group.into_iter().map(place))));
    own.chain(fields.iter().flat_map(|field| remarks(field.kind.children()))).take(MAX_REMARKS).collect()
}

/// The indexes of the fields that would share a name. The order does not depend on that of `fields`, and lone fields come first.
fn groups(fields: &[Field]) -> Vec<Vec<usize>> {
    let mut by_name = BTreeMap::<String, Vec<usize>>::new();
    for (index, field) in fields.iter().enumerate().filter(|(_, field)| !is_ours(field.source())) {
        by_name.entry(column_name(field.source()).to_lowercase()).or_default().push(index);
    }
    let mut groups = Vec::from_iter(by_name.into_values());
    groups.iter_mut().for_each(|group| group.sort_by_key(|index| fields[*index].source()));
    groups.sort_by_key(Vec::len);
    groups
}

/// The places of the capital letters as a suffix: `_5_6` for `userID`, and `_0` for `userid`.
fn capitals(name: &str) -> String {
    let places = name.chars().enumerate().filter(|(_, letter)| letter.is_ascii_uppercase());
    let suffix = String::from_iter(places.map(|(index, _)| format!("_{}", index + 1)));
    if suffix.is_empty() { "_0".to_owned() } else { suffix }
}
