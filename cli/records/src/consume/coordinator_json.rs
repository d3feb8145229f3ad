//! The records of `__consumer_offsets` and `__transaction_state` as JSON (Kafka: `CoordinatorRecordMessageFormatter`).
//!
//! The fields and their order are those of Kafka's schemas. A field is left out in versions that lack it, and a tagged one
//! if it has its default.

use std::fmt::Write;

use bytes::Bytes;
use serde_json::json;
use weir_coordinator::LogRecord;
use weir_coordinator::group::{CoordinatorRecord, GroupMetadataValue, MemberMetadata, OffsetCommitValue};
use weir_coordinator::transaction::{Transaction, TransactionRecord, TransactionState, TransactionVersion};
use weir_protocol::codec::ReadError;
use weir_protocol::records::Record;
use weir_storage::identity::format_uuid;

use weir_admin::text::base64;

/// The records that are printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Offsets,
    GroupMetadata,
    Transactions,
}

/// A JSON object that keeps the order of its fields.
#[derive(Default)]
struct Object(String);

impl Object {
    /// Adds a field. `value` displays as JSON.
    fn with(mut self, name: &str, value: impl std::fmt::Display) -> Self {
        let comma = if self.0.is_empty() { "" } else { "," };
        write!(self.0, "{comma}\"{name}\":{value}").expect("a string takes any text");
        self
    }

    fn with_some(self, name: &str, value: Option<impl std::fmt::Display>) -> Self {
        value.into_iter().fold(self, |object, value| object.with(name, value))
    }
}

impl std::fmt::Display for Object {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{{{}}}", self.0)
    }
}

fn array(objects: impl Iterator<Item = Object>) -> String {
    format!("[{}]", objects.map(|object| object.to_string()).collect::<Vec<_>>().join(","))
}

/// The JSON of a record, or `None` if it is of another kind.
pub(super) fn json(kind: Kind, record: &Record) -> Result<Option<String>, ReadError> {
    let first = |bytes: &Option<Bytes>| Some(i16::from_be_bytes(*bytes.as_ref()?.first_chunk()?));
    let (Some(key_type), version) = (first(&record.key), first(&record.value).unwrap_or(0)) else { return Ok(None) };
    let (key, value) = (record.key.clone(), record.value.clone());
    let object = Object::default();
    let (key, value) = if kind == Kind::Transactions {
        let TransactionRecord::State(id, state) = TransactionRecord::decode(key, value)? else { return Ok(None) };
        (object.with("transactionalId", json!(id.as_str())), state.map(|state| transaction(&state)))
    } else {
        match (kind, CoordinatorRecord::decode(key, value)?) {
            (Kind::Offsets, CoordinatorRecord::OffsetCommit { key, value }) => {
                let object = object.with("group", json!(key.group.as_str())).with("topic", json!(key.topic.as_str()));
                (object.with("partition", key.partition), value.map(|value| offset(&value, version)))
            }
            (Kind::GroupMetadata, CoordinatorRecord::GroupMetadata { group, value }) => {
                (object.with("group", json!(group.as_str())), value.map(|value| generation(&value, version)))
            }
            _ => return Ok(None),
        }
    };
    let key = Object::default().with("type", key_type).with("data", key);
    let value = value.map(|data| Object::default().with("version", version).with("data", data).to_string());
    Ok(Some(Object::default().with("key", key).with("value", value.as_deref().unwrap_or("null")).to_string()))
}

fn offset(value: &OffsetCommitValue, version: i16) -> Object {
    Object::default()
        .with("offset", value.offset)
        .with_some("leaderEpoch", (version >= 3).then_some(value.leader_epoch))
        .with("metadata", json!(value.metadata.as_str()))
        .with("commitTimestamp", value.commit_timestamp_ms)
        .with_some("expireTimestamp", (version == 1).then_some(value.expire_timestamp_ms.unwrap_or(-1)))
        .with_some("topicId", (!value.topic_id.is_nil()).then(|| json!(format_uuid(&value.topic_id))))
}

