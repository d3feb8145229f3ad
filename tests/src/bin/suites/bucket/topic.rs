//! A partition, and the records that a case has written to it.

use std::io;
use std::ops::Deref;
use std::time::SystemTime;

use bytes::Bytes;
use kafka_protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use kafka_protocol::messages::offset_for_leader_epoch_response::EpochEndOffset;
use kafka_protocol::messages::{OffsetForLeaderEpochRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use weir_protocol::compression::Codec;
use weir_protocol::records::{BatchBuilder, Record, batches};
use weir_tests::bucket::{Partition, RECORD_TEXT};

/// Records in the batch of [`Topic::write`].
pub(super) const RECORDS: i64 = 10;
const OFFSET_FOR_LEADER_EPOCH: i16 = 4;

pub(super) struct Topic {
    partition: Partition,
    pub(super) written: Vec<Record>,
}

impl Deref for Topic {
    type Target = Partition;

    fn deref(&self) -> &Partition {
        &self.partition
    }
}

pub(super) fn now_ms() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64
}

impl Topic {
    pub(super) fn new(partition: Partition) -> Topic {
        Topic { partition, written: Vec::new() }
    }

    /// A batch of records with these times, and values of this size that no other record has.
    pub(super) fn batch(times: &[i64], value_bytes: usize) -> Bytes {
        Self::finish(BatchBuilder::new(Codec::None), times, value_bytes)
    }

    /// The same, in a batch that was begun.
    pub(super) fn finish(mut batch: BatchBuilder, times: &[i64], value_bytes: usize) -> Bytes {
        for time in times {
            let mut value = format!("{:x}{RECORD_TEXT}", rand::random::<u64>()).into_bytes();
            value.resize(value_bytes, b'.');
            batch.append(*time, None, Some(&value), &[]).expect("the record fits");
        }
        batch.build().expect("the batch has records").freeze()
    }

    /// Writes a batch of [`RECORDS`] records of this size. Returns the offset after it.
    pub(super) fn write(&mut self, value_bytes: usize) -> io::Result<i64> {
        self.write_batch(&Self::batch(&[now_ms(); RECORDS as usize], value_bytes))
    }

    /// Writes a batch, and returns the offset after it.
    pub(super) fn write_batch(&mut self, batch: &Bytes) -> io::Result<i64> {
        let base = self.append(batch)?;
        let records = weir_client::visible(batch, 0, None, usize::MAX).map_err(io::Error::other)?.records;
        let count = records.len() as i64;
        self.written.extend(records.into_iter().map(|record| Record { offset: base + record.offset, ..record }));
        Ok(base + count)
    }

    /// Writes a batch, and waits until it is uploaded. So it is a part of its own.
    pub(super) fn upload(&mut self, value_bytes: usize) -> io::Result<i64> {
        self.write(value_bytes)?;
        self.wait_until_uploaded().map(|tiers| tiers.end)
    }

    /// Asserts that the log starts at `start`, and holds what was written from there on.
    #[track_caller]
    pub(super) fn assert_holds_from(&self, start: i64) -> io::Result<()> {
        assert_eq!(self.wait_until("led", |_| true)?.start, start, "the start of {}", self.topic);
        let (read, due) = (self.read()?, Vec::from_iter(self.written.iter().filter(|record| record.offset >= start)));
        let differing = read.iter().zip(&due).find(|(read, due)| read != *due).map(|(_, due)| due.offset);
        assert_eq!((read.len(), differing), (due.len(), None), "records of {}, and the first that differs", self.topic);
        Ok(())
    }

    /// The answers to a consumer's OffsetForLeaderEpoch that names the partition so many times.
    pub(super) fn ask_for_end_of_epoch(&self, epoch: i32, times: usize) -> io::Result<Vec<EpochEndOffset>> {
        let partition = OffsetForLeaderPartition::default().with_partition(self.index).with_leader_epoch(epoch);
        let name = TopicName(StrBytes::from_string(self.topic.clone()));
        let topic = OffsetForLeaderTopic::default().with_topic(name).with_partitions(vec![partition; times]);
        let request = OffsetForLeaderEpochRequest::default().with_replica_id((-1).into()).with_topics(vec![topic]);
        Ok(self.leader()?.call(&request, OFFSET_FOR_LEADER_EPOCH)?.topics.remove(0).partitions)
    }

    /// The answer of OffsetForLeaderEpoch to a consumer.
    pub(super) fn end_of_epoch(&self, epoch: i32) -> io::Result<(i32, i64)> {
        match &self.ask_for_end_of_epoch(epoch, 1)?[0] {
            found if found.error_code == 0 => Ok((found.leader_epoch, found.end_offset)),
            refused => Err(io::Error::other(format!("error {}", refused.error_code))),
        }
    }

    /// The leader epoch in the batch that has `offset`.
    pub(super) fn epoch_at(&self, offset: i64) -> io::Result<i32> {
        self.poll(offset, 1)?;
        let records = self.fetch(offset, 1)?.records.unwrap_or_default();
        let first = batches(&records).next().and_then(Result::ok);
        first
            .map(|(header, _)| header.partition_leader_epoch)
            .ok_or_else(|| io::Error::other("a fetch without a batch"))
    }
}
