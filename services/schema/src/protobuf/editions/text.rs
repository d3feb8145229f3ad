//! Rewrites the text of an edition as proto2, statement by statement. Lines keep their numbers.
//!
//! The parser finds all errors that proto2 has too, so a statement that is not understood here is passed on unchanged.

use std::borrow::Cow;

use super::{Edition, VISIBILITIES, VISIBILITY, unsupported};
use crate::protobuf::tokens;

/// The edition that a screened text names, and that text as proto2; `None` if it names no edition.
pub(in crate::protobuf) fn to_proto2(text: &str) -> Result<Option<(Edition, String)>, String> {
    let mut words = tokens::split(text).filter(|it| !is_blank(it));
    if words.next() != Some("edition") {
        return Ok(None);
    }
    let year = words.nth(1).filter(|it| it.starts_with(['"', '\'']));
    let year = year.ok_or(r#"the edition needs quotes: write edition = "2023";"#)?;
    let edition = Edition::named(year.trim_matches(['"', '\''])).ok_or_else(|| unsupported(year))?;

    let mut rewriter = Rewriter { edition, blocks: Vec::new(), proto2: String::with_capacity(text.len()) };
    let mut rest = text;
    while !rest.is_empty() {
        let statement = Statement::take(&mut rest);
        rewriter.add(statement)?;
    }
    Ok(Some((edition, rewriter.proto2)))
}

fn is_blank(token: &str) -> bool {
    token.starts_with(char::is_whitespace)
}

/// The text up to the next `;`, `{` or `}` that is not part of an option.
struct Statement<'a> {
    /// Its tokens without the blanks.
    words: Vec<&'a str>,
    /// For each word, the blanks before it and its text in proto2.
    output: Vec<(&'a str, Cow<'a, str>)>,
}

impl<'a> Statement<'a> {
    fn take(rest: &mut &'a str) -> Self {
        let mut statement = Self { words: Vec::new(), output: Vec::new() };
        let mut depth = 0_usize;
        loop {
            let text = rest.trim_start();
            let blanks = &rest[..rest.len() - text.len()];
            let Some(word) = tokens::split(text).next() else {
                *rest = "";
                return statement;
            };
            *rest = &text[word.len()..];
            let is_value = depth > 0 || statement.words.first() == Some(&"option");
            statement.words.push(word);
            statement.output.push((blanks, word.into()));
            match word {
                "[" => depth += 1,
                "{" if is_value => depth += 1,
                "]" | "}" if depth > 0 => depth -= 1,
                ";" | "{" | "}" if depth == 0 => return statement,
                _ => {}
            }
        }
    }
}

struct Rewriter {
    edition: Edition,
    /// For each open block, whether its fields need a label in proto2.
    blocks: Vec<bool>,
    proto2: String,
}

impl Rewriter {
    fn add(&mut self, Statement { words, mut output }: Statement<'_>) -> Result<(), String> {
        let mut replace = |index: usize, text: String| output[index].1 = text.into();
        let needs_label = self.blocks.last() == Some(&true);
        let is_since_2024 = self.edition >= Edition::Of2024;
        let mut refusal = None;
        match words[..] {
            ["edition", _, _, ..] if self.proto2.is_empty() => {
                replace(0, "syntax".to_owned());
                replace(2, r#""proto2""#.to_owned());
            }
            ["import", "option", ..] if is_since_2024 => replace(1, "weak".to_owned()),
            ["import", "weak", ..] if is_since_2024 => {
                refusal = Some("edition 2024 has no weak imports: use import option")
            }
            ["option", ..] => {}
            [.., "}"] => drop(self.blocks.pop()),
            [keyword, kind @ ("message" | "enum"), _, "{"]
                if is_since_2024 && VISIBILITIES.iter().any(|(known, _)| *known == keyword) =>
            {
                replace(0, String::new());
                replace(3, format!("{{ option {VISIBILITY} = {keyword};"));
                self.blocks.push(kind == "message");
            }
            ["optional", ..] if needs_label => {
                refusal = Some("editions have no label optional: leave it out, as fields have presence by default");
            }
            ["required", ..] if needs_label => {
                refusal = Some("editions have no label required: use [features.field_presence = LEGACY_REQUIRED]");
            }
            ["group", .., "{"] | ["repeated", "group", .., "{"] => {
                refusal = Some("editions have no groups: use a message with [features.message_encoding = DELIMITED]");
            }
            [kind, .., "{"] => self.blocks.push(matches!(kind, "message" | "extend")),
            ["reserved", name, ..] if is_identifier(name) => {
                for (index, name) in words.iter().enumerate().skip(1).filter(|(_, it)| is_identifier(it)) {
                    replace(index, format!("\"{name}\""));
                }
            }
            ["reserved" | "extensions" | "repeated", ..] | ["map", "<", ..] => {}
            [kind, .., ";"] if needs_label => replace(0, format!("optional {kind}")),
            _ => {}
        }
        if let Some(reason) = refusal {
            let line = 1 + self.proto2.matches('\n').count() + output[0].0.matches('\n').count();
            return Err(format!("line {line}: {reason}"));
        }
        self.proto2.extend(output.iter().flat_map(|(blanks, word)| [*blanks, word]));
        Ok(())
    }
}

/// Whether `name` can stand in a text without quotes.
pub(in crate::protobuf) fn is_identifier(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name.chars().all(|it| it.is_ascii_alphanumeric() || it == '_')
}
