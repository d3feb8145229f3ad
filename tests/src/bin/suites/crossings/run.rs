//! The life of one cluster: its rounds, until the time is over or a rule is broken.

use std::collections::BTreeSet;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tempfile::TempDir;

use weir_tests::bucket::Storage;
use weir_tests::load::AnyError;
use weir_tests::queue_load::QueueLoad;
use weir_tests::verdict::Verdict;
use weir_wait::{PATIENCE, try_until};

use crate::crossings::checks;
use crate::crossings::deliveries::Record;
use crate::crossings::fleet::Fleet;
use crate::crossings::operations::{Effect, Operation};
use crate::crossings::schedule::{self, Start};
use crate::crossings::site::held;
use crate::crossings::stage::{Mode, Stage, require};

/// How long an operation is repeated. One attempt may take many seconds.
const REPETITION_PATIENCE: Duration = PATIENCE.saturating_mul(2);
/// The shortest time before an operation is repeated.
const REPETITION_PAUSE: Duration = Duration::from_millis(200);

/// The plan for one cluster.
pub(crate) struct Run {
    pub(crate) nodes: usize,
    pub(crate) storage: Storage,
    pub(crate) mode: Mode,
    pub(crate) seed: u64,
    pub(crate) time: Duration,
    pub(crate) operations: Vec<&'static Operation>,
    pub(crate) is_keyed_only: bool,
}

impl Run {
    /// Starts the cluster and plays its rounds. After a failure its directories are kept.
    pub(crate) fn carry_out(&self, verdict: &mut Verdict) -> Result<(), AnyError> {
        let (dir, failed_before) = (TempDir::new()?, verdict.failed());
        let outcome = self.live(dir.path(), verdict);
        verdict.check("the suite can do its work", &Vec::from_iter(outcome.err().map(|error| error.to_string())));
        if verdict.failed() > failed_before {
            let Run { nodes, storage, mode, seed, time, .. } = self;
            let kind = format!("--storage {storage:?} --mode {mode:?}").to_lowercase();
            let minutes = time.as_secs().div_ceil(60);
            println!("crossings: to repeat this schedule: crossings {minutes} --nodes {nodes} {kind} --seed {seed}");
            println!("crossings: everything is kept in {}", dir.keep().display());
        }
        Ok(())
    }

    fn live(&self, dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
        let (began, failed_before) = (Instant::now(), verdict.failed());
        let mut random = StdRng::seed_from_u64(self.seed);
        let (mut stage, loads) =
            Stage::set(dir, self.nodes, self.storage, self.mode, self.is_keyed_only, random.random())?;
        let mut without_effect: BTreeSet<&str> = self.operations.iter().map(|operation| operation.name).collect();
        let mut rounds = 0;
        loop {
            let round_began = Instant::now();
            rounds += 1;
            let starts = schedule::draw(&self.operations, &mut random);
            let errors = play_until_effective(&stage, &starts, &mut without_effect);
            let played = round_began.elapsed();
            verdict.check("every operation ends well", &errors);
            verdict
                .check("every operation takes effect", &Vec::from_iter(without_effect.iter().map(|it| it.to_string())));
            checks::after_round(&stage, rounds, verdict);
            let lines = stage.journal.take();
            let (round, checked) = (
                format!(
                    "{} nodes, {:?}, {:?}, seed {}, round {rounds}",
                    self.nodes, self.storage, self.mode, self.seed
                ),
                round_began.elapsed() - played,
            );
            println!("crossings: {round}: {} operations in {played:.1?}, checks in {checked:.1?}", starts.len());
            if verdict.failed() > failed_before {
                let starts: Vec<String> = starts.iter().map(Start::to_string).collect();
                println!("crossings: the schedule of this round: {}", starts.join(", "));
                lines.iter().for_each(|line| println!("crossings:   {line}"));
                break;
            }
            if began.elapsed() + round_began.elapsed() > self.time {
                break;
            }
        }
        if let Some(switcher) = stage.switcher.take() {
            switcher.end(verdict);
        }
        checks::logs(&stage, verdict)?;
        for load in &stage.keyed {
            load.stop();
            let (topic, (acknowledged, committed)) = (load.topic(), load.model().counts());
            println!("crossings: {topic}: {acknowledged} keyed records acknowledged, {committed} of them committed");
        }
        stage.queue.iter().for_each(QueueLoad::wind_down);
        loads.map_or(Ok(()), |loads| loads.end(rounds, held(&stage.disaster).as_ref(), verdict))?;
        stage.queue.take().map_or(Ok(()), |queue| queue.end(verdict))?;
        let delivered = checks::deliveries::at_end(&stage, verdict)?;
        if stage.tiering.is_some() {
            checks::links::at_end(&stage, verdict);
        }
        lose_and_restore(stage, delivered, verdict)
    }
}

