//! The length of slices, and the minimum share of each kind of work. Pure: the caller passes the time, and yields.
//!
//! An absence is the time from a yield until the thread runs again.
//!
//! | absence | cause | consequence |
//! |---|---|---|
//! | short | requests, or other slices | the next slice is long enough for the kind's share |
//! | long | a thread that never sleeps | yields pause once they cost too much, and the kernel divides the processor by niceness |

use std::time::{Duration, Instant};

/// The shortest slice: about the time of a small request.
const SLICE: Duration = Duration::from_micros(50);
/// The bytes that are read, written or sent in about that time.
pub const SLICE_BYTES: usize = 128 << 10;

/// Absence from which the processor counts as saturated.
const LONG_ABSENCE: Duration = Duration::from_millis(2);
/// A long absence is a debt of this multiple of its length, so such absences take a tenth of the time at most.
const DEBT_FACTOR: u32 = 10;
/// The debt up to which threads go on yielding. A short burst of other work stays below it.
const TOLERATED_DEBT: Duration = Duration::from_secs(1);
/// The largest debt, which a suspended process would otherwise exceed by far.
const MAX_DEBT: Duration = Duration::from_secs(3);

/// The longest pause for the requests of a disk. It also bounds the delay of a shutdown.
const MAX_DISK_PAUSE: Duration = Duration::from_millis(100);

/// A kind of background work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The log cleaner.
    Compaction,
    /// The computing of deliveries.
    Delivery,
    /// The fetches, calls and uploads of deliveries.
    DeliveryTraffic,
    /// Searches for records.
    Search,
    /// Fetches of replicas that are behind, or move to this broker.
    CatchUp,
    /// Uploads, downloads and backups.
    Bucket,
    /// Moves between log directories.
    Move,
    /// The search for corruption on the disks, and its repair.
    Scrub,
    /// The encryption of segments that are still plain.
    Encryption,
}

impl Kind {
    /// Whether a low priority would harm clients: uploads and calls must keep up with producers, and the others block
    /// appends in their last step.
    fn is_urgent(self) -> bool {
        match self {
            Self::Compaction | Self::Delivery | Self::Search | Self::CatchUp => false,
            Self::DeliveryTraffic | Self::Bucket | Self::Move | Self::Scrub | Self::Encryption => true,
        }
    }

    /// See nice(2). At 10, a thread has a tenth of the usual weight.
    pub(super) fn niceness(self) -> i32 {
        if self.is_urgent() { 0 } else { 10 }
    }

    /// The least share of a processor that yields leave to a thread.
    fn min_percent(self) -> u32 {
        if self.is_urgent() { 25 } else { 10 }
    }

    /// The length of the slice that follows an absence.
    pub(super) fn slice_after(self, absence: Duration) -> Duration {
        let percent = self.min_percent();
        SLICE.max(absence.min(LONG_ABSENCE) * percent / (100 - percent))
    }

    /// The longest pause after a slice that has used a disk for the time `used`. Work that must overtake producers keeps
    /// half of its time, and other work a quarter.
    pub(super) fn disk_pause_after(self, used: Duration) -> Duration {
        let factor = match self {
            Self::Compaction | Self::Delivery | Self::DeliveryTraffic | Self::CatchUp | Self::Bucket | Self::Move => 1,
            Self::Search | Self::Scrub | Self::Encryption => 3,
        };
        MAX_DISK_PAUSE.min(used * factor)
    }

    /// The bytes of the slice that follows an absence, for work that shares its thread with requests.
    pub fn bytes_after(self, absence: Duration) -> usize {
        SLICE_BYTES * self.slice_after(absence).div_duration_f64(SLICE) as usize
    }
}

/// The time that background work has lost in long absences.
///
/// All threads pause their yields together. Otherwise each pause would cause a long absence of the next thread, without end.
#[derive(Debug)]
pub(super) struct Losses {
    /// The end of the last long absence. Absences that overlap count once.
    counted_until: Instant,
    /// The time at which no debt is left.
    repaid_at: Instant,
}

