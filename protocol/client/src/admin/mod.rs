//! The admin requests that a command line needs: topics, partitions, configs, records.
//!
//! One request covers several items, so most calls return one result per item, in the answer's order. The call itself
//! fails only if the request as a whole does.

pub(crate) mod acls;
pub(crate) mod consumer_protocol;
pub(crate) mod eligible_leaders;
pub(crate) mod features;
pub(crate) mod group_offsets;
pub(crate) mod groups;
pub(crate) mod log_dirs;
pub(crate) mod placement;
pub(crate) mod quorum;
pub(crate) mod quotas;
pub(crate) mod share_groups;
pub(crate) mod streams_groups;
pub(crate) mod transactions;
pub(crate) mod troubles;
pub(crate) mod usage;
pub(crate) mod users;

use futures_util::future::BoxFuture;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicPartition};
use weir_protocol::messages::create_partitions_request::{CreatePartitionsAssignment, CreatePartitionsTopic};
use weir_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use weir_protocol::messages::create_topics_response::CreatableTopicResult;
use weir_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use weir_protocol::messages::delete_topics_request::DeleteTopicState;
use weir_protocol::messages::describe_configs_request::DescribeConfigsResource;
use weir_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use weir_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use weir_protocol::messages::{
    ApiKey, BrokerId as WireBrokerId, CreatePartitionsRequest, CreateTopicsRequest, DeleteRecordsRequest,
    DeleteTopicsRequest, DescribeClusterRequest, DescribeClusterResponse, DescribeConfigsRequest,
    DescribeConfigsResponse, IncrementalAlterConfigsRequest, ListConfigResourcesRequest, StrBytes,
};
use weir_protocol::ordered::Ordered;

use crate::cluster::topic_name;
use crate::connection::retry;
use crate::{Client, ClientError, TopicMetadata};
use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::Arc;

/// Most resources in one DescribeConfigs request.
const RESOURCES_PER_REQUEST: usize = 500;
/// `config_source` of a config that is set on the topic itself (Kafka: `DYNAMIC_TOPIC_CONFIG`).
pub const TOPIC_CONFIG_SOURCE: i8 = 1;
/// `resource_type` of a subscription to the metrics of clients.
const CLIENT_METRICS_RESOURCE: i8 = 16;
/// `resource_type` of a group.
const GROUP_RESOURCE: i8 = 32;

/// A topic to create.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewTopic {
    /// Its name.
    pub name: String,
    /// Number of partitions; `None` means the broker's `num.partitions`.
    pub partitions: Option<i32>,
    /// Replicas of each partition; `None` means the broker's `default.replication.factor`.
    pub replication_factor: Option<i16>,
    /// Topic configs.
    pub configs: Vec<(String, String)>,
    /// The replicas of each partition, in place of the two numbers; if it is empty, the cluster chooses.
    pub assignments: Vec<Vec<BrokerId>>,
}

/// A resource that has configs.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum ConfigResource {
    /// A topic.
    Topic(String),
    /// One broker.
    Broker(BrokerId),
    /// The dynamic default of all brokers.
    ClusterDefault,
    /// A consumer group (KIP-848).
    Group(String),
    /// A subscription to the metrics of clients (KIP-714).
    ClientMetrics(String),
}

/// A change of one config.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigChange {
    /// Sets this value.
    Set(String),
    /// Removes the value, so that the inherited one applies again.
    Delete,
    /// Adds one element to a list.
    Append(String),
    /// Removes one element from a list.
    Subtract(String),
}

/// The topic that a deletion names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TopicSelector {
    /// Its name.
    Name(String),
    /// Its id, which no later topic of the same name has.
    Id(weir_protocol::ids::TopicId),
}

/// One result for each item, with the item's name.
pub type ItemResults<K, T> = Vec<(K, Result<T, ClientError>)>;

/// Admin requests.
#[derive(Clone, Debug)]
pub struct Admin {
    client: Client,
}

pub(super) fn text(value: &str) -> StrBytes {
    StrBytes::from_string(value.to_owned())
}

