//! The locations of a leader's uncommitted batches, and the answer to a follower that follows from them.
//!
//! A ledger belongs to one leader epoch of one log, in which an offset never changes its bytes. A run is a range of whole
//! batches with one location. Runs never overlap. Forgetting one costs a direct fetch, and nothing else.

use std::collections::BTreeMap;
use std::ops::Range;

use weir_protocol::ids::Offset;

use super::Direct;
use crate::relay::pieces::Piece;

/// The most runs. The oldest make room.
const MAX_RUNS: usize = 16_384;
/// The least age of a run that begins an answer. A stand-in forwards in bursts, and each fetch costs bytes between zones.
const GATHER_MS: i64 = 4;

/// The present location of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Location {
    /// It waits for its upload.
    Uploading,
    /// It is in the bucket.
    Stored(Piece),
    /// It is only in the log.
    Direct(Direct),
}

/// A follower's fetch of one partition.
#[derive(Clone, Copy, Debug)]
pub struct Wanted {
    /// The follower's log end offset.
    pub from: Offset,
    /// The most bytes of records.
    pub max_bytes: usize,
    /// Whether the first run may exceed that size.
    pub min_one: bool,
}

/// The answer to a follower.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Plan {
    /// No records yet.
    Wait,
    /// The batches from its offset on, without a gap.
    Pieces(Vec<Piece>),
    /// Records from the log.
    Direct {
        /// The offset at which they end; `None` for the log end.
        until: Option<Offset>,
        /// The reason for the first of them.
        reason: Direct,
    },
}

/// The runs of one leadership. `P` is the shell's handle of a location, which changes when an upload ends.
#[derive(Clone, Debug)]
pub struct Ledger<P> {
    patience_ms: i64,
    runs: BTreeMap<Offset, Run<P>>,
    /// The offset below which no gap is filled any more.
    searched_to: Offset,
}

#[derive(Clone, Debug)]
struct Run<P> {
    end: Offset,
    noted_ms: i64,
    place: P,
}

impl<P> Ledger<P> {
    /// A follower waits at most `patience_ms` for the upload of a run. If it lags by half as much again, it catches up
    /// directly.
    pub fn new(patience_ms: i64) -> Self {
        Self { patience_ms, runs: BTreeMap::new(), searched_to: Offset(0) }
    }

    /// The first of these offsets that need a run.
    pub fn next_gap(&mut self, offsets: Range<Offset>) -> Option<Range<Offset>> {
        self.searched_to = self.searched_to.max(offsets.start);
        while let Some(end) = self.end_of_run_at(self.searched_to) {
            self.searched_to = end;
        }
        let end = self.next_start(self.searched_to).map_or(offsets.end, |next| next.min(offsets.end));
        (self.searched_to < end).then_some(self.searched_to..end)
    }

    /// Adds a run, unless it overlaps another. Only then is `place` called.
    pub fn insert(&mut self, now_ms: i64, offsets: Range<Offset>, place: impl FnOnce() -> P) {
        let overlaps = self.runs.range(..offsets.end).next_back().is_some_and(|(_, run)| run.end > offsets.start);
        if overlaps || offsets.is_empty() {
            return;
        }
        if self.runs.len() == MAX_RUNS {
            self.runs.pop_first();
        }
        debug_assert!(self.runs.range(offsets.clone()).next().is_none(), "runs never overlap");
        self.runs.insert(offsets.start, Run { end: offsets.end, noted_ms: now_ms, place: place() });
    }

    /// Forgets the runs that every in-sync replica has.
    pub fn on_committed(&mut self, high_watermark: Offset) {
        self.searched_to = self.searched_to.max(high_watermark);
        while self.runs.first_key_value().is_some_and(|(_, run)| run.end <= high_watermark) {
            self.runs.pop_first();
        }
    }

    /// Decides the answer to a follower.
    pub fn plan(&self, now_ms: i64, wanted: Wanted, locate: impl Fn(&P) -> Location) -> Plan {
        let Some(first) = self.runs.get(&wanted.from) else {
            let end = self.end_of_run_at(wanted.from);
            if end.is_none() && wanted.from >= self.searched_to {
                return Plan::Wait;
            }
            let until = end.or_else(|| self.next_start(wanted.from)).unwrap_or(self.searched_to);
            debug_assert!(until > wanted.from, "a direct answer brings the follower forward");
            return Plan::Direct { until: Some(until), reason: Direct::Behind };
        };
        // A slow store can keep a follower falling behind although no request times out.
        if now_ms >= first.noted_ms + self.patience_ms * 3 / 2 {
            return Plan::Direct { until: None, reason: Direct::Late };
        }
        let location = |run: &Run<P>| match locate(&run.place) {
            Location::Uploading if now_ms >= run.noted_ms + self.patience_ms => Location::Direct(Direct::Late),
            location => location,
        };
        let adjacent = std::iter::successors(Some(first), |run| self.runs.get(&run.end));
        if let Location::Direct(reason) = location(first) {
            let last = adjacent.take_while(|run| matches!(location(run), Location::Direct(_))).last();
            return Plan::Direct { until: last.map(|run| run.end), reason };
        }
        if now_ms < first.noted_ms + GATHER_MS {
            return Plan::Wait;
        }
        let mut pieces = Vec::new();
        let mut bytes = 0;
        for run in adjacent {
            let Location::Stored(piece) = location(run) else { break };
            bytes += piece.size_bytes();
            if bytes > wanted.max_bytes && !(wanted.min_one && pieces.is_empty()) {
                break;
            }
            pieces.push(piece);
        }
        if pieces.is_empty() { Plan::Wait } else { Plan::Pieces(pieces) }
    }

    fn end_of_run_at(&self, offset: Offset) -> Option<Offset> {
        self.runs.range(..=offset).next_back().map(|(_, run)| run.end).filter(|end| *end > offset)
    }

    fn next_start(&self, offset: Offset) -> Option<Offset> {
        self.runs.range(offset..).next().map(|(start, _)| *start)
    }
}
