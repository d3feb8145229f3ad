//! Prints a distinguished name as Java's `X500Principal.getName()` does, because Kafka's ACLs and mapping rules are
//! written for that text.
//!
//! It is RFC 2253 with three additions: `=` and `#` are escaped everywhere, every leading and trailing blank or
//! carriage return is escaped, and a zero character is `\00`.

use std::fmt::Write;

use super::der::{Element, Malformed, Reader, SEQUENCE, SET};

pub(super) const COMMON_NAME: &str = "2.5.4.3";

const UTF8_STRING: u8 = 0x0c;
const PRINTABLE_STRING: u8 = 0x13;
const T61_STRING: u8 = 0x14;
const IA5_STRING: u8 = 0x16;
const GENERAL_STRING: u8 = 0x1b;
const BMP_STRING: u8 = 0x1e;

/// The attributes of one relative name: identifier and value.
type Attributes<'a> = Vec<(String, Element<'a>)>;

/// The text of the name whose sequence has this content.
pub(super) fn rfc_2253(name: &[u8]) -> Result<String, Malformed> {
    let print = |part: &Attributes<'_>| {
        part.iter().map(|(identifier, value)| attribute(identifier, value)).collect::<Vec<_>>().join("+")
    };
    Ok(parts(name)?.iter().rev().map(print).collect::<Vec<_>>().join(","))
}

/// The relative names, in the order of the encoding.
pub(super) fn parts(name: &[u8]) -> Result<Vec<Attributes<'_>>, Malformed> {
    let (mut name, mut parts) = (Reader::new(name), Vec::new());
    while !name.is_empty() {
        let (mut set, mut attributes) = (name.nested(SET)?, Vec::new());
        while !set.is_empty() {
            let mut pair = set.nested(SEQUENCE)?;
            attributes.push((pair.identifier()?, pair.any()?));
            if !pair.is_empty() {
                return Err(Malformed);
            }
        }
        parts.push(attributes);
    }
    Ok(parts)
}

/// The text of a value, if it is a valid string. No two values of one type have the same text.
pub(super) fn text(value: &Element<'_>) -> Option<String> {
    match value.tag {
        UTF8_STRING => String::from_utf8(value.content.to_vec()).ok(),
        PRINTABLE_STRING | T61_STRING | IA5_STRING | GENERAL_STRING => {
            Some(value.content.iter().copied().map(char::from).collect())
        }
        BMP_STRING => {
            let (units, []) = value.content.as_chunks::<2>() else { return None };
            String::from_utf16(&units.iter().copied().map(u16::from_be_bytes).collect::<Vec<_>>()).ok()
        }
        _ => None,
    }
}

fn attribute(identifier: &str, value: &Element<'_>) -> String {
    match (keyword(identifier), text(value)) {
        (Some(keyword), Some(text)) => format!("{keyword}={}", escaped(&text)),
        (keyword, _) => {
            let mut printed = format!("{}=#", keyword.unwrap_or(identifier));
            for byte in value.encoded {
                let _ = write!(printed, "{byte:02x}");
            }
            printed
        }
    }
}

fn keyword(identifier: &str) -> Option<&'static str> {
    Some(match identifier {
        COMMON_NAME => "CN",
        "2.5.4.6" => "C",
        "2.5.4.7" => "L",
        "2.5.4.8" => "ST",
        "2.5.4.9" => "STREET",
        "2.5.4.10" => "O",
        "2.5.4.11" => "OU",
        "0.9.2342.19200300.100.1.1" => "UID",
        "0.9.2342.19200300.100.1.25" => "DC",
        _ => return None,
    })
}

fn escaped(text: &str) -> String {
    const BLANKS: [char; 2] = [' ', '\r'];
    let inner = text.len() - text.trim_start_matches(BLANKS).len()..text.trim_end_matches(BLANKS).len();
    let mut escaped = String::with_capacity(text.len());
    for (at, letter) in text.char_indices() {
        match letter {
            '\0' => escaped.push_str("\\00"),
            _ if ",=+<>#;\"\\".contains(letter) || !inner.contains(&at) => escaped.extend(['\\', letter]),
            _ => escaped.push(letter),
        }
    }
    escaped
}
