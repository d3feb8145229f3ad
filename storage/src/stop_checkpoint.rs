//! `stop-checkpoint`: the producer snapshots and leader epochs of a directory's logs, as a clean stop left them.
//!
//! One file takes the place of two for each log, whose creation would be most of a stop. This module owns its format.
//! `log::close` makes the entries, `log::load` applies them, and `manager::stop_entries` keeps the file.
//!
//! Invariants:
//!
//! - **An entry describes the batches below its end offset, and lives as long as they do.** Appends do not affect it, so
//!   it also serves the starts after later crashes. A truncation below that offset voids it, and so does the removal of
//!   the folder.
//! - **A start applies an entry only at or below the checkpointed recovery point.** Void entries leave the file before
//!   recovery points are written, and those are written before a truncated or re-created log takes records. Against
//!   changes by hand, the topic id and the last batch must match as well, unless that batch is corrupt.
//! - **A folder is complete without its entry.** A file is omitted only if the batches hold its content, and if the folder
//!   shows that it is missing. So a moved folder or a lost checkpoint costs a replay.
//!
//! ```text
//! version  u16  1
//! crc      u32  CRC-32C of all that follows
//! entries, to the end of the file:
//!     topic       u32 length, UTF-8
//!     partition   i32
//!     topic id    16 bytes
//!     segment     i64  base offset of the segment with the last batch
//!     last batch  u32 position, u32 size, i64 end offset, i64 max timestamp
//!     epochs      u32 count, then i32 epoch and i64 start offset of each
//!     snapshot    u32 length, the bytes of a `.snapshot` file
//! ```
//!
//! Big-endian. Like the files that it replaces, it is not encrypted, and holds nothing that derives from keys or values.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fs, io};

use bytes::{Buf, BufMut};
use weir_protocol::ids::{LeaderEpoch, Offset, TopicId, TopicPartition};

use crate::absent::if_there;
use crate::checkpoint;
use crate::leader_epoch_cache::EpochEntry;
use crate::segment::active::LastBatch;

/// The file's name in a log directory.
pub const STOP_CHECKPOINT_FILE: &str = "stop-checkpoint";

const VERSION: u16 = 1;
const CRC_AT: usize = 2;
const ENTRIES_AT: usize = 6;

/// The content of the files that a clean stop has omitted from one log's folder.
#[derive(Debug)]
pub(crate) struct StopEntry {
    pub(crate) partition: TopicPartition,
    pub(crate) topic_id: TopicId,
    /// The base offset of the segment with `last_batch`.
    pub(crate) segment: Offset,
    pub(crate) last_batch: LastBatch,
    /// Empty if the folder has its own file.
    pub(crate) epochs: Box<[EpochEntry]>,
    /// The producer snapshot at the end offset. Empty if the folder lacks none.
    pub(crate) snapshot: Box<[u8]>,
    pub(crate) is_void: AtomicBool,
}

impl StopEntry {
    /// The log end at the stop.
    pub(crate) fn end_offset(&self) -> Offset {
        self.last_batch.end_offset
    }

    /// Notes that the batches may no longer be those that the entry describes.
    pub(crate) fn void(&self) {
        self.is_void.store(true, Ordering::Release);
    }

    pub(crate) fn is_void(&self) -> bool {
        self.is_void.load(Ordering::Acquire)
    }

    fn encode(&self, out: &mut Vec<u8>) {
        put_sized(out, self.partition.topic.as_bytes());
        out.put_i32(self.partition.partition.0);
        out.put_u128(self.topic_id.as_u128());
        out.put_i64(self.segment.0);
        out.put_u32(self.last_batch.position);
        out.put_u32(self.last_batch.size);
        out.put_i64(self.last_batch.end_offset.0);
        out.put_i64(self.last_batch.max_timestamp);
        out.put_u32(self.epochs.len() as u32);
        for entry in &self.epochs {
            out.put_i32(entry.epoch.0);
            out.put_i64(entry.start_offset.0);
        }
        put_sized(out, &self.snapshot);
    }

    fn decode(buf: &mut &[u8]) -> io::Result<Self> {
        let topic = std::str::from_utf8(get_sized(buf)?).map_err(io::Error::other)?;
        Ok(Self {
            partition: TopicPartition::new(topic, buf.try_get_i32()?),
            topic_id: TopicId::from_u128(buf.try_get_u128()?),
            segment: Offset(buf.try_get_i64()?),
            last_batch: LastBatch {
                position: buf.try_get_u32()?,
                size: buf.try_get_u32()?,
                end_offset: Offset(buf.try_get_i64()?),
                max_timestamp: buf.try_get_i64()?,
            },
            epochs: (0..buf.try_get_u32()?).map(|_| get_epoch(buf)).collect::<io::Result<_>>()?,
            snapshot: get_sized(buf)?.into(),
            is_void: AtomicBool::new(false),
        })
    }
}

