//! Reads the items of a cluster. Only the kinds of interest are queried, so a user needs no right to the others.
//! Schemas are not among them: see `subjects`.

use std::collections::{BTreeMap, BTreeSet};

use weir_admin::failure::Failed;
use weir_admin::queues::readers;
use weir_admin::setting::{ConfigSource, Setting, settings};
use weir_client::{Admin, ClientError, ConfigResource, Reassignment, TopicMetadata};
use weir_controller::autoscale::{FLEET, SHORT_OF_DISK, STARTING_ZONES};
use weir_controller::decide::{HELD_FEATURES, REMOVED_VOTERS};
use weir_controller::moves::REPLICAS_CONFIGS;
use weir_controller::record::ConfigResourceType;
use weir_delivery::api;
use weir_private::numbers::PROVENANCE_TAG;
use weir_protocol::acl::AclFilter;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::link::Provenance;
use weir_protocol::messages::DescribeConfigsRequest;
use weir_protocol::messages::describe_configs_request::DescribeConfigsResource;

use super::files::Declaration;
use super::item::{Actual, ActualDelivery, ActualTopic, Cluster, Item, Scope, is_internal};
use super::links;
use crate::admin::deliveries;
use crate::error::CommandError;

const MAX_TOPICS_PER_REQUEST: usize = 500;
/// Settings of all brokers in which the controller keeps the state of this one cluster. They are no items.
const CONTROLLER_NOTES: [&str; 5] = [FLEET, SHORT_OF_DISK, STARTING_ZONES, HELD_FEATURES, REMOVED_VOTERS];

/// The parts of a cluster to read.
#[derive(Debug, Default)]
struct Interest<'a> {
    /// Whether all topics are read, with all their settings.
    everything: bool,
    /// The keys of the settings to read, by topic.
    topics: BTreeMap<&'a str, Vec<&'a str>>,
    other_scopes: BTreeSet<Scope>,
    credentials: bool,
    acls: bool,
    quotas: bool,
    queues: Vec<String>,
    deliveries: bool,
    links: bool,
}

/// All items but links.
pub(crate) async fn everything(admin: &Admin) -> Result<Cluster, CommandError> {
    let mut interest =
        Interest { everything: true, credentials: true, acls: true, quotas: true, ..Interest::default() };
    interest.other_scopes.insert(Scope::Cluster);
    interest.queues = readers::names(admin).await?.queues;
    let configured = match admin.configured_resources().await {
        Err(error) if cannot_list_groups(&error) => Vec::new(),
        answer => answer.map_err(|error| Failed::new("list the groups with settings", error))?,
    };
    for resource in configured {
        if let ConfigResource::Group(name) = resource {
            interest.other_scopes.insert(Scope::Group(name));
        }
    }
    read(admin, &interest).await
}

/// Before Kafka 4.1 the request is unknown, or its version cannot name a type of resource.
fn cannot_list_groups(error: &ClientError) -> bool {
    use ClientError::{Encode, NoBroker, RetriesExhausted};
    match error {
        Encode { .. } => true,
        NoBroker { attempts } => attempts.iter().any(|(_, error)| cannot_list_groups(error)),
        RetriesExhausted { last, .. } => cannot_list_groups(last),
        _ => error.is_unsupported(),
    }
}

/// The declared and the `further` items that exist, and perhaps others of their kinds.
pub(super) async fn of(admin: &Admin, declaration: &Declaration, further: &[&Item]) -> Result<Cluster, CommandError> {
    let mut interest = Interest::default();
    let targets = Vec::from_iter(declaration.items.iter().flat_map(|(item, it)| it.wanted.target_topics(item)));
    let sources = declaration.items.iter().filter_map(|(item, it)| it.wanted.source_topic(item));
    for topic in sources.chain(targets.iter().map(String::as_str)) {
        interest.topics.entry(topic).or_default();
    }
    for item in declaration.items.keys().chain(further.iter().copied()) {
        match item {
            Item::Topic(name) => interest
                .topics
                .entry(name)
                .or_default()
                .extend(REPLICAS_CONFIGS.into_iter().chain(["min.insync.replicas"])),
            Item::Setting(Scope::Topic(name), key) => interest.topics.entry(name).or_default().push(key),
            Item::Setting(scope, _) => interest.other_scopes.extend([scope.clone()]),
            Item::Credential(..) => interest.credentials = true,
            Item::Queue(name, _) if interest.queues.contains(name) => {}
            Item::Queue(name, _) => interest.queues.push(name.clone()),
            Item::Delivery(_) => interest.deliveries = true,
            Item::Link(_) => interest.links = true,
            Item::Schema(_) => {}
            Item::Acl(_) => interest.acls = true,
            Item::Quota(..) => interest.quotas = true,
        }
    }
    read(admin, &interest).await
}

