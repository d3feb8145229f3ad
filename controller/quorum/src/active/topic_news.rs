//! Log lines of the active controller about topics that were created, extended or deleted, by a client or
//! automatically.

use weir_controller::decide::{ControllerRequest, ControllerResponse};
use weir_storage::identity::format_uuid;

/// Logs one line for each topic that a committed decision changed.
pub(super) fn log_topic_changes(request: &ControllerRequest, response: &ControllerResponse) {
    match (request, response) {
        (ControllerRequest::Metered(request), ControllerResponse::Metered(response)) => {
            log_topic_changes(&request.request, &response.response);
        }
        (ControllerRequest::Stamped(stamped), _) => log_topic_changes(&stamped.request, response),
        (ControllerRequest::CreateTopics(request), ControllerResponse::CreateTopics(response))
            if !request.validate_only =>
        {
            for topic in &response.topics {
                if let Ok(created) = &topic.outcome {
                    let (partitions, replicas) = (created.num_partitions, created.replication_factor);
                    tracing::info!(topic = %topic.name, id = format_uuid(&created.topic_id), partitions, replicas, "a topic was created");
                }
            }
        }
        (ControllerRequest::CreatePartitions(request), ControllerResponse::CreatePartitions(response))
            if !request.validate_only =>
        {
            let grown = response.topics.iter().filter(|topic| topic.outcome.is_ok());
            for topic in grown {
                let partitions = request.topics.iter().find(|asked| asked.name == topic.name).map(|asked| asked.count);
                tracing::info!(topic = %topic.name, partitions, "a topic got more partitions");
            }
        }
        (_, ControllerResponse::DeleteTopics(response)) => {
            for deleted in response.topics.iter().filter_map(|topic| topic.outcome.as_ref().ok()) {
                tracing::info!(topic = %deleted.name, id = format_uuid(&deleted.topic_id), "a topic was deleted");
            }
        }
        _ => {}
    }
}
