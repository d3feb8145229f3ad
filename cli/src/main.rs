//! Weir: a Kafka-compatible message broker, and every command to run it.
//!
//! Joins the commands and the console. No other crate depends on either, so an edit of one does not rebuild the other.

use std::process::ExitCode;

fn main() -> ExitCode {
    weir_commands::run(weir_console::new)
}
