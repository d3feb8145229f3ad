//! Predicts how long the free space of a disk lasts, from samples of it.
//!
//! A pure core; time is an argument. The rule looks as far back as ahead: if free space has halved within the last five
//! hours and still falls, it lasts for another five. For a steady fall that is exact, and it is told once half of the
//! space is gone.
//!
//! Free space rarely falls steadily: retention and compaction free it in steps, compaction takes some of it for a while,
//! and other programs write to the same disk. None of this causes a forecast as long as more than half of the free space
//! is left when some is freed. One large copy causes a forecast only while it goes on, and shortly after.

use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

/// The longest forecast of a full disk.
pub const FORECAST_HORIZON: Duration = Duration::from_secs(24 * 3_600);

/// The same, and so the age of the oldest sample that is kept.
const HORIZON_MS: i64 = FORECAST_HORIZON.as_millis() as i64;

/// The shortest forecast: a loss within less time says little about the time to come.
const SHORTEST_MS: i64 = 5 * 60_000;

/// The least interval between two samples that are kept.
const SAMPLE_INTERVAL_MS: i64 = 60_000;

/// Time until a disk is full; shown in words, such as "5 hours".
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TimeLeft(pub Duration);

impl fmt::Display for TimeLeft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.as_secs() / 60 {
            minutes @ ..120 => write!(f, "{minutes} minutes"),
            minutes => write!(f, "{} hours", minutes / 60),
        }
    }
}

#[derive(Clone, Copy, Debug)]
struct Sample {
    at_ms: i64,
    free_bytes: u64,
}

/// The free space of one disk over the last day, and what follows from it.
#[derive(Debug, Default)]
pub(super) struct Forecast {
    /// Oldest first.
    samples: VecDeque<Sample>,
    lasts_ms: Option<i64>,
    /// The last forecast that was told.
    told_ms: Option<i64>,
}

impl Forecast {
    /// Notes the free space at `now_ms` of a monotonic clock. Returns how long it lasts if that is worth telling: the
    /// first time, and each time that the rest has halved.
    pub(super) fn note(&mut self, now_ms: i64, free_bytes: u64) -> Option<TimeLeft> {
        while self.samples.front().is_some_and(|oldest| now_ms - oldest.at_ms > HORIZON_MS) {
            self.samples.pop_front();
        }
        self.lasts_ms = self.predict(now_ms, free_bytes);
        if self.samples.back().is_none_or(|newest| now_ms - newest.at_ms >= SAMPLE_INTERVAL_MS) {
            self.samples.push_back(Sample { at_ms: now_ms, free_bytes });
        }
        let news = self.lasts_ms.filter(|lasts_ms| self.told_ms.is_none_or(|told_ms| *lasts_ms <= told_ms / 2));
        if self.lasts_ms.is_none() || news.is_some() {
            self.told_ms = news;
        }
        news.map(time_left)
    }

    /// How long the free space lasts after the last sample; `None` if that is more than [`FORECAST_HORIZON`].
    pub(super) fn lasts(&self) -> Option<TimeLeft> {
        self.lasts_ms.map(time_left)
    }

    fn predict(&self, now_ms: i64, free_bytes: u64) -> Option<i64> {
        let age = |sample: &Sample| now_ms - sample.at_ms;
        let doubled = self.newest(|it| age(it) >= SHORTEST_MS && it.free_bytes / 2 >= free_bytes)?;
        let halfway = self.newest(|it| age(it) >= age(&doubled) / 2)?;
        let lost = |since: Sample| since.free_bytes.saturating_sub(free_bytes);
        // The fall must still go on. A steady fall has half of its loss in the second half of the period, and a fall that
        // has ended has none there.
        (lost(halfway) >= lost(doubled) / 4).then(|| age(&doubled))
    }

    fn newest(&self, is_wanted: impl Fn(&Sample) -> bool) -> Option<Sample> {
        self.samples.iter().rev().find(|sample| is_wanted(sample)).copied()
    }
}

