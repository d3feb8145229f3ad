//! One run of a job: it gathers records and commits them, until it ends or another run overtakes it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use tokio::time::{Instant, sleep_until};
use weir_client::{Client, Transaction};
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use super::coordinators::Coordinators;
use super::intent::{Intent, Outcome};
use super::pending::{Outgoing, Pending};
use super::produce::Sink;
use super::route::Route;
use super::{check_rights, client_with, transactional_id};
use crate::halt::Halt;
use crate::job::{Counts, Job, Progress};
use crate::letters::{Letter, Letters};
use crate::source::ChunkSource;

/// The least pause between transactions that are not full. Each takes two updates of the state.
const COMMIT_INTERVAL: Duration = Duration::from_millis(200);
/// The most memory for the records of one transaction.
const MAX_PENDING_BYTES: usize = 16 << 20;
/// Most bytes that are masked without a change of thread.
const INLINE_BYTES: usize = 64 << 10;
/// An idle producer is replaced before its receipt can expire, for which `offsets.retention.minutes` allows a minute.
const MAX_IDLE: Duration = Duration::from_secs(30);
const MAX_PARALLEL_PARTITIONS: usize = 16;

pub(super) struct Writer<'a> {
    job: &'a Arc<Job>,
    target: &'a str,
    route: Route,
    transactional_id: String,
    coordinators: Coordinators<'a>,
    /// It has the owner's rights.
    client: Client,
    letters: Letters,
}

impl<'a> Writer<'a> {
    pub(super) async fn open(job: &'a Arc<Job>, target: &'a str) -> Result<Self, Halt> {
        let coordinators = Coordinators::new(job);
        Intent::recover(job, &coordinators).await?;
        let stored = Progress::load(&job.node.state, &job.definition)?;
        job.advance(&job.inputs.iter().map(|&input| (input, stored.position(input))).into_map(), Counts::default());
        check_rights(&job.node, &*job.caller, &job.definition, target)?;
        Ok(Self {
            job,
            target,
            route: Route::open(job, target).await?,
            transactional_id: transactional_id(&job.node, &job.definition),
            coordinators,
            client: client_with(job.caller.client()),
            letters: Letters::new(job),
        })
    }

    pub(super) async fn run(self) -> Result<(), Halt> {
        let job = self.job;
        let mut source = ChunkSource::open(job, job.positions());
        let mut last: Option<(Transaction, Instant)> = None;
        let mut due = Instant::now();
        while !job.is_ending() {
            let (mut pending, outcome) = self.gather(&mut source, due).await;
            pending.letters.sort_by_key(Letter::offset);
            if pending.records.is_empty() && pending.letters.is_empty() {
                job.advance(&pending.positions, pending.counts);
            } else {
                let producer = match last.filter(|(_, used)| used.elapsed() < MAX_IDLE) {
                    Some((producer, _)) => producer,
                    None => {
                        self.commit(self.coordinators.init(&self.transactional_id).await?, Pending::default()).await?
                    }
                };
                last = Some((self.commit(producer, pending).await?, Instant::now()));
            }
            outcome?;
            due = Instant::now() + COMMIT_INTERVAL;
        }
        Ok(())
    }

    /// Reads until it is time to commit. The source's halt comes with the records before it.
    async fn gather(&self, source: &mut ChunkSource, due: Instant) -> (Pending, Result<(), Halt>) {
        let mut pending = Pending::default();
        while pending.size_bytes <= MAX_PENDING_BYTES.min(self.job.memory.bytes() / 2) {
            let chunk = tokio::select! {
                biased;
                () = self.job.ending() => break,
                () = sleep_until(due), if !pending.positions.is_empty() => break,
                chunk = source.next() => match chunk {
                    Ok(chunk) => chunk,
                    Err(halt) => return (pending, Err(halt)),
                },
            };
            let job = self.job.clone();
            let partition = self.route.partitions[chunk.origin() as usize];
            let is_small = chunk.size_bytes <= INLINE_BYTES;
            let add = move || pending.add(chunk, partition, &job.settings.mask);
            pending = if is_small { add() } else { self.job.node.compute(add).await };
        }
        (pending, Ok(()))
    }

    /// Makes one transaction, and returns the producer of the next.
    async fn commit(&self, producer: Transaction, mut pending: Pending) -> Result<Transaction, Halt> {
        let positions = std::mem::take(&mut pending.positions);
        let intent = Intent::begin(self.job, &self.letters, &self.transactional_id, positions).await?;
        self.step(&intent, "topic-begun");
        match self.transact(&producer, &intent, pending).await {
            Ok((next, counts)) => {
                self.step(&intent, "topic-committed");
                intent.settle(self.job, Outcome::Committed(counts)).await?;
                self.step(&intent, "topic-settled");
                Ok(next)
            }
            Err(halt) => {
                // The next run does this too, but consumers should not wait for it.
                let _ = self.coordinators.init(&self.transactional_id).await;
                Err(halt)
            }
        }
    }

    async fn transact(
        &self,
        producer: &Transaction,
        intent: &Intent,
        pending: Pending,
    ) -> Result<(Transaction, Counts), Halt> {
        let job = self.job;
        let Pending { records, letters, mut counts, .. } = pending;
        // A run that has lost its intent writes no letter, since another run may be delivering that record.
        let claim = intent.key(job);
        self.letters.send_while(&letters, Some(&claim)).await?;
        let mut rejected = Vec::new();
        for (accepted, letters) in self.produce(producer, records).await? {
            counts += accepted;
            rejected.extend(letters);
        }
        self.step(intent, "topic-produced");
        self.letters.send_while(&rejected, Some(&claim)).await?;

        let stored = Progress::load(&job.node.state, &job.definition)?;
        let offset = |partition| intent.positions.get(&partition).copied().unwrap_or(stored.position(partition)).offset;
        let offsets = intent.partitions.iter().map(|&partition| (partition, offset(partition))).into_map();
        let counts = job.with_letters(&intent.positions, counts);
        self.coordinators.add_receipt(producer, &offsets, &intent.receipt(counts)).await?;
        self.step(intent, "topic-receipt-added");
        Ok((self.coordinators.commit(producer).await?, counts))
    }

    async fn produce(
        &self,
        producer: &Transaction,
        records: BTreeMap<i32, Vec<Outgoing>>,
    ) -> Result<Vec<(Counts, Vec<Letter>)>, Halt> {
        let mut writes = Vec::new();
        for (index, records) in records {
            let partition = TopicPartition::new(self.target, index);
            writes
                .push(Sink { client: &self.client, producer, topic_id: self.route.topic_id, partition }.write(records));
        }
        stream::iter(writes).buffer_unordered(MAX_PARALLEL_PARTITIONS).try_collect().await
    }

    /// Only a transaction with records has steps for the tests.
    fn step(&self, intent: &Intent, name: &str) {
        if !intent.positions.is_empty() {
            self.job.step(name);
        }
    }
}