impl Losses {
    pub(super) fn new(now: Instant) -> Self {
        Self { counted_until: now, repaid_at: now }
    }

    pub(super) fn allow_yield(&self, now: Instant) -> bool {
        self.repaid_at <= now + TOLERATED_DEBT
    }

    pub(super) fn on_absence(&mut self, left: Instant, back: Instant) {
        if back - left >= LONG_ABSENCE && back > self.counted_until {
            let lost = back - left.max(self.counted_until);
            self.counted_until = back;
            self.repaid_at = (self.repaid_at.max(left) + lost * DEBT_FACTOR).min(back + MAX_DEBT);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Kind::*;
    use super::*;

    const KINDS: [Kind; 9] = [Compaction, Delivery, DeliveryTraffic, Search, CatchUp, Bucket, Move, Scrub, Encryption];

    /// Runs a thread of which each yield takes `absence`. Returns its share in percent, and its longest time without a yield.
    fn simulate(kind: Kind, absence: Duration) -> (u32, Duration) {
        let start = Instant::now();
        let mut losses = Losses::new(start);
        let [mut now, mut last_back] = [start; 2];
        let [mut worked, mut longest] = [Duration::ZERO; 2];
        while now - start < 10 * TOLERATED_DEBT {
            let left = now;
            if losses.allow_yield(left) {
                now += absence;
                last_back = now;
                losses.on_absence(left, now);
            }
            let slice = kind.slice_after(now - left);
            now += slice;
            worked += slice;
            longest = longest.max(now - last_back);
        }
        ((100.0 * worked.div_duration_f64(now - start)).round() as u32, longest)
    }

    #[test]
    fn a_small_request_waits_for_one_slice_at_most() {
        for kind in KINDS {
            assert_eq!(simulate(kind, Duration::ZERO), (100, SLICE), "{kind:?}");
            assert_eq!(simulate(kind, 3 * SLICE), (25, SLICE), "{kind:?}");
        }
    }

    #[test]
    fn no_kind_starves_however_long_others_run() {
        for kind in KINDS {
            for absence in [200, 1_000, 1_999, 2_000, 50_000, 1_000_000].map(Duration::from_micros) {
                assert!(simulate(kind, absence).0 >= kind.min_percent(), "{kind:?} {absence:?}");
            }
        }
    }

    #[test]
    fn no_kind_starves_on_a_disk_or_pauses_for_long_after_it_has_hung() {
        for kind in KINDS {
            assert!((SLICE..=3 * SLICE).contains(&kind.disk_pause_after(SLICE)), "{kind:?}");
            assert_eq!(kind.disk_pause_after(Duration::from_secs(3600)), MAX_DISK_PAUSE);
        }
    }

    #[test]
    fn yields_cost_a_tenth_on_a_saturated_processor() {
        assert_eq!(simulate(Compaction, 2 * LONG_ABSENCE).0, 89);
    }

    #[test]
    fn a_burst_that_delays_many_threads_pauses_no_yields() {
        let left = Instant::now();
        let back = left + Duration::from_millis(50);
        let mut losses = Losses::new(left);
        (0..100).for_each(|thread| losses.on_absence(left, back + thread * SLICE));
        assert!(losses.allow_yield(back));
    }

    #[test]
    fn yields_resume_soon_after_the_process_was_suspended() {
        let left = Instant::now();
        let back = left + Duration::from_secs(3600);
        let mut losses = Losses::new(left);
        losses.on_absence(left, back);
        assert!(!losses.allow_yield(back));
        assert!(losses.allow_yield(back + MAX_DEBT - TOLERATED_DEBT));
    }

    #[test]
    fn a_slice_has_more_bytes_after_a_longer_absence() {
        let slices =
            [0, 150, 600, 60_000].map(|micros| Bucket.bytes_after(Duration::from_micros(micros)) / SLICE_BYTES);
        assert_eq!(slices, [1, 1, 4, 13]);
    }
}