fn time_left(ms: i64) -> TimeLeft {
    TimeLeft(Duration::from_millis(ms.unsigned_abs()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE_MS: i64 = 60_000;
    const HOUR: i64 = 60;
    const GIB: f64 = (1_u64 << 30) as f64;

    fn minutes(lasts: TimeLeft) -> i64 {
        lasts.0.as_secs() as i64 / 60
    }

    /// Notes the free space of a curve every minute, from minute 0 up to `until`. Returns the minutes at which it was
    /// predicted to run out, each with the forecast in minutes.
    fn watch(until: i64, free_gib: impl Fn(f64) -> f64) -> Vec<(i64, i64)> {
        let mut forecast = Forecast::default();
        let mut predicted = Vec::new();
        for minute in 0..until {
            forecast.note(minute * MINUTE_MS, (free_gib(minute as f64) * GIB) as u64);
            predicted.extend(forecast.lasts().map(|lasts| (minute, minutes(lasts))));
        }
        predicted
    }

    #[test]
    fn a_steady_fall_is_predicted_once_half_of_the_space_is_gone() {
        // Full after 10 hours.
        let predicted = watch(10 * HOUR, |minute| 600.0 - minute);
        assert_eq!(predicted[0], (5 * HOUR, 5 * HOUR));
        assert_eq!(predicted.len() as i64, 5 * HOUR, "and from then on");
        let is_exact = |(minute, lasts): &(i64, i64)| *lasts == (10 * HOUR - minute).max(SHORTEST_MS / MINUTE_MS);
        assert!(predicted.iter().all(is_exact), "{predicted:?}");
    }

    #[test]
    fn nothing_is_predicted_more_than_a_day_ahead() {
        // Full after 100 hours.
        let predicted = watch(90 * HOUR, |minute| 6_000.0 - minute);
        assert_eq!(predicted[0], (76 * HOUR, 24 * HOUR));
    }

    #[test]
    fn retention_that_frees_space_in_steps_causes_no_forecast() {
        for (hours, share) in [(1.0, 0.2), (6.0, 0.4), (24.0, 0.45)] {
            let period = hours * HOUR as f64;
            let predicted = watch(5 * 24 * HOUR, |minute| 500.0 * (1.0 - share * (minute % period) / period));
            assert!(predicted.is_empty(), "every {hours} hours: {predicted:?}");
        }
    }

    #[test]
    fn compaction_that_takes_space_for_some_minutes_causes_no_forecast() {
        let predicted = watch(24 * HOUR, |minute| if minute % 90.0 < 10.0 { 60.0 } else { 100.0 });
        assert!(predicted.is_empty(), "{predicted:?}");
    }

    #[test]
    fn steps_on_the_way_down_do_not_hide_it() {
        // Each hour 30 GiB are written and 20 GiB deleted: full after 48 hours.
        let predicted = watch(47 * HOUR, |minute| 500.0 - (minute / 60.0).floor() * 10.0 - minute % 60.0 / 2.0);
        assert!(predicted[0].0 < 28 * HOUR, "{predicted:?}");
        let last = predicted.last().unwrap();
        assert!(last.0 == 47 * HOUR - 1 && last.1 <= 3 * HOUR, "{last:?}");
    }

    #[test]
    fn one_large_copy_causes_a_forecast_while_it_goes_on_and_shortly_after() {
        // 600 of 1,000 GiB within half an hour.
        let predicted = watch(24 * HOUR, |minute| 1_000.0 - 20.0 * minute.clamp(600.0, 630.0) + 12_000.0);
        let (first, last) = (predicted[0].0, predicted.last().unwrap().0);
        assert!(first > 620 && last < 630 + 30, "from minute {first} to {last}");
    }

    #[test]
    fn a_flood_after_days_of_peace_is_predicted_by_its_own_rate() {
        // From minute 3,000 on, 5 GiB a minute.
        let free = |minute: f64| 1_000.0 - 5.0 * (minute - 3_000.0).max(0.0);
        assert_eq!(watch(3_200, free)[0], (3_100, 100));
    }

    #[test]
    fn room_that_returns_ends_the_forecast() {
        let predicted = watch(12 * HOUR, |minute| if minute < 500.0 { 600.0 - minute } else { 500.0 });
        assert_eq!(predicted.last().unwrap().0, 499);
    }

    #[test]
    fn a_forecast_is_news_at_first_and_each_time_that_the_rest_has_halved() {
        let mut forecast = Forecast::default();
        let told = (0..600).filter_map(|minute| forecast.note(minute * MINUTE_MS, (600 - minute) as u64));
        assert_eq!(told.map(minutes).collect::<Vec<_>>(), [300, 150, 75, 37, 18, 9]);
    }

    #[test]
    fn the_time_left_is_told_in_minutes_or_hours() {
        let told = |minutes: u64| TimeLeft(Duration::from_secs(minutes * 60)).to_string();
        assert_eq!([5, 119, 120, 24 * 60].map(told), ["5 minutes", "119 minutes", "2 hours", "24 hours"]);
    }

    #[test]
    fn a_day_of_samples_is_kept_however_often_the_disk_is_looked_at() {
        let mut forecast = Forecast::default();
        for tick in 0..40_000 {
            forecast.note(tick * MINUTE_MS / 10, 1);
        }
        assert_eq!(forecast.samples.len() as i64, HORIZON_MS / SAMPLE_INTERVAL_MS);
    }
}
