//! `weir serve --temporary` as a test's fixture uses it: from the start of the process until a group has read a record.

use std::io::{self, BufRead, BufReader};
use std::iter;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use serde::Deserialize;
use weir_tests::load::AnyError;
use weir_tests::paths;
use weir_wait::PATIENCE;

use super::Bench;
use super::idle::ms;
use crate::report::{Measured, Sheet};

const TOPIC: &str = "purchases";

#[derive(Deserialize)]
struct Addresses {
    bootstrap: String,
}

pub(super) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let folder = tempfile::tempdir_in(bench.work_dir)?;
    let mut command = Command::new(paths::weir_binary());
    command.args(["serve", "--temporary"]).env("TMPDIR", folder.path()).stdout(Stdio::piped()).stderr(Stdio::null());
    for _ in 0..bench.options.repeat() {
        let started = Instant::now();
        let mut broker = command.spawn()?;
        let outcome = write_and_read(&mut broker, |key| sheet.add(key, measured, ms(started.elapsed())));
        broker.kill()?;
        broker.wait()?;
        outcome.map_err(|error| io::Error::other(error.to_string()))?;
    }
    Ok(())
}

/// Calls `reached` with the key of each figure. The clients have their default settings.
fn write_and_read(broker: &mut Child, mut reached: impl FnMut(&str)) -> Result<(), AnyError> {
    let mut line = String::new();
    BufReader::new(broker.stdout.as_mut().ok_or("the broker has no output")?).read_line(&mut line)?;
    let Addresses { bootstrap } = serde_json::from_str(&line)?;
    reached("temporary.ready");

    let mut config = ClientConfig::new();
    let producer: BaseProducer = config.set("bootstrap.servers", bootstrap).create()?;
    producer.send(BaseRecord::<(), str>::to(TOPIC).payload("tea")).map_err(|(error, _)| error)?;
    // This binding's `flush` waits in steps of 100 ms.
    while producer.in_flight_count() > 0 {
        producer.poll(Duration::from_millis(1));
    }
    reached("temporary.written");

    let consumer: BaseConsumer = config.set("group.id", "shipping").set("auto.offset.reset", "earliest").create()?;
    consumer.subscribe(&[TOPIC])?;
    // A poll also ends without a record after a rebalance.
    let deadline = Instant::now() + PATIENCE;
    let polls = iter::from_fn(|| Some(consumer.poll(deadline.checked_duration_since(Instant::now())?)));
    polls.flatten().next().ok_or("the group gets no record")??;
    reached("temporary.read");
    Ok(())
}
