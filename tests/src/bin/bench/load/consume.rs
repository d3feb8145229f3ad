//! Consumes from the beginning to the end as fast as possible, a given number of times.

use std::error::Error;
use std::time::Instant;

use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::{Offset, TopicPartitionList};

use super::{Both, Load, LoadRun, PATIENCE};

/// The setting of librdkafka's pause after its queue of fetched records was full.
pub(crate) const QUEUE_BACKOFF: &str = "fetch.queue.backoff.ms";

pub(super) fn run(
    load: &Load,
    topic: &str,
    (partitions, passes): (u32, u32),
    bytes: u64,
) -> Result<LoadRun, Box<dyn Error>> {
    let consumer = consumer(load)?;
    consumer.fetch_metadata(Some(topic), PATIENCE)?;
    let before = Both::now(&load.broker_pids)?;
    let started = Instant::now();
    let mut received = 0;
    for pass in 1..=u64::from(passes) {
        consumer.assign(&beginnings(topic, partitions)?)?;
        while received < pass * bytes {
            let record = consumer.poll(PATIENCE).ok_or("nothing more to consume")??;
            received += record.payload_len() as u64;
        }
    }
    let seconds = started.elapsed().as_secs_f64();
    Ok(before.until_now(&load.broker_pids, seconds, received)?)
}

/// A consumer of all partitions, from their beginnings.
pub(super) fn assigned(load: &Load, topic: &str, partitions: u32) -> Result<BaseConsumer, Box<dyn Error>> {
    let consumer = consumer(load)?;
    consumer.assign(&beginnings(topic, partitions)?)?;
    Ok(consumer)
}

fn consumer(load: &Load) -> Result<BaseConsumer, Box<dyn Error>> {
    let mut config = load.client_config();
    if config.get(QUEUE_BACKOFF).is_none() {
        // The default of a second would measure the client's pauses.
        config.set(QUEUE_BACKOFF, "5");
    }
    Ok(config.set("group.id", "bench").set("enable.auto.commit", "false").create()?)
}

fn beginnings(topic: &str, partitions: u32) -> Result<TopicPartitionList, Box<dyn Error>> {
    let mut assignment = TopicPartitionList::new();
    for partition in 0..partitions {
        assignment.add_partition_offset(topic, i32::try_from(partition)?, Offset::Beginning)?;
    }
    Ok(assignment)
}
