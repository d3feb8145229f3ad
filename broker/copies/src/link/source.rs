//! The client of a link's source. It sends only requests that read, and none that creates a topic.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ahash::AHashMap;
use futures_util::future::{BoxFuture, join_all};
use weir_bucket::Signer;
use weir_client::{
    Access, AwsKeySource, AwsKeys, Client, ClientConfig, ClientError, Isolation, Metadata, NodeCredentials,
};
use weir_config::bucket::aws_identity;
use weir_config::{Settings, key};
use weir_controller::image::WEIR_METADATA_VERSION_FEATURE;
use weir_controller::record::{Link, SealedAccess};
use weir_private::numbers::PROVENANCE_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicPartition};
use weir_protocol::link::Provenance;
use weir_protocol::messages::describe_configs_request::DescribeConfigsResource;
use weir_protocol::messages::describe_configs_response::DescribeConfigsResult;
use weir_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use weir_protocol::messages::fetch_response::PartitionData;
use weir_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use weir_protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use weir_protocol::messages::{
    DescribeConfigsRequest, FetchRequest, ListOffsetsRequest, ListOffsetsResponse, OffsetForLeaderEpochRequest,
    StrBytes, TopicName,
};
use weir_protocol::sasl::Secret;

use super::{LinkName, Links};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_ATTEMPTS: u32 = 3;
const TOPICS_PER_DESCRIPTION: usize = 200;
/// The first label of a sealed [`Access`]. The second is the link's name.
const PURPOSE: &str = "link";

/// The timestamps by which ListOffsets asks for the start and the end of a log.
pub(super) const EARLIEST: i64 = -2;
pub(super) const LATEST: i64 = -1;

/// The client of a source. Clones share their connections.
#[derive(Clone)]
pub(super) struct SourceClient {
    pub(super) client: Client,
    /// `None` until the link is created.
    cluster_id: Option<String>,
}

/// The settings of a topic at the source.
#[derive(Clone, Debug, Default)]
pub(super) struct Described {
    /// The values that are set on the topic itself.
    pub(super) set: BTreeMap<String, String>,
    /// The values that it has from the brokers.
    pub(super) inherited: BTreeMap<String, String>,
    /// Set if the source is Weir, and has copied the topic in turn.
    pub(super) provenance: Option<Provenance>,
}

impl Described {
    pub(super) fn value(&self, key: &str) -> Option<&String> {
        self.set.get(key).or_else(|| self.inherited.get(key))
    }
}

/// The offsets of partitions, or the code of their leader's refusal.
pub(super) type Offsets = AHashMap<TopicPartition, Result<Offset, ErrorCode>>;

impl Links {
    /// The source of a link that exists.
    pub(super) fn source_of(&self, name: &LinkName, link: &Link) -> Result<SourceClient, String> {
        let SealedAccess { text, is_sealed, .. } = &link.access;
        let json = if *is_sealed { self.parts.secrets.open(text, PURPOSE, &name.name)? } else { text.clone().into() };
        self.source(&name.name, &read_access(&json)?, Some(link.source_cluster_id.clone()))
    }

    /// A source that must be the cluster with this id, if one is given.
    pub(super) fn source(
        &self,
        name: &str,
        access: &Access,
        cluster_id: Option<String>,
    ) -> Result<SourceClient, String> {
        let credentials = self.credentials.get_or_init(|| credentials_of_node(&self.parts.node.settings));
        let config =
            ClientConfig { client_id: format!("weir-link-{name}"), ..impatient(access.client_config(credentials)?) };
        Ok(SourceClient { client: Client::new(config), cluster_id })
    }

    /// The form in which the metadata hold `access`.
    pub(super) fn seal_access(&self, name: &str, access: &Access) -> Result<SealedAccess, String> {
        let (json, is_sealed) = (serde_json::to_string(access).map_err(|it| it.to_string())?, access.has_secret());
        let text = if is_sealed { self.parts.secrets.seal(json.as_bytes(), PURPOSE, name)? } else { json };
        Ok(SealedAccess { summary: access.summary(), is_sealed, text })
    }
}

/// The settings of a client whose failures the next round makes up for.
pub(super) fn impatient(config: ClientConfig) -> ClientConfig {
    ClientConfig {
        connect_timeout: CONNECT_TIMEOUT,
        request_timeout: REQUEST_TIMEOUT,
        max_attempts: MAX_ATTEMPTS,
        ..config
    }
}

/// The error of the parser could quote a secret.
pub(super) fn read_access(json: &[u8]) -> Result<Access, String> {
    serde_json::from_slice(json)
        .map_err(|_| "the source's connection settings are in the format of a later release".to_owned())
}

impl SourceClient {
    /// The brokers, and these topics or all that the login may describe.
    pub(super) async fn metadata(&self, topics: Option<&[&str]>) -> Result<Arc<Metadata>, String> {
        let metadata = self.client.refresh(topics, false).await.map_err(|error| explain(&error))?;
        self.check_cluster(metadata.cluster_id.as_deref())?;
        Ok(metadata)
    }

