//! Lays out the one line of JSON that a registry stores, with about one field a line. Pure.
//!
//! Only blanks change: keys keep their order and numbers their digits, so the result is the same schema.

use serde::de::IgnoredAny;

/// The most tokens of an object or array that stays on one line.
const MAX_INLINE_TOKENS: usize = 24;
/// The deepest indentation, in levels.
const MAX_INDENT: usize = 40;

/// The text for people. One that is not JSON keeps its layout.
pub fn readable(text: &str) -> String {
    if serde_json::from_str::<IgnoredAny>(text).is_err() {
        return text.trim_end().replace("\r\n", "\n");
    }
    let tokens = Vec::from_iter(weir_json::tokens(text));
    let new_line = |depth: usize| format!("\n{}", "  ".repeat(depth.min(MAX_INDENT)));
    // For each open bracket, whether its members have lines of their own.
    let (mut laid_out, mut open) = (String::new(), Vec::new());
    for (index, &token) in tokens.iter().enumerate() {
        match token {
            "{" | "[" => open.push(!is_inline(&tokens[index + 1..])),
            "}" | "]" if open.pop() == Some(true) => laid_out += &new_line(open.len()),
            _ => {}
        }
        laid_out += token;
        match token {
            "{" | "[" | "," if open.last() == Some(&true) => laid_out += &new_line(open.len()),
            "," | ":" => laid_out.push(' '),
            _ => {}
        }
    }
    laid_out
}

/// Whether the bracket before `inside` closes soon, and holds no object.
fn is_inline(inside: &[&str]) -> bool {
    let mut depth = 0;
    for &token in inside.iter().take(MAX_INLINE_TOKENS) {
        match token {
            "{" => return false,
            "}" | "]" if depth == 0 => return true,
            "[" => depth += 1,
            "]" => depth -= 1,
            _ => {}
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_field_gets_a_line_and_only_blanks_change() {
        let expected = "{\n  \"z\": \"é\\\",{\",\n  \"a\": [\n    {\"b\": [1.50, null]},\n    {}\n  ]\n}";
        assert_eq!(readable(r#"{"z":"é\",{", "a":[{"b":[1.50,null]},{}]}"#), expected);
        assert_eq!(readable("\"string\""), "\"string\"");
        assert_eq!(readable("message A {}\n"), "message A {}");
    }
}
