//! Metadata (3): brokers, topics and their leaders. Creates a requested topic that does not exist, if that is allowed.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout_at};
use uuid::Uuid;
use weir_client::host::{DELIVERIES_TOPIC, SCHEMAS_TOPIC};
use weir_config::internal_topics::announced_brokers;
use weir_controller::decide::awaited_brokers;
use weir_controller::image::{MetadataImage, PartitionRegistration, Topic};
use weir_coordinator::TRANSACTION_STATE;
use weir_coordinator::transaction;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::PartitionIndex;
use weir_protocol::messages::metadata_request::MetadataRequestTopic;
use weir_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use weir_protocol::messages::{BrokerId, MetadataRequest, MetadataResponse, StrBytes, TopicName};

use super::names::{is_internal, is_valid_topic_name};
use crate::api::call::Call;
use crate::api::operations::NO_OPERATIONS;
use crate::api::wire::broker_ids;
use crate::net::Dispatch;
use crate::security::{Operation, Resource};

/// First version in which a topic may be requested by its id (KIP-516).
const FIRST_VERSION_WITH_TOPIC_IDS: i16 = 12;
/// Delay before a repeated Metadata request is answered: the client has usually just lost its leader, and this broker
/// notices the same within a moment. An earlier answer would name the dead leader, and librdkafka would ask again only
/// tenths of a second later.
const REPEATED_REQUEST_DELAY: Duration = Duration::from_millis(3);

/// `leader_id` of a partition without a leader.
const NO_LEADER: i32 = -1;

/// A topic of the request.
enum Asked {
    Name(TopicName),
    Id(Uuid),
    /// A topic that the client may not describe, or not create. The answer does not tell whether it exists.
    Denied(TopicName),
}

pub(in crate::api) fn handle(call: Call, request: MetadataRequest) -> Dispatch {
    if call.version() < FIRST_VERSION_WITH_TOPIC_IDS && request.topics.iter().flatten().any(is_asked_by_id) {
        return call.ready(&refusal(&request));
    }
    let image = call.image();
    let creates = allows_creation(&call, &request);
    let authorise = |topic| authorised(&call, &image, topic, creates);
    let asked = asked_topics(&call, &request).map(|topics| topics.into_iter().map(authorise).collect::<Vec<_>>());
    let missing = match &asked {
        Some(asked) if creates => missing(&image, asked),
        _ => Vec::new(),
    };
    let is_repeated = is_repeated_request(&call, &image, asked.as_deref());
    if missing.is_empty()
        && !is_repeated
        && !call.node.replicas.metadata_hold().is_on()
        && outdated_until(&call, &image, asked.as_deref()).is_none()
        && call.needs_agreement(&image).is_none()
    {
        return call.ready(&answer(&call, &image, &request, asked));
    }
    let creation = (!missing.is_empty()).then(|| call.metered(call.node.automatic_creation(missing), true));
    let is_forming = creation.is_some() && awaited_brokers(&image, announced_brokers(call.node.settings())).is_some();
    call.later(async move |call| {
        if let Some(creation) = creation {
            // A topic that the client's quota refuses stays unknown, and the client asks again.
            let (outcome, _) = call.submit_metered(creation).await;
            if let Ok(response) = &outcome {
                for topic in response.topics.iter().filter(|topic| topic.outcome.is_ok()) {
                    call.access().note_created_topic(&topic.name);
                }
            }
            call.node.note_automatic_creation(outcome);
        }
        if is_repeated {
            sleep(REPEATED_REQUEST_DELAY).await;
        }
        while let Some(until) = outdated_until(&call, &call.image(), asked.as_deref()) {
            // The loop looks again after a change and after a timeout.
            let _ = timeout_at(until, call.node.other_metadata_than(&call.image())).await;
        }
        call.node.replicas.metadata_hold().wait().await;
        let mut image = call.image();
        if let Some(relay) = call.needs_agreement(&image) {
            // An answer that waited behind slow writes would arrive after a newer one from another broker.
            call.connection.backlog.earlier_answers().await;
            image = Box::pin(relay.agreed_image()).await;
        }
        let mut response = answer(&call, &image, &request, asked);
        if is_forming {
            // librdkafka fails its records for a topic that is unknown for 30 s, but waits for a leader.
            for topic in &mut response.topics {
                if topic.error_code == ErrorCode::UnknownTopicOrPartition.code() {
                    topic.error_code = ErrorCode::LeaderNotAvailable.code();
                }
            }
        }
        response
    })
}

