//! Decides which logs are cleaned, and when.
//!
//! A pure function of a log's figures, its configuration, the outcome of earlier passes, and the time. Its answer is
//! what the threads do, and also what the status says. The rules are Kafka's
//! (`LogCleanerManager.grabFilthiestCompactedLog`), with one more: Kafka never cleans the active segment and leaves it
//! open until it is full or old, so that an overwritten topic takes a segment more than its live data. Here the active
//! segment counts, and is closed as soon as the log is dirty enough with it.

use weir_protocol::ids::Offset;

use super::status::NextPass;
use crate::config::LogConfig;
use crate::log::{Dirt, DirtySegment};

/// Dirty bytes from which the active segment is closed for a pass. Many small segments would cost more than they save.
const LEAST_DIRTY_BYTES: u64 = 1 << 20;

/// [`LEAST_DIRTY_BYTES`] for internal topics, which are small and are read whole when a coordinator loads.
const LEAST_DIRTY_INTERNAL_BYTES: u64 = 128 << 10;

/// [`LEAST_DIRTY_BYTES`] on a full disk, where the garbage may be spread over many small logs. It still exceeds the
/// space that the files of a new segment take.
pub(super) const LEAST_DIRTY_BYTES_IF_FULL: u64 = 32 << 10;

/// Time after which a held log is looked at again: no event tells that its reader has gone on.
const HOLD_CHECK_MS: i64 = 1000;

/// The demands of requests and earlier passes, which count beside the log's dirty bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Demands {
    /// A pass was requested, however little is dirty.
    pub(super) is_requested: bool,
    /// Time at which a pass has something to do in the part that was cleaned.
    pub(super) due_ms: Option<i64>,
    /// Until this time there is no pass, unless it is requested.
    pub(super) postponed_ms: Option<i64>,
    /// The disk refuses records until there is room, so the log may never become dirty enough.
    pub(super) is_disk_full: bool,
    /// The reason why an operator has to do something.
    pub(super) blocked_by: Option<String>,
}

/// The decision about one log.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Choice {
    pub(super) next: NextPass,
    /// The pass that can begin now.
    pub(super) start: Option<Start>,
    /// The time at which the decision may change although nothing is written.
    pub(super) wake_ms: Option<i64>,
    /// Share of the log's bytes that is dirty; 0 for a few bytes that no pass is worth.
    pub(super) dirty_ratio: f64,
}

/// A pass that can begin now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Start {
    /// Whether it goes before others with a higher dirty ratio.
    pub(super) is_urgent: bool,
    /// Whether the active segment is closed first.
    pub(super) rolls: bool,
    /// Segments from this offset on stay as they are.
    pub(super) up_to: Offset,
}

/// Decides about one log at the time `now_ms`.
pub(super) fn choose(dirt: &Dirt, config: &LogConfig, demands: &Demands, now_ms: i64) -> Choice {
    let ratio = config.min_cleanable_dirty_ratio;
    // A ratio of 1 means that the log is not to be cleaned.
    let least_ratio = if demands.is_disk_full && ratio < 1.0 { 0.0 } else { ratio };
    let log = Figures { dirt, config, least_ratio, is_disk_full: demands.is_disk_full, now_ms };
    let cleanable = &dirt.segments[..log.cleanable_count()];
    let obstacle = dirt.segments.get(cleanable.len());
    let (cleanable_bytes, dirty_bytes) = (bytes(cleanable), bytes(&dirt.segments));
    let overdue_ms = log.overdue_ms();
    let is_urgent = demands.is_requested || overdue_ms.is_some_and(|at| at <= now_ms);
    let is_worth_a_segment = dirty_bytes >= log.least_dirty_bytes() && log.is_dirty_with(dirty_bytes);
    let is_wanted = is_urgent || is_worth_a_segment || log.is_dirty_with(cleanable_bytes);
    let is_due = demands.is_requested || demands.due_ms.is_some_and(|at| at <= now_ms);
    let rolls = ((is_urgent || is_worth_a_segment) && obstacle.is_some_and(|segment| log.can_roll(segment)))
        || (is_due && dirt.is_active_cleaned);
    let is_postponed = !demands.is_requested && demands.postponed_ms.is_some_and(|until| now_ms < until);

    let up_to = obstacle.map_or(Offset(i64::MAX), |segment| segment.base_offset);
    let can_start = !is_postponed && ((is_wanted && (cleanable_bytes > 0 || rolls)) || is_due);
    let settled_ms = obstacle.filter(|_| is_wanted).and_then(|segment| log.settled_ms(segment));
    // The end of a hold can make enough bytes cleanable.
    let held_ms = obstacle.filter(|_| !dirt.held_until_ms.is_empty()).and_then(|segment| log.settled_ms(segment));
    let later = [overdue_ms, settled_ms, held_ms, demands.due_ms, demands.postponed_ms].into_iter().flatten();
    let wake_ms = later.filter(|at| *at > now_ms).min();
    let waits_for_commit = is_wanted && !is_postponed && settled_ms.is_none();
    let next = match (&demands.blocked_by, wake_ms) {
        _ if can_start || waits_for_commit => NextPass::Now,
        (Some(reason), _) => NextPass::Blocked(reason.clone()),
        (None, Some(at)) => NextPass::At(at),
        (None, None) => log.missing_bytes(dirty_bytes).map_or(NextPass::Never, NextPass::AfterBytes),
    };
    let start = can_start.then_some(Start { is_urgent, rolls, up_to });
    let is_little = dirty_bytes < log.least_dirty_bytes() && cleanable_bytes == 0;
    let dirty_ratio = if is_little { 0.0 } else { share(dirty_bytes, dirt.clean_bytes) };
    Choice { next, start, wake_ms, dirty_ratio }
}

