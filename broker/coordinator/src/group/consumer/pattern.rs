//! The regular expressions of subscriptions, in RE2's syntax. An expression must match the whole name of a topic.
//!
//! The engine takes linear time, and an expression has a limit on its compiled size. Names of topics are ASCII, so classes
//! of Unicode are reduced to that.

use regex::bytes::{Regex, RegexBuilder};

/// The largest compiled expression. Repetitions multiply: `(a{999}){999}` is short, and far larger.
const MAX_COMPILED_BYTES: usize = 2 << 20;

/// RE2's largest count in a repetition.
const MAX_REPEAT_COUNT: u32 = 1_000;

/// A byte that no name of a topic has. It stands for every character outside of ASCII.
const FOREIGN: &str = r"\xFF";

const INVALID_ESCAPE: &str = "invalid escape sequence";

/// A compiled expression.
#[derive(Debug)]
pub struct TopicPattern(Regex);

impl TopicPattern {
    /// Compiles an expression. The error is the reason, in one line.
    pub fn new(expression: &str) -> Result<Self, String> {
        compile(&format!("^(?:{})$", translate(expression)?)).map(Self)
    }

    /// Whether the whole name of a topic matches.
    pub fn matches(&self, topic: &str) -> bool {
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

/// Rewrites RE2's syntax into the engine's. The engine lacks quoted text (`\Q…\E`) and classes of Unicode (`\pL`), and gives
/// a meaning to signs that RE2 takes literally or refuses. Flaws that the engine finds are left to it.
fn translate(mut rest: &str) -> Result<String, &'static str> {
    let (mut out, mut open_groups) = (String::with_capacity(rest.len()), 0usize);
    while let Some((first, after)) = split_first(rest) {
        if let Some(after) = skip_repetition(rest)? {
            if skip_repetition(after)?.is_some() {
                return Err("invalid nested repetition operator");
            }
            out.push_str(&rest[..rest.len() - after.len()]);
            rest = after;
            continue;
        }
        rest = after;
        match first {
            '\\' if after.starts_with('Q') => {
                let (quoted, after) = after[1..].split_once("\\E").unwrap_or((&after[1..], ""));
                quoted.chars().for_each(|character| push_literal(character, &mut out));
                rest = after;
            }
            '\\' => rest = translate_escape(after, &mut out)?,
            '[' => rest = translate_class(after, &mut out)?,
            '(' if !has_known_flags(after) => return Err("invalid or unsupported Perl syntax"),
            '(' => {
                open_groups += 1;
                out.push(first);
            }
            ')' => {
                // Between the brackets of the whole expression, `a)|(b` would pass.
                open_groups = open_groups.checked_sub(1).ok_or("unexpected )")?;
                out.push(first);
            }
            _ if first == '{' || !first.is_ascii() => push_literal(first, &mut out),
            _ => out.push(first),
        }
        // The `?` of `(?i)` is no repetition.
        if let Some(after) = rest.strip_prefix('?').filter(|_| first == '(') {
            out.push('?');
            rest = after;
        }
    }
    if open_groups == 0 { Ok(out) } else { Err("missing closing )") }
}

/// The text after the repetition at the start of `text`; `None` if there is none. A repetition is `*`, `+`, `?`, `{n}`, `{n,}`
/// or `{n,m}`, and may end in a `?`.
fn skip_repetition(text: &str) -> Result<Option<&str>, &'static str> {
    let after = match split_first(text) {
        Some(('*' | '+' | '?', after)) => after,
        Some(('{', inner)) if inner.starts_with(|it: char| it.is_ascii_digit()) => {
            let rest = inner.trim_start_matches(|it: char| it.is_ascii_digit() || it == ',');
            let counts = inner[..inner.len() - rest.len()].split(',');
            let Some(after) = rest.strip_prefix('}').filter(|_| counts.clone().count() <= 2) else { return Ok(None) };
            if !counts.filter(|it| !it.is_empty()).all(|it| it.parse().is_ok_and(|it: u32| it <= MAX_REPEAT_COUNT)) {
                return Err("invalid repeat count");
            }
            after
        }
        _ => return Ok(None),
    };
    Ok(Some(after.strip_prefix('?').unwrap_or(after)))
}

/// Whether the group whose `(` precedes `text` is plain, has a name, or has only flags of RE2.
fn has_known_flags(text: &str) -> bool {
    text.strip_prefix('?').is_none_or(|flags| {
        flags.starts_with(['P', '<']) || flags.trim_start_matches(['i', 'm', 's', 'U', '-']).starts_with([':', ')'])
    })
}

/// Translates the escape whose backslash precedes `text`. Returns the text after it.
fn translate_escape<'a>(text: &'a str, out: &mut String) -> Result<&'a str, &'static str> {
    let (letter, after) = split_first(text).ok_or("trailing backslash at end of expression")?;
    let argument_bytes = match letter {
        'p' | 'P' | 'x' if after.starts_with('{') => after.find('}').ok_or(INVALID_ESCAPE)? + 1,
        'p' | 'P' => after.ceil_char_boundary(1),
        'x' => after.ceil_char_boundary(2),
        _ => 0,
    };
    let (argument, after) = after.split_at(argument_bytes);
    match letter {
        'p' | 'P' => {
            let name = argument.trim_matches(['{', '}']);
            let negation = if (letter == 'P') == name.starts_with('^') { "" } else { "^" };
            let characters = unicode_class(name.trim_start_matches('^')).ok_or("invalid character class range")?;
            out.push_str(&format!("[{negation}{characters}]"));
        }
        // One digit alone would be a back reference.
        '1'..='7' if !after.starts_with(|it: char| it.is_digit(8)) => return Err(INVALID_ESCAPE),
        'u' | 'U' => return Err(INVALID_ESCAPE),
        _ if letter.is_ascii_punctuation() => push_literal(letter, out),
        _ => out.push_str(&format!("\\{letter}{argument}")),
    }
    Ok(after)
}

