//! CRC-32C (Castagnoli), the checksum of record batches and of the bucket's blocks.

/// The checksum of `bytes`.
#[inline]
pub fn crc32c(bytes: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(bytes)
}
