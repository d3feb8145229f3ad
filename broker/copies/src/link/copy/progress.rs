//! The state of one partition's copy, for as long as this broker leads it in one epoch. Pure.

use std::mem::discriminant;
use std::ops::Range;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use weir_broker::partition::PartitionError;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::resume::Situation;

/// A wait that is shorter than this is not reported: every election causes one.
const USUAL_WAIT: Duration = Duration::from_secs(3);
/// A first copy meets the gaps of old compactions. It gets this time beyond `delete.retention.ms`, which may be 0.
const FIRST_COPY_GRACE_MS: i64 = 60_000;

/// The reason why a partition is not copied. Its fetcher looks again now and then, whatever the reason is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::link) enum Halt {
    /// The source gives no records for now.
    Source(String),
    /// This cluster takes none for now.
    Here(String),
    /// The login may not read the topic.
    Denied,
    /// The source has no topic of this name.
    Deleted,
    /// The source has another topic of this name.
    Recreated,
    /// The source lacks the records from `at` to `end` of the copy, or has others there.
    Diverged {
        at: Offset,
        end: Offset,
        /// Whether the copy cannot go back. The cause is the bucket, unless it is the next.
        #[serde(rename = "is_in_bucket")]
        is_final: bool,
        /// Whether the source uses a leader epoch again, so that followers here would keep the records.
        stays_on_followers: bool,
        /// Whether the source has lost all of them in a restore.
        is_restored: bool,
        /// Whether compaction here may have removed earlier records because of them. The copy must then start over.
        is_compacted: bool,
        starts: Starts,
    },
    /// The source has deleted the records from the copy's `end` to its own `start`.
    Overtaken { end: Offset, start: Offset, copy_start: Offset },
    /// The source has records before the start of the copy, which ends at `end`. A restore of this cluster has lost them.
    Incomplete { starts: Starts, end: Offset, is_in_bucket: bool },
    /// The source has compacted records from `offset` on, while the copy was behind for longer than tombstones are kept.
    Compacted { offset: Offset },
    /// No log of Weir can hold the batch at `offset`.
    Unreadable { offset: Offset, reason: String },
}

/// The log starts on both sides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::link) struct Starts {
    pub(in crate::link) copy: Offset,
    pub(in crate::link) source: Offset,
}

impl Halt {
    /// Whether it lasts until an operator acts.
    pub(in crate::link) fn is_stop(&self) -> bool {
        !matches!(self, Self::Source(_) | Self::Here(_))
    }

    /// Whether only a truncation would end it, which the bucket or the followers rule out.
    pub(in crate::link) fn is_final(&self) -> bool {
        matches!(self, Self::Diverged { is_final: true, .. } | Self::Incomplete { is_in_bucket: true, .. })
    }

    /// The offset from which a resync drops the copy's records up to its end; `None` if no resync ends this halt.
    fn drops_from(&self) -> Option<Offset> {
        match *self {
            Self::Diverged { is_compacted: true, is_final: false, starts, .. } => Some(starts.copy),
            Self::Diverged { at, is_final: false, .. } => Some(at),
            Self::Overtaken { copy_start, .. } => Some(copy_start),
            Self::Incomplete { starts, is_in_bucket: false, .. } => Some(starts.copy),
            Self::Compacted { .. } => Some(Offset(i64::MAX)),
            _ => None,
        }
    }

    /// The offsets of all records that a resync drops here. They include those that the source has trimmed meanwhile.
    pub(in crate::link) fn dropped(&self) -> Vec<Range<Offset>> {
        let Some(from) = self.drops_from() else { return Vec::new() };
        let (trimmed, end) = match *self {
            Self::Diverged { starts, end, .. } => (Some(starts.copy..starts.source.min(from)), end),
            Self::Overtaken { end, .. } | Self::Incomplete { end, .. } => (None, end),
            _ => return Vec::new(),
        };
        trimmed.into_iter().chain(std::iter::once(from..end)).filter(|range| !range.is_empty()).collect()
    }

