//! `ssl.principal.mapping.rules` (KIP-371): turns the distinguished name of a client's certificate into the name of its
//! principal, as Kafka's `SslPrincipalMapper` does.
//!
//! ```text
//! rules = rule ("," rule)*
//! rule  = "DEFAULT" | "RULE:" pattern "/" replacement "/" ["L" | "U"] | ""
//! ```
//!
//! The first rule whose pattern matches the whole name counts. A backslash escapes the next character, a slash too.
//! A name for which a rule needs too many steps has no principal: a later rule might give it more rights.

mod java_pattern;

use std::str::FromStr;

use fancy_regex::{Captures, Error, Regex, RegexBuilder};

use crate::net::NameMapping;

/// The most steps back in one match of a pattern with look-around or back references. Others take linear time.
const MAX_BACKTRACKS: usize = 100_000;

/// Turns a name into upper or lower case.
type ChangeCase = fn(&str) -> String;

/// The rules of a listener. The default keeps every name as it is.
#[derive(Clone, Debug)]
pub struct PrincipalRules(Vec<Rule>);

#[derive(Clone, Debug)]
enum Rule {
    Default,
    Replace(Box<Replacement>),
}

#[derive(Clone, Debug)]
struct Replacement {
    /// The pattern, tied to both ends of the name.
    whole: Regex,
    pattern: Regex,
    pieces: Vec<Piece>,
    change_case: Option<ChangeCase>,
}

#[derive(Clone, Debug)]
enum Piece {
    Letter(char),
    Group(usize),
}

/// The reason why rules cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("Rule {number} {reason}")]
pub struct InvalidRule {
    /// Counted from one.
    number: usize,
    reason: String,
}

const FORM: &str = "is neither DEFAULT nor RULE:pattern/replacement/ with an optional L or U at its end";

impl NameMapping for PrincipalRules {
    fn map(&self, distinguished_name: &str) -> Option<String> {
        self.apply(distinguished_name)
    }
}

impl Default for PrincipalRules {
    fn default() -> Self {
        Self(vec![Rule::Default])
    }
}

impl FromStr for PrincipalRules {
    type Err = InvalidRule;

    fn from_str(mut text: &str) -> Result<Self, InvalidRule> {
        let mut rules = Vec::new();
        loop {
            text = text.trim_start_matches(|letter: char| letter == ',' || letter.is_ascii_whitespace());
            if text.is_empty() {
                return Ok(Self(rules));
            }
            let invalid = |reason| InvalidRule { number: rules.len() + 1, reason };
            let (rule, rest) = first_rule(text).map_err(invalid)?;
            text = rest.trim_ascii_start();
            if !text.is_empty() && !text.starts_with(',') {
                return Err(invalid(FORM.to_owned()));
            }
            rules.push(rule);
        }
    }
}

impl PrincipalRules {
    /// The principal's name; `None` if no rule matches, or if one needs too many steps.
    pub fn apply(&self, distinguished_name: &str) -> Option<String> {
        let outcome = self.0.iter().find_map(|rule| match rule {
            Rule::Default => Some(Ok(distinguished_name.to_owned())),
            Rule::Replace(replacement) => replacement.apply(distinguished_name).transpose(),
        })?;
        outcome.inspect_err(|error| tracing::warn!(%error, "a rule of ssl.principal.mapping.rules gave up")).ok()
    }
}

impl Replacement {
    /// Java's `String.replaceAll`, if the pattern matches the whole name. Unlike the crate, Java also replaces
    /// an empty match right behind another match.
    fn apply(&self, name: &str) -> Result<Option<String>, Error> {
        if !self.whole.is_match(name)? {
            return Ok(None);
        }
        let (mut replaced, mut copied, mut next) = (String::new(), 0, Some(0));
        while let Some(start) = next
            && let Some(groups) = self.pattern.captures_from_pos(name, start)?
            && let Some(found) = groups.get(0)
        {
            replaced.push_str(&name[copied..found.start()]);
            self.expand(&groups, &mut replaced);
            copied = found.end();
            next = if found.range().is_empty() {
                name[copied..].chars().next().map(|letter| copied + letter.len_utf8())
            } else {
                Some(copied)
            };
        }
        replaced.push_str(&name[copied..]);
        Ok(Some(match self.change_case {
            Some(change) => change(&replaced),
            None => replaced,
        }))
    }

