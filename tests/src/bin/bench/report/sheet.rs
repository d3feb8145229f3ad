//! Samples by figure and subject, and the figures that could not be measured, with the reasons.

use std::collections::BTreeMap;

use serde::Serialize;

use super::{Bar, Better, FIGURES, Figure, Verdict};

/// Subject of a measurement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Measured {
    /// The bare loop: the minimum.
    Loop,
    Weir,
    ApacheKafka,
}

impl Measured {
    /// Name in the table.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Measured::Loop => "bare loop",
            Measured::Weir => "Weir",
            Measured::ApacheKafka => "Apache Kafka",
        }
    }
}

/// Everything measured in one run.
#[derive(Debug, Default)]
pub(crate) struct Sheet {
    samples: BTreeMap<(&'static str, Measured), Vec<f64>>,
    failures: Vec<String>,
    notes: Vec<String>,
}

impl Sheet {
    /// Adds a sample of a figure.
    ///
    /// # Panics
    /// When there is no such figure: a sample that no row shows is a mistake in the benchmark.
    pub(crate) fn add(&mut self, key: &str, measured: Measured, sample: f64) {
        let figure = FIGURES.iter().find(|figure| figure.key == key);
        let figure = figure.unwrap_or_else(|| panic!("no figure {key}"));
        println!("  {:<13} {:<65} {:>10} {}", measured.name(), figure.title.trim_start(), number(sample), figure.unit);
        self.samples.entry((figure.key, measured)).or_default().push(sample);
    }

    /// Notes that something could not be measured, and why.
    pub(crate) fn fail(&mut self, what: &str, measured: Measured, why: &dyn std::fmt::Display) {
        let failure = format!("{what}, {}: could not run: {why}", measured.name());
        println!("  {failure}");
        self.failures.push(failure);
    }

    /// Adds a note for readers of the figures.
    pub(crate) fn note(&mut self, note: String) {
        self.notes.push(note);
    }

    pub(crate) fn failures(&self) -> &[String] {
        &self.failures
    }

    pub(crate) fn notes(&self) -> &[String] {
        &self.notes
    }

    /// Every sample of a figure, in the order they were taken.
    pub(crate) fn samples(&self, key: &str, measured: Measured) -> &[f64] {
        let found = self.samples.iter().find(|((name, whose), _)| *name == key && *whose == measured);
        found.map_or(&[], |(_, samples)| samples)
    }

    /// The best sample of a figure.
    pub(crate) fn best(&self, figure: &Figure, measured: Measured) -> Option<f64> {
        let samples = self.samples(figure.key, measured).iter().copied();
        match figure.better {
            Better::Less => samples.reduce(f64::min),
            Better::More => samples.reduce(f64::max),
        }
    }

    /// The worst value that the bar allows; `None` where the bar depends on a figure that this run did not measure.
    pub(crate) fn allowed(&self, figure: &Figure) -> Option<f64> {
        match figure.bar? {
            Bar::AtMost(amount) => Some(amount),
            Bar::TimesLoop(times) => Some(self.best(figure, Measured::Loop)? * times),
            Bar::TimesKafka(times) => Some(self.best(figure, Measured::ApacheKafka)? * times),
            Bar::AtMostAndTimesKafka(amount, times) => {
                Some(amount.min(self.best(figure, Measured::ApacheKafka)? * times))
            }
            Bar::TimesFigure(key, times) => {
                let other = FIGURES.iter().find(|figure| figure.key == key)?;
                Some(self.best(other, Measured::Weir)? * times)
            }
        }
    }

    /// Comparison of Weir's figure with its bar; `None` where there is no bar or something was not measured.
    pub(crate) fn verdict(&self, figure: &Figure) -> Option<Verdict> {
        let (reached, allowed) = (self.best(figure, Measured::Weir)?, self.allowed(figure)?);
        Some(Verdict { share: figure.share(reached, allowed) })
    }
}

/// A number as text, with fewer decimals the larger it is.
pub(crate) fn number(value: f64) -> String {
    match value.abs() {
        size if size >= 100.0 => format!("{value:.0}"),
        size if size >= 10.0 => format!("{value:.1}"),
        _ => format!("{value:.2}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn figure(key: &str) -> &'static Figure {
        FIGURES.iter().find(|figure| figure.key == key).expect("a figure")
    }

    #[test]
    fn the_best_of_all_samples_counts_for_the_loop_and_for_the_broker() {
        let mut sheet = Sheet::default();
        for (measured, sample) in [
            (Measured::Loop, 1.5),
            (Measured::Loop, 1.0),
            (Measured::Weir, 3.0),
            (Measured::Weir, 1.6),
            (Measured::Weir, 2.0),
        ] {
            sheet.add("produce.64k.cpu", measured, sample);
        }
        let verdict = sheet.verdict(figure("produce.64k.cpu")).expect("both were measured");
        assert!((verdict.share - 1.0).abs() < 1e-9 && verdict.reached());
    }

    #[test]
    fn a_bar_of_nothing_is_reached_by_nothing_and_missed_by_anything() {
        let verdict_of = |violations: f64| {
            let mut sheet = Sheet::default();
            sheet.add("failover.violations", Measured::Weir, violations);
            sheet.verdict(figure("failover.violations")).expect("it was measured").reached()
        };
        assert_eq!((verdict_of(0.0), verdict_of(1.0)), (true, false));
    }

    #[test]
    fn where_more_is_better_the_bar_is_a_minimum() {
        let share_of = |rate: f64| {
            let mut sheet = Sheet::default();
            sheet.add("copy.exact.rate.kafka", Measured::ApacheKafka, 100.0);
            sheet.add("copy.exact.rate.kafka", Measured::Weir, rate);
            sheet.verdict(figure("copy.exact.rate.kafka")).expect("both were measured").share
        };
        assert_eq!((share_of(400.0), share_of(100.0)), (0.5, 2.0));
    }

    #[test]
    fn there_is_no_verdict_without_what_the_bar_is_told_against() {
        let mut sheet = Sheet::default();
        sheet.add("paced.ack.p50", Measured::Weir, 0.1);
        assert!(sheet.verdict(figure("paced.ack.p50")).is_none());
    }
}
