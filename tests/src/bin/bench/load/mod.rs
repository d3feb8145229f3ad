//! The load: one client process beside the broker, the same for every broker. It uses librdkafka unless stated
//! otherwise.
//!
//! The client itself reads the broker's CPU time when the measurement begins and ends, so that its own start is not
//! counted.

mod consume;
mod copy;
mod encrypted;
mod first_records;
mod paced;
mod pipelined;
mod produce;
pub(crate) mod queue;
pub(crate) mod shapes;
mod traffic;
pub(crate) mod values;

use std::error::Error;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use rdkafka::ClientConfig;
use serde::{Deserialize, Serialize};
use tokio::runtime::Runtime;

use crate::child::{self, ChildProcess};
use crate::latencies::Percentiles;
use shapes::Traffic;
use values::Values;
use weir_tests::usage::{self, CpuWatch};

pub(crate) use consume::QUEUE_BACKOFF;
pub(crate) use pipelined::IDEMPOTENT_IN_FLIGHT;

/// The child's role that makes load.
pub(crate) const ROLE: &str = "load";
/// Size of one value. Values are random, so that nothing on the way can compress them.
pub(crate) const VALUE_BYTES: usize = 1024;
/// Partitions of the topics that are produced to and consumed from.
pub(crate) const PARTITIONS: u32 = 4;
/// How long a client waits for one step before it abandons the run.
pub(crate) const PATIENCE: Duration = Duration::from_secs(120);
/// The error of a difference between two readings of CPU time in ticks.
const TICKS_ERROR_SECONDS: f64 = 0.02;

/// Work for a client, and the broker that it uses.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Load {
    pub(crate) bootstrap: String,
    /// Every process whose CPU time counts as the broker's.
    pub(crate) broker_pids: Vec<u32>,
    pub(crate) work: Work,
    /// Further settings of librdkafka.
    pub(crate) settings: Vec<(String, String)>,
}

impl Load {
    pub(crate) fn new(bootstrap: String, broker_pids: Vec<u32>, work: Work) -> Load {
        Load { bootstrap, broker_pids, work, settings: Vec::new() }
    }

    /// The settings of its librdkafka clients.
    fn client_config(&self) -> ClientConfig {
        let mut config: ClientConfig = self.settings.iter().cloned().collect();
        config.set("bootstrap.servers", &self.bootstrap).set("socket.nagle.disable", "true");
        config
    }
}

/// Kinds of work.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Work {
    /// Produce as fast as possible, acks=all, batches of about this size.
    Produce { topic: String, partitions: u32, batch_bytes: u32, bytes: u64 },
    /// Produce batches of 1 MB to one partition over a bare connection, with idempotence if `in_flight` allows it.
    Pipelined { topic: String, in_flight: u64, bytes: u64 },
    /// Produce, and read along if the traffic has readers.
    Traffic { topic: String, traffic: Traffic },
    /// Consume as fast as possible, from the beginning.
    Consume { topic: String, partitions: u32, bytes: u64, passes: u32 },
    /// Consume so many records from the beginning, produce them to another topic, and commit their offsets.
    Copy { from: String, to: String, records: u64, guarantee: Guarantee },
    /// Produce one record at a time at a fixed rate, and consume the records if `consumed` is set.
    Paced { topic: String, partitions: u32, records_per_second: u64, seconds: u64, consumed: bool },
    /// The same, and consume the records at another broker, to which they are copied.
    PacedAcross { topic: String, consumed_at: String, records_per_second: u64, seconds: u64 },
    /// Create topics and wait until every partition has acknowledged one record.
    FirstRecords { prefix: String, topics: u32, partitions: u32 },
    /// Produce prepared batches as fast as possible, over TLS where an authority is given. Uses Weir's own client,
    /// because librdkafka is built without TLS.
    Encrypted { topic: String, partitions: u32, batch_bytes: u32, bytes: u64, authority: Option<PathBuf> },
    /// Fetch every partition from its beginning to its end as fast as possible, with the same client.
    EncryptedFetch { topic: String, partitions: u32, passes: u32, authority: Option<PathBuf> },
    /// Work off a backlog of so many records in a share group, with Weir's own client.
    DrainQueue { consumers: Consumers, records: u64 },
    /// The same for a fixed time, on a backlog that outlasts it.
    TimedQueue { consumers: Consumers, warm_up_seconds: u64, seconds: u64 },
    /// Produce one record at a time at a fixed rate, and consume the records in the share group of the topic's name.
    PacedQueue { topic: String, records_per_second: u64, seconds: u64 },
}

/// The members of a share group.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Consumers {
    pub(crate) topic: String,
    pub(crate) group: String,
    pub(crate) count: usize,
    /// Time that a consumer spends on each record, without using CPU.
    pub(crate) work: Duration,
}

/// How often a record arrives if its pipeline fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Guarantee {
    /// Offsets are committed after the copies were acknowledged.
    AtLeastOnce,
    /// Copies and offsets are committed in one transaction.
    ExactlyOnce,
}

