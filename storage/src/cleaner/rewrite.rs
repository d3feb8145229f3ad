//! Replaces a run of segments by one segment with the records that stay.
//!
//! Batches keep their offsets, timestamps, producer and codec. A batch in which nothing changes is copied as it is, and a
//! single segment in which nothing changes is not written again.
//!
//! A committed batch leaves its transaction: it stays as if it had been written without one. So below the offset that a
//! replica was cleaned to, nothing needs a transaction marker, and markers can go by the same rule as tombstones. If the
//! batches stayed transactional, a replica that copies one from here and misses the marker elsewhere would wait for it for
//! ever.
//!
//! The last batch of the log keeps its records, aborted ones too. The log ends where readers of committed records stop, or
//! where a power cut may end it if that is earlier (`Log::replaceable_end`).

use std::sync::Arc;

use weir_protocol::ids::Offset;
use weir_protocol::records::{BatchHeader, RecordBuffer, RetainedRecords, emptied, patch};

use super::CleanError;
use super::aborted::AbortedTransactions;
use super::attempt::{Attempt, Stop};
use super::delete_horizon::{DeleteHorizons, Expiry};
use super::epoch_starts::EpochStarts;
use super::prepared::PreparedBatches;
use super::reader::Reader;
use super::replaced::{Outline, Replaced};
use super::rules::{self, Fate};
use crate::config::LogConfig;
use crate::hold_point;
use crate::log::{MAX_DECOMPRESSED_BYTES, ProducerTraces, ReplaceableSegment, Replacement};

/// Bytes that are handed to the new segment at once, unless a batch is larger. They fit the processor's cache beside those
/// that are read.
const WRITE_BYTES: usize = 128 << 10;

/// Most memory that is kept for batches that are not written yet.
const KEPT_BYTES: usize = 4 << 20;

/// Cleans one run after the other, in the order of their offsets.
pub(super) struct Rewriter<'a> {
    attempt: &'a Attempt<'a>,
    config: Arc<LogConfig>,
    replaced: &'a Replaced,
    prepared: PreparedBatches<'a>,
    producers: ProducerTraces,
    horizons: DeleteHorizons<'a>,
    epochs: EpochStarts<'a>,
    /// No batch from this offset on is certain to stay, or to be read by every consumer.
    log_end: Offset,
    buffer: RecordBuffer,
    retained: RetainedRecords,
}

/// The outcome of cleaning a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Cleaned,
    /// Its segments stay as they are: the disk has room only for what is left of so many of them.
    LacksRoom {
        fitting: usize,
    },
}

/// The new segment of a run.
struct NewSegment<'a> {
    attempt: &'a Attempt<'a>,
    replacement: Replacement<'a>,
    /// Batches that are not written yet.
    batches: Vec<u8>,
    /// Whether a batch has changed, or several segments become one. Until then nothing is written.
    is_needed: bool,
    /// Bytes that may still be written.
    room: u64,
    lacks_room: bool,
    records_removed: u64,
}

impl<'a> Rewriter<'a> {
    pub(super) fn new(
        attempt: &'a Attempt<'a>,
        config: Arc<LogConfig>,
        replaced: &'a Replaced,
        prepared: PreparedBatches<'a>,
        horizons: DeleteHorizons<'a>,
    ) -> Result<Self, Stop> {
        let producers = attempt.pass.log.producer_traces(attempt.to).map_err(CleanError::Read)?;
        let log_end = attempt.pass.log.replaceable_end().map_err(CleanError::Read)?;
        let epochs = EpochStarts::new(attempt.pass.pace);
        let (buffer, retained) = (RecordBuffer::default(), RetainedRecords::default());
        Ok(Self { attempt, config, replaced, prepared, producers, horizons, epochs, log_end, buffer, retained })
    }

