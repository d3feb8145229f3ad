//! A partition as its leader shows it to a consumer: its offsets in both tiers, and its records.

use std::io::{self, Write};

use bytes::Bytes;
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{BrokerId, ListOffsetsRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use weir_client::visible;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::records::Record;
use weir_wait::{PATIENCE, try_until};

use crate::cluster::Watch;
use crate::wire::{self, FETCH, Wire, fetch_request};

const FETCH_BYTES: i32 = 1 << 20;
const FETCH_WAIT_MS: i32 = 500;
/// The newest version of ListOffsets in the codec. The next one has the same fields.
const LIST_OFFSETS: i16 = 10;
/// The position of the version in the frame of a request.
const VERSION_POSITION: usize = 6;

/// The answer to ListOffsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Listed {
    /// The offset, or -1.
    pub offset: i64,
    /// The leader epoch of its record, or -1.
    pub leader_epoch: i32,
    /// The time of its record, if a time was searched for; otherwise -1.
    pub timestamp: i64,
}

/// The offsets at which the tiers of a partition begin and end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tiers {
    /// The log start.
    pub start: i64,
    /// The first offset on the leader's disk.
    pub local_start: i64,
    /// The offset after the last uploaded record, or 0.
    pub uploaded_end: i64,
    /// The high watermark.
    pub end: i64,
}

/// One partition of a cluster.
#[derive(Clone, Debug)]
pub struct Partition {
    /// Its topic.
    pub topic: String,
    /// Its index.
    pub index: i32,
    watch: Watch,
}

impl Partition {
    /// A partition of the cluster with these addresses.
    pub fn new(bootstrap: &str, topic: &str, index: i32) -> Partition {
        Partition { topic: topic.to_owned(), index, watch: Watch::of(bootstrap) }
    }

    /// Connects to its present leader.
    pub fn leader(&self) -> io::Result<Wire> {
        Wire::connect(&self.watch.leader_address(&self.topic, self.index)?)
    }

    /// Asks for a time, or for one of the special timestamps from -1 to -6.
    pub fn list(&self, timestamp: i64) -> io::Result<Listed> {
        self.list_at(&mut self.leader()?, timestamp)
    }

    fn list_at(&self, wire: &mut Wire, timestamp: i64) -> io::Result<Listed> {
        let partition = ListOffsetsPartition::default().with_partition_index(self.index).with_timestamp(timestamp);
        let name = TopicName(StrBytes::from_string(self.topic.clone()));
        let request = ListOffsetsRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_topics(vec![ListOffsetsTopic::default().with_name(name).with_partitions(vec![partition])]);
        let mut frame = wire::encode(&request, LIST_OFFSETS, 0)?;
        frame[VERSION_POSITION + 1] += u8::from(timestamp == -6);
        wire.stream().write_all(&frame)?;
        let (_, mut answer) = wire::decode::<ListOffsetsRequest>(wire.read_answer()?, LIST_OFFSETS)?;
        let answer = answer.topics.pop().and_then(|mut topic| topic.partitions.pop()).ok_or_else(|| self.absent())?;
        self.check("ListOffsets", answer.error_code)?;
        Ok(Listed { offset: answer.offset, leader_epoch: answer.leader_epoch, timestamp: answer.timestamp })
    }

    /// The present offsets.
    pub fn tiers(&self) -> io::Result<Tiers> {
        let mut wire = self.leader()?;
        let mut offset = |timestamp| self.list_at(&mut wire, timestamp).map(|listed| listed.offset);
        Ok(Tiers { start: offset(-2)?, local_start: offset(-4)?, uploaded_end: offset(-5)? + 1, end: offset(-1)? })
    }

    /// Waits until the offsets fulfil `condition`, which `what` describes, and returns them.
    pub fn wait_until(&self, what: &str, condition: impl Fn(Tiers) -> bool) -> io::Result<Tiers> {
        try_until(PATIENCE, || match self.tiers()? {
            tiers if condition(tiers) => Ok(tiers),
            tiers => Err(io::Error::other(format!("{}-{} is never {what}: {tiers:?}", self.topic, self.index))),
        })
    }

    /// Waits until every record is in the bucket.
    pub fn wait_until_uploaded(&self) -> io::Result<Tiers> {
        self.wait_until("uploaded", |tiers| tiers.uploaded_end == tiers.end)
    }

    /// Waits until every record is in the bucket, and none is on the leader's disk.
    pub fn wait_until_only_in_bucket(&self) -> io::Result<Tiers> {
        self.wait_until("only in the bucket", |tiers| tiers.uploaded_end == tiers.end && tiers.local_start == tiers.end)
    }

    /// Appends a batch with `acks=all`, and returns its offset. Repeats a request that a broker refuses.
    pub fn append(&self, batch: &Bytes) -> io::Result<i64> {
        try_until(PATIENCE, || {
            let answer = self.leader()?.produce(&self.topic, self.index, batch.clone())?;
            self.check("Produce", answer.error_code).map(|()| answer.base_offset)
        })
    }

    /// One fetch of committed records that waits as long as a consumer's does. Its answer may have an error.
    pub fn fetch(&self, offset: i64, max_bytes: i32) -> io::Result<PartitionData> {
        let request = fetch_request(&self.topic, self.index, offset, max_bytes);
        let request = request.with_isolation_level(1).with_min_bytes(1).with_max_wait_ms(FETCH_WAIT_MS);
        let mut answer = self.leader()?.call(&request, FETCH)?;
        answer.responses.pop().and_then(|mut topic| topic.partitions.pop()).ok_or_else(|| self.absent())
    }

    /// Fetches until an answer has batches. Returns their committed records from `offset` on, and the next offset.
    pub fn poll(&self, offset: i64, max_bytes: i32) -> io::Result<(Vec<Record>, i64)> {
        try_until(PATIENCE, || {
            let answer = self.fetch(offset, max_bytes)?;
            self.check("Fetch", answer.error_code)?;
            let aborted = answer.aborted_transactions.unwrap_or_default();
            let found = visible(&answer.records.unwrap_or_default(), offset, Some(&aborted), usize::MAX);
            match found.map_err(io::Error::other)? {
                found if found.next_offset > offset => Ok((found.records, found.next_offset)),
                _ => Err(io::Error::other(format!("{}-{} gives nothing at {offset}", self.topic, self.index))),
            }
        })
    }

    /// The committed records from the log start to the high watermark. It waits for open transactions.
    pub fn read(&self) -> io::Result<Vec<Record>> {
        let Tiers { start, end, .. } = self.wait_until("led", |_| true)?;
        let (mut offset, mut records) = (start, Vec::new());
        while offset < end {
            let (found, next) = self.poll(offset, FETCH_BYTES)?;
            records.extend(found);
            offset = next;
        }
        Ok(records)
    }

    fn check(&self, api: &str, code: i16) -> io::Result<()> {
        match ErrorCode::from_code(code) {
            ErrorCode::None => Ok(()),
            code => Err(io::Error::other(format!("{api} of {}-{}: {}", self.topic, self.index, code.name()))),
        }
    }

    fn absent(&self) -> io::Error {
        io::Error::other(format!("an answer without {}-{}", self.topic, self.index))
    }
}
