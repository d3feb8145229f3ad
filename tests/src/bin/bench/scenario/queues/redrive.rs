//! A million dead letters are redriven: the time of the command, and the memory of the revived records.

use std::io;
use std::time::{Duration, Instant};

use tokio::runtime::Runtime;
use weir_client::{ShareConfig, ShareConsumer};
use weir_protocol::share::AcknowledgeType;
use weir_tests::process::output_of;
use weir_tests::weir;
use weir_wait::try_until;

use super::fill;
use crate::load::{self, PATIENCE, VALUE_BYTES, queue};
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::subject::Subject;

const QUEUE: &str = "jobs";

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let count = bench.options.waiting_records();
    let mut subject = Subject::start(measured, bench.work_dir, &[])?;
    let bootstrap = subject.bootstrap();
    let run = |line: &str| output_of(&mut weir::command(&bootstrap, line));
    let until_it_has = |part: &str| {
        try_until(PATIENCE, || {
            let described: serde_json::Value = serde_json::from_str(&run(&format!("queue describe {QUEUE} -o json"))?)?;
            if described[part] == count && described["dying"] == 0 {
                Ok(())
            } else {
                Err(io::Error::other(described.to_string()))
            }
        })
    };
    run(&format!("queue create {QUEUE} --partitions 1"))?;
    load::run(&subject.load(fill(QUEUE, 1, (count * VALUE_BYTES) as u64)))?;
    Runtime::new()?.block_on(reject(&bootstrap, count))?;
    until_it_has("dead")?;
    // A restart frees the memory of the rejections.
    subject = subject.stop()?.1.start()?;
    until_it_has("dead")?;
    let before = subject.resident_bytes()?;

    let started = Instant::now();
    run(&format!("queue redrive {QUEUE}"))?;
    sheet.add("redrive.seconds", measured, started.elapsed().as_secs_f64());
    until_it_has("waiting")?;
    sheet.add("redrive.memory", measured, (subject.resident_bytes()? - before) / 1e6);
    subject.discard()
}

async fn reject(bootstrap: &str, mut count: usize) -> io::Result<()> {
    let client = queue::connect(bootstrap).await?;
    let mut consumer = ShareConsumer::new(&client, QUEUE, [QUEUE.into()].into(), ShareConfig::default());
    while count > 0 {
        for records in consumer.poll(count.min(2_000), Duration::from_secs(1)).await.map_err(io::Error::other)?.acquired
        {
            count -= records.records.len();
            consumer.acknowledge_all(&records, AcknowledgeType::Reject);
        }
    }
    consumer.close().await;
    Ok(())
}
