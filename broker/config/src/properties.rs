//! Parses the `.properties` files that people edit, such as `server.properties`.
//!
//! [`weir_storage::properties`] has the rules. This module rejects a file with a zero byte: by those rules, UTF-16 is a
//! valid file in which no key is known.

pub use weir_storage::properties::Property;
pub(super) use weir_storage::properties::unescape;

/// Why a file gives no settings.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum PropertiesError {
    /// The file has a zero byte.
    #[error("the file is in UTF-16 or is not text: save it as UTF-8")]
    NotText,
    /// A line breaks the rules of the format.
    #[error(transparent)]
    Syntax(#[from] weir_storage::properties::PropertiesError),
}

/// Parses a file's settings, in their order.
pub fn parse(bytes: &[u8]) -> Result<Vec<Property>, PropertiesError> {
    if bytes.contains(&0) {
        return Err(PropertiesError::NotText);
    }
    Ok(weir_storage::properties::parse(bytes)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn utf16_is_rejected_with_and_without_its_mark() {
        for text in ["a=1", "\u{feff}a=1"] {
            let saved: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
            assert_eq!(parse(&saved), Err(PropertiesError::NotText));
        }
    }
}
