//! OffsetFetch v1–v7, whose requests and responses are about one group.

use weir_coordinator::group::LAST_PARTITION_ERROR_VERSION;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use weir_protocol::messages::offset_fetch_response::{OffsetFetchResponsePartition, OffsetFetchResponseTopic};
use weir_protocol::messages::{OffsetFetchRequest, OffsetFetchResponse};

use super::{may_describe_topic, send_or_close};
use crate::api::call::Call;
use crate::api::consumers::groups::with_context;
use crate::api::wire::text;
use crate::net::Dispatch;
use crate::security::{Operation, Resource};

/// First version whose response has an error code of its own.
const FIRST_WITH_ERROR_CODE: i16 = 2;

pub(super) fn handle(call: Call, mut request: OffsetFetchRequest) -> Dispatch {
    if let Err(code) = call.authorise(Operation::Describe, Resource::Group(&request.group_id)) {
        let mut refused = OffsetFetchResponse::default();
        if call.version() >= FIRST_WITH_ERROR_CODE {
            refused.error_code = code.code();
        }
        if call.version() <= LAST_PARTITION_ERROR_VERSION {
            refused.topics = request.topics.iter().flatten().map(|topic| refusal(topic, code)).collect();
        }
        return call.ready(&refused);
    }
    let denied: Vec<_> = match &mut request.topics {
        Some(topics) => topics.extract_if(.., |topic| !may_describe_topic(&call, &topic.name)).collect(),
        None => Vec::new(),
    };
    let reply = with_context(&call, |context| call.node.groups.offset_fetch(context, request));
    send_or_close(call, reply, move |call, mut response| {
        if response.error_code == ErrorCode::None.code() {
            response.topics.retain(|topic| may_describe_topic(call, &topic.name));
            response.topics.extend(denied.iter().map(|topic| refusal(topic, ErrorCode::TopicAuthorizationFailed)));
        }
        response
    })
}

fn refusal(topic: &OffsetFetchRequestTopic, code: ErrorCode) -> OffsetFetchResponseTopic {
    let refuse = |index: &i32| {
        OffsetFetchResponsePartition::default()
            .with_partition_index(*index)
            .with_committed_offset(-1)
            .with_metadata(Some(text("")))
            .with_error_code(code.code())
    };
    OffsetFetchResponseTopic::default()
        .with_name(topic.name.clone())
        .with_partitions(topic.partition_indexes.iter().map(refuse).collect())
}
