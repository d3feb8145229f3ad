//! Finds records by their offsets, in one partition at a time. It keeps the last fetch, so offsets that ascend are cheap.

use std::ops::Range;
use std::time::Duration;

use weir_client::{Admin, Consumer, ConsumerConfig, Isolation, OffsetSpec};
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::Record;

use super::dead_letters::LetterError;
use crate::failure::Failed;

/// Longest wait of one poll.
const POLL_WAIT: Duration = Duration::from_secs(1);
/// Longest wait of a fetch. One that is sent ahead at the end of a partition delays the next.
const FETCH_WAIT: Duration = Duration::from_millis(20);

/// A consumer with its last fetch.
pub(super) struct Reader {
    consumer: Consumer,
    partition: Option<TopicPartition>,
    /// The offsets that the last fetch has covered, and its records.
    covered: Range<i64>,
    records: Vec<Record>,
}

impl Reader {
    /// A reader that has fetched nothing yet.
    pub(super) fn new(admin: &Admin, isolation: Isolation, max_batch_bytes: Option<usize>) -> Self {
        // Retention may delete records meanwhile.
        let mut config = ConsumerConfig {
            reset: Some(OffsetSpec::Earliest),
            max_wait: FETCH_WAIT,
            isolation,
            ..ConsumerConfig::default()
        };
        if let Some(bytes) = max_batch_bytes {
            // A fetch always gets its first batch.
            (config.max_partition_bytes, config.max_decompressed_bytes) = (1, bytes);
        }
        Self { consumer: Consumer::new(admin.client(), config), partition: None, covered: 0..0, records: Vec::new() }
    }

    /// The first record at `offsets`, which must end at or before the partition's end.
    pub(super) async fn first_in(
        &mut self,
        partition: &TopicPartition,
        mut offsets: Range<i64>,
    ) -> Result<Option<&Record>, LetterError> {
        while !offsets.is_empty() {
            if self.partition.as_ref() != Some(partition) || !self.covered.contains(&offsets.start) {
                self.fetch(partition, offsets.start).await?;
            }
            let index = self.records.partition_point(|record| record.offset < offsets.start);
            if index < self.records.len() {
                return Ok(self.records.get(index).filter(|record| offsets.contains(&record.offset)));
            }
            offsets.start = self.covered.end;
        }
        Ok(None)
    }

    /// Reads from `offset` on, until the position has passed it.
    async fn fetch(&mut self, partition: &TopicPartition, offset: i64) -> Result<(), LetterError> {
        self.consumer.assign_offsets([(partition.clone(), offset)]);
        loop {
            let polled = self.consumer.poll(POLL_WAIT).await;
            let polled = polled.map_err(|error| Failed::new(format!("read {partition}"), error))?;
            let position = self.consumer.positions().get(partition).copied().unwrap_or(offset);
            if position > offset {
                self.records = polled.into_iter().flat_map(|polled| polled.records).collect();
                (self.partition, self.covered) = (Some(partition.clone()), offset..position);
                return Ok(());
            }
            if position < offset {
                return Err(LetterError::Shortened(partition.clone()));
            }
        }
    }
}
