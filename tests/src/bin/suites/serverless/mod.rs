//! The serverless suite: clusters that add and remove real processes under a verified load.
//!
//! `serverless [EVENTS] [SEED]`: EVENTS is the number of times that three nodes scale, and defaults to the number that
//! CI runs. The seed decides on the sizes, and on the brokers that are killed.

mod laptop;
mod zones;

use std::env;
use std::process::ExitCode;
use std::time::Duration;

use tempfile::TempDir;
use weir_tests::group_load::{Group, GroupLoad};
use weir_tests::load::{AnyError, Load};
use weir_tests::verdict::Verdict;

const EVENTS: usize = 4;
const PARTITIONS: i32 = 12;
/// Time between two records of the load.
const PACE: Duration = Duration::from_millis(4);
/// The bytes a second of that load, with the heads of its batches.
const LOAD_BYTES_PER_S: f64 = 146_000.0;
/// How long a cluster may take to reach a size, and the last flush and the last read.
const SETTLE: Duration = Duration::from_secs(120);
/// Texts in a broker's log that report a fault.
const COMPLAINTS: [&str; 3] = ["panicked", "goes offline", " ERROR "];

pub(crate) fn main(mut arguments: env::Args) -> Result<ExitCode, AnyError> {
    let events: usize = arguments.next().map_or(Ok(EVENTS), |text| text.parse())?;
    let seed = weir_tests::seed::choose(arguments.next())?;
    println!("serverless: {events} events, seed {seed}");
    let dir = TempDir::new()?;
    let mut verdict = Verdict::new("serverless");
    let outcome = laptop::run(&dir.path().join("laptop"), &mut verdict)
        .and_then(|()| zones::run(&dir.path().join("zones"), events, seed, &mut verdict));
    if outcome.is_err() || verdict.is_broken() {
        println!("serverless: everything is kept in {}", dir.keep().display());
    }
    outcome?;
    Ok(verdict.finish())
}

fn load(bootstrap: &str) -> Load {
    let (bootstrap, topic) = (bootstrap.to_owned(), "orders".to_owned());
    Load { bootstrap, topic, partitions: PARTITIONS, producer: Vec::new(), pace: Some(PACE), settle: SETTLE }
}

/// Has a group read the load's topic.
fn begin_group(load: &Load, is_of_consumer_protocol: bool) -> Result<GroupLoad, AnyError> {
    GroupLoad::begin(&Group {
        bootstrap: load.bootstrap.clone(),
        id: format!("readers-{is_of_consumer_protocol}"),
        is_of_consumer_protocol,
        topic: load.topic.clone(),
        partitions: load.partitions,
        settle: SETTLE,
    })
}

/// The capacity of a broker at which the load, with so many replicas, needs about so many brokers.
fn capacity_for(brokers: usize, replicas: usize) -> u64 {
    const USABLE: f64 = 0.85;
    (LOAD_BYTES_PER_S * replicas as f64 / USABLE / (brokers as f64 - 0.5)) as u64
}
