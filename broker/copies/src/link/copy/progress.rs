//! The state of one partition's copy, for as long as this broker leads it in one epoch.

use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use weir_broker::partition::{Partition, PartitionError};
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, TopicId};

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

/// The copy of one partition.
#[derive(Debug)]
pub(in crate::link) struct Copy {
    pub(super) partition: Arc<Partition>,
    /// The epoch in which this broker leads it.
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) source_topic_id: TopicId,
    progress: Mutex<Progress>,
}

#[derive(Clone, Debug, Default)]
struct Progress {
    source_end: Option<Offset>,
    /// With the time since which the copy has not gone on.
    halt: Option<(Halt, Instant)>,
    is_verified: bool,
    has_begun: bool,
    /// The time from which the source may have records that the copy lacks; `None` while it is known to have none.
    behind_since_ms: Option<i64>,
    /// The offset from which an operator has let records be dropped.
    accepted_from: Option<Offset>,
    /// The source's leader epoch when it last had the copy's records.
    source_epoch: Option<LeaderEpoch>,
    /// Its leader epoch in the last comparison, whatever that found.
    seen_epoch: Option<LeaderEpoch>,
    /// The source's log start if it is below the copy's, with the time since which it is.
    earlier_start: Option<(Offset, Instant)>,
    /// Whether records were dropped in this leader epoch, whose offsets other records will get.
    is_cut: bool,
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

impl Copy {
    pub(super) fn new(partition: Arc<Partition>, leader_epoch: LeaderEpoch, source_topic_id: TopicId) -> Self {
        Self { partition, leader_epoch, source_topic_id, progress: Mutex::default() }
    }

    /// Takes over from the copy of the `earlier` epoch, if a truncation has ended that. A resync may need further steps.
    pub(super) fn succeed(&self, earlier: &Self) {
        let progress = earlier.progress.lock();
        if progress.is_cut {
            *self.progress.lock() = Progress { is_cut: false, ..progress.clone() };
        }
    }

    /// Notes that diverged records were dropped. Nothing is appended before the next leader epoch, at which consumers check
    /// their positions (KIP-320).
    pub(super) fn note_cut(&self) {
        let mut progress = self.progress.lock();
        progress.is_cut = true;
        progress.is_verified = false;
    }

    pub(super) fn is_cut(&self) -> bool {
        self.progress.lock().is_cut
    }

