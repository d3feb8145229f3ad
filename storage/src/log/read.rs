//! The read path: finds the part of a file that holds the batches from an offset on.
//!
//! The mutex is held to find the segment and to search the index in memory; batch headers are read without it. At the
//! end of the log, the positions of the newest batches are in memory, and a reader needs no system call to find them.
//! An upper bound cuts exactly at a batch boundary. A read that loses a race with a truncation, a deletion or a
//! replacement is tried again.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{Ordering, fence};

use weir_protocol::ids::Offset;
use weir_protocol::records::batch::BatchHeader;

use super::state::State;
use super::{FileSlice, Log, ReadError};
use crate::absent::if_there;
use crate::access::Access;
use crate::data_file::DataFile;
use crate::offset_index::{self, ActiveLookup, Surroundings};
use crate::segment::Segment;
use crate::segment::locate::Extent;
use crate::segment::scan::{BatchScanner, SHORT_WALK_BYTES, ScanError};

/// Number of attempts of a look-up that fails because its files change meanwhile.
const MAX_ATTEMPTS: u32 = 3;

/// The offset that a read stops before: the log end for followers, the high watermark or the last stable offset for
/// consumers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadUpperBound(pub Offset);

impl ReadUpperBound {
    /// No bound but the log end.
    pub const LOG_END: Self = Self(Offset(i64::MAX));
}

/// The outcome of a read.
#[derive(Clone, Debug)]
pub struct LogRead {
    /// The batches, beginning with the one that holds the requested offset or, after compaction, the next one. `None`
    /// if there are none (yet).
    pub slice: Option<FileSlice>,
    /// Whether there is more to read below the upper bound, because the caller's limit or the end of a segment ended
    /// the slice.
    pub has_more: bool,
    /// The log start offset.
    pub log_start_offset: Offset,
    /// The log end offset.
    pub log_end_offset: Offset,
    /// The high watermark.
    pub high_watermark: Offset,
    /// The last stable offset.
    pub last_stable_offset: Offset,
}

impl LogRead {
    /// Size of the batches in bytes.
    pub fn size_bytes(&self) -> u32 {
        self.slice.as_ref().map_or(0, |slice| slice.length)
    }
}

/// A segment's state, copied under the lock.
pub(super) struct View {
    pub(super) segment: Segment,
    pub(super) size: u32,
    pub(super) end_offset: Offset,
    pub(super) active: bool,
    /// Whether the look-ups in it may wait for the disk.
    access: Access,
    generation: u32,
    dir: Arc<std::path::Path>,
}

/// Position and size of the first batch to read.
struct Start {
    position: u32,
    first_batch_bytes: u32,
    /// Its header; `None` if it is one of the newest batches, whose positions are in memory.
    header: Option<BatchHeader>,
}

/// The batches that a reader needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wanted {
    /// All of them, as for a copy.
    Batches,
    /// Those with records.
    Records,
}

impl Log {
    /// Reads from the batch that holds `from`, up to `max_bytes`, and not beyond `upper`. With `min_one` the first
    /// batch is returned whole even if it is larger (KIP-74). Without it, a first batch that does not fit gives no
    /// slice. If `max_bytes` is 0 as well, the outcome does not tell of more to read, or the caller would ask again at
    /// once.
    pub fn read(
        &self,
        from: Offset,
        max_bytes: u32,
        upper: ReadUpperBound,
        min_one: bool,
    ) -> Result<LogRead, ReadError> {
        self.read_batches(from, max_bytes, upper, min_one, Access::MayWait)
    }

    /// Does [`Self::read`], if `access` allows it.
    pub fn read_batches(
        &self,
        from: Offset,
        max_bytes: u32,
        upper: ReadUpperBound,
        min_one: bool,
        access: Access,
    ) -> Result<LogRead, ReadError> {
        self.with_stable_segments(|log| log.try_read(from, max_bytes, upper.0, min_one, Wanted::Batches, access))
    }

    /// Does [`Self::read_batches`] for a consumer: batches that compaction has left without records are passed over, unless
    /// nothing else is there below `upper`. librdkafka takes an answer without records for one that was cut off. It asks
    /// for more each time, and after some such answers it gives up.
    ///
    /// The slice also ends before two such batches in a row, at which kafka-go panics.
    pub fn read_records(
        &self,
        from: Offset,
        max_bytes: u32,
        upper: ReadUpperBound,
        min_one: bool,
        access: Access,
    ) -> Result<LogRead, ReadError> {
        self.with_stable_segments(|log| log.try_read(from, max_bytes, upper.0, min_one, Wanted::Records, access))
    }