/// Fails if one of the `claimed` topics is missing only because the user may not see it. Its claim would be removed.
pub(super) async fn check_visible(
    admin: &Admin,
    cluster: &Cluster,
    claimed: impl Iterator<Item = &Item>,
) -> Result<(), Failed> {
    let missing = claimed.filter(|item| matches!(item, Item::Topic(_)) && !cluster.items.contains_key(item));
    let failed = |error| Failed::new("find the topics of the set", error);
    for batch in Vec::from_iter(missing.filter_map(Item::topic)).chunks(MAX_TOPICS_PER_REQUEST) {
        let mut errors = admin.describe_topics(batch).await.map_err(failed)?.into_iter().filter_map(|(_, it)| it.err());
        if let Some(error) = errors.find(|error| !error.is_unknown_topic()) {
            return Err(failed(error));
        }
    }
    Ok(())
}

async fn read(admin: &Admin, interest: &Interest<'_>) -> Result<Cluster, CommandError> {
    let mut cluster = Cluster::default();
    if interest.everything || !interest.topics.is_empty() {
        add_topics(admin, interest, &mut cluster).await?;
    }
    for scope in &interest.other_scopes {
        add_settings(&mut cluster, scope, settings(admin, &scope.resource()).await?);
    }
    if interest.credentials {
        for (name, credentials) in admin.scram_users().await.map_err(|error| Failed::new("list the users", error))? {
            for (mechanism, iterations) in credentials {
                cluster.items.insert(Item::Credential(name.clone(), mechanism), Actual::Credential { iterations });
            }
        }
    }
    if interest.acls {
        let acls = match admin.describe_acls_with_ids(&AclFilter::default()).await {
            Err(error) if interest.everything && error.code() == Some(ErrorCode::SecurityDisabled) => Vec::new(),
            answer => answer.map_err(|error| Failed::new("list the ACLs", error))?,
        };
        cluster.items.extend(acls.into_iter().map(|(acl, id)| (Item::Acl(acl), Actual::Acl(id))));
    }
    if interest.quotas {
        for (entity, limits) in admin.describe_quotas().await.map_err(|error| Failed::new("list the quotas", error))? {
            for (key, value) in limits {
                cluster.items.insert(Item::Quota(entity.clone(), key), Actual::Quota(value));
            }
        }
    }
    for (name, topics) in readers::queues(admin, &interest.queues).await? {
        cluster.items.extend(topics.iter().map(|topic| (Item::Queue(name.clone(), topic.to_string()), Actual::Queue)));
    }
    if interest.everything || interest.deliveries {
        add_deliveries(admin, interest, &mut cluster).await?;
    }
    if interest.links {
        links::add_all(admin.client(), &mut cluster).await?;
    }
    Ok(cluster)
}

async fn add_deliveries(admin: &Admin, interest: &Interest<'_>, cluster: &mut Cluster) -> Result<(), CommandError> {
    let client = admin.client();
    let listed = if interest.deliveries { api::list(client).await } else { api::list_unless_kafka(client).await };
    let listed = listed.map_err(|error| deliveries::failed("list the deliveries", error))?;
    for delivery in listed.iter().filter(|it| it.parent.is_none()) {
        cluster
            .items
            .insert(Item::Delivery(delivery.name.clone()), Actual::Delivery(actual_delivery(delivery, &listed)));
    }
    Ok(())
}

fn actual_delivery(delivery: &api::Description, all: &[api::Description]) -> ActualDelivery {
    let children = all.iter().filter(|it| it.parent.as_ref() == Some(&delivery.name));
    ActualDelivery {
        topic: (!delivery.options.is_pattern()).then(|| delivery.topic.clone()),
        options: delivery.options.clone(),
        created_ms: delivery.created_ms,
        is_paused: delivery.status == api::Status::Paused,
        children: children.map(|child| (child.name.clone(), actual_delivery(child, &[]))).collect(),
    }
}

