//! `weir bench`: how fast a cluster takes and gives records.
//!
//! Latencies count from the time at which a record was due, so that a cluster that stands still for a second shows that
//! second in every record that it held up. Each run has a temporary topic, which is deleted also after a failure or
//! Ctrl-C, unless the command names one.

mod options;
mod payload;
mod reading;
mod report;
mod schedule;
mod sending;
mod tally;
mod topic;

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use clap::{Args, Subcommand};
use weir_client::{Admin, ClientError};
use weir_protocol::ids::TopicPartition;

use crate::Running;
use crate::connection::ClusterOptions;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::process::interrupted::interrupted;
use options::LoadOptions;
use report::Report;
use tally::Tally;
use topic::BenchTopic;

/// Silence after which the missing records count as lost, which can happen to writes without an acknowledgement.
const LOST_AFTER: Duration = Duration::from_secs(10);

/// Measure the throughput and latency of producers and consumers.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir bench produce", "weir bench consume --rate 10000 --duration 30s"])]
pub struct Arguments {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Write records as fast as possible or at a rate; latencies end with the acknowledgement.
    #[command(after_help = examples!["weir bench produce", "weir bench produce --rate 1000 --duration 30s"])]
    Produce(LoadOptions),
    /// Read a topic as fast as possible, which is filled first unless --topic names one. With --rate records are read
    /// while they are written; latencies then end when they are read.
    #[command(after_help = examples!["weir bench consume", "weir bench consume --rate 1000 --duration 30s"])]
    Consume(LoadOptions),
}

pub fn run(arguments: Arguments) -> Running<'static> {
    Box::pin(async move {
        let (Action::Produce(options) | Action::Consume(options)) = &arguments.action;
        if matches!(arguments.action, Action::Consume(_)) && options.topic.is_some() && options.rate.is_some() {
            let text = "--rate makes the records that are read, so it cannot be used with --topic".to_owned();
            return Err(CommandError::Usage(text));
        }
        let admin = Admin::new(arguments.cluster.connect().await?);
        let topic = BenchTopic::new(options.topic.clone());
        let run =
            Run { admin: &admin, options, topic: &topic, tally: Arc::new(Tally::new()), partitions: OnceLock::new() };
        let measured = tokio::select! {
            late = run.measure(&arguments.action) => late,
            // After Ctrl-C, the report covers what was measured so far.
            () = interrupted() => Ok(0),
            never = report::tell_progress(&run.tally) => match never {},
        };
        let closed = topic.close(&admin).await;
        let partitions = run.partitions.get().map_or(0, Vec::len);
        let reported = measured.and_then(|late| {
            Report::new(&topic.name, partitions, &run.tally.total(), late).print(arguments.cluster.output)
        });
        CommandError::both(reported, closed)
    })
}

struct Run<'a> {
    admin: &'a Admin,
    options: &'a LoadOptions,
    topic: &'a BenchTopic,
    tally: Arc<Tally>,
    /// The topic's partitions, once it is there.
    partitions: OnceLock<Vec<TopicPartition>>,
}

impl Run<'_> {
    /// Returns the number of records that were due and not sent.
    async fn measure(&self, action: &Action) -> Result<u64, CommandError> {
        let options = self.options;
        let opened = self.topic.open(self.admin, options.partitions, options.replication_factor).await?;
        let partitions = self.partitions.get_or_init(|| opened);
        match action {
            Action::Produce(_) => self.produce(partitions).await,
            Action::Consume(_) if options.rate.is_some() => self.follow(partitions).await,
            Action::Consume(_) => self.consume(partitions).await.map(|()| 0),
        }
    }

    fn failed(&self, doing: &str, error: ClientError) -> CommandError {
        CommandError::client(format!("{doing} topic {}", self.topic.name), error)
    }

    async fn produce(&self, partitions: &[TopicPartition]) -> Result<u64, CommandError> {
        let load = Arc::new(self.options.load(&self.topic.name, partitions.len(), false)?);
        let schedules = self.options.schedules(&load);
        let sent = sending::send_all(self.admin.client(), load, schedules, self.tally.clone(), |_| {}).await;
        sent.map_err(|error| self.failed("write to", ClientError::clone(&error)))
    }

    /// Reads the records that the topic has, or those that were written to fill it.
    async fn consume(&self, partitions: &[TopicPartition]) -> Result<(), CommandError> {
        let client = self.admin.client();
        if self.options.topic.is_none() {
            let load = Arc::new(self.options.load(&self.topic.name, partitions.len(), false)?);
            let schedules = self.options.filling(&load);
            let filled = sending::send_all(client, load, schedules, self.tally.clone(), |_| {}).await;
            filled.map_err(|error| self.failed("write to", ClientError::clone(&error)))?;
        }
        let unread = |error| self.failed("read", error);
        let (mut consumer, ends) = reading::from_the_beginning(client, partitions).await.map_err(unread)?;
        self.tally.restart();
        let started = Instant::now();
        let is_done = |positions: &reading::Offsets| {
            let is_over = self.options.duration.is_some_and(|duration| started.elapsed() >= duration);
            is_over || ends.iter().all(|(partition, end)| positions.get(partition).is_some_and(|at| at >= end))
        };
        reading::read(&mut consumer, &self.tally, || None, is_done).await.map_err(unread)
    }

    /// Reads records while they are written.
    async fn follow(&self, partitions: &[TopicPartition]) -> Result<u64, CommandError> {
        let client = self.admin.client();
        let unread = |error| self.failed("read", error);
        let load = Arc::new(self.options.load(&self.topic.name, partitions.len(), true)?);
        let schedules = self.options.schedules(&load);
        let (mut consumer, _) = reading::from_the_beginning(client, partitions).await.map_err(unread)?;
        let (start, written, acknowledged) = (OnceLock::new(), OnceLock::new(), Arc::new(Tally::new()));
        let writing = async {
            let on_start = |now| {
                self.tally.restart();
                let _ = start.set(now);
            };
            let sent = sending::send_all(client, load, schedules, acknowledged.clone(), on_start).await;
            let late = sent.map_err(|error| self.failed("write to", ClientError::clone(&error)))?;
            let _ = written.set(acknowledged.records());
            Ok(late)
        };
        let are_lost = || self.tally.idle() > LOST_AFTER;
        let is_done = |_: &_| written.get().is_some_and(|written| self.tally.records() >= *written || are_lost());
        let reading =
            async { reading::read(&mut consumer, &self.tally, || start.get().copied(), is_done).await.map_err(unread) };
        let (late, ()) = tokio::try_join!(writing, reading)?;
        Ok(late)
    }
}
