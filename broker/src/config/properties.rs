//! Parses the `.properties` files that people edit, such as `server.properties`.
//!
//! [`weir_storage::properties`] has the rules. This module adds UTF-16, in which editors and shells of Windows save files.

use weir_client::utf16;
pub(super) use weir_storage::properties::unescape;
pub use weir_storage::properties::{PropertiesError, Property};

/// Parses a file's settings, in their order.
pub fn parse(bytes: &[u8]) -> Result<Vec<Property>, PropertiesError> {
    weir_storage::properties::parse(utf16::decode(bytes).as_deref().map_or(bytes, str::as_bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn utf16_is_read_with_and_without_its_mark() {
        let text = "a=größe\r\nb=2\r\n";
        let marked = format!("\u{feff}{text}");
        for bytes in [u16::to_le_bytes, u16::to_be_bytes] {
            for text in [text, &marked] {
                let saved: Vec<u8> = text.encode_utf16().flat_map(bytes).collect();
                assert_eq!(parse(&saved), parse("a=größe\nb=2".as_bytes()));
            }
        }
    }
}
