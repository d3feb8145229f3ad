//! Sends a consumer back to the leader that it knows already, where Kafka answers with an error.
//!
//! When the follower that librdkafka reads from becomes the leader, the client can end up at the old leader and take
//! that broker for the new one (<https://github.com/confluentinc/librdkafka/pull/5593>). No Metadata answer moves it then.
//! It would repeat a fetch that gets NOT_LEADER_OR_FOLLOWER for ever. After OFFSET_OUT_OF_RANGE from a replica that is
//! still catching up, it would reset its offset, and so skip or repeat records. A preferred replica (KIP-392) does move it.

use weir_controller::image::MetadataImage;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;

use super::{FetchParams, Requester};
use crate::api::call::Call;
use crate::partition::fetch_session::FetchPartition;

/// The broker to name as the preferred replica instead of the error `code`.
#[cold]
pub(super) fn redirect(
    call: &Call,
    image: &MetadataImage,
    wanted: &FetchPartition,
    params: &FetchParams,
    code: ErrorCode,
) -> Option<BrokerId> {
    let is_internal = call.connection.state.session.is_internal();
    let has_rack = matches!(&params.requester, Requester::Consumer { rack } if !rack.is_empty());
    if is_internal || !has_rack || !matches!(code, ErrorCode::NotLeaderOrFollower | ErrorCode::OffsetOutOfRange) {
        return None;
    }
    // A consumer with another epoch needs the error, so that it asks for metadata and validates its offset.
    let registration = wanted.registration(image).filter(|it| it.leader_epoch == wanted.current_leader_epoch)?;
    let leader = call.leader_to_name(image, (wanted.topic_id, &*wanted.topic), registration);
    (registration.has_leader() && ![leader, registration.leader].contains(&call.node.id())).then_some(leader)
}
