//! Samples by figure and subject, and the figures that could not be measured, with the reasons.

use std::collections::BTreeMap;

use serde::Serialize;

use super::curves::CURVES;
use super::{Better, FIGURES, Figure};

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
    points: BTreeMap<&'static str, Vec<(u32, f64)>>,
    failures: Vec<String>,
    notes: Vec<String>,
    unfinished: Vec<String>,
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

    /// Adds the next point of one of Weir's curves.
    ///
    /// # Panics
    /// When there is no such curve.
    pub(crate) fn add_point(&mut self, key: &str, size: u32, value: f64) {
        let curve = CURVES.iter().find(|curve| curve.key == key).unwrap_or_else(|| panic!("no curve {key}"));
        println!("  {size:>7} {:<31} {:<39} {:>10}", curve.of, curve.title, number(value));
        self.points.entry(curve.key).or_default().push((size, value));
    }

    /// The points of a curve, from the smallest size on.
    pub(crate) fn points(&self, key: &str) -> &[(u32, f64)] {
        self.points.get(key).map_or(&[], Vec::as_slice)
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

    /// Notes the scenarios that are to run.
    pub(crate) fn plan(&mut self, scenarios: impl IntoIterator<Item = String>) {
        self.unfinished.extend(scenarios);
    }

    /// Notes that a planned scenario has ended.
    pub(crate) fn finish(&mut self, scenario: &str) {
        self.unfinished.retain(|name| name != scenario);
    }

    /// The planned scenarios that have not ended.
    pub(crate) fn unfinished(&self) -> &[String] {
        &self.unfinished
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

    /// The best sample of one subject, as a multiple of that of another.
    pub(crate) fn ratio(&self, figure: &Figure, of: Measured, to: Measured) -> Option<f64> {
        Some(self.best(figure, of)? / self.best(figure, to).filter(|to| *to > 0.0)?)
    }

    /// Weir's best sample, as a multiple of its best in the figure's baseline.
    pub(crate) fn ratio_to_baseline(&self, figure: &Figure) -> Option<f64> {
        let baseline = FIGURES.iter().find(|other| Some(other.key) == figure.baseline)?;
        Some(self.best(figure, Measured::Weir)? / self.best(baseline, Measured::Weir).filter(|to| *to > 0.0)?)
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
        assert_eq!(sheet.ratio(figure("produce.64k.cpu"), Measured::Weir, Measured::Loop), Some(1.6));
    }

    #[test]
    fn where_more_is_better_the_largest_samples_are_compared() {
        let mut sheet = Sheet::default();
        for (key, sample) in [("copy.plain.rate", 100.0), ("copy.plain.rate", 200.0), ("copy.exact.rate", 150.0)] {
            sheet.add(key, Measured::Weir, sample);
        }
        assert_eq!(sheet.ratio_to_baseline(figure("copy.exact.rate")), Some(0.75));
    }

    #[test]
    fn there_is_no_ratio_to_a_figure_that_is_zero_or_was_not_measured() {
        let (mut sheet, figure) = (Sheet::default(), figure("paced.ack.p50"));
        sheet.add(figure.key, Measured::Weir, 0.1);
        sheet.add(figure.key, Measured::Loop, 0.0);
        assert_eq!(
            [Measured::Loop, Measured::ApacheKafka].map(|to| sheet.ratio(figure, Measured::Weir, to)),
            [None; 2]
        );
    }
}
