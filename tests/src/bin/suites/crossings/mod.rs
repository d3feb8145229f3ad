//! The crossings suite: administrative operations that overlap, repeat and are taken back, on one node and on three,
//! under a verified load of plain, keyed and transactional writers, of both kinds of consumer group and of a queue.
//!
//! ```text
//! seed ──► schedule ──► round: every operation, each on a thread of its own ──► checks ──► next round
//! ```
//!
//! - `operations`: the list. A new operation is a function and a row there.
//! - `schedule`: the moments of a round; `run`: the rounds of one cluster; `checks`: the rules after each round.
//! - `stage`: the cluster as operations see it; `site`: one of its nodes; `fleet`: the brokers that it adds;
//!   `commands`: the `weir` commands; `loads`: topics and clients; `notes`: records over HTTP;
//!   `deliveries`: tables, files, a topic and an endpoint; `links`: copies of a second cluster;
//!   `journal`: what happened when.
//!
//! A cluster with a bucket is encrypted, tiers half of its topics, and ends with two restores: from a
//! copy of the bucket that was taken in a round, and from the bucket after the load has ended. A cluster in
//! serverless mode has a bucket too, and ends with the second restore alone.
//!
//! The seed decides the schedule and the random numbers of each operation. It does not decide the nodes' timing.

mod checks;
mod commands;
mod deliveries;
mod fleet;
mod journal;
mod links;
mod loads;
mod notes;
mod operations;
mod run;
mod schedule;
mod site;
mod stage;

use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use clap::builder::PossibleValuesParser;

use weir_tests::bucket::Storage;
use weir_tests::load::AnyError;
use weir_tests::verdict::Verdict;

use operations::{OPERATIONS, Operation};
use run::Run;
use stage::Mode;

/// The longest life of a cluster. Its logs and the models grow all the time, and a failure should be quick to repeat.
const LIFE_MAX: Duration = Duration::from_secs(600);

/// Crosses administrative operations with each other, under a verified load.
#[derive(Debug, Parser)]
struct Options {
    /// The time for all rounds. Every cluster has at least one round.
    #[arg(default_value_t = 2)]
    minutes: u32,
    /// The seed of the schedule; by default `WEIR_TESTS_SEED`, or a random one.
    #[arg(long)]
    seed: Option<u64>,
    /// Only clusters of so many nodes.
    #[arg(long, value_parser = ["1", "3"])]
    nodes: Option<String>,
    /// Only clusters that are plain, or only encrypted ones with a bucket. By default the sizes take turns at both.
    #[arg(long, value_parser = ["plain", "bucket"])]
    storage: Option<String>,
    /// Only clusters in this mode. A serverless one has a bucket and three nodes, unless other options say otherwise.
    #[arg(long)]
    mode: Option<Mode>,
    /// Only these operations.
    #[arg(long, value_delimiter = ',', value_parser = names())]
    only: Vec<String>,
    /// All operations but these.
    #[arg(long, value_delimiter = ',', value_parser = names())]
    without: Vec<String>,
    /// Leave out all loads but the keyed one, which slows down with the machine.
    #[arg(long)]
    keyed_only: bool,
}

fn names() -> PossibleValuesParser {
    PossibleValuesParser::new(OPERATIONS.iter().map(|operation| operation.name))
}

pub(crate) fn main(arguments: std::env::Args) -> Result<ExitCode, AnyError> {
    let mut options = Options::parse_from(std::iter::once("crossings".to_owned()).chain(arguments));
    if weir_tests::relay::is_on() {
        options.nodes = Some("3".to_owned());
        options.storage = Some("bucket".to_owned());
    }
    let first_seed = options.seed.map_or_else(|| weir_tests::seed::choose(None), Ok)?;
    println!("crossings: {} minutes, seed {first_seed}", options.minutes);
    let is_chosen = |name: &str| {
        let is_in = |names: &[String]| names.iter().any(|it| it == name);
        (options.only.is_empty() || is_in(&options.only)) && !is_in(&options.without)
    };
    let only_nodes = options.nodes.as_deref().map(str::parse::<usize>).transpose()?;
    // The numbers of nodes, their mode, and their shares of the time.
    let mut sizes = vec![(1, Mode::Fixed, 2_u32), (3, Mode::Fixed, 4), (only_nodes.unwrap_or(3), Mode::Serverless, 1)];
    sizes.retain(|(nodes, mode, _)| {
        only_nodes.is_none_or(|it| it == *nodes) && options.mode.is_none_or(|it| it == *mode)
    });
    let share = Duration::from_secs(60) * options.minutes / sizes.iter().map(|(.., shares)| shares).sum::<u32>();
    let longest = sizes.iter().map(|(.., shares)| share * *shares).max().unwrap_or_default();
    let lives = longest.as_secs().div_ceil(LIFE_MAX.as_secs()).max(1) as u32;

    let mut verdict = Verdict::new("crossings");
    for life in 0..lives {
        for &(nodes, mode, shares) in &sizes {
            let has_turn = mode == Mode::Serverless || (nodes > 1) == life.is_multiple_of(2);
            let has_bucket = options.storage.as_ref().map_or(has_turn, |it| it == "bucket");
            let fits = |it: &Operation| {
                let has_needs = (has_bucket || !it.needs_bucket) && !(options.keyed_only && it.needs_loads);
                it.least_nodes <= nodes && has_needs && it.mode.is_none_or(|it| it == mode)
            };
            let operations = OPERATIONS.iter().filter(|it| fits(it) && is_chosen(it.name)).collect();
            let storage = if has_bucket { Storage::Bucket } else { Storage::Plain };
            let (seed, time) = (first_seed.wrapping_add(life.into()), share * shares / lives);
            let run = Run { nodes, storage, mode, seed, time, operations, is_keyed_only: options.keyed_only };
            run.carry_out(&mut verdict)?;
        }
    }
    Ok(verdict.finish())
}
