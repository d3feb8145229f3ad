//! Producers that send records when they are due.
//!
//! ```text
//! producer (a thread) ─┬─ lane: one batch on its way
//!                      ├─ lane
//!                      └─ ... as many as may be in flight
//! ```
//!
//! A lane is an idempotent producer of its own, which repeats what fails, so that batches need not wait for each other.
//! While all lanes are busy, records that fall due wait for the next one, and their latencies count that.

use std::ops::Range;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinSet, spawn_blocking};
use weir_client::{Client, ClientError, NewRecord, Producer, ProducerConfig, one_thread_runtime};
use weir_protocol::ids::{PartitionIndex, TopicPartition};

use super::payload::Payload;
use super::schedule::{Batching, Schedule, Step};
use super::tally::Tally;

/// The last part of a wait, for which a thread sleeps: the timers of the runtime are only exact to a millisecond or two.
const EXACT_WAIT: Duration = Duration::from_millis(3);

/// The records that every producer sends.
#[derive(Debug)]
pub(super) struct Load {
    pub(super) topic: String,
    pub(super) partitions: i32,
    pub(super) payload: Payload,
    pub(super) batching: Batching,
    /// Batches of one producer that may be in flight.
    pub(super) in_flight: usize,
    pub(super) config: ProducerConfig,
    /// Whether the key of a record tells when it was due, see [`due_of`].
    pub(super) has_due_times: bool,
}

/// Sends everything that the schedules ask for. Returns the number of records that were due and not sent by the end.
///
/// The measurement starts, and `tally` with it, once every producer is connected. Dropping the future stops them all.
pub(super) async fn send_all(
    client: &Client,
    load: Arc<Load>,
    schedules: impl IntoIterator<Item = Schedule>,
    tally: Arc<Tally>,
    on_start: impl FnOnce(Instant),
) -> Result<u64, Arc<ClientError>> {
    let (start, started) = watch::channel(None);
    let (is_connecting, mut until_connected) = mpsc::channel::<()>(1);
    let mut producers = JoinSet::new();
    for schedule in schedules {
        let client = client.dedicated();
        let producer = LoadProducer {
            lanes: (0..load.in_flight).map(|_| Producer::new(client.clone(), load.config.clone())).collect(),
            client,
            load: load.clone(),
            schedule,
            tally: tally.clone(),
        };
        let (started, is_connecting) = (started.clone(), is_connecting.clone());
        producers.spawn_blocking(move || {
            let runtime = one_thread_runtime();
            runtime.expect("the system has room for a thread").block_on(producer.run(is_connecting, started))
        });
    }
    drop(is_connecting);
    // Nothing is ever sent: the channel closes once the last producer has connected or failed.
    let _ = until_connected.recv().await;
    let now = Instant::now();
    tally.restart();
    on_start(now);
    start.send_replace(Some(now));
    let mut late = 0;
    while let Some(ended) = producers.join_next().await {
        late += ended.expect("a producer does not panic")?;
    }
    Ok(late)
}

/// When a record was due, counted from the start; `None` for a record that is not part of the measurement.
pub(super) fn due_of(key: Option<&Bytes>) -> Option<Duration> {
    let nanos = key?.first_chunk::<8>()?;
    Some(Duration::from_nanos(u64::from_be_bytes(*nanos)))
}

/// One producer.
struct LoadProducer {
    client: Client,
    load: Arc<Load>,
    schedule: Schedule,
    tally: Arc<Tally>,
    /// Producers that are idle.
    lanes: Vec<Producer>,
}

impl LoadProducer {
    /// Sends until the end or until `started` closes, which means that the command has ended.
    async fn run(
        mut self,
        is_connecting: mpsc::Sender<()>,
        mut started: watch::Receiver<Option<Instant>>,
    ) -> Result<u64, Arc<ClientError>> {
        let mut ended = started.clone();
        let work = async {
            self.connect().await?;
            drop(is_connecting);
            let start = started.wait_for(Option::is_some).await.map_or(None, |start| *start);
            match start {
                Some(start) => self.send_until_the_end(start).await,
                None => Ok(0),
            }
        };
        tokio::select! {
            late = work => late,
            () = async { while ended.changed().await.is_ok() {} } => Ok(0),
        }
    }

