//! Weir's own API about the size and the state of topics ([`weir_private::topics`]). It reads no disk.

use tokio::task::coop::consume_budget;
use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::net::Dispatch;
use weir_broker::partition::Partition;
use weir_broker::security::{Operation, Resource};
use weir_client::host::SCHEMAS_TOPIC;
use weir_controller::image::{self, MetadataImage, PartitionRegistration};
use weir_coordinator::is_internal;
use weir_private::Outcome;
use weir_private::topics::{Answer, Replica, State, Topic, Topics, Uploaded};

use super::log_cleaning::cleaning;

pub(in crate::api) fn handle(call: PrivateCall) -> Dispatch {
    let Some(Topics { only }) = call.question() else { return refuse_private(&call.connection) };
    Dispatch::Waiting(Box::pin(async move {
        let outcome = match only {
            Some(name) => one(&call, &name).await,
            None => Ok(all(&call).await),
        };
        call.answer::<Topics>(outcome)
    }))
}

async fn all(call: &PrivateCall) -> Answer {
    let (image, mut answer) = (call.broker.image(), Answer::default());
    for topic in image.topics_from("") {
        // Lets the other connections of this thread run between two stretches of topics.
        consume_budget().await;
        if call.allows(Operation::Describe, Resource::Topic(&topic.name)) {
            answer.topics.extend(figures(call, &image, topic));
        }
    }
    answer
}

async fn one(call: &PrivateCall, name: &str) -> Outcome<Topics> {
    call.authorise_on(Operation::Describe, Resource::Topic(name))?;
    let image = call.broker.image();
    let Some(topic) = image.topic_by_name(name) else { return Ok(Answer::default()) };
    let tells_cleaning = call.allows(Operation::Describe, Resource::Cluster);
    let mut replicas = Vec::new();
    for (index, registration) in topic.partitions() {
        consume_budget().await;
        if let Some(partition) = call.broker.partitions.get(topic.id, index) {
            let cleaning = tells_cleaning.then(|| cleaning(&call.broker, &partition.topic_partition())).flatten();
            replicas.push(Replica { cleaning, ..replica(&partition, registration) });
        }
    }
    Ok(Answer { topics: Vec::from_iter(figures(call, &image, topic)), replicas })
}

/// `None` for a topic that other brokers tell of.
fn figures(call: &PrivateCall, image: &MetadataImage, topic: &image::Topic) -> Option<Topic> {
    let (name, mut is_here) = (&*topic.name, false);
    let mut figures = Topic {
        name: topic.name.clone(),
        partitions: topic.partition_count(),
        replicas: topic.replication_factor(),
        is_internal: is_internal(name) || name == SCHEMAS_TOPIC || call.access().is_topic_of_brokers(name),
        link: image.links().of_topic(topic.id).filter(|it| !it.is_promoted()).map(|it| it.link.clone()),
        ..Topic::default()
    };
    for (index, registration) in topic.partitions() {
        // A broker that has stopped cleanly stays the leader of the partitions that no other can lead.
        if image.broker(registration.leader).is_none_or(|leader| leader.fenced) {
            figures.state = State::Offline;
        }
        let Some(partition) = call.broker.partitions.get(topic.id, index) else { continue };
        let Replica { state, offsets, disk_bytes, uploaded, .. } = replica(&partition, registration);
        is_here = true;
        figures.is_compacted = partition.topic().config.load().log.cleanup.compact;
        figures.is_tiered = partition.is_tiered();
        figures.disk_bytes += disk_bytes;
        if registration.leader == call.broker.id() {
            figures.state = figures.state.max(state);
            figures.bucket_bytes += uploaded.map_or(0, |it| it.size_bytes);
            figures.offsets = figures.offsets.saturating_add(offsets.map_or(0, |it| it.end.abs_diff(it.start)));
        }
    }
    (is_here || figures.state == State::Offline).then_some(figures)
}

fn replica(partition: &Partition, registration: &PartitionRegistration) -> Replica {
    let log = partition.opened_log();
    let on_disk = log.as_ref().map(|log| (partition.visible_start(log), log.high_watermark()));
    Replica {
        partition: partition.index(),
        state: state(registration, partition.topic().config.load().min_insync_replicas),
        offsets: on_disk.map(|(start, end)| start.min(end).get()..end.get()),
        disk_bytes: log.map_or(0, |log| log.size_bytes()),
        uploaded: partition.tiered_pointer().zip(on_disk).map(|(pointer, (local_start, _))| Uploaded {
            end_offset: pointer.end.offset.get(),
            local_start_offset: local_start.get(),
            size_bytes: pointer.size_bytes(),
        }),
        cleaning: None,
    }
}

fn state(partition: &PartitionRegistration, min_insync_replicas: usize) -> State {
    let (in_sync, replicas) = (partition.isr.len(), partition.replication_factor());
    if !partition.has_leader() {
        State::Offline
    } else if in_sync < min_insync_replicas.min(replicas) {
        State::UnderMinIsr
    } else if in_sync < replicas {
        State::UnderReplicated
    } else if partition.is_reassigning() {
        State::Moving
    } else {
        State::InSync
    }
}