/// Whether this connection has asked for metadata before, and now asks about leaders that are other brokers.
fn is_repeated_request(call: &Call, image: &MetadataImage, asked: Option<&[Asked]>) -> bool {
    let is_elsewhere = |leader| leader != call.node.id();
    call.connection.state.has_asked_for_metadata.replace(true)
        && image.brokers().any(|broker| is_elsewhere(broker.id))
        && leaders_of(image, asked).any(is_elsewhere)
}

/// The time until which an answer waits because it would soon be outdated: this broker has just started and is not in
/// service yet, or it has just lost its connection to a leader, and the controller may not have reacted yet.
fn outdated_until(call: &Call, image: &MetadataImage, asked: Option<&[Asked]>) -> Option<Instant> {
    let lost = call.node.replicas.lost_leaders();
    let now = Instant::now();
    if let Some(until) = call.node.departures.wait_until(now.into_std()) {
        return Some(until.into());
    }
    lost.wait_until(image, leaders_of(image, asked), now)
}

/// The leaders of the requested topics, or of all topics.
fn leaders_of<'a>(
    image: &'a MetadataImage,
    asked: Option<&'a [Asked]>,
) -> impl Iterator<Item = weir_protocol::ids::BrokerId> + 'a {
    let named = asked.unwrap_or_default().iter().filter_map(|asked| match asked {
        Asked::Name(name) => image.topic_by_name(name),
        Asked::Id(id) => image.topic(*id),
        Asked::Denied(_) => None,
    });
    let all = asked.is_none().then(|| image.topics()).into_iter().flatten();
    let topics = named.chain(all);
    topics.flat_map(|topic| topic.partitions().map(|(_, registration)| registration.leader))
}

/// Whether the client asks for a topic by id. Versions 10 and 11 have the field already, but their answers cannot omit
/// a name, so such a request is refused.
fn is_asked_by_id(topic: &MetadataRequestTopic) -> bool {
    topic.name.is_none() || !topic.topic_id.is_nil()
}

/// Refuses the whole request, as Kafka does. A topic without a name gets an empty one.
fn refusal(request: &MetadataRequest) -> MetadataResponse {
    let refused = request.topics.iter().flatten().map(|topic| {
        let name = topic.name.as_ref().map_or_else(String::new, |name| name.to_string());
        MetadataResponseTopic::default()
            .with_name(Some(TopicName(StrBytes::from_string(name))))
            .with_topic_id(topic.topic_id)
            .with_error_code(ErrorCode::InvalidRequest.code())
    });
    MetadataResponse::default().with_topics(refused.collect())
}

/// The requested topics; `None` for all. Version 0 asks for all with an empty list, later versions with null.
fn asked_topics(call: &Call, request: &MetadataRequest) -> Option<Vec<Asked>> {
    let topics = request.topics.as_ref()?;
    if topics.is_empty() && call.version() == 0 {
        return None;
    }
    let asked = topics.iter().map(|topic| match &topic.name {
        // A client that asks by id may leave the name empty rather than null.
        Some(name) if topic.topic_id.is_nil() => Asked::Name(TopicName(StrBytes::from_string(name.to_string()))),
        _ => Asked::Id(topic.topic_id),
    });
    Some(asked.collect())
}

fn may_describe(call: &Call, topic: &str) -> bool {
    call.authorise(Operation::Describe, Resource::Topic(topic)).is_ok()
}

/// Denies a topic that the client may not describe, or that is missing and that the client may not create. The name of
/// a topic that is asked for by id is looked up with the answer.
fn authorised(call: &Call, image: &MetadataImage, asked: Asked, creates: bool) -> Asked {
    let may_create = |topic: &str| {
        call.may(Operation::Create, Resource::Cluster)
            || call.authorise(Operation::Create, Resource::Topic(topic)).is_ok()
    };
    let is_missing = |topic: &str| image.topic_by_name(topic).is_none();
    match asked {
        Asked::Name(name) if !may_describe(call, &name) || creates && is_missing(&name) && !may_create(&name) => {
            Asked::Denied(name)
        }
        allowed => allowed,
    }
}

