//! Takes from lines what belongs to a text file and not to its records: a byte order mark, and carriage returns at their
//! ends. Pure.

use bytes::Bytes;

use super::line::InputError;

const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// What ends a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LineEnd {
    /// A line feed; every other byte is kept.
    Exact,
    /// A line feed, with the carriage return before it unless the line is binary.
    Text,
    /// Either of the two, or both, as in Java's `BufferedReader`.
    Java,
}

/// The lines of one input.
#[derive(Debug)]
pub(super) struct Text {
    end: LineEnd,
    is_begun: bool,
    is_told: bool,
}

impl Text {
    pub(super) fn new(end: LineEnd) -> Self {
        Self { end, is_begun: false, is_told: false }
    }

    /// The lines in the next pieces between line feeds, and a remark if these are the first to need one.
    pub(super) fn lines(&mut self, pieces: Vec<Bytes>) -> Result<(Vec<Bytes>, Option<&'static str>), InputError> {
        if self.end == LineEnd::Exact {
            return Ok((pieces, None));
        }
        let (mut lines, mut remark) = (Vec::with_capacity(pieces.len()), None);
        for mut line in pieces {
            let is_first = !std::mem::replace(&mut self.is_begun, true);
            if is_first && is_utf16(&line) {
                return Err(InputError::Utf16);
            }
            if is_first && line.starts_with(BYTE_ORDER_MARK) {
                line = line.slice(BYTE_ORDER_MARK.len()..);
                remark = Some("the byte order mark at the start is not written; --exact keeps every byte");
            }
            if line.ends_with(b"\r") && (self.end == LineEnd::Java || is_text(&line)) {
                line.truncate(line.len() - 1);
                remark = Some("carriage returns at the ends of lines are not written; --exact keeps every byte");
            }
            if self.end == LineEnd::Java {
                lines.extend(line.split(|byte| *byte == b'\r').map(|part| line.slice_ref(part)));
                continue;
            }
            if is_first && line.contains(&b'\r') && is_text(&line) {
                remark = Some("line 1 has carriage returns inside, which are written: only a line feed ends a record");
            }
            lines.push(line);
        }
        let remark = remark.filter(|_| self.end == LineEnd::Text && !std::mem::replace(&mut self.is_told, true));
        Ok((lines, remark))
    }
}

/// Whether a line has no control characters but those of text.
fn is_text(line: &[u8]) -> bool {
    line.iter().all(|byte| *byte >= b' ' || matches!(byte, b'\t' | b'\r' | b'\x1b'))
}

/// Whether a first line has the byte order mark of UTF-16, and then the zero that is half of an ASCII letter.
fn is_utf16(line: &[u8]) -> bool {
    matches!(line, [0xff, 0xfe, rest @ ..] | [0xfe, 0xff, rest @ ..] if rest.contains(&0))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pieces(input: &'static [u8]) -> Vec<Bytes> {
        input.split(|byte| *byte == b'\n').map(Bytes::from_static).collect()
    }

    #[test]
    fn each_kind_of_end_takes_its_bytes() {
        let lines = |end| Text::new(end).lines(pieces(b"\xef\xbb\xbfa\r\n\r\nb\rc\n\0\r")).unwrap().0;
        assert_eq!(lines(LineEnd::Exact), ["\u{feff}a\r", "\r", "b\rc", "\0\r"]);
        assert_eq!(lines(LineEnd::Text), ["a", "", "b\rc", "\0\r"]);
        assert_eq!(lines(LineEnd::Java), ["a", "", "b", "c", "\0"]);
    }

    #[test]
    fn what_is_left_out_is_told_once() {
        let mut text = Text::new(LineEnd::Text);
        let told = [&b"a"[..], b"b\r", b"c\r"].map(|input| text.lines(pieces(input)).unwrap().1.is_some());
        assert_eq!(told, [false, true, false]);
    }

    #[test]
    fn utf16_is_refused_unless_bytes_are_wanted() {
        let lines = |end| Text::new(end).lines(pieces(b"\xff\xfea\0\r\0\n\0"));
        assert_eq!(lines(LineEnd::Text), Err(InputError::Utf16));
        assert!(lines(LineEnd::Exact).is_ok());
    }
}