/// The characters of topic names in a class of Unicode. Every other name with a capital counts as a class without any.
fn unicode_class(name: &str) -> Option<&'static str> {
    Some(match name {
        "Any" => "[:ascii:]",
        "L" | "Latin" => "[:alpha:]",
        "Lu" => "[:upper:]",
        "Ll" => "[:lower:]",
        "N" | "Nd" => "[:digit:]",
        "P" => r"._\-",
        "Pc" => "_",
        "Pd" => r"\-",
        "Po" => ".",
        "Common" => r"[:digit:]._\-",
        _ if name.starts_with(|it: char| it.is_ascii_uppercase()) => FOREIGN,
        _ => return None,
    })
}

/// Translates the class whose `[` precedes `text`. Returns the text after it.
fn translate_class<'a>(text: &'a str, out: &mut String) -> Result<&'a str, &'static str> {
    out.push_str(if text.starts_with('^') { "[^" } else { "[" });
    let mut rest = text.strip_prefix('^').unwrap_or(text);
    loop {
        // The first item may be a `]`.
        rest = translate_class_item(rest, out)?;
        if let Some(after) = rest.strip_prefix(']') {
            out.push(']');
            return Ok(after);
        }
    }
}

/// Translates a named class, a range or a character at the start of `text`. A named class begins no range.
fn translate_class_item<'a>(text: &'a str, out: &mut String) -> Result<&'a str, &'static str> {
    let is_in_name = |character: char| character == '^' || character.is_ascii_lowercase();
    if let Some(after) = text.strip_prefix("[:").and_then(|it| it.trim_start_matches(is_in_name).strip_prefix(":]")) {
        out.push_str(&text[..text.len() - after.len()]);
        return Ok(after);
    }
    let is_named = text.strip_prefix('\\').is_some_and(|it| it.starts_with(['d', 'D', 's', 'S', 'w', 'W', 'p', 'P']));
    let after = translate_class_character(text, out)?;
    match after.strip_prefix('-') {
        Some(last) if !is_named && !last.starts_with(']') => {
            out.push('-');
            translate_class_character(last, out)
        }
        _ => Ok(after),
    }
}

fn translate_class_character<'a>(text: &'a str, out: &mut String) -> Result<&'a str, &'static str> {
    match split_first(text).ok_or("missing closing ]")? {
        ('\\', after) => translate_escape(after, out),
        (character, after) => {
            push_literal(character, out);
            Ok(after)
        }
    }
}

fn push_literal(character: char, out: &mut String) {
    if character.is_ascii() {
        out.push_str(&regex::escape(character.encode_utf8(&mut [0; 4])))
    } else {
        out.push_str(FOREIGN)
    }
}

fn split_first(text: &str) -> Option<(char, &str)> {
    let mut characters = text.chars();
    Some((characters.next()?, characters.as_str()))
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
    fn signs_that_have_no_meaning_in_re2_are_literal() {
        for expression in [r"orders[\w-.]+", r"orders[[:alnum:]-.]+", r"orders[\pL-.7]+"] {
            assert_eq!(matching(expression), ["orders.eu", "orders-7"], "{expression}");
        }
        for class in [r"[\d-_]", "[[7-]", "[7&&-]", "[7~~-]", "[+--7]", "[]7-]", "[^]a-z]", r"[\x2d\x{37})]"] {
            assert_eq!(matching(&format!("orders{class}+")), ["orders-7"], "{class}");
        }
        assert_eq!(matching(r"{|a{,2}|a{b}|\<orders.eu|\w{6}"), ["orders", "Orders"]);
        assert_eq!(matching(r"[a-z]{2,}-[a-z]{1,6}"), ["my-orders"]);
    }

    #[test]
    fn characters_outside_of_ascii_match_no_name() {
        assert_eq!(matching(r"[éo]rdersé?\p{Greek}*"), ["orders"]);
        assert_eq!(matching(r"\p{^Greek}+?\p{Pd}\P{Greek}"), ["orders-7"]);
    }

    #[test]
    fn syntax_that_re2_lacks_is_refused() {
        for expression in ["a**", "a++", "a{2}{3}", r"(a)\1", "a{1001}", "(?x)a", r"\u0061"] {
            assert!(TopicPattern::new(expression).is_err(), "{expression}");
        }
    }

    #[test]
    fn a_broken_or_explosive_expression_is_refused_in_one_line() {
        for expression in [
            "[",
            "[a-",
            r"[a-\d]",
            "(a",
            "a)|(b",
            "a\\",
            "(?=a)",
            r"(a)\p",
            "((a{999}){999}){999}",
            &"(".repeat(30_000),
        ] {
            let reason = TopicPattern::new(expression).unwrap_err();
            assert!(!reason.is_empty() && reason.len() < 100 && !reason.contains('\n'), "{reason}");
        }
    }
}
