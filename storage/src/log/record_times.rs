//! Reads the largest timestamp of a segment from its records, for segments whose batch headers may have too low a
//! timestamp.
//!
//! A leader corrects each header from the records (`record_rules`). Earlier releases kept the producer's header, and
//! some producers write too low a timestamp there (sarama before 1.45.1: -1; kafkajs: too low if only some messages
//! have a timestamp of their own). The records are read only if the segment is older than `retention.ms` by its
//! headers, but its file was written to since.

use std::io;
use std::path::Path;

use weir_protocol::ids::Offset;
use weir_protocol::records::{NO_TIMESTAMP, RecordError, RecordSkim};

use super::Log;
use super::validate::MAX_DECOMPRESSED_BYTES;
use crate::faults::{self, Operation};
use crate::segment::SealedSegment;
use crate::segment::scan::{BatchScanner, LONG_WALK_BYTES, ScanError, Scanned};
use crate::time_index::TimestampOffset;

impl Log {
    /// Whether every record of the segment is older than `oldest_ms`. False if the segment cannot be read: a bad disk
    /// must not lead to a deletion, and a truncation or a move may take the files away meanwhile.
    pub(super) fn is_older_than(&self, oldest_ms: i64, segment: &SealedSegment, dir: &Path) -> bool {
        let largest = self.largest_timestamp_since(oldest_ms, segment, dir);
        largest.map(|largest| largest < oldest_ms).unwrap_or_else(|error| {
            if error.kind() != io::ErrorKind::NotFound {
                let (partition, base_offset) = (self.topic_partition(), segment.base_offset());
                tracing::warn!(%partition, %base_offset, %error, "cannot tell how old a segment is, keeping it for now");
            }
            false
        })
    }

    /// The largest timestamp of the segment. Reads the records only if the headers say that all are older than
    /// `oldest_ms` and the file was written to since.
    fn largest_timestamp_since(&self, oldest_ms: i64, segment: &SealedSegment, dir: &Path) -> io::Result<i64> {
        let told = match segment.largest_timestamp {
            Some(known) => known,
            None => segment.read_largest_timestamp(dir)?,
        };
        if told.timestamp >= oldest_ms {
            return Ok(told.timestamp);
        }
        let last_write_ms = segment.segment.last_write_ms(dir)?;
        if last_write_ms < oldest_ms {
            return Ok(told.timestamp);
        }
        // A record without a timestamp counts as written at the time of the file's last write.
        let Some(largest) = self.largest_record_timestamp(segment, dir)? else { return Ok(last_write_ms) };
        if largest.timestamp > told.timestamp {
            self.remember_largest_timestamp(&segment.segment, largest);
        }
        Ok(largest.timestamp)
    }

    /// The largest timestamp of all records; `None` if one has no timestamp or cannot be read.
    fn largest_record_timestamp(&self, segment: &SealedSegment, dir: &Path) -> io::Result<Option<TimestampOffset>> {
        let file = segment.segment.data(dir, &self.context, false)?;
        let mut buffer = vec![0; LONG_WALK_BYTES];
        let mut scanner = BatchScanner::new(&file, 0, segment.size, &mut buffer);
        let mut largest = TimestampOffset { timestamp: NO_TIMESTAMP, offset: segment.base_offset() };
        let mut bytes = Vec::new();
        loop {
            let scanned = match scanner.next() {
                Ok(Some(scanned)) => scanned,
                Ok(None) => return Ok(Some(largest)),
                Err(ScanError::Io(error)) => return Err(error),
                Err(_) => return Ok(None),
            };
            faults::meet(Operation::Read)?;
            bytes.resize(scanned.size() as usize, 0);
            file.read_exact_at(&mut bytes, u64::from(scanned.position))?;
            match largest_of(&scanned, &bytes) {
                Ok(Some(timestamp)) if timestamp > largest.timestamp => {
                    largest = TimestampOffset { timestamp, offset: Offset(scanned.header.last_offset()) };
                }
                Ok(Some(_)) => {}
                Ok(None) | Err(_) => return Ok(None),
            }
        }
    }
}

/// The largest timestamp of a batch's records; `None` if one of them has none.
fn largest_of(scanned: &Scanned, bytes: &[u8]) -> Result<Option<i64>, RecordError> {
    if scanned.header.records_count == 0 {
        // Compaction has removed the records and kept the header.
        return Ok(Some(scanned.header.max_timestamp));
    }
    let mut largest = NO_TIMESTAMP;
    for record in RecordSkim::new(bytes, MAX_DECOMPRESSED_BYTES)? {
        match record?.timestamp {
            NO_TIMESTAMP => return Ok(None),
            timestamp => largest = largest.max(timestamp),
        }
    }
    Ok(Some(largest))
}
