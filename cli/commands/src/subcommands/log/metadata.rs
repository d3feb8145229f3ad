//! The records of the metadata log and its snapshots as named fields, without their secrets.
//!
//! Each field that is shown is named here, so a new one stays hidden until it is added. The bytes of a record are never
//! shown, not even if it does not decode. Weir stores a list of metadata records in one record of a batch, and Kafka a
//! single one.

use serde_json::{Value, json};
use uuid::Uuid;
use weir_config::broker_keys::broker_key;
use weir_config::settings::listener_key;
use weir_controller::record::{ConfigRecord, ConfigResourceType, DecodeError, MetadataRecord, decode_change};
use weir_protocol::records::RecordView;
use weir_storage::identity::format_uuid;
use weir_storage::inspect::{FileKind, Folder, LogFile};

const HIDDEN: &str = "[hidden]";

/// Kafka's record types that Weir has no use for, by their numbers.
const KAFKAS_TYPES: [(u16, &str); 6] = [
    (21, "ZkMigrationStateRecord"),
    (23, "BeginTransactionRecord"),
    (24, "EndTransactionRecord"),
    (25, "AbortTransactionRecord"),
    (27, "RegisterControllerRecord"),
    (28, "ClearElrRecord"),
];

/// The fields of one metadata record, its type first.
pub(super) type Fields = Vec<(&'static str, Value)>;

/// Lists [`Fields`] as `name: value`.
macro_rules! fields {
    ($($name:ident: $value:expr),* $(,)?) => { vec![$((stringify!($name), json!($value))),*] };
}

/// The kind of log that a file belongs to, as far as its place tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LogKind {
    Topic,
    Metadata,
    KafkasMetadata,
}

impl LogKind {
    pub(super) fn of(folder: &Folder, file: &LogFile) -> Self {
        if folder.is_kafkas_metadata_log() {
            Self::KafkasMetadata
        } else if folder.is_metadata_log() || file.kind == FileKind::MetadataSnapshot {
            Self::Metadata
        } else {
            Self::Topic
        }
    }
}

/// The metadata records in `record`; `None` if it is a record of a topic.
pub(super) fn describe(source: LogKind, record: &RecordView<'_>) -> Option<impl Iterator<Item = Fields> + use<>> {
    if source == LogKind::Topic && record.key.is_some() {
        return None;
    }
    let value = record.value.unwrap_or_default();
    let single = || MetadataRecord::decode(value).map(|record| vec![record]);
    let decoded = match source {
        LogKind::KafkasMetadata => single(),
        LogKind::Metadata | LogKind::Topic => decode_change(value).or_else(|error| single().map_err(|_| error)),
    };
    // A segment of the metadata log may have been copied to another folder.
    if source == LogKind::Topic && !decoded.as_ref().is_ok_and(|records| records.iter().any(has_secret)) {
        return None;
    }
    let unknown = decoded.as_ref().err().map(unknown);
    let known = decoded.unwrap_or_default().into_iter();
    Some(known.map(|record| [fields![type: record.type_name()], fields_of(&record)].concat()).chain(unknown))
}

fn unknown(error: &DecodeError) -> Fields {
    let is_it = |id: u16| matches!(error, DecodeError::UnknownType { record_type, .. } if *record_type == id);
    match KAFKAS_TYPES.iter().find(|(id, _)| is_it(*id)) {
        Some((_, name)) => fields![type: name],
        None => fields![type: "unknown", reason: error.to_string()],
    }
}

fn has_secret(record: &MetadataRecord) -> bool {
    match record {
        MetadataRecord::Config(config) => is_secret(config),
        MetadataRecord::UserScramCredential(_) | MetadataRecord::AccessKey(_) => true,
        _ => false,
    }
}

/// A broker's setting that Weir does not know may be the password of a plug-in, so it counts as one, as in Kafka.
fn is_secret(config: &ConfigRecord) -> bool {
    let definition = broker_key(&config.name).or_else(|| listener_key(&config.name));
    config.resource_type == ConfigResourceType::Broker && definition.is_none_or(|key| key.is_sensitive())
}

fn ids(ids: &[Uuid]) -> Vec<String> {
    ids.iter().map(format_uuid).collect()
}

