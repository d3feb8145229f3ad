//! A client that runs one transaction after the other, and notes all that it does and sees.
//!
//! A writer sends new values to the input topic, and polls that topic between them. A pipeline copies the input topic,
//! with its offsets in the transaction. After any end but a commit it starts again from the committed offsets.
//!
//! With version 1 a request that arrives late can end or join the producer's next transaction, at any broker: that is
//! the flaw that KIP-890 removes. So a worker of version 1 takes a new epoch after a request got no answer. A worker of
//! version 2 takes no such care.

use std::collections::BTreeMap;
use std::mem;
use std::sync::OnceLock;
use std::thread;
use std::time::{Duration, Instant};

use rand::RngExt;
use rand::rngs::StdRng;
use weir_protocol::error_code::ErrorCode;

use super::history::{Outcome, Partition, Reading, Transaction, Value, Write};
use super::producer::{Producer, Version};
use super::router::Router;
use super::{INPUT, partitions, reader};

/// Pause between two transactions, at most.
const PAUSE_MAX_MS: u64 = 60;
/// Batches in a writer's transaction, and records in a batch, at most.
const BATCHES_MAX: usize = 4;
const RECORDS_MAX: usize = 3;
/// How long a worker may take to commit again after the last fault.
const RECOVERY: Duration = Duration::from_secs(60);
/// The errors of a producer that was fenced, or whose transaction has timed out.
const REFUSALS: [ErrorCode; 4] = [
    ErrorCode::ProducerFenced,
    ErrorCode::InvalidProducerEpoch,
    ErrorCode::InvalidTxnState,
    ErrorCode::TransactionAbortable,
];

/// The work of a worker.
#[derive(Clone, Copy, Debug)]
pub(super) struct Job {
    pub(super) version: Version,
    /// The output topic of a pipeline, which is the name of its group too; `None` for a writer.
    pub(super) output: Option<&'static str>,
}

/// The way in which a worker means to end a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Ending {
    Commit,
    Abort,
    /// A new instance takes the transactional id. The old one writes and commits during the next transaction.
    Fence,
    /// The worker goes on under another transactional id, so only the timeout ends the transaction.
    Abandon,
}

/// A worker's part of the history.
#[derive(Default)]
pub(super) struct Diary {
    pub(super) transactions: Vec<Transaction>,
    pub(super) readings: Vec<Reading>,
    /// How often each ending was reached.
    pub(super) endings: BTreeMap<Ending, usize>,
    /// Answers that no fault explains.
    pub(super) wrong_answers: Vec<String>,
    /// Whether a transaction was committed that began after the last fault.
    pub(super) has_recovered: bool,
}

/// A worker at work.
pub(super) struct Worker {
    number: usize,
    job: Job,
    random: StdRng,
    router: Router,
    producer: Producer,
    needs_init: bool,
    /// A fenced instance, and the number of the transaction that it had open.
    zombie: Option<(Producer, usize)>,
    /// The current reading of each input partition; none while a pipeline has to fetch its offsets.
    readings: Vec<Reading>,
    /// The offsets of the last acknowledged commit.
    committed: BTreeMap<Partition, i64>,
    diary: Diary,
}

impl Worker {
    pub(super) fn new(number: usize, job: Job, bootstrap: &str, random: StdRng) -> Worker {
        Worker {
            number,
            job,
            random,
            router: Router::new(bootstrap),
            producer: Producer::new(format!("worker-{number}"), job.version),
            needs_init: true,
            zombie: None,
            readings: Vec::new(),
            committed: BTreeMap::new(),
            diary: Diary::default(),
        }
    }

    /// Works until it has committed once after the time in `healed`. Leaves a last transaction open.
    pub(super) fn run(mut self, healed: &OnceLock<Instant>) -> Diary {
        while !self.diary.has_recovered && healed.get().is_none_or(|healed| healed.elapsed() < RECOVERY) {
            thread::sleep(Duration::from_millis(self.random.random_range(0..PAUSE_MAX_MS)));
            let is_healed = healed.get().is_some();
            let ending = match self.random.random_range(0..200) {
                _ if is_healed => Ending::Commit,
                0 => Ending::Abandon,
                1..=10 => Ending::Fence,
                11..=40 => Ending::Abort,
                _ => Ending::Commit,
            };
            self.diary.has_recovered = self.transact(ending) && is_healed;
        }
        self.transact(Ending::Abandon);
        self.diary.readings.append(&mut self.readings);
        self.diary
    }

    /// Runs one transaction, and recovers from its failure. Returns whether it was committed.
    fn transact(&mut self, ending: Ending) -> bool {
        if let Err(code) = self.prepare() {
            self.note("preparing a transaction", code);
            if self.needs_init {
                self.producer = self.producer.successor();
            }
            return false;
        }
        let (number, unanswered) = (self.diary.transactions.len(), self.router.unanswered);
        self.diary.transactions.push(Transaction { writes: Vec::new(), commit_asked: None, outcome: Outcome::Aborted });
        let worked = match self.job.output {
            None => self.write(number),
            Some(output) => self.copy(number, output),
        };
        self.wake_zombie();
        if let Err(code) = worked.and_then(|()| self.end(number, ending)) {
            self.note("a transaction", code);
            let may_abort = self.job.version == Version::TWO && self.diary.transactions[number].commit_asked.is_none();
            self.needs_init = !may_abort || self.producer.end(&mut self.router, false).is_err();
        }
        self.needs_init |= self.job.version == Version::ONE && self.router.unanswered > unanswered;
        let is_committed = self.diary.transactions[number].outcome == Outcome::Committed;
        match self.job.output {
            Some(_) if is_committed => self.committed = self.positions().into_iter().collect(),
            Some(_) => self.diary.readings.append(&mut self.readings),
            None => {}
        }
        is_committed
    }