    fn expand(&self, groups: &Captures<'_, str>, out: &mut String) {
        for piece in &self.pieces {
            match piece {
                Piece::Letter(letter) => out.push(*letter),
                Piece::Group(index) => out.push_str(groups.get(*index).map_or("", |group| group.as_str())),
            }
        }
    }
}

/// The rule at the start of `text`, and the text behind it.
fn first_rule(text: &str) -> Result<(Rule, &str), String> {
    if let Some(rest) = text.strip_prefix("DEFAULT") {
        return Ok((Rule::Default, rest));
    }
    let (pattern, rest) = text.strip_prefix("RULE:").and_then(until_slash).ok_or(FORM)?;
    let (replacement, rest) = until_slash(rest).ok_or(FORM)?;
    let (change_case, rest): (Option<ChangeCase>, _) = match rest.split_at_checked(1) {
        Some(("L", rest)) => (Some(str::to_lowercase), rest),
        Some(("U", rest)) => (Some(str::to_uppercase), rest),
        _ => (None, rest),
    };
    let translated = java_pattern::translate(pattern).map_err(|what| format!("has {what}, which is not supported"))?;
    let compile = |pattern: &str| {
        let reason = |error| match error {
            // The position is one in the translated pattern.
            Error::ParseError(_, reason) => reason.to_string(),
            other => other.to_string(),
        };
        let built = RegexBuilder::new(pattern).backtrack_limit(MAX_BACKTRACKS).build();
        built.map_err(|error| format!("has a pattern that cannot be used: {}", reason(error)))
    };
    let pattern = compile(&translated)?;
    let whole = compile(&format!(r"\A(?:{translated})\z"))?;
    let pieces =
        pieces(replacement, &pattern).ok_or("has a $ in its replacement that names no group of the pattern")?;
    Ok((Rule::Replace(Box::new(Replacement { whole, pattern, pieces, change_case })), rest))
}

/// Splits at the first slash that is not escaped.
fn until_slash(text: &str) -> Option<(&str, &str)> {
    let mut letters = text.char_indices();
    loop {
        match letters.next()? {
            (at, '/') => return Some((&text[..at], &text[at + 1..])),
            (_, '\\') => drop(letters.next()),
            _ => {}
        }
    }
}

/// Reads a replacement as Java does: `$12` is group 12, or else group 1 and a 2. As in Kafka, `$4` stands for itself if
/// the pattern has groups, but fewer.
fn pieces(replacement: &str, pattern: &Regex) -> Option<Vec<Piece>> {
    let groups = pattern.captures_len() - 1;
    let digit = |letter: &char| letter.to_digit(10).map(|digit| digit as usize);
    let (mut letters, mut pieces) = (replacement.chars().peekable(), Vec::new());
    while let Some(letter) = letters.next() {
        pieces.push(match letter {
            '\\' => Piece::Letter(letters.next()?),
            '$' if letters.next_if_eq(&'{').is_some() => {
                let mut name = String::new();
                while letters.next_if_eq(&'}').is_none() {
                    name.push(letters.next()?);
                }
                Piece::Group(pattern.capture_names().position(|known| known == Some(&name))?)
            }
            '$' if digit(letters.peek()?)? > groups => (groups > 0).then_some(Piece::Letter('$'))?,
            '$' => {
                let mut index = 0;
                while let Some(longer) = letters.peek().and_then(digit).map(|last| 10 * index + last)
                    && longer <= groups
                {
                    index = longer;
                    letters.next();
                }
                Piece::Group(index)
            }
            other => Piece::Letter(other),
        });
    }
    Some(pieces)
}