fn fields_of(record: &MetadataRecord) -> Fields {
    match record {
        MetadataRecord::RegisterBroker(it) => fields![
            broker: it.broker,
            broker_epoch: it.broker_epoch,
            incarnation_id: format_uuid(&it.incarnation_id),
            rack: it.rack,
            fenced: it.fenced,
            in_controlled_shutdown: it.in_controlled_shutdown,
            endpoints: it.endpoints,
            features: it.features,
            log_dirs: ids(&it.log_dirs),
            cordoned_log_dirs: it.cordoned_log_dirs.as_deref().map(ids),
        ],
        MetadataRecord::BrokerRegistrationChange(it) => fields![
            broker: it.broker,
            broker_epoch: it.broker_epoch,
            fenced: it.fenced,
            in_controlled_shutdown: it.in_controlled_shutdown.then_some(true),
            log_dirs: (!it.log_dirs.is_empty()).then(|| ids(&it.log_dirs)),
            cordoned_log_dirs: it.cordoned_log_dirs.as_deref().map(ids),
        ],
        MetadataRecord::UnregisterBroker(it) => fields![broker: it.broker, broker_epoch: it.broker_epoch],
        MetadataRecord::FenceBroker(it) => fields![broker: it.broker, broker_epoch: it.broker_epoch],
        MetadataRecord::UnfenceBroker(it) => fields![broker: it.broker, broker_epoch: it.broker_epoch],
        MetadataRecord::Topic(it) => fields![name: it.name, topic_id: format_uuid(&it.topic_id)],
        MetadataRecord::RemoveTopic(it) => fields![topic_id: format_uuid(&it.topic_id)],
        MetadataRecord::BucketPointer(it) => fields![
            topic_id: format_uuid(&it.topic_id),
            partition: it.partition,
            start_offset: it.pointer.map(|pointer| pointer.start.offset),
            end_offset: it.pointer.map(|pointer| pointer.end.offset),
            bytes: it.pointer.map(|pointer| pointer.size_bytes()),
            manifest: it.pointer.and_then(|pointer| pointer.end.manifest).map(|at| at.object.to_string()),
        ],
        MetadataRecord::BucketState(it) => fields![sweep: it.sweep, generation: it.generation],
        MetadataRecord::Backups(it) => fields![seen: it.seen, announced: it.announced, borrowed: it.borrowed],
        // The former records may be credentials.
        MetadataRecord::Undo(it) => fields![id: it.id, change: it.change],
        MetadataRecord::VisibleStart(it) => {
            fields![topic_id: format_uuid(&it.topic_id), partition: it.partition, offset: it.start.offset, leader_epoch: it.start.epoch]
        }
        MetadataRecord::StaticRetention(it) => fields![broker: it.broker, retention: it.retention],
        MetadataRecord::TopicOrigin(it) => {
            fields![name: it.origin.name, ancestors: it.origin.ancestors.len(), backup: it.origin.backup]
        }
        MetadataRecord::Link(it) => fields![
            name: it.name,
            source: it.link.as_ref().map(|link| &link.access.summary),
            source_cluster_id: it.link.as_ref().map(|link| &link.source_cluster_id),
            settings: it.link.as_ref().map(|link| &link.settings),
        ],
        MetadataRecord::TopicLink(it) => fields![
            topic_id: format_uuid(&it.topic_id),
            link: it.link.link,
            source_topic_id: format_uuid(&it.link.source_topic_id),
            first_own_epoch: it.link.first_own_epoch,
            stage: it.link.stage,
        ],
        MetadataRecord::Partition(it) => fields![
            topic_id: format_uuid(&it.topic_id),
            partition: it.partition,
            leader: it.leader,
            leader_epoch: it.leader_epoch,
            partition_epoch: it.partition_epoch,
            replicas: it.replicas,
            isr: it.isr,
            adding_replicas: it.adding_replicas,
            removing_replicas: it.removing_replicas,
            eligible_leader_replicas: it.eligible_leader_replicas,
            last_known_elr: it.last_known_elr,
            leader_recovery_state: it.leader_recovery_state,
            directories: ids(&it.directories),
        ],
        MetadataRecord::PartitionChange(it) => fields![
            topic_id: format_uuid(&it.topic_id),
            partition: it.partition,
            leader: it.leader,
            replicas: it.replicas,
            isr: it.isr,
            adding_replicas: it.adding_replicas,
            removing_replicas: it.removing_replicas,
            eligible_leader_replicas: it.eligible_leader_replicas,
            last_known_elr: it.last_known_elr,
            leader_recovery_state: it.leader_recovery_state,
            directories: it.directories.as_deref().map(ids),
        ],
        MetadataRecord::Config(it) => fields![
            resource_type: it.resource_type,
            resource_name: it.resource_name,
            name: it.name,
            value: it.value.as_deref().map(|value| if is_secret(it) { HIDDEN } else { value }),
        ],
        MetadataRecord::FeatureLevel(it) => fields![name: it.name, level: it.level],
        MetadataRecord::ProducerIds(it) => {
            fields![broker: it.broker, broker_epoch: it.broker_epoch, next_producer_id: it.next_producer_id]
        }
        MetadataRecord::ClusterId(it) => fields![cluster_id: it.cluster_id],
        MetadataRecord::AccessControlEntry(it) => fields![id: format_uuid(&it.id), acl: it.acl.to_string()],
        MetadataRecord::RemoveAccessControlEntry(it) => fields![id: format_uuid(&it.id)],
        MetadataRecord::UserScramCredential(it) => {
            fields![name: it.name, mechanism: it.mechanism.name(), iterations: it.credential.iterations]
        }
        MetadataRecord::RemoveUserScramCredential(it) => fields![name: it.name, mechanism: it.mechanism.name()],
        MetadataRecord::DelegationToken(it) => fields![
            id: it.id,
            owner: it.owner,
            requester: it.requester,
            renewers: it.renewers,
            issue_ms: it.issue_ms,
            expiry_ms: it.expiry_ms,
            max_ms: it.max_ms,
        ],
        MetadataRecord::RemoveDelegationToken(it) => fields![id: it.id],
        MetadataRecord::AccessKey(it) => fields![id: it.id, user: it.user, created_ms: it.created_ms],
        MetadataRecord::RemoveAccessKey(it) => fields![id: it.id],
        MetadataRecord::ClientQuota(it) => {
            fields![entity: it.entity.to_string(), key: it.key, value: it.value.map(|value| value.get())]
        }
        MetadataRecord::NoOp(_) | MetadataRecord::FirstCredentials(_) => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use weir_controller::record::{AccessKeyRecord, TopicRecord, UserScramCredentialRecord, encode_change};
    use weir_protocol::compression::Codec;
    use weir_protocol::records::{BatchBuilder, BatchHeader, RecordViews};
    use weir_protocol::sasl::{ScramCredential, ScramMechanism, Secret};

    use super::*;

    /// The values of the fields, with blanks between.
    fn described(source: LogKind, value: &[u8]) -> Option<String> {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.append(0, None, Some(value), &[]).unwrap();
        let batch = builder.build().unwrap();
        let record = RecordViews::new(&BatchHeader::parse(&batch).unwrap(), &batch[BatchHeader::LEN..]).next();
        let values = describe(source, &record.unwrap().unwrap())?.flatten().map(|(_, value)| value.to_string());
        Some(values.collect::<Vec<_>>().join(" ").replace('"', ""))
    }

    fn setting(name: &str) -> MetadataRecord {
        let (resource_type, value) = (ConfigResourceType::Broker, Some("s3cret".into()));
        ConfigRecord { resource_type, resource_name: "1".into(), name: name.into(), value }.into()
    }

    #[test]
    fn secrets_are_hidden_in_either_format_and_in_any_folder() {
        let key = Secret::new("s3cret");
        let credential = ScramCredential { salt: vec![1], stored_key: key.clone(), server_key: key, iterations: 4096 };
        let user = UserScramCredentialRecord { name: "bob".into(), mechanism: ScramMechanism::Sha256, credential };
        let key =
            AccessKeyRecord { id: "AK".into(), user: "bob".into(), sealed_secret: b"s3cret".into(), created_ms: 5 };
        let cases = [
            (user.into(), "UserScramCredentialRecord bob SCRAM-SHA-256 4096"),
            (key.into(), "AccessKeyRecord AK bob 5"),
            (
                setting("listener.name.a.ssl.key.password"),
                "ConfigRecord Broker 1 listener.name.a.ssl.key.password [hidden]",
            ),
            (setting("plugin.token"), "ConfigRecord Broker 1 plugin.token [hidden]"),
        ];
        for (record, expected) in cases {
            let (kafkas, weirs) = (record.encode().unwrap(), encode_change(&[record]).unwrap());
            for source in [LogKind::Metadata, LogKind::Topic] {
                assert_eq!(described(source, &weirs).as_deref(), Some(expected));
                assert_eq!(described(source, &kafkas).as_deref(), Some(expected));
            }
            assert_eq!(described(LogKind::KafkasMetadata, &kafkas).as_deref(), Some(expected));
            let cut = described(LogKind::Metadata, &weirs[..weirs.len() - 1]).unwrap();
            assert!(cut.starts_with("unknown") && !cut.contains("s3cret"), "{cut}");
        }
    }

    #[test]
    fn other_records_are_decoded_only_in_the_metadata_log() {
        let topic = TopicRecord { name: "orders".into(), topic_id: Uuid::nil() };
        let change = encode_change(&[topic.into(), setting("log.retention.ms")]).unwrap();
        let expected = "TopicRecord orders AAAAAAAAAAAAAAAAAAAAAA ConfigRecord Broker 1 log.retention.ms s3cret";
        assert_eq!(described(LogKind::Metadata, &change).as_deref(), Some(expected));
        assert_eq!(described(LogKind::Topic, &change), None);
        assert_eq!(described(LogKind::KafkasMetadata, &[1, 23, 0, 0]).as_deref(), Some("BeginTransactionRecord"));
    }
}
