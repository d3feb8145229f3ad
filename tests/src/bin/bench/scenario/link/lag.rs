//! The lag under a steady load: the time from a producer at the source to a consumer at the target.

use std::io;

use super::copier::Copier;
use crate::load::{self, LoadRun, PARTITIONS, VALUE_BYTES, Work};
use crate::memory;
use crate::options::Scenario;
use crate::pace::KAFKA_WARM_UP_SECONDS;
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::subject::Subject;

const RECORDS_PER_SECOND: u64 = 1000;

pub(super) fn measure(
    bench: &Bench<'_>,
    source: &mut Subject,
    measured: Measured,
    sheet: &mut Sheet,
) -> io::Result<()> {
    let (prefix, seconds) = (format!("paced-{measured:?}-"), bench.options.seconds());
    let rounds = bench.options.repeat();
    let topics: Vec<String> = (0..=rounds).map(|round| format!("{prefix}{round}")).collect();
    // MirrorMaker looks for new topics only every ten minutes.
    topics.iter().try_for_each(|topic| source.create_topic(topic, PARTITIONS, &[]))?;
    let copier = Copier::start(measured, bench.work_dir, source, &prefix)?;
    copier.target().wire()?.wait_for_leaders(&prefix, PARTITIONS * topics.len() as u32)?;
    if bench.options.with_kafka(Scenario::Link) {
        run(source, &copier, &topics[rounds], KAFKA_WARM_UP_SECONDS)?;
    }
    for topic in &topics[..rounds] {
        let run = run(source, &copier, topic, seconds)?;
        let (lag, acknowledgement) =
            run.end_to_end.zip(run.acknowledgement).ok_or_else(|| io::Error::other("the load has no latencies"))?;
        sheet.add("link.lag.p50", measured, lag.p50);
        sheet.add("link.lag.p99", measured, lag.p99);
        sheet.add("link.ack.p99", measured, acknowledgement.p99);
    }
    copier.discard()
}

fn run(source: &mut Subject, copier: &Copier, topic: &str, seconds: u64) -> io::Result<LoadRun> {
    memory::make_ready(2 * seconds * RECORDS_PER_SECOND * VALUE_BYTES as u64);
    load::run(&source.load(Work::PacedAcross {
        topic: topic.to_owned(),
        consumed_at: copier.target().bootstrap(),
        records_per_second: RECORDS_PER_SECOND,
        seconds,
    }))
}
