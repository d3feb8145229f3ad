//! The looks of output on a terminal: colours, and the width of a line.
//!
//! A stream that is no terminal gets no colours. `--color` overrides that, and so do `NO_COLOR`, `CLICOLOR` and
//! `CLICOLOR_FORCE`. Unit tests see no terminal, wherever they run.

pub mod progress;
pub mod secrets;

use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::sync::OnceLock;

use anstream::AutoStream;
use anstream::stream::RawStream;
use clap::{ColorChoice, ValueEnum};
use terminal_size::{Width, terminal_size_of};

const BOLD: &str = "\x1b[1m";
/// Clap's own errors begin in the same way.
const BOLD_RED: &str = "\x1b[1;31m";
const PLAIN: &str = "\x1b[0m";

/// Standard output, once [`init`] has looked at it.
static OUTPUT: OnceLock<Output> = OnceLock::new();

#[derive(Debug)]
struct Output {
    is_styled: bool,
    /// `None` if it is no terminal.
    columns: Option<usize>,
}

/// Looks at the terminal, and obeys the `--color` of the command line. Called before clap reads that, because clap prints
/// help and errors itself.
pub fn init(command_line: impl Iterator<Item = OsString>) {
    match color_option(command_line.map(|word| word.to_string_lossy().into_owned())) {
        Some(ColorChoice::Always) => anstream::ColorChoice::Always.write_global(),
        Some(ColorChoice::Never) => anstream::ColorChoice::Never.write_global(),
        Some(ColorChoice::Auto) | None => {}
    }
    let columns = terminal_size_of(io::stdout()).map(|(Width(columns), _)| columns.into());
    // Nothing else sets it.
    let _ = OUTPUT.set(Output { is_styled: shows_styles(&io::stdout()), columns });
}

/// Whether escape sequences may be written to `stream`.
pub fn shows_styles<S: RawStream>(stream: &S) -> bool {
    AutoStream::choice(stream) != anstream::ColorChoice::Never
}

/// Characters that fit on a line of standard output, if it is a terminal.
pub(crate) fn columns() -> Option<usize> {
    OUTPUT.get()?.columns
}

/// Whether standard output goes to a file. A pipe may lead back to the terminal (`| less`, `| grep`).
pub fn output_is_file() -> bool {
    standard_output().and_then(|output| output.metadata()).is_ok_and(|output| output.is_file())
}

/// Standard output without the buffer of the standard library.
pub fn standard_output() -> io::Result<File> {
    Ok(File::from(io::stdout().as_fd().try_clone_to_owned()?))
}

/// A heading on standard output.
pub fn heading(text: &str) -> String {
    match OUTPUT.get() {
        Some(Output { is_styled: true, .. }) => format!("{BOLD}{text}{PLAIN}"),
        _ => text.to_owned(),
    }
}

/// The word that begins an error on standard error.
pub(crate) fn error_word(text: &str) -> String {
    if shows_styles(&io::stderr()) { format!("{BOLD_RED}{text}{PLAIN}") } else { text.to_owned() }
}

/// Escapes control characters except those in `kept`, so that a name in `text` cannot command the terminal.
pub fn escaped(text: &str, kept: &[char]) -> String {
    let mut escaped = String::with_capacity(text.len());
    for letter in text.chars() {
        if letter.is_control() && !kept.contains(&letter) {
            escaped.extend(letter.escape_default())
        } else {
            escaped.push(letter)
        }
    }
    escaped
}

/// Escapes control characters in several lines, but not those of [`heading`].
pub(crate) fn escaped_lines(text: &str) -> String {
    let escaped = escaped(text, &['\n', '\t']);
    escaped.replace(r"\u{1b}[1m", BOLD).replace(r"\u{1b}[0m", PLAIN)
}

/// The last `--color WHEN` or `--color=WHEN`. Wrong values are left to clap.
fn color_option(command_line: impl Iterator<Item = String>) -> Option<ColorChoice> {
    let mut words = command_line.take_while(|word| word != "--");
    let mut found = None;
    while let Some(word) = words.next() {
        let value = match word.strip_prefix("--color") {
            Some("") => words.next(),
            Some(rest) => rest.strip_prefix('=').map(str::to_owned),
            None => None,
        };
        found = value.and_then(|value| ColorChoice::from_str(&value, false).ok()).or(found);
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_color_option_before_two_dashes_counts() {
        let option = |line: &str| color_option(line.split(' ').map(str::to_owned));
        assert_eq!(option("weir topic list"), None);
        assert_eq!(option("weir --color never topic --color=always list"), Some(ColorChoice::Always));
        assert_eq!(option("weir --color sometimes --colors=never"), None);
        assert_eq!(option("weir produce t -- --color never"), None);
    }

    #[test]
    fn names_cannot_command_the_terminal() {
        assert_eq!(escaped("a\u{1b}[31m\nb\u{9b}é 中", &[]), r"a\u{1b}[31m\nb\u{9b}é 中");
        assert_eq!(
            escaped_lines("\u{1b}[1mNAME\u{1b}[0m\n\ta\u{1b}]0;x\u{7}"),
            "\u{1b}[1mNAME\u{1b}[0m\n\ta\\u{1b}]0;x\\u{7}"
        );
    }
}
