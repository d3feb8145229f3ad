//! The cluster suite: three nodes in three zones, and one fault after the other under the load of an idempotent
//! producer and a reader. Every acknowledged record must be there, once, in order, at its acknowledged offset, and the
//! cluster must become whole again by itself. Transactional writers and pipelines run beside that load, and their
//! history must have no anomaly. A queue runs too, and must keep its promises. Where a JVM is installed, its verifiable
//! clients join in, and afterwards Apache Kafka's tool adds and removes a controller.
//!
//! `cluster [FAULTS] [SEED] [RATE]`: FAULTS defaults to the number that CI runs. The seed decides which faults
//! strike which nodes, and when. RATE is the idempotent producer's records a second: a long run needs a low one.
//!
//! `tests/run cluster:bucket` is the same with tiering and encryption, and ends with a restore.

mod fault;
mod voters;

use std::env;
use std::path::Path;
use std::process::ExitCode;
use std::thread;
use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tempfile::TempDir;

use weir_tests::bucket::{Storage, Tiering};
use weir_tests::cluster::Cluster;
use weir_tests::load::{AnyError, Load};
use weir_tests::queue_load::{self, QueueLoad};
use weir_tests::relay::{self, Switcher};
use weir_tests::transactions::{self, TransactionLoad};
use weir_tests::verdict::Verdict;
use weir_tests::verifiable::VerifiableClients;
use weir_tests::verified_load::VerifiedLoad;

use fault::Fault;

const FAULTS: usize = 12;
const NODES: usize = 3;
const TOPIC: &str = "cluster";
const PARTITIONS: i32 = 6;
/// The topic of the JVM's clients.
const VERIFIABLE: &str = "verifiable";
const VERIFIABLE_PARTITIONS: i32 = 3;
/// Records of the idempotent producer in a second, which go to each partition in turn.
const RATE: u32 = 2_000;
/// How long the load runs undisturbed before a fault, at most.
const CALM_MAX_MS: u64 = 600;
/// How long the cluster may take to be whole again after a fault, on a machine that others use too.
const RECOVERY: Duration = Duration::from_secs(60);
/// How long the last flush and the last read may take.
const SETTLE: Duration = Duration::from_secs(120);
/// Texts in a node's log that report a fault.
const COMPLAINTS: [&str; 2] = ["panicked", " ERROR "];

pub(crate) fn main(mut arguments: env::Args, storage: Storage) -> Result<ExitCode, AnyError> {
    let faults: usize = arguments.next().map_or(Ok(FAULTS), |text| text.parse())?;
    let seed = weir_tests::seed::choose(arguments.next())?;
    let pace = Duration::from_secs(1) / arguments.next().map_or(Ok(RATE), |text| text.parse())?.max(1);
    println!("cluster: {faults} faults, seed {seed}");
    let dir = TempDir::new()?;
    let mut verdict = Verdict::new("cluster");
    let outcome = run(dir.path(), storage, faults, seed, pace, &mut verdict);
    if outcome.is_err() || verdict.is_broken() {
        println!("cluster: everything is kept in {}", dir.keep().display());
    }
    outcome?;
    Ok(verdict.finish())
}

