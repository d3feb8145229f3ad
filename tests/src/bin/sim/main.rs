//! The simulator: the cores of replication and of the controller, and both coordinators, under a seeded scheduler
//! that causes faults of every kind.
//!
//! `sim [--seeds N] [--first SEED]` runs seeds and reports each that breaks a rule; a seed replays to the byte. Then it
//! plants bugs, one for each rule, and fails if one of them is not found; `sim --plant BUG` plants only that one. The
//! real log, the network and the Raft quorum are not in this world: they have suites of their own.
//!
//! [`transaction`] is the same world with other clients, and with real logs at the leaders, and [`maintenance`] is that world with
//! planned changes in place of faults. [`cleaning`] is another world,
//! which has real logs and their cleaner, [`tiering`] has real logs and a bucket, [`scaling`] is that of serverless
//! mode and the balancer, [`queue`] that of share partitions, [`relay`] that of zones, and [`undo`] that of deletions.
//! `--scene` runs only one of them.

mod broker;
mod checker;
mod cleaning;
mod controller;
mod coordination;
mod cuts;
mod directories;
mod faults;
mod group;
mod healed;
mod maintenance;
mod message;
mod metadata_rules;
mod model_log;
mod plain_controller;
mod planted;
mod queue;
mod registration;
mod relay;
mod replica;
mod scaling;
mod schedule;
mod scratch;
mod stored;
mod tiering;
mod topics;
mod transaction;
mod undo;
mod world;

use std::num::NonZero;
use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use clap::{Parser, ValueEnum};
use rustix::time::{ClockId, clock_gettime};

use crate::planted::Bug;

/// Number of seeds within which a planted bug must be found.
const SEEDS_FOR_A_BUG: u64 = 1_000;
/// Where all worlds run, the smaller ones have these parts of the time.
const SECONDS_PER_CLEANING_SECOND: u64 = 6;
const SECONDS_PER_TRANSACTIONS_SECOND: u64 = 11;
const SECONDS_PER_SCALING_SECOND: u64 = 11;
const SECONDS_PER_TIERING_SECOND: u64 = 11;
const SECONDS_PER_QUEUE_SECOND: u64 = 22;
const SECONDS_PER_RELAY_SECOND: u64 = 45;
const SECONDS_PER_MAINTENANCE_SECOND: u64 = 22;
const SECONDS_PER_UNDO_SECOND: u64 = 22;

/// One of the simulated worlds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Scene {
    /// Brokers, a controller and groups, with faults of every kind.
    Cluster,
    /// Brokers, a controller and transactions, with the faults that lose no committed record.
    Transactions,
    /// Brokers and a controller, with hand-overs for planned changes of every kind.
    Maintenance,
    /// Replicas of real logs that are cleaned at different times.
    Cleaning,
    /// A cluster that adds and removes brokers through a provisioner that cannot be trusted.
    Scaling,
    /// A fixed cluster that balances itself beside an operator.
    Balancer,
    /// Replicas of real logs whose records move to a bucket, with unclean elections too.
    Tiering,
    /// Share partitions and their stored state, with members, leaders and a coordinator that fail.
    Queue,
    /// Records that travel between zones through a store that fails.
    Relay,
    /// Deletions of every kind that are undone, purged or become final.
    Undo,
}

/// Runs the simulator.
#[derive(Debug, Parser)]
#[command(name = "sim")]
struct Options {
    /// How many seeds to run; by default as many as fit into `--seconds`.
    #[arg(long)]
    seeds: Option<u64>,
    /// The first seed.
    #[arg(long, default_value_t = 1)]
    first: u64,
    /// Seconds of processor time for each thread, where `--seeds` is not given.
    #[arg(long, default_value_t = 45)]
    seconds: u64,
    /// Run only this world.
    #[arg(long, value_enum)]
    scene: Option<Scene>,
    /// Run only the first seed, and print its faults and the metadata records that follow, or the steps of the logs.
    #[arg(long)]
    trace: bool,
    /// Plant this bug, and report whether it is found.
    #[arg(long, value_enum)]
    plant: Option<Bug>,
}

