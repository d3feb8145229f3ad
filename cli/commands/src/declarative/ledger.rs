//! The compacted topic that stores the claims of all sets. A key is the JSON `[set, item]`, and a value is a [`Claim`].
//!
//! Files without a set's name neither read nor write it.

use std::slice;
use std::time::Duration;

use bytes::Bytes;
use weir_admin::failure::of_producer;
use weir_admin::topics::lookup;
use weir_client::{
    Admin, ClientError, Consumer, ConsumerConfig, NewRecord, NewTopic, OffsetSpec, Producer, ProducerConfig,
};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{PartitionIndex, TopicPartition};
use weir_protocol::own_topics::APPLY_TOPIC as TOPIC;
use weir_protocol::records::Record;

use super::claim::{Claim, ClaimUpdate, Claims, VERSION};
use crate::error::{CommandError, Failure};

const PARTITION: PartitionIndex = PartitionIndex(0);
/// A cluster with fewer brokers uses its default.
const REPLICATION_FACTOR: i16 = 3;
/// Each run reads the whole topic, and only closed segments are compacted.
const SEGMENT_BYTES: u32 = 16 << 20;
/// The longest wait for the next records.
const PATIENCE: Duration = Duration::from_secs(30);

pub(super) struct Ledger<'a> {
    admin: &'a Admin,
    set: Option<&'a str>,
    producer: Producer,
    has_topic: bool,
}

#[derive(Debug, thiserror::Error)]
enum LedgerError {
    #[error("the record at offset {0} of topic {TOPIC} is not a claim of version {VERSION}")]
    Unreadable(i64),
    #[error("topic {TOPIC} cannot be read to its end")]
    Stalled,
}

impl Failure for LedgerError {
    fn hint(&self) -> Option<String> {
        Some(match self {
            Self::Unreadable(_) => "use the newest release of `weir` that has applied files to this cluster".to_owned(),
            Self::Stalled => "`weir health` shows the state of its partition".to_owned(),
        })
    }
}

impl<'a> Ledger<'a> {
    pub(super) fn new(admin: &'a Admin, set: Option<&'a str>) -> Self {
        let config = ProducerConfig { create_topics: false, ..ProducerConfig::default() };
        Self { admin, set, producer: Producer::new(admin.client().clone(), config), has_topic: false }
    }

    /// Reads all claims. Fails at an unknown record, which might forbid a deletion.
    pub(super) async fn read(&self) -> Result<Claims, CommandError> {
        let failed = |error| CommandError::client(format!("read topic {TOPIC}"), error);
        let mut claims = Claims::default();
        let Some(set) = self.set else { return Ok(claims) };
        if lookup::find(self.admin, TOPIC).await.map_err(failed)?.is_none() {
            return Ok(claims);
        }
        let partition = TopicPartition::new(TOPIC, PARTITION);
        let position = |consumer: &Consumer| consumer.positions().get(&partition).copied();
        let mut consumer = Consumer::new(self.admin.client(), ConsumerConfig::default());
        consumer.assign(slice::from_ref(&partition), OffsetSpec::Latest).await.map_err(failed)?;
        let end = position(&consumer);
        consumer.assign(slice::from_ref(&partition), OffsetSpec::Earliest).await.map_err(failed)?;
        while position(&consumer) < end {
            let polled = consumer.poll(PATIENCE).await.map_err(failed)?;
            if polled.is_empty() {
                return Err(LedgerError::Stalled.into());
            }
            for record in polled.iter().flat_map(|it| &it.records) {
                let (writer, update) = decode(record).ok_or(LedgerError::Unreadable(record.offset))?;
                claims.replay(set, writer, update);
            }
        }
        Ok(claims)
    }

    /// Returns once all in-sync replicas have the updates.
    pub(super) async fn write(&mut self, updates: &[ClaimUpdate]) -> Result<(), CommandError> {
        let Some(set) = self.set.filter(|_| !updates.is_empty()) else { return Ok(()) };
        if !self.has_topic {
            self.create_topic().await.map_err(|error| CommandError::client(format!("create topic {TOPIC}"), error))?;
            self.has_topic = true;
        }
        let records: Result<Vec<_>, _> = updates.iter().map(|update| encode(set, update)).collect();
        let records = records.map_err(|error| CommandError::Output(error.into()))?;
        match self.producer.send(TOPIC, &records).await.into_iter().find_map(Result::err) {
            Some(error) => Err(CommandError::client(format!("write to topic {TOPIC}"), of_producer(&error, TOPIC))),
            None => Ok(()),
        }
    }

    /// Needs no right to create a topic if it exists.
    async fn create_topic(&self) -> Result<(), ClientError> {
        if lookup::find(self.admin, TOPIC).await?.is_some() {
            return Ok(());
        }
        let brokers = self.admin.client().metadata().brokers.len();
        let topic = NewTopic {
            name: TOPIC.to_owned(),
            partitions: Some(1),
            replication_factor: (brokers >= REPLICATION_FACTOR as usize).then_some(REPLICATION_FACTOR),
            configs: vec![
                ("cleanup.policy".to_owned(), "compact".to_owned()),
                ("segment.bytes".to_owned(), SEGMENT_BYTES.to_string()),
            ],
            assignments: Vec::new(),
        };
        if let Some((_, Err(error))) = self.admin.create_topics(&[topic], false).await?.pop()
            && error.code() != Some(ErrorCode::TopicAlreadyExists)
        {
            return Err(error);
        }
        lookup::until_usable(self.admin, TOPIC).await;
        Ok(())
    }
}

fn encode(set: &str, (item, claim): &ClaimUpdate) -> serde_json::Result<NewRecord> {
    Ok(NewRecord {
        partition: Some(PARTITION),
        key: Some(serde_json::to_vec(&(set, item))?.into()),
        value: claim.as_ref().map(serde_json::to_vec).transpose()?.map(Bytes::from),
        ..NewRecord::default()
    })
}

fn decode(record: &Record) -> Option<(String, ClaimUpdate)> {
    let (set, item) = serde_json::from_slice(record.key.as_ref()?).ok()?;
    let claim: Option<Claim> = record.value.as_deref().map(serde_json::from_slice).transpose().ok()?;
    claim.as_ref().is_none_or(|claim| claim.version == VERSION).then_some((set, (item, claim)))
}
