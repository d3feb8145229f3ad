//! The options of `weir bench`, and what they mean to producers.

use std::num::NonZeroU64;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use weir_admin::text::quantity;
use weir_client::{Acks, ProducerConfig};

use super::payload::{Content, Payload};
use super::schedule::{Batching, Schedule};
use super::sending::Load;
use crate::connection::candidates;
use crate::error::CommandError;
use crate::input::delivery_options::DeliveryOptions;

/// Bytes of a run that names no end: enough to measure, and not enough to fill a disk.
const DEFAULT_BYTES: u64 = 1_000_000_000;
/// Longest run that names no end.
const DEFAULT_DURATION: Duration = Duration::from_secs(10);
/// Most bytes that a record takes in a batch beside its value: a key of eight bytes, lengths and deltas.
const RECORD_OVERHEAD_BYTES: usize = 32;

/// The load.
#[derive(Clone, Debug, Args)]
pub(super) struct LoadOptions {
    /// Use this topic instead of a temporary one, which is deleted at the end.
    #[arg(long, short, value_name = "NAME", conflicts_with_all = ["partitions", "replication_factor"],
          add = candidates::topics())]
    pub(super) topic: Option<String>,
    /// How many partitions the temporary topic has [default: 6].
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    pub(super) partitions: Option<i32>,
    /// How many replicas each of them has; by default the broker's default.replication.factor.
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    pub(super) replication_factor: Option<i16>,
    /// End after this many records [default: 1 GB of them].
    #[arg(long, short = 'n', value_name = "N", alias = "num-records", value_parser = clap::value_parser!(u64).range(1..))]
    records: Option<u64>,
    /// End after this time, such as 30s [default: 10s, unless --records is given].
    #[arg(long, short, value_parser = quantity::duration)]
    pub(super) duration: Option<Duration>,
    /// Records per second [default: as many as possible].
    #[arg(long, value_name = "N", alias = "throughput")]
    pub(super) rate: Option<NonZeroU64>,
    /// The size of a value.
    #[arg(long, short = 's', value_name = "SIZE", default_value = "1KiB", value_parser = quantity::size_bytes)]
    record_size: u64,
    /// Content of the values.
    #[arg(long, value_enum, default_value = "random")]
    payload: Content,
    /// Send the lines of this file in turn.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["payload", "record_size"])]
    payload_file: Option<PathBuf>,
    /// The size at which a batch is sent (batch.size).
    #[arg(long, value_name = "SIZE", default_value = "64KiB", value_parser = quantity::size_bytes)]
    batch_size: u64,
    /// How long a record waits for others to fill its batch (linger.ms).
    #[arg(long, value_name = "DURATION", default_value = "0ms", value_parser = quantity::duration)]
    linger: Duration,
    /// Batches of one producer that may be in flight at once.
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..))]
    in_flight: u16,
    /// How many producers share the load, each with its own connections and thread.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=256))]
    producers: u16,
    #[command(flatten)]
    delivery: DeliveryOptions,
}

impl LoadOptions {
    /// The load that the producers put on a topic of this many partitions.
    pub(super) fn load(&self, topic: &str, partitions: usize, has_due_times: bool) -> Result<Load, CommandError> {
        let payload = match &self.payload_file {
            Some(path) => Payload::lines(path)?,
            None => Payload::made(self.payload, usize::try_from(self.record_size).unwrap_or(usize::MAX)),
        };
        let acks = self.delivery.acks();
        let records = self.batch_size / (payload.mean_bytes() + RECORD_OVERHEAD_BYTES) as u64;
        Ok(Load {
            topic: topic.to_owned(),
            partitions: i32::try_from(partitions).unwrap_or(i32::MAX),
            batching: Batching { records: records.max(1), linger: self.linger },
            payload,
            in_flight: self.in_flight.into(),
            config: ProducerConfig {
                acks,
                codec: self.delivery.codec(),
                idempotent: acks == Acks::All,
                // The records of one call are one batch, however large.
                batch_bytes: usize::MAX,
                create_topics: false,
                ..ProducerConfig::default()
            },
            has_due_times,
        })
    }

    /// When each producer sends.
    pub(super) fn schedules(&self, load: &Load) -> impl Iterator<Item = Schedule> + use<> {
        let names_no_end = self.records.is_none() && self.duration.is_none();
        let until = if names_no_end { Some(DEFAULT_DURATION) } else { self.duration };
        let in_time = self.rate.zip(until).map(|(rate, until)| (until.as_secs_f64() * rate.get() as f64).ceil() as u64);
        let records = match (self.records, in_time) {
            (Some(records), Some(in_time)) => Some(records.min(in_time)),
            (None, None) if names_no_end => Some(records_of_default_size(load)),
            (records, in_time) => records.or(in_time),
        };
        let (rate, producers) = (self.rate, u64::from(self.producers));
        (0..producers).map(move |producer| Schedule { rate, records, until, producers, producer })
    }

    /// When each producer sends to fill a topic that is then read.
    pub(super) fn filling(&self, load: &Load) -> impl Iterator<Item = Schedule> + use<> {
        let records = Some(self.records.unwrap_or_else(|| records_of_default_size(load)));
        let producers = u64::from(self.producers);
        (0..producers).map(move |producer| Schedule { rate: None, records, until: None, producers, producer })
    }
}

fn records_of_default_size(load: &Load) -> u64 {
    (DEFAULT_BYTES / load.payload.mean_bytes().max(1) as u64).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        options: LoadOptions,
    }

    fn check(line: &str, records: Option<u64>, until_s: Option<u64>) {
        let options = Line::try_parse_from(format!("bench {line}").trim().split(' ')).unwrap().options;
        let load = options.load("t", 3, false).unwrap();
        let schedule = options.schedules(&load).next().unwrap();
        assert_eq!((schedule.records, schedule.until), (records, until_s.map(Duration::from_secs)), "{line}");
    }

    #[test]
    fn a_run_ends_after_records_or_time_and_without_either_before_it_fills_a_disk() {
        check("--record-size 1000", Some(1_000_000), Some(10));
        check("--rate 100", Some(1000), Some(10));
        check("--rate 100 --duration 5s", Some(500), Some(5));
        check("--rate 100 --records 7", Some(7), None);
        check("--rate 100 --duration 5s --records 7", Some(7), Some(5));
        check("--duration 5s", None, Some(5));
        check("--num-records 7 --throughput 9 --record-size 100", Some(7), None);
    }

    #[test]
    fn a_batch_stays_below_its_size() {
        let options = Line::try_parse_from(["bench", "--batch-size", "10KB", "--record-size", "1000"]).unwrap().options;
        assert_eq!(options.load("t", 3, false).unwrap().batching.records, 9);
        let options = Line::try_parse_from(["bench", "--batch-size", "1", "--record-size", "1000"]).unwrap().options;
        assert_eq!(options.load("t", 3, false).unwrap().batching.records, 1);
    }
}
