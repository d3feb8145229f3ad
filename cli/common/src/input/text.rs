//! Turns the bytes of a user's file into text. The one encoding is UTF-8.

/// A file is in another encoding, or is not text.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is not text in UTF-8: save the file in that encoding")]
pub struct NotUtf8 {
    /// The line, counted from one.
    pub line: usize,
}

/// Returns the text without a leading byte order mark. Rejects a zero byte, because UTF-16 can be valid UTF-8.
pub fn utf8(bytes: &[u8]) -> Result<&str, NotUtf8> {
    let error_at = |offset: usize| NotUtf8 { line: bytes[..offset].split(|byte| *byte == b'\n').count() };
    let text = str::from_utf8(bytes).map_err(|error| error_at(error.valid_up_to()))?;
    match text.find('\0') {
        Some(offset) => Err(error_at(offset)),
        None => Ok(text.trim_start_matches('\u{feff}')),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_encoding_is_rejected_with_its_line() {
        assert_eq!(utf8("\u{feff}ü\r\n".as_bytes()), Ok("ü\r\n"));
        assert_eq!(utf8(b"a\ngr\xfcn"), Err(NotUtf8 { line: 2 }));
        for utf16 in [&b"\xff\xfea\0"[..], b"a\0", b"\0a"] {
            assert_eq!(utf8(utf16), Err(NotUtf8 { line: 1 }));
        }
    }
}
