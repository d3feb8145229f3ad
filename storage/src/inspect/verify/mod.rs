//! Checks the files of a partition, each in itself and against the others.
//!
//! `segment` checks the batches, and shows each to the checks of `indexes` and `aborts`, so a segment is read once.
//! `snapshots` checks both kinds of snapshot. The directory's recovery point separates the remains of a crash from
//! damage: only bytes that were never flushed can be torn.

mod aborts;
mod cursor;
mod indexes;
mod segment;
mod snapshots;

use std::collections::{HashMap, HashSet};
use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use weir_protocol::ids::{Offset, TopicPartition};

use super::contents::Access;
use super::finding::{Finding, Problem};
use super::listing::{FileKind, Folder, LogFile, Target};
use crate::checkpoint::{self, CLEANER_OFFSET_FILE, LOG_START_FILE, RECOVERY_POINT_FILE};
use crate::identity::{CLEAN_SHUTDOWN_FILE, META_PROPERTIES_FILE};
use crate::manager::partition_dir;
use crate::segment::SegmentFile;
use crate::stop_checkpoint::{self, STOP_CHECKPOINT_FILE};
use segment::LogWalk;

/// The most findings of damage that the report of one partition lists, and the most other findings.
pub const MAX_FINDINGS: usize = 100;

/// The result of verifying a partition, or one of its files.
#[derive(Debug, Default)]
pub struct Report {
    /// The partition's folder.
    pub path: PathBuf,
    /// Whether it is the metadata log.
    pub is_metadata_log: bool,
    /// The number of segments that were read.
    pub segments: u64,
    /// Their size in bytes.
    pub bytes: u64,
    /// The number of their intact batches.
    pub batches: u64,
    /// The number of records in these batches.
    pub records: u64,
    /// The offsets from the first of these batches to the last.
    pub offsets: Option<RangeInclusive<Offset>>,
    /// The findings, in the order of the files.
    pub findings: Vec<Finding>,
    /// The number of findings of damage, including those beyond [`MAX_FINDINGS`].
    pub faults: usize,
    /// The number of other findings, including those beyond [`MAX_FINDINGS`].
    pub notes: usize,
    is_in_use: bool,
}

impl Report {
    fn add(&mut self, path: &Path, position: Option<u64>, problem: Problem) {
        // A running broker appends to files, and truncates, renames and deletes them.
        let is_change = match &problem {
            Problem::Io(error) => matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof),
            Problem::TornTail { .. } | Problem::Unflushed(_) | Problem::EndsEarly { .. } => true,
            Problem::MissingIndex | Problem::MissingSegment => true,
            _ => false,
        };
        if is_change && self.is_in_use {
            return;
        }
        let count = if problem.is_damage() { &mut self.faults } else { &mut self.notes };
        *count += 1;
        if *count <= MAX_FINDINGS {
            self.findings.push(Finding { path: path.to_owned(), position, problem });
        }
    }
}

/// The part of a log that is known to have reached the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Flushed {
    /// The broker stopped cleanly.
    All,
    /// The recovery point.
    Below(Offset),
    /// The files are not in a log directory.
    Unknown,
}

impl Flushed {
    /// Whether the record at `offset` is known to be flushed.
    fn covers(self, offset: Offset) -> bool {
        match self {
            Self::All => true,
            Self::Below(recovery_point) => offset < recovery_point,
            Self::Unknown => false,
        }
    }
}

/// Verifies the partitions of a [`Target`].
#[derive(Debug)]
pub struct Verifier<'a> {
    target: &'a Target,
    access: &'a Access,
    /// `None` outside a log directory, and if the checkpoint does not parse.
    recovery_points: Option<HashMap<TopicPartition, Offset>>,
    log_starts: HashMap<TopicPartition, Offset>,
    compacted: HashSet<TopicPartition>,
    is_stopped_cleanly: bool,
}

