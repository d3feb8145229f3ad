//! A rough split of text into tokens, and the screening of a `.proto` text before `protox` parses it.

use super::limits::{MAX_ITEMS, MAX_NAME_BYTES, at_most};
use crate::limits::MAX_SCHEMA_BYTES;

/// Splits all of `text` into words (with their dots), strings, comments and single characters.
pub(super) fn split(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let length = match text.as_bytes() {
            [b'/', b'/', ..] | [b'#', ..] => text.find('\n'),
            [b'/', b'*', ..] => text[2..].find("*/").map(|end| end + 4),
            [b'"' | b'\'', ..] => string_length(text.as_bytes()),
            _ if text.starts_with(is_in_word) => text.find(|it| !is_in_word(it)),
            _ => Some(text.chars().next()?.len_utf8()),
        };
        let token;
        (token, text) = text.split_at(length.unwrap_or(text.len()));
        Some(token)
    })
}

/// Whether `character` can be a part of a full name or of a number.
pub(super) fn is_in_word(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '_' | '.')
}

fn string_length(text: &[u8]) -> Option<usize> {
    let mut at = 1;
    while *text.get(at)? != text[0] {
        at += if text[at] == b'\\' { 2 } else { 1 };
    }
    Some(at + 1)
}

/// Refuses a text for which `protox` would need too much memory. Returns it with blanks in place of its comments.
pub(super) fn screen(text: &str) -> Result<String, String> {
    let mut bare = String::with_capacity(text.len());
    for token in split(text.trim_start_matches('\u{feff}')) {
        if token.starts_with("//") || token.strip_prefix("/*").is_some_and(|rest| rest.ends_with("*/")) {
            bare.extend(token.chars().map(|it| if it == '\n' { it } else { ' ' }));
        } else {
            bare.push_str(token);
        }
    }
    at_most(MAX_SCHEMA_BYTES, bare.len(), "the file", "bytes: split it with references")?;
    let tokens: Vec<_> = split(&bare).filter(|token| !token.starts_with(char::is_whitespace)).collect();
    if tokens.is_empty() {
        return Err("the file is empty".to_owned());
    }
    check_brackets(&tokens)?;
    let items = tokens.iter().filter(|token| matches!(**token, "=" | "," | ":" | "{" | "<")).count();
    at_most(MAX_ITEMS, items, "the file", "declarations, options and list items")?;
    // Blanks may stand inside a name. The longest run of words is a label, a type and a field's name.
    for words in tokens.split(|token| !token.starts_with(is_in_word)) {
        if words.iter().map(|word| word.len()).sum::<usize>() > 2 * MAX_NAME_BYTES {
            return Err(format!("a name has more than {MAX_NAME_BYTES} bytes"));
        }
    }
    at_most(MAX_ITEMS, copied_bytes(&tokens), "the file", "bytes of options that extension ranges share")?;
    Ok(to_ascii(&bare))
}

/// `text` with an escape for each character beyond ASCII. The libraries' lexers recurse at each such character of a
/// string, so a long string overflows the stack unless the optimiser removes the calls.
pub(super) fn to_ascii(text: &str) -> String {
    let mut ascii = String::with_capacity(text.len());
    for character in text.chars() {
        if character.is_ascii() {
            ascii.push(character);
        } else {
            ascii += &format!("\\U{:08x}", u32::from(character));
        }
    }
    ascii
}

/// Refuses square brackets that reach across braces. `protox` accepts those in an option's value.
fn check_brackets(tokens: &[&str]) -> Result<(), String> {
    let mut open = Vec::new();
    for token in tokens {
        match *token {
            "[" => open.push("]"),
            "{" => open.push("}"),
            "]" | "}" if open.pop().is_some_and(|expected| expected != *token) => {
                return Err(format!("a '{token}' closes a bracket of another kind"));
            }
            _ => {}
        }
    }
    Ok(())
}

/// The bytes of options that `protox` copies, as it gives `extensions 1, 2 to 3 [options]` to each range.
fn copied_bytes(tokens: &[&str]) -> usize {
    let (mut total, mut copies, mut depth) = (0_usize, None, 0_usize);
    for token in tokens {
        match (*token, depth) {
            ("[", _) => depth += 1,
            ("]", 1..) => depth -= 1,
            ("extensions", 0) => copies = Some(0),
            (",", 0) => copies = copies.map(|it| it + 1),
            (";" | "=" | ":" | "{", 0) => copies = None,
            _ => {}
        }
        if depth > 0 {
            total = total.saturating_add(token.len().saturating_mul(copies.unwrap_or(0)));
        }
    }
    total
}
