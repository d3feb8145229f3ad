//! A copy pipeline: consumes one topic, produces its records to another, and commits the consumed offsets at an interval.

use std::error::Error;
use std::thread;
use std::time::{Duration, Instant};

use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::{Message, Offset, TopicPartitionList};

use super::produce::{Acknowledged, POLL_EVERY};
use super::{Both, Guarantee, Load, LoadRun, PARTITIONS, PATIENCE, VALUE_BYTES};

/// `commit.interval.ms` of Kafka Streams with exactly-once processing.
const COMMIT_INTERVAL: Duration = Duration::from_millis(100);
/// Pause between two looks at the outstanding acknowledgements.
const DRAIN_PAUSE: Duration = Duration::from_micros(200);

struct Pipeline<'a> {
    consumer: BaseConsumer,
    producer: BaseProducer<Acknowledged>,
    to: &'a str,
    guarantee: Guarantee,
}

/// Copies all `records` of `from`. The name of `to` is also the group's and the transactional id.
pub(super) fn run(
    load: &Load,
    (from, to): (&str, &str),
    records: u64,
    guarantee: Guarantee,
) -> Result<LoadRun, Box<dyn Error>> {
    let pipeline = Pipeline::connect(load, to, guarantee)?;
    let mut assignment = TopicPartitionList::new();
    for partition in 0..PARTITIONS {
        assignment.add_partition_offset(from, i32::try_from(partition)?, Offset::Beginning)?;
    }
    pipeline.consumer.fetch_metadata(Some(from), PATIENCE)?;
    // The group's coordinator is found and loaded before the measurement.
    pipeline.committed(&assignment)?;

    let before = Both::now(&load.broker_pids)?;
    let started = Instant::now();
    pipeline.consumer.assign(&assignment)?;
    let mut copied = 0;
    while copied < records {
        copied += pipeline.copy_and_commit(records - copied)?;
    }
    let seconds = started.elapsed().as_secs_f64();
    let run = before.until_now(&load.broker_pids, seconds, records * VALUE_BYTES as u64)?;
    pipeline.producer.context().expect(records)?;
    match pipeline.committed(&assignment)? {
        committed if committed == i64::try_from(records)? => Ok(run),
        committed => Err(format!("the offsets of {committed} of {records} records were committed").into()),
    }
}

impl<'a> Pipeline<'a> {
    fn connect(load: &Load, to: &'a str, guarantee: Guarantee) -> Result<Self, Box<dyn Error>> {
        let is_transactional = guarantee == Guarantee::ExactlyOnce;
        let consumer = load
            .client_config()
            .set("group.id", to)
            .set("enable.auto.commit", "false")
            .set("isolation.level", if is_transactional { "read_committed" } else { "read_uncommitted" })
            .set("fetch.queue.backoff.ms", "5")
            .create()?;
        let mut config = load.client_config();
        // The queue has room for all that one interval can copy.
        config.set("enable.idempotence", "true").set("queue.buffering.max.messages", "1000000");
        if is_transactional {
            config.set("transactional.id", to);
        }
        let producer: BaseProducer<_> = config.create_with_context(Acknowledged::default())?;
        producer.client().fetch_metadata(Some(to), PATIENCE)?;
        if is_transactional {
            producer.init_transactions(PATIENCE)?;
        }
        Ok(Self { consumer, producer, to, guarantee })
    }

    /// Copies for one interval, but at most `most` records, and commits. Returns the number of records.
    fn copy_and_commit(&self, most: u64) -> Result<u64, Box<dyn Error>> {
        let Self { consumer, producer, .. } = self;
        if self.guarantee == Guarantee::ExactlyOnce {
            producer.begin_transaction()?;
        }
        let (began, mut copied) = (Instant::now(), 0);
        while copied < most && began.elapsed() < COMMIT_INTERVAL {
            let record = consumer.poll(PATIENCE).ok_or("nothing more to consume")??;
            let copy = BaseRecord::<(), [u8]>::to(self.to).partition(record.partition());
            producer.send(copy.payload(record.payload().unwrap_or_default())).map_err(|(error, _)| error)?;
            copied += 1;
            if copied % POLL_EVERY == 0 {
                producer.poll(Duration::ZERO);
            }
        }
        self.drain()?;
        let positions = consumer.position()?;
        match self.guarantee {
            Guarantee::AtLeastOnce => consumer.commit(&positions, CommitMode::Sync)?,
            Guarantee::ExactlyOnce => {
                let group = consumer.group_metadata().ok_or("the consumer has no group")?;
                producer.send_offsets_to_transaction(&positions, &group, PATIENCE)?;
                producer.commit_transaction(PATIENCE)?;
            }
        }
        Ok(copied)
    }

    /// Waits for every acknowledgement. The crate's own `flush` waits in steps of 100 ms.
    fn drain(&self) -> Result<(), Box<dyn Error>> {
        let deadline = Instant::now() + PATIENCE;
        while let outstanding @ 1.. = self.producer.in_flight_count() {
            if Instant::now() > deadline {
                return Err(format!("{outstanding} records were not acknowledged").into());
            }
            self.producer.poll(Duration::ZERO);
            if self.producer.in_flight_count() == outstanding {
                thread::sleep(DRAIN_PAUSE);
            }
        }
        Ok(())
    }

    /// The sum of the group's committed offsets.
    fn committed(&self, partitions: &TopicPartitionList) -> Result<i64, Box<dyn Error>> {
        let committed = self.consumer.committed_offsets(partitions.clone(), PATIENCE)?;
        Ok(committed.elements().iter().filter_map(|it| it.offset().to_raw()).map(|offset| offset.max(0)).sum())
    }
}
