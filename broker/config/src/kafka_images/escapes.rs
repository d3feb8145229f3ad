//! Backslashes in the values of variables.
//!
//! All of Kafka's images copy a value into a properties file, where a backslash begins an escape or continues the line.
//! A value is read in that way unless it was plainly not written for such a file: Java drops a backslash that begins no
//! escape, as in `\w+` or `Doe\, John`, and that never gives what the author meant. A line end without a backslash
//! stays in the value, where Kafka would lose the rest.

use crate::properties;

/// Blanks at the start of a continued line, which do not count.
const BLANKS: [char; 3] = [' ', '\t', '\x0c'];

/// The value that a properties file with `text` has; `None` if `text` was not written for one.
pub(super) fn resolve(text: &str) -> Option<String> {
    let (mut joined, mut rest) = (String::with_capacity(text.len()), text);
    let (mut is_for_file, mut has_stray) = (false, false);
    while let Some((before, escaped)) = rest.split_once('\\') {
        joined.push_str(before);
        if let Some(next_line) = escaped.strip_prefix("\r\n").or_else(|| escaped.strip_prefix(['\n', '\r'])) {
            is_for_file = true;
            rest = next_line.trim_start_matches(BLANKS);
            continue;
        }
        let mut letters = escaped.chars();
        let letter = letters.next();
        match letter {
            Some('\\') => is_for_file = true,
            // A quote that opens the value of a JAAS option. Inside such a value, the backslash is that of JAAS.
            Some('"' | '\'') if before.trim_end().ends_with('=') => is_for_file = true,
            Some('t' | 'n' | 'r' | 'f' | 'u' | '=' | ':' | '#' | '!' | ' ') => {}
            _ => has_stray = true,
        }
        joined.push('\\');
        joined.extend(letter);
        rest = letters.as_str();
    }
    joined.push_str(rest);
    properties::unescape(&joined).filter(|_| is_for_file || !has_stray)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(text: &str, expected: &str) {
        assert_eq!(resolve(text).as_deref(), Some(expected));
    }

    #[test]
    fn a_backslash_at_the_end_of_a_line_joins_the_next() {
        check("M required \\\n  a=\"1\" \\\r\n\tb=\"2\";\n", "M required a=\"1\" b=\"2\";\n");
        check("M required \\\n a=\"1\"\n b=\"2\"; \\\n", "M required a=\"1\"\n b=\"2\"; ");
        check("a\\\\\nb", "a\\\nb");
        // YAML has folded these lines.
        check(r#"M required \ a="1";"#, r#"M required  a="1";"#);
    }

    #[test]
    fn escapes_are_those_of_a_properties_file() {
        check(r#"M required a=\"1\" b = \"\$\";"#, r#"M required a="1" b = "$";"#);
        check(r#"M required a="1\\\"2";"#, r#"M required a="1\"2";"#);
        check(r"RULE:^CN=(\\w+)\\.example\.com$/$1/", r"RULE:^CN=(\w+)\.example.com$/$1/");
        check(r"A\://h\:1\n\u00e4", "A://h:1\nä");
        check("two\n  lines", "two\n  lines");
    }

    #[test]
    fn a_value_that_would_only_lose_its_backslashes_was_not_written_for_a_file() {
        for text in
            [r"RULE:^CN=(\w+)$/$1/", r"User:CN=Doe\, John", r#"M required a="1\"2";"#, r"pa\ss\t", r"x\", r"\user"]
        {
            assert_eq!(resolve(text), None, "{text}");
        }
    }
}
