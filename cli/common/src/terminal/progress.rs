//! Progress bars on standard error. They are hidden unless that is a terminal, and disappear when they are dropped.
//!
//! Standard output must not reach the same terminal while a bar is there: `terminal::output_is_file` tells.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

use indicatif::{MultiProgress, ProgressBar, ProgressDrawTarget, ProgressStyle};

/// Interval at which the time that is left is drawn again.
const REDRAW: Duration = Duration::from_millis(250);
/// Time after which a [`LateBar`] appears.
const APPEARS_AFTER: Duration = Duration::from_secs(1);

/// The bars on the terminal.
static BARS: LazyLock<MultiProgress> = LazyLock::new(MultiProgress::new);

/// A bar of bytes, behind a message of a few words.
pub(crate) fn of_bytes(total_bytes: u64) -> ProgressBar {
    let bar = ProgressBar::new(total_bytes);
    show(bar.with_style(style("{msg} [{wide_bar}] {bytes} of {total_bytes}, {eta} left")))
}

fn style(template: &str) -> ProgressStyle {
    ProgressStyle::with_template(template).expect("the templates here are valid").progress_chars("=> ")
}

fn show(bar: ProgressBar) -> ProgressBar {
    let bar = BARS.add(bar);
    if !bar.is_hidden() {
        bar.enable_steady_tick(REDRAW);
    }
    bar
}

/// A bar for work that is mostly over at once: it appears if that lasts.
#[derive(Debug)]
pub struct LateBar {
    bar: ProgressBar,
    begun: Instant,
    is_shown: bool,
}

impl LateBar {
    /// `doing` is a word for the work, such as `writing`.
    pub fn new(doing: &'static str) -> Self {
        let bar = ProgressBar::with_draw_target(Some(0), ProgressDrawTarget::hidden());
        let bar = bar.with_style(style("{msg} [{wide_bar}] {percent} %, {eta} left")).with_message(doing);
        Self { bar, begun: Instant::now(), is_shown: false }
    }

    /// Notes how much is left, in any unit. The most that was ever left is the whole.
    pub fn set_left(&mut self, left: u64) {
        let whole = self.bar.length().unwrap_or(0).max(left);
        self.bar.set_length(whole);
        self.bar.set_position(whole - left);
        if !self.is_shown && self.begun.elapsed() >= APPEARS_AFTER {
            self.is_shown = true;
            show(self.bar.clone());
        }
    }
}

/// Runs `print`, which writes to standard error, while no bar is there.
pub(crate) fn without_bars<T>(print: impl FnOnce() -> T) -> T {
    BARS.suspend(print)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_that_was_left_is_the_whole() {
        let mut bar = LateBar::new("reading");
        let mut told = |left| {
            bar.set_left(left);
            (bar.bar.position(), bar.bar.length())
        };
        assert_eq!([told(10), told(4), told(12)], [(0, Some(10)), (6, Some(10)), (0, Some(12))]);
    }
}