    /// Takes an epoch and positions, where they are missing.
    fn prepare(&mut self) -> Result<(), ErrorCode> {
        if self.needs_init {
            self.producer.init(&mut self.router)?;
            self.needs_init = false;
        }
        if self.readings.is_empty() {
            let readings = partitions(INPUT).into_iter().map(|input| Ok(Reading::new(input, self.start_of(input)?)));
            self.readings = readings.collect::<Result<_, ErrorCode>>()?;
        }
        Ok(())
    }

    fn start_of(&mut self, input: Partition) -> Result<i64, ErrorCode> {
        let Some(group) = self.job.output else { return Ok(0) };
        let offset = reader::stable_offset(&mut self.router, group, input)?;
        if let Some(committed) = self.committed.get(&input).filter(|committed| offset < **committed) {
            self.diary.wrong_answers.push(format!("{group} committed {committed} in {input:?}, then fetched {offset}"));
        }
        Ok(offset)
    }

    fn write(&mut self, number: usize) -> Result<(), ErrorCode> {
        for _ in 0..self.random.random_range(1..=BATCHES_MAX) {
            let index = self.random.random_range(0..self.readings.len());
            let (partition, records) = (self.readings[index].partition, self.random.random_range(1..=RECORDS_MAX));
            self.send(number, partition, &vec![None; records])?;
            reader::poll(&mut self.router, &mut self.readings[index])?;
        }
        Ok(())
    }

    fn copy(&mut self, number: usize, output: &'static str) -> Result<(), ErrorCode> {
        for (index, partition) in partitions(output).into_iter().enumerate() {
            let polled = reader::poll(&mut self.router, &mut self.readings[index])?;
            let sources: Vec<_> = polled.iter().map(|seen| Some(seen.value)).collect();
            if !sources.is_empty() {
                self.send(number, partition, &sources)?;
            }
        }
        let positions = self.positions();
        self.producer.send_offsets(&mut self.router, output, &positions)
    }

    /// Sends one batch in transaction `number`, with a record for each of `sources`.
    fn send(&mut self, number: usize, partition: Partition, sources: &[Option<Value>]) -> Result<(), ErrorCode> {
        let writes = &mut self.diary.transactions[number].writes;
        let (first, sent) = (writes.len(), Instant::now());
        writes.extend(sources.iter().map(|&copy_of| Write { partition, sent, offset: None, copy_of }));
        let values = (first..writes.len()).map(|write| Value { worker: self.number, transaction: number, write });
        if let Some(base) = self.producer.send(&mut self.router, partition, &values.collect::<Vec<_>>())? {
            writes[first..].iter_mut().zip(base..).for_each(|(write, offset)| write.offset = Some(offset));
        }
        Ok(())
    }

    fn end(&mut self, number: usize, ending: Ending) -> Result<(), ErrorCode> {
        *self.diary.endings.entry(ending).or_default() += 1;
        match ending {
            Ending::Commit => return self.commit(number),
            Ending::Abort => return self.producer.end(&mut self.router, false),
            Ending::Fence => {
                let successor = self.producer.successor();
                self.zombie = Some((mem::replace(&mut self.producer, successor), number));
            }
            Ending::Abandon => {
                self.producer = Producer::new(format!("worker-{}-after-{number}", self.number), self.job.version);
            }
        }
        self.needs_init = true;
        Ok(())
    }

    fn commit(&mut self, number: usize) -> Result<(), ErrorCode> {
        let (transaction, sent) = (&mut self.diary.transactions[number], self.router.sent);
        transaction.commit_asked = Some(Instant::now());
        let answer = self.producer.end(&mut self.router, true);
        transaction.outcome = match answer {
            Ok(()) => Outcome::Committed,
            Err(code) if REFUSALS.contains(&code) && self.router.sent == sent + 1 => Outcome::Aborted,
            Err(_) => Outcome::Unknown,
        };
        answer
    }

    /// Lets a fenced instance go on with its transaction, while that of its successor is open.
    fn wake_zombie(&mut self) {
        let Some((zombie, number)) = self.zombie.take() else { return };
        let successor = mem::replace(&mut self.producer, zombie);
        let targets = partitions(self.job.output.unwrap_or(INPUT));
        let partition = targets[self.random.random_range(0..targets.len())];
        let sent = self.send(number, partition, &[None]);
        let committed = self.producer.end(&mut self.router, true);
        for (action, answer) in [("a fenced producer's write", sent), ("a fenced producer's commit", committed)] {
            self.note(action, answer.err().unwrap_or(ErrorCode::None));
        }
        self.producer = successor;
    }

    fn positions(&self) -> Vec<(Partition, i64)> {
        self.readings.iter().map(|reading| (reading.partition, reading.to)).collect()
    }

    /// Notes `code` unless it is an error that a fault explains.
    fn note(&mut self, action: &str, code: ErrorCode) {
        if !code.is_retriable() && !REFUSALS.contains(&code) {
            let (worker, begun) = (self.number, self.diary.transactions.len());
            self.diary.wrong_answers.push(format!("worker {worker}, {begun} begun: {action} got {}", code.name()));
        }
    }
}
