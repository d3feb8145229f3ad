//! A load of transactions, at work while a suite applies faults to three nodes; and the verdict on its history.
//!
//! Four writers fill one topic and two pipelines copy it, half of them with each version of the protocol. Most
//! transactions are committed; the others are aborted, fenced by a new instance or left to their timeout. All workers
//! and a librdkafka consumer read committed records throughout, and every topic is read again after the last fault.
//!
//! - `worker`: the transactions; `producer`, `reader`: their requests; `router`: connections and repetitions.
//! - `history`: what they did and saw; `anomalies`: the rules for it.
//! - `indexes`: what the replicas would tell a reader.

mod anomalies;
pub(crate) mod history;
mod indexes;
pub(crate) mod producer;
mod reader;
pub(crate) mod router;
mod worker;

use std::collections::HashSet;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rand::SeedableRng;
use rand::rngs::StdRng;

use crate::bucket::Disaster;
use crate::cluster::Cluster;
use crate::load::{AnyError, Load};
use crate::verdict::Verdict;
use history::{Copied, History, Outcome, Partition, Reading};
use producer::{TRANSACTION_TIMEOUT, Version};
use router::Router;
use weir_wait::{matching, try_until};
use worker::{Diary, Ending, Job, Worker};

/// Settings for the nodes: few coordinators, whose logs are compacted in a long run.
pub const SETTINGS: [&str; 2] =
    ["transaction.state.log.num.partitions=4", "transaction.state.log.segment.bytes=1048576"];

const INPUT: &str = "transactions";
const PARTITIONS: i32 = 3;
const JOBS: [Job; 6] = [
    Job { version: Version::ONE, output: None },
    Job { version: Version::TWO, output: None },
    Job { version: Version::ONE, output: None },
    Job { version: Version::TWO, output: None },
    Job { version: Version::ONE, output: Some("transactions-copy-1") },
    Job { version: Version::TWO, output: Some("transactions-copy-2") },
];
/// The least number of commits, and of copied records, for each fault.
const MIN_PER_FAULT: usize = 2;
/// How long the markers of a transaction may take after its timeout, on a machine that others use too.
const MARKER_PATIENCE: Duration = Duration::from_secs(10);

/// A load at work.
pub struct TransactionLoad {
    bootstrap: String,
    data_dirs: Vec<PathBuf>,
    settle: Duration,
    /// The time at which the faults ended.
    healed: Arc<OnceLock<Instant>>,
    workers: Vec<JoinHandle<Diary>>,
    reader: JoinHandle<Result<Vec<Reading>, AnyError>>,
}

impl TransactionLoad {
    /// Creates the topics and starts the clients. `settle` is the time that the last read may take.
    pub fn begin(cluster: &Cluster, seed: u64, settle: Duration) -> Result<TransactionLoad, AnyError> {
        let bootstrap = cluster.bootstrap();
        for topic in topics() {
            let (bootstrap, topic) = (bootstrap.clone(), topic.to_owned());
            let load = Load { bootstrap, topic, partitions: PARTITIONS, producer: Vec::new(), pace: None, settle };
            load.create_topic(i32::try_from(cluster.len())?, &[("segment.bytes", "1048576")])?;
        }
        topics().try_for_each(|topic| cluster.watch().wait_until_whole(topic, settle))?;
        let (healed, mut random) = (Arc::new(OnceLock::new()), StdRng::seed_from_u64(seed));
        let workers = JOBS.into_iter().enumerate().map(|(number, job)| {
            let (worker, healed) =
                (Worker::new(number, job, &bootstrap, StdRng::from_rng(&mut random)), healed.clone());
            thread::spawn(move || worker.run(&healed))
        });
        let workers = workers.collect();
        let reader = thread::spawn({
            let (bootstrap, healed) = (bootstrap.clone(), healed.clone());
            move || reader::follow(&bootstrap, &partitions(INPUT), |_| healed.get().is_none())
        });
        Ok(TransactionLoad { bootstrap, data_dirs: cluster.log_dirs(), settle, healed, workers, reader })
    }