    /// Runs a look-up that reads files outside the mutex. Repeats it if its error may come from a truncation or a
    /// deletion meanwhile. Repeats it in any case if segments were replaced meanwhile: the new files have the names of
    /// old ones, so the look-up may have mixed both. Only errors are counted, because each success that is repeated
    /// takes another replacement. A log that cannot be read again after an interrupted truncation fails each time.
    #[inline]
    pub(super) fn with_stable_segments<T>(
        &self,
        mut look_up: impl FnMut(&Self) -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        let mut attempts = 0;
        loop {
            let (generation, replacements) = (self.generation(), self.replacements.load(Ordering::Acquire));
            let outcome = look_up(self);
            // An acquiring load alone could be done before the reads of the look-up.
            fence(Ordering::Acquire);
            let is_replaced = self.replacements.load(Ordering::Acquire) != replacements;
            attempts += u32::from(outcome.is_err());
            match outcome {
                Ok(_) if is_replaced => {}
                Err(error) if attempts < MAX_ATTEMPTS && (is_replaced || self.may_have_raced(&error, generation)) => {}
                Err(error @ ReadError::Corrupt { base_offset, .. }) => {
                    self.suspect(base_offset);
                    return Err(error);
                }
                other => return other,
            }
        }
    }

    /// Whether the error may come from a change of the log meanwhile, which deleted or shortened a file, and not from
    /// the disk.
    pub(super) fn may_have_raced(&self, error: &ReadError, generation: u32) -> bool {
        match error {
            ReadError::Io(error) if error.kind() == io::ErrorKind::NotFound => true,
            ReadError::Io(_) | ReadError::Corrupt { .. } => self.generation() != generation,
            ReadError::OffsetOutOfRange { .. } => false,
        }
    }

    pub(super) fn try_read(
        &self,
        from: Offset,
        max_bytes: u32,
        upper: Offset,
        min_one: bool,
        wanted: Wanted,
        access: Access,
    ) -> Result<LogRead, ReadError> {
        let state = self.lock_to_read()?;
        let mut read = LogRead {
            slice: None,
            has_more: false,
            log_start_offset: state.log_start,
            log_end_offset: state.log_end,
            high_watermark: state.high_watermark,
            last_stable_offset: state.last_stable_offset(),
        };
        if from < state.log_start || from > state.log_end {
            return Err(ReadError::OffsetOutOfRange {
                offset: from,
                log_start: state.log_start,
                log_end: state.log_end,
            });
        }
        let upper = upper.min(state.log_end);
        if from >= upper || (max_bytes == 0 && !min_one) {
            return Ok(read);
        }
        let view = View { access, ..state.view(state.segment_index(from)) };
        let recent = view.active.then(|| state.active.recent_batch(from)).flatten();
        // The header of a batch without records is read, to pass over it.
        let recent = recent.filter(|batch| batch.size as usize > BatchHeader::LEN);
        let start = recent.map(|batch| Start { position: batch.position, first_batch_bytes: batch.size, header: None });
        let recent_limit = view.active.then(|| state.active.recent_batch(upper)).flatten().map(|batch| batch.position);
        drop(state);
        let Some(found) = self.find_start(view, start, from)? else { return Ok(read) };
        let (view, start) = match wanted {
            Wanted::Batches => found,
            Wanted::Records => self.pass_over_empty(found, upper)?,
        };
        let limit = match recent_limit {
            Some(limit) => limit,
            None => self.find_limit(&view, &start, upper, max_bytes)?,
        };
        if start.position >= limit {
            return Ok(read);
        }
        if start.first_batch_bytes > max_bytes && !min_one {
            read.has_more = true;
            return Ok(read);
        }
        let mut length = self.length(&view, &start, limit, max_bytes)?;
        let may_have_empty = || from.0 < self.emptied_to.load(Ordering::Acquire) || self.config.read().cleanup.compact;
        if wanted == Wanted::Records && length > start.first_batch_bytes && may_have_empty() {
            let later = start.position + start.first_batch_bytes..start.position + length;
            length = self.first_empty_row(&view, &later)?.map_or(length, |row| row - start.position);
        }
        read.has_more = start.position + length < limit || view.end_offset < upper;
        let file = view.data(self)?;
        read.slice = Some(FileSlice { file, position: u64::from(start.position), length });
        Ok(read)
    }

