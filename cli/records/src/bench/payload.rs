//! The values of records: random bytes, text that compresses, or the lines of a file.
//!
//! They are made before the measurement; a record shares their memory.

use std::hash::{BuildHasher, RandomState};
use std::path::Path;

use bytes::{Bytes, BytesMut};
use clap::ValueEnum;

use crate::error::{CommandError, Failure};

/// Bytes of made values before they repeat: more than a batch has, so that no codec finds the same value twice.
const POOL_BYTES: usize = 4 << 20;
/// The words of [`Content::Text`].
const WORDS: [&str; 16] = [
    "order", "customer", "shipped", "paid", "true", "false", "2026", "amount", "EUR", "status", "address", "created",
    "item", "null", "quantity", "email",
];

/// Content of generated values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Content {
    /// Random bytes, which no codec makes smaller.
    Random,
    /// Random words, which compress about as well as JSON.
    Text,
}

/// The values of a run.
#[derive(Debug)]
pub(super) enum Payload {
    /// Each value is a piece of `pool`, which is longer than [`POOL_BYTES`] by one value.
    Made { pool: Bytes, size_bytes: usize },
    /// The values in turn.
    Lines(Vec<Bytes>),
}

/// A file without a single line.
#[derive(Debug, thiserror::Error)]
#[error("{path} is empty: each of its lines would be a record")]
struct Empty {
    path: String,
}

impl Failure for Empty {}

impl Payload {
    pub(super) fn made(content: Content, size_bytes: usize) -> Self {
        let wanted = POOL_BYTES + size_bytes;
        let random = RandomState::new();
        let mut pool = BytesMut::with_capacity(wanted + WORDS.len());
        for number in 0_u64.. {
            if pool.len() >= wanted {
                break;
            }
            let drawn = random.hash_one(number);
            match content {
                Content::Random => pool.extend_from_slice(&drawn.to_le_bytes()),
                Content::Text => {
                    pool.extend_from_slice(WORDS[drawn as usize % WORDS.len()].as_bytes());
                    pool.extend_from_slice(b" ");
                }
            }
        }
        Self::Made { pool: pool.freeze(), size_bytes }
    }

    pub(super) fn lines(path: &Path) -> Result<Self, CommandError> {
        let text = std::fs::read(path).map_err(|source| CommandError::File { path: path.to_owned(), source })?;
        let text = Bytes::from(text);
        let lines: Vec<_> = text.split(|&byte| byte == b'\n').map(|line| text.slice_ref(line)).collect();
        // The last line may end with a line feed or not.
        let lines: Vec<_> = match lines.split_last() {
            Some((last, before)) if last.is_empty() => before.to_vec(),
            _ => lines,
        };
        if lines.is_empty() {
            return Err(Empty { path: path.display().to_string() }.into());
        }
        Ok(Self::Lines(lines))
    }

    /// The value of a record.
    pub(super) fn value(&self, record: u64) -> Bytes {
        match self {
            Self::Made { pool, size_bytes } => {
                let at = (record as usize).wrapping_mul(*size_bytes) % POOL_BYTES;
                pool.slice(at..at + size_bytes)
            }
            Self::Lines(lines) => lines[(record % lines.len() as u64) as usize].clone(),
        }
    }

    /// The mean size of a value.
    pub(super) fn mean_bytes(&self) -> usize {
        match self {
            Self::Made { size_bytes, .. } => *size_bytes,
            Self::Lines(lines) => lines.iter().map(Bytes::len).sum::<usize>() / lines.len(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use weir_protocol::compression::{Codec, compress};

    #[test]
    fn random_values_do_not_compress_and_text_does() {
        let compressed = |content| {
            let payload = Payload::made(content, 1000);
            let values: Vec<u8> = (0..100).flat_map(|record| payload.value(record)).collect();
            assert_eq!(values.len(), 100_000);
            compress(Codec::Zstd, &values).unwrap().len()
        };
        assert!(compressed(Content::Random) >= 100_000 && compressed(Content::Text) < 50_000);
    }

    #[test]
    fn the_lines_of_a_file_are_sent_in_turn() {
        let file = tempfile::NamedTempFile::new().unwrap();
        assert!(Payload::lines(file.path()).unwrap_err().to_string().contains("is empty"));
        std::fs::write(file.path(), "a\n\nlonger\n").unwrap();
        let payload = Payload::lines(file.path()).unwrap();
        let values: Vec<_> = (0..4).map(|record| payload.value(record)).collect();
        assert_eq!(values, ["a", "", "longer", "a"]);
    }
}
