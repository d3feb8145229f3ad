//! `weir log dump`: prints the content of segments, indexes and snapshots, one line for each batch, record or entry.
//!
//! Goes on after damage and after a file that cannot be read, and fails at the end. The records of a batch that does not
//! match its CRC are never shown: they may be wrong, and a secret in them could no longer be recognised.

mod objects;

use std::io::{self, BufWriter, Write};
use std::ops::RangeInclusive;
use std::path::Path;

use clap::Args;
use weir_admin::finding::counted;
use weir_protocol::ids::Offset;
use weir_protocol::records::{
    BatchHeader, ControlRecordType, EndTransactionMarker, RecordBuffer, RecordView, TimestampType,
};
use weir_storage::inspect::{
    Access, Batch, Batches, Contents, Entries, FileKind, Folder, LogFile, Piece, Unreadable, read_producers,
};
use weir_storage::offset_index::OffsetIndexEntry;
use weir_storage::producer_state::ProducerStateEntry;
use weir_storage::segment::SegmentFile;
use weir_storage::time_index::TimeIndexEntry;
use weir_storage::transaction_index::AbortedTransaction;

use super::line::Lines;
use super::{Input, Paths, metadata, shown};
use crate::error::{CommandError, Failure};
use crate::input::help::examples;
use crate::output::{self, Format};

const BUFFER_BYTES: usize = 64 << 10;

/// Print batches, records, index entries and snapshots. A folder is printed file by file, in the order of offsets.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir log dump data/orders-0",
    "weir log dump data/orders-0/*.log --records --from 1 --to 2",
    "weir log dump data/__cluster_metadata-0 --records -o json",
])]
pub(super) struct Arguments {
    #[command(flatten)]
    paths: Paths,
    /// Print each record too, with its key, value and headers. Secrets in the metadata log stay hidden.
    #[arg(long, short = 'r')]
    records: bool,
    /// The first offset to print.
    #[arg(long, value_name = "OFFSET", value_parser = clap::value_parser!(i64).range(0..))]
    from: Option<i64>,
    /// The last offset to print.
    #[arg(long, value_name = "OFFSET", value_parser = clap::value_parser!(i64).range(0..))]
    to: Option<i64>,
}

/// The dump lacks something that the files should hold.
#[derive(Debug, thiserror::Error)]
#[error("{} could not be read in full", counted(*.0, "file"))]
struct Incomplete(usize);

impl Failure for Incomplete {
    fn hint(&self) -> Option<String> {
        Some("`weir log verify PATH` names each error and its remedy".to_owned())
    }
}

/// Reasons why the dump of a file ends early.
enum Stop {
    /// The next file follows.
    Input(String),
    /// The command ends.
    Output(io::Error),
}

impl Stop {
    fn input(error: impl ToString) -> Self {
        Self::Input(error.to_string())
    }
}

impl From<io::Error> for Stop {
    fn from(error: io::Error) -> Self {
        Self::Output(error)
    }
}

pub(super) fn run(arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let offsets = arguments.from.unwrap_or(i64::MIN)..=arguments.to.unwrap_or(i64::MAX);
    if offsets.is_empty() {
        return Err(CommandError::Usage(format!("--from {} is after --to {}", offsets.start(), offsets.end())));
    }
    let inputs = arguments.paths.inputs()?;
    let lines = Lines::new(BufWriter::with_capacity(BUFFER_BYTES, io::stdout().lock()), format);
    let mut dump = Dump { lines, offsets, shows_records: arguments.records, is_file_whole: true, incomplete_files: 0 };
    for input in inputs {
        let target = match input {
            Input::Files(target) => target,
            Input::Objects(place) => {
                dump.objects(&arguments.paths.objects(place)?)?;
                continue;
            }
        };
        let access = arguments.paths.keys.access(&target)?;
        for path in target.folders() {
            let dumped = match target.list(path) {
                Ok(folder) => folder.files().iter().try_for_each(|file| dump.file(&access, &folder, file)),
                Err(error) => dump.pass_over(path, &error.to_string()),
            };
            dumped.map_err(CommandError::Output)?;
        }
    }
    dump.lines.flush().map_err(CommandError::Output)?;
    if dump.incomplete_files > 0 { Err(Incomplete(dump.incomplete_files).into()) } else { Ok(()) }
}

struct Dump<W> {
    lines: Lines<W>,
    offsets: RangeInclusive<i64>,
    shows_records: bool,
    /// Whether the present file has had no damage so far.
    is_file_whole: bool,
    incomplete_files: usize,
}

