//! Walks over the batches of one partition, in either direction, and collects the matches.
//!
//! An offset leaves [`Scanned::remaining`] only once its record has been judged, is known to be absent, or is counted as
//! unreadable. So a scan may stop at any record, and the next one misses and repeats nothing.

use std::ops::{ControlFlow, Range};

use weir_protocol::records::batch::verify_crc;
use weir_protocol::records::{Aborts, BatchError, BatchHeader, RecordBuffer, RecordView, RecordViews, batches};

use super::{Direction, Found, MatchOutcome, Matcher, Scanned, Span, Step};

/// The most bytes to which a batch is decompressed. A larger one counts as unreadable.
const MAX_DECOMPRESSED_BYTES: usize = 64 << 20;
/// The most offsets of one batch that a scan takes. Their records are listed, because they can only be read forwards.
const MAX_OFFSETS_OF_BATCH: i64 = 1 << 16;
/// The number of records between two looks at the clock.
const RECORDS_PER_CHECK: usize = 32;

/// Consecutive batches of a log. No record lies between them and the offset that the scan has reached.
pub struct Chunk<'a> {
    /// The batches. The last one may be cut off, unless it is the first.
    pub batches: &'a [u8],
    /// The producer id and the first offset of each aborted transaction among them, if those are to be left out.
    pub aborted: Vec<(i64, i64)>,
    /// An offset before which each of them begins.
    pub end_offset: i64,
}

/// The reason why the batches of a chunk cannot be told apart, or placed.
#[derive(Debug, thiserror::Error)]
pub enum Damage {
    /// A header is unreadable.
    #[error(transparent)]
    Header(#[from] BatchError),
    /// No checksum covers a base offset. A scan that trusted a wrong one would skip the offsets before it.
    #[error("the batch that claims offset {0} is out of order")]
    Order(i64),
}

/// The work of one step in one partition.
pub struct Scan<'a> {
    /// The question.
    pub step: &'a Step,
    /// The partition's part of it.
    pub span: Span,
    /// The filter of the question.
    pub matcher: &'a mut dyn Matcher,
    /// The memory that is left for matches; 0 once a match had no room.
    pub room_bytes: &'a mut usize,
    /// Tells whether the step's time is up.
    pub is_late: &'a dyn Fn() -> bool,
    /// The result so far.
    pub scanned: Scanned,
}

struct Batch<'a> {
    header: BatchHeader,
    bytes: &'a [u8],
    /// Whether it is a marker, or belongs to an aborted transaction.
    is_hidden: bool,
}