    /// Tells the clients that the faults are over. Their last transactions time out while the suite ends other loads.
    pub fn wind_down(&self) {
        self.healed.get_or_init(Instant::now);
    }

    /// Ends the load, which ran under so many faults, reads every topic, and judges the history.
    pub fn end(self, faults: usize, verdict: &mut Verdict) -> Result<(), AnyError> {
        self.end_after(None, faults, verdict)
    }

    /// The same as [`Self::end`]. If there was a `disaster`, a cluster is restored from it and judged too.
    pub fn end_after(self, disaster: Option<&Disaster>, faults: usize, verdict: &mut Verdict) -> Result<(), AnyError> {
        self.wind_down();
        let diaries = self.workers.into_iter().map(|worker| worker.join().map_err(|_| "a worker died"));
        let mut diaries = diaries.collect::<Result<Vec<Diary>, _>>()?;
        let mut history = History { live: self.reader.join().map_err(|_| "the reader died")??, ..History::default() };
        for diary in &mut diaries {
            history.transactions.push(std::mem::take(&mut diary.transactions));
            history.live.append(&mut diary.readings);
        }
        let wrong: Vec<String> = diaries.iter().flat_map(|diary| diary.wrong_answers.clone()).collect();
        verdict.check("a transactional client gets no answer that the faults do not explain", &wrong);
        let stuck = diaries.iter().enumerate().filter(|(_, diary)| !diary.has_recovered);
        let stuck: Vec<String> = stuck.map(|(number, _)| format!("worker {number}")).collect();
        verdict.check("every transactional client commits again after the faults", &stuck);
        let mut router = Router::new(&self.bootstrap);
        verdict.check("the last stable offset reaches the high watermark", &wait_until_stable(&mut router));
        read_last(&self.bootstrap, &mut router, self.settle, &mut history)?;
        verdict.check("all replicas index the same aborted transactions", &indexes::differences(&self.data_dirs)?);

        let found = anomalies::find(&history);
        println!("{}: {faults} faults, {}, {} anomalies", verdict.suite(), counts(&history, &diaries), found.len());
        for (kind, rule) in anomalies::RULES {
            let broken = found.iter().filter(|(found, _)| *found == kind).map(|(_, evidence)| evidence.clone());
            verdict.check(rule, &broken.collect::<Vec<_>>());
        }
        verdict.check("enough transactions are committed to prove something", &too_few(&history, faults));
        disaster.map_or(Ok(()), |disaster| judge_restored(disaster, history, self.settle, verdict))
    }
}

/// Restores a cluster, and judges it by the same rules. It may lack transactions that no reader had seen before its
/// backup, but only whole ones.
fn judge_restored(
    disaster: &Disaster,
    history: History,
    settle: Duration,
    verdict: &mut Verdict,
) -> Result<(), AnyError> {
    let seen_before = history.all_seen().filter(|(_, seen)| seen.at < disaster.backed_up);
    let promised: HashSet<_> = seen_before.map(|(_, seen)| (seen.value.worker, seen.value.transaction)).collect();
    let mut history = History { transactions: history.transactions, ..History::default() };
    for (worker, transactions) in history.transactions.iter_mut().enumerate() {
        for (number, transaction) in transactions.iter_mut().enumerate() {
            if transaction.outcome == Outcome::Committed && !promised.contains(&(worker, number)) {
                transaction.outcome = Outcome::Unknown;
            }
        }
    }
    let restored = disaster.restore(1)?;
    let mut router = Router::new(&restored.bootstrap());
    verdict.check("a restore leaves no transaction open", &wait_until_stable(&mut router));
    read_last(&restored.bootstrap(), &mut router, settle, &mut history)?;
    let (suite, records) = (verdict.suite(), records_in(&history, INPUT));
    println!(
        "{suite}: a restore from the midst of the load has {records} records; {} transactions were due",
        promised.len()
    );
    let found: Vec<_> =
        anomalies::find(&history).iter().map(|(kind, evidence)| format!("{kind:?}: {evidence}")).collect();
    verdict.check("a cluster that is restored from the midst of the load has no anomaly", &found);
    Ok(())
}

