//! A queue at work while a suite applies faults to the brokers: a writer, and the members of a share group with dead letters,
//! back-off and order by key. In the end the members finish the queue, and their history is judged.
//!
//! - `topics`: the jobs and the dead letters; `member`: one consumer.
//! - `history`: what happened; `rules`: the checker.

mod history;
mod member;
mod rules;
mod topics;

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use rand::SeedableRng;
use rand::rngs::StdRng;
use tokio::runtime::{self, Runtime};
use tokio::task::JoinHandle;
use weir_client::{Address, Admin, Client, ClientConfig};
use weir_protocol::ids::TopicPartition;
use weir_wait::try_until;

use crate::bucket::Partition;
use crate::load::AnyError;
use crate::verdict::Verdict;
use history::{Answer, History};
use member::Member;
use rules::{Judge, Rule};
pub use topics::origin_of;

/// The name of the topic and of the group.
pub const QUEUE: &str = "jobs";
const DEAD_LETTERS: &str = "dlq.jobs";
/// The topics that the load creates.
pub const TOPICS: [&str; 2] = [QUEUE, DEAD_LETTERS];
/// Settings that every broker needs: locks may be short, and members learn of their partitions soon.
pub const SETTINGS: [&str; 4] = [
    "group.share.min.record.lock.duration.ms=1000",
    "group.share.min.heartbeat.interval.ms=500",
    "group.share.heartbeat.interval.ms=500",
    "group.share.assignment.interval.ms=0",
];
/// An error in a broker's log that is no fault while the dead-letter topic lacks a leader or replicas.
pub const EXPECTED_ERROR: &str = "dead letters cannot be written, and wait";

const PARTITIONS: i32 = 3;
const MEMBERS: usize = 6;
const LOCK: Duration = Duration::from_secs(1);
/// How long the writer and the members wait for a broker.
const ANSWER_PATIENCE: Duration = Duration::from_secs(2);
const MAX_RETRY_PAUSE: Duration = Duration::from_millis(100);

/// A queue at work. It ends when it is dropped.
pub struct QueueLoad {
    runtime: Runtime,
    admin: Admin,
    bootstrap: String,
    settle: Duration,
    shared: Arc<Shared>,
    writer: JoinHandle<()>,
}

/// The state that the tasks share.
struct Shared {
    began: Instant,
    is_winding_down: AtomicBool,
    history: Mutex<History>,
}

impl QueueLoad {
    /// Creates the queue, and returns after its first delivery. That, and each step of the end, may take up to `settle`.
    pub fn begin(bootstrap: &str, replicas: usize, seed: u64, settle: Duration) -> Result<QueueLoad, AnyError> {
        let runtime = runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let patient = ClientConfig::new(Address::parse_list(bootstrap)?);
        let hasty = ClientConfig {
            connect_timeout: ANSWER_PATIENCE,
            request_timeout: ANSWER_PATIENCE,
            retry_backoff_max: MAX_RETRY_PAUSE,
            ..patient.clone()
        };
        let admin = Admin::new(runtime.block_on(Client::connect(patient))?);
        runtime.block_on(topics::create(&admin, replicas.try_into()?))?;

        let shared =
            Arc::new(Shared { began: Instant::now(), is_winding_down: false.into(), history: Mutex::default() });
        let (client, mut seeds) = (runtime.block_on(Client::connect(hasty))?, StdRng::seed_from_u64(seed));
        let writer = runtime.spawn(topics::write(client.dedicated(), shared.clone(), StdRng::from_rng(&mut seeds)));
        for number in 0..MEMBERS {
            let random = StdRng::from_rng(&mut seeds);
            runtime.spawn(Member { number, client: client.clone(), shared: shared.clone(), random }.run());
        }
        let load = QueueLoad { runtime, admin, bootstrap: bootstrap.to_owned(), settle, shared, writer };
        try_until(load.settle, || {
            let has_begun = !load.shared.history().deliveries.is_empty();
            has_begun.then_some(()).ok_or_else(|| io::Error::other("the queue delivers nothing"))
        })?;
        Ok(load)
    }