async fn add_topics(admin: &Admin, interest: &Interest<'_>, cluster: &mut Cluster) -> Result<(), Failed> {
    let mut topics = admin.list_topics().await.map_err(|error| Failed::new("list the topics", error))?;
    topics.retain(|name, _| !is_internal(name) && (interest.everything || interest.topics.contains_key(&**name)));
    let moves = match admin.list_reassignments().await {
        // A user with rights to topics alone cannot change a replication factor either.
        Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => None,
        answer => Some(answer.map_err(|error| Failed::new("list the moves", error))?),
    };
    let asked = topics.keys().map(|name| (&**name, interest.topics.get(&**name).map(Vec::as_slice)));
    let asked = Vec::from_iter(asked.filter(|(_, keys)| keys.is_none_or(|keys| !keys.is_empty())));
    let mut described = topic_settings(admin, &asked).await?;
    for (name, metadata) in &topics {
        let Described { settings, is_copy } = described.remove(&**name).unwrap_or_default();
        let (throttles, settings): (Vec<_>, Vec<_>) = settings.into_iter().partition(is_throttle_of_move);
        let own_moves = Vec::from_iter(moves.iter().flatten().filter(|it| it.partition.topic == *name));
        let mut topic = actual_topic(metadata, &own_moves, is_copy);
        // While any partition moves, the throttle may belong to a later move of the same operation.
        topic.is_changing |= !throttles.is_empty() && moves.as_ref().is_some_and(Vec::is_empty);
        cluster.items.insert(Item::Topic(name.to_string()), Actual::Topic(topic));
        add_settings(cluster, &Scope::Topic(name.to_string()), settings);
    }
    Ok(())
}

fn actual_topic(metadata: &TopicMetadata, moves: &[&Reassignment], is_copy: bool) -> ActualTopic {
    let factors = metadata.partitions.iter().map(|(index, partition)| {
        let moving = moves.iter().find(|it| it.partition.partition == *index);
        moving.map_or(partition.replicas.len(), |it| it.replicas.len().saturating_sub(it.removing.len()))
    });
    let highest = factors.clone().max();
    ActualTopic {
        id: metadata.id,
        partitions: metadata.partitions.len().try_into().unwrap_or(i32::MAX),
        replication_factor: highest.unwrap_or(0).try_into().unwrap_or(i16::MAX),
        is_changing: factors.min() != highest || moves.iter().any(|it| it.adding.len() != it.removing.len()),
        is_copy,
    }
}

/// Such a throttle lists `partition:broker`, and is no item. An operator's lasting throttle is `*`.
fn is_throttle_of_move(setting: &Setting) -> bool {
    REPLICAS_CONFIGS.contains(&&*setting.name) && setting.value.as_ref().is_some_and(|it| it.contains(':'))
}

/// Adds the settings that are not inherited.
fn add_settings(cluster: &mut Cluster, scope: &Scope, settings: Vec<Setting>) {
    let layer = match scope {
        Scope::Cluster => ConfigSource::Cluster,
        Scope::Topic(_) => ConfigSource::Topic,
        Scope::Group(_) => ConfigSource::Group,
    };
    for setting in settings.into_iter().filter(|it| it.source == layer && !CONTROLLER_NOTES.contains(&&*it.name)) {
        cluster.items.insert(Item::Setting(scope.clone(), setting.name), Actual::Setting(setting.value));
    }
}

/// The answer of DescribeConfigs about a topic.
#[derive(Default)]
pub(super) struct Described {
    pub(super) settings: Vec<Setting>,
    is_copy: bool,
}

/// The settings of many topics: for each topic those with the given keys, or all.
pub(super) async fn topic_settings(
    admin: &Admin,
    topics: &[(&str, Option<&[&str]>)],
) -> Result<BTreeMap<String, Described>, Failed> {
    let mut described = BTreeMap::new();
    for batch in topics.chunks(MAX_TOPICS_PER_REQUEST) {
        let resources = batch.iter().map(|(name, keys)| {
            DescribeConfigsResource::default()
                .with_resource_type(ConfigResourceType::Topic.code())
                .with_resource_name((*name).to_owned().into())
                .with_configuration_keys(keys.map(|keys| keys.iter().map(|key| (*key).to_owned().into()).collect()))
        });
        let request = DescribeConfigsRequest::default().with_resources(resources.collect()).with_include_synonyms(true);
        let request = request.with_unknown_tagged_field(PROVENANCE_TAG, Default::default());
        let response = admin.client().ask_any(&request).await;
        for result in response.map_err(|error| Failed::new("get the settings of the topics", error))?.results {
            let name = result.resource_name.to_string();
            let found = match ErrorCode::from_code(result.error_code) {
                ErrorCode::None => result.configs.iter().map(Setting::from).collect(),
                // The request for this topic alone succeeds, or yields the usual error with its hint.
                _ => settings(admin, &ConfigResource::Topic(name.clone())).await?,
            };
            let provenance = result.unknown_tagged_fields.get(&PROVENANCE_TAG);
            let provenance = provenance.and_then(|json| serde_json::from_slice::<Provenance>(json).ok());
            described
                .insert(name, Described { settings: found, is_copy: provenance.is_some_and(|it| !it.is_promoted) });
        }
    }
    Ok(described)
}
