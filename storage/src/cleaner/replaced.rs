//! Finds the records that are followed by another one with their key.
//!
//! Reads the dirty part of the log and keeps the newest offset of each key in a table. Of two records with one key, the
//! older is marked by its offset. Records below the dirty part need no mark: a later one has their key if the key is in
//! the table.
//!
//! If the table is full, the keys go on to a temporary file: those in the table, those of the rest of the dirty part, and
//! those of the part before. Then every replaced record is marked. So the log is read once, however many keys it has. If
//! the file finds no room either, the pass ends with the last record whose key was noted, as in Kafka
//! (`Cleaner.buildOffsetMap`).
//!
//! Transaction markers are not looked at, for their keys are no users' keys. Records of aborted transactions replace
//! nothing.

use std::io;
use std::ops::Range;

use weir_protocol::ids::Offset;
use weir_protocol::records::{BatchHeader, RecordBuffer, RecordViews};

use super::aborted::AbortedTransactions;
use super::attempt::{Attempt, Stop};
use super::key_hash::KeyHash;
use super::key_parts::{self, KeyParts};
use super::latest_offsets::{Full, LatestOffsets};
use super::offset_set::OffsetSet;
use super::reader::Reader;
use crate::log::{MAX_DECOMPRESSED_BYTES, ReplaceableSegment};

/// The table takes the rest of the memory.
const SHARE_OF_MARKS: usize = 5;
/// Memory for marks in any case, so that every pass gets somewhere.
const LEAST_MARKS_BYTES: usize = 64 << 10;
/// Keys that are hashed before they are looked up. Most look-ups miss the processor's cache, so their memory is fetched
/// together. It must still be in the cache at the look-up.
const KEYS_AT_ONCE: usize = 512;

/// The records that later ones replace.
#[derive(Debug)]
pub(super) struct Replaced {
    /// Offsets of the replaced records from `marked_from` on.
    offsets: OffsetSet,
    /// Base offsets of the batches from `marked_from` on that have tombstones.
    with_tombstones: OffsetSet,
    marked_from: Offset,
    /// Keys of the records from `marked_from` on. They replace all records before.
    latest: LatestOffsets,
    end: Offset,
}

/// What is known of a batch without a look at its records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outline {
    /// None of its records is replaced, and none is a tombstone.
    Stays,
    /// All of its records are replaced.
    Goes,
    /// The records have to be looked at.
    Unknown,
}

impl Replaced {
    /// The offset of the first record whose key was not noted. Nothing is known of it and of those that follow.
    pub(super) fn end(&self) -> Offset {
        self.end
    }

    /// Whether a later record has the key of the record at `offset`.
    pub(super) fn contains(&self, offset: Offset, key: &[u8]) -> bool {
        match offset >= self.marked_from {
            true => self.offsets.contains(offset.0),
            false => self.latest.contains(KeyHash::of(key)),
        }
    }

    /// What is known of a data batch that has records.
    pub(super) fn outline(&self, batch: &BatchHeader) -> Outline {
        let is_marked = batch.base_offset >= self.marked_from.0 && batch.last_offset() < self.end.0;
        if !is_marked {
            return Outline::Unknown;
        }
        match self.offsets.count(batch.base_offset..=batch.last_offset()) {
            0 if !self.with_tombstones.contains(batch.base_offset) => Outline::Stays,
            replaced if replaced == batch.records_count as usize => Outline::Goes,
            _ => Outline::Unknown,
        }
    }

    fn marks_bytes(&self) -> usize {
        self.offsets.size_bytes() + self.with_tombstones.size_bytes()
    }
}

/// Reads the keys of the log.
pub(super) fn find(attempt: &Attempt<'_>, reader: &mut Reader<'_>) -> Result<Replaced, Stop> {
    let (from, mut search, mut buffer) = (attempt.pass.from, Search::new(attempt), RecordBuffer::default());
    for segment in attempt.segments.iter().filter(|segment| segment.end_offset > from) {
        if !search.read(segment, from..attempt.to, reader, &mut buffer)? {
            return Ok(search.end_early());
        }
    }
    if search.parts.is_some() {
        for segment in attempt.segments.iter().filter(|segment| segment.base_offset < from) {
            if !search.read(segment, Offset(0)..from, reader, &mut buffer)? {
                return Ok(search.end_early());
            }
        }
        search.resolve()?;
    }
    Ok(Replaced { end: attempt.to, ..search.found })
}

struct Search<'a> {
    attempt: &'a Attempt<'a>,
    most_marks_bytes: usize,
    found: Replaced,
    /// The keys, once they are too many for memory.
    parts: Option<KeyParts>,
}

impl<'a> Search<'a> {
    fn new(attempt: &'a Attempt<'a>) -> Self {
        let pass = attempt.pass;
        let marks_bytes = pass.memory_bytes / SHARE_OF_MARKS;
        let found = Replaced {
            offsets: OffsetSet::default(),
            with_tombstones: OffsetSet::default(),
            marked_from: pass.from,
            latest: LatestOffsets::new(pass.memory_bytes - marks_bytes, attempt.to - pass.from),
            end: pass.from,
        };
        Self { attempt, most_marks_bytes: marks_bytes.max(LEAST_MARKS_BYTES), found, parts: None }
    }