    /// Whether the source's offsets may name other records than those here.
    pub(in crate::link) fn has_other_records(&self) -> bool {
        matches!(self, Self::Recreated | Self::Diverged { .. })
    }

    pub(super) fn of_code(code: ErrorCode) -> Self {
        match code {
            ErrorCode::TopicAuthorizationFailed => Self::Denied,
            code => Self::Source(format!("it answers {code}")),
        }
    }
}

impl From<PartitionError> for Halt {
    fn from(error: PartitionError) -> Self {
        Self::Here(error.message.unwrap_or_else(|| error.code.to_string()))
    }
}

/// A leader's knowledge of its copy.
#[derive(Clone, Debug, Default)]
pub(in crate::link) struct Progress {
    source_end: Option<Offset>,
    /// With the time since which the copy has not gone on.
    halt: Option<(Halt, Instant)>,
    pub(super) is_verified: bool,
    /// Whether it has reached the source's first record, or the place of it, under this leader or an earlier one.
    pub(super) has_begun: bool,
    /// The time from which the source may have records that the copy lacks; `None` while it is known to have none.
    behind_since_ms: Option<i64>,
    /// The offset from which an operator has let records be dropped.
    accepted_from: Option<Offset>,
    /// The source's leader epoch when it last had the copy's records.
    pub(super) source_epoch: Option<LeaderEpoch>,
    /// Its leader epoch in the last comparison, whatever that found.
    pub(super) seen_epoch: Option<LeaderEpoch>,
    /// The source's log start if it is below the copy's, with the time since which it is.
    earlier_start: Option<(Offset, Instant)>,
    /// Whether records were dropped in this leader epoch, whose offsets other records will get.
    pub(super) is_cut: bool,
    /// The time since which the source has deleted records that a reader here still needs.
    held_since: Option<Instant>,
}

/// The part of a copy's state that its leader reports.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(in crate::link) struct Standing {
    /// The source's high watermark in its last answer.
    pub(in crate::link) source_end: Option<Offset>,
    pub(in crate::link) halt: Option<Halt>,
    /// Whether the log is known to be a part of the source's.
    pub(in crate::link) is_verified: bool,
    /// The source's log start, if it has been below the copy's for a while, as after `weir topic restore` there.
    pub(in crate::link) earlier_start: Option<Offset>,
}

impl Progress {
    /// The state with which this broker's next leader epoch begins. It is kept only if a truncation has ended this epoch,
    /// because a resync may need further steps.
    pub(super) fn successor(&self) -> Self {
        if self.is_cut { Self { is_cut: false, ..self.clone() } } else { Self::default() }
    }

    /// Notes that diverged records were dropped. Nothing is appended before the next leader epoch, at which consumers check
    /// their positions (KIP-320).
    pub(super) fn note_cut(&mut self) {
        self.is_cut = true;
        self.is_verified = false;
    }

    /// Notes whether a reader needs records that the source has deleted. Returns the time for which that has been so.
    pub(super) fn note_held(&mut self, is_held: bool, now: Instant) -> Duration {
        self.held_since = is_held.then_some(self.held_since.unwrap_or(now));
        self.held_since.map_or(Duration::ZERO, |since| now - since)
    }

    pub(in crate::link) fn standing(&self, now: Instant) -> Standing {
        let halt = self.halt.as_ref().filter(|(halt, since)| halt.is_stop() || now - *since >= USUAL_WAIT);
        Standing {
            source_end: self.source_end,
            halt: halt.map(|(halt, _)| halt.clone()),
            is_verified: self.is_verified,
            earlier_start: self.earlier_start.filter(|(_, since)| now - *since >= USUAL_WAIT).map(|(start, _)| start),
        }
    }

    /// Lets the fetcher drop or skip the records that its stop names, and no others. Returns whether that ends the stop.
    pub(in crate::link) fn accept_loss(&mut self) -> bool {
        if let Some((halt, _)) = self.halt.take_if(|(halt, _)| halt.drops_from().is_some()) {
            self.accepted_from = halt.drops_from();
        }
        self.accepted_from.is_some()
    }