fn wire_ids(brokers: &[BrokerId]) -> Vec<WireBrokerId> {
    brokers.iter().map(|broker| WireBrokerId(broker.get())).collect()
}

impl ConfigResource {
    fn wire(&self) -> (i8, StrBytes) {
        match self {
            Self::Topic(name) => (2, text(name)),
            Self::Broker(id) => (4, text(&id.to_string())),
            Self::ClusterDefault => (4, StrBytes::new()),
            Self::Group(name) => (GROUP_RESOURCE, text(name)),
            Self::ClientMetrics(name) => (CLIENT_METRICS_RESOURCE, text(name)),
        }
    }

    /// The entry of a DescribeConfigs request for these config names, or else for all.
    fn asking_for(&self, names: Option<&[&str]>) -> DescribeConfigsResource {
        let (kind, name) = self.wire();
        let names = names.map(|names| names.iter().copied().map(text).collect());
        DescribeConfigsResource::default()
            .with_resource_type(kind)
            .with_resource_name(name)
            .with_configuration_keys(names)
    }
}

impl fmt::Display for ConfigResource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Topic(name) => write!(f, "topic {name}"),
            Self::Broker(id) => write!(f, "broker {id}"),
            Self::ClusterDefault => write!(f, "all brokers"),
            Self::Group(name) => write!(f, "group {name}"),
            Self::ClientMetrics(name) => write!(f, "client-metric {name}"),
        }
    }
}

impl ConfigChange {
    fn wire(&self) -> (i8, Option<StrBytes>) {
        match self {
            Self::Set(value) => (0, Some(text(value))),
            Self::Delete => (1, None),
            Self::Append(value) => (2, Some(text(value))),
            Self::Subtract(value) => (3, Some(text(value))),
        }
    }
}

/// `NotController` if an answer contains it, so that the request is retried at the new controller; otherwise no error.
pub(super) fn retry_code(codes: impl IntoIterator<Item = i16>) -> ErrorCode {
    let not_controller = |code: &ErrorCode| matches!(code, ErrorCode::NotController);
    codes.into_iter().map(ErrorCode::from_code).find(not_controller).unwrap_or(ErrorCode::None)
}

/// The error code of an answer to a change. If the change `is_repetition`, `done` is no error: it says that an earlier
/// attempt was carried out, whose answer was lost.
pub(super) fn code_of_change(code: i16, is_repetition: bool, done: ErrorCode) -> i16 {
    if is_repetition && code == done.code() { ErrorCode::None.code() } else { code }
}

impl Admin {
    /// Admin requests over `client`'s connections.
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// The client whose connections it uses.
    pub fn client(&self) -> &Client {
        &self.client
    }

    pub(super) fn timeout_ms(&self) -> i32 {
        self.client.config().request_timeout.as_millis().min(i32::MAX as u128) as i32
    }

    pub(super) fn check_code(
        &self,
        api: ApiKey,
        subject: &str,
        code: i16,
        message: Option<&StrBytes>,
    ) -> Result<(), ClientError> {
        match ErrorCode::from_code(code) {
            ErrorCode::None => Ok(()),
            code => Err(ClientError::Refused {
                address: self.client.bootstrap_address(),
                api,
                subject: subject.to_owned(),
                code,
                message: message.map(|message| message.to_string()).filter(|message| !message.is_empty()),
            }),
        }
    }

