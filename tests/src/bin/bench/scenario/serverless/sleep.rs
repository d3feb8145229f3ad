//! A cluster that has grown and gone back to its floor: its memory and CPU time, and the time until a new client has its
//! first record acknowledged.

use std::io;
use std::thread;
use std::time::{Duration, Instant};

use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use weir_tests::load::Load;
use weir_tests::usage;
use weir_tests::verdict::Verdict;
use weir_tests::verified_load::VerifiedLoad;

use super::{Bench, PATIENCE, Serverless};
use crate::report::{Measured, Sheet};

/// How long the cluster rests before its CPU is counted, and how long that is.
const SETTLE: Duration = Duration::from_secs(5);
const WATCH: Duration = Duration::from_secs(20);

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let mut cluster =
        Serverless::start(bench, &["serverless.broker.bytes.in=300000", "serverless.sleep.after.ms=2000"])?;
    let (bootstrap, topic, pace) = (cluster.weir.bootstrap(), "drowsy".to_owned(), Some(Duration::from_micros(500)));
    let load = Load { bootstrap, topic, partitions: 24, producer: Vec::new(), pace, settle: PATIENCE };
    load.create_topic(1, &[]).map_err(io::Error::other)?;
    let running = VerifiedLoad::begin(load.clone()).map_err(io::Error::other)?;
    cluster.scaling.wait_for_size(PATIENCE, |brokers| brokers >= 4)?;
    running.end(&mut Verdict::new("sleep")).map_err(io::Error::other)?;
    cluster.scaling.wait_for_size(PATIENCE, |brokers| brokers == 1)?;
    if !cluster.scaling.pids().is_empty() {
        return Err(io::Error::other("an added broker still runs"));
    }

    thread::sleep(SETTLE);
    let pid = cluster.weir.process().pid();
    let (before, since) = (usage::cpu_seconds(pid)?, Instant::now());
    thread::sleep(WATCH);
    sheet.add("sleep.cpu", measured, (usage::cpu_seconds(pid)? - before) * 100.0 / since.elapsed().as_secs_f64());
    sheet.add("sleep.memory", measured, usage::resident_bytes(pid)? / 1e6);

    let end =
        || weir_tests::wire::Wire::connect(&load.bootstrap)?.fetch(&load.topic, 0, 0, 1).map(|it| it.high_watermark);
    let woken = Instant::now();
    let producer: BaseProducer = weir_tests::load::client(&load.bootstrap).create().map_err(io::Error::other)?;
    producer
        .send(BaseRecord::<(), str>::to(&load.topic).partition(0).payload("awake"))
        .map_err(|(it, _)| io::Error::other(it))?;
    while producer.in_flight_count() > 0 && woken.elapsed() < PATIENCE {
        producer.poll(Duration::from_millis(1));
    }
    sheet.add("sleep.wake", measured, woken.elapsed().as_secs_f64());
    let last = weir_tests::wire::Wire::connect(&load.bootstrap)?.fetch(&load.topic, 0, end()? - 1, 1)?.records;
    if !last.is_some_and(|batch| batch.windows(5).any(|bytes| bytes == b"awake")) {
        return Err(io::Error::other("the first record after the sleep was not written"));
    }
    cluster.stop()
}
