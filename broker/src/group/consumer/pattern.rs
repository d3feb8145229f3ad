//! The regular expressions of subscriptions, in RE2's syntax. An expression must match the whole name of a topic.
//!
//! The engine takes linear time, and an expression has a limit on its compiled size. Names of topics are ASCII, so classes
//! of Unicode are reduced to that.

use regex::bytes::{Regex, RegexBuilder};

/// The largest compiled expression. Repetitions multiply: `(a{999}){999}` is short, and far larger.
const MAX_COMPILED_BYTES: usize = 2 << 20;

/// Classes of Unicode that have characters of topic names, and those characters.
const UNICODE_CLASSES: [(&str, &str); 6] =
    [("L", "alpha"), ("Latin", "alpha"), ("Lu", "upper"), ("Ll", "lower"), ("N", "digit"), ("Nd", "digit")];

/// A compiled expression.
#[derive(Debug)]
pub(crate) struct TopicPattern(Regex);

impl TopicPattern {
    /// Compiles an expression. The error is the reason, in one line.
    pub(crate) fn new(expression: &str) -> Result<Self, String> {
        let expression = translate(expression);
        // Alone at first: between brackets, `a)|(b` would pass.
        compile(&expression)?;
        compile(&format!("^(?:{expression})$")).map(Self)
    }

    pub(crate) fn matches(&self, topic: &str) -> bool {
        self.0.is_match(topic.as_bytes())
    }
}

fn compile(expression: &str) -> Result<Regex, String> {
    let built = RegexBuilder::new(expression).unicode(false).octal(true).size_limit(MAX_COMPILED_BYTES).build();
    built.map_err(|error| match error {
        regex::Error::CompiledTooBig(_) => "expression too large".to_owned(),
        // The lines before the last repeat the expression.
        other => other.to_string().lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned(),
    })
}

/// Rewrites the parts of RE2's syntax that the engine lacks: quoted text (`\Q…\E`) and classes of Unicode (`\pL`).
fn translate(mut rest: &str) -> String {
    let mut translated = String::with_capacity(rest.len());
    while let Some((before, escaped)) = rest.split_once('\\') {
        translated.push_str(before);
        let mut characters = escaped.chars();
        let (letter, after) = (characters.next(), characters.as_str());
        rest = after;
        match (letter, unicode_class(after)) {
            (Some('Q'), _) => {
                let (quoted, after) = after.split_once("\\E").unwrap_or((after, ""));
                translated.push_str(&regex::escape(quoted));
                rest = after;
            }
            (Some(letter @ ('p' | 'P')), Some((class, after))) => {
                translated.push_str(&format!("[[:{}{class}:]]", if letter == 'P' { "^" } else { "" }));
                rest = after;
            }
            (letter, _) => translated.extend(['\\'].into_iter().chain(letter)),
        }
    }
    translated + rest
}

/// The ASCII class for the name of a class at the start of `text`, and the text after that name.
fn unicode_class(text: &str) -> Option<(&'static str, &str)> {
    let (name, after) = match text.strip_prefix('{') {
        Some(braced) => braced.split_once('}')?,
        None => text.split_at_checked(1)?,
    };
    UNICODE_CLASSES.iter().find(|(known, _)| *known == name).map(|(_, class)| (*class, after))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matching(expression: &str) -> Vec<&'static str> {
        let pattern = TopicPattern::new(expression).unwrap();
        ["orders", "orders.eu", "orders-7", "Orders", "my-orders"]
            .into_iter()
            .filter(|it| pattern.matches(it))
            .collect()
    }

    #[test]
    fn an_expression_matches_whole_names() {
        assert_eq!(matching("orders"), ["orders"]);
        assert_eq!(matching("^orders.*"), ["orders", "orders.eu", "orders-7"]);
        assert_eq!(matching("orders|my"), ["orders"]);
        assert_eq!(matching("(^my.*)|(^.*eu)"), ["orders.eu", "my-orders"], "as librdkafka joins its patterns");
    }

    #[test]
    fn the_syntax_is_that_of_re2() {
        assert_eq!(matching(r"\w+-\d"), ["orders-7"]);
        assert_eq!(matching("(?i)ORDERS"), ["orders", "Orders"]);
        assert_eq!(matching(r"\Qorders.\E.+"), ["orders.eu"]);
        assert_eq!(matching(r"\Qorders.eu"), ["orders.eu"]);
        assert_eq!(matching(r"\p{Lu}\pL+"), ["Orders"]);
        assert_eq!(matching(r"[\pL-]+\PL"), ["orders-7"]);
        assert_eq!(matching(r"\\Q|orders"), ["orders"]);
    }

    #[test]
    fn a_broken_or_explosive_expression_is_refused_in_one_line() {
        for expression in ["[", "a)|(b", "a\\", "(?=a)", r"(a)\p", "((a{999}){999}){999}", &"(".repeat(30_000)] {
            let reason = TopicPattern::new(expression).unwrap_err();
            assert!(!reason.is_empty() && reason.len() < 100 && !reason.contains('\n'), "{reason}");
        }
    }
}
