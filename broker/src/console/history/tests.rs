//! The ledger, with a reading every second.

use std::time::Duration;

use weir_private::history::Coverage::{self, Elsewhere, Partial, Whole};
use weir_private::history::{Lag, MAX_STEPS, Subject};

use super::ledger::{Ledger, Reading};
use super::pace::PacedLags;
use super::subjects::MAX_SERIES;

fn at(second: u64) -> Reading {
    Reading { time_ms: second as i64 * 1000, uptime: Duration::from_secs(second), ..Reading::default() }
}

/// A ledger that has read these counts of the bytes written to `orders`, each at its second.
fn written(counts: impl IntoIterator<Item = (u64, u64)>) -> Ledger {
    let mut ledger = Ledger::new(1000);
    for (second, bytes) in counts {
        ledger.add(Reading { topics: vec![("orders".into(), [bytes, 0, 0, 0])], ..at(second) }, |_| true);
    }
    ledger
}

fn rates(ledger: &Ledger, period_ms: i64) -> Vec<(i64, f64)> {
    let samples = ledger.samples(&Subject::Topic("orders".into()), period_ms, |_| true);
    samples.iter().map(|it| (it.time_ms / 1000, it.rates.bytes_in)).collect()
}

fn add_lags(ledger: &mut Ledger, second: u64, lags: impl IntoIterator<Item = (usize, f64)>) {
    let lags = lags.into_iter().map(|(id, records)| (id.to_string().as_str().into(), Lag { records, seconds: 0.0 }));
    ledger.add(Reading { groups: lags.collect(), ..at(second) }, |_| true);
}

fn coverage(ledger: &Ledger, group: usize) -> Vec<Coverage> {
    ledger.samples(&Subject::Group(group.to_string()), 60_000, |_| true).iter().map(|it| it.coverage).collect()
}

#[test]
fn a_rate_survives_a_missed_reading_a_repeated_one_and_a_new_topic_of_the_same_name() {
    let ledger = written([(1, 0), (2, 10), (4, 50), (4, 51), (5, 55), (6, 3)]);
    assert_eq!(rates(&ledger, 60_000), [(1, 0.0), (2, 10.0), (4, 20.0), (5, 5.0), (6, 3.0)]);
    assert_eq!(rates(&ledger, 0), [(6, 3.0)]);
    assert_eq!(rates(&ledger, i64::MIN), []);
}

#[test]
fn a_longer_period_has_the_means_of_coarser_steps_that_are_aligned_to_the_clock() {
    let ledger = written((5..=16).map(|second| (second, if second < 12 { 0 } else { 80 })));
    assert_eq!(rates(&ledger, 600_000), [(0, 0.0), (8, 10.0), (16, 0.0)]);
}

#[test]
fn old_steps_are_forgotten() {
    let ledger = written((1..=5000).map(|second| (second, 7 * second)));
    for period_ms in [90_000, 720_000, i64::MAX] {
        assert_eq!(Vec::from_iter(rates(&ledger, period_ms).into_iter().map(|(_, rate)| rate)), [7.0; MAX_STEPS]);
    }
}

#[test]
fn a_clock_that_is_set_back_begins_the_history_anew() {
    assert_eq!(rates(&written([(100, 9), (101, 9), (5, 9)]), 60_000), [(5, 0.0)]);
}

#[test]
fn only_a_much_larger_subject_takes_a_series_and_lost_readings_are_no_zeros() {
    let mut ledger = Ledger::new(1000);
    for (second, records) in [(1, 1.0), (2, 25.0), (3, 1000.0)] {
        add_lags(&mut ledger, second, (1..=MAX_SERIES).map(|group| (group, 10.0)).chain([(0, records)]));
    }
    assert_eq!(coverage(&ledger, 0), [Partial, Partial, Whole]);
    assert_eq!((1..=MAX_SERIES).filter(|group| coverage(&ledger, *group) == [Partial; 3]).count(), 1);
    assert_eq!(ledger.lagging_groups().count(), MAX_SERIES + 1);
}

#[test]
fn a_time_of_unknown_lag_stays_a_gap_when_the_lag_is_known_again() {
    let mut ledger = Ledger::new(1000);
    (1..=3).for_each(|second| add_lags(&mut ledger, second, (second != 2).then_some((0, 5.0))));
    assert_eq!(coverage(&ledger, 0), [Whole, Elsewhere, Whole]);
}

#[test]
fn a_group_that_moves_away_leaves_its_past_here() {
    let mut ledger = Ledger::new(1000);
    (1..=3).for_each(|second| add_lags(&mut ledger, second, (second == 2).then_some((0, 5.0))));
    assert_eq!(coverage(&ledger, 0), [Elsewhere, Whole, Elsewhere]);
    assert_eq!(ledger.lagging_groups().count(), 0);
}

#[test]
fn a_large_survey_serves_several_readings() {
    let readings_with_the_group = |offsets| {
        let mut lags = PacedLags::new([("g".into(), Lag::default())].into_iter().collect(), offsets);
        std::iter::from_fn(|| (!lags.is_used_up()).then(|| lags.read().len())).sum::<usize>()
    };
    assert_eq!([1, 5_000, 5_001, 1_000_000].map(readings_with_the_group), [1, 1, 2, 6]);
}