    /// Calls `redrive`. If that succeeds, it must have sent back all dead letters that there are now.
    pub fn redrive(&self, redrive: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let end = self.letters_end()?;
        redrive()?;
        let mut history = self.shared.history();
        history.redriven_end = history.redriven_end.max(end);
        Ok(())
    }

    /// The end of the dead-letter topic, for a caller that redrives or retries letters.
    pub fn letters_end(&self) -> io::Result<i64> {
        self.shared.history().may_be_redriven = true;
        self.end_offset(DEAD_LETTERS, 0)
    }

    /// Stops the writer, and has the members accept every record from now on. [`QueueLoad::end`] follows later.
    pub fn wind_down(&self) {
        self.shared.is_winding_down.store(true, Ordering::Relaxed);
    }

    /// Waits until the queue is finished, and checks the rules.
    pub fn end(mut self, verdict: &mut Verdict) -> Result<(), AnyError> {
        self.wind_down();
        self.runtime.block_on(&mut self.writer)?;
        let ends = (0..PARTITIONS).map(|index| self.end_offset(QUEUE, index)).collect::<io::Result<Vec<_>>>()?;
        let finished = try_until(self.settle, || self.is_finished(&ends));
        verdict.check("a queue is worked off to its end", &Vec::from_iter(finished.err().map(|it| it.to_string())));

        let read = |topic, index| try_until(self.settle, || Partition::new(&self.bootstrap, topic, index).read());
        for (index, end) in (0..).zip(ends) {
            let records = read(QUEUE, index)?.into_iter().filter(|record| record.offset < end);
            self.shared.history().records.extend(records.map(|it| ((index, it.offset), topics::job_in(&it))));
        }
        let letters = read(DEAD_LETTERS, 0)?.iter().map(topics::letter_in).collect::<io::Result<_>>()?;
        drop(self.runtime);
        let mut history = self.shared.history();
        history.letters = letters;
        judge(&history, verdict);
        Ok(())
    }

    fn end_offset(&self, topic: &str, index: i32) -> io::Result<i64> {
        try_until(self.settle, || Ok(Partition::new(&self.bootstrap, topic, index).list(-1)?.offset))
    }

    /// Checks that the group has no unfinished record below these offsets of its partitions.
    fn is_finished(&self, ends: &[i64]) -> io::Result<()> {
        let mut groups = self.runtime.block_on(self.admin.share_offsets(&[QUEUE]));
        let offsets = groups.remove(QUEUE).transpose().map_err(io::Error::other)?.unwrap_or_default();
        let start = |index: i32| offsets.get(&TopicPartition::new(QUEUE, index))?.start_offset;
        let is_finished = (0..).zip(ends).all(|(index, end)| start(index) >= Some(*end));
        is_finished.then_some(()).ok_or_else(|| io::Error::other(format!("it ends at {ends:?}: {offsets:?}")))
    }
}

impl Shared {
    /// The time in the history.
    fn now(&self) -> Duration {
        self.began.elapsed()
    }

    fn is_winding_down(&self) -> bool {
        self.is_winding_down.load(Ordering::Relaxed)
    }

    fn history(&self) -> MutexGuard<'_, History> {
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn judge(history: &History, verdict: &mut Verdict) {
    let judge = Judge::new(history);
    let answers = history.deliveries.iter().flat_map(|it| &it.acknowledgements).map(|it| it.answer);
    let count = |answer| answers.clone().filter(|it| *it == answer).count();
    println!(
        "{}: queue: {} records, {} dead letters, {} deliveries, {} of them stale; {} acknowledgements refused, {} unknown",
        verdict.suite(),
        history.records.len(),
        history.letters.len(),
        history.deliveries.len(),
        judge.stale_deliveries(),
        count(Answer::Refused),
        count(Answer::Unknown),
    );
    for rule in Rule::ALL {
        verdict.check(rule.text(), &judge.violations(rule));
    }
}
