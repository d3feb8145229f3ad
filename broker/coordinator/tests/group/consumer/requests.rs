//! Heartbeats at the coordinator: the checks that need no group, and answers that wait for replicas.

use weir_protocol::messages::ConsumerGroupHeartbeatRequest;

use super::client::*;
use crate::fake_broker::{Broker, context, is_later, ready};

fn refusal(request: &ConsumerGroupHeartbeatRequest) -> (ErrorCode, String) {
    let response = ready(Broker::leading().coordinator.consumer_heartbeat(&context(1), request).0);
    (code(response.error_code), response.error_message.map(|it| it.to_string()).unwrap_or_default())
}

#[test]
fn an_invalid_request_is_refused_in_the_words_of_kafka() {
    let first = || client("a").full();
    let cases = [
        (first().with_member_id(text(" ")), "MemberId can't be empty."),
        (first().with_group_id(group_id("")), "GroupId can't be empty."),
        (first().with_instance_id(Some(text(""))), "InstanceId can't be empty."),
        (first().with_rack_id(Some(text(""))), "RackId can't be empty."),
        (first().with_member_id(text(&"m".repeat(40_000))), "A string is longer than 32767 bytes."),
        (first().with_rebalance_timeout_ms(-1), "RebalanceTimeoutMs must be provided in first request."),
        (first().with_topic_partitions(None), "TopicPartitions must be empty when (re-)joining."),
        (
            first().with_subscribed_topic_names(None),
            "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.",
        ),
        (first().with_member_epoch(-2), "InstanceId can't be null."),
        (first().with_member_epoch(-3), "MemberEpoch is invalid."),
    ];
    for (request, message) in cases {
        assert_eq!(refusal(&request), (ErrorCode::InvalidRequest, message.to_owned()));
    }
    let message = "ServerAssignor own is not supported. Supported assignors: uniform, range.".to_owned();
    assert_eq!(refusal(&first().with_server_assignor(Some(text("own")))), (ErrorCode::UnsupportedAssignor, message));
    for pattern in ["[", "((a{999}){999}){999}", &"(".repeat(32_767)] {
        let (code, message) = refusal(&client("a").matching(pattern).full());
        assert!(code == ErrorCode::InvalidRegularExpression && message.len() <= 32_767, "{code:?}");
    }
}

#[test]
fn no_member_learns_an_epoch_that_the_log_may_still_lose() {
    let broker = Broker::leading();
    let heartbeat = || broker.coordinator.consumer_heartbeat(&context(1), &client("a").full()).0;
    broker.log.hold();
    assert!(is_later(&heartbeat()) && is_later(&heartbeat()), "nor by a repetition, which writes nothing");
    broker.log.finish(Ok(()));
    assert_eq!(ready(heartbeat()).member_epoch, 2);
}
