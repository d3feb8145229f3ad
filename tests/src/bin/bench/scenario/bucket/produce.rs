//! The cost of tiering to producers: a broker without a bucket and one that uploads everything, in turn.

use std::io;

use super::{BATCH_BYTES, OFTEN, Store, TIERED, wait_until_uploaded};
use crate::load::{self, PARTITIONS, Work};
use crate::memory;
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::scenario::beside::Live;
use crate::subject::Subject;

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let store = Store::start(bench)?;
    let (mut plain, mut tiered) = (Subject::start(measured, bench.work_dir, &[])?, store.start_broker(bench, &OFTEN)?);
    let bytes = bench.options.throughput_bytes();
    let off = Live::new(bench, &mut plain, &[])?;
    let on = Live::new(bench, &mut tiered, &[TIERED])?;
    for _ in 0..bench.options.repeat() {
        sheet.add("tiering.off.p99", measured, off.p99()?);
        sheet.add("tiering.on.p99", measured, on.p99()?);
    }
    for round in 0..bench.options.repeat() {
        let topic = format!("produce-{round}");
        sheet.add("tiering.off.cpu", measured, cpu_per_gb(&mut plain, &topic, &[], bytes)?);
        sheet.add("tiering.on.cpu", measured, cpu_per_gb(&mut tiered, &topic, &[TIERED], bytes)?);
    }
    plain.discard().and(tiered.discard())
}

/// Fills a new topic. The uploads that follow count too.
fn cpu_per_gb(subject: &mut Subject, topic: &str, configs: &[(&str, &str)], bytes: u64) -> io::Result<f64> {
    subject.create_topic(topic, PARTITIONS, configs)?;
    memory::make_ready(bytes);
    let work = Work::Produce { topic: topic.to_owned(), partitions: PARTITIONS, batch_bytes: BATCH_BYTES, bytes };
    let before = subject.cpu_seconds()?;
    let run = load::run(&subject.load(work))?;
    if configs.contains(&TIERED) {
        wait_until_uploaded(&subject.bootstrap(), topic, 0..PARTITIONS)?;
    }
    Ok((subject.cpu_seconds()? - before) * 1e9 / run.bytes as f64)
}
