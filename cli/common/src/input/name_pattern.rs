//! A pattern that chooses topics and the like by their names.

use std::fmt;
use std::str::FromStr;

use regex::bytes::{Regex, RegexBuilder};

/// A regular expression that matches a part of a name.
#[derive(Clone, Debug)]
pub struct NamePattern(Regex);

impl FromStr for NamePattern {
    type Err = String;

    /// `.`, `\d` and the like stand for ASCII alone, which keeps Unicode's tables out of the binary.
    fn from_str(text: &str) -> Result<Self, String> {
        RegexBuilder::new(text).unicode(false).build().map(Self).map_err(|error| error.to_string())
    }
}

impl fmt::Display for NamePattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl NamePattern {
    pub fn matches(&self, name: &str) -> bool {
        self.0.is_match(name.as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_finds_names_with_blanks_and_unicode() {
        let matches = |text: &str, name| text.parse::<NamePattern>().unwrap().matches(name);
        assert!(matches("^orders-", "orders-7") && !matches("^orders-", "my-orders-7"));
        assert!(matches("größe", "die größe ") && matches(r"\d$", "é1"));
        assert!("(".parse::<NamePattern>().unwrap_err().contains("unclosed group"));
    }
}
