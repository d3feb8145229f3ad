//! Finds offsets by time (ListOffsets; KIP-33, KIP-734).
//!
//! Segments are chosen by their largest timestamp, and the position in a segment by the time index and the offset
//! index. Normally only the one batch that holds the answer is decoded. All files are read outside the mutex.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fs::File;

use bytes::Bytes;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::{NO_TIMESTAMP, RecordSkim, TimestampType};

use super::order::OrderedWalk;
use super::read::View;
use super::validate::MAX_DECOMPRESSED_BYTES;
use super::{Log, ReadError};
use crate::absent::if_there;
use crate::segment::scan::{LONG_WALK_BYTES, Scanned};
use crate::segment::{Segment, SegmentFile};
use crate::time_index::{self, TimestampOffset};

/// A record found by time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimestampAndOffset {
    /// Its timestamp, in milliseconds.
    pub timestamp: i64,
    /// Its offset.
    pub offset: Offset,
    /// The leader epoch of its batch, -1 if none.
    pub leader_epoch: LeaderEpoch,
}

impl Log {
    /// The first record whose timestamp is at least `timestamp_ms`, in offset order; `None` if there is none.
    pub fn offset_for_timestamp(&self, timestamp_ms: i64) -> Result<Option<TimestampAndOffset>, ReadError> {
        self.with_stable_segments(|log| log.try_offset_for_timestamp(timestamp_ms))
    }

    /// The first record that has the largest timestamp of the log; `None` if no record has one.
    pub fn max_timestamp_offset(&self) -> Result<Option<TimestampAndOffset>, ReadError> {
        self.with_stable_segments(Self::try_max_timestamp_offset)
    }

    /// The time from which retention counts for each sealed segment, by base offset: its largest timestamp or its
    /// last write, whichever is later.
    pub(crate) fn retention_starts(&self) -> Result<BTreeMap<Offset, i64>, ReadError> {
        self.with_stable_segments(|log| {
            let sealed = log.views_with_largest_timestamps()?.into_iter().filter(|(view, _)| !view.active);
            let time_of = |(view, largest): (View, TimestampOffset)| {
                let arrived_ms = if view.size > 0 { view.segment.last_write_ms(view.dir())? } else { NO_TIMESTAMP };
                Ok((view.segment.base_offset, largest.timestamp.max(arrived_ms)))
            };
            sealed.map(time_of).collect()
        })
    }