impl<W: Write> Dump<W> {
    /// Prints a file. Fails only if the output does.
    fn file(&mut self, access: &Access, folder: &Folder, file: &LogFile) -> io::Result<()> {
        let is_wanted = match file.kind {
            FileKind::Segment(_) => {
                let next = folder.segment_after(file.offset).map_or(i64::MAX, Offset::get);
                file.offset.0 <= *self.offsets.end() && next > *self.offsets.start()
            }
            FileKind::ProducerSnapshot | FileKind::MetadataSnapshot => self.offsets.contains(&file.offset.0),
        };
        if !is_wanted {
            return Ok(());
        }
        self.lines.set_file(&file.path);
        self.is_file_whole = true;
        let dumped = match access.open(&file.path) {
            // The broker has deleted the file since the listing.
            Err(error) if error.kind() == io::ErrorKind::NotFound && access.is_in_use() => Ok(()),
            opened => opened.map_err(Stop::input).and_then(|contents| self.contents(contents, folder, file)),
        };
        match dumped {
            Ok(()) => self.incomplete_files += usize::from(!self.is_file_whole),
            Err(Stop::Input(reason)) => self.pass_over(&file.path, &reason)?,
            Err(Stop::Output(error)) => return Err(error),
        }
        Ok(())
    }

    fn pass_over(&mut self, path: &Path, reason: &str) -> io::Result<()> {
        self.incomplete_files += 1;
        self.lines.flush()?;
        output::remark(&format!("cannot read {}: {reason}", shown(path)));
        Ok(())
    }

    fn contents(&mut self, contents: Contents<'_>, folder: &Folder, file: &LogFile) -> Result<(), Stop> {
        let absolute = |relative: u32| file.offset.0.saturating_add(relative.into());
        match file.kind {
            FileKind::Segment(SegmentFile::Log) | FileKind::MetadataSnapshot => self.batches(contents, folder, file),
            FileKind::Segment(SegmentFile::OffsetIndex) => self.entries(contents, |dump, entry| {
                let OffsetIndexEntry { relative_offset, position } = OffsetIndexEntry::decode(entry);
                let Some(line) = dump.entry("index", absolute(relative_offset))? else { return Ok(()) };
                Ok(line.field("position", position)?.end()?)
            }),
            FileKind::Segment(SegmentFile::TimeIndex) => self.entries(contents, |dump, entry| {
                let TimeIndexEntry { timestamp, relative_offset } = TimeIndexEntry::decode(entry);
                let Some(line) = dump.entry("time_index", absolute(relative_offset))? else { return Ok(()) };
                Ok(line.time("timestamp", timestamp)?.end()?)
            }),
            FileKind::Segment(SegmentFile::TransactionIndex) => self.entries(contents, |dump, entry| {
                let entry = AbortedTransaction::decode(&entry).map_err(Stop::input)?;
                let Some(line) = dump.entry("aborted", entry.last_offset.0)? else { return Ok(()) };
                line.field("producer_id", entry.producer_id.0)?.field("first_offset", entry.first_offset.0)?;
                Ok(line.field("last_stable_offset", entry.last_stable_offset.0)?.end()?)
            }),
            FileKind::ProducerSnapshot => Ok(self.producers(&read_producers(contents).map_err(Stop::input)?)?),
        }
    }

    fn batches(&mut self, contents: Contents<'_>, folder: &Folder, file: &LogFile) -> Result<(), Stop> {
        // The batches of a snapshot are numbered by themselves, and not by the offsets of the log.
        let is_snapshot = file.kind == FileKind::MetadataSnapshot;
        let offsets = &if is_snapshot { i64::MIN..=i64::MAX } else { self.offsets.clone() };
        let mut batches = Batches::new(contents, if is_snapshot { 0 } else { file.offset.0 });
        let is_active = !is_snapshot && folder.segment_after(file.offset).is_none();
        let (size, source, mut buffer) = (batches.size(), metadata::LogKind::of(folder, file), RecordBuffer::default());
        while let Some(piece) = batches.next_piece().map_err(Stop::input)? {
            match piece {
                Piece::Batch(batch) if batch.header.base_offset > *offsets.end() => break,
                Piece::Batch(batch) if batch.header.last_offset() < *offsets.start() => {}
                Piece::Batch(batch) => {
                    self.batch(&batch)?;
                    if self.shows_records || batch.header.is_control() {
                        self.records(&batch, &mut buffer, offsets, source)?;
                    }
                }
                Piece::Unreadable { position, end, reason } => {
                    // An append that is under way, or a preallocation, ends the active segment like this.
                    let is_open_end =
                        is_active && end == size && matches!(reason, Unreadable::CutOff | Unreadable::Zeros);
                    self.is_file_whole &= is_open_end;
                    self.unreadable(position, end - position, &reason.to_string())?;
                }
            }
        }
        Ok(())
    }

    fn unreadable(&mut self, position: u64, bytes: u64, reason: &str) -> io::Result<()> {
        self.lines
            .begin("unreadable")?
            .field("position", position)?
            .field("bytes", bytes)?
            .field("reason", reason)?
            .end()
    }

