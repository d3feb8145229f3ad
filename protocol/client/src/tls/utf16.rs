//! Text files that were saved as UTF-16, as Windows' editors and shells do.

/// Decodes `bytes` if they are UTF-16: by their byte-order mark, or by the zero that is half of each ASCII letter.
pub fn decode(bytes: &[u8]) -> Option<String> {
    let (text, is_little_endian) = match bytes {
        [0xff, 0xfe, text @ ..] => (text, true),
        [0xfe, 0xff, text @ ..] => (text, false),
        [1..=0xff, 0, ..] => (bytes, true),
        [0, 1..=0xff, ..] => (bytes, false),
        _ => return None,
    };
    let unit: fn([u8; 2]) -> u16 = if is_little_endian { u16::from_le_bytes } else { u16::from_be_bytes };
    let units = text.as_chunks().0.iter().copied().map(unit);
    Some(char::decode_utf16(units).map(|letter| letter.unwrap_or(char::REPLACEMENT_CHARACTER)).collect())
}
