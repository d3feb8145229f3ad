//! The output of `weir` without a command: the first three things to type. Fits a terminal of 40 columns.

use crate::error::CommandError;
use crate::output;
use crate::terminal::heading;

pub(crate) fn run() -> Result<(), CommandError> {
    output::print(&format!(
        "Weir {version}: a message broker\nfor clients of Apache Kafka.\n\n\
         Start a broker:\n  {serve}\n\n\
         Write a message, in another terminal:\n  {produce}\n\n\
         Read it:\n  {consume}\n\n\
         Every command:  {help}\n\
         One of them:    {topic_help}",
        version = env!("CARGO_PKG_VERSION"),
        serve = heading("weir serve"),
        produce = heading("weir produce hi --create -v hello"),
        consume = heading("weir consume hi --from earliest"),
        help = heading("weir --help"),
        topic_help = heading("weir topic --help"),
    ))
}
