//! A Produce with acks=0 that arrives before the metadata of its partition.
//!
//! A client can learn of a new topic from one broker, and write to the leader before that has applied the change. A
//! client that gets answers retries. With acks=0 the records would be lost, so the broker catches up with the
//! controller first.
//!
//! If the request is refused after all, its connection closes later: by one round trip, or by the limit of the wait if no
//! controller answers. What the client has written to that connection meanwhile is lost with it.

use weir_protocol::ids::PartitionIndex;
use weir_protocol::messages::ProduceRequest;

use super::{FIRST_VERSION_WITH_TOPIC_IDS, response_of};
use crate::api::call::Call;
use crate::net::{Dispatch, Frame};
use crate::partition::Placement;
use crate::security::{Operation, Resource};

/// A handler of Produce.
type Handler = fn(Call, ProduceRequest, Frame) -> Dispatch;

/// Passes a request to `handle`: at once, unless its records would be lost.
#[inline]
pub(in crate::api) fn with_metadata(call: Call, request: ProduceRequest, frame: Frame, handle: Handler) -> Dispatch {
    if request.acks == 0 && lacks_metadata(&call, &request) {
        return when_caught_up(call, request, frame, handle);
    }
    handle(call, request, frame)
}

/// Whether the request needs a topic, a partition or an ACL that this broker does not know.
#[inline(never)]
fn lacks_metadata(call: &Call, request: &ProduceRequest) -> bool {
    let (image, by_id) = (call.image(), call.version() >= FIRST_VERSION_WITH_TOPIC_IDS);
    request.topic_data.iter().any(|data| {
        let topic = if by_id { image.topic(data.topic_id) } else { image.topic_by_name(&data.name) };
        // A denied topic waits as a missing one does, so the delay does not tell whether it exists.
        let Some(topic) = topic.filter(|it| call.allows(Operation::Write, Resource::Topic(&it.name))) else {
            return true;
        };
        data.partition_data.iter().any(|it| {
            match call.node.partitions.find_by_id(&image, topic.id, PartitionIndex(it.index)) {
                Placement::Local(_) => false,
                // The table follows the image by a moment.
                Placement::Elsewhere(registration) => registration.replicas.contains(&call.node.id()),
                Placement::Unknown => true,
            }
        })
    })
}

/// Handles the request with the controller's current metadata. The connection's later requests wait for it.
#[cold]
fn when_caught_up(call: Call, request: ProduceRequest, frame: Frame, handle: Handler) -> Dispatch {
    let turn = call.connection.hold_later_requests();
    Dispatch::Waiting(Box::pin(async move {
        call.node.administration.controller_client.catch_up().await;
        drop(turn);
        response_of(handle(call, request, frame)).await
    }))
}
