//! A link from Apache Kafka, beside MirrorMaker 2 on the same way: from one node to a new node of Weir.
//!
//! `copier` starts either; `backlog`, `lag` and `promotion` are the three measurements. MirrorMaker's figures stand in
//! Apache Kafka's column. In a run without Apache Kafka the source is Weir, and there is no MirrorMaker.

mod backlog;
mod copier;
mod lag;
mod promotion;

use std::io;
use std::time::Duration;

use super::Bench;
use crate::options::Scenario;
use crate::report::{Measured, Sheet};
use crate::subject::Subject;

/// The longest wait for a copy's next record.
const PATIENCE: Duration = Duration::from_secs(180);

pub(super) fn measure(bench: &Bench<'_>, _: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let (source, copiers, note): (_, &[Measured], _) = if bench.options.with_kafka(Scenario::Link) {
        (Measured::ApacheKafka, &[Measured::Weir, Measured::ApacheKafka], "Apache Kafka's column is MirrorMaker 2")
    } else {
        (Measured::Weir, &[Measured::Weir], "the source is Weir")
    };
    sheet.note(format!("In the rows of a link, {note}."));
    let mut source = Subject::start(source, bench.work_dir, &[])?;
    backlog::measure(bench, &mut source, copiers, sheet)?;
    for measured in copiers {
        lag::measure(bench, &mut source, *measured, sheet)?;
    }
    promotion::measure(bench, &mut source, sheet)?;
    source.discard()
}
