//! The filters of deliveries, which are the event patterns of AWS Lambda with its habits, and the queries of searches. Pure.
//!
//! | file | owns |
//! |---|---|
//! | `comparison` | one alternative for a scalar: a literal, or an operator |
//! | `order` | the bound of a query's `<` or `>`: a number, a time, a duration or a text |
//! | `like` | the pattern of a query's `like` or `contains` |
//! | `pattern` | objects of fields, and `$or` |
//! | `content` | a key, a value or the headers as a rule sees them |
//! | `query` | the same rules, written as `status = "PAID" and total > 800`, for a search |
//!
//! A rule cannot read a record of another form than it expects. The caller decides what becomes of such a record.

mod comparison;
mod content;
mod like;
mod order;
mod pattern;
pub mod query;
#[cfg(test)]
mod tests;

use std::cell::Cell;

use weir_json::{Json, Kind};
use weir_table::entry::Part;

pub(crate) use self::content::{Content, headers_as_json};
use self::pattern::{Pattern, Rule};

const PARTS: [&str; 3] = ["key", "value", "headers"];
/// Lambda's limits.
const MAX_PATTERNS: usize = 10;
const MAX_PATTERN_CHARS: usize = 4096;

/// Patterns of which a record must match one. Without any, every record passes.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    patterns: Vec<Pattern>,
    /// Whether a pattern looks at each of [`PARTS`].
    reads: [bool; 3],
}

/// A record as a filter sees it.
#[derive(Clone, Copy)]
pub(crate) struct Parts<'a> {
    pub(crate) key: Content<'a>,
    pub(crate) value: Content<'a>,
    pub(crate) headers: Content<'a>,
}

/// The outcome for one record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FilterOutcome {
    Match,
    NoMatch,
    /// No pattern matches, but one would if its rule on this part were ignored.
    Unreadable(Part),
}

impl Filter {
    /// Reads patterns. The error tells how to mend the first that is wrong.
    pub fn parse(patterns: &[String]) -> Result<Self, String> {
        if patterns.len() > MAX_PATTERNS || patterns.iter().any(|text| text.chars().count() > MAX_PATTERN_CHARS) {
            return Err(format!(
                "a delivery takes up to {MAX_PATTERNS} patterns of up to {MAX_PATTERN_CHARS} characters"
            ));
        }
        let patterns: Vec<_> = patterns.iter().map(|text| parse_one(text)).collect::<Result<_, _>>()?;
        let reads = PARTS.map(|part| patterns.iter().flat_map(Pattern::rules).any(|(name, _)| name == part));
        Ok(Self { patterns, reads })
    }

    /// Whether it has no pattern.
    pub(crate) fn is_empty(&self) -> bool {
        self.patterns.is_empty()
    }

    /// Whether a pattern looks at this part.
    pub(crate) fn reads(&self, part: Part) -> bool {
        self.reads[part as usize]
    }

    pub(crate) fn reads_headers(&self) -> bool {
        self.reads[2]
    }

    /// `on_match` gets the index of each pattern that matches.
    pub(crate) fn judge(&self, parts: Parts<'_>, mut on_match: impl FnMut(usize)) -> FilterOutcome {
        let unreadable = Cell::new(None);
        let passes = |name: &str, rule: &Rule, if_unreadable: bool| {
            let (content, part) = match name {
                "key" => (parts.key, Some(Part::Key)),
                "value" => (parts.value, Some(Part::Value)),
                _ => (parts.headers, None),
            };
            content.passes(rule).unwrap_or_else(|| {
                unreadable.set(part);
                if_unreadable
            })
        };
        let mut is_match = self.is_empty();
        for (index, pattern) in self.patterns.iter().enumerate() {
            if pattern.holds(&|name, rule| passes(name, rule, false)) {
                is_match = true;
                on_match(index);
            }
        }
        let could_match = || self.patterns.iter().any(|pattern| pattern.holds(&|name, rule| passes(name, rule, true)));
        match unreadable.get() {
            _ if is_match => FilterOutcome::Match,
            Some(part) if could_match() => FilterOutcome::Unreadable(unreadable.get().unwrap_or(part)),
            _ => FilterOutcome::NoMatch,
        }
    }
}

fn parse_one(text: &str) -> Result<Pattern, String> {
    let json = Json::parse(text.as_bytes()).filter(|json| json.kind() == Kind::Object);
    let json = json.ok_or(r#"the pattern is not an object of JSON: write it like '{"value": {"country": ["DE"]}}'"#)?;
    let pattern = Pattern::parse(json, 0)?;
    for (name, rule) in pattern.rules() {
        if !PARTS.contains(&name) {
            return Err(format!(
                r#"a pattern begins with "value", "key" or "headers": write {{"value": {{{name:?}: ...}}}}"#
            ));
        }
        if name == "headers" && matches!(rule, Rule::OneOf(_)) {
            return Err(r#"a pattern on headers names them: write {"headers": {"tenant": ["a"]}}"#.to_owned());
        }
    }
    Ok(pattern)
}