fn main() -> ExitCode {
    let options = Options::parse();
    let mut tally = Tally::default();
    match options.plant {
        _ if options.trace => tally.count(trace(&options)),
        Some(bug) => tally.count(in_runtime(|| find(bug))),
        None => {
            let is_meant = |scene: &&Scene| options.scene.is_none_or(|only| only == **scene);
            Scene::value_variants().iter().filter(is_meant).for_each(|scene| run_scene(*scene, &options, &mut tally));
        }
    }
    println!("sim: {} passed, {} failed", tally.passed, tally.failed);
    if tally.failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn trace(options: &Options) -> Result<(), String> {
    match options.scene {
        Some(Scene::Cleaning) => cleaning::trace(options.first).map(drop),
        Some(Scene::Scaling) => scaling::trace(options.first).map(drop),
        Some(Scene::Balancer) => scaling::fixed::run(options.first, options.plant, true).map(drop),
        Some(Scene::Tiering) => tiering::trace(options.first).map(drop),
        Some(Scene::Queue) => queue::trace(options.first).map(drop),
        Some(Scene::Relay) => relay::run(options.first, options.plant, true).map(drop),
        Some(Scene::Undo) => undo::run(options.first, options.plant, true).map(drop),
        scene => in_runtime(|| world::trace(scene.unwrap_or(Scene::Cluster), options.first)).map(drop),
    }
}

/// Runs seeds of a world, checks that they replay, and plants its bugs.
fn run_scene(scene: Scene, options: &Options, tally: &mut Tally) {
    match scene {
        Scene::Cluster | Scene::Transactions | Scene::Maintenance => {
            let (how, outcomes) = run_seeds(scene, options, |seed| world::run(scene, seed, None), tally);
            let mut sum = world::Outcome::default();
            outcomes.iter().for_each(|outcome| sum.add(outcome));
            let world::Outcome { events, acknowledged, answered, ended, faults, .. } = sum;
            let work = match scene {
                Scene::Transactions => format!("{ended} transactions ended"),
                _ => format!("{acknowledged} records acknowledged and kept, {answered} answers to groups"),
            };
            println!("{how}: {faults} faults, {events} events, {work}");
            tally.count(in_runtime(|| replays(options.first, |seed| world::run(scene, seed, None))));
        }
        Scene::Cleaning => {
            let (how, outcomes) = run_seeds(scene, options, |seed| cleaning::run(seed, None), tally);
            let mut sum = cleaning::Outcome::default();
            outcomes.iter().for_each(|outcome| sum.add(outcome));
            let cleaning::Outcome { committed, passes, removed, .. } = sum;
            println!("{how}: {committed} batches committed, {passes} passes of cleaners, {removed} records removed");
            tally.count(replays(options.first, |seed| cleaning::run(seed, None)));
        }
        Scene::Scaling => {
            let (how, outcomes) = run_seeds(scene, options, |seed| scaling::run(seed, None), tally);
            let mut sum = scaling::Outcome::default();
            outcomes.iter().for_each(|outcome| sum.add(outcome));
            let scaling::Outcome { faults, added, retired, moves, calls } = sum;
            println!("{how}: {faults} faults, {added} brokers added, {retired} retired, {moves} moves, {calls} calls");
            tally.count(replays(options.first, |seed| scaling::run(seed, None)));
        }
        Scene::Balancer => {
            let (how, outcomes) = run_seeds(scene, options, |seed| scaling::fixed::run(seed, None, false), tally);
            println!("{how}: {} moves started or cancelled", outcomes.iter().sum::<usize>());
            tally.count(replays(options.first, |seed| scaling::fixed::run(seed, None, false)));
        }
        Scene::Tiering => {
            let (how, outcomes) = run_seeds(scene, options, |seed| tiering::run(seed, None), tally);
            let mut sum = tiering::Outcome::default();
            outcomes.iter().for_each(|outcome| sum.add(outcome));
            println!("{how}: {sum}");
            tally.count(replays(options.first, |seed| tiering::run(seed, None)));
        }
        Scene::Relay => {
            let (how, outcomes) = run_seeds(scene, options, |seed| relay::run(seed, None, false), tally);
            println!("{how}: {} batches reached a follower through the store", outcomes.iter().sum::<usize>());
            tally.count(replays(options.first, |seed| relay::run(seed, None, false)));
        }
        Scene::Undo => {
            let (how, outcomes) = run_seeds(scene, options, |seed| undo::run(seed, None, false), tally);
            println!("{how}: {} changes undone", outcomes.iter().sum::<usize>());
            tally.count(replays(options.first, |seed| undo::run(seed, None, false)));
        }
        Scene::Queue => {
            let (how, outcomes) = run_seeds(scene, options, |seed| queue::run(seed, None), tally);
            let mut sum = queue::Outcome::default();
            outcomes.iter().for_each(|outcome| sum.add(outcome));
            println!("{how}: {sum}");
            tally.count(replays(options.first, |seed| queue::run(seed, None)));
        }
    }
    for bug in Bug::all().iter().filter(|bug| bug.scene() == scene) {
        tally.count(in_runtime(|| find(*bug)));
    }
}

/// Runs `act` in a runtime with timers, which the coordinators need for their limits on waiting. The limits are in
/// real time, and never expire because nothing drives the runtime.
fn in_runtime<T>(act: impl FnOnce() -> T) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    let runtime = runtime.expect("a runtime without threads");
    let _entered = runtime.enter();
    act()
}

#[derive(Default)]
struct Tally {
    passed: u64,
    failed: u64,
}

