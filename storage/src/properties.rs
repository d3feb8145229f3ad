//! Parses Java `.properties` files: `meta.properties` here, and `server.properties` and the files of clients in the
//! crates above.
//!
//! The rules are those of `java.util.Properties.load`: comments (`#`, `!`), `=`, `:` or a blank between key and value,
//! lines that end with LF, CR or both, lines continued by a backslash, and the escapes `\t \n \r \f \\ \uXXXX`. A key
//! given twice keeps its last value.
//!
//! Java reads every byte as a Latin-1 letter. This parser reads UTF-8. All characters with a meaning in the format are
//! ASCII, so a comment may be in any encoding. A value that is not UTF-8 would read differently in each older encoding, so
//! the caller has to handle it.

/// One setting of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Property {
    /// Number of its first line, counted from one.
    pub line: usize,
    /// The key, without escapes.
    pub key: String,
    /// The value, without escapes; `None` if it is not UTF-8.
    pub value: Option<String>,
    /// Whether `=` or `:` separates key and value. A line without either is seldom meant as a setting.
    pub is_separated: bool,
}

/// A `\u` escape without four hexadecimal digits.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: a \\u must be followed by four hexadecimal digits")]
pub struct PropertiesError {
    /// The line, counted from one.
    pub line: usize,
}

/// Parses a file's settings, in their order.
pub fn parse(bytes: &[u8]) -> Result<Vec<Property>, PropertiesError> {
    let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes);
    logical_lines(bytes).into_iter().map(|(line, text)| property(line, &text).ok_or(PropertiesError { line })).collect()
}

/// The lines without comments and blank lines. A line that ends in an odd number of backslashes is joined to the next.
fn logical_lines(bytes: &[u8]) -> Vec<(usize, Vec<u8>)> {
    let mut lines = Vec::new();
    let mut open: Option<(usize, Vec<u8>)> = None;
    for (index, line) in natural_lines(bytes).enumerate() {
        let line = trim_start(line);
        let (number, mut whole) = open.take().unwrap_or_else(|| (index + 1, Vec::new()));
        if whole.is_empty() && matches!(line, [] | [b'#' | b'!', ..]) {
            continue;
        }
        let backslashes = line.iter().rev().take_while(|byte| **byte == b'\\').count();
        if backslashes % 2 == 1 {
            whole.extend_from_slice(&line[..line.len() - 1]);
            open = Some((number, whole));
        } else {
            whole.extend_from_slice(line);
            lines.push((number, whole));
        }
    }
    lines.extend(open.filter(|(_, whole)| !whole.is_empty()));
    lines
}

fn natural_lines(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = Some(bytes);
    std::iter::from_fn(move || {
        let bytes = rest?;
        let end = bytes.iter().position(|byte| matches!(byte, b'\n' | b'\r'));
        let Some(end) = end else { return rest.take() };
        let line_end = if bytes[end..].starts_with(b"\r\n") { 2 } else { 1 };
        rest = Some(&bytes[end + line_end..]);
        Some(&bytes[..end])
    })
}

fn trim_start(line: &[u8]) -> &[u8] {
    &line[line.iter().take_while(|byte| is_blank(**byte)).count()..]
}

fn is_blank(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\x0c')
}

/// Parses one logical line; `None` if an escape is invalid.
fn property(line: usize, text: &[u8]) -> Option<Property> {
    let (key, value, is_separated) = split(text);
    // A blank outside ASCII, such as a no-break space copied from a web page, is not part of the key's name.
    let is_foreign_blank = |letter: char| letter.is_whitespace() && !letter.is_ascii();
    let key = unescape(String::from_utf8_lossy(key).trim_matches(is_foreign_blank))?;
    let value = match std::str::from_utf8(value) {
        Ok(value) => Some(unescape(value)?),
        Err(_) => None,
    };
    Some(Property { line, key, value, is_separated })
}

/// The key ends at the first unescaped `=`, `:` or blank; the value begins behind all blanks and one separator.
fn split(line: &[u8]) -> (&[u8], &[u8], bool) {
    let mut escaped = false;
    let ends = |&byte: &u8| {
        let ends = !escaped && (matches!(byte, b'=' | b':') || is_blank(byte));
        escaped = byte == b'\\' && !escaped;
        ends
    };
    let end = line.iter().position(ends).unwrap_or(line.len());
    let (key, rest) = line.split_at(end);
    match trim_start(rest) {
        [b'=' | b':', value @ ..] => (key, trim_start(value), true),
        value => (key, value, false),
    }
}

