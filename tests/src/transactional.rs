//! A transactional producer for one broker that sends exactly the requests that its caller names, in either protocol.

use std::collections::HashMap;
use std::io;
use std::time::Duration;

use bytes::Bytes;
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::produce_request::PartitionProduceData;
use kafka_protocol::messages::{
    AddPartitionsToTxnRequest, EndTxnRequest, FindCoordinatorRequest, InitProducerIdRequest, ProduceRequest,
    ProducerId, TopicName, TransactionalId,
};
use kafka_protocol::protocol::StrBytes;
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::records::BatchBuilder;

use crate::member::until_served;
use crate::wire::{self, Wire};

/// The versions of the requests that a generation of clients sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Protocol {
    /// The version of InitProducerId.
    pub init: i16,
    /// The version of AddPartitionsToTxn; `None` if leaders add their partitions.
    pub add: Option<i16>,
    /// The version of Produce.
    pub produce: i16,
    /// The version of TxnOffsetCommit.
    pub commit: i16,
    /// The version of EndTxn.
    pub end: i16,
}

impl Protocol {
    /// The first clients with transactions.
    pub const OLDEST: Protocol = Protocol { init: 0, add: Some(0), produce: 3, commit: 0, end: 0 };
    /// The last clients of version 1.
    pub const ONE: Protocol = Protocol { init: 5, add: Some(3), produce: 11, commit: 4, end: 4 };
    /// Version 2 (KIP-890).
    pub const TWO: Protocol = Protocol { init: 5, add: None, produce: 12, commit: 5, end: 5 };
}

/// A producer that holds a transactional id, or has held it.
#[derive(Debug)]
pub struct Transactional {
    /// Its connection.
    pub wire: Wire,
    /// Its transactional id.
    pub id: TransactionalId,
    /// Its producer id.
    pub producer_id: ProducerId,
    /// Its epoch.
    pub epoch: i16,
    protocol: Protocol,
    topic: TopicName,
    /// The next sequence of each partition.
    sequences: HashMap<i32, i32>,
}

impl Transactional {
    /// Starts a producer for `topic`, which fences every earlier one with this id.
    pub fn start(bootstrap: &str, id: &str, topic: &str, protocol: Protocol, timeout: Duration) -> io::Result<Self> {
        let (mut wire, id) = (Wire::connect(bootstrap)?, TransactionalId(StrBytes::from_string(id.to_owned())));
        let find = FindCoordinatorRequest::default().with_key_type(1).with_key(id.0.clone());
        let init = InitProducerIdRequest::default()
            .with_transactional_id(Some(id.clone()))
            .with_transaction_timeout_ms(timeout.as_millis() as i32);
        let answer = until_served(|| {
            wire.call(&find, 1)?;
            wire.call(&init, protocol.init).map(|answer| (answer.error_code, answer))
        })?;
        let topic = wire::topic_name(topic);
        Ok(Self {
            wire,
            id,
            producer_id: answer.producer_id,
            epoch: answer.producer_epoch,
            protocol,
            topic,
            sequences: HashMap::new(),
        })
    }

    /// The request that adds partitions to the transaction.
    pub fn add_request(&self, partitions: &[i32]) -> AddPartitionsToTxnRequest {
        let topic =
            AddPartitionsToTxnTopic::default().with_name(self.topic.clone()).with_partitions(partitions.to_vec());
        AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(self.id.clone())
            .with_v3_and_below_producer_id(self.producer_id)
            .with_v3_and_below_producer_epoch(self.epoch)
            .with_v3_and_below_topics(vec![topic])
    }

    /// Adds partitions to the transaction, if the protocol has the producer do so. Returns the code of the first.
    pub fn add(&mut self, partitions: &[i32]) -> io::Result<ErrorCode> {
        let Some(version) = self.protocol.add else { return Ok(ErrorCode::None) };
        let answer = self.wire.call(&self.add_request(partitions), version)?;
        let mut results = answer.results_by_topic_v3_and_below.iter().flat_map(|topic| &topic.results_by_partition);
        Ok(results.next().map_or(ErrorCode::UnknownServerError, |it| ErrorCode::from_code(it.partition_error_code)))
    }

    /// The request that writes one record to each of the partitions. It uses up their next sequences.
    pub fn request(&mut self, partitions: &[i32], value: &[u8]) -> io::Result<ProduceRequest> {
        let mut request = wire::produce_request(&self.topic, 0, Bytes::new());
        let batches = partitions.iter().map(|index| {
            let sequence = self.sequences.entry(*index).or_default();
            let builder = BatchBuilder::new(Codec::None).producer(self.producer_id.0, self.epoch, *sequence);
            let mut builder = builder.transactional(true);
            *sequence += 1;
            builder.append(now_ms(), None, Some(value), &[]).map_err(io::Error::other)?;
            let batch = builder.build().map_err(io::Error::other)?.freeze();
            Ok(PartitionProduceData::default().with_index(*index).with_records(Some(batch)))
        });
        request.topic_data[0].partition_data = batches.collect::<io::Result<_>>()?;
        Ok(request.with_transactional_id(Some(self.id.clone())))
    }

    /// Sends a request of [`Self::request`]. Returns the code of each partition.
    pub fn send(&mut self, request: &ProduceRequest) -> io::Result<Vec<ErrorCode>> {
        let answer = self.wire.call(request, self.protocol.produce)?;
        let partitions = answer.responses.iter().flat_map(|topic| &topic.partition_responses);
        Ok(partitions.map(|partition| ErrorCode::from_code(partition.error_code)).collect())
    }

    /// Adds the partitions, and writes one record to each. Repeats what finds the last transaction still ending.
    pub fn write(&mut self, partitions: &[i32], value: &[u8]) -> io::Result<()> {
        let request = self.request(partitions, value)?;
        until_served(|| {
            let codes = match self.add(partitions)? {
                ErrorCode::None => self.send(&request)?,
                refused => vec![refused],
            };
            Ok((codes.into_iter().map(ErrorCode::code).find(|code| *code != 0).unwrap_or(0), ()))
        })
    }

    /// The request that commits or aborts.
    pub fn end_request(&self, committed: bool) -> EndTxnRequest {
        EndTxnRequest::default()
            .with_transactional_id(self.id.clone())
            .with_producer_id(self.producer_id)
            .with_producer_epoch(self.epoch)
            .with_committed(committed)
    }

    /// Commits or aborts, and takes the epoch of the next transaction.
    pub fn end(&mut self, committed: bool) -> io::Result<ErrorCode> {
        let answer = self.wire.call(&self.end_request(committed), self.protocol.end)?;
        if answer.error_code == 0 && self.protocol.add.is_none() {
            (self.producer_id, self.epoch) = (answer.producer_id, answer.producer_epoch);
            self.sequences.clear();
        }
        Ok(ErrorCode::from_code(answer.error_code))
    }
}

fn now_ms() -> i64 {
    std::time::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as i64)
}