    /// The first batch at or after `from`, in this segment or (after compaction) in a later one.
    fn find_start(
        &self,
        mut view: View,
        known: Option<Start>,
        from: Offset,
    ) -> Result<Option<(View, Start)>, ReadError> {
        if let Some(start) = known {
            return Ok(Some((view, start)));
        }
        loop {
            if let Some(found) = self.locate(&view, from)? {
                let (position, first_batch_bytes) = (found.position, found.size());
                let start = Start { position, first_batch_bytes, header: Some(found.header) };
                return Ok(Some((view, start)));
            }
            let state = self.lock_to_read()?;
            if view.active || state.generation != view.generation {
                return Ok(None);
            }
            // Retention may have removed segments from the front meanwhile, so the next one is found by offset, not by
            // index.
            let next = state.segment_index(view.end_offset);
            view = View { access: view.access, ..state.view(next) };
        }
    }

    /// The first batch with records from `found` on; without one below `upper`, the last batch there.
    fn pass_over_empty(&self, mut found: (View, Start), upper: Offset) -> Result<(View, Start), ReadError> {
        while let Some(empty) = found.1.header.filter(|header| header.records_count == 0) {
            let next = Offset(empty.next_offset());
            if next >= upper {
                break;
            }
            let view = {
                let state = self.lock_to_read()?;
                View { access: found.0.access, ..state.view(state.segment_index(next)) }
            };
            let is_below = |start: &Start| start.header.is_some_and(|header| header.last_offset() < upper.0);
            match self.find_start(view, None, next)? {
                Some(later) if is_below(&later.1) => found = later,
                _ => break,
            }
        }
        Ok(found)
    }

    /// The position of the first of two batches without records that follow one another within `range`. Reads the index
    /// alone, which names all such batches: the data may not be in memory.
    fn first_empty_row(&self, view: &View, range: &Range<u32>) -> Result<Option<u32>, ReadError> {
        // `None` stands for the whole file.
        let (mut in_memory, mut len) = (Vec::new(), None);
        if view.active {
            let state = self.lock_to_read()?;
            if view.is_current(&state) {
                let (found, in_file) = state.active.offset_index.positions(range);
                (in_memory, len) = (found, Some(in_file.unwrap_or(0)));
            }
        }
        let mut positions = Vec::new();
        if len != Some(0)
            && let Some(file) = view.offset_index(self)?
        {
            let len = len.map_or_else(|| offset_index::entries_in_file(&file), Ok)?;
            positions = offset_index::positions_in_file(&file, view.access, len, range)?;
        }
        positions.append(&mut in_memory);
        Ok(positions
            .windows(2)
            .find(|pair| pair[1].wrapping_sub(pair[0]) as usize == BatchHeader::LEN)
            .map(|pair| pair[0]))
    }

    /// The first batch of the segment whose last offset is at least `target`.
    pub(super) fn locate(
        &self,
        view: &View,
        target: Offset,
    ) -> Result<Option<crate::segment::scan::Scanned>, ReadError> {
        if view.size == 0 {
            return Ok(None);
        }
        let around = self.surroundings(view, target)?;
        let file = view.data(self)?;
        let base_offset = view.segment.base_offset;
        let extent = Extent { file: &file, base_offset, size: view.size, access: view.access };
        extent.locate(around, target).map_err(|error| read_error(base_offset, error))
    }

    /// The entries of the offset index around `target`.
    pub(super) fn surroundings(&self, view: &View, target: Offset) -> Result<Surroundings, ReadError> {
        let len = if view.active {
            let state = self.lock_to_read()?;
            if !view.is_current(&state) {
                // The segment was sealed since then, so its index file is complete.
                None
            } else {
                match state.active.offset_index.lookup(target) {
                    ActiveLookup::Memory(around) => return Ok(around.below(view.size)),
                    ActiveLookup::File(len) => Some(len),
                }
            }
        } else {
            None
        };
        let Some(file) = view.offset_index(self)? else { return Ok(Surroundings::default()) };
        let len = match len {
            Some(len) => len,
            None => offset_index::entries_in_file(&file)?,
        };
        let base_offset = view.segment.base_offset;
        let around = offset_index::lookup_in_file(&file, view.access, len, base_offset, view.end_offset, target)?;
        Ok(around.below(view.size))
    }

