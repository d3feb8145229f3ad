//! A seeded model of a delivery on three nodes. `tables/upkeep/tests.rs` and `files/tests.rs` give it their tasks.
//!
//! The tasks run the real claims, commits and cleaning, each with a real job and a real keeper of the state. Only the topic,
//! the log of the state and the store are in memory. A task pauses before each request to them, and the seed decides which
//! task goes on. So a task can crash or freeze between any two requests.
//!
//! | fault | effect |
//! |---|---|
//! | a new assignment | the former owners go on until they notice it |
//! | a crash; a freeze | a task is dropped; it rests for hundreds of steps |
//! | a failed request | it has had no effect, has had it, or has it later |
//! | a wrong clock | a listing shows new objects as a day old |
//!
//! The model checks that no record is delivered twice, that no object changes, that no task stops for good, and that all
//! records are delivered once the faults end. `WEIR_TESTS_SEED` runs another seed. UUIDs and times are not seeded, so
//! the order of a listing can differ between two runs.
//!
//! | file | owns |
//! |---|---|
//! | `world` | all that the nodes share; the pauses and the faults of requests |
//! | `folder`, `host` | the store in memory; a node without a broker |

mod folder;
mod host;
mod world;

use std::collections::BTreeSet;
use std::future::poll_fn;
use std::ops::Range;
use std::sync::Arc;
use std::task::Poll;

use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;

pub(crate) use self::folder::Folder;
pub(crate) use self::world::{Failure, World};
use crate::halt::Halt;
use crate::job::{Definition, Job};

const NODES: usize = 3;
const PARTITIONS: usize = 3;
/// The turns with faults. In a turn, one task makes a few steps.
const FAULTY_TURNS: usize = 400;
/// The most turns in which the rest must be delivered.
const MAX_HEALING_TURNS: usize = 2000;

/// The partition and the offset of each record in a target.
pub(crate) type Delivered = Vec<(i32, i64)>;
pub(crate) type Work<T = ()> = fn(Arc<World>, Arc<Job>) -> LocalBoxFuture<'static, Result<T, Halt>>;

/// One kind of target.
pub(crate) struct Model {
    /// The delivery's options, each with its values.
    pub(crate) options: &'static [(&'static str, &'static [&'static str])],
    /// One run of a job. An owner begins it again whenever it ends.
    pub(crate) deliver: Work,
    /// The further tasks of the owner of partition 0.
    pub(crate) upkeep: &'static [Work],
    /// Reads the target, and checks its own invariants. It runs alone and without faults, after deletions and at the end.
    pub(crate) inspect: Work<Delivered>,
}

impl Model {
    pub(crate) async fn check(&self, seeds: Range<u64>) {
        let given = std::env::var("WEIR_TESTS_SEED").ok().map(|seed| seed.parse().unwrap());
        for seed in given.map_or(seeds, |seed| seed..seed + 1) {
            eprintln!("WEIR_TESTS_SEED={seed}");
            History::new(self, seed).await.play().await;
        }
    }
}

struct Task {
    work: Work,
    partitions: BTreeSet<i32>,
    run: LocalBoxFuture<'static, Result<(), Halt>>,
    /// Whether its partitions are still assigned to it.
    is_owner: bool,
    frozen_until: usize,
}

struct History<'a> {
    model: &'a Model,
    world: Arc<World>,
    definition: Definition,
    random: fastrand::Rng,
    tasks: Vec<Task>,
}

impl<'a> History<'a> {
    async fn new(model: &'a Model, seed: u64) -> Self {
        let mut random = fastrand::Rng::with_seed(seed);
        let world = Arc::new(World::new(random.fork()));
        let mut definition = Definition::sample("orders", "orders.letters");
        for (name, values) in model.options {
            definition.options.0.insert(name.to_string(), values.iter().map(ToString::to_string).collect());
        }
        let history = Self { model, world, definition, random, tasks: Vec::new() };
        history.run_alone(|_, job| define(job).boxed_local()).await;
        history
    }

