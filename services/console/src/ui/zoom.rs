//! The time range to which the user has narrowed the charts of a page. `charts.js` writes it into the address.

use maud::{Html, html};

use crate::visit::Visit;

/// Its value is two times in milliseconds, as `FROM..UNTIL`.
pub(crate) const PARAMETER: &str = "zoom";

/// The default is the whole of a chart.
#[derive(Clone, Copy, Default)]
pub(crate) struct Zoom(Option<(i64, i64)>);

impl Zoom {
    pub(crate) fn of(visit: &Visit) -> Self {
        let Some(text) = visit.field(PARAMETER) else { return Self(None) };
        let range = text.split_once("..").and_then(|(from, until)| from.parse().ok().zip(until.parse().ok()));
        if range.is_none() {
            visit.note_gap(
                "The charts are not zoomed: zoom takes two times in milliseconds, as FROM..UNTIL.".to_owned(),
            );
        }
        Self(range)
    }

    pub(crate) fn is_set(self) -> bool {
        self.0.is_some()
    }

    pub(crate) fn contains(self, time_ms: i64) -> bool {
        self.0.is_none_or(|(from_ms, until_ms)| (from_ms..=until_ms).contains(&time_ms))
    }

    /// The button that ends the zoom, or else a hint at how to begin one.
    pub(crate) fn control(self, visit: &Visit) -> Html {
        html! {
            @if self.is_set() {
                a.button.small href=(visit.here().without(PARAMETER)) { "Reset zoom" }
            } @else {
                small.minor.zoom-hint { "Drag to zoom" }
            }
        }
    }
}
