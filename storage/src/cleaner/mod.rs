//! Log compaction: one pass over one log (Kafka: `Cleaner`).
//!
//! After a pass, every key has at most one record below an offset: the newest. Records keep their offsets, their
//! timestamps and their order. Knows no thread, no schedule and no other log: [`crate::manager`] decides which log is
//! cleaned and when, and [`Pace`] is what a pass asks of it.
//!
//! First `search` reads the keys of what is new since the last pass, and finds the records that a later one replaces:
//! `latest_offsets` holds the keys in memory (`mapped_array`), `key_parts` holds them in a file if they are too many, and
//! `replaced` and `offset_set` hold the result. Then `rewrite` goes through the whole log, one run of segments after the
//! other (`runs`), and writes the records that stay. `rules` decides which records those are. `delete_horizon` decides
//! when tombstones and transaction markers go, and `epoch_starts` when the first batch of a leader epoch goes. `aborted`
//! knows the aborted transactions. `prepared` holds compressed batches that the search has rewritten already. `reader`
//! checks every batch. `attempt` holds the state that they share.
//!
//! Invariants: a record goes only if a later one with its key was read, its transaction was aborted, or it is a tombstone
//! that no replica and no consumer needs any more. The last record of the log never goes. Each run is replaced in one step
//! (`Log::begin_replacement`), and a pass may end between any two: what it has done stays right. A segment that cannot be
//! read stays as it is, and so does everything that may hide its records.

mod aborted;
mod attempt;
mod delete_horizon;
mod epoch_starts;
mod key_hash;
mod key_parts;
mod latest_offsets;
mod mapped_array;
mod offset_set;
mod prepared;
mod reader;
mod replaced;
mod rewrite;
mod rules;
mod runs;
mod search;

use std::collections::BTreeMap;

use weir_protocol::ids::Offset;

use crate::log::{Log, ReadError, ReplaceableSegment, StorageError};
use attempt::{Attempt, Counters, Stop};
use delete_horizon::{Bounds, DeleteHorizons};
use reader::Reader;
use rewrite::{Outcome, Rewriter};
use runs::Limits;

/// A pass over a log.
pub(crate) struct Pass<'a> {
    pub(crate) log: &'a Log,
    /// The log was cleaned below this offset before.
    pub(crate) from: Offset,
    /// Base offset of the first segment that stays as it is. Everything below can be replaced
    /// ([`Log::replaceable_segments`]).
    pub(crate) to: Offset,
    pub(crate) now_ms: i64,
    /// Memory for keys, in bytes.
    pub(crate) memory_bytes: usize,
    /// Segments that an earlier pass could not read, by base offset, each with the reason.
    pub(crate) unreadable: &'a BTreeMap<Offset, String>,
    pub(crate) pace: &'a dyn Pace,
}

/// The environment of a pass: its rate limit, the room on the disk, and the progress of the other replicas.
pub(crate) trait Pace {
    /// Called before each buffer with the bytes that are about to be read or written. May sleep to keep to a rate. An error
    /// ends the pass.
    fn spend(&self, bytes: usize) -> Result<(), Interrupted>;

    /// Called before each batch, under no lock that appends or reads need. May let other threads run.
    fn give_way(&self) {}

    /// Bytes that may be written to the disk now, before anything is freed.
    fn room(&self) -> u64;

    /// The offset up to which every replica was cleaned. Asked at most once in a pass, unless a segment turns out to be
    /// unreadable. May take seconds.
    fn cleaned_everywhere(&self) -> Offset;

    /// The offset up to which the other replicas were cleaned, or a lower one.
    fn others_cleaned_to(&self) -> Offset {
        self.cleaned_everywhere()
    }
}

/// The pass has to end: the log is needed for something else, or the process stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Interrupted;

/// The outcome of a pass.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Cleaned {
    /// New value of [`Pass::from`] for the next pass. It is below [`Pass::to`] if there was no room for all keys, or no
    /// room on the disk for a new segment.
    pub(crate) cleaned_to: Offset,
    /// Bytes of the log that were read, all readings together.
    pub(crate) bytes_read: u64,
    pub(crate) bytes_written: u64,
    /// Size of the segments that begin below `cleaned_to`, before the pass.
    pub(crate) bytes_before: u64,
    /// Their size after the pass.
    pub(crate) bytes_after: u64,
    pub(crate) records_removed: u64,
    /// Earliest time from which a tombstone or marker that stayed may go.
    pub(crate) next_horizon_ms: Option<i64>,
    /// Whether a tombstone or marker stayed only because another replica was not cleaned so far.
    pub(crate) waits_for_replicas: bool,
    /// Whether one stayed because no other batch follows it yet.
    pub(crate) waits_for_successor: bool,
    /// Segments that cannot be read, by base offset, each with the reason. Once one of them can be read again, or is
    /// tried again, the next pass has to begin at its base offset or before.
    pub(crate) unreadable: BTreeMap<Offset, String>,
}

