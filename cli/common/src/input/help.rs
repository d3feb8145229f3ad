//! The examples at the end of each command's help.

/// The text for `after_help`: a heading that looks like clap's own, and a line for each example.
///
/// ```text
/// #[command(after_help = examples!["weir topic list", "weir topic list -o json"])]
/// ```
#[macro_export]
macro_rules! examples {
    ($($line:literal),+ $(,)?) => {
        concat!("\x1b[1m\x1b[4mExamples:\x1b[0m", $("\n  ", $line),+)
    };
}

pub use examples;
