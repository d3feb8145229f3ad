//! Distinguishes a torn tail from a damaged log, and from one that a newer build wrote, before the log is opened.
//!
//! Owns one judgement. A crash can leave the last entry incomplete. That entry was never acknowledged, and opening the
//! log cuts it off. But if intact entries follow a bad one, the disk has damaged acknowledged entries. Cutting there
//! would silently undo them, so the node does not start. Only reads, and only entries that no snapshot covers.

use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use bytes::BytesMut;
use weir_controller::decide::SupportedFeatures;
use weir_protocol::records::batch::{self, BatchHeader};
use weir_storage::data_file::DataFile;
use weir_storage::encryption::Keyring;
use weir_storage::segment::data_files;

use super::entry_batch::{LOG_OVERHEAD, batch_size};
use super::file_stream::FileStream;
use super::readable::{OfNewerBuild, check_batch};

/// Offset of the magic byte in a batch.
const MAGIC_AT: usize = 16;

const BUFFER_BYTES: usize = 256 * 1024;

/// State of the log's end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Tail {
    /// The last segment ends with an intact entry.
    Whole,
    /// The log ends with bytes that are no entry, and no intact entry follows them.
    Torn,
    /// An intact entry follows a bad one.
    Damaged { segment: PathBuf, position: u64, offset: i64 },
    /// The entry at this offset was written by a newer build, and this one cannot read it.
    OfNewerBuild { segment: PathBuf, offset: i64, found: OfNewerBuild },
}

/// Judges the entries of `directory` from offset `covered` on.
pub(crate) fn check_tail(
    directory: &Path,
    keyring: Option<&Keyring>,
    covered: i64,
    supported: &SupportedFeatures,
) -> io::Result<Tail> {
    let segments = data_files(directory)?;
    let first = segments.partition_point(|(base, _)| base.get() <= covered).saturating_sub(1);
    let mut expected = None;
    for (at, (base, path)) in segments.iter().enumerate().skip(first) {
        let expected = expected.get_or_insert(base.get());
        let mut walk = Walk::new(DataFile::open(path, keyring)?, supported)?;
        let intact = base.get() == *expected && walk.advance_to_end(expected, covered)?;
        if let Some(found) = walk.unreadable {
            return Ok(Tail::OfNewerBuild { segment: path.clone(), offset: *expected, found });
        }
        if intact {
            continue;
        }
        let later_segment =
            segments[at + 1..].iter().any(|(_, path)| fs::metadata(path).is_ok_and(|file| file.len() > 0));
        if later_segment || intact_batch_follows(walk.file.get_ref().file(), walk.position, *expected)? {
            return Ok(Tail::Damaged { segment: path.clone(), position: walk.position, offset: *expected });
        }
        return Ok(Tail::Torn);
    }
    Ok(Tail::Whole)
}

/// A walk over the batches of one segment.
struct Walk<'a> {
    supported: &'a SupportedFeatures,
    file: io::BufReader<FileStream>,
    /// Byte position of the next batch.
    position: u64,
    remaining: u64,
    batch: BytesMut,
    /// The record of a newer build that ended the walk, if one did.
    unreadable: Option<OfNewerBuild>,
}

impl<'a> Walk<'a> {
    fn new(file: DataFile, supported: &'a SupportedFeatures) -> io::Result<Self> {
        let remaining = file.size()?;
        let file = io::BufReader::with_capacity(BUFFER_BYTES, FileStream::new(file));
        Ok(Self { supported, file, position: 0, remaining, batch: BytesMut::new(), unreadable: None })
    }

    /// Walks as long as batches are intact and this build can read them. Returns whether it reached the end. Contents
    /// are only checked from offset `covered` on.
    fn advance_to_end(&mut self, expected: &mut i64, covered: i64) -> io::Result<bool> {
        while self.remaining > 0 {
            let mut overhead = [0; LOG_OVERHEAD];
            if self.remaining < overhead.len() as u64 {
                return Ok(false);
            }
            self.file.read_exact(&mut overhead)?;
            let Some(size) = batch_size(&overhead).ok().filter(|size| *size as u64 <= self.remaining) else {
                return Ok(false);
            };
            self.batch.clear();
            self.batch.extend_from_slice(&overhead);
            self.batch.resize(size, 0);
            self.file.read_exact(&mut self.batch[LOG_OVERHEAD..])?;
            let Some(header) = BatchHeader::parse(&self.batch).ok().filter(|header| header.base_offset == *expected)
            else {
                return Ok(false);
            };
            if header.base_offset >= covered {
                if batch::verify_crc(&self.batch).is_err() {
                    return Ok(false);
                }
                self.unreadable = check_batch(&self.batch.split().freeze(), self.supported).err();
                if self.unreadable.is_some() {
                    return Ok(false);
                }
            }
            *expected = header.next_offset();
            self.position += size as u64;
            self.remaining -= size as u64;
        }
        Ok(true)
    }
}