/// Whether missing topics may be created. Before version 4 a client could not forbid it. The node itself
/// gets its topics whatever the settings say.
fn allows_creation(call: &Call, request: &MetadataRequest) -> bool {
    (call.node.auto_create_topics || call.connection.state.session.is_node())
        && (call.version() < 4 || request.allow_auto_topic_creation)
}

fn missing(image: &MetadataImage, asked: &[Asked]) -> Vec<String> {
    let mut names: Vec<String> = asked
        .iter()
        .filter_map(|topic| match topic {
            // Only the first delivery creates it.
            Asked::Name(name) if name.as_str() == DELIVERIES_TOPIC => None,
            // The topic would count as a sign that the cluster has had transactions.
            Asked::Name(name) if name.as_str() == TRANSACTION_STATE.name && !transaction::is_offered(image) => None,
            // With default settings it would lose schemas, and Weir's registry would take it for that of another.
            Asked::Name(name) if name.as_str() == SCHEMAS_TOPIC => None,
            Asked::Name(name) if image.topic_by_name(name).is_none() && is_valid_topic_name(name) => {
                Some(name.to_string())
            }
            _ => None,
        })
        .collect();
    names.sort_unstable();
    names.dedup();
    names
}

fn answer(
    call: &Call,
    image: &MetadataImage,
    request: &MetadataRequest,
    asked: Option<Vec<Asked>>,
) -> MetadataResponse {
    let with_operations = request.include_topic_authorized_operations;
    let topics = match asked {
        None => {
            let topics = image.topics().filter(|topic| call.may(Operation::Describe, Resource::Topic(&topic.name)));
            topics.map(|topic| known_topic(call, image, topic, with_operations)).collect()
        }
        Some(asked) => asked.into_iter().map(|asked| one_topic(call, image, asked, with_operations)).collect(),
    };
    let cluster_operations = if request.include_cluster_authorized_operations {
        call.authorised_cluster_operations()
    } else {
        NO_OPERATIONS
    };
    MetadataResponse::default()
        .with_brokers(brokers(call, image))
        .with_cluster_id(image.cluster_id().map(|id| StrBytes::from_string(id.to_string())))
        .with_controller_id(BrokerId(call.node.administration.controller_to_name(image)))
        .with_topics(topics)
        .with_cluster_authorized_operations(cluster_operations)
}

/// The brokers that are in service or were a moment ago, with their addresses on the client's listener.
fn brokers(call: &Call, image: &MetadataImage) -> Vec<MetadataResponseBroker> {
    let now = std::time::Instant::now();
    let listed = image.brokers().filter(|broker| !broker.fenced || call.node.departures.is_listed(broker.id, now));
    listed
        .filter_map(|broker| {
            let endpoint = call.endpoint(broker)?;
            let answer = MetadataResponseBroker::default()
                .with_node_id(BrokerId(broker.id.get()))
                .with_host(StrBytes::from_string(endpoint.host.to_string()))
                .with_port(i32::from(endpoint.port))
                .with_rack(broker.rack.as_ref().map(|rack| StrBytes::from_string(rack.to_string())));
            Some(answer)
        })
        .collect()
}

fn one_topic(call: &Call, image: &MetadataImage, asked: Asked, with_operations: bool) -> MetadataResponseTopic {
    let failed = |code: ErrorCode| MetadataResponseTopic::default().with_error_code(code.code());
    let unknown =
        |name: &str, code| failed(code).with_topic_authorized_operations(topic_operations(call, name, with_operations));
    match asked {
        Asked::Name(name) => match image.topic_by_name(&name) {
            Some(topic) => known_topic(call, image, topic, with_operations),
            None if !is_valid_topic_name(&name) => {
                unknown(&name, ErrorCode::InvalidTopicException).with_name(Some(name))
            }
            None => unknown(&name, ErrorCode::UnknownTopicOrPartition).with_name(Some(name)),
        },
        Asked::Id(id) => match image.topic(id) {
            Some(topic) if may_describe(call, &topic.name) => known_topic(call, image, topic, with_operations),
            Some(_) => failed(ErrorCode::TopicAuthorizationFailed).with_topic_id(id).with_name(None),
            None => failed(ErrorCode::UnknownTopicId).with_topic_id(id).with_name(None),
        },
        Asked::Denied(name) => failed(ErrorCode::TopicAuthorizationFailed).with_name(Some(name)),
    }
}