impl<'a> Verifier<'a> {
    /// Reads the checkpoints of the log directory. Also returns a finding for each that does not parse.
    pub fn new(target: &'a Target, access: &'a Access) -> (Self, Vec<Finding>) {
        let directory = &target.directory;
        let mut findings = Vec::new();
        let mut read = |name: &str| {
            let path = directory.join(name);
            let invalid = |error: checkpoint::CheckpointError| {
                let problem = match error {
                    checkpoint::CheckpointError::Io { source, .. } => Problem::Io(source),
                    error => Problem::InvalidCheckpoint(error.to_string()),
                };
                findings.push(Finding { path: path.clone(), position: None, problem });
            };
            checkpoint::read_offsets(&path).map_err(invalid).ok()
        };
        let is_log_directory = directory.join(META_PROPERTIES_FILE).exists();
        let recovery_points = read(RECOVERY_POINT_FILE).filter(|_| is_log_directory);
        let log_starts = read(LOG_START_FILE).unwrap_or_default();
        let compacted = read(CLEANER_OFFSET_FILE).unwrap_or_default().into_keys().collect();
        if let Err(error) = stop_checkpoint::read(directory) {
            let problem = match error.kind() {
                io::ErrorKind::InvalidData => Problem::InvalidCheckpoint(error.to_string()),
                _ => Problem::Io(error),
            };
            findings.push(Finding { path: directory.join(STOP_CHECKPOINT_FILE), position: None, problem });
        }
        let is_stopped_cleanly = !access.is_in_use() && directory.join(CLEAN_SHUTDOWN_FILE).exists();
        (Self { target, access, recovery_points, log_starts, compacted, is_stopped_cleanly }, findings)
    }

    /// Verifies one of the target's folders.
    pub fn verify(&self, path: &Path) -> Report {
        let report = self.verify_once(path);
        // A running broker may replace a segment between the opening of its index and that of its data file.
        if report.faults > 0 && self.access.is_in_use() { self.verify_once(path) } else { report }
    }

    fn verify_once(&self, path: &Path) -> Report {
        let mut report = Report { path: path.to_owned(), is_in_use: self.access.is_in_use(), ..Report::default() };
        match self.target.list(path) {
            Ok(folder) => self.verify_folder(&folder, &mut report),
            Err(error) => report.add(path, None, Problem::Io(error)),
        }
        report
    }

    fn verify_folder(&self, folder: &Folder, report: &mut Report) {
        report.is_metadata_log = folder.is_metadata_log();
        let partition = match partition_dir::Folder::of(&folder.name) {
            partition_dir::Folder::Partition(partition) => Some(partition),
            _ => None,
        };
        let points = self.recovery_points.as_ref().zip(partition.as_ref());
        // A partition that is newer than the checkpoint has flushed nothing for certain.
        let recovery_point = points.map(|(points, partition)| points.get(partition).copied().unwrap_or(Offset(0)));
        let flushed = match recovery_point {
            Some(_) if self.is_stopped_cleanly => Flushed::All,
            Some(recovery_point) => Flushed::Below(recovery_point),
            None => Flushed::Unknown,
        };
        let mut walk = LogWalk::new(self.access, folder, flushed);
        for file in folder.files() {
            match file.kind {
                FileKind::Segment(SegmentFile::Log) => walk.verify_segment(file, report),
                FileKind::Segment(_) => self.verify_index(folder, file, &mut walk, report),
                FileKind::ProducerSnapshot => snapshots::verify_producers(self.access, file, flushed, report),
                FileKind::MetadataSnapshot => snapshots::verify_metadata(self.access, file, report),
            }
        }
        if folder.chosen.is_none() {
            // Records below the log start are deleted, so none of them is missed.
            let log_start = partition.as_ref().and_then(|partition| self.log_starts.get(partition)).copied();
            let recovery_point = recovery_point.filter(|point| Some(*point) > log_start);
            let is_compacted = partition.is_some_and(|partition| self.compacted.contains(&partition));
            walk.finish(recovery_point, is_compacted, report);
        }
    }

    /// An index is checked together with its segment. Without a segment, only the order of its entries is.
    fn verify_index(&self, folder: &Folder, index: &LogFile, walk: &mut LogWalk<'_>, report: &mut Report) {
        match folder.sibling(index, SegmentFile::Log) {
            Some(segment) if folder.chosen.is_some() => walk.verify_segment(segment, report),
            Some(_) => {}
            None => {
                report.add(&index.path, None, Problem::MissingSegment);
                indexes::verify_alone(self.access, index, report);
            }
        }
    }
}
