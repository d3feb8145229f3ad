//! What the cleaner remembers of a log while the process runs.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use weir_protocol::ids::Offset;

use super::choice::{Choice, Demands, LEAST_DIRTY_BYTES_IF_FULL};
use super::status::LastPass;
use crate::config::LogConfig;
use crate::log::{CleanedMark, Log};

/// Delay after the first of several setbacks. It doubles with each.
const FIRST_DELAY_MS: i64 = 60_000;
/// The longest delay after a setback.
const LONGEST_DELAY_MS: i64 = 3_600_000;
/// Time after which segments that could not be read are tried again.
const UNREADABLE_RETRY_MS: i64 = 86_400_000;

/// One log's past and requests.
#[derive(Debug, Default)]
pub(super) struct Memory {
    log: Weak<Log>,
    /// Whether a thread cleans the log at the moment.
    pub(super) is_running: bool,
    /// A pass was requested. The look with this number, or a later one, prepares it: an earlier look has not seen all
    /// that the request is about.
    pub(super) requested: Option<u64>,
    /// Whether the pass that runs answers a request.
    pub(super) answers_request: bool,
    /// Size of the clean segments at the last look.
    pub(super) clean_bytes: u64,
    /// Decision of the last look.
    pub(super) choice: Option<Choice>,
    /// The basis and the time of that decision, if it does not lead to a pass.
    basis: Option<(Basis, i64)>,
    pub(super) last: Option<LastPass>,
    /// The segments that could not be read, with the time at which they are tried again.
    pub(super) unreadable: BTreeMap<Offset, String>,
    pub(super) retry_ms: Option<i64>,
    /// The last pass has failed.
    pub(super) failure: Option<Setback>,
    /// Tombstones or markers could go, but other replicas were not cleaned so far.
    pub(super) lagging_replicas: Option<Setback>,
    /// Size of the log when the last pass found no room for anything. What is written after that may need none.
    pub(super) stuck_at_bytes: Option<u64>,
    /// Tombstones or a marker could go, but their batch was the log's last. It ends at this offset.
    pub(super) kept_end: Option<Offset>,
}

/// The facts that a decision about a log depends on, besides the time and earlier passes.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Basis {
    pub(super) config: Arc<LogConfig>,
    pub(super) mark: CleanedMark,
    is_disk_full: bool,
    log_end: Offset,
    last_stable: Offset,
    size_bytes: u64,
}

impl Basis {
    /// Reads no file.
    pub(super) fn of(log: &Log) -> Self {
        Self {
            config: log.config(),
            mark: log.cleaned_mark(),
            is_disk_full: log.context().is_full(),
            log_end: log.log_end_offset(),
            last_stable: log.last_stable_offset(),
            size_bytes: log.size_bytes(),
        }
    }
}

/// Something that a pass could not do. It is tried again at `until_ms`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Setback {
    pub(super) until_ms: i64,
    /// The reason, if an operator has to do something.
    pub(super) reason: Option<String>,
    /// The offset that the other replicas were cleaned to, if the setback is about them.
    pub(super) cleaned_to: Offset,
    repetitions: u32,
}

impl Setback {
    /// A setback that follows `earlier` ones of its kind.
    pub(super) fn after(earlier: Option<&Self>, reason: Option<String>, cleaned_to: Offset, now_ms: i64) -> Self {
        let repetitions = earlier.map_or(0, |earlier| earlier.repetitions.saturating_add(1));
        let delay_ms = FIRST_DELAY_MS.saturating_mul(1 << repetitions.min(16)).min(LONGEST_DELAY_MS);
        Self { until_ms: now_ms.saturating_add(delay_ms), reason, cleaned_to, repetitions }
    }
}

impl Memory {
    pub(super) fn new(log: &Arc<Log>) -> Self {
        Self { log: Arc::downgrade(log), ..Self::default() }
    }

    /// Whether this is about the log itself, and not about an earlier partition of its name.
    pub(super) fn is_of(&self, log: &Arc<Log>) -> bool {
        std::ptr::eq(self.log.as_ptr(), Arc::as_ptr(log))
    }

    /// Leaves the request that the pass was to answer to another one.
    pub(super) fn request_again(&mut self) {
        if self.answers_request {
            self.requested.get_or_insert(0);
        }
    }

    /// The log, unless it was deleted or has moved.
    pub(super) fn log(&self) -> Option<Arc<Log>> {
        self.log.upgrade()
    }

    /// Whether the log still exists.
    pub(super) fn has_log(&self) -> bool {
        self.log.strong_count() > 0
    }

    /// Whether a part of the log cannot be cleaned until an operator does something.
    pub(super) fn is_uncleanable(&self, now_ms: i64) -> bool {
        !self.unreadable.is_empty() || lasting(&self.failure, now_ms).is_some_and(|failure| failure.reason.is_some())
    }

    /// The last decision, if it still holds: so a log at rest costs next to nothing, however many there are.
    pub(super) fn standing_choice(&self, basis: &Basis, now_ms: i64) -> Option<Choice> {
        let choice = self.choice.as_ref()?;
        let (known, since_ms) = self.basis.as_ref()?;
        let is_in_time = *since_ms <= now_ms && choice.wake_ms.is_none_or(|wake_ms| now_ms < wake_ms);
        (is_in_time && self.requested.is_none() && known == basis).then(|| choice.clone())
    }

