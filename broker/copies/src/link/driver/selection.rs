//! The patterns that choose the topics and the groups of a link.

use regex::bytes::{Regex, RegexBuilder};
use weir_client::host::SCHEMAS_TOPIC;
use weir_protocol::link::{Extra, LinkSettings};

const MAX_PATTERNS: usize = 10_000;
/// The memory of one compiled pattern, in bytes.
const MAX_PATTERN_BYTES: usize = 64 << 10;

/// The beginnings of the names that brokers and their vendors' tools use, such as MSK's canary, which never rests.
const RESERVED: [&str; 3] = ["__", "_confluent", "_redpanda"];

/// A link's patterns, compiled. Each matches a whole name.
#[derive(Debug)]
pub(in crate::link) struct Selection {
    topics: Vec<(String, Regex)>,
    excluded_topics: Vec<(String, Regex)>,
    excluded_groups: Vec<(String, Regex)>,
    has_schemas: bool,
}

impl Selection {
    pub(in crate::link) fn new(settings: &LinkSettings) -> Result<Self, String> {
        Ok(Self {
            topics: compile(&settings.topics)?,
            excluded_topics: compile(&settings.exclude_topics)?,
            excluded_groups: compile(&settings.exclude_groups)?,
            has_schemas: settings.copies(Extra::Schemas),
        })
    }

    /// A reserved name is chosen only by a pattern that begins like it.
    pub(super) fn has_topic(&self, name: &str) -> bool {
        let is_reserved = is_reserved(name);
        let chooses = |(text, regex): &(String, Regex)| {
            regex.is_match(name.as_bytes()) && (!is_reserved || text.starts_with('_'))
        };
        let is_chosen = if name == SCHEMAS_TOPIC {
            self.has_schemas
        } else {
            self.topics.is_empty() && !is_reserved || self.topics.iter().any(chooses)
        };
        is_chosen && !matches(&self.excluded_topics, name)
    }

    /// Whether only its reserved name keeps a topic from being chosen.
    pub(super) fn is_reserved_only(&self, name: &str) -> bool {
        let is_covered = || self.topics.is_empty() || matches(&self.topics, name);
        is_reserved(name) && is_covered() && !matches(&self.excluded_topics, name) && !self.has_topic(name)
    }

    pub(super) fn has_group(&self, name: &str) -> bool {
        !name.starts_with("__") && !matches(&self.excluded_groups, name)
    }

    /// The patterns for topics that match none of `names`.
    pub(super) fn unmatched<'a>(
        &'a self,
        names: impl Iterator<Item = &'a str> + Clone,
    ) -> impl Iterator<Item = &'a str> {
        unmatched(&self.topics, names)
    }

    /// The patterns for excluded topics that match none of `names`.
    pub(super) fn unmatched_exclusions<'a>(
        &'a self,
        names: impl Iterator<Item = &'a str> + Clone,
    ) -> impl Iterator<Item = &'a str> {
        unmatched(&self.excluded_topics, names)
    }

    /// The patterns for excluded groups that match none of `names`.
    pub(super) fn unmatched_groups<'a>(
        &'a self,
        names: impl Iterator<Item = &'a str> + Clone,
    ) -> impl Iterator<Item = &'a str> {
        unmatched(&self.excluded_groups, names)
    }
}

fn is_reserved(name: &str) -> bool {
    RESERVED.iter().any(|start| name.starts_with(start))
}

fn unmatched<'a>(
    patterns: &'a [(String, Regex)],
    names: impl Iterator<Item = &'a str> + Clone,
) -> impl Iterator<Item = &'a str> {
    let unmatched = patterns.iter().filter(move |(_, regex)| !names.clone().any(|it| regex.is_match(it.as_bytes())));
    unmatched.map(|(text, _)| text.as_str())
}

fn matches(patterns: &[(String, Regex)], name: &str) -> bool {
    patterns.iter().any(|(_, regex)| regex.is_match(name.as_bytes()))
}

fn compile(patterns: &[String]) -> Result<Vec<(String, Regex)>, String> {
    if patterns.len() > MAX_PATTERNS {
        return Err(format!("an option accepts at most {MAX_PATTERNS} patterns"));
    }
    let build = |text: &str| RegexBuilder::new(text).unicode(false).size_limit(MAX_PATTERN_BYTES).build();
    let compile = |text: &String| {
        // Alone first: `a)|(b` would be valid within the parentheses.
        let regex = build(text).and_then(|_| build(&format!("^(?:{text})$"))).map_err(|error| {
            let cause = error.to_string();
            let cause = cause.lines().last().unwrap_or_default().trim_start_matches("error: ");
            format!("the pattern {text} is not a regular expression ({cause}): .* stands for any characters")
        });
        Ok((text.clone(), regex?))
    };
    patterns.iter().map(compile).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAMES: [&str; 6] =
        ["orders", "orders-dlq", "my-orders", "_schemas", "__amazon_msk_canary", "_confluent-metrics"];

    fn chosen(topics: &[&str], excluded: &[&str]) -> Vec<&'static str> {
        let owned = |patterns: &[&str]| patterns.iter().map(|it| (*it).to_owned()).collect();
        let settings =
            LinkSettings { topics: owned(topics), exclude_topics: owned(excluded), ..LinkSettings::default() };
        let selection = Selection::new(&settings).unwrap();
        NAMES.into_iter().filter(|name| selection.has_topic(name)).collect()
    }

    #[test]
    fn a_pattern_matches_whole_names_and_schemas_come_with_any() {
        assert_eq!(chosen(&["orders"], &[]), ["orders", "_schemas"]);
        assert_eq!(chosen(&["orders.*"], &[".*-dlq|_schemas"]), ["orders"]);
    }

    #[test]
    fn reserved_topics_come_only_when_they_are_named() {
        assert_eq!(chosen(&[], &[]), NAMES[..4]);
        assert_eq!(chosen(&[".*"], &[]), NAMES[..4]);
        assert_eq!(chosen(&["_confluent.*"], &[]), ["_schemas", "_confluent-metrics"]);
    }

    #[test]
    fn a_wrong_pattern_is_named_in_one_line() {
        for pattern in ["*", "a)|(b", "(a{99}){99}{99}"] {
            let error = compile(&[pattern.to_owned()]).unwrap_err();
            assert!(error.contains(pattern) && !error.contains('\n'), "{error}");
        }
    }
}
