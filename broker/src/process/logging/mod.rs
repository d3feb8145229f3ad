//! Structured logs, on standard error.
//!
//! `WEIR_LOG` filters them (`info` by default, `weir_broker=debug` and the like). The format is text for people, or
//! JSON. Clients cause many of the lines. So [`line_limit`] bounds the lines from each place in the code, and
//! [`MAX_LINE_BYTES`] the length of a line: a hostile client cannot fill a disk with them.

mod capped_writer;
mod limited_format;
pub mod line_limit;

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use tracing::Dispatch;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::Format;

use capped_writer::CappedWriter;
pub use capped_writer::MAX_LINE_BYTES;
use limited_format::LimitedFormat;
use line_limit::LineLimits;

/// The environment variable that filters the log.
pub const FILTER_VARIABLE: &str = "WEIR_LOG";
const DEFAULT_FILTER: &str = "info";
/// The usual levels of openraft. Two parts are off, because they log errors in ordinary situations: a call or the
/// answer to a heartbeat reaches a node that is stopping, or a new leader refuses a membership change until it has
/// committed the previous one. A caller gets those errors as well.
const OPENRAFT_FILTER: &str = "openraft=error,openraft::raft=off,openraft::core::heartbeat=off";

/// Number of lines that the limits have omitted since the process began.
static LINES_LEFT_OUT: AtomicU64 = AtomicU64::new(0);

/// The format of log lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LogFormat {
    /// Text for people.
    #[default]
    Text,
    /// One JSON object a line.
    Json,
}

/// Sets up the process's log, with colours if standard error shows them. A second call has no effect.
pub fn init(format: LogFormat, has_colors: bool) {
    let given = std::env::var(FILTER_VARIABLE).ok().map(|given| with_quiet_openraft(&with_nested_crates(&given)));
    let given = given.and_then(|given| EnvFilter::try_new(given).ok());
    let filter = given.unwrap_or_else(|| EnvFilter::new(with_quiet_openraft(DEFAULT_FILTER)));
    // Only the first subscriber of a process counts; tests start several brokers in one.
    let _ = tracing::dispatcher::set_global_default(dispatch(format, filter, has_colors, io::stderr));
}

/// Keeps a general level such as `warn` from showing lines of openraft that the default hides. They appear at `debug`, or
/// if the filter names openraft.
fn with_quiet_openraft(filter: &str) -> String {
    let is_quiet =
        |directive: &str| directive.trim().parse().is_ok_and(|level: tracing::Level| level <= tracing::Level::INFO);
    if filter.split(',').any(is_quiet) && !filter.contains("openraft") {
        format!("{filter},{OPENRAFT_FILTER}")
    } else {
        filter.to_owned()
    }
}

/// Extends a filter's level for a crate to the crates that are parts of it to an operator. A part's own directive, if the
/// filter has one, comes later and wins.
fn with_nested_crates(filter: &str) -> String {
    const PARTS: [(&str, &str); 6] = [
        ("weir_broker", "weir_config"),
        ("weir_broker", "weir_coordinator"),
        ("weir_broker", "weir_copies"),
        ("weir_broker", "weir_node"),
        ("weir_controller", "weir_quorum"),
        ("weir_services", "weir_console"),
    ];
    let inherited = PARTS.iter().filter_map(|(whole, part)| {
        let levels = filter.split(',').filter_map(|directive| directive.trim().strip_prefix(whole));
        let level = levels.rev().find(|level| level.is_empty() || level.starts_with('='))?;
        Some(format!("{part}{level},"))
    });
    inherited.chain([filter.to_owned()]).collect()
}

/// Number of lines that the limits have omitted.
pub fn lines_left_out() -> u64 {
    LINES_LEFT_OUT.load(Ordering::Relaxed)
}

fn dispatch<W, S>(format: LogFormat, filter: EnvFilter, ansi: bool, sink: S) -> Dispatch
where
    W: io::Write + 'static,
    S: Fn() -> W + Send + Sync + 'static,
{
    let writer = move || CappedWriter::new(sink(), format);
    let limits = Arc::new(LineLimits::default());
    let started = Instant::now();
    // The report of a failed write would go to standard error too, and panic there once the terminal has gone.
    let builder = tracing_subscriber::fmt().log_internal_errors(false).with_env_filter(filter).with_ansi(ansi);
    match format {
        LogFormat::Text => {
            let event_format = LimitedFormat { inner: Format::default().with_ansi(ansi), format, limits, started };
            Dispatch::new(builder.event_format(event_format).with_writer(writer).finish())
        }
        LogFormat::Json => {
            let inner = Format::default().json().flatten_event(true);
            let event_format = LimitedFormat { inner, format, limits, started };
            Dispatch::new(builder.json().event_format(event_format).with_writer(writer).finish())
        }
    }
}

#[cfg(test)]
mod tests;
