//! The response to Produce: the outcome of each part, the wait for its acknowledgement, and the leaders to turn to.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex};
use weir_protocol::messages::produce_response::{
    BatchIndexAndErrorMessage, LeaderIdAndEpoch, NodeEndpoint, PartitionProduceResponse,
};
use weir_protocol::messages::{BrokerId, ProduceResponse, StrBytes};

use super::{Part, Place, Refused};
use crate::api::call::Call;
use crate::api::leaders::{Leader, endpoints};
use crate::net::Dispatch;
use crate::partition::{Appended, Partition};

/// First version whose answer names the current leader if this broker does not lead.
const FIRST_VERSION_WITH_LEADERS: i16 = 10;
/// The longest time for which a request with acks=1 waits for followers, if it does.
const FOLLOWER_PATIENCE: Duration = Duration::from_secs(2);

/// The conditions that an acknowledgement still waits for.
pub(in crate::api) struct Pending {
    pub(super) partition: Arc<Partition>,
    /// The offset that the high watermark must reach, and the leader epoch in which it must.
    pub(super) required: (Offset, LeaderEpoch),
    /// Receives the outcome of the flush, if the topic asks for one.
    pub(super) flushed: Option<oneshot::Receiver<io::Result<()>>>,
    pub(super) awaited: Awaited,
    /// The place of its answer in the response.
    pub(super) place: Place,
}

/// The event that an acknowledgement waits for, after the flush.
pub(super) enum Awaited {
    /// The in-sync replicas have the records.
    Commit,
    /// This broker is sure that it still leads.
    Presence,
    /// The followers have the records, or have had their time. Only with acks=1.
    Followers,
}

pub(super) fn partition_answer(
    call: &Call,
    part: &Part,
    appended: Result<Appended, Refused>,
) -> PartitionProduceResponse {
    let answer = PartitionProduceResponse::default().with_index(part.index);
    match appended {
        Ok(Appended { info, .. }) => answer
            .with_base_offset(info.first_offset.get())
            .with_log_append_time_ms(info.log_append_time_ms)
            .with_log_start_offset(info.log_start_offset.get()),
        Err(Refused { error, log_start_offset }) => {
            let answer = answer.with_base_offset(-1).with_log_append_time_ms(-1);
            tracing::debug!(peer = %call.connection.peer_address, code = ?error.code, reason = error.message, "produce rejected");
            let record_errors = error.refused_records.into_iter().map(|record| {
                BatchIndexAndErrorMessage::default()
                    .with_batch_index(record.batch_index)
                    .with_batch_index_error_message(Some(StrBytes::from_string(record.reason)))
            });
            answer
                .with_log_start_offset(log_start_offset.get())
                .with_error_code(error.code.code())
                .with_error_message(error.message.map(StrBytes::from_string))
                .with_record_errors(record_errors.collect())
        }
    }
}

/// Names the leaders of the partitions that this broker does not lead, and their addresses, so that the client need not
/// ask (KIP-951).
pub(in crate::api) fn name_leaders(call: &Call, response: &mut ProduceResponse) {
    if call.version() < FIRST_VERSION_WITH_LEADERS {
        return;
    }
    let image = call.image();
    let mut leaders = Vec::new();
    for topic in &mut response.responses {
        for part in &mut topic.partition_responses {
            if ErrorCode::from_code(part.error_code) != ErrorCode::NotLeaderOrFollower {
                continue;
            }
            let index = PartitionIndex(part.index);
            let registration = if topic.topic_id.is_nil() {
                image.partition_by_name(&topic.name, index)
            } else {
                image.partition(topic.topic_id, index)
            };
            let Some(registration) = registration else { continue };
            let leader = call.leader_to_name(&image, (topic.topic_id, topic.name.as_str()), registration);
            // A broker that refuses does not name itself.
            if leader == call.node.id() {
                continue;
            }
            part.current_leader = LeaderIdAndEpoch::default()
                .with_leader_id(BrokerId(leader.get()))
                .with_leader_epoch(registration.leader_epoch.get());
            leaders.push(Leader { id: leader, epoch: registration.leader_epoch });
        }
    }
    let endpoints = endpoints(call, &leaders).map(|node| {
        NodeEndpoint::default()
            .with_node_id(BrokerId(node.id.get()))
            .with_host(StrBytes::from_string(node.host.to_string()))
            .with_port(i32::from(node.port))
            .with_rack(node.rack.map(|rack| StrBytes::from_string(rack.to_string())))
    });
    response.node_endpoints = endpoints.collect();
}

/// Handles acks=0, which has no answer. A failure closes the connection, as in Kafka.
pub(in crate::api) fn unanswered(call: &Call, response: &ProduceResponse) -> Dispatch {
    let failed = response.responses.iter().flat_map(|topic| &topic.partition_responses).find(|p| p.error_code != 0);
    match failed {
        None => Dispatch::None,
        Some(part) => {
            let error = ErrorCode::from_code(part.error_code);
            tracing::info!(peer = %call.connection.peer_address, ?error, "an unacknowledged produce failed; the connection is closed");
            Dispatch::Close
        }
    }
}

/// Ends well before the request's `deadline`. At that time a client gives up, and writes the records a second time.
fn followers_deadline(now: Instant, deadline: Instant) -> Instant {
    now + FOLLOWER_PATIENCE.min(deadline.saturating_duration_since(now) / 4)
}

/// Waits for all pending acknowledgements, and puts the error of each one that fails into the response.
pub(in crate::api) async fn acknowledged(
    call: Call,
    mut response: ProduceResponse,
    pending: Vec<Pending>,
    deadline: Instant,
) -> ProduceResponse {
    let mut for_followers = None;
    for wait in pending {
        let reached = match wait.awaited {
            Awaited::Commit => wait.partition.replicated(wait.required, wait.flushed, deadline).await,
            Awaited::Presence => call.node.still_led(&wait.partition, wait.required.1, wait.flushed, deadline).await,
            Awaited::Followers => {
                let until = *for_followers.get_or_insert_with(|| followers_deadline(Instant::now(), deadline));
                // Boxed, so that the futures of other topics do not grow.
                Box::pin(wait.partition.replicated_if_possible(wait.required, until)).await
            }
        };
        if let Err(error) = reached {
            let (topic, part) = wait.place;
            let answer = &mut response.responses[topic].partition_responses[part];
            answer.error_code = error.code.code();
            answer.error_message = error.message.map(StrBytes::from_string);
        }
    }
    name_leaders(&call, &mut response);
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acks_1_is_answered_before_the_client_gives_up() {
        let now = Instant::now();
        let wait_ms = |timeout_ms| (followers_deadline(now, now + Duration::from_millis(timeout_ms)) - now).as_millis();
        assert_eq!([0, 1_000, 30_000].map(wait_ms), [0, 250, 2_000]);
    }
}