fn outputs() -> impl Iterator<Item = &'static str> {
    JOBS.into_iter().filter_map(|job| job.output)
}

/// The topics of the load.
pub fn topics() -> impl Iterator<Item = &'static str> {
    [INPUT].into_iter().chain(outputs())
}

fn partitions(topic: &'static str) -> Vec<Partition> {
    (0..PARTITIONS).map(|index| Partition { topic, index }).collect()
}

/// Waits until the last transactions have timed out. Returns the partitions in which one stays open.
fn wait_until_stable(router: &mut Router) -> Vec<String> {
    let deadline = Instant::now() + TRANSACTION_TIMEOUT + MARKER_PATIENCE;
    let stays_open = |partition| {
        let stable = try_until(deadline.saturating_duration_since(Instant::now()), || {
            let ends = reader::fetch(router, partition, 0).map(|it| (it.last_stable_offset, it.high_watermark));
            matching(ends, |ends| ends.is_ok_and(|(last_stable, high_watermark)| last_stable == high_watermark))
        });
        stable.err().map(|ends| format!("{partition:?}: {ends}"))
    };
    topics().flat_map(partitions).filter_map(stays_open).collect()
}

/// Adds the records of every topic and the offsets of every pipeline to `history`.
fn read_last(bootstrap: &str, router: &mut Router, settle: Duration, history: &mut History) -> Result<(), AnyError> {
    let deadline = Instant::now() + settle;
    for topic in topics() {
        let readings = reader::follow(bootstrap, &partitions(topic), |ended| !ended && Instant::now() < deadline)?;
        history.last.extend(readings.into_iter().map(|reading| (reading.partition, reading.seen)));
    }
    if Instant::now() >= deadline {
        return Err(format!("the last read of the transactions took more than {settle:?}").into());
    }
    for group in outputs() {
        for (input, output) in partitions(INPUT).into_iter().zip(partitions(group)) {
            let committed = reader::stable_offset(router, group, input);
            let committed = committed.map_err(|code| format!("the offsets of {group}: {}", code.name()))?;
            history.copied.push(Copied { input, output, committed });
        }
    }
    Ok(())
}

fn records_in(history: &History, topic: &str) -> usize {
    history.last.iter().filter(|(partition, _)| partition.topic == topic).map(|(_, seen)| seen.len()).sum()
}

fn counts(history: &History, diaries: &[Diary]) -> String {
    let [committed, aborted, unknown] = [Outcome::Committed, Outcome::Aborted, Outcome::Unknown]
        .map(|outcome| history.transactions.iter().flatten().filter(|it| it.outcome == outcome).count());
    let [asked, fenced, abandoned] = [Ending::Abort, Ending::Fence, Ending::Abandon]
        .map(|ending| diaries.iter().filter_map(|diary| diary.endings.get(&ending)).sum::<usize>());
    let (written, copies) = (records_in(history, INPUT), outputs().map(|it| records_in(history, it)).sum::<usize>());
    let polled: usize = history.live.iter().map(|reading| reading.seen.len()).sum();
    format!(
        "{committed} transactions committed, {unknown} unknown, {aborted} aborted ({asked} on request, {fenced} \
         fenced, {abandoned} abandoned), {written} records, {copies} copies, {polled} polled"
    )
}

/// The kinds of work of which too little was done. A single worker may spend a short run waiting for its timeouts.
fn too_few(history: &History, faults: usize) -> Vec<String> {
    let commits = history.transactions.iter().flatten().filter(|it| it.outcome == Outcome::Committed).count();
    let copies = outputs().map(|topic| records_in(history, topic)).sum();
    let few =
        [("commits", commits), ("copies", copies)].into_iter().filter(|(_, count)| *count < MIN_PER_FAULT * faults);
    few.map(|(what, count)| format!("{count} {what} under {faults} faults")).collect()
}
