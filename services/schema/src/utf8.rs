//! Checks the strings of a payload, most of which are short and ASCII.
//!
//! A loop over a short string costs more for its mispredicted end than for its bytes. So such a string is read as four
//! words that may overlap.

const WORD: usize = size_of::<u64>();
const HIGH_BITS: u64 = u64::from_ne_bytes([0x80; WORD]);

/// Whether `text` is UTF-8.
#[inline(always)]
pub(crate) fn is_valid(text: &[u8]) -> bool {
    is_ascii(text) || str::from_utf8(text).is_ok()
}

#[inline(always)]
fn is_ascii(text: &[u8]) -> bool {
    if !(WORD..=4 * WORD).contains(&text.len()) {
        return text.is_ascii();
    }
    (word(text, 0) | word(text, WORD) | word(text, 2 * WORD) | word(text, 3 * WORD)) & HIGH_BITS == 0
}

/// The word at `start`, or the last word if `text` is too short for that.
#[inline(always)]
fn word(text: &[u8], start: usize) -> u64 {
    let start = start.min(text.len().saturating_sub(WORD));
    text[start..].first_chunk().map_or(HIGH_BITS, |bytes| u64::from_ne_bytes(*bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_byte_of_a_string_is_checked() {
        for length in 0..=5 * WORD {
            assert!(is_ascii(&vec![b'a'; length]));
            for place in 0..length {
                let mut text = vec![b'a'; length];
                text[place] = 0xbc;
                assert!(!is_valid(&text), "{place} of {length}");
                text.insert(place, 0xc3);
                assert!(is_valid(&text), "{place} of {length}");
            }
        }
    }
}