    /// Notes a decision of `now_ms`.
    pub(super) fn decide(&mut self, choice: Choice, basis: Basis, now_ms: i64) {
        self.basis = choice.start.is_none().then_some((basis, now_ms));
        self.choice = Some(choice);
    }

    /// The demands on the next pass that come from earlier passes and from requests.
    pub(super) fn demands(&self, basis: &Basis, now_ms: i64) -> Demands {
        let (failure, lagging) = (lasting(&self.failure, now_ms), lasting(&self.lagging_replicas, now_ms));
        let has_grown = self.stuck_at_bytes.is_some_and(|bytes| basis.size_bytes >= bytes + LEAST_DIRTY_BYTES_IF_FULL);
        let failure = failure.filter(|_| !(basis.is_disk_full && has_grown));
        let has_successor = self.kept_end.is_some_and(|end| basis.last_stable > end);
        Demands {
            is_requested: self.requested.is_some(),
            due_ms: [basis.mark.horizon_ms, self.retry_ms, has_successor.then_some(now_ms)].into_iter().flatten().min(),
            postponed_ms: failure.map(|failure| failure.until_ms),
            is_disk_full: basis.is_disk_full,
            blocked_by: failure.into_iter().chain(lagging).find_map(|setback| setback.reason.clone()),
        }
    }

    /// Notes the segments that a pass could not read. Returns those that were not known.
    pub(super) fn note_unreadable(
        &mut self,
        unreadable: BTreeMap<Offset, String>,
        now_ms: i64,
    ) -> Vec<(Offset, String)> {
        let is_new = |(offset, _): &(&Offset, &String)| !self.unreadable.contains_key(*offset);
        let new: Vec<_> = unreadable.iter().filter(is_new).map(|(offset, reason)| (*offset, reason.clone())).collect();
        if unreadable.is_empty() {
            self.retry_ms = None;
        } else if !new.is_empty() || self.retry_ms.is_none_or(|retry_ms| retry_ms <= now_ms) {
            self.retry_ms = Some(now_ms.saturating_add(UNREADABLE_RETRY_MS));
        }
        self.unreadable = unreadable;
        new
    }
}

/// The setback, until it is time to try again. One that lies further ahead than any delay is from before the clock was
/// set back.
fn lasting(setback: &Option<Setback>, now_ms: i64) -> Option<&Setback> {
    setback.as_ref().filter(|setback| (1..=LONGEST_DELAY_MS).contains(&setback.until_ms.saturating_sub(now_ms)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setbacks_are_tried_again_less_and_less_often_and_never_given_up() {
        let (mut setback, mut delays) = (None, Vec::new());
        for _ in 0..40 {
            let next = Setback::after(setback.as_ref(), None, Offset(0), 0);
            delays.push(next.until_ms);
            setback = Some(next);
        }
        assert_eq!(delays[..7], [60_000, 120_000, 240_000, 480_000, 960_000, 1_920_000, LONGEST_DELAY_MS]);
        assert_eq!(delays[39], LONGEST_DELAY_MS);
    }

    #[test]
    fn a_segment_that_cannot_be_read_is_named_once_and_tried_again_once_a_day() {
        let found = |offsets: &[i64]| offsets.iter().map(|offset| (Offset(*offset), "bad".to_owned())).collect();
        let mut memory = Memory::default();
        for (now_ms, offsets, new, retry_ms) in [
            (0, &[5][..], 1, Some(UNREADABLE_RETRY_MS)),
            (1_000, &[5][..], 0, Some(UNREADABLE_RETRY_MS)),
            (UNREADABLE_RETRY_MS, &[5][..], 0, Some(2 * UNREADABLE_RETRY_MS)),
            (UNREADABLE_RETRY_MS, &[][..], 0, None),
        ] {
            assert_eq!(memory.note_unreadable(found(offsets), now_ms).len(), new);
            assert_eq!(memory.demands(&Basis::default(), now_ms).due_ms, retry_ms);
        }
    }

    #[test]
    fn a_log_that_found_no_room_is_tried_again_once_new_records_have_filled_the_disk() {
        let failure = Some(Setback::after(None, Some("no room".to_owned()), Offset(0), 0));
        let memory = Memory { failure, stuck_at_bytes: Some(1 << 20), ..Memory::default() };
        let is_postponed = |(size_bytes, is_disk_full)| {
            memory.demands(&Basis { size_bytes, is_disk_full, ..Basis::default() }, 0).postponed_ms.is_some()
        };
        assert_eq!([(1 << 20, true), (2 << 20, false), (2 << 20, true)].map(is_postponed), [true, true, false]);
    }

    #[test]
    fn a_setback_does_not_outlast_a_clock_that_is_set_back() {
        const YEAR_MS: i64 = 365 * 86_400_000;
        let setback = Setback::after(None, None, Offset(0), YEAR_MS);
        let memory = Memory { failure: Some(setback), ..Memory::default() };
        let postponed = |now_ms| memory.demands(&Basis::default(), now_ms).postponed_ms.is_some();
        let end_ms = YEAR_MS + FIRST_DELAY_MS;
        assert_eq!([YEAR_MS, end_ms - 1, end_ms, 0].map(postponed), [true, true, false, false]);
    }
}
