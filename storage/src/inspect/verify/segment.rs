//! Checks the batches of a log, segment by segment: CRCs, records, offsets and leader epochs.

use std::io;

use weir_protocol::ids::Offset;
use weir_protocol::records::{BatchHeader, ControlRecordType, EndTransactionMarker, NO_TIMESTAMP, RecordBuffer};

use super::aborts::{self, AbortCursor, OpenTransactions};
use super::indexes::{OffsetCheck, TimeCheck};
use super::{Flushed, Report};
use crate::inspect::{Access, Batch, Batches, Folder, LogFile, Piece, Problem, Unreadable};
use crate::segment::SegmentFile;

/// The walk over the segments of one log, in the order of their offsets.
pub(super) struct LogWalk<'a> {
    access: &'a Access,
    folder: &'a Folder,
    flushed: Flushed,
    /// The offset after the last intact batch, or the base offset of the present segment if that is higher.
    end: Option<i64>,
    /// The offset at which the next batch begins if there is no gap; `None` at first, and after damage.
    expected: Option<i64>,
    leader_epoch: i32,
    /// The first gap in the offsets, with the number of all gaps.
    gaps: Option<Problem>,
    transactions: OpenTransactions,
    buffer: RecordBuffer,
}

/// The segment that is being walked.
struct Segment<'a> {
    file: &'a LogFile,
    /// The base offset of the next segment; `None` for the last one.
    next_base: Option<Offset>,
    offsets: OffsetCheck<'a>,
    times: TimeCheck<'a>,
    aborts: AbortCursor<'a>,
    /// Whether the last piece was damaged, so that its index entries cannot be checked.
    follows_damage: bool,
    is_whole: bool,
}

/// The facts about a batch's records that the indexes are checked against.
pub(super) struct Records {
    largest_timestamp: i64,
    marker: Option<EndTransactionMarker>,
    /// The type of the last record, in a control batch.
    pub(super) control: Option<ControlRecordType>,
}

impl<'a> LogWalk<'a> {
    pub(super) fn new(access: &'a Access, folder: &'a Folder, flushed: Flushed) -> Self {
        let (transactions, buffer) = Default::default();
        Self { access, folder, flushed, end: None, expected: None, leader_epoch: -1, gaps: None, transactions, buffer }
    }

    /// Checks a segment and its indexes.
    pub(super) fn verify_segment(&mut self, file: &LogFile, report: &mut Report) {
        // The indexes are opened first: a running broker writes an entry after its batch.
        let index = |kind| self.folder.sibling(file, kind);
        let mut segment = Segment {
            file,
            next_base: self.folder.segment_after(file.offset),
            offsets: OffsetCheck::open(self.access, index(SegmentFile::OffsetIndex)),
            times: TimeCheck::open(self.access, index(SegmentFile::TimeIndex)),
            aborts: aborts::open(self.access, index(SegmentFile::TransactionIndex)),
            follows_damage: false,
            is_whole: true,
        };
        self.end = self.end.max(Some(file.offset.0));
        let mut batches = match self.access.open(&file.path) {
            Ok(contents) => Batches::new(contents, file.offset.0),
            Err(error) => {
                self.lose_track(&mut segment);
                return report.add(&file.path, None, Problem::Io(error));
            }
        };
        report.segments += 1;
        report.bytes += batches.size();
        if let Err(error) = self.walk(&mut segment, &mut batches, report) {
            self.lose_track(&mut segment);
            report.add(&file.path, Some(batches.position()), Problem::Io(error));
        }
        self.finish_indexes(segment, batches.size(), report);
    }

    fn walk(&mut self, segment: &mut Segment<'_>, batches: &mut Batches<'_>, report: &mut Report) -> io::Result<()> {
        let size = batches.size();
        while let Some(piece) = batches.next_piece()? {
            let (position, problem) = match piece {
                Piece::Batch(batch) => match self.take_in(segment, &batch, report) {
                    Ok(()) => continue,
                    Err(fault) => (batch.position, Problem::InvalidBatch(fault)),
                },
                Piece::Unreadable { position, end, reason } => {
                    let ends_log = end == size && segment.next_base.is_none();
                    (position, self.judge(reason, end - position, ends_log))
                }
            };
            self.lose_track(segment);
            report.add(&segment.file.path, Some(position), problem);
        }
        Ok(())
    }

    /// Tells a torn tail from damage. A crash can tear only the end of the log, and only what was not flushed.
    fn judge(&self, reason: Unreadable, bytes: u64, ends_log: bool) -> Problem {
        let may_be_torn = ends_log && !self.flushed.covers(Offset(self.end.unwrap_or(0)));
        match reason {
            Unreadable::LegacyFormat => Problem::LegacyFormat { bytes },
            Unreadable::Zeros if may_be_torn => Problem::Preallocated { bytes },
            Unreadable::CutOff if may_be_torn => Problem::TornTail { reason, bytes },
            // A power cut can also leave wrong bytes. Without a recovery point, damage is the safer assumption.
            _ if may_be_torn && self.flushed != Flushed::Unknown => Problem::TornTail { reason, bytes },
            _ => Problem::UnreadableBatches { reason, bytes },
        }
    }

    /// Drops the expectations of the next batch, so that one fault is reported once.
    fn lose_track(&mut self, segment: &mut Segment<'_>) {
        (segment.follows_damage, segment.is_whole) = (true, false);
        self.expected = None;
        self.transactions.clear();
    }

