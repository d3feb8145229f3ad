//! CRC-32C (Castagnoli), the checksum of record batches, producer snapshots and checkpoints.

/// The checksum of `bytes`.
#[inline]
pub fn crc32c(bytes: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(bytes)
}