/// Whether an intact batch with a later offset than `expected` follows behind `position`.
fn intact_batch_follows(segment: &DataFile, position: u64, expected: i64) -> io::Result<bool> {
    let mut rest = vec![0; usize::try_from(segment.size()?.saturating_sub(position)).map_err(io::Error::other)?];
    segment.read_exact_at(&mut rest, position)?;
    // Each batch takes more than a header, so offsets cannot run further ahead than this.
    let highest = expected.saturating_add((rest.len() / BatchHeader::LEN) as i64);
    for start in 1..rest.len().saturating_sub(BatchHeader::LEN) {
        let candidate = &rest[start..];
        if candidate[MAGIC_AT] != 2 {
            continue;
        }
        let Ok(header) = BatchHeader::parse(candidate) else { continue };
        if header.base_offset <= expected || header.base_offset > highest {
            continue;
        }
        if candidate.get(..header.size_bytes()).is_some_and(|whole| batch::verify_crc(whole).is_ok()) {
            return Ok(true);
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;
    use weir_storage::encryption::Salt;

    use super::*;
    use crate::disk::entry_batch::{encode_entry, log_id};
    use crate::raft::types::Entry;

    /// Five entries in one segment, and the byte position of each.
    fn log() -> (tempfile::TempDir, Vec<u8>, Vec<usize>) {
        let directory = tempfile::tempdir().unwrap();
        let (mut bytes, mut starts) = (Vec::new(), Vec::new());
        for index in 0..5 {
            starts.push(bytes.len());
            let entry = Entry { log_id: log_id(1, index), payload: EntryPayload::Blank };
            bytes.extend_from_slice(&encode_entry(&entry, 0).unwrap());
        }
        (directory, bytes, starts)
    }

    /// The judgement of a plain segment, which must also be that of an encrypted one.
    fn judge(directory: &Path, bytes: &[u8], covered: i64) -> Tail {
        let keyring = Keyring::new([1; 32]);
        let [plain, encrypted] = [None, Some(keyring.new_salt())].map(|salt| {
            let path = directory.join(format!("{:020}{}.log", 0, Salt::infix(salt)));
            DataFile::create(&path, Some(&keyring)).unwrap().write_all_at(bytes, 0).unwrap();
            let tail = check_tail(directory, Some(&keyring), covered, &SupportedFeatures::new()).unwrap();
            fs::remove_file(path).unwrap();
            tail
        });
        assert_eq!(std::mem::discriminant(&plain), std::mem::discriminant(&encrypted));
        plain
    }

    #[test]
    fn every_cut_is_torn_and_never_damage() {
        let (directory, bytes, starts) = log();
        assert_eq!(judge(directory.path(), &bytes, 0), Tail::Whole);
        for length in 0..bytes.len() {
            let whole = starts.contains(&length);
            let expected = if whole { Tail::Whole } else { Tail::Torn };
            assert_eq!(judge(directory.path(), &bytes[..length], 0), expected, "cut at {length}");
        }
    }

    #[test]
    fn a_spoilt_last_entry_is_torn_and_a_spoilt_earlier_one_is_damage() {
        let (directory, bytes, starts) = log();
        for at in 0..bytes.len() {
            let entry = starts.partition_point(|start| *start <= at) - 1;
            // Kafka's CRC does not cover the leader epoch.
            if (12..16).contains(&(at - starts[entry])) {
                continue;
            }
            let mut spoilt = bytes.clone();
            spoilt[at] ^= 0x40;
            let tail = judge(directory.path(), &spoilt, 0);
            match entry {
                4 => assert_eq!(tail, Tail::Torn, "byte {at}"),
                _ => assert!(
                    matches!(tail, Tail::Damaged { offset, .. } if offset == entry as i64),
                    "byte {at}: {tail:?}"
                ),
            }
        }
    }

    #[test]
    fn damage_below_what_a_snapshot_covers_does_not_matter() {
        let (directory, mut bytes, starts) = log();
        bytes[starts[1] + 65] ^= 1;
        assert_eq!(judge(directory.path(), &bytes, 3), Tail::Whole);
    }
}