impl Tally {
    fn count(&mut self, outcome: Result<(), String>) {
        match outcome {
            Ok(()) => self.passed += 1,
            Err(why) => {
                println!("FAILED: {why}");
                self.failed += 1;
            }
        }
    }
}

/// Runs many seeds of a world as one test, and reports each that fails. Returns the outcomes of the others, and how
/// many seeds ran in which time.
fn run_seeds<T: Send>(
    scene: Scene,
    options: &Options,
    run: impl Fn(u64) -> Result<T, String> + Sync,
    tally: &mut Tally,
) -> (String, Vec<T>) {
    let seconds = match (options.scene, scene) {
        (None, Scene::Cleaning) => options.seconds / SECONDS_PER_CLEANING_SECOND,
        (None, Scene::Transactions) => options.seconds / SECONDS_PER_TRANSACTIONS_SECOND,
        (None, Scene::Scaling | Scene::Balancer) => options.seconds / SECONDS_PER_SCALING_SECOND,
        (None, Scene::Tiering) => options.seconds / SECONDS_PER_TIERING_SECOND,
        (None, Scene::Queue) => options.seconds / SECONDS_PER_QUEUE_SECOND,
        (None, Scene::Relay) => options.seconds / SECONDS_PER_RELAY_SECOND,
        (None, Scene::Maintenance) => options.seconds / SECONDS_PER_MAINTENANCE_SECOND,
        (None, Scene::Undo) => options.seconds / SECONDS_PER_UNDO_SECOND,
        _ => options.seconds,
    };
    let (started, next) = (Instant::now(), AtomicU64::new(options.first));
    let take = || {
        let seed = next.fetch_add(1, Ordering::Relaxed);
        // By the thread's own clock, so that a busy machine tries no fewer seeds.
        let worked = clock_gettime(ClockId::ThreadCPUTime).tv_sec.unsigned_abs();
        let is_over = options.seeds.map_or(worked >= seconds, |most| seed - options.first >= most);
        (!is_over).then_some(seed)
    };
    let run_some = || in_runtime(|| std::iter::from_fn(take).map(|seed| (seed, run(seed))).collect::<Vec<_>>());
    let threads = std::thread::available_parallelism().map_or(1, NonZero::get);
    let mut seeds: Vec<_> = std::thread::scope(|scope| {
        let running: Vec<_> = (0..threads).map(|_| scope.spawn(run_some)).collect();
        running.into_iter().flat_map(|thread| thread.join().expect("a seed that breaks a rule says so")).collect()
    });
    seeds.sort_unstable_by_key(|(seed, _)| *seed);
    let how = format!("{} seeds in {} s on {threads} threads", seeds.len(), started.elapsed().as_secs());
    let failed_before = tally.failed;
    let mut outcomes = Vec::with_capacity(seeds.len());
    for (seed, outcome) in seeds {
        match outcome {
            Ok(outcome) => outcomes.push(outcome),
            Err(why) => {
                let scene = format!("{scene:?}").to_lowercase();
                tally.count(Err(format!("seed {seed} (sim --scene {scene} --seeds 1 --first {seed}): {why}")));
            }
        }
    }
    if tally.failed == failed_before {
        tally.count(Ok(()));
    }
    (how, outcomes)
}

/// Checks that a seed gives the same run twice.
fn replays<T: PartialEq + std::fmt::Debug>(seed: u64, run: impl Fn(u64) -> T) -> Result<(), String> {
    let (first, second) = (run(seed), run(seed));
    if first == second { Ok(()) } else { Err(format!("seed {seed} does not replay: {first:?}, {second:?}")) }
}

/// Checks that a planted bug is found within a few seeds.
fn find(bug: Bug) -> Result<(), String> {
    let run = |seed| match bug.scene() {
        scene @ (Scene::Cluster | Scene::Transactions | Scene::Maintenance) => {
            world::run(scene, seed, Some(bug)).map(drop)
        }
        Scene::Cleaning => cleaning::run(seed, Some(bug)).map(drop),
        Scene::Scaling => scaling::run(seed, Some(bug)).map(drop),
        Scene::Balancer => scaling::fixed::run(seed, Some(bug), false).map(drop),
        Scene::Tiering => tiering::run(seed, Some(bug)).map(drop),
        Scene::Queue => queue::run(seed, Some(bug)).map(drop),
        Scene::Relay => relay::run(seed, Some(bug), false).map(drop),
        Scene::Undo => undo::run(seed, Some(bug), false).map(drop),
    };
    for seed in 1..=SEEDS_FOR_A_BUG {
        if let Err(broken) = run(seed) {
            println!("{bug:?} is found by seed {seed}: {broken}");
            return Ok(());
        }
    }
    Err(format!("{bug:?} is not found by {SEEDS_FOR_A_BUG} seeds"))
}