    fn batch(&mut self, batch: &Batch<'_>) -> io::Result<()> {
        let header = &batch.header;
        let line = self.lines.begin("batch")?;
        line.field("base_offset", header.base_offset)?.field("last_offset", header.last_offset())?;
        line.field("records", header.records_count)?;
        line.field("position", batch.position)?.field("bytes", header.size_bytes())?;
        line.field("leader_epoch", header.partition_leader_epoch)?.time("max_timestamp", header.max_timestamp)?;
        line.flag("log_append_time", header.timestamp_type() == TimestampType::LogAppendTime)?;
        line.field("codec", header.compression().name())?.field("crc", header.crc)?;
        line.field("producer_id", header.has_producer_id().then_some(header.producer_id))?;
        line.field("producer_epoch", header.has_producer_id().then_some(header.producer_epoch))?;
        line.field("base_sequence", (header.base_sequence >= 0).then_some(header.base_sequence))?;
        line.flag("transactional", header.is_transactional())?.flag("control", header.is_control())?;
        line.time("delete_horizon", header.delete_horizon().unwrap_or(-1))?.end()
    }

    fn records<'a>(
        &mut self,
        batch: &Batch<'a>,
        buffer: &'a mut RecordBuffer,
        offsets: &RangeInclusive<i64>,
        source: metadata::LogKind,
    ) -> io::Result<()> {
        let header = &batch.header;
        let mut fault = None;
        match batch.records(buffer) {
            Err(error) => fault = Some(error),
            Ok(records) => {
                let records = records.map_while(|record| record.map_err(|error| fault = Some(error)).ok());
                for record in records.filter(|record| offsets.contains(&record.offset(header))) {
                    self.record(header, &record, source)?;
                }
            }
        }
        let Some(fault) = fault else { return Ok(()) };
        self.is_file_whole = false;
        self.unreadable(batch.position, header.size_bytes() as u64, &fault.to_string())
    }

    fn record(&mut self, header: &BatchHeader, record: &RecordView<'_>, source: metadata::LogKind) -> io::Result<()> {
        let (offset, timestamp) = (record.offset(header), record.timestamp(header));
        if header.is_control() {
            let marker = EndTransactionMarker::decode(record.key, record.value).ok();
            let line = self.lines.begin("control")?.field("offset", offset)?.field("type", control_name(record))?;
            return line.field("coordinator_epoch", marker.map(|marker| marker.coordinator_epoch))?.end();
        }
        let Some(described) = metadata::describe(source, record) else {
            let line = self.lines.begin("record")?.field("offset", offset)?.time("timestamp", timestamp)?;
            return line.bytes("key", record.key)?.bytes("value", record.value)?.headers(record.headers())?.end();
        };
        for fields in described {
            let line = self.lines.begin("metadata")?.field("offset", offset)?;
            for (name, value) in fields {
                line.field(name, value)?;
            }
            line.end()?;
        }
        Ok(())
    }

    /// Prints each entry of an index with `print`.
    fn entries<const BYTES: usize>(
        &mut self,
        contents: Contents<'_>,
        print: impl Fn(&mut Self, [u8; BYTES]) -> Result<(), Stop>,
    ) -> Result<(), Stop> {
        let size = contents.size();
        let mut entries = Entries::new(contents).map_err(Stop::input)?;
        while let Some(entry) = entries.next_entry().map_err(Stop::input)? {
            print(self, entry)?;
        }
        if entries.is_cut_off() {
            self.unreadable(entries.position(), size - entries.position(), "the last entry is truncated")?;
        }
        Ok(())
    }

    /// Begins the line of an index entry, unless its offset is not asked for.
    fn entry(&mut self, kind: &str, offset: i64) -> io::Result<Option<&mut Lines<W>>> {
        if !self.offsets.contains(&offset) {
            return Ok(None);
        }
        self.lines.begin(kind)?.field("offset", offset).map(Some)
    }

    fn producers(&mut self, producers: &[ProducerStateEntry]) -> io::Result<()> {
        for producer in producers {
            let line = self.lines.begin("producer")?;
            line.field("producer_id", producer.producer_id().0)?
                .field("producer_epoch", producer.producer_epoch().0)?;
            line.field("last_sequence", producer.last_batch().map(|batch| batch.last_sequence))?;
            line.field("last_offset", producer.last_batch().map(|batch| batch.last_offset.0))?;
            line.time("timestamp", producer.last_timestamp())?;
            line.field("coordinator_epoch", Some(producer.coordinator_epoch()).filter(|epoch| *epoch >= 0))?;
            line.field("open_transaction_offset", producer.current_transaction_first_offset().map(Offset::get))?
                .end()?;
        }
        Ok(())
    }
}

/// The type of a control record. Types from 20000 on belong to Weir's metadata log.
fn control_name(record: &RecordView<'_>) -> String {
    let Ok(control) = ControlRecordType::from_key(record.key) else { return "invalid".to_owned() };
    let name = match control {
        ControlRecordType::Abort => "abort",
        ControlRecordType::Commit => "commit",
        ControlRecordType::LeaderChange | ControlRecordType::Unknown(20_000) => "leader_change",
        ControlRecordType::SnapshotHeader => "snapshot_header",
        ControlRecordType::SnapshotFooter => "snapshot_footer",
        ControlRecordType::KRaftVersion => "kraft_version",
        ControlRecordType::KRaftVoters | ControlRecordType::Unknown(20_001 | 20_002) => "voters",
        ControlRecordType::Unknown(id) => return format!("unknown_{id}"),
    };
    name.to_owned()
}