    /// Checks a batch that matches its CRC. The error describes its fault.
    fn take_in(&mut self, segment: &mut Segment<'_>, batch: &Batch<'_>, report: &mut Report) -> Result<(), String> {
        let header = &batch.header;
        self.check_offsets(segment, header)?;
        let records = read_records(batch, &mut self.buffer)?;
        report.batches += 1;
        report.records += header.records_count as u64;
        let first = report.offsets.as_ref().map_or(Offset(header.base_offset), |offsets| *offsets.start());
        report.offsets = Some(first..=Offset(header.last_offset()));

        let (epoch, previous) = (header.partition_leader_epoch, self.leader_epoch);
        if epoch < previous {
            report.add(&segment.file.path, Some(batch.position), Problem::EpochGoesBack { epoch, previous });
        }
        self.leader_epoch = epoch;

        if std::mem::take(&mut segment.follows_damage) {
            segment.offsets.resume_at(batch);
            segment.times.resume_at(batch);
            aborts::resume_at(&mut segment.aborts, header);
        }
        segment.offsets.on_batch(batch);
        segment.times.on_batch(batch, records.largest_timestamp);
        let is_indexed = self.transactions.on_batch(&mut segment.aborts, header, records.marker);
        // A start adds the entries of unflushed markers, and rebuilds an index that is missing with the offset index.
        let is_rebuilt = || {
            let kinds = [SegmentFile::OffsetIndex, SegmentFile::TransactionIndex];
            kinds.into_iter().all(|kind| self.folder.sibling(segment.file, kind).is_none())
        };
        if !is_indexed && !is_rebuilt() && self.flushed.covers(Offset(header.last_offset())) {
            let (producer, offset) = (header.producer_id, header.last_offset());
            let fault = format!("the index lacks the transaction of producer {producer} that is aborted at {offset}");
            let path = SegmentFile::TransactionIndex.path(&self.folder.path, segment.file.offset);
            report.add(&path, None, Problem::WrongIndex(fault));
        }
        Ok(())
    }

    fn check_offsets(&mut self, segment: &Segment<'_>, header: &BatchHeader) -> Result<(), String> {
        let (first, last, base) = (header.base_offset, header.last_offset(), segment.file.offset.0);
        // Indexes hold offsets relative to the base offset, in 31 bits.
        let limit = segment.next_base.map_or(i64::MAX, Offset::get).min(base.saturating_add(1 << 31));
        if first < base || last >= limit {
            return Err(format!("the batch has the offsets {first} to {last}, which are outside its segment"));
        }
        self.end = Some(header.next_offset());
        match self.expected.replace(header.next_offset()) {
            Some(expected) if first < expected => {
                return Err(format!("the batch begins at offset {first}, and the one before ends at {}", expected - 1));
            }
            Some(expected) if first > expected => match &mut self.gaps {
                Some(Problem::Gaps { gaps, .. }) => *gaps += 1,
                none => *none = Some(Problem::Gaps { first: Offset(expected), last: Offset(first - 1), gaps: 1 }),
            },
            _ => {}
        }
        Ok(())
    }

    fn finish_indexes(&self, mut segment: Segment<'_>, size: u64, report: &mut Report) {
        if segment.follows_damage {
            segment.offsets.cursor.skip_while(|_| true);
            segment.times.cursor.skip_while(|_| true);
            segment.aborts.skip_while(|_| true);
        }
        let is_settled = match segment.next_base {
            Some(next_base) => self.flushed == Flushed::Unknown || self.flushed.covers(next_base),
            None => self.flushed == Flushed::All,
        };
        if is_settled && segment.next_base.is_some() && size > 0 && self.folder.chosen.is_none() {
            for kind in [SegmentFile::OffsetIndex, SegmentFile::TimeIndex] {
                if self.folder.sibling(segment.file, kind).is_none() {
                    report.add(&kind.path(&self.folder.path, segment.file.offset), None, Problem::MissingIndex);
                }
            }
        }
        if is_settled && segment.next_base.is_some() && segment.is_whole {
            segment.times.expect_complete();
        }
        segment.offsets.cursor.finish(is_settled, report);
        segment.times.cursor.finish(is_settled, report);
        segment.aborts.finish(is_settled, report);
    }

    /// Checks the log as a whole, after its last segment.
    pub(super) fn finish(self, recovery_point: Option<Offset>, is_compacted: bool, report: &mut Report) {
        if let Some(gaps) = self.gaps.filter(|_| !is_compacted) {
            report.add(&self.folder.path, None, gaps);
        }
        let end = Offset(self.end.unwrap_or(0));
        // Damage at the end has been reported already.
        let is_explained = self.expected.is_none() && report.faults > 0;
        if let Some(recovery_point) = recovery_point.filter(|point| end < *point && !is_explained) {
            report.add(&self.folder.path, None, Problem::EndsEarly { end, recovery_point });
        }
    }
}

/// Decodes every record of a batch. The error describes the first fault.
pub(super) fn read_records<'a>(batch: &Batch<'a>, buffer: &'a mut RecordBuffer) -> Result<Records, String> {
    let header = &batch.header;
    let mut found = Records { largest_timestamp: NO_TIMESTAMP, marker: None, control: None };
    let mut previous_delta = -1;
    for record in batch.records(buffer).map_err(|error| error.to_string())? {
        let record = record.map_err(|error| error.to_string())?;
        if record.offset_delta <= previous_delta {
            return Err(format!("the record at offset {} is out of order in its batch", record.offset(header)));
        }
        previous_delta = record.offset_delta;
        found.largest_timestamp = found.largest_timestamp.max(record.timestamp(header));
        if header.is_control() {
            let control = ControlRecordType::from_key(record.key).map_err(|error| error.to_string())?;
            if matches!(control, ControlRecordType::Abort | ControlRecordType::Commit) {
                let marker = EndTransactionMarker::decode(record.key, record.value);
                found.marker = Some(marker.map_err(|error| error.to_string())?);
            }
            found.control = Some(control);
        }
    }
    Ok(found)
}
