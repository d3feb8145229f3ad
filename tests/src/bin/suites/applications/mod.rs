//! The applications suite: Kafka Connect and a Kafka Streams application with state, at three nodes whose log cleaners
//! never rest. Both keep their state in compacted topics. One after the other, they and the nodes are stopped or killed
//! and started again. Nothing that was replaced or deleted may come back, and nothing else may be missing.
//!
//! `applications [MINUTES] [SEED]`: an hour by default. The seed decides when what is struck.
//!
//! `applications --frameworks [NAME...]` is the suite of [`frameworks`].

pub(crate) mod application;
mod connect;
pub(crate) mod frameworks;
mod streams;
mod worker;

use std::env;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tempfile::TempDir;

use weir_tests::cleaned::cleaned_to;
use weir_tests::cluster::Cluster;
use weir_tests::load::{AnyError, Load};
use weir_tests::verdict::Verdict;
use weir_wait::PATIENCE;

use connect::{Connect, LINES};
use streams::{CHANGELOG, FOLLOWED, NUMBERS};

const MINUTES: u64 = 60;
pub(crate) const NODES: usize = 3;
/// Partitions of each topic that has several.
const PARTITIONS: i32 = 4;
/// Settings of the nodes: segments of a second, which are cleaned at once. Tombstones live for a minute, in which every
/// reader must have passed them.
const SETTINGS: [&str; 9] = [
    "default.replication.factor=3",
    "min.insync.replicas=2",
    "offsets.topic.num.partitions=4",
    "offsets.topic.replication.factor=3",
    "log.roll.ms=1000",
    "log.cleaner.backoff.ms=100",
    "log.cleaner.min.cleanable.ratio=0.01",
    "log.cleaner.delete.retention.ms=60000",
    "log.segment.delete.delay.ms=1000",
];
/// Topics that are not compacted do not need small segments.
const LARGE_SEGMENTS: (&str, &str) = ("segment.ms", "604800000");
/// Topics in which the applications and their groups keep their state.
const COMPACTED: [&str; 6] =
    ["__consumer_offsets", "connect-configs", "connect-offsets", "connect-status", CHANGELOG, FOLLOWED];
/// Time between a recovery and the next restart, in milliseconds.
const CALM_MS: std::ops::Range<u64> = 3_000..15_000;
/// Texts in a node's log that report a fault.
const COMPLAINTS: [&str; 2] = ["panicked", " ERROR "];

pub(crate) fn main(arguments: env::Args) -> Result<ExitCode, AnyError> {
    let mut arguments = arguments.peekable();
    if arguments.next_if_eq("--frameworks").is_some() {
        return frameworks::run(&arguments.collect::<Vec<String>>());
    }
    let minutes: u64 = arguments.next().map_or(Ok(MINUTES), |text| text.parse())?;
    let seed = weir_tests::seed::choose(arguments.next())?;
    println!("applications: {minutes} minutes, seed {seed}");
    let dir = TempDir::new()?;
    let mut verdict = Verdict::new("applications");
    let outcome = run(dir.path(), Duration::from_secs(minutes * 60), seed, &mut verdict);
    if outcome.is_err() || verdict.is_broken() {
        println!("applications: everything is kept in {}", dir.keep().display());
    }
    outcome?;
    Ok(verdict.finish())
}

fn run(dir: &Path, length: Duration, seed: u64, verdict: &mut Verdict) -> Result<(), AnyError> {
    let mut cluster = Cluster::start(dir, NODES, &SETTINGS.map(str::to_owned))?;
    let bootstrap = cluster.bootstrap();
    create_topics(&cluster)?;
    let mut connect = Connect::start(&bootstrap, &dir.join("connect"))?;
    let mut streams = streams::start(&bootstrap, dir)?;
    let goes_on = Arc::new(AtomicBool::new(true));
    let writer = connect.spawn_writer(Arc::clone(&goes_on));
    let sender = streams::spawn_sender(&bootstrap, Arc::clone(&goes_on));

    let mut random = StdRng::seed_from_u64(seed);
    let started = Instant::now();
    let mut restarts = 0;
    while started.elapsed() < length {
        thread::sleep(Duration::from_millis(random.random_range(CALM_MS)));
        connect.replace_connector()?;
        let kill = random.random_bool(0.5);
        let struck = match restarts % 3 {
            0 => {
                connect.restart(kill)?;
                "Kafka Connect".to_owned()
            }
            1 => {
                streams.restart(kill)?;
                "the Streams application".to_owned()
            }
            _ => restart_node(&mut cluster, random.random_range(0..NODES), kill)?,
        };
        let recovering = Instant::now();
        connect.wait_until_at_work()?;
        restarts += 1;
        let end = if kill { "killed" } else { "stopped" };
        println!("applications: {struck} was {end}; the connectors work after {:?}", recovering.elapsed());
    }

    goes_on.store(false, Ordering::Relaxed);
    let lines = writer.join().map_err(|_| "the writer of lines died")??;
    let numbers = sender.join().map_err(|_| "the sender of numbers died")??;
    connect.check(lines, restarts, verdict)?;
    streams::check(&bootstrap, numbers, verdict)?;
    verdict.check("every compacted topic was cleaned at every node", &never_cleaned(&mut cluster)?);
    verdict.check("no node has anything to complain of", &cluster.complaints(&COMPLAINTS)?);
    Ok(())
}

/// Creates the topics that the applications do not create themselves.
fn create_topics(cluster: &Cluster) -> Result<(), AnyError> {
    let topics = [
        (LINES, 1, LARGE_SEGMENTS),
        (NUMBERS, PARTITIONS, LARGE_SEGMENTS),
        (FOLLOWED, PARTITIONS, ("cleanup.policy", "compact")),
    ];
    for (topic, partitions, config) in topics {
        create_topic(cluster, topic, partitions, &[config], PATIENCE)?;
    }
    Ok(())
}

/// Creates a topic with a replica at each node, and waits until all are in sync.
pub(crate) fn create_topic(
    cluster: &Cluster,
    topic: &str,
    partitions: i32,
    configs: &[(&str, &str)],
    settle: Duration,
) -> Result<(), AnyError> {
    let bootstrap = cluster.bootstrap();
    let load = Load { bootstrap, topic: topic.to_owned(), partitions, producer: Vec::new(), pace: None, settle };
    load.create_topic(i32::try_from(NODES)?, configs)?;
    Ok(cluster.watch().wait_until_whole(topic, settle)?)
}

/// Stops or kills a node and starts it again; returns its name once every partition is whole.
fn restart_node(cluster: &mut Cluster, index: usize, kill: bool) -> Result<String, AnyError> {
    let node = cluster.node(index);
    if kill {
        node.kill()?;
    } else {
        node.stop()?;
    }
    node.start(PATIENCE)?;
    cluster.watch().wait_until_all_whole(PATIENCE)?;
    Ok(format!("node {}", index + 1))
}

/// Compacted topics without a cleaned partition at some node.
fn never_cleaned(cluster: &mut Cluster) -> Result<Vec<String>, AnyError> {
    let mut found = Vec::new();
    for index in 0..cluster.len() {
        let data_dir = cluster.node(index).options().data_dir();
        for topic in COMPACTED {
            let mut cleaned = 0;
            for partition in 0..PARTITIONS {
                cleaned = cleaned.max(cleaned_to(&data_dir, topic, partition)?);
            }
            if cleaned == 0 {
                found.push(format!("{topic} at node {}", index + 1));
            }
        }
    }
    Ok(found)
}
