//! The stored form of an object: blocks of 16 KiB, each of which verifies by itself, so that one request reads any range.
//!
//! ```text
//! 0       4         6        8        16     32         36        36 + length
//! | WEIR  | version | length | key id | salt | checksum | content | tag: 16 bytes | padding: 0 or 1 byte |
//! ```
//!
//! - Numbers are big-endian. Every block but the last is full. The last one never is, so a lost tail is noticed.
//! - The checksum is the CRC-32C of the 32 bytes before it, the block's number (8 bytes) and the object's name. Later
//!   versions keep the size of a block, the version's place and this checksum, so that damage is not taken for a version.
//! - In the clear, key id and salt are zero. The tag is the CRC-32C of the content xor the checksum, and then zeros.
//! - Encrypted, content and tag are those of AES-256-GCM, with the block's number as the nonce and the first 36 bytes as
//!   associated data. The key is HKDF-SHA256 of the ring key, with the salt and the object's name. Each put draws a salt.
//! - The padding makes the stored size odd if the object is encrypted and even if not, so that a listing tells which.

mod cipher;
mod decode;
mod encode;
mod header;
#[cfg(test)]
mod tests;

use std::ops::Range;

pub(crate) use cipher::{KeyId, RingKey};
pub(crate) use decode::Decoder;
pub(crate) use encode::encode;
pub(crate) use header::key_id_of;

const BLOCK_BYTES: usize = 16 * 1024;
pub(crate) const HEADER_BYTES: usize = 36;
const TAG_BYTES: usize = 16;
/// The content of a full block.
const CONTENT_BYTES: usize = BLOCK_BYTES - HEADER_BYTES - TAG_BYTES;

/// The stored bytes that hold `content`. They may reach beyond the end of the object.
pub(crate) fn stored_range(content: &Range<u64>) -> Range<u64> {
    let (block, full) = (BLOCK_BYTES as u64, CONTENT_BYTES as u64);
    content.start / full * block..content.end.div_ceil(full) * block
}

/// The number of the block that holds the content's byte at `position`.
pub(crate) fn block_of(position: u64) -> u64 {
    position / CONTENT_BYTES as u64
}

/// The content of an object of this stored size, if its last block is padded.
pub(crate) fn least_content_bytes(stored_bytes: u64) -> u64 {
    stored_bytes.saturating_sub(stored_bytes.div_ceil(BLOCK_BYTES as u64) * (HEADER_BYTES + TAG_BYTES) as u64 + 1)
}

/// Whether an object of this stored size is encrypted.
pub(crate) fn is_encrypted(stored_bytes: u64) -> bool {
    stored_bytes % 2 == 1
}

/// The padding of a block with `length` bytes of content.
fn padding(length: usize, is_encrypted: bool) -> usize {
    if length == CONTENT_BYTES { 0 } else { (length + usize::from(is_encrypted)) % 2 }
}