fn run(
    dir: &Path,
    storage: Storage,
    faults: usize,
    seed: u64,
    pace: Duration,
    verdict: &mut Verdict,
) -> Result<(), AnyError> {
    let started = Instant::now();
    let tiering = storage.tiering(dir)?;
    let mut cluster = Cluster::start(dir, NODES, &[settings(tiering.as_ref()), relay::settings(dir)].concat())?;
    println!("cluster: {NODES} nodes serve after {:?}", started.elapsed());
    let with_jvm = VerifiableClients::are_installed();
    if !with_jvm {
        println!("cluster: skipped: the JVM's clients and tools are not installed");
    }
    let verifiable = with_jvm.then(|| begin_verifiable(&cluster, &dir.join("jvm"))).transpose()?;
    let switcher = Switcher::begin(&cluster, seed, &[]);
    let queue = QueueLoad::begin(&cluster.bootstrap(), NODES, seed, SETTLE)?;
    let transactions = TransactionLoad::begin(&cluster, seed, SETTLE)?;
    let running = begin(&cluster, pace)?;
    if let Some(tiering) = &tiering {
        let topics =
            transactions::topics().chain(queue_load::TOPICS).chain([TOPIC]).chain(with_jvm.then_some(VERIFIABLE));
        tiering.switch_on(&cluster.bootstrap(), topics)?;
    }
    let mut random = StdRng::seed_from_u64(seed);
    let mut left_broken = Vec::new();
    for number in 0..faults {
        thread::sleep(Duration::from_millis(random.random_range(0..CALM_MAX_MS)));
        let fault = Fault::draw(number, &mut random, cluster.len());
        let told = strike(&mut cluster, &running, fault)?;
        left_broken.extend(told);
    }
    if let Some(switcher) = switcher {
        switcher.end(verdict);
    }
    verdict.check("the cluster is whole again by itself after each fault", &left_broken);
    let disaster =
        tiering.as_ref().map(|it| it.disaster(&Vec::from_iter(cluster.nodes()), it.wait_for_backup()?)).transpose()?;
    transactions.wind_down();
    queue.wind_down();
    if let Some(verifiable) = verifiable {
        verifiable.end(verdict)?;
    }
    running.end(verdict)?;
    transactions.end_after(disaster.as_ref(), faults, verdict)?;
    queue.end(verdict)?;
    let mut complaints = cluster.complaints(&COMPLAINTS)?;
    complaints.retain(|line| !line.contains(queue_load::EXPECTED_ERROR));
    verdict.check("no node has anything to complain of", &complaints);
    if let Some(tiering) = tiering {
        return tiering.lose_and_restore(&cluster.bootstrap(), || cluster.lose(), NODES, verdict);
    }
    drop(cluster);
    if with_jvm && !relay::is_on() {
        voters::run(&dir.join("voters"), verdict)?;
    }
    Ok(())
}

fn settings(tiering: Option<&Tiering>) -> Vec<String> {
    let settings = ["default.replication.factor=3", "min.insync.replicas=2", "offsets.topic.num.partitions=4"];
    settings
        .into_iter()
        .chain(transactions::SETTINGS)
        .chain(queue_load::SETTINGS)
        .map(str::to_owned)
        .chain(tiering.into_iter().flat_map(Tiering::settings))
        .collect()
}

fn begin(cluster: &Cluster, pace: Duration) -> Result<VerifiedLoad, AnyError> {
    let load = Load { pace: Some(pace), ..load(cluster, TOPIC, PARTITIONS) };
    load.create_topic(i32::try_from(NODES)?, &[("segment.bytes", "4194304")])?;
    cluster.watch().wait_until_whole(TOPIC, RECOVERY)?;
    VerifiedLoad::begin(load)
}

fn begin_verifiable(cluster: &Cluster, dir: &Path) -> Result<VerifiableClients, AnyError> {
    load(cluster, VERIFIABLE, VERIFIABLE_PARTITIONS).create_topic(i32::try_from(NODES)?, &[])?;
    cluster.watch().wait_until_whole(VERIFIABLE, RECOVERY)?;
    VerifiableClients::begin(&cluster.bootstrap(), VERIFIABLE, dir, SETTLE)
}

fn load(cluster: &Cluster, topic: &str, partitions: i32) -> Load {
    Load {
        bootstrap: cluster.bootstrap(),
        topic: topic.to_owned(),
        partitions,
        // A node that does not answer must not fill the queue, which would hold up the records for others.
        producer: vec![("queue.buffering.max.messages", "1000000".into()), ("request.timeout.ms", "1000".into())],
        pace: None,
        settle: SETTLE,
    }
}

/// Causes a fault and mends it; returns the error if the cluster is not whole again in time.
fn strike(cluster: &mut Cluster, running: &VerifiedLoad, fault: Fault) -> Result<Option<String>, AnyError> {
    // Every node leads its share, so that a fault of any node interrupts writes.
    cluster.watch().return_leaders(TOPIC, RECOVERY)?;
    running.gaps().begin();
    let victim = fault.strike(cluster)?;
    let mended = Instant::now();
    // A fault before all replicas are in sync again could destroy the last copy of a record.
    let whole = cluster.watch().wait_until_all_whole(RECOVERY);
    let (whole_after, gap) = (mended.elapsed(), running.longest_gap());
    println!("cluster: {fault} of {victim}: whole {whole_after:?} after it ended, longest gap of writes {gap:?}");
    Ok(whole.err().map(|error| format!("{fault} of {victim}: {error}")))
}