/// Error of a pass. The segments that were replaced by then stay replaced, and the next pass begins where this one did.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CleanError {
    /// [`Pace::spend`] has ended the pass.
    #[error("the pass was interrupted")]
    Interrupted,
    /// Retention, a truncation or a move has changed the segments. The next pass finds them as they are now.
    #[error("the segments of the log have changed during the pass")]
    Gone,
    /// The log cannot be read at the moment: the disk does not answer, or the process is short of file handles or memory.
    #[error(transparent)]
    Read(ReadError),
    /// A new segment cannot be written.
    #[error(transparent)]
    Storage(StorageError),
}

/// Cleans a log once.
pub(crate) fn clean(pass: &Pass<'_>) -> Result<Cleaned, CleanError> {
    let before = segments(pass)?;
    let counters = Counters::default();
    let mut unreadable = pass.unreadable.clone();
    // Retention may have deleted some of them.
    unreadable.retain(|offset, _| *offset >= pass.to || before.iter().any(|segment| segment.base_offset == *offset));
    let outcome = loop {
        match clean_readable(pass, &unreadable, &counters) {
            Ok(outcome) => break outcome,
            Err(Stop::Unreadable(offset, reason)) => drop(unreadable.insert(offset, reason)),
            Err(Stop::Failed(error)) => return Err(error),
        }
    };
    let after = segments(pass)?;
    let size = |segments: &[ReplaceableSegment]| {
        let cleaned = segments.iter().filter(|segment| segment.base_offset < outcome.cleaned_to);
        cleaned.map(|segment| u64::from(segment.size_bytes)).sum()
    };
    Ok(Cleaned {
        bytes_read: counters.bytes_read.get(),
        bytes_written: counters.bytes_written.get(),
        bytes_before: size(&before),
        bytes_after: size(&after),
        records_removed: counters.records_removed.get(),
        unreadable,
        ..outcome
    })
}

/// The segments below `pass.to` that hold anything above the log start.
fn segments(pass: &Pass<'_>) -> Result<Vec<ReplaceableSegment>, CleanError> {
    let mut segments = pass.log.replaceable_segments().map_err(CleanError::Read)?;
    let log_start = pass.log.log_start_offset();
    segments.retain(|segment| segment.end_offset <= pass.to && segment.end_offset > log_start);
    Ok(segments)
}

/// Cleans all segments but the unreadable ones. Leaves the totals to the caller.
fn clean_readable(
    pass: &Pass<'_>,
    unreadable: &BTreeMap<Offset, String>,
    counters: &Counters,
) -> Result<Cleaned, Stop> {
    let cuts = pass.log.cleaned_mark().cuts;
    let mut segments = segments(pass)?;
    let to = segments.last().map_or(pass.from, |last| last.end_offset);
    if to < pass.from {
        return Err(CleanError::Gone.into());
    }
    segments.retain(|segment| !unreadable.contains_key(&segment.base_offset));
    let attempt = Attempt { pass, counters, segments, to, cuts };
    let mut reader = Reader::new(&attempt);
    let (replaced, prepared) = search::find(&attempt, &mut reader)?;

    let (config, end) = (pass.log.config(), replaced.end);
    let bounds = Bounds {
        now_ms: pass.now_ms,
        retention_ms: config.delete_retention_ms,
        from: pass.from,
        end,
        first_unreadable: unreadable.keys().next().copied(),
    };
    let horizons = DeleteHorizons::new(bounds, pass.pace);
    let judged = &attempt.segments[..attempt.segments.partition_point(|segment| segment.base_offset < end)];
    let mut runs = runs::runs(judged, &Limits::of(pass.log, &config).map_err(CleanError::Read)?);
    runs.reverse();
    let mut rewriter = Rewriter::new(&attempt, config, &replaced, prepared, horizons)?;
    let mut cleaned_to = end;
    while let Some(run) = runs.pop() {
        match rewriter.clean(run, &mut reader)? {
            Outcome::Cleaned => {}
            // A segment that does not change needs no room by itself, and one that is all garbage makes room.
            Outcome::LacksRoom { fitting } if run.len() > 1 => {
                let (first, rest) = run.split_at(fitting.max(1));
                runs.extend([rest, first]);
            }
            // What replaces its records must be dirty in the next pass too.
            Outcome::LacksRoom { .. } => cleaned_to = cleaned_to.min(run[0].base_offset.max(pass.from)),
        }
    }
    let horizons = rewriter.horizons();
    Ok(Cleaned {
        cleaned_to,
        next_horizon_ms: horizons.next_ms(),
        waits_for_replicas: horizons.waits_for_replicas(),
        waits_for_successor: horizons.waits_for_successor(),
        ..Cleaned::default()
    })
}

#[cfg(test)]
mod tests;