/// Reads the file of the log directory `dir`. A missing file has no entries, and a corrupt one is `InvalidData`.
pub(crate) fn read(dir: &Path) -> io::Result<Vec<Arc<StopEntry>>> {
    let Some(bytes) = if_there(fs::read(dir.join(STOP_CHECKPOINT_FILE)))? else { return Ok(Vec::new()) };
    decode(&bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

/// Replaces the file, atomically and durably. Removes it if there are no entries.
pub(crate) fn write(dir: &Path, entries: &[Arc<StopEntry>]) -> io::Result<()> {
    let path = dir.join(STOP_CHECKPOINT_FILE);
    if entries.is_empty() {
        if_there(fs::remove_file(path))?;
        return checkpoint::sync_dir(dir);
    }
    // The remains of a failed write would take the last room of a full disk.
    checkpoint::write_atomically(&path, &encode(entries))
        .inspect_err(|_| drop(fs::remove_file(path.with_extension("tmp"))))
}

fn encode(entries: &[Arc<StopEntry>]) -> Vec<u8> {
    let mut out = Vec::new();
    out.put_u16(VERSION);
    out.put_u32(0);
    entries.iter().for_each(|entry| entry.encode(&mut out));
    let crc = crc32c::crc32c(&out[ENTRIES_AT..]);
    out[CRC_AT..ENTRIES_AT].copy_from_slice(&crc.to_be_bytes());
    out
}

fn decode(mut buf: &[u8]) -> io::Result<Vec<Arc<StopEntry>>> {
    let version = buf.try_get_u16()?;
    if version != VERSION {
        return Err(io::Error::other(format!("the checkpoint has the unknown version {version}")));
    }
    if buf.try_get_u32()? != crc32c::crc32c(buf) {
        return Err(io::Error::other("the checkpoint does not match its CRC"));
    }
    let mut entries = Vec::new();
    while !buf.is_empty() {
        entries.push(Arc::new(StopEntry::decode(&mut buf)?));
    }
    Ok(entries)
}

fn put_sized(out: &mut Vec<u8>, bytes: &[u8]) {
    out.put_u32(bytes.len() as u32);
    out.put_slice(bytes);
}

fn get_sized<'a>(buf: &mut &'a [u8]) -> io::Result<&'a [u8]> {
    let len = buf.try_get_u32()? as usize;
    buf.split_off(..len).ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
}

fn get_epoch(buf: &mut &[u8]) -> io::Result<EpochEntry> {
    Ok(EpochEntry { epoch: LeaderEpoch(buf.try_get_i32()?), start_offset: Offset(buf.try_get_i64()?) })
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn entry(index: i32) -> Arc<StopEntry> {
        Arc::new(StopEntry {
            partition: TopicPartition::new("t", index),
            topic_id: TopicId::from_u128(2),
            segment: Offset(3),
            last_batch: LastBatch { position: 4, size: 5, end_offset: Offset(6), max_timestamp: 7 },
            epochs: [EpochEntry { epoch: LeaderEpoch(8), start_offset: Offset(9) }].into(),
            snapshot: [10].into(),
            is_void: AtomicBool::new(false),
        })
    }

    fn file() -> Vec<u8> {
        encode(&[entry(1)])
    }

    #[test]
    fn version_1_has_these_bytes() {
        let entry = b"\0\0\0\x01t\0\0\0\x01\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x03\
            \0\0\0\x04\0\0\0\x05\0\0\0\0\0\0\0\x06\0\0\0\0\0\0\0\x07\
            \0\0\0\x01\0\0\0\x08\0\0\0\0\0\0\0\x09\0\0\0\x01\x0a";
        assert_eq!(file(), [&[0, 1][..], &crc32c::crc32c(entry).to_be_bytes(), entry].concat());
        assert_eq!(encode(&decode(&file()).unwrap()), file());
    }

    #[test]
    fn every_changed_byte_and_every_truncation_is_detected() {
        for at in 0..file().len() {
            let mut bytes = file();
            assert!(decode(&bytes[..at]).is_err());
            bytes[at] ^= 0x80;
            assert!(decode(&bytes).is_err());
        }
    }
}