/// Measurements of the client.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct LoadRun {
    /// CPU-seconds that the broker used meanwhile.
    pub(crate) broker_cpu_seconds: f64,
    /// CPU-seconds that this client used meanwhile.
    pub(crate) client_cpu_seconds: f64,
    /// Wall-clock seconds.
    pub(crate) seconds: f64,
    /// Bytes of values.
    pub(crate) bytes: u64,
    /// Latency from sending to the acknowledgement.
    pub(crate) acknowledgement: Option<Percentiles>,
    /// Latency from sending to the consumer.
    pub(crate) end_to_end: Option<Percentiles>,
}

impl LoadRun {
    /// Broker CPU-seconds per gigabyte of values.
    pub(crate) fn cpu_seconds_per_gb(&self) -> f64 {
        self.broker_cpu_seconds * 1e9 / self.bytes as f64
    }

    /// Broker CPU in percent of one core.
    pub(crate) fn percent_of_a_core(&self) -> f64 {
        self.broker_cpu_seconds * 100.0 / self.seconds
    }

    /// Number of records.
    pub(crate) fn records(&self) -> f64 {
        self.bytes as f64 / VALUE_BYTES as f64
    }

    /// Megabytes of values a second.
    pub(crate) fn megabytes_per_second(&self) -> f64 {
        self.bytes as f64 / 1e6 / self.seconds
    }
}

/// Runs a load as a process of its own.
pub(crate) fn run(load: &Load) -> io::Result<LoadRun> {
    ChildProcess::start(ROLE, load)?.next()
}

/// Runs a load in the child process.
pub(crate) fn work(task: &str) -> Result<(), Box<dyn Error>> {
    let load: Load = serde_json::from_str(task)?;
    let run = match &load.work {
        Work::Produce { topic, partitions, batch_bytes, bytes } => {
            produce::run(&load, topic, *partitions, *batch_bytes, *bytes)?
        }
        Work::Pipelined { topic, in_flight, bytes } => pipelined::run(&load, topic, *in_flight, *bytes)?,
        Work::Traffic { topic, traffic } => traffic::run(&load, topic, traffic)?,
        Work::Consume { topic, partitions, bytes, passes } => {
            consume::run(&load, topic, (*partitions, *passes), *bytes)?
        }
        Work::Copy { from, to, records, guarantee } => copy::run(&load, (from, to), *records, *guarantee)?,
        Work::Paced { topic, partitions, records_per_second, seconds, consumed } => {
            let consumed_at = consumed.then_some(load.bootstrap.as_str());
            paced::run(&load, topic, *partitions, *records_per_second, *seconds, consumed_at)?
        }
        Work::PacedAcross { topic, consumed_at, records_per_second, seconds } => {
            paced::run(&load, topic, PARTITIONS, *records_per_second, *seconds, Some(consumed_at))?
        }
        Work::FirstRecords { prefix, topics, partitions } => first_records::run(&load, prefix, *topics, *partitions)?,
        Work::Encrypted { topic, partitions, batch_bytes, bytes, authority } => {
            encrypted::run(&load, topic, *partitions, *batch_bytes, *bytes, authority.as_deref())?
        }
        Work::EncryptedFetch { topic, partitions, passes, authority } => {
            encrypted::run_fetch(&load, topic, (*partitions, *passes), authority.as_deref())?
        }
        Work::DrainQueue { consumers, records } => {
            Runtime::new()?.block_on(queue::backlog::drain(&load, consumers, *records))?
        }
        Work::TimedQueue { consumers, warm_up_seconds, seconds } => {
            Runtime::new()?.block_on(queue::backlog::work(&load, consumers, *warm_up_seconds, *seconds))?
        }
        Work::PacedQueue { topic, records_per_second, seconds } => {
            queue::paced::run(&load, topic, *records_per_second, *seconds)?
        }
    };
    child::say(&run)?;
    Ok(())
}

/// CPU time of broker and client at one moment.
#[derive(Debug)]
struct Both {
    /// Each broker's time in ticks, and its stopwatch.
    brokers: Vec<(f64, CpuWatch)>,
    client: f64,
}

impl Both {
    fn now(broker_pids: &[u32]) -> io::Result<Both> {
        let brokers = broker_pids.iter().map(|pid| Ok((usage::cpu_seconds(*pid)?, CpuWatch::start(*pid)?)));
        Ok(Both { brokers: brokers.collect::<io::Result<_>>()?, client: usage::cpu_seconds(std::process::id())? })
    }

    /// CPU time used since then, for a run of `seconds` that moved `bytes`.
    fn until_now(self, broker_pids: &[u32], seconds: f64, bytes: u64) -> io::Result<LoadRun> {
        let mut broker_cpu_seconds = 0.0;
        for (pid, (before, mut watch)) in broker_pids.iter().zip(self.brokers) {
            // The stopwatch is exact, but only the ticks include threads that have ended.
            let in_ticks = usage::cpu_seconds(*pid)? - before;
            broker_cpu_seconds += watch.lap()?.as_secs_f64().max(in_ticks - TICKS_ERROR_SECONDS);
        }
        Ok(LoadRun {
            broker_cpu_seconds,
            client_cpu_seconds: usage::cpu_seconds(std::process::id())? - self.client,
            seconds,
            bytes,
            acknowledgement: None,
            end_to_end: None,
        })
    }
}

/// Random values, sent in turn.
fn values() -> Vec<Vec<u8>> {
    Values::Random(VALUE_BYTES).make()
}