struct Figures<'a> {
    dirt: &'a Dirt,
    config: &'a LogConfig,
    /// The share of dirty bytes that the log must exceed.
    least_ratio: f64,
    is_disk_full: bool,
    now_ms: i64,
}

impl Figures<'_> {
    /// Number of the oldest dirty segments that can be cleaned: sealed, committed, and older than
    /// `min.compaction.lag.ms`.
    fn cleanable_count(&self) -> usize {
        let is_cleanable = |segment: &&DirtySegment| {
            !segment.is_active
                && segment.end_offset <= self.dirt.last_stable_offset
                && self.settled_ms(segment).is_none()
        };
        self.dirt.segments.iter().take_while(is_cleanable).count()
    }

    /// Whether a part of the active segment could be cleaned once the segment is closed.
    fn can_roll(&self, segment: &DirtySegment) -> bool {
        segment.is_active && segment.base_offset < self.dirt.last_stable_offset && self.settled_ms(segment).is_none()
    }

    /// The time until which a hold or `min.compaction.lag.ms` keeps the segment from being cleaned, or from being closed
    /// if it is the active one; `None` if that is over.
    fn settled_ms(&self, segment: &DirtySegment) -> Option<i64> {
        if self.dirt.held_until_ms.get(&segment.base_offset).is_some_and(|until_ms| self.now_ms < *until_ms) {
            return Some(self.now_ms.saturating_add(HOLD_CHECK_MS));
        }
        // A sealed segment waits until its newest record is old enough. The active one counts from its first record,
        // because steady appends would otherwise keep it open for ever.
        let written_ms = if segment.is_active { segment.first_ms } else { segment.largest_ms };
        let settled_ms = written_ms.saturating_add(self.config.min_compaction_lag_ms);
        (self.config.min_compaction_lag_ms > 0 && settled_ms > self.now_ms).then_some(settled_ms)
    }

    /// The time from which `max.compaction.lag.ms` demands a pass.
    fn overdue_ms(&self) -> Option<i64> {
        let max_lag_ms = Some(self.config.max_compaction_lag_ms).filter(|lag_ms| *lag_ms < i64::MAX)?;
        let oldest_ms = self.dirt.segments.iter().map(|segment| segment.first_ms).find(|first_ms| *first_ms > 0)?;
        Some(oldest_ms.saturating_add(max_lag_ms))
    }

    fn least_dirty_bytes(&self) -> u64 {
        if self.is_disk_full {
            LEAST_DIRTY_BYTES_IF_FULL
        } else if self.config.internal {
            LEAST_DIRTY_INTERNAL_BYTES
        } else {
            LEAST_DIRTY_BYTES
        }
    }

    /// Whether the log is dirty enough for a pass if so many bytes are dirty.
    fn is_dirty_with(&self, dirty_bytes: u64) -> bool {
        share(dirty_bytes, self.dirt.clean_bytes) > self.least_ratio
    }

    /// Number of bytes that are to be written before the log is dirty enough; `None` if no number suffices.
    fn missing_bytes(&self, dirty_bytes: u64) -> Option<u64> {
        let ratio = self.least_ratio;
        let enough = self.dirt.clean_bytes as f64 * ratio / (1.0 - ratio);
        (ratio < 1.0)
            .then(|| (enough as u64).saturating_add(1).max(self.least_dirty_bytes()).saturating_sub(dirty_bytes).max(1))
    }
}

fn bytes(segments: &[DirtySegment]) -> u64 {
    segments.iter().map(|segment| u64::from(segment.size_bytes)).sum()
}