fn generation(value: &GroupMetadataValue, version: i16) -> Object {
    let member = |member: &MemberMetadata| {
        Object::default()
            .with("memberId", json!(member.member_id.as_str()))
            .with_some("groupInstanceId", (version >= 3).then(|| json!(member.instance_id.as_deref())))
            .with("clientId", json!(member.client_id.as_str()))
            .with("clientHost", json!(member.client_host.as_str()))
            .with_some("rebalanceTimeout", (version >= 1).then_some(member.rebalance_timeout_ms))
            .with("sessionTimeout", member.session_timeout_ms)
            .with("subscription", json!(base64::encode(&member.subscription)))
            .with("assignment", json!(base64::encode(&member.assignment)))
    };
    Object::default()
        .with("protocolType", json!(value.protocol_type.as_deref().unwrap_or_default()))
        .with("generation", value.generation)
        .with("protocol", json!(value.protocol.as_deref()))
        .with("leader", json!(value.leader.as_deref()))
        .with_some("currentStateTimestamp", (version >= 2).then_some(value.current_state_timestamp_ms.unwrap_or(-1)))
        .with("members", array(value.members.iter().map(member)))
}

fn transaction(value: &Transaction) -> Object {
    let topics = value.partitions.topics();
    let topics = topics.map(|(name, indexes)| {
        Object::default().with("topic", json!(name.as_str())).with("partitionIds", json!(indexes))
    });
    Object::default()
        .with("producerId", value.producer.id.get())
        .with_some("previousProducerId", value.previous_id.map(|id| id.get()))
        .with_some("nextProducerId", value.next_id.map(|id| id.get()))
        .with("producerEpoch", value.producer.epoch.get())
        .with("transactionTimeoutMs", value.timeout_ms)
        .with("transactionStatus", json!(value.state.name()))
        .with(
            "transactionPartitions",
            if value.state == TransactionState::Empty { "null".to_owned() } else { array(topics) },
        )
        .with("transactionLastUpdateTimestampMs", value.updated_ms)
        .with("transactionStartTimestampMs", value.started_ms)
        .with_some("clientTransactionVersion", (value.version == TransactionVersion::Two).then_some(2))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn printed(kind: Kind, key: &'static [u8], value: Option<&'static [u8]>) -> Result<Option<String>, ReadError> {
        let (key, value) = (Some(Bytes::from_static(key)), value.map(Bytes::from_static));
        json(kind, &Record { offset: 0, timestamp: 0, key, value, headers: Vec::new() })
    }

    #[test]
    fn a_formatter_prints_its_own_records_with_the_fields_of_their_version() {
        let key = b"\0\x01\0\x01g\0\x01t\0\0\0\x02";
        let value = b"\0\x02\0\0\0\0\0\0\0\x07\0\x01\"\0\0\0\0\0\0\0\x09";
        let expected = r#"{"key":{"type":1,"data":{"group":"g","topic":"t","partition":2}},"value":{"version":2,"data":{"offset":7,"metadata":"\"","commitTimestamp":9}}}"#;
        assert_eq!(printed(Kind::Offsets, key, Some(value)).unwrap().unwrap(), expected);
        assert_eq!(printed(Kind::GroupMetadata, key, Some(value)).unwrap(), None);
        let tombstone = printed(Kind::Transactions, b"\0\0\0\x01x", None).unwrap().unwrap();
        assert_eq!(tombstone, r#"{"key":{"type":0,"data":{"transactionalId":"x"}},"value":null}"#);
        // Version 0 with zeros in every field is an id without a transaction.
        let unused = printed(Kind::Transactions, b"\0\0\0\x01x", Some(&[0; 37])).unwrap().unwrap();
        assert!(unused.contains(r#""transactionStatus":"Empty","transactionPartitions":null,"#), "{unused}");
        assert!(printed(Kind::Offsets, key, Some(b"\0\x02\0")).is_err());
    }
}