fn topic_operations(call: &Call, topic: &str, with_operations: bool) -> i32 {
    if with_operations { call.authorised_operations(Resource::Topic(topic)) } else { NO_OPERATIONS }
}

fn known_topic(call: &Call, image: &MetadataImage, topic: &Topic, with_operations: bool) -> MetadataResponseTopic {
    let routes = call.routes(image, &topic.name);
    let partitions = topic.partitions().map(|(index, known)| {
        let answer = partition(call, image, topic.id, (index, known));
        // The leader needs no endpoint on the listener of another zone.
        let has_leader = || answer.error_code != ErrorCode::LeaderNotAvailable.code();
        match routes.as_ref().and_then(|routes| routes.stand_in(known)).filter(|_| has_leader()) {
            Some(stand_in) => answer.with_error_code(ErrorCode::None.code()).with_leader_id(BrokerId(stand_in.get())),
            None => answer,
        }
    });
    MetadataResponseTopic::default()
        .with_name(Some(TopicName(StrBytes::from_string(topic.name.to_string()))))
        .with_topic_id(topic.id)
        .with_is_internal(is_internal(&topic.name))
        .with_partitions(partitions.collect())
        .with_topic_authorized_operations(topic_operations(call, &topic.name, with_operations))
}

fn partition(
    call: &Call,
    image: &MetadataImage,
    topic: Uuid,
    (index, registration): (PartitionIndex, &PartitionRegistration),
) -> MetadataResponsePartition {
    let view = PartitionView::new(call, image, topic, (index, registration));
    MetadataResponsePartition::default()
        .with_error_code(view.error.code())
        .with_partition_index(index.get())
        .with_leader_id(view.leader)
        .with_leader_epoch(registration.leader_epoch.get())
        .with_replica_nodes(broker_ids(&registration.replicas))
        .with_isr_nodes(broker_ids(&registration.isr))
        .with_offline_replicas(view.offline)
}

/// A partition as a client sees it on its listener.
///
/// A partition that this broker leads while it is cut off is shown without a leader. librdkafka and the Java client
/// then soon ask again, one broker after the other. If they were shown any leader, even the one that has just refused
/// them, they would stop asking. Clients prefer an answer with a later leader epoch to this one. All brokers are
/// listed, because clients forget the ones that are left out.
pub(super) struct PartitionView {
    /// The partition's leader, or -1.
    pub(super) leader: BrokerId,
    /// The error, if the partition cannot be used on that listener.
    pub(super) error: ErrorCode,
    /// Replicas that cannot be reached on that listener.
    pub(super) offline: Vec<BrokerId>,
}

impl PartitionView {
    pub(super) fn new(
        call: &Call,
        image: &MetadataImage,
        topic: Uuid,
        (index, registration): (PartitionIndex, &PartitionRegistration),
    ) -> Self {
        let listener = &call.connection.listener;
        let is_reachable =
            |id| image.broker(id).is_some_and(|broker| !broker.fenced && broker.endpoint(listener).is_some());
        let offline = registration.replicas.iter().filter(|&&id| !is_reachable(id));
        let is_unsure = registration.leader == call.node.id() && call.node.is_cut_off(topic, index);
        let error = match registration.has_leader() && !is_unsure {
            true if is_reachable(registration.leader) => ErrorCode::None,
            true if image.is_active(registration.leader) => ErrorCode::ListenerNotFound,
            _ => ErrorCode::LeaderNotAvailable,
        };
        let leader =
            BrokerId(if error == ErrorCode::LeaderNotAvailable { NO_LEADER } else { registration.leader.get() });
        Self { leader, error, offline: offline.map(|id| BrokerId(id.get())).collect() }
    }
}