/// The share of the dirty bytes in all.
fn share(dirty_bytes: u64, clean_bytes: u64) -> f64 {
    if dirty_bytes == 0 { 0.0 } else { dirty_bytes as f64 / (dirty_bytes as f64 + clean_bytes as f64) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1_700_000_000_000;
    const HOUR_MS: i64 = 3_600_000;
    const MIB: u32 = 1 << 20;

    /// A log with so many clean bytes and dirty segments of these sizes, of which the last is the active one. Each
    /// holds a hundred offsets and the records of one hour; the last hour has just ended. All is committed.
    fn log(clean_bytes: u32, sizes: &[u32]) -> Dirt {
        let count = sizes.len() as i64;
        let segment = |(at, size_bytes): (i64, &u32)| DirtySegment {
            base_offset: Offset(at * 100),
            end_offset: Offset(at * 100 + 100),
            size_bytes: *size_bytes,
            first_ms: NOW - (count - at) * HOUR_MS,
            largest_ms: NOW - (count - at - 1) * HOUR_MS,
            is_active: at == count - 1,
        };
        let segments = (0..).zip(sizes).map(segment).filter(|segment| segment.size_bytes > 0).collect();
        let last_stable_offset = Offset(count * 100);
        Dirt { clean_bytes: u64::from(clean_bytes), segments, last_stable_offset, ..Dirt::default() }
    }

    fn choose_by_default(dirt: &Dirt) -> Choice {
        choose(dirt, &LogConfig::default(), &Demands::default(), NOW)
    }

    fn start(rolls: bool, up_to: i64) -> Option<Start> {
        Some(Start { is_urgent: false, rolls, up_to: Offset(up_to) })
    }

    #[test]
    fn a_log_is_cleaned_once_more_than_its_share_of_sealed_bytes_is_dirty() {
        assert_eq!(choose_by_default(&log(100, &[100, 0])).start, None, "exactly half");
        let choice = choose_by_default(&log(100, &[101, 0]));
        assert_eq!((choice.start, choice.next), (start(false, i64::MAX), NextPass::Now));
        assert_eq!(choose_by_default(&log(100, &[101, 50])).start, start(false, 100), "the active segment stays");
    }

    #[test]
    fn the_active_segment_is_closed_once_the_log_is_dirty_enough_with_it() {
        for (internal, least) in [(false, MIB), (true, MIB / 8)] {
            let config = LogConfig { internal, ..LogConfig::default() };
            let choose = |dirt: &Dirt| choose(dirt, &config, &Demands::default(), NOW);
            let few = choose(&log(0, &[least - 10]));
            assert_eq!((few.start, few.next), (None, NextPass::AfterBytes(10)));
            assert_eq!(choose(&log(0, &[least])).start, start(true, 0));
            let much_is_clean = choose(&log(4 * least, &[4 * least]));
            assert_eq!((much_is_clean.start, much_is_clean.next), (None, NextPass::AfterBytes(1)));
            assert_eq!(choose(&log(4 * least, &[4 * least + 1])).start, start(true, 0));
        }
    }

    #[test]
    fn nothing_is_cleaned_before_it_is_committed() {
        let uncommitted = |last_stable: i64| Dirt { last_stable_offset: Offset(last_stable), ..log(0, &[MIB, MIB]) };
        let waiting = choose_by_default(&uncommitted(99));
        assert_eq!((waiting.start, waiting.next), (None, NextPass::Now));
        assert_eq!(choose_by_default(&uncommitted(100)).start, start(false, 100), "none of the active segment is");
        assert_eq!(choose_by_default(&uncommitted(101)).start, start(true, 100));
    }

    #[test]
    fn a_held_segment_stays_until_its_hold_ends_and_is_looked_at_again() {
        let held = |from, until_ms| Dirt { held_until_ms: [(Offset(from), until_ms)].into(), ..log(0, &[9, 9, 9]) };
        let waiting = choose_by_default(&held(0, NOW + 1));
        assert_eq!((waiting.start, waiting.wake_ms), (None, Some(NOW + HOLD_CHECK_MS)));
        assert_eq!(choose_by_default(&held(100, NOW + 1)).start, start(false, 100));
        assert_eq!(choose_by_default(&held(0, NOW)).start, start(false, 200));
    }

    #[test]
    fn records_younger_than_the_minimum_lag_stay() {
        let choose = |sizes: &[u32], lag_hours: i64| {
            let config = LogConfig { min_compaction_lag_ms: lag_hours * HOUR_MS, ..LogConfig::default() };
            choose(&log(0, sizes), &config, &Demands::default(), NOW)
        };
        let all = choose(&[MIB, MIB, MIB], 1);
        assert_eq!(all.start, start(true, 200), "the active segment is closed once its first record is old enough");
        let one = choose(&[MIB, MIB, MIB], 2);
        assert_eq!(one.start, start(false, 100));
        let none = choose(&[MIB, MIB, MIB], 3);
        assert_eq!((none.start, none.next, none.wake_ms), (None, NextPass::At(NOW + HOUR_MS), Some(NOW + HOUR_MS)));
        let active = choose(&[MIB], 2);
        assert_eq!((active.start, active.next), (None, NextPass::At(NOW + HOUR_MS)));
    }

    #[test]
    fn a_quiet_log_is_cleaned_when_its_oldest_record_reaches_the_maximum_lag() {
        let choose = |lag_hours: i64| {
            let config = LogConfig { max_compaction_lag_ms: lag_hours * HOUR_MS, ..LogConfig::default() };
            choose(&log(1000, &[10, 10]), &config, &Demands::default(), NOW)
        };
        let early = choose(3);
        assert_eq!((early.start, early.next), (None, NextPass::At(NOW + HOUR_MS)));
        assert_eq!(choose(2).start, Some(Start { is_urgent: true, rolls: true, up_to: Offset(100) }));
    }

    #[test]
    fn an_idle_log_is_cleaned_when_a_tombstone_may_go() {
        let choose = |due_ms| {
            let demands = Demands { due_ms: Some(due_ms), ..Demands::default() };
            choose(&log(1000, &[10]), &LogConfig::default(), &demands, NOW)
        };
        assert_eq!((choose(NOW + 1).start, choose(NOW + 1).next), (None, NextPass::At(NOW + 1)));
        assert_eq!(choose(NOW).start, start(false, 0));
    }

    #[test]
    fn after_a_restart_the_active_segment_is_closed_to_remove_a_tombstone_from_it() {
        let restarted = Dirt { is_active_cleaned: true, ..log(1000, &[]) };
        let demands = Demands { due_ms: Some(NOW), ..Demands::default() };
        let choose = |now_ms| choose(&restarted, &LogConfig::default(), &demands, now_ms).start;
        assert_eq!([NOW - 1, NOW].map(choose), [None, start(true, i64::MAX)]);
    }

    #[test]
    fn a_request_is_met_whatever_is_dirty_and_whatever_went_wrong_before() {
        let demands = Demands {
            is_requested: true,
            postponed_ms: Some(NOW + 1),
            blocked_by: Some("no room".to_owned()),
            ..Demands::default()
        };
        for (sizes, rolls, up_to) in [(&[][..], false, i64::MAX), (&[1][..], true, 0), (&[1, 0][..], false, i64::MAX)] {
            let choice = choose(&log(1000, sizes), &LogConfig::default(), &demands, NOW);
            assert_eq!(choice.start, Some(Start { is_urgent: true, rolls, up_to: Offset(up_to) }));
        }
    }

    #[test]
    fn what_went_wrong_is_told_until_it_is_tried_again() {
        let (until, reason) = (NOW + 10, "no room".to_owned());
        let demands = Demands { postponed_ms: Some(until), blocked_by: Some(reason.clone()), ..Demands::default() };
        let choose = |now_ms| choose(&log(0, &[MIB, MIB]), &LogConfig::default(), &demands, now_ms);
        let choice = choose(NOW);
        assert_eq!((choice.start, choice.next, choice.wake_ms), (None, NextPass::Blocked(reason), Some(until)));
        assert!(choose(until).start.is_some());
    }

    #[test]
    fn on_a_full_disk_no_log_waits_for_more_records() {
        let demands = Demands { is_disk_full: true, ..Demands::default() };
        let choose = |ratio, sizes: &[u32]| {
            let config = LogConfig { min_cleanable_dirty_ratio: ratio, ..LogConfig::default() };
            choose(&log(100 * MIB, sizes), &config, &demands, NOW).start
        };
        assert_eq!(choose(0.9, &[MIB / 32]), start(true, 0));
        assert_eq!(choose(0.9, &[10, 0]), start(false, i64::MAX));
        assert_eq!(choose(0.9, &[MIB / 32 - 1]), None, "a new segment would hardly make room");
        assert_eq!(choose(1.0, &[MIB]), None, "it is never to be cleaned");
    }

    #[test]
    fn a_ratio_that_no_log_exceeds_means_never() {
        let config = LogConfig { min_cleanable_dirty_ratio: 1.0, ..LogConfig::default() };
        let choice = choose(&log(0, &[MIB, MIB]), &config, &Demands::default(), NOW);
        assert_eq!((choice.start, choice.next, choice.dirty_ratio), (None, NextPass::Never, 1.0));
    }
}