    /// Checks the cluster id in an answer.
    pub(super) fn check_cluster(&self, found: Option<&str>) -> Result<(), String> {
        match (self.cluster_id.as_deref(), found.unwrap_or_default()) {
            (Some(expected), found) if expected != found => {
                Err(format!("its address leads to the cluster {found}, and the link copies the cluster {expected}"))
            }
            _ => Ok(()),
        }
    }

    /// The start or the end of every partition of `topics`. It lacks those whose leader does not answer.
    pub(super) async fn offsets(
        &self,
        metadata: &Metadata,
        topics: &[Arc<str>],
        at: i64,
        isolation: Isolation,
    ) -> Offsets {
        let mut by_leader: BTreeMap<BrokerId, Vec<_>> = BTreeMap::new();
        for (name, topic) in topics.iter().filter_map(|name| Some((name, metadata.topics.get(name)?))) {
            for (index, partition) in &topic.partitions {
                let Some(leader) = partition.leader else { continue };
                by_leader.entry(leader).or_default().push((&**name, *index, partition.leader_epoch));
            }
        }
        let answers = join_all(by_leader.into_iter().map(|(leader, partitions)| {
            let request = offsets_request(&partitions, at, isolation);
            async move { self.client.ask_broker(leader, &request).await }
        }));
        answers.await.iter().flatten().flat_map(offsets_in).collect()
    }

    /// Whether it is a cluster of Weir; `None` if it does not tell now.
    pub(super) async fn is_weir(&self, metadata: &Metadata) -> Option<bool> {
        for broker in metadata.brokers.keys() {
            let asked = async { self.client.connection(*broker).await?.negotiate().await };
            if let Ok(answer) = asked.await {
                return Some(
                    answer.supported_features.iter().any(|it| it.name.as_str() == WEIR_METADATA_VERSION_FEATURE),
                );
            }
        }
        None
    }

    /// The settings of each topic, or the code of the source's refusal.
    pub(super) async fn describe(
        &self,
        topics: &[Arc<str>],
    ) -> Result<Vec<(Arc<str>, Result<Described, ErrorCode>)>, String> {
        const TOPIC: i8 = 2;
        let mut described = Vec::new();
        for topics in topics.chunks(TOPICS_PER_DESCRIPTION) {
            let resources = topics.iter().map(|name| {
                let resource = DescribeConfigsResource::default().with_resource_type(TOPIC);
                resource.with_resource_name(StrBytes::from_string(name.to_string())).with_configuration_keys(None)
            });
            let request = DescribeConfigsRequest::default().with_resources(resources.collect());
            let request = request.with_unknown_tagged_field(PROVENANCE_TAG, Default::default());
            let response = self.client.ask_any(&request).await.map_err(|error| explain(&error))?;
            described.extend(response.results.iter().map(|it| (Arc::from(it.resource_name.as_str()), settings_in(it))));
        }
        Ok(described)
    }
}

/// Fetches about `max_bytes` of a partition from `offset` on, if its leader gives them at once.
pub(super) async fn read(
    client: &Client,
    metadata: &Metadata,
    partition: &TopicPartition,
    offset: Offset,
    max_bytes: usize,
    isolation: Isolation,
) -> Option<PartitionData> {
    let known = metadata.topics.get(&partition.topic)?;
    let leader = known.partitions.get(&partition.partition)?.leader?;
    let wanted = FetchPartition::default().with_partition(partition.partition.get()).with_fetch_offset(offset.get());
    // The version decides which of the two names is sent.
    let topic = FetchTopic::default().with_topic(topic_name(&partition.topic)).with_topic_id(known.id?);
    let topic = topic.with_partitions(vec![wanted.with_partition_max_bytes(max_bytes as i32)]);
    let request = FetchRequest::default().with_isolation_level(isolation as i8).with_topics(vec![topic]);
    let mut response = client.ask_broker(leader, &request).await.ok()?;
    response.responses.pop()?.partitions.pop().filter(|answer| answer.error_code == 0)
}

/// For each partition, the largest leader epoch that is not above the asked one, and its end. It lacks those whose leader
/// does not tell.
pub(super) async fn ends_of_epochs(
    client: &Client,
    metadata: &Metadata,
    asked: &BTreeMap<TopicPartition, LeaderEpoch>,
) -> BTreeMap<TopicPartition, (LeaderEpoch, Offset)> {
    let mut by_leader: BTreeMap<BrokerId, BTreeMap<Arc<str>, Vec<OffsetForLeaderPartition>>> = BTreeMap::new();
    for (name, epoch) in asked {
        let Some(known) = metadata.topics.get(&name.topic).and_then(|it| it.partitions.get(&name.partition)) else {
            continue;
        };
        let Some(leader) = known.leader else { continue };
        let wanted = OffsetForLeaderPartition::default().with_partition(name.partition.get());
        let wanted = wanted.with_current_leader_epoch(known.leader_epoch.get()).with_leader_epoch(epoch.get());
        by_leader.entry(leader).or_default().entry(name.topic.clone()).or_default().push(wanted);
    }
    let mut ends = BTreeMap::new();
    for (leader, partitions) in by_leader {
        let mut topics = Vec::new();
        for (name, wanted) in partitions {
            topics.push(OffsetForLeaderTopic::default().with_topic(topic_name(&name)).with_partitions(wanted));
        }
        let request = OffsetForLeaderEpochRequest::default().with_replica_id((-1).into()).with_topics(topics);
        let Ok(response) = client.ask_broker(leader, &request).await else { continue };
        for topic in &response.topics {
            for found in topic.partitions.iter().filter(|it| it.error_code == 0) {
                let end = (LeaderEpoch(found.leader_epoch), Offset(found.end_offset));
                ends.insert(TopicPartition::new(topic.topic.as_str(), found.partition), end);
            }
        }
    }
    ends
}