    /// The decisions about the tombstones and markers of all runs so far.
    pub(super) fn horizons(&self) -> &DeleteHorizons<'a> {
        &self.horizons
    }

    /// Cleans the segments `run`, which follow one another.
    pub(super) fn clean(&mut self, run: &[ReplaceableSegment], reader: &mut Reader<'_>) -> Result<Outcome, Stop> {
        // A segment within a gap of the run would be replaced without being read.
        assert!(run.is_sorted_by(|one, next| one.end_offset == next.base_offset), "a run of segments has a gap");
        let mut new = NewSegment::begin(self.attempt, run)?;
        if run[run.len() - 1].end_offset < self.log_end {
            new.replacement.allow_earlier_end();
        }
        self.epochs.begin_run();
        for (fitting, segment) in run.iter().enumerate() {
            self.add(segment, reader, &mut new)?;
            if new.lacks_room {
                self.epochs.give_up_run();
                return Ok(Outcome::LacksRoom { fitting });
            }
        }
        new.finish(run)?;
        Ok(Outcome::Cleaned)
    }

    /// Adds what is left of a segment to the new one, as far as there is room.
    fn add(
        &mut self,
        segment: &ReplaceableSegment,
        reader: &mut Reader<'_>,
        new: &mut NewSegment<'_>,
    ) -> Result<(), Stop> {
        let aborted = AbortedTransactions::of(self.attempt, segment)?;
        let mut batches = reader.open(segment, segment.base_offset)?;
        while !new.lacks_room
            && let Some((header, batch)) = batches.next()?
        {
            let start = new.batches.len();
            let (is_aborted, ends_log) = (aborted.contain(&header), new.replacement.ends_with(&header));
            let left = self.put_left(segment, &header, batch, is_aborted, ends_log, &mut new.batches)?;
            self.assert_kept(&header, &new.batches[start..], ends_log);
            new.records_removed += (header.records_count - left) as u64;
            if !new.is_needed {
                if new.batches[start..] == *batch {
                    new.batches.truncate(start);
                    continue;
                }
                new.begin_before(segment, header.base_offset)?;
            }
            if new.batches.len() >= WRITE_BYTES {
                new.write(segment)?;
            }
        }
        new.write(segment)
    }

    /// Asserts that `left`, the remains of the batch `old`, has the same offsets, and that the log keeps its last record.
    fn assert_kept(&self, old: &BatchHeader, left: &[u8], ends_log: bool) {
        let left = BatchHeader::parse(left).ok();
        let offsets = |header: &BatchHeader| header.base_offset..=header.last_offset();
        assert!(left.is_none_or(|left| offsets(&left) == offsets(old)), "compaction has changed {:?}", offsets(old));
        // Unless the search has read beyond `log_end`, no later record can have replaced the last one.
        let has_last_record = ends_log && old.records_count > 0 && self.attempt.to <= self.log_end;
        let has_records = left.is_some_and(|left| left.records_count > 0);
        // After a truncation the batch may be another than the search saw. The pass then ends without a replacement.
        assert!(
            has_records || !has_last_record || self.attempt.is_outdated(),
            "compaction has removed the last record, in {:?}",
            offsets(old)
        );
    }

    /// Adds what is left of a batch to `out`. Returns the number of records that are left.
    fn put_left(
        &mut self,
        segment: &ReplaceableSegment,
        header: &BatchHeader,
        batch: &[u8],
        is_aborted: bool,
        ends_log: bool,
        out: &mut Vec<u8>,
    ) -> Result<i32, Stop> {
        self.epochs.take_in(header);
        if is_aborted && ends_log {
            // It stays in its transaction. The marker lies beyond this pass, and outlasts the pass that removes the batch.
            out.extend_from_slice(batch);
            return Ok(header.records_count);
        }
        let start = out.len();
        let left = match self.replaced.outline(header) {
            _ if is_aborted => 0,
            Outline::Goes => 0,
            Outline::Stays => {
                out.extend_from_slice(batch);
                header.records_count
            }
            // Marks are never removed, so a prepared batch with as many records has the same records.
            Outline::Leaves(left) if self.prepared.take(header, left, out)? => left,
            Outline::Leaves(_) | Outline::Unknown => {
                self.put_records(header, batch, ends_log, out).map_err(|reason| Stop::unreadable(segment, &reason))?
            }
        };
        if left == 0 {
            let header = rules::header_left(header, &self.producers, ends_log || self.epochs.need(header));
            out.extend(header.iter().flat_map(emptied));
        } else if header.is_transactional() && !header.is_control() {
            patch::clear_transactional(&mut out[start..]);
        }
        Ok(left)
    }

    /// Adds the batch with the records that stay to `out`. Returns their number, or the reason why they cannot be read.
    fn put_records(
        &mut self,
        header: &BatchHeader,
        batch: &[u8],
        ends_log: bool,
        out: &mut Vec<u8>,
    ) -> Result<i32, String> {
        let level = rules::compression_level(&self.config, header.compression());
        let Self { replaced, producers, horizons, buffer, retained, .. } = self;
        let records = buffer.unpack(header, batch, MAX_DECOMPRESSED_BYTES).map_err(|error| error.to_string())?;
        let mut expiry = None;
        let chosen = retained.choose(header, records, |record| {
            let fate = if header.is_control() {
                rules::of_control(record, producers.has_marker(header))
            } else {
                rules::of_data(record, |key| replaced.contains(Offset(record.offset(header)), key))
            };
            match fate {
                Fate::Stays => true,
                Fate::Goes => false,
                Fate::Expires => *expiry.get_or_insert_with(|| horizons.judge(header, ends_log)) != Expiry::Expired,
            }
        });
        chosen.map_err(|error| error.to_string())?;
        if expiry == Some(Expiry::Expired) {
            debug_assert!(!ends_log, "the last batch loses a tombstone or a marker");
            debug_assert!(header.delete_horizon().is_some(), "a tombstone or a marker goes in its first pass");
            assert!(horizons.is_cleaned_everywhere(header), "a replica may need offset {}", header.base_offset);
        }
        let new_horizon = match expiry {
            Some(Expiry::Stamp(horizon_ms)) => Some(horizon_ms),
            Some(Expiry::Expired | Expiry::Pending) | None => None,
        };
        match retained.count() {
            0 => {}
            count if count == header.records_count && new_horizon.is_none() => out.extend_from_slice(batch),
            _ => retained.put(header, records, new_horizon, level, out).map_err(|error| error.to_string())?,
        }
        Ok(retained.count())
    }
}