    /// The position of the first batch that is not wholly below `upper`. If the index shows that this batch is beyond
    /// the bytes that the caller can take, returns the position of an earlier batch that is also beyond them, without a
    /// further search.
    fn find_limit(&self, view: &View, start: &Start, upper: Offset, max_bytes: u32) -> Result<u32, ReadError> {
        if upper >= view.end_offset {
            return Ok(view.size);
        }
        let enough = start.position.saturating_add(max_bytes.max(start.first_batch_bytes));
        let around = self.surroundings(view, upper)?;
        let file = view.data(self)?;
        let base_offset = view.segment.base_offset;
        let extent = Extent { file: &file, base_offset, size: view.size, access: view.access };
        let failed = |error| read_error(base_offset, error);
        if let Some(lower) = around.lower.filter(|lower| lower.position > enough)
            && extent.named_batch(lower)?.is_some()
        {
            return Ok(lower.position);
        }
        let found = extent.locate(around, upper).map_err(failed)?;
        Ok(found.map_or(view.size, |found| found.position))
    }

    /// The number of bytes to return. They end at a batch boundary if the index knows one within the caller's limit, so
    /// that no part of a batch is sent that must be sent again.
    fn length(&self, view: &View, start: &Start, limit: u32, max_bytes: u32) -> Result<u32, ReadError> {
        let available = limit - start.position;
        let wanted = max_bytes.max(start.first_batch_bytes);
        if wanted >= available {
            return Ok(available);
        }
        let end = start.position + wanted;
        let edge = self.index_edge(view, end)?.filter(|edge| *edge >= start.position + start.first_batch_bytes);
        Ok(edge.map_or(wanted, |edge| edge - start.position))
    }

    /// The header of the segment's last batch; `None` if the segment is empty.
    pub(super) fn last_batch(&self, view: &View) -> Result<Option<BatchHeader>, ReadError> {
        let Some(last_byte) = view.size.checked_sub(1) else { return Ok(None) };
        let file = view.data(self)?;
        let last_from = |position| {
            let mut buffer = [0; SHORT_WALK_BYTES];
            let mut scanner = BatchScanner::new(&file, position, view.size, &mut buffer);
            let mut last = None;
            while let Some(scanned) = scanner.next().map_err(|error| read_error(view.segment.base_offset, error))? {
                last = Some(scanned.header);
            }
            Ok(last)
        };
        match self.index_edge(view, last_byte)? {
            // An index that does not lead to a batch is not used.
            Some(position) => last_from(position).or_else(|_: ReadError| last_from(0)),
            None => last_from(0),
        }
    }

    /// The last position at or below `at` at which, by the index, a batch begins.
    fn index_edge(&self, view: &View, at: u32) -> Result<Option<u32>, ReadError> {
        let mut len = None;
        if view.active {
            let state = self.lock_to_read()?;
            if view.is_current(&state) {
                match state.active.offset_index.lookup_position(at) {
                    ActiveLookup::Memory(around) => return Ok(around.lower.map(|lower| lower.position)),
                    ActiveLookup::File(entries) => len = Some(entries),
                }
            }
        }
        let Some(file) = view.offset_index(self)? else { return Ok(None) };
        let len = match len {
            Some(len) => len,
            None => offset_index::entries_in_file(&file)?,
        };
        let around = offset_index::lookup_position_in_file(&file, view.access, len, view.size, at)?;
        Ok(around.lower.map(|lower| lower.position))
    }
}

impl State {
    /// The current state of the segment at this index.
    pub(super) fn view(&self, index: usize) -> View {
        let active = index >= self.sealed.len();
        let (segment, size) = match self.sealed.get(index) {
            Some(sealed) => (&sealed.segment, sealed.size),
            None => (&self.active.segment, self.active.size),
        };
        View {
            segment: segment.clone(),
            size,
            end_offset: self.end_offset_at(index),
            active,
            access: Access::MayWait,
            generation: self.generation,
            dir: Arc::clone(&self.dir),
        }
    }
}

impl View {
    /// Whether the segment is still the active one, and was not truncated.
    fn is_current(&self, state: &State) -> bool {
        self.generation == state.generation && self.segment.base_offset == state.active.base_offset()
    }

    pub(super) fn data(&self, log: &Log) -> io::Result<Arc<DataFile>> {
        self.segment.data(&self.dir, &log.context, false)
    }

    /// The offset index file. `None` if there is none: then batch headers are walked.
    fn offset_index(&self, log: &Log) -> io::Result<Option<Arc<std::fs::File>>> {
        if_there(self.segment.offset_index(&self.dir, &log.context))
    }

    pub(super) fn dir(&self) -> &std::path::Path {
        &self.dir
    }
}

pub(super) fn read_error(base_offset: Offset, error: ScanError) -> ReadError {
    match error {
        ScanError::Io(error) => ReadError::Io(error),
        other => ReadError::Corrupt { base_offset, reason: other.to_string() },
    }
}
