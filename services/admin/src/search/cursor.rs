//! The state of a search in one partition. Pure.
//!
//! ```text
//! origin ── handed out ──► edge ── scanned; its matches wait ──► unscanned ──► the other bound
//! ```

use std::collections::VecDeque;
use std::ops::Range;
use std::time::{Duration, Instant};

use weir_private::Refused;
use weir_private::search::{Scanned, Span};
use weir_protocol::error_code::ErrorCode;

use super::{Bound, Direction, Found, PartitionCoverage, Query};

/// The time for which the matches of other partitions wait for one that fails. Most changes of a leader take less.
const MAX_HOLD_UP: Duration = Duration::from_millis(500);

pub(super) struct Cursor {
    partition: i32,
    direction: Direction,
    from: Bound,
    /// `None` if the end is followed.
    until: Option<Bound>,
    /// `None` until a leader has resolved the bounds.
    unscanned: Option<Range<i64>>,
    origin: i64,
    matches: VecDeque<Found>,
    /// The timestamp that the scan has reached.
    reached_ms: Option<i64>,
    /// The number of matches in the last answer. A partition whose matches are used up gets twice as many.
    last_matches: usize,
    /// Offsets that are scanned a second time, because their matches were dropped.
    repeated: u64,
    deleted: u64,
    unreadable: u64,
    undecoded: u64,
    /// The offsets that an open transaction hid when the end was resolved.
    unstable: Range<i64>,
    /// If it continues a search that goes newest first: that search's edge, and the offsets that were hidden above it.
    pub(super) hidden_above: Option<(i64, u64)>,
    trouble: Option<Trouble>,
}

/// Steps in a row that have not advanced.
struct Trouble {
    since: Instant,
    /// `None` during the usual short wait for the bucket.
    cause: Option<String>,
    holds_up: bool,
    is_final: bool,
}

impl Cursor {
    pub(super) fn new(partition: i32, direction: Direction, from: Bound, until: Option<Bound>) -> Self {
        Self {
            partition,
            direction,
            from,
            until,
            unscanned: None,
            origin: 0,
            matches: VecDeque::new(),
            reached_ms: None,
            last_matches: 0,
            repeated: 0,
            deleted: 0,
            unreadable: 0,
            undecoded: 0,
            unstable: 0..0,
            hidden_above: None,
            trouble: None,
        }
    }

    /// Whether no step has had an outcome yet.
    pub(super) fn is_new(&self) -> bool {
        self.unscanned.is_none() && self.trouble.is_none()
    }

    pub(super) fn has_matches(&self) -> bool {
        !self.matches.is_empty()
    }

    pub(super) fn needs_step(&self) -> bool {
        let is_given_up = self.trouble.as_ref().is_some_and(|trouble| trouble.is_final);
        !self.has_matches() && !is_given_up && (self.until.is_none() || !self.is_at_end())
    }

    /// Whether matches of a higher [rank](Self::rank) must wait for the next step here.
    pub(super) fn holds_up(&self) -> bool {
        self.needs_step() && !self.is_at_end() && self.trouble.as_ref().is_none_or(|trouble| trouble.holds_up)
    }

    /// Whether it takes part in the merge.
    pub(super) fn is_active(&self) -> bool {
        self.has_matches() || self.holds_up()
    }

    fn is_at_end(&self) -> bool {
        self.unscanned.as_ref().is_some_and(Range::is_empty)
    }

    /// The earliest place that the next match can have in the merge. An unknown time comes first.
    pub(super) fn rank(&self) -> (Option<i64>, i32) {
        let time_ms = self.matches.front().map(|found| found.record.timestamp).or(self.reached_ms);
        match self.direction {
            Direction::OldestFirst => (time_ms, self.partition),
            Direction::NewestFirst => (time_ms.map(i64::saturating_neg), self.partition),
        }
    }

    /// The next step, for at least `share` and at most `most` matches.
    pub(super) fn span(&self, share: usize, most: usize) -> Span {
        let (until, max_matches) = (self.until.unwrap_or(Bound::End), share.max(2 * self.last_matches).min(most));
        Span { partition: self.partition, from: self.from, until, max_matches, min_one: false }
    }

    /// Takes the outcome of a step, and returns whether it has advanced. Gives up after `patience` without that.
    pub(super) fn on_step(&mut self, outcome: Result<Scanned, Refused>, now: Instant, patience: Duration) -> bool {
        let (refused, awaits_bucket) = match outcome {
            Ok(scanned) => {
                let has_advanced = scanned.remaining != scanned.offsets || scanned.read_bytes > 0;
                let is_stuck = scanned.awaits_bucket && !has_advanced;
                self.add(scanned);
                if !is_stuck {
                    self.trouble = None;
                    return has_advanced;
                }
                let message = "the bucket has not delivered the records yet".to_owned();
                (Refused { code: ErrorCode::RequestTimedOut, message }, true)
            }
            Err(refused) => (refused, false),
        };
        let since = self.trouble.as_ref().map_or(now, |trouble| trouble.since);
        let is_final = !refused.code.is_retriable() || self.until.is_some() && now - since >= patience;
        let holds_up = now - since < if awaits_bucket { patience } else { MAX_HOLD_UP };
        let is_usual = awaits_bucket && now - since < MAX_HOLD_UP.min(patience);
        self.trouble = Some(Trouble { since, cause: (!is_usual).then_some(refused.message), holds_up, is_final });
        false
    }

