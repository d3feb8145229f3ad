//! The pattern that `--topic` takes where it may mean several topics (Kafka: `IncludeList`).

use std::fmt;

use super::ToolError;
use crate::input::name_pattern::NamePattern;

/// A regular expression for whole names; a comma separates alternatives, except in a count such as `{1,3}`.
#[derive(Debug)]
pub(super) struct TopicPattern(NamePattern);

impl TopicPattern {
    pub(super) fn new(text: &str) -> Result<Self, ToolError> {
        let mut is_in_count = false;
        let alternative = |letter: char| {
            is_in_count = (is_in_count || letter == '{') && letter != '}';
            if letter == ',' && !is_in_count { '|' } else { letter }
        };
        let alternatives: String = text.chars().filter(|letter| *letter != ' ').map(alternative).collect();
        let pattern = alternatives.trim_matches(['"', '\'']);
        let whole = format!("^(?:{pattern})$").parse::<NamePattern>();
        whole.map(Self).map_err(|_| ToolError(format!("{text} is an invalid regex.")))
    }

    pub(super) fn matches(&self, topic: &str) -> bool {
        self.0.matches(topic)
    }
}

impl From<TopicPattern> for NamePattern {
    fn from(pattern: TopicPattern) -> Self {
        pattern.0
    }
}

impl fmt::Display for TopicPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_matches_whole_names() {
        let matching = |pattern: &str| {
            let pattern = TopicPattern::new(pattern).unwrap();
            ["a", "ab", "b.c"].into_iter().filter(|topic| pattern.matches(topic)).collect::<Vec<_>>()
        };
        assert_eq!(matching("a"), ["a"]);
        assert_eq!(matching("a.*"), ["a", "ab"]);
        assert_eq!(matching("'a, b.c'"), ["a", "b.c"]);
        assert_eq!(matching("[ab]{1,2},x"), ["a", "ab"]);
        assert!(TopicPattern::new("a(").is_err());
    }
}