    /// Notes whether a reader needs records that the source has deleted. Returns the time for which that has been so.
    pub(super) fn note_held(&self, is_held: bool) -> Duration {
        let mut progress = self.progress.lock();
        progress.held_since = is_held.then(|| progress.held_since.unwrap_or_else(Instant::now));
        progress.held_since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    pub(super) fn is_of(&self, partition: &Arc<Partition>, leader_epoch: LeaderEpoch) -> bool {
        Arc::ptr_eq(&self.partition, partition) && self.leader_epoch == leader_epoch
    }

    pub(in crate::link) fn standing(&self) -> Standing {
        let progress = self.progress.lock();
        let halt = progress.halt.as_ref().filter(|(halt, since)| halt.is_stop() || since.elapsed() >= USUAL_WAIT);
        Standing {
            source_end: progress.source_end,
            halt: halt.map(|(halt, _)| halt.clone()),
            is_verified: progress.is_verified,
            earlier_start: progress
                .earlier_start
                .filter(|(_, since)| since.elapsed() >= USUAL_WAIT)
                .map(|(start, _)| start),
        }
    }

    /// Lets the fetcher drop or skip the records that its stop names, and no others. Returns whether that ends the stop.
    pub(in crate::link) fn accept_loss(&self) -> bool {
        let mut progress = self.progress.lock();
        if let Some((halt, _)) = progress.halt.take_if(|(halt, _)| halt.drops_from().is_some()) {
            progress.accepted_from = halt.drops_from();
        }
        progress.accepted_from.is_some()
    }

    /// Whether an operator has accepted the loss that ends `halt`.
    pub(super) fn accepts(&self, halt: &Halt) -> bool {
        self.progress.lock().accepts(halt)
    }

    /// The source's leader epoch when this leader last found the copy's records there.
    pub(super) fn known_source_epoch(&self) -> Option<LeaderEpoch> {
        self.progress.lock().source_epoch
    }

    /// The source's leader epoch when this leader last looked for a step back in time there.
    pub(super) fn seen_source_epoch(&self) -> Option<LeaderEpoch> {
        self.progress.lock().seen_epoch
    }

    pub(super) fn note_seen(&self, source_epoch: LeaderEpoch) {
        self.progress.lock().seen_epoch = Some(source_epoch);
    }

    pub(super) fn is_verified(&self) -> bool {
        self.progress.lock().is_verified
    }

    /// Whether it has reached the source's first record, or the place of it, under this leader or an earlier one.
    pub(super) fn has_begun(&self) -> bool {
        self.progress.lock().has_begun
    }

    pub(super) fn note_begun(&self) {
        self.progress.lock().has_begun = true;
    }

    pub(super) fn halt(&self, halt: Halt) {
        let mut progress = self.progress.lock();
        progress.fall_behind();
        progress.is_verified = false;
        if progress.accepts(&halt) {
            // It was found before the operator's word.
            return;
        }
        if halt.is_stop() {
            progress.accepted_from = None;
        }
        let earlier = progress.halt.take();
        let since = earlier.as_ref().map_or_else(Instant::now, |(_, since)| *since);
        let halt = match earlier {
            // A source that is away does not explain a stop away.
            Some((stop, _)) if stop.is_stop() && !halt.is_stop() => stop,
            Some((earlier, _)) if std::mem::discriminant(&earlier) == std::mem::discriminant(&halt) => halt,
            _ if halt.is_stop() => {
                tracing::warn!(partition = %self.partition.topic_partition(), reason = ?halt, "the copy of a partition has stopped: see `weir link describe`");
                halt
            }
            _ => halt,
        };
        progress.halt = Some((halt, since));
    }

    pub(super) fn note_pause(&self) {
        let mut progress = self.progress.lock();
        progress.fall_behind();
        // The source may go back in time meanwhile.
        progress.is_verified = false;
        progress.halt.take_if(|(halt, _)| !halt.is_stop());
    }

    /// Notes that fetches begin from a source that ends at `source_end`. A copy that is about to start over does not
    /// continue the source's log yet.
    pub(super) fn note_compared(&self, source_end: Offset, source_epoch: LeaderEpoch, continues: bool) {
        let mut progress = self.progress.lock();
        if progress.source_end.replace(source_end).is_none() {
            progress.behind_since_ms = self.partition.last_write_ms().or(Some(now_ms() + FIRST_COPY_GRACE_MS));
        }
        progress.is_verified = continues;
        if continues {
            progress.source_epoch = Some(source_epoch);
        }
    }

    /// Notes that the copy begins anew, and so meets the gaps of old compactions as a first copy does.
    pub(super) fn note_started_over(&self, source_epoch: LeaderEpoch, start: Offset) {
        let mut progress = self.progress.lock();
        // It has no record left to lose.
        progress.accepted_from = progress.accepted_from.map(|accepted| accepted.min(start));
        progress.source_epoch = Some(source_epoch);
        progress.behind_since_ms = Some(now_ms() + FIRST_COPY_GRACE_MS);
    }

    /// Notes an answer of the source that was applied, after which the copy ends at `end`.
    pub(super) fn note_copied(&self, end: Offset, source_end: Offset) {
        let mut progress = self.progress.lock();
        (progress.source_end, progress.halt) = (Some(source_end), None);
        progress.is_verified = true;
        progress.accepted_from = None;
        if end >= source_end {
            (progress.behind_since_ms, progress.has_begun) = (None, true);
        } else {
            progress.fall_behind();
        }
    }

    /// Notes the source's log start if it is below the copy's.
    pub(super) fn note_earlier_start(&self, start: Option<Offset>) {
        let mut progress = self.progress.lock();
        let since = progress.earlier_start.map(|(_, since)| since);
        progress.earlier_start = start.map(|start| (start, since.unwrap_or_else(Instant::now)));
    }

    /// Whether a gap in the source's records can have held no tombstone or marker, which are kept for `kept_ms`. An
    /// operator's word allows all gaps until the copy has caught up.
    pub(super) fn allows_gap(&self, kept_ms: i64) -> bool {
        let mut progress = self.progress.lock();
        if progress.accepted_from.is_some() {
            progress.behind_since_ms = Some(i64::MAX);
        }
        progress.behind_since_ms.is_none_or(|since_ms| now_ms().saturating_sub(since_ms) <= kept_ms)
    }
}

impl Progress {
    fn accepts(&self, halt: &Halt) -> bool {
        self.accepted_from.zip(halt.drops_from()).is_some_and(|(accepted, from)| accepted <= from)
    }

    fn fall_behind(&mut self) {
        self.behind_since_ms.get_or_insert_with(now_ms);
    }
}