impl<'a> NewSegment<'a> {
    fn begin(attempt: &'a Attempt<'a>, run: &[ReplaceableSegment]) -> Result<Self, Stop> {
        let (first, last) = (&run[0], &run[run.len() - 1]);
        let (log, now_ms) = (attempt.pass.log, attempt.pass.now_ms);
        let begun = log.begin_replacement(first.base_offset..last.end_offset, now_ms).map_err(|error| {
            // An error of a read is about the last batch.
            let last = run.iter().rfind(|segment| segment.size_bytes > 0).unwrap_or(last);
            attempt.replace_failed(last, error)
        });
        let replacement = begun?;
        // The replacement itself notices later truncations.
        if attempt.is_outdated() {
            return Err(CleanError::Gone.into());
        }
        Ok(Self {
            attempt,
            replacement,
            batches: Vec::new(),
            is_needed: run.len() > 1,
            room: attempt.pass.pace.room(),
            lacks_room: false,
            records_removed: 0,
        })
    }

    /// Begins to write a single segment with the batches before `end`, in which nothing has changed.
    fn begin_before(&mut self, segment: &ReplaceableSegment, end: i64) -> Result<(), Stop> {
        self.is_needed = true;
        let changed = std::mem::take(&mut self.batches);
        let mut reader = Reader::new(self.attempt);
        let mut batches = reader.open(segment, segment.base_offset)?;
        while let Some((_, batch)) = batches.next()?.filter(|(header, _)| header.base_offset < end) {
            self.batches.extend_from_slice(batch);
            if self.batches.len() >= WRITE_BYTES {
                self.write(segment)?;
                if self.lacks_room {
                    return Ok(());
                }
            }
        }
        self.batches.extend_from_slice(&changed);
        Ok(())
    }

    /// Writes the batches that wait, if there is room for them. `segment` is the old one that they come from.
    fn write(&mut self, segment: &ReplaceableSegment) -> Result<(), Stop> {
        let bytes = self.batches.len() as u64;
        self.lacks_room |= bytes > self.room;
        if bytes > 0 && !self.lacks_room {
            self.attempt.pass.pace.spend(self.batches.len())?;
            let written = self.replacement.append(&self.batches);
            written.map_err(|error| self.attempt.replace_failed(segment, error))?;
            self.attempt.counters.bytes_written.update(|written| written + bytes);
            self.room -= bytes;
        }
        self.batches.clear();
        // A single batch may have been far larger.
        self.batches.shrink_to(KEPT_BYTES);
        Ok(())
    }

    /// Puts the new segment in the place of the old ones, if anything has changed.
    fn finish(self, run: &[ReplaceableSegment]) -> Result<(), Stop> {
        if self.is_needed {
            hold_point::reach("clean-before-replace");
            self.attempt.pass.log.note_comparison(self.attempt.to);
            self.replacement.swap().map_err(|error| self.attempt.replace_failed(&run[0], error))?;
            self.attempt.counters.records_removed.update(|records| records + self.records_removed);
        }
        Ok(())
    }
}