    /// Whether an operator has accepted the loss that ends `halt`. Each loss reaches to the copy's end, which does not grow
    /// while the consent lasts. So a loss that begins no earlier than the accepted one is a part of it.
    pub(super) fn accepts(&self, halt: &Halt) -> bool {
        self.accepted_from.zip(halt.drops_from()).is_some_and(|(accepted, from)| accepted <= from)
    }

    /// Returns whether `halt` is a new stop.
    pub(super) fn halt(&mut self, halt: &Halt, now: Instant, now_ms: i64) -> bool {
        self.doubt(now_ms);
        if self.accepts(halt) {
            // It was found before the operator's word.
            return false;
        }
        if halt.is_stop() {
            self.accepted_from = None;
        }
        let Some((earlier, _)) = &mut self.halt else {
            self.halt = Some((halt.clone(), now));
            return halt.is_stop();
        };
        let is_new = halt.is_stop() && discriminant(earlier) != discriminant(halt);
        // A source that is unreachable does not end a stop.
        if halt.is_stop() || !earlier.is_stop() {
            *earlier = halt.clone();
        }
        is_new
    }

    pub(super) fn note_pause(&mut self, now_ms: i64) {
        self.doubt(now_ms);
        self.halt.take_if(|(halt, _)| !halt.is_stop());
    }

    /// Notes that fetches end. The source may grow or go back in time from now on.
    fn doubt(&mut self, now_ms: i64) {
        self.behind_since_ms.get_or_insert(now_ms);
        self.is_verified = false;
    }

    /// Notes that fetches begin. A copy that is about to start over does not continue the source's log yet.
    pub(super) fn note_compared(&mut self, situation: &Situation, continues: bool, now_ms: i64) {
        if self.source_end.replace(situation.source.end).is_none() {
            self.behind_since_ms = situation.last_write_ms.or(Some(now_ms + FIRST_COPY_GRACE_MS));
        }
        self.is_verified = continues;
        if continues {
            self.source_epoch = Some(situation.source_epoch);
        }
    }

    /// Notes that the copy begins anew, and so meets the gaps of old compactions as a first copy does.
    pub(super) fn note_started_over(&mut self, source_epoch: LeaderEpoch, start: Offset, now_ms: i64) {
        // It has no record left to lose.
        self.accepted_from = self.accepted_from.map(|accepted| accepted.min(start));
        self.source_epoch = Some(source_epoch);
        self.behind_since_ms = Some(now_ms + FIRST_COPY_GRACE_MS);
    }

    /// Notes an answer of the source that was applied, after which the copy ends at `end`.
    pub(super) fn note_copied(&mut self, end: Offset, source_end: Offset, now_ms: i64) {
        self.source_end = Some(source_end);
        self.halt = None;
        self.is_verified = true;
        self.accepted_from = None;
        if end >= source_end {
            self.behind_since_ms = None;
            self.has_begun = true;
        } else {
            self.behind_since_ms.get_or_insert(now_ms);
        }
    }

    /// Notes the source's log start if it is below the copy's.
    pub(super) fn note_earlier_start(&mut self, start: Option<Offset>, now: Instant) {
        let since = self.earlier_start.map_or(now, |(_, since)| since);
        self.earlier_start = start.map(|start| (start, since));
    }

    /// Whether a gap in the source's records can have held no tombstone or marker, which are kept for `kept_ms`. An
    /// operator's word allows all gaps until the copy has caught up.
    pub(super) fn allows_gap(&mut self, kept_ms: i64, now_ms: i64) -> bool {
        if self.accepted_from.is_some() {
            self.behind_since_ms = Some(i64::MAX);
        }
        self.behind_since_ms.is_none_or(|since_ms| now_ms.saturating_sub(since_ms) <= kept_ms)
    }
}