    /// Notes the records of the segment in this range. Returns false if there is no room for them.
    fn read(
        &mut self,
        segment: &ReplaceableSegment,
        offsets: Range<Offset>,
        reader: &mut Reader<'_>,
        buffer: &mut RecordBuffer,
    ) -> Result<bool, Stop> {
        let aborted = AbortedTransactions::of(self.attempt, segment)?;
        let mut batches = reader.open(segment, offsets.start)?;
        let mut keys = Vec::with_capacity(KEYS_AT_ONCE);
        while let Some((header, batch)) = batches.next()? {
            if header.base_offset >= offsets.end.0 {
                break;
            }
            if header.is_control() || aborted.contain(&header) {
                continue;
            }
            if self.parts.is_some() {
                self.attempt.pass.pace.spend(header.records_count as usize * key_parts::RECORD_BYTES)?;
            }
            let records = buffer.unpack(&header, batch, MAX_DECOMPRESSED_BYTES);
            let records = records.map_err(|error| Stop::unreadable(segment, &error))?;
            let mut next = Offset(header.base_offset);
            for record in RecordViews::new(&header, records) {
                let record = record.map_err(|error| Stop::unreadable(segment, &error))?;
                let offset = Offset(record.offset(&header));
                if offset < next {
                    // A mark is an offset: it would remove every record that has it.
                    let reason = format!("the records of the batch at offset {} are not in order", header.base_offset);
                    return Err(Stop::unreadable(segment, &reason));
                }
                next = offset + 1;
                let Some(key) = record.key.filter(|_| offsets.contains(&offset)) else { continue };
                if record.value.is_none() {
                    self.found.with_tombstones.insert(header.base_offset);
                }
                keys.push((KeyHash::of(key), offset));
                if keys.len() == KEYS_AT_ONCE && !self.note_all(&mut keys) {
                    return Ok(false);
                }
            }
        }
        Ok(self.note_all(&mut keys))
    }

    /// Takes the records out of `keys` and notes them. Returns false at the first for which there is no room.
    fn note_all(&mut self, keys: &mut Vec<(KeyHash, Offset)>) -> bool {
        if self.parts.is_none() {
            self.found.latest.prefetch(keys.iter().map(|(key, _)| *key));
        }
        keys.drain(..).all(|(key, offset)| self.note(key, offset))
    }

    /// Notes a record. Returns false if there is no room for it.
    fn note(&mut self, key: KeyHash, offset: Offset) -> bool {
        let has_room = self.found.marks_bytes() <= self.most_marks_bytes;
        if let Some(parts) = &mut self.parts {
            return has_room && parts.note(key, offset).is_ok();
        }
        self.found.end = offset;
        if !has_room {
            return false;
        }
        match self.found.latest.note(key, offset) {
            Ok(older) => {
                if let Some(older) = older {
                    self.found.offsets.insert(older.0);
                }
                true
            }
            Err(Full) => {
                self.parts = self.begin_parts().ok();
                self.parts.is_some() && self.note(key, offset)
            }
        }
    }

    /// A file with the keys of the table. The table stays as it is, for the case that the file finds no room.
    fn begin_parts(&self) -> io::Result<KeyParts> {
        let pass = self.attempt.pass;
        if self.bytes_to_mark_all() > (pass.memory_bytes / 2).max(LEAST_MARKS_BYTES) {
            return Err(io::ErrorKind::OutOfMemory.into());
        }
        let mut parts = KeyParts::new(pass.log.context().path(), pass.pace.room() / 2)?;
        self.found.latest.iter().try_for_each(|(key, offset)| parts.note(key, offset))?;
        Ok(parts)
    }

    /// The most memory that the marks take if all records are in the file.
    fn bytes_to_mark_all(&self) -> usize {
        let Attempt { segments, to, .. } = self.attempt;
        OffsetSet::most_bytes(segments.first().map_or(0, |first| *to - first.base_offset))
    }

    /// Marks every replaced record by what is in the file.
    fn resolve(&mut self) -> Result<(), Stop> {
        let Some(parts) = self.parts.take() else { return Ok(()) };
        // The table gives its memory back before the next one takes it.
        self.found.latest = LatestOffsets::new(0, 0);
        let marks_bytes = self.bytes_to_mark_all() + self.found.with_tombstones.size_bytes();
        let pass = self.attempt.pass;
        let mut latest = LatestOffsets::new(pass.memory_bytes.saturating_sub(marks_bytes), i64::MAX);
        parts.resolve(&mut latest, &mut self.found.offsets, pass.pace)?;
        self.found.marked_from = Offset(0);
        Ok(())
    }

    /// The records that were noted before there was no more room.
    fn end_early(self) -> Replaced {
        let (partition, end) = (self.attempt.pass.log.topic_partition(), self.found.end);
        tracing::info!(%partition, %end, "there is no room for more keys: the next pass cleans the rest of the log");
        self.found
    }
}