    /// Opens the connections and gives each lane its identity, so that the first records are as quick as the others.
    async fn connect(&mut self) -> Result<(), Arc<ClientError>> {
        for lane in &mut self.lanes {
            lane.send(&self.load.topic, &[]).await;
        }
        for partition in 0..self.load.partitions {
            let partition = TopicPartition::new(&*self.load.topic, partition);
            let connected = self.client.retry(|_| async {
                let (leader, _) = self.client.leader(&partition).await?;
                self.client.connection(leader).await.inspect_err(|_| self.client.invalidate(&partition.topic))
            });
            connected.await.map_err(Arc::new)?;
        }
        Ok(())
    }

    async fn send_until_the_end(&mut self, start: Instant) -> Result<u64, Arc<ClientError>> {
        let mut sending = JoinSet::new();
        let (mut sent, mut batches) = (0, self.schedule.producer);
        loop {
            let lane = match self.lanes.pop() {
                Some(lane) => lane,
                None => sending.join_next().await.expect("every lane is sending").expect("a lane does not panic")?,
            };
            match self.schedule.step(sent, start.elapsed(), self.load.batching) {
                Step::Send(count) => {
                    let partition = PartitionIndex((batches % self.load.partitions.unsigned_abs() as u64) as i32);
                    let batch = Batch { schedule: self.schedule, records: sent..sent + count, partition, start };
                    sending.spawn(batch.send(lane, self.load.clone(), self.tally.clone()));
                    sent += count;
                    batches += 1;
                }
                Step::Wait(until) => {
                    self.lanes.push(lane);
                    pause(start + until).await;
                }
                Step::End => break,
            }
        }
        while let Some(lane) = sending.join_next().await {
            lane.expect("a lane does not panic")?;
        }
        Ok(if self.schedule.rate.is_some() { self.schedule.total().saturating_sub(sent) } else { 0 })
    }
}

/// Records that are sent together.
struct Batch {
    schedule: Schedule,
    records: Range<u64>,
    partition: PartitionIndex,
    start: Instant,
}

impl Batch {
    /// Sends the batch over `lane`, which it returns.
    async fn send(self, mut lane: Producer, load: Arc<Load>, tally: Arc<Tally>) -> Result<Producer, Arc<ClientError>> {
        let made = self.start.elapsed();
        let due = |record| if self.schedule.rate.is_some() { self.schedule.due(record) } else { made };
        let key = |record| Bytes::copy_from_slice(&(due(record).as_nanos() as u64).to_be_bytes());
        let record = |record| NewRecord {
            partition: Some(self.partition),
            key: load.has_due_times.then(|| key(record)),
            value: Some(load.payload.value(record)),
            ..NewRecord::default()
        };
        let records: Vec<_> = self.records.clone().map(record).collect();
        let bytes = records.iter().filter_map(|it| it.value.as_ref()).map(Bytes::len).sum::<usize>();
        let outcomes = lane.send(&load.topic, &records).await;
        let now = self.start.elapsed();
        if let Some(error) = outcomes.into_iter().find_map(Result::err) {
            return Err(error);
        }
        tally.add(records.len() as u64, bytes as u64, self.records.map(|record| now.saturating_sub(due(record))));
        Ok(lane)
    }
}

/// Sleeps until the given instant.
async fn pause(until: Instant) {
    let left = || until.saturating_duration_since(Instant::now());
    if left() > EXACT_WAIT {
        tokio::time::sleep(left() - EXACT_WAIT).await;
    }
    // The result is ignored, because sleeping cannot fail.
    let _ = spawn_blocking(move || thread::sleep(until.saturating_duration_since(Instant::now()))).await;
}
