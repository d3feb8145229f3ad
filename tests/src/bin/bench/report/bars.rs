//! The bar of a figure: an amount, or a multiple of another measurement of the same run.

/// The worst value that Weir's figure may have: the largest, or the smallest where more is better.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Bar {
    /// An amount in the figure's unit.
    AtMost(f64),
    /// A multiple of the bare loop's figure.
    TimesLoop(f64),
    /// A multiple of Apache Kafka's figure.
    TimesKafka(f64),
    /// An amount in the figure's unit, and a multiple of Apache Kafka's figure: the smaller one counts.
    AtMostAndTimesKafka(f64, f64),
    /// A multiple of Weir's figure in the row above, by its key.
    TimesFigure(&'static str, f64),
}

/// Comparison of a figure with its bar.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Verdict {
    /// Weir's figure as a share of what the bar allows, or the inverse where more is better: one or less is reached.
    pub(crate) share: f64,
}

impl Verdict {
    /// Whether the bar is reached.
    pub(crate) fn reached(self) -> bool {
        self.share <= 1.0
    }
}
