//! The rows and letters of the next commit.
//!
//! Each period of time takes a file. Rows whose time is missing or implausible, and those beyond [`MAX_PERIODS`], share one
//! unpartitioned file. So wild timestamps cost neither a file nor a commit for each record. With any other partitioning, the
//! rows stay together until the flush divides them.

use std::mem::take;
use std::ops::Range;

use weir_table::entry::{BadRecord, Entry};
use weir_table::iceberg::metadata::{Metadata, PartitionSpec};
use weir_table::mirror::without_stamps;
use weir_table::rows::{Mode, Rows};
use weir_table::types::{Period, Schema, timestamp_micros};

use super::mirror::Intake;
use super::register::table_of;
use crate::job::Counts;
use crate::letters::Letter;
use crate::position::{Position, Positions};
use crate::settings::{Columns, Settings};
use crate::source::Chunk;

/// The most periods in a commit, beside the present one.
const MAX_PERIODS: usize = 32;
const YEAR_MS: i64 = 365 * 86_400_000;
/// The ages of records that get partitions.
const PLAUSIBLE_AGE_MS: Range<i64> = -YEAR_MS / 12..20 * YEAR_MS;
/// The rows in an average file from which many periods mean a catch-up, and not wild timestamps.
const WORTHWHILE_ROWS: usize = 1000;
/// Larger commits gain nothing, and a catch-up would show its progress late.
const MAX_BYTES: usize = 512 << 20;

pub(super) struct Buffer {
    pub(super) rows: Rows,
    /// The changes of a mirror.
    pub(super) intake: Option<Intake>,
    /// The spec of the rows that have a period.
    pub(super) spec: Option<PartitionSpec>,
    /// The table's schema when the buffer was begun.
    pub(super) schema_id: i32,
    pub(super) letters: Vec<Letter>,
    letter_bytes: usize,
    /// Its start and its end in each partition that it covers.
    pub(super) from: Positions,
    pub(super) next: Positions,
    pub(super) counts: Counts,
}

impl Buffer {
    pub(super) fn new(table: &Metadata, settings: &Settings) -> Self {
        Self {
            rows: new_rows(table.schema(), settings),
            intake: table_of(settings).is_mirror.then(|| Intake::new(&settings.mask)),
            spec: table.spec_by_time().cloned(),
            schema_id: table.current_schema_id,
            letters: Vec::new(),
            letter_bytes: 0,
            from: Positions::new(),
            next: Positions::new(),
            counts: Counts::default(),
        }
    }

    /// Takes at least one record, and returns the rest of `chunk` that does not fit. A small record can make a large row.
    pub(super) fn add(&mut self, mut chunk: Chunk, limit_bytes: usize, now_ms: i64) -> Option<Chunk> {
        let (partition, period) = (chunk.partition, self.spec.as_ref().and_then(PartitionSpec::period));
        debug_assert!(
            self.next.get(&partition).is_none_or(|end| end.offset == chunk.from),
            "chunks have a hole or overlap"
        );
        self.from.entry(partition).or_insert(Position { offset: chunk.from, epoch: None });
        self.counts.filtered += take(&mut chunk.filtered);
        self.counts.skipped += take(&mut chunk.gap);
        chunk.letters.drain(..).for_each(|letter| self.set_aside(letter));

        for index in 0..chunk.entries.len() {
            let record = &chunk.entries[index].record;
            if index > 0 && self.is_full(limit_bytes) {
                let offset = record.offset;
                self.take_dropped(&mut chunk, offset);
                let split = chunk.position_at(offset);
                chunk.from = split.offset;
                self.next.insert(partition, split);
                chunk.entries.drain(..index);
                return Some(chunk);
            }
            let file = period.and_then(|it| self.file_for(it, record.timestamp, now_ms));
            let pushed = self.push(file, chunk.origin(), &mut chunk.entries[index]);
            let record = &chunk.entries[index].record;
            match pushed {
                Ok(()) => {
                    self.counts.records += 1;
                    self.counts.bytes +=
                        record.key.iter().chain(&record.value).map(|part| part.len() as u64).sum::<u64>();
                }
                Err(cause) => self.set_aside(Letter::new(partition, record, cause)),
            }
        }
        self.take_dropped(&mut chunk, i64::MAX);
        self.next.insert(partition, chunk.next);
        None
    }

    fn push(&mut self, file: Option<i32>, partition: i32, entry: &mut Entry) -> Result<(), BadRecord> {
        if let Some(intake) = &mut self.intake {
            return intake.push(Some(&mut self.rows), partition, entry);
        }
        self.rows.push_in(file, partition, entry)
    }

    /// Gives a mirror the dropped records before an offset.
    fn take_dropped(&mut self, chunk: &mut Chunk, end_offset: i64) {
        let Some(intake) = &mut self.intake else { return };
        let partition = chunk.origin();
        for mut entry in chunk.dropped.extract_if(.., |entry| entry.record.offset < end_offset) {
            // The record is counted already, whatever else is wrong with it.
            let _ = intake.push(None, partition, &mut entry);
        }
    }

    fn set_aside(&mut self, letter: Letter) {
        self.letter_bytes += letter.size_bytes();
        self.letters.push(letter);
    }

    pub(super) fn is_full(&self, limit_bytes: usize) -> bool {
        let periods = self.rows.periods();
        self.rows.size_bytes() + self.intake.as_ref().map_or(0, Intake::size_bytes) + self.letter_bytes
            >= limit_bytes.min(MAX_BYTES)
            || periods >= MAX_PERIODS && self.rows.len() >= periods * WORTHWHILE_ROWS && !self.rows.has_period(None)
    }

    /// The partition of a record's file, or `None` for the unpartitioned one.
    fn file_for(&self, period: Period, timestamp_ms: i64, now_ms: i64) -> Option<i32> {
        let of = |ms| timestamp_micros(ms).map(|micros| period.of(micros));
        let partition = of(timestamp_ms).filter(|_| PLAUSIBLE_AGE_MS.contains(&(now_ms - timestamp_ms)));
        partition
            .filter(|_| self.rows.periods() < MAX_PERIODS || self.rows.has_period(partition) || partition == of(now_ms))
    }
}

pub(crate) fn new_rows(schema: &Schema, settings: &Settings) -> Rows {
    let mode = match table_of(settings).columns {
        Columns::Auto => Mode::Auto,
        Columns::Json => Mode::Json,
        Columns::Schema => Mode::Schema,
        Columns::Bytes => Mode::Bytes,
    };
    let declared = &table_of(settings).declared;
    if table_of(settings).is_mirror {
        return Rows::new(&without_stamps(schema), &settings.mask, mode).with_types(declared).of_mirror();
    }
    Rows::new(schema, &settings.mask, mode).with_types(declared)
}
