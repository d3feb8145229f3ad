//! The names and values of options as text. The layout is the part of Protobuf's text format that all parsers of
//! `.proto` files read: a colon after each name, commas between members, and no angle brackets.

use prost_reflect::prost_types::UninterpretedOption;

use super::limits::{MAX_OPTION_DEPTH, at_most};
use super::tokens::{self, is_in_word};

/// Puts the printed value of a parsed option into its `aggregate_value`.
pub(super) fn lay_out(option: &mut UninterpretedOption) -> Result<(), String> {
    at_most(MAX_OPTION_DEPTH, option.name.len(), "the name of an option", "parts")?;
    let value = if let Some(aggregate) = &option.aggregate_value {
        let tokens: Vec<_> = tokens::split(aggregate).filter(|token| *token != " ").chain(["}"]).collect();
        Aggregate(&tokens).message("}", 1).ok_or_else(|| {
            format!("the value of the option {} is malformed, or has more than {MAX_OPTION_DEPTH} levels", name(option))
        })?
    } else if let Some(bytes) = option.string_value.take() {
        quote(&bytes)
    } else if let Some(number) = option.double_value {
        float(number)
    } else {
        let integer = option.positive_int_value.map(i128::from).or(option.negative_int_value.map(i128::from));
        integer.map_or_else(|| option.identifier_value().to_owned(), |it| it.to_string())
    };
    option.aggregate_value = Some(value);
    Ok(())
}

/// The name of `option`, such as `(p.rules).min`.
pub(super) fn name(option: &UninterpretedOption) -> String {
    let parts =
        option.name.iter().map(|it| if it.is_extension { format!("({})", it.name_part) } else { it.name_part.clone() });
    parts.collect::<Vec<_>>().join(".")
}

/// The shortest text of a `float` or a `double`.
pub(super) fn float(number: impl std::fmt::Debug) -> String {
    format!("{number:?}").to_ascii_lowercase()
}

/// `text` with two more blanks before each line.
pub(super) fn indent(text: &str) -> String {
    text.split_inclusive('\n').flat_map(|line| ["  ", line]).collect()
}

/// `items` between two brackets, one on each line.
pub(super) fn bracket(open: char, items: &[String], close: char) -> String {
    if items.is_empty() { format!("{open}{close}") } else { format!("{open}\n{}\n{close}", indent(&items.join(",\n"))) }
}

/// The string literal for `bytes`.
pub(super) fn quote(bytes: &[u8]) -> String {
    let octal = |byte: &u8| format!("\\{byte:03o}");
    let mut text = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            match character {
                '"' | '\\' | '\n' | '\r' | '\t' => text.extend(character.escape_default()),
                _ if character.is_ascii_control() => text += &octal(&(character as u8)),
                _ => text.push(character),
            }
        }
        text.extend(chunk.invalid().iter().map(octal));
    }
    text + "\""
}

/// The bytes of a text with the escapes of C.
pub(super) fn unescape(text: &str) -> Vec<u8> {
    fn number(rest: &mut &[u8], radix: u32, max_digits: usize) -> u8 {
        let digits = rest.iter().take(max_digits).map_while(|it| char::from(*it).to_digit(radix));
        let (length, value) = digits.fold((0, 0), |(length, value), digit| (length + 1, value * radix + digit));
        *rest = &rest[length..];
        value as u8
    }
    let (mut rest, mut bytes) = (text.as_bytes(), Vec::new());
    while let Some(&byte) = rest.split_off_first() {
        bytes.push(match (byte, rest.first()) {
            (b'\\', Some(b'0'..=b'7')) => number(&mut rest, 8, 3),
            (b'\\', Some(&letter)) => {
                rest = &rest[1..];
                match b"abtnvfr".iter().position(|it| *it == letter) {
                    Some(index) => b"\x07\x08\t\n\x0b\x0c\r"[index],
                    None if letter == b'x' => number(&mut rest, 16, 2),
                    None => letter,
                }
            }
            _ => byte,
        });
    }
    bytes
}

/// The remaining tokens of a value in braces, which `protox` passes on unparsed.
struct Aggregate<'a>(&'a [&'a str]);

impl<'a> Aggregate<'a> {
    fn message(&mut self, close: &str, depth: usize) -> Option<String> {
        let mut members = Vec::new();
        while !self.skip(&[close]) {
            let name = if self.skip(&["["]) { self.extension()? } else { self.word()?.to_owned() };
            if !self.skip(&[":"]) && !matches!(self.0, ["{" | "<", ..] | ["[", "{" | "<", ..]) {
                return None;
            }
            members.push(format!("{name}: {}", self.value(depth)?));
            self.skip(&[",", ";"]);
        }
        Some(bracket('{', &members, '}'))
    }

    fn extension(&mut self) -> Option<String> {
        let name: String = std::iter::from_fn(|| self.take(|it| it == "/" || it.starts_with(is_in_word))).collect();
        (self.skip(&["]"]) && !name.contains("//")).then(|| format!("[{name}]"))
    }

    fn value(&mut self, depth: usize) -> Option<String> {
        match self.take(|it| matches!(it, "{" | "<" | "[")) {
            None => self.scalar(),
            Some(_) if depth == MAX_OPTION_DEPTH => None,
            Some("{") => self.message("}", depth + 1),
            Some("<") => self.message(">", depth + 1),
            Some(_) => {
                let mut items = Vec::new();
                while !self.skip(&["]"]) {
                    items.push(self.value(depth + 1)?);
                    if !self.skip(&[","]) && self.0.first() != Some(&"]") {
                        return None;
                    }
                }
                Some(bracket('[', &items, ']'))
            }
        }
    }

    fn scalar(&mut self) -> Option<String> {
        if self.0.first()?.starts_with('"') {
            let parts = std::iter::from_fn(|| self.take(|it| it.starts_with('"'))?[1..].strip_suffix('"'));
            return Some(quote(&parts.flat_map(unescape).collect::<Vec<_>>()));
        }
        let sign = if self.skip(&["-"]) { "-" } else { "" };
        let word = self.word()?;
        Some(if word.contains('.') {
            format!("{sign}{}", float(word.parse::<f64>().ok()?))
        } else {
            format!("{sign}{word}")
        })
    }

    fn word(&mut self) -> Option<&'a str> {
        self.take(|it| it.starts_with(is_in_word))
    }

    fn skip(&mut self, tokens: &[&str]) -> bool {
        self.take(|it| tokens.contains(&it)).is_some()
    }

    fn take(&mut self, wanted: impl Fn(&str) -> bool) -> Option<&'a str> {
        let (token, rest) = self.0.split_first().filter(|(token, _)| wanted(token))?;
        self.0 = rest;
        Some(token)
    }
}