    async fn play(mut self) {
        self.assign();
        for turn in 0..FAULTY_TURNS {
            self.world.lock().is_faulty = true;
            let victim = self.random.usize(..self.tasks.len());
            match self.random.u8(..100) {
                0..2 => self.assign(),
                2..5 => self.end(victim),
                5..10 => self.tasks[victim].frozen_until = turn + self.random.usize(..100),
                10..20 => self.world.land_late_request(),
                20..40 => self.world.produce(),
                _ => {}
            }
            self.turn(turn).await;
            if std::mem::take(&mut self.world.lock().has_deleted) {
                self.inspect().await;
            }
        }

        self.world.lock().is_faulty = false;
        let produced = self.world.produced();
        for turn in 0..MAX_HEALING_TURNS {
            self.world.land_late_request();
            self.turn(FAULTY_TURNS + turn).await;
            if turn % 50 == 49 && self.inspect().await == produced {
                return;
            }
        }
        assert_eq!(self.inspect().await, produced, "records are missing");
    }

    /// Divides the partitions anew.
    fn assign(&mut self) {
        self.tasks.iter_mut().for_each(|task| task.is_owner = false);
        let mut shares = vec![BTreeSet::new(); NODES];
        for partition in 0..PARTITIONS as i32 {
            shares[self.random.usize(..NODES)].insert(partition);
        }
        for partitions in shares.iter().filter(|share| !share.is_empty()) {
            self.start(self.model.deliver, partitions);
            if partitions.contains(&0) {
                self.model.upkeep.iter().for_each(|work| self.start(*work, partitions));
            }
        }
    }

    fn start(&mut self, work: Work, partitions: &BTreeSet<i32>) {
        let run = host::run(self.world.clone(), self.definition.clone(), partitions.clone(), work).boxed_local();
        self.tasks.push(Task { work, partitions: partitions.clone(), run, is_owner: true, frozen_until: 0 });
    }

    fn end(&mut self, index: usize) {
        let task = self.tasks.swap_remove(index);
        if task.is_owner {
            self.start(task.work, &task.partitions);
        }
    }

    async fn turn(&mut self, turn: usize) {
        let index = self.random.usize(..self.tasks.len());
        if self.tasks[index].frozen_until > turn {
            return;
        }
        for _ in 0..self.random.usize(1..30) {
            if let Some(outcome) = step(&self.world, &mut self.tasks[index].run).await {
                assert!(!outcome.as_ref().is_err_and(|halt| halt.is_final), "{outcome:?}");
                return self.end(index);
            }
        }
    }

    async fn inspect(&self) -> Delivered {
        let mut delivered = self.run_alone(self.model.inspect).await;
        delivered.sort_unstable();
        assert_eq!(delivered.windows(2).find(|pair| pair[0] == pair[1]), None, "a record was delivered twice");
        delivered
    }

    async fn run_alone<T: 'static>(&self, work: Work<T>) -> T {
        self.world.lock().is_faulty = false;
        let run = host::run(self.world.clone(), self.definition.clone(), [0].into(), work);
        let outcome = run.await.unwrap();
        self.world.lock().has_paused = false;
        outcome
    }
}

async fn define(job: Arc<Job>) -> Result<(), Halt> {
    let update = job.node.state.update(|transaction| {
        transaction.put(Definition::key_of(&job.definition.name), &job.definition);
        Ok(())
    });
    update.await
}

/// Runs a task until it pauses or ends.
async fn step<T>(world: &World, run: &mut LocalBoxFuture<'static, T>) -> Option<T> {
    let step = poll_fn(|context| {
        let outcome = run.poll_unpin(context);
        let has_paused = std::mem::take(&mut world.lock().has_paused);
        if outcome.is_pending() && has_paused { Poll::Ready(None) } else { outcome.map(Some) }
    });
    // The runtime's own pauses would depend on the speed of other threads.
    tokio::task::unconstrained(step).await
}
