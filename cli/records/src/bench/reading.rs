//! A consumer that counts what it reads, and how late each record is if its key tells when it was due.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use weir_client::{Client, ClientError, Consumer, ConsumerConfig, OffsetSpec};
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::Record;

use super::sending::due_of;
use super::tally::Tally;

/// Longest wait of one poll, and so for the end of the run to be noticed.
const POLL_WAIT: Duration = Duration::from_millis(50);
/// Most bytes that one fetch returns.
const FETCH_BYTES: i32 = 16 << 20;

/// An offset of each partition.
pub(super) type Offsets = BTreeMap<TopicPartition, i64>;

/// A consumer of the whole topic, from its first record on, and the present ends of its partitions.
pub(super) async fn from_the_beginning(
    client: &Client,
    partitions: &[TopicPartition],
) -> Result<(Consumer, Offsets), ClientError> {
    let config = ConsumerConfig { max_bytes: FETCH_BYTES, ..ConsumerConfig::default() };
    let mut consumer = Consumer::new(client, config);
    consumer.assign(partitions, OffsetSpec::Latest).await?;
    let ends = consumer.positions().clone();
    consumer.assign(partitions, OffsetSpec::Earliest).await?;
    Ok((consumer, ends))
}

/// Reads until `is_done` says so. `start` is the moment that due times count from; without it there are no latencies.
pub(super) async fn read(
    consumer: &mut Consumer,
    tally: &Tally,
    start: impl Fn() -> Option<Instant>,
    is_done: impl Fn(&Offsets) -> bool,
) -> Result<(), ClientError> {
    while !is_done(consumer.positions()) {
        let polled = consumer.poll(POLL_WAIT).await?;
        let now = Instant::now();
        let since_start = start().map(|start| now.saturating_duration_since(start));
        for polled in &polled {
            let bytes: usize =
                polled.records.iter().filter_map(|record| record.value.as_ref()).map(|it| it.len()).sum();
            let latency = |record: &Record| Some(since_start?.saturating_sub(due_of(record.key.as_ref())?));
            tally.add(polled.records.len() as u64, bytes as u64, polled.records.iter().filter_map(latency));
        }
    }
    Ok(())
}
