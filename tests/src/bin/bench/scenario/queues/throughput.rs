//! Four share consumers work off one partition with three replicas: their rate, and the nodes' CPU time for a record.

use std::io;
use std::time::Duration;

use super::{configure, fill, groups};
use crate::load::{self, Consumers, Load, VALUE_BYTES, Work};
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::scenario::cluster::{create, start};

const TOPIC: &str = "jobs";
const CONSUMERS: usize = 4;

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let dir = tempfile::Builder::new().prefix("queue-").tempdir_in(bench.work_dir)?;
    let cluster = start(dir.path(), measured)?;
    let run = |work| load::run(&Load::new(cluster.bootstrap(), cluster.pids(), work));
    let bytes = bench.options.throughput_bytes();
    // Rounds that let the JVMs compile the code that the measurement runs.
    let warm_up_bytes =
        if measured == Measured::ApacheKafka { bench.options.kafka_warm_up_megabytes * 1_000_000 } else { 0 };
    let warm_ups = warm_up_bytes.div_ceil(bytes.max(1)) as usize;
    let groups = groups(warm_ups + bench.options.repeat());
    configure(&cluster.bootstrap(), &groups, &[])?;
    create(&cluster, TOPIC, 1)?;
    run(fill(TOPIC, 1, bytes))?;
    for (round, group) in groups.into_iter().enumerate() {
        let consumers = Consumers { topic: TOPIC.to_owned(), group, count: CONSUMERS, work: Duration::ZERO };
        let run = run(Work::DrainQueue { consumers, records: bytes / VALUE_BYTES as u64 })?;
        if round >= warm_ups {
            sheet.add("queue.rate", measured, run.records() / run.seconds / 1000.0);
            sheet.add("queue.cpu", measured, run.broker_cpu_seconds * 1e6 / run.records());
            sheet.add("queue.client", measured, run.client_cpu_seconds * 1e6 / run.records());
        }
    }
    Ok(())
}