impl Scan<'_> {
    /// Searches a chunk. Breaks if the scan ends within it.
    pub fn take(&mut self, chunk: Chunk<'_>, buffer: &mut RecordBuffer) -> Result<ControlFlow<()>, Damage> {
        let mut batches = chunk.split()?;
        if self.step.direction == Direction::NewestFirst {
            batches.reverse();
        }
        Ok(batches.iter().try_for_each(|batch| self.take_batch(batch, buffer)))
    }

    /// Moves past `offsets`, and all that precede them in the order of the search.
    pub fn pass(&mut self, offsets: Range<i64>) {
        let Range { start, end } = &mut self.scanned.remaining;
        match self.step.direction {
            Direction::OldestFirst => *start = offsets.end.clamp(*start, *end),
            Direction::NewestFirst => *end = offsets.start.clamp(*start, *end),
        }
    }

    fn take_batch(&mut self, batch: &Batch<'_>, buffer: &mut RecordBuffer) -> ControlFlow<()> {
        let (header, remaining) = (&batch.header, &self.scanned.remaining);
        let (start, end) = (header.base_offset.max(remaining.start), header.next_offset().min(remaining.end));
        if start >= end {
            self.pass(header.base_offset..header.next_offset());
            return ControlFlow::Continue(());
        }
        let taken = match self.step.direction {
            Direction::OldestFirst => start..end.min(start.saturating_add(MAX_OFFSETS_OF_BATCH)),
            Direction::NewestFirst => start.max(end - MAX_OFFSETS_OF_BATCH)..end,
        };
        self.scanned.read_bytes += batch.bytes.len() as u64;
        match batch.records(&taken, buffer) {
            Some((bytes, records)) => {
                self.matcher.begin_batch(bytes);
                self.take_records(header, records)?;
            }
            None => self.scanned.unreadable += taken.end.abs_diff(taken.start),
        }
        let goes_on = taken == (start..end) && !(self.is_late)();
        self.pass(taken);
        if goes_on { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    }

    fn take_records(&mut self, header: &BatchHeader, mut records: Vec<RecordView<'_>>) -> ControlFlow<()> {
        if self.step.direction == Direction::NewestFirst {
            records.reverse();
        }
        for (count, record) in (1..).zip(&records) {
            let timestamp_ms = record.timestamp(header);
            self.scanned.reached_ms = Some(timestamp_ms);
            if self.step.times.admits(timestamp_ms) {
                match self.matcher.judge(record, timestamp_ms) {
                    MatchOutcome::Match => self.keep(header, record)?,
                    MatchOutcome::Undecoded => self.scanned.undecoded += 1,
                    MatchOutcome::Miss => {}
                }
            }
            let offset = record.offset(header);
            self.pass(offset..offset + 1);
            if count % RECORDS_PER_CHECK == 0 && (self.is_late)() {
                return ControlFlow::Break(());
            }
        }
        ControlFlow::Continue(())
    }

    /// Adds a match, or breaks if the answer has no room for it.
    fn keep(&mut self, header: &BatchHeader, record: &RecordView<'_>) -> ControlFlow<()> {
        let matches = &mut self.scanned.matches;
        if matches.len() >= self.span.max_matches {
            return ControlFlow::Break(());
        }
        let found = Found::new(self.span.partition, header, record, self.step.cut_bytes);
        let fits = found.memory_bytes() <= *self.room_bytes || self.span.min_one && matches.is_empty();
        *self.room_bytes = self.room_bytes.saturating_sub(found.memory_bytes());
        if !fits {
            return ControlFlow::Break(());
        }
        matches.push(found);
        ControlFlow::Continue(())
    }
}

impl<'a> Chunk<'a> {
    /// The whole batches, in the order of the log.
    fn split(self) -> Result<Vec<Batch<'a>>, Damage> {
        let mut aborts = Aborts::new(self.aborted);
        let mut whole = Vec::new();
        let mut rest = self.batches;
        for batch in batches(self.batches) {
            let (header, bytes) = match batch {
                Err(BatchError::Truncated { .. }) if !whole.is_empty() => break,
                batch => batch?,
            };
            rest = &rest[bytes.len()..];
            // A batch begins with its base offset, so one that is cut off may still tell it.
            let following = rest.first_chunk().map_or(i64::MAX, |it| i64::from_be_bytes(*it));
            let last_offset = header.base_offset.saturating_add(header.last_offset_delta.into());
            if last_offset >= following || header.base_offset >= self.end_offset {
                return Err(Damage::Order(header.base_offset));
            }
            let is_hidden = aborts.hides(&header, bytes).unwrap_or(true);
            whole.push(Batch { header, bytes, is_hidden });
        }
        Ok(whole)
    }
}

impl Batch<'_> {
    /// Its uncompressed bytes, and its visible records within `offsets`. `None` if it is unreadable.
    fn records<'a>(
        &'a self,
        offsets: &Range<i64>,
        buffer: &'a mut RecordBuffer,
    ) -> Option<(&'a [u8], Vec<RecordView<'a>>)> {
        verify_crc(self.bytes).ok()?;
        if self.is_hidden {
            return Some((&[], Vec::new()));
        }
        let bytes = buffer.unpack(&self.header, self.bytes, MAX_DECOMPRESSED_BYTES).ok()?;
        let mut records = Vec::with_capacity((offsets.end - offsets.start) as usize);
        for record in RecordViews::new(&self.header, bytes) {
            let record = record.ok()?;
            if offsets.contains(&record.offset(&self.header)) {
                records.push(record);
            }
        }
        Some((bytes, records))
    }
}
