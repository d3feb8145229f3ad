//! The rules for data in Kafka Connect's wrapper, in Debezium's change event, or in both.
//!
//! A path names a field inside the wrapper, with or without `payload` in front. A change event holds its row twice, so
//! `email`, `before.email` and `after.email` each mask both copies. A mask on all of `before` leaves `after` alone.
//! Any mask on a row also removes the texts that repeat the row's values: MySQL's statement and MongoDB's updated fields.

use weir_json::Json;

use super::rule::{Field, Rule, is_same};
use crate::connect::Wrapper;

const WRAPPER_MEMBERS: [&str; 2] = ["schema", "payload"];
const ROWS: [&str; 2] = ["before", "after"];
/// The other members of a change event.
const EVENT_MEMBERS: [&str; 7] = ["op", "source", "transaction", "ts_ms", "ts_us", "ts_ns", "updateDescription"];
/// The texts in those members that repeat values of the row.
const ROW_TEXTS: [[&str; 2]; 2] = [["source", "query"], ["updateDescription", "updatedFields"]];

/// The rules for keys or for values.
#[derive(Clone, Debug, Default)]
pub(crate) struct Layouts {
    pub(crate) bare: Rule,
    change: Rule,
    wrapped: Rule,
    wrapped_change: Rule,
}

impl Layouts {
    pub(super) fn new(bare: Rule) -> Self {
        let payload = moved_into(&bare, &["payload"], &WRAPPER_MEMBERS);
        Self {
            change: for_change_event(&bare),
            wrapped: with_members(&bare, &["payload"], &payload),
            wrapped_change: with_members(&bare, &["payload"], &for_change_event(&payload)),
            bare,
        }
    }

    /// The rule for a record of a schema with these fields.
    pub(super) fn for_fields<'a>(&self, names: impl Iterator<Item = &'a str>) -> &Rule {
        if is_change_event(names) { &self.change } else { &self.bare }
    }

    /// The rule for all of `json`, and its wrapper if it has one.
    pub(super) fn for_json<'a>(&self, json: Json<'a>) -> (&Rule, Option<Wrapper<'a>>) {
        let names = |json: Json<'a>| json.members().map(|(name, _)| name.text().trim_matches('"'));
        match Wrapper::of(json) {
            None => (self.for_fields(names(json)), None),
            Some(wrapper) if is_change_event(names(wrapper.payload)) => (&self.wrapped_change, Some(wrapper)),
            Some(wrapper) => (&self.wrapped, Some(wrapper)),
        }
    }

    /// Whether text that is not valid JSON looks like an object with one of the outermost fields.
    pub(crate) fn is_named_in(&self, text: &[u8]) -> bool {
        let is_masked = |name: &[u8]| self.bare.fields().iter().any(|it| name.eq_ignore_ascii_case(it.name.as_bytes()));
        text.trim_ascii_start().starts_with(b"{") && text.split(|byte| *byte == b'"').any(is_masked)
    }
}

fn is_change_event<'a>(names: impl Iterator<Item = &'a str>) -> bool {
    let mut has_op = false;
    let mut has_row = false;
    for name in names {
        has_op |= name == "op";
        has_row |= ROWS.contains(&name);
    }
    has_op && has_row
}

fn for_change_event(rule: &Rule) -> Rule {
    let mut event = with_members(rule, &ROWS, &moved_into(rule, &ROWS, &EVENT_MEMBERS));
    if rule.fields().iter().any(|field| !field.is_guess && !is_among(field, &EVENT_MEMBERS)) {
        for [member, text] in ROW_TEXTS {
            let text = Field { rule: Rule::Omit, ..Field::default() }.named(text);
            event.merge_field(&Field { rule: Rule::Within(vec![text]), ..Field::default() }.named(member).guessed());
        }
    }
    event
}

fn is_among(field: &Field, names: &[&str]) -> bool {
    names.iter().any(|name| is_same(name, &field.name))
}

/// The rule for the content of `holders`: the paths inside any of them, and the paths that leave them out. A path that
/// begins with one of the envelope's own `members` becomes a guess.
fn moved_into(rule: &Rule, holders: &[&str], members: &[&str]) -> Rule {
    let mut content = Rule::Keep;
    for holder in rule.fields().iter().filter(|field| is_among(field, holders) && field.rule.is_within()) {
        content.merge(&holder.rule);
    }
    for field in rule.fields() {
        if is_among(field, members) {
            content.merge_field(&field.guessed());
        } else if !is_among(field, holders) {
            content.merge_field(field);
        }
    }
    content
}

fn with_members(rule: &Rule, names: &[&str], content: &Rule) -> Rule {
    let mut rule = rule.clone();
    for name in names {
        rule.merge_field(&Field { name: (*name).to_owned(), rule: content.clone(), ..Field::default() });
    }
    rule
}