/// Ends a cluster that has a bucket, and compares a restored one with it.
fn lose_and_restore(mut stage: Stage, delivered: Vec<Record>, verdict: &mut Verdict) -> Result<(), AnyError> {
    // This waits for the writers' last transactions.
    stage.keyed.clear();
    let Some(tiering) = &stage.tiering else { return Ok(()) };
    let lose = || {
        stage.sites.iter().try_for_each(|site| held(&site.node).kill())?;
        let mut dirs: Vec<_> = stage.sites.iter().flat_map(|site| site.log_dirs.clone()).collect();
        if let Some(Fleet { scaling, .. }) = &stage.fleet {
            try_until(PATIENCE, || {
                require(scaling.pids().is_empty(), || "added brokers outlive the nodes".to_owned())
            })?;
            dirs.extend(scaling.folders().into_values().map(|folder| folder.join("data")));
        }
        Ok(dirs)
    };
    let inspect = |restored: &_, verdict: &mut _| {
        checks::after_restore(&stage, restored, verdict);
        checks::deliveries::after_restore(&stage, restored, delivered, verdict);
        checks::links::after_restore(&stage, restored, verdict);
    };
    // One node comes back as three, and three as one.
    tiering.lose_restore_and_inspect(&stage.addresses()?.join(","), lose, 4 - stage.sites.len(), inspect, verdict)
}

/// Plays a round. Others may keep an operation from taking effect, also by what they have left behind. So it is repeated
/// at the cluster's usual size, until it has taken effect once in the cluster's life. Returns the errors.
fn play_until_effective(stage: &Stage, starts: &[Start], without_effect: &mut BTreeSet<&str>) -> Vec<String> {
    let (mut starts, mut deadline) = (starts.to_vec(), None);
    loop {
        let mut errors = Vec::new();
        for (start, outcome) in starts.iter().zip(play(stage, &starts)) {
            match outcome {
                Ok(Effect::Taken) => drop(without_effect.remove(start.operation.name)),
                Ok(Effect::Missed) => {}
                Err(error) => errors.push(format!("{start}: {error}")),
            }
        }
        starts.retain(|start| without_effect.contains(start.operation.name));
        if !errors.is_empty() || starts.is_empty() || deadline.is_some_and(|it| Instant::now() > it) {
            return errors;
        }
        if let Err(error) = checks::size::come_to_rest(stage) {
            return vec![error.to_string()];
        }
        deadline.get_or_insert(Instant::now() + REPETITION_PATIENCE);
        for start in &mut starts {
            (start.at, start.seed) = (REPETITION_PAUSE.max(start.at / 10), start.seed.wrapping_add(1));
        }
    }
}

/// Runs each operation at its time on a thread of its own, and waits for all.
fn play(stage: &Stage, starts: &[Start]) -> Vec<Result<Effect, AnyError>> {
    let began = Instant::now();
    thread::scope(|scope| {
        let threads = starts.iter().enumerate().map(|(number, start)| {
            thread::sleep(start.at.saturating_sub(began.elapsed()));
            thread::Builder::new().name(format!("{}#{number}", start.operation.name)).spawn_scoped(scope, move || {
                let outcome = (start.operation.run)(stage, &mut StdRng::seed_from_u64(start.seed));
                stage.journal.note(format!("ends: {outcome:?}"));
                outcome
            })
        });
        let threads: Vec<_> = threads.collect();
        threads.into_iter().map(|thread| thread?.join().map_err(|_| "the operation panicked")?).collect()
    })
}