    fn add(&mut self, scanned: Scanned) {
        let Scanned { offsets, remaining, .. } = &scanned;
        self.deleted += match (&self.unscanned, self.from) {
            (Some(asked), _) if self.until.is_some() => length(asked).saturating_sub(length(offsets)),
            (_, Bound::Offset(from)) if let Some(Bound::Offset(until)) = self.until => {
                length(&(from..offsets.start.min(until)))
            }
            (_, Bound::Offset(from)) => length(&(from..offsets.start)),
            _ => 0,
        };
        if self.unscanned.is_none() {
            self.origin = self.near_end(offsets);
        }
        if self.unscanned.is_none() || self.until.is_none() {
            self.unstable = scanned.unstable.clone();
        }
        // A second scan must not count the same records again.
        let add = if self.repeated > 0 { u64::max } else { u64::saturating_add };
        self.unreadable = add(self.unreadable, scanned.unreadable);
        self.undecoded = add(self.undecoded, scanned.undecoded);
        self.repeated = self.repeated.saturating_sub(length(offsets).saturating_sub(length(remaining)));
        self.reached_ms = scanned.reached_ms.or(self.reached_ms);
        self.last_matches = scanned.matches.len();
        self.matches = scanned.matches.into();
        self.set_unscanned(scanned.remaining);
    }

    fn set_unscanned(&mut self, offsets: Range<i64>) {
        (self.from, self.until) = (Bound::Offset(offsets.start), self.until.and(Some(Bound::Offset(offsets.end))));
        self.unscanned = Some(offsets);
    }

    pub(super) fn pop(&mut self) -> Option<Found> {
        let found = self.matches.pop_front();
        if self.matches.len() <= self.matches.capacity() / 2 {
            self.matches.shrink_to_fit();
        }
        found
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.matches.iter().map(Found::memory_bytes).sum()
    }

    /// Drops the matches that wait. A later step finds them again.
    pub(super) fn rewind(&mut self) {
        let (Some(first), Some(remaining)) = (self.matches.front(), self.remaining()) else { return };
        self.reached_ms = Some(first.record.timestamp);
        self.repeated += length(&remaining).saturating_sub(self.unscanned.as_ref().map_or(0, length));
        (self.matches, self.last_matches) = (VecDeque::new(), 0);
        self.set_unscanned(remaining);
    }

    /// The offsets whose matches are not handed out.
    fn remaining(&self) -> Option<Range<i64>> {
        let unscanned = self.unscanned.clone()?;
        Some(match (self.matches.front(), self.direction) {
            (None, _) => unscanned,
            (Some(next), Direction::OldestFirst) => next.record.offset..unscanned.end,
            (Some(next), Direction::NewestFirst) => unscanned.start..next.record.offset.saturating_add(1),
        })
    }

    fn near_end(&self, offsets: &Range<i64>) -> i64 {
        if self.direction == Direction::OldestFirst { offsets.start } else { offsets.end }
    }

    /// The offset at which another search would continue, if it is known.
    pub(super) fn edge(&self) -> Option<i64> {
        let first_bound = if self.direction == Direction::OldestFirst { Some(self.from) } else { self.until };
        match (self.remaining(), first_bound) {
            (Some(remaining), _) => Some(self.near_end(&remaining)),
            (None, Some(Bound::Offset(offset))) => Some(offset),
            (None, _) => None,
        }
    }

    pub(super) fn undecoded(&self) -> u64 {
        self.undecoded
    }

    pub(super) fn coverage(&self) -> PartitionCoverage {
        let remaining = self.remaining().unwrap_or_default();
        let searched = match self.direction {
            Direction::OldestFirst => self.origin.min(remaining.start)..remaining.start,
            Direction::NewestFirst => remaining.end.min(self.origin)..self.origin,
        };
        let failure = match &self.trouble {
            Some(trouble) => trouble.cause.clone(),
            None => self.is_new().then(|| "the search has not reached it yet".to_owned()),
        };
        let Self { partition, deleted, unreadable, .. } = *self;
        PartitionCoverage { partition, searched, remaining, deleted, unreadable, hidden: 0, failure }
    }

    /// The number of offsets in the range of `query` that an open transaction hides.
    pub(super) fn hidden(&self, query: &Query) -> u64 {
        let Range { start, end } = self.unstable;
        let start = if let Bound::Offset(from) = query.from { from.max(start) } else { start };
        let end = match query.until {
            Some(Bound::Start) => start,
            Some(Bound::Offset(until)) => until.min(end),
            Some(Bound::BeforeEnd(offsets)) => end.saturating_sub(offsets),
            Some(Bound::End | Bound::Time(_)) | None => end,
        };
        let (edge, earlier) = self.hidden_above.unwrap_or((end, 0));
        length(&(start..end.min(edge))).saturating_add(earlier)
    }
}

fn length(offsets: &Range<i64>) -> u64 {
    u64::try_from(offsets.end.saturating_sub(offsets.start.max(0))).unwrap_or(0)
}
