//! The schemas suite: real serializers at the registry and at topics that validate payloads, on three nodes under kills.
//!
//! - `shape`: the schemas and values of a round; `driver`: a client's process; `round`: what the clients do with them.
//! - `faults`: the kills, and the registrations that race them.
//! - `java_avro`: verdicts and printed texts, compared with those of Java's Avro library.

mod driver;
mod faults;
mod java_avro;
mod round;
mod shape;

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use tempfile::TempDir;

use weir_tests::cluster::Cluster;
use weir_tests::load::AnyError;
use weir_tests::registrations::Registrations;
use weir_tests::verdict::Verdict;
use weir_wait::PATIENCE;

use driver::Driver;
use round::Round;

const NODES: usize = 3;
const SETTINGS: [&str; 3] =
    ["auto.create.topics.enable=false", "min.insync.replicas=2", "broker.session.timeout.ms=4000"];

/// Runs the clients of the schema registry at three nodes that are killed meanwhile.
#[derive(Debug, Parser)]
struct Options {
    /// The clients go on until so many kills are over.
    #[arg(default_value_t = 20)]
    kills: usize,
    /// The number of pairs of Avro schemas.
    #[arg(long, default_value_t = 1_000)]
    pairs: usize,
    /// The seed of the pairs and of the kills; by default `WEIR_TESTS_SEED`, or a random one.
    #[arg(long)]
    seed: Option<u64>,
}

pub(crate) fn main(arguments: std::env::Args) -> Result<ExitCode, AnyError> {
    let options = Options::parse_from(std::iter::once("schemas".to_owned()).chain(arguments));
    let (dir, mut verdict) = (TempDir::new()?, Verdict::new("schemas"));
    let outcome = run(&options, dir.path(), &mut verdict);
    verdict.check("the suite can do its work", &Vec::from_iter(outcome.err().map(|error| error.to_string())));
    if verdict.is_broken() {
        println!("schemas: everything is kept in {}", dir.keep().display());
    }
    Ok(verdict.finish())
}

fn run(options: &Options, dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let seed = options.seed.map_or_else(|| weir_tests::seed::choose(None), Ok)?;
    println!("schemas: {} kills, seed {seed}", options.kills);
    let mut drivers = Driver::start_all(dir)?;
    let mut cluster = Cluster::start(dir, NODES, &SETTINGS.map(str::to_owned))?;
    let (registry, bootstrap) = (Registrations::new(&cluster, PATIENCE), cluster.bootstrap());
    let mut rounds = 0;
    let mut play = |patience, verdict: &mut Verdict| {
        rounds += 1;
        Round { bootstrap: &bootstrap, registry: &registry, patience }.play(rounds, dir, &mut drivers, verdict)
    };
    // Without a fault no client may see an error, not even in the race to create the registry's topic.
    play(Duration::ZERO, verdict)?;
    if !verdict.is_broken() {
        faults::during(&mut cluster, &registry, options.kills, seed, || play(PATIENCE, verdict))?;
    }
    println!("schemas: {rounds} rounds of {} clients, beside {} other registrations", drivers.len(), registry.count());
    java_avro::compare(&registry, seed, options.pairs, verdict)?;
    registry.check(verdict);
    // Now every node must rebuild its state from the topic.
    cluster.lose()?;
    cluster.start_all()?;
    registry.register("last", "string")?;
    registry.check(verdict);
    verdict.check("no node has anything to complain of", &cluster.complaints(&["panicked", " ERROR "])?);
    Ok(())
}