/// Resolves the escapes of a key or value; `None` if one is invalid.
pub fn unescape(text: &str) -> Option<String> {
    let mut plain = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, escaped)) = rest.split_once('\\') {
        plain.push_str(before);
        if escaped.starts_with('u') {
            // A character beyond U+FFFF is written as two escapes.
            let mut units = Vec::new();
            rest = escaped;
            while let Some(digits) = rest.strip_prefix(if units.is_empty() { "u" } else { "\\u" }) {
                let digits = digits.get(..4).filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()))?;
                units.push(u16::from_str_radix(digits, 16).ok()?);
                rest = &rest[rest.find('u')? + 5..];
            }
            plain.extend(char::decode_utf16(units).map(|letter| letter.unwrap_or(char::REPLACEMENT_CHARACTER)));
            continue;
        }
        let mut letters = escaped.chars();
        plain.extend(letters.next().map(|letter| match letter {
            't' => '\t',
            'n' => '\n',
            'r' => '\r',
            'f' => '\x0c',
            other => other,
        }));
        rest = letters.as_str();
    }
    plain.push_str(rest);
    Some(plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(bytes: impl AsRef<[u8]>, expected: &[(&str, &str)]) {
        let found = parse(bytes.as_ref()).unwrap();
        let found: Vec<_> = found.iter().map(|found| (found.key.as_str(), found.value.as_deref().unwrap())).collect();
        assert_eq!(found, expected);
    }

    #[test]
    fn keys_and_values_part_at_any_of_javas_separators() {
        check(
            "a=1\nb: 2\nc 3\n d = 4 5 \ne==6\nf\t:\t=7\ng",
            &[("a", "1"), ("b", "2"), ("c", "3"), ("d", "4 5 "), ("e", "=6"), ("f", "=7"), ("g", "")],
        );
        let separated: Vec<_> = parse(b"a=1\nb 2\nc").unwrap().iter().map(|found| found.is_separated).collect();
        assert_eq!(separated, [true, false, false]);
    }

    #[test]
    fn comments_and_blank_lines_say_nothing() {
        check("# a=1\n\n  ! b=2 \\\nc=\n", &[("c", "")]);
    }

    #[test]
    fn a_backslash_at_the_end_joins_the_next_line() {
        check("a=1,\\\n   2\nb=x\\\\\nc=y", &[("a", "1,2"), ("b", "x\\"), ("c", "y")]);
        check("a=1,\\\n#2\nb=3\\\n\nc=4\\", &[("a", "1,#2"), ("b", "3"), ("c", "4")]);
    }

    #[test]
    fn lines_end_as_on_any_system() {
        let expected = [("a", "12"), ("b", "3")];
        for line_end in ["\n", "\r", "\r\n"] {
            check(["# c", "a=1\\", " 2", "", "b=3", ""].join(line_end), &expected);
        }
        assert_eq!(parse(b"\r\r\nx=\\u00").unwrap_err().line, 3);
        // Unicode's other line ends do not end a line here.
        check("a=1\u{2028}2\u{85}3", &[("a", "1\u{2028}2\u{85}3")]);
    }

    #[test]
    fn escapes_are_javas() {
        check("a\\=b=\\u0041\\tz\\q\\ud83d\\ude00\\u0042\\", &[("a=b", "A\tzq😀B")]);
        for wrong in ["\nx=\\u00", "\nx=\\u+041", "\nx=\\u00é1", "\nx=\\u"] {
            assert_eq!(parse(wrong.as_bytes()), Err(PropertiesError { line: 2 }), "{wrong}");
        }
    }

    #[test]
    fn the_mark_of_an_encoding_is_no_part_of_a_key() {
        check("\u{feff}a=1\nb=2", &[("a", "1"), ("b", "2")]);
    }

    #[test]
    fn only_a_value_with_letters_of_an_older_encoding_is_in_doubt() {
        // Latin-1, Shift-JIS (the second byte of 表 is a backslash) and GBK.
        let comments = [&b"# Gr\xf6\xdfe"[..], b"# \x95\x5c", b"#\xc4\xe3\xba\xc3"].join(&b'\n');
        check([&comments[..], b"a=1"].join(&b'\n'), &[("a", "1")]);
        let found = parse(b"a=1\nb=/Gr\xf6\xdfe").unwrap();
        assert_eq!((found[0].value.as_deref(), found[1].line, found[1].value.as_deref()), (Some("1"), 2, None));
    }
}
