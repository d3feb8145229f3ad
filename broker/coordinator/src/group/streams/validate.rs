//! Checks a topology by itself: no topic of the cluster could make a refused one run.

use std::collections::BTreeSet;

use weir_controller::decide::check_topic_name;
use weir_protocol::messages::StrBytes;
use weir_protocol::messages::streams_group_heartbeat_request::{Subtopology, Topology as WireTopology};
use weir_protocol::ordered::Ordered;

use super::layout::repartition_counts;
use crate::group::record::{Topology, named_topics};
use crate::is_internal;

/// The largest topology, and the largest description of one. Each is one record, and a batch may have 1 MiB by default.
pub(crate) const MAX_TOPOLOGY_BYTES: usize = 512 * 1024;
const MAX_SUBTOPOLOGIES: usize = 1_000;
/// The most uses of topics in a topology.
const MAX_TOPICS: usize = 10_000;
/// The longest id of a subtopology. The records of members repeat it.
const MAX_ID_BYTES: usize = 255;

/// The topology of a request, or the message for STREAMS_INVALID_TOPOLOGY.
pub(crate) fn validate(told: &WireTopology) -> Result<Topology, String> {
    let topics = || told.subtopologies.iter().flat_map(named_topics);
    let is_small = told.subtopologies.len() <= MAX_SUBTOPOLOGIES && topics().count() <= MAX_TOPICS;
    let Some(topology) = is_small.then(|| Topology::new(told, MAX_TOPOLOGY_BYTES)).flatten() else {
        return Err(format!(
            "A topology may have {MAX_SUBTOPOLOGIES} subtopologies, {MAX_TOPICS} topics and {MAX_TOPOLOGY_BYTES} bytes. \
             Divide the application, or use group.protocol=classic."
        ));
    };
    let listed = |is_refused: fn(&str) -> bool| {
        let names = topics().map(StrBytes::as_str).filter(|name| is_refused(name)).into_set();
        (!names.is_empty()).then(|| Vec::from_iter(names).join(","))
    };
    if let Some(names) = listed(is_internal) {
        return Err(format!("Use of Kafka internal topics {names} in a Kafka Streams topology is prohibited."));
    } else if let Some(names) = listed(|name| check_topic_name(name).is_err()) {
        return Err(format!("Topic names {names} are not valid topic names."));
    }
    let mut ids = BTreeSet::new();
    for subtopology in &told.subtopologies {
        if !ids.insert(&subtopology.subtopology_id) {
            return Err(format!("Subtopology {} occurs twice.", subtopology.subtopology_id.as_str()));
        }
        check_subtopology(subtopology)?;
    }
    check_repartition_topics(&topology).map(|()| topology)
}

fn check_subtopology(subtopology: &Subtopology) -> Result<(), String> {
    let id = subtopology.subtopology_id.as_str();
    let (sources, repartitions) = (&subtopology.source_topics, &subtopology.repartition_source_topics);
    let within = |places: &[i16], len| places.iter().all(|place| usize::try_from(*place).is_ok_and(|it| it < len));
    let has_known_places = subtopology.copartition_groups.iter().all(|group| {
        within(&group.source_topics, sources.len()) && within(&group.repartition_source_topics, repartitions.len())
    });
    Err(if id.len() > MAX_ID_BYTES {
        format!("The id of a subtopology is longer than {MAX_ID_BYTES} bytes.")
    } else if let Some(topic) = subtopology.state_changelog_topics.iter().find(|topic| topic.partitions != 0) {
        let (name, count) = (topic.name.as_str(), topic.partitions);
        format!("Changelog topic {name} must have an undefined partition count, but it is set to {count}.")
    } else if let Some(topic) = repartitions.iter().find(|topic| topic.partitions < 0) {
        format!("Repartition topic {} has a negative partition count.", topic.name.as_str())
    } else if sources.is_empty() && repartitions.is_empty() {
        format!("No source topics found for subtopology {id}")
    } else if !has_known_places {
        format!("A copartition group of subtopology {id} names a topic that the subtopology does not read.")
    } else {
        return Ok(());
    })
}

/// Checks that a number of partitions follows for every repartition topic.
fn check_repartition_topics(topology: &Topology) -> Result<(), String> {
    let counts = repartition_counts(topology, |_| 1);
    let Some((unknown, _)) = counts.iter().find(|(_, count)| **count == 0) else { return Ok(()) };
    let mut sinks = topology.subtopologies().iter().flat_map(|it| &it.repartition_sink_topics);
    let reason = if sinks.any(|sink| sink.0 == *unknown) {
        ". There may be loops in the topology that cannot be resolved."
    } else {
        ", because a repartition source topic is never used as a sink topic."
    };
    Err(format!("Failed to compute number of partitions for all repartition topics{reason}"))
}