fn settings_in(result: &DescribeConfigsResult) -> Result<Described, ErrorCode> {
    const SET_ON_TOPIC: i8 = 1;
    checked(result.error_code)?;
    let provenance =
        result.unknown_tagged_fields.get(&PROVENANCE_TAG).and_then(|json| serde_json::from_slice(json).ok());
    let mut described = Described { provenance, ..Described::default() };
    for (config, value) in result.configs.iter().filter_map(|config| Some((config, config.value.as_ref()?))) {
        let values = if config.config_source == SET_ON_TOPIC { &mut described.set } else { &mut described.inherited };
        values.insert(config.name.to_string(), value.trim().to_owned());
    }
    Ok(described)
}

/// Asks for one offset of each partition, at the leader with that epoch. The partitions of a topic stand together.
pub(super) fn offsets_request(
    partitions: &[(&str, PartitionIndex, LeaderEpoch)],
    at: i64,
    isolation: Isolation,
) -> ListOffsetsRequest {
    let topics = partitions.chunk_by(|one, next| one.0 == next.0).map(|partitions| {
        let asked = partitions.iter().map(|(_, index, epoch)| {
            let asked = ListOffsetsPartition::default().with_partition_index(index.get());
            asked.with_current_leader_epoch(epoch.get()).with_timestamp(at)
        });
        ListOffsetsTopic::default().with_name(topic_name(partitions[0].0)).with_partitions(asked.collect())
    });
    let request = ListOffsetsRequest::default().with_replica_id((-1).into()).with_isolation_level(isolation as i8);
    request.with_topics(topics.collect())
}

/// The offsets in an answer.
pub(super) fn offsets_in(
    response: &ListOffsetsResponse,
) -> impl Iterator<Item = (TopicPartition, Result<Offset, ErrorCode>)> {
    response.topics.iter().flat_map(|topic| {
        let name: Arc<str> = topic.name.as_str().into();
        topic.partitions.iter().map(move |it| {
            let offset =
                Some(Offset(it.offset)).filter(|offset| offset.get() >= 0).ok_or(ErrorCode::OffsetNotAvailable);
            (TopicPartition::new(name.clone(), it.partition_index), checked(it.error_code).and(offset))
        })
    })
}

pub(super) fn checked(code: i16) -> Result<(), ErrorCode> {
    Some(ErrorCode::from_code(code)).filter(|code| !code.is_none()).map_or(Ok(()), Err)
}

pub(super) fn topic_name(name: &str) -> TopicName {
    TopicName(StrBytes::from_string(name.to_owned()))
}

/// A failure in words. A listener that wants a login or TLS closes the connection without any.
pub(super) fn explain(error: &ClientError) -> String {
    let ClientError::NoBroker { attempts } = error else { return error.to_string() };
    if let Some((_, refusal)) = attempts.iter().find(|(_, error)| matches!(**error, ClientError::Login { .. })) {
        return refusal.to_string();
    }
    if attempts.iter().all(|(_, error)| matches!(**error, ClientError::Disconnected { .. })) {
        return format!("{error}; it may need TLS or a login, which --from-context or --command-config name");
    }
    error.to_string()
}

/// The credentials that the `link.*` settings offer.
fn credentials_of_node(settings: &Settings) -> NodeCredentials {
    let token_dir = Some(settings.text(key!("link.token.dir"))).filter(|dir| !dir.is_empty()).map(Into::into);
    let aws = || -> Result<Arc<dyn AwsKeySource>, String> {
        if !settings.flag(key!("link.aws.credentials.enable")) {
            return Err("IAM needs keys: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY for this command, or \
                        link.aws.credentials.enable=true on every broker to use the brokers' own role"
                .to_owned());
        }
        let identity = aws_identity(settings).map_err(|error| error.to_string())?;
        Ok(Arc::new(OwnKeys(Signer::of_node(&identity).map_err(|error| error.to_string())?)))
    };
    NodeCredentials { token_dir, aws: aws() }
}

#[derive(Debug)]
struct OwnKeys(Signer);

impl AwsKeySource for OwnKeys {
    fn keys(&self) -> BoxFuture<'_, Result<AwsKeys, String>> {
        Box::pin(async {
            let keys = self.0.keys().await?;
            Ok(AwsKeys { id: keys.id, secret: Secret::new(keys.secret), token: keys.token.map(Secret::new) })
        })
    }
}