    /// CreateTopics. With `validate_only` nothing is changed.
    pub fn create_topics<'a>(
        &'a self,
        topics: &'a [NewTopic],
        validate_only: bool,
    ) -> BoxFuture<'a, Result<ItemResults<String, CreatableTopicResult>, ClientError>> {
        Box::pin(async move {
            let wanted = topics.iter().map(|topic| {
                let config = |(name, value): &(String, String)| {
                    CreatableTopicConfig::default().with_name(text(name)).with_value(Some(text(value)))
                };
                let assignment = |(index, replicas): (i32, &Vec<BrokerId>)| {
                    CreatableReplicaAssignment::default()
                        .with_partition_index(index)
                        .with_broker_ids(wire_ids(replicas))
                };
                CreatableTopic::default()
                    .with_assignments((0..).zip(&topic.assignments).map(assignment).collect())
                    .with_name(topic_name(&topic.name))
                    .with_num_partitions(topic.partitions.unwrap_or(-1))
                    .with_replication_factor(topic.replication_factor.unwrap_or(-1))
                    .with_configs(topic.configs.iter().map(config).collect())
            });
            let request = CreateTopicsRequest::default()
                .with_topics(wanted.collect())
                .with_timeout_ms(self.timeout_ms())
                .with_validate_only(validate_only);
            let code = |response: &weir_protocol::messages::CreateTopicsResponse| {
                retry_code(response.topics.iter().map(|topic| topic.error_code))
            };
            let (response, is_repetition) = self.client.change(&request, code).await?;
            let mut results = Vec::new();
            for topic in response.topics {
                let name = topic.name.to_string();
                self.client.invalidate(&name);
                let mut code = topic.error_code;
                if is_repetition
                    && !validate_only
                    && code == ErrorCode::TopicAlreadyExists.code()
                    && let Some(wanted) = topics.iter().find(|wanted| wanted.name == name)
                    && self.exists_as(wanted).await
                {
                    code = ErrorCode::None.code();
                }
                let checked = self.check_code(ApiKey::CreateTopics, &name, code, topic.error_message.as_ref());
                results.push((name, checked.map(|()| topic)));
            }
            Ok(results)
        })
    }

    /// Whether a topic has the partitions, replicas and configs that `wanted` names. A topic that was there before the
    /// request may have others.
    async fn exists_as(&self, wanted: &NewTopic) -> bool {
        let name = wanted.name.as_str();
        // The broker that is asked may learn of a new topic a little later.
        let Ok(metadata) = self.client.retry(|_| self.client.metadata_of(name)).await else { return false };
        let Some(topic) = metadata.topics.get(name) else { return false };
        let has_partitions = wanted.partitions.is_none_or(|count| topic.partitions.len() == count as usize);
        let replicas = || topic.partitions.values().map(|partition| &partition.replicas);
        let has_replicas =
            wanted.replication_factor.is_none_or(|factor| replicas().all(|it| it.len() == factor as usize))
                && (wanted.assignments.is_empty() || replicas().eq(&wanted.assignments));
        let configs: Vec<&str> = wanted.configs.iter().map(|(name, _)| &**name).collect();
        if !has_partitions || !has_replicas || configs.is_empty() {
            return has_partitions && has_replicas;
        }
        let answer = self.values_set_on_topics(&[name], &configs).await.unwrap_or_default();
        let set = answer.get(name).into_iter().flatten();
        let set = set.map(|config| (&*config.name, config.value.as_deref())).into_map();
        wanted.configs.iter().all(|(name, value)| set.get(&**name) == Some(&Some(&**value)))
    }

    /// DeleteTopics.
    pub fn delete_topics<'a>(
        &'a self,
        topics: &'a [TopicSelector],
    ) -> BoxFuture<'a, Result<ItemResults<String, ()>, ClientError>> {
        Box::pin(async move {
            let by_name: Option<Vec<_>> = topics
                .iter()
                .map(|topic| match topic {
                    TopicSelector::Name(name) => Some(topic_name(name)),
                    TopicSelector::Id(_) => None,
                })
                .collect();
            let states = topics.iter().map(|topic| match topic {
                TopicSelector::Name(name) => DeleteTopicState::default().with_name(Some(topic_name(name))),
                TopicSelector::Id(id) => DeleteTopicState::default().with_name(None).with_topic_id(*id),
            });
            let states: Vec<_> = states.collect();
            let controller = self.client.metadata().controller;
            let speaks_states = match controller {
                Some(id) => self.client.connection(id).await?.version_up_to::<DeleteTopicsRequest>(i16::MAX)? >= 6,
                None => true,
            };
            let request = DeleteTopicsRequest::default().with_timeout_ms(self.timeout_ms());
            let request = match by_name {
                // Before version 6 a request cannot name topics by id.
                Some(names) if !speaks_states => request.with_topic_names(names),
                _ => request.with_topics(states),
            };
            let code = |response: &weir_protocol::messages::DeleteTopicsResponse| {
                retry_code(response.responses.iter().map(|topic| topic.error_code))
            };
            let (response, is_repetition) = self.client.change(&request, code).await?;
            let item = |topic: weir_protocol::messages::delete_topics_response::DeletableTopicResult| {
                let name = topic.name.map_or_else(|| topic.topic_id.to_string(), |name| name.to_string());
                self.client.invalidate(&name);
                let code = code_of_change(topic.error_code, is_repetition, ErrorCode::UnknownTopicOrPartition);
                let code = code_of_change(code, is_repetition, ErrorCode::UnknownTopicId);
                let done = self.check_code(ApiKey::DeleteTopics, &name, code, topic.error_message.as_ref());
                (name, done)
            };
            Ok(response.responses.into_iter().map(item).collect())
        })
    }

    /// Every topic of the cluster, with its partitions.
    pub fn list_topics(&self) -> BoxFuture<'_, Result<BTreeMap<Arc<str>, TopicMetadata>, ClientError>> {
        Box::pin(async move { Ok(self.client.refresh(None, false).await?.topics.clone()) })
    }

    /// Fresh metadata of these topics.
    pub fn describe_topics<'a>(
        &'a self,
        names: &'a [&'a str],
    ) -> BoxFuture<'a, Result<ItemResults<String, TopicMetadata>, ClientError>> {
        Box::pin(async move {
            let metadata = self.client.refresh(Some(names), false).await?;
            let item = |name: &&str| {
                let found = match metadata.topics.get(*name) {
                    None => Err(ClientError::UnknownTopicOrPartition { subject: format!("topic {name}") }),
                    Some(topic) => {
                        self.check_code(ApiKey::Metadata, name, topic.error.code(), None).map(|()| topic.clone())
                    }
                };
                ((*name).to_owned(), found)
            };
            Ok(names.iter().map(item).collect())
        })
    }

    /// CreatePartitions: raises a topic's partitions to `count`.
    pub fn create_partitions<'a>(
        &'a self,
        topic: &'a str,
        count: i32,
        validate_only: bool,
    ) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move { self.create_partitions_on(topic, count, None, validate_only).await })
    }

    /// The same with the replicas of each new partition; with `None` the cluster chooses them.
    pub fn create_partitions_on<'a>(
        &'a self,
        topic: &'a str,
        count: i32,
        assignments: Option<&'a [Vec<BrokerId>]>,
        validate_only: bool,
    ) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move {
            let assignment =
                |replicas: &Vec<BrokerId>| CreatePartitionsAssignment::default().with_broker_ids(wire_ids(replicas));
            let grown = CreatePartitionsTopic::default()
                .with_name(topic_name(topic))
                .with_count(count)
                .with_assignments(assignments.map(|partitions| partitions.iter().map(assignment).collect()));
            let request = CreatePartitionsRequest::default()
                .with_topics(vec![grown])
                .with_timeout_ms(self.timeout_ms())
                .with_validate_only(validate_only);
            let code = |response: &weir_protocol::messages::CreatePartitionsResponse| {
                retry_code(response.results.iter().map(|result| result.error_code))
            };
            let (response, is_repetition) = self.client.change(&request, code).await?;
            self.client.invalidate(topic);
            let Some(result) = response.results.first() else {
                return Err(self.missing(ApiKey::CreatePartitions, topic));
            };
            // The controller also refuses a count that is too small with this code.
            if is_repetition && !validate_only && result.error_code == ErrorCode::InvalidPartitions.code() {
                let metadata = self.client.metadata_of(topic).await?;
                if metadata.topics.get(topic).is_some_and(|topic| topic.partitions.len() == count as usize) {
                    return Ok(());
                }
            }
            self.check_code(ApiKey::CreatePartitions, topic, result.error_code, result.error_message.as_ref())
        })
    }

    pub(super) fn missing(&self, api: ApiKey, subject: &str) -> ClientError {
        ClientError::Missing { address: self.client.bootstrap_address(), api, subject: subject.to_owned() }
    }

    /// DescribeConfigs: every config of each resource, with synonyms.
    pub fn describe_configs<'a>(
        &'a self,
        resources: &'a [ConfigResource],
    ) -> BoxFuture<'a, Result<ItemResults<ConfigResource, Vec<DescribeConfigsResourceResult>>, ClientError>> {
        Box::pin(async move {
            let mut results = Vec::new();
            for resource in resources {
                let asked = vec![resource.asking_for(None)];
                let request = DescribeConfigsRequest::default().with_resources(asked).with_include_synonyms(true);
                let answer = self.ask_configs(resource, &request).await?;
                results.push((resource.clone(), self.configs_in(answer, resource)));
            }
            Ok(results)
        })
    }

    /// The configs in the answer to a request for one resource.
    fn configs_in(
        &self,
        answer: DescribeConfigsResponse,
        resource: &ConfigResource,
    ) -> Result<Vec<DescribeConfigsResourceResult>, ClientError> {
        let subject = resource.to_string();
        let first = answer.results.into_iter().next().ok_or_else(|| self.missing(ApiKey::DescribeConfigs, &subject))?;
        self.check_code(ApiKey::DescribeConfigs, &subject, first.error_code, first.error_message.as_ref())?;
        Ok(first.configs)
    }

    /// ListConfigResources (KIP-1142): the groups and the subscriptions to client metrics that have configs.
    pub fn configured_resources(&self) -> BoxFuture<'_, Result<Vec<ConfigResource>, ClientError>> {
        Box::pin(async move {
            let types = vec![CLIENT_METRICS_RESOURCE, GROUP_RESOURCE];
            let request = ListConfigResourcesRequest::default().with_resource_types(types);
            let response = self.client.retry(|_| self.client.ask_any(&request)).await?;
            self.check_code(ApiKey::ListConfigResources, "the cluster", response.error_code, None)?;
            let resources = response.config_resources.iter().filter_map(|it| match it.resource_type {
                CLIENT_METRICS_RESOURCE => Some(ConfigResource::ClientMetrics(it.resource_name.to_string())),
                GROUP_RESOURCE => Some(ConfigResource::Group(it.resource_name.to_string())),
                _ => None,
            });
            Ok(resources.collect())
        })
    }

    /// DescribeConfigs: the meaning of one config in the cluster's words, if it tells (KIP-569).
    pub fn config_documentation<'a>(
        &'a self,
        resource: &'a ConfigResource,
        config: &'a str,
    ) -> BoxFuture<'a, Result<Option<String>, ClientError>> {
        Box::pin(async move {
            let asked = vec![resource.asking_for(Some(&[config]))];
            let request = DescribeConfigsRequest::default().with_resources(asked).with_include_documentation(true);
            let answer = self.ask_configs(resource, &request).await?;
            let mut configs = answer.results.into_iter().flat_map(|result| result.configs);
            Ok(configs.find_map(|found| found.documentation).map(|documentation| documentation.to_string()))
        })
    }

    async fn ask_configs(
        &self,
        resource: &ConfigResource,
        request: &DescribeConfigsRequest,
    ) -> Result<DescribeConfigsResponse, ClientError> {
        let ask = |_| async move {
            match resource {
                // A broker knows only its own static configs.
                ConfigResource::Broker(id) => self.client.ask_broker(*id, request).await,
                _ => self.client.ask_any(request).await,
            }
        };
        self.client.retry(ask).await
    }

    /// DescribeConfigs of many topics at once: the values that are set on the topics themselves, for these config
    /// names.
    pub fn values_set_on_topics<'a>(
        &'a self,
        topics: &'a [&'a str],
        names: &'a [&'a str],
    ) -> BoxFuture<'a, Result<BTreeMap<String, Vec<DescribeConfigsResourceResult>>, ClientError>> {
        Box::pin(async move {
            let mut values = self.values_on_topics(topics, names).await?;
            values
                .values_mut()
                .for_each(|configs| configs.retain(|config| config.config_source == TOPIC_CONFIG_SOURCE));
            Ok(values)
        })
    }

    /// DescribeConfigs of many topics at once: the values that apply to them, for these config names.
    pub fn values_on_topics<'a>(
        &'a self,
        topics: &'a [&'a str],
        names: &'a [&'a str],
    ) -> BoxFuture<'a, Result<BTreeMap<String, Vec<DescribeConfigsResourceResult>>, ClientError>> {
        Box::pin(async move {
            let mut values = BTreeMap::new();
            for topics in topics.chunks(RESOURCES_PER_REQUEST) {
                let resource = |topic: &&str| ConfigResource::Topic((*topic).to_owned()).asking_for(Some(names));
                let request = DescribeConfigsRequest::default().with_resources(topics.iter().map(resource).collect());
                let response = self.client.ask_any(&request).await?;
                // A topic that has been deleted in the meantime has no configs.
                values.extend(response.results.into_iter().map(|it| (it.resource_name.to_string(), it.configs)));
            }
            Ok(values)
        })
    }

    /// DescribeConfigs of these keys of a broker that is not in service, at another broker. Weir answers this for the
    /// rates of a replication throttle; Kafka answers INVALID_REQUEST.
    pub fn describe_absent_broker<'a>(
        &'a self,
        broker: BrokerId,
        names: &'a [&'a str],
    ) -> BoxFuture<'a, Result<Vec<DescribeConfigsResourceResult>, ClientError>> {
        Box::pin(async move {
            let resource = ConfigResource::Broker(broker);
            let request = DescribeConfigsRequest::default().with_resources(vec![resource.asking_for(Some(names))]);
            let answer = self.client.retry(|_| self.client.ask_any(&request)).await?;
            self.configs_in(answer, &resource)
        })
    }

    /// IncrementalAlterConfigs of the keys that [`Self::describe_absent_broker`] can read.
    pub fn alter_absent_broker<'a>(
        &'a self,
        broker: BrokerId,
        changes: &'a [(String, ConfigChange)],
    ) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move { self.alter_configs_at(None, &ConfigResource::Broker(broker), changes, false).await })
    }

    /// IncrementalAlterConfigs (KIP-339): these changes to one resource, all or none.
    pub fn alter_configs<'a>(
        &'a self,
        resource: &'a ConfigResource,
        changes: &'a [(String, ConfigChange)],
        validate_only: bool,
    ) -> BoxFuture<'a, Result<(), ClientError>> {
        let broker = if let ConfigResource::Broker(id) = resource { Some(*id) } else { None };
        self.alter_configs_at(broker, resource, changes, validate_only)
    }

    /// Sends the changes to `broker`, or else to the controller.
    fn alter_configs_at<'a>(
        &'a self,
        broker: Option<BrokerId>,
        resource: &'a ConfigResource,
        changes: &'a [(String, ConfigChange)],
        validate_only: bool,
    ) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move {
            let (kind, name) = resource.wire();
            let change = |(name, change): &(String, ConfigChange)| {
                let (operation, value) = change.wire();
                AlterableConfig::default().with_name(text(name)).with_config_operation(operation).with_value(value)
            };
            let altered = AlterConfigsResource::default()
                .with_resource_type(kind)
                .with_resource_name(name)
                .with_configs(changes.iter().map(change).collect());
            let request = IncrementalAlterConfigsRequest::default()
                .with_resources(vec![altered])
                .with_validate_only(validate_only);
            let code = |response: &weir_protocol::messages::IncrementalAlterConfigsResponse| {
                retry_code(response.responses.iter().map(|response| response.error_code))
            };
            let response = match broker {
                Some(id) => self.client.ask_broker(id, &request).await?,
                None => self.client.ask_controller(&request, code).await?,
            };
            let subject = resource.to_string();
            let Some(first) = response.responses.first() else {
                return Err(self.missing(ApiKey::IncrementalAlterConfigs, &subject));
            };
            self.check_code(ApiKey::IncrementalAlterConfigs, &subject, first.error_code, first.error_message.as_ref())
        })
    }

    /// DeleteRecords: deletes everything before these offsets (-1: the high watermark). Returns the new log start
    /// offsets. Asks again where a leader has changed or did not answer, because a repetition deletes nothing more.
    pub fn delete_records<'a>(
        &'a self,
        before: &'a [(TopicPartition, i64)],
    ) -> BoxFuture<'a, Result<ItemResults<TopicPartition, i64>, ClientError>> {
        Box::pin(async move {
            let mut results = Vec::new();
            let mut left = before.to_vec();
            for attempt in 1.. {
                let is_last = attempt >= self.client.config().max_attempts;
                let answers = self.delete_records_once(&left).await;
                let may_succeed =
                    |answer: &Result<i64, ClientError>| answer.as_ref().is_err_and(ClientError::is_retriable);
                let (again, done): (Vec<_>, Vec<_>) =
                    answers.into_iter().partition(|(_, answer)| !is_last && may_succeed(answer));
                results.extend(done);
                if again.is_empty() {
                    break;
                }
                left.retain(|(partition, _)| again.iter().any(|(it, _)| it == partition));
                left.iter().for_each(|(partition, _)| self.client.invalidate(&partition.topic));
                tokio::time::sleep(retry::pause(self.client.config(), attempt)).await;
            }
            Ok(results)
        })
    }

    /// One result for each partition, whichever leaders answer.
    async fn delete_records_once(&self, before: &[(TopicPartition, i64)]) -> ItemResults<TopicPartition, i64> {
        let mut results = Vec::new();
        let mut by_leader: HashMap<BrokerId, Vec<&(TopicPartition, i64)>> = HashMap::new();
        for asked in before {
            match self.client.leader(&asked.0).await {
                Ok((leader, _)) => by_leader.entry(leader).or_default().push(asked),
                Err(error) => results.push((asked.0.clone(), Err(error))),
            }
        }
        for (leader, asked) in by_leader {
            let mut topics: BTreeMap<&str, Vec<DeleteRecordsPartition>> = BTreeMap::new();
            for (partition, offset) in &asked {
                let index = partition.partition.get();
                let deleted = DeleteRecordsPartition::default().with_partition_index(index).with_offset(*offset);
                topics.entry(&partition.topic).or_default().push(deleted);
            }
            let topics = topics.into_iter().map(|(name, partitions)| {
                DeleteRecordsTopic::default().with_name(topic_name(name)).with_partitions(partitions)
            });
            let request =
                DeleteRecordsRequest::default().with_topics(topics.collect()).with_timeout_ms(self.timeout_ms());
            let response = match self.client.ask_broker(leader, &request).await {
                Ok(response) => response,
                Err(error) => {
                    results.extend(asked.into_iter().map(|(partition, _)| (partition.clone(), Err(error.clone()))));
                    continue;
                }
            };
            for topic in response.topics {
                for answer in topic.partitions {
                    let partition = TopicPartition::new(&**topic.name, PartitionIndex(answer.partition_index));
                    let subject = partition.to_string();
                    let done = self.check_code(ApiKey::DeleteRecords, &subject, answer.error_code, None);
                    results.push((partition, done.map(|()| answer.low_watermark)));
                }
            }
        }
        results
    }

    /// DescribeCluster: id, controller and brokers, including fenced ones if the cluster reports them (KIP-1073).
    pub fn describe_cluster(&self) -> BoxFuture<'_, Result<DescribeClusterResponse, ClientError>> {
        Box::pin(async move {
            let asked = DescribeClusterRequest::default();
            let is_too_old = |error: &ClientError| matches!(error, ClientError::Encode { .. });
            let response = match self.client.ask_any(&asked.clone().with_include_fenced_brokers(true)).await {
                Err(ClientError::NoBroker { attempts }) if attempts.iter().any(|(_, error)| is_too_old(error)) => {
                    self.client.ask_any(&asked).await?
                }
                answer => answer?,
            };
            let message = response.error_message.as_ref();
            self.check_code(ApiKey::DescribeCluster, "the cluster", response.error_code, message)?;
            Ok(response)
        })
    }
}