    fn try_offset_for_timestamp(&self, timestamp_ms: i64) -> Result<Option<TimestampAndOffset>, ReadError> {
        let log_start = self.visible_start_offset();
        for (view, largest) in self.views_with_largest_timestamps()? {
            let newest = match largest.timestamp {
                // No header has a timestamp. The time of the file's last write is used instead, as for a sealed
                // segment.
                NO_TIMESTAMP if view.size > 0 => view.segment.last_write_ms(view.dir())?,
                told => told,
            };
            if newest < timestamp_ms || view.end_offset <= log_start {
                continue;
            }
            if let Some(found) = self.search_segment(&view, timestamp_ms, log_start)? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    fn try_max_timestamp_offset(&self) -> Result<Option<TimestampAndOffset>, ReadError> {
        let mut segments = self.views_with_largest_timestamps()?;
        segments.retain(|(view, largest)| largest.timestamp >= 0 && view.size > 0);
        // The sort is stable: of equal timestamps the first wins.
        segments.sort_by_key(|(_, largest)| Reverse(largest.timestamp));
        let log_start = self.visible_start_offset();
        for (view, largest) in segments {
            let Some(batch) = self.locate(&view, largest.offset)? else { continue };
            // With uncorrected headers, this may be the time of the file's last write, or belong to another
            // batch. Then the largest timestamp in this batch's header is searched for.
            for newest in [largest.timestamp, batch.header.max_timestamp] {
                if newest != NO_TIMESTAMP
                    && let Some(found) = self.search_batch(&view, &batch, newest, log_start)?
                {
                    return Ok(Some(found));
                }
            }
        }
        Ok(None)
    }

    /// Every segment with its largest timestamp, -1 for a segment without records.
    fn views_with_largest_timestamps(&self) -> Result<Vec<(View, TimestampOffset)>, ReadError> {
        let mut views = Vec::new();
        let mut unknown = Vec::new();
        {
            let state = self.lock_to_read()?;
            for index in 0..=state.sealed.len() {
                let known = match state.sealed.get(index) {
                    Some(sealed) => sealed.largest_timestamp,
                    None => Some(state.active.largest_timestamp),
                };
                let placeholder = TimestampOffset { timestamp: -1, offset: state.base_offset_at(index) };
                if known.is_none() {
                    unknown.push((index, state.sealed[index].clone()));
                }
                views.push((state.view(index), known.unwrap_or(placeholder)));
            }
        }
        for (index, sealed) in unknown {
            let (view, largest) = &mut views[index];
            *largest = sealed.read_largest_timestamp(view.dir())?;
            self.remember_largest_timestamp(&sealed.segment, *largest);
        }
        Ok(views)
    }

    pub(super) fn remember_largest_timestamp(&self, segment: &Segment, largest: TimestampOffset) {
        // Without this note the next look-up reads the timestamp again.
        let Ok(mut state) = self.lock_answering() else { return };
        let at = state.sealed.partition_point(|sealed| sealed.base_offset() < segment.base_offset);
        if let Some(sealed) = state.sealed.get_mut(at).filter(|sealed| sealed.segment.is_same(segment)) {
            sealed.largest_timestamp = Some(largest);
        }
    }

    /// The first record of the segment at or after the time and at or above `from`.
    fn search_segment(
        &self,
        view: &View,
        timestamp_ms: i64,
        from: Offset,
    ) -> Result<Option<TimestampAndOffset>, ReadError> {
        let below = self.time_index_floor(view, timestamp_ms)?;
        let start = below.map_or(view.segment.base_offset, |below| below.offset).max(from);
        if view.size == 0 {
            return Ok(None);
        }
        let file = view.data(self)?;
        let mut buffer = vec![0; LONG_WALK_BYTES];
        let mut walk = OrderedWalk::towards(start, self, view, &file, &mut buffer)?;
        loop {
            let Some(batch) = walk.next()? else { return Ok(None) };
            // A stored header may have no timestamp although its records have one.
            let told = batch.header.max_timestamp;
            if (told < timestamp_ms && told != NO_TIMESTAMP) || batch.header.last_offset() < start.0 {
                continue;
            }
            if let Some(found) = self.search_batch(view, &batch, timestamp_ms, from)? {
                // The next batch confirms the offset. A caller would skip the records before one that is too high.
                walk.next()?;
                return Ok(Some(found));
            }
        }
    }

    /// The last entry of the segment's time index below `timestamp_ms`. Every record before its offset is older.
    fn time_index_floor(&self, view: &View, timestamp_ms: i64) -> Result<Option<TimestampOffset>, ReadError> {
        let base_offset = view.segment.base_offset;
        // An entry means that no record up to and including its offset is later. So an entry with `timestamp_ms` itself
        // may lie behind the first record of that time.
        let target = timestamp_ms.saturating_sub(1);
        let mut len = None;
        if view.active {
            let state = self.lock_to_read()?;
            if state.active.base_offset() == base_offset {
                match state.active.time_index.lookup(target) {
                    Ok(found) => return Ok(found),
                    Err(entries) => len = Some(entries),
                }
            }
        }
        let file = if_there(File::open(view.segment.path(view.dir(), SegmentFile::TimeIndex)))?;
        let Some(file) = file else { return Ok(None) };
        let len = match len {
            Some(len) => len,
            None => time_index::entries_in_file(&file)?,
        };
        Ok(time_index::lookup_in_file(&file, len, base_offset, target)?)
    }

    /// The first record of the batch at or after the time and at or above `from`.
    fn search_batch(
        &self,
        view: &View,
        batch: &Scanned,
        timestamp_ms: i64,
        from: Offset,
    ) -> Result<Option<TimestampAndOffset>, ReadError> {
        let header = &batch.header;
        let leader_epoch = LeaderEpoch(header.partition_leader_epoch);
        let answer = |timestamp, offset| TimestampAndOffset { timestamp, offset: Offset(offset), leader_epoch };
        let is_whole = header.records_count - 1 == header.last_offset_delta;
        if is_whole && header.timestamp_type() == TimestampType::LogAppendTime {
            // All records of the batch have the same timestamp.
            let offset = header.base_offset.max(from.0);
            return Ok((header.max_timestamp >= timestamp_ms).then(|| answer(header.max_timestamp, offset)));
        }
        let bytes = self.batch_bytes(view, batch)?;
        let corrupt = |error: &dyn std::fmt::Display| ReadError::Corrupt {
            base_offset: view.segment.base_offset,
            reason: format!("batch at position {}: {error}", batch.position),
        };
        for record in RecordSkim::new(&bytes, MAX_DECOMPRESSED_BYTES).map_err(|error| corrupt(&error))? {
            let record = record.map_err(|error| corrupt(&error))?;
            let offset = header.base_offset + i64::from(record.offset_delta);
            if record.timestamp >= timestamp_ms && offset >= from.0 {
                return Ok(Some(answer(record.timestamp, offset)));
            }
        }
        Ok(None)
    }

    fn batch_bytes(&self, view: &View, batch: &Scanned) -> Result<Bytes, ReadError> {
        let slice =
            super::FileSlice { file: view.data(self)?, position: u64::from(batch.position), length: batch.size() };
        Ok(slice.to_bytes()?)
    }
}
