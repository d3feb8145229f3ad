//! Heartbeats that are refused before their group is looked at.

use weir_coordinator::Reply;
use weir_coordinator::group::{GroupConfig, RequestContext};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::StreamsGroupHeartbeatRequest;
use weir_protocol::messages::streams_group_heartbeat_request::{KeyValue, TaskIds, TaskOffset};

use super::client::*;
use crate::fake_broker::Broker;
use crate::harness::text;

#[test]
fn a_flawed_heartbeat_is_an_invalid_request() {
    let join = || Client::new("a").full_request();
    let later = |epoch| join().with_member_epoch(epoch).with_topology(None);
    let by_pattern = Client::new("a").running(vec![counting().with_source_topic_regex(vec![text(".*")])]);
    let cases: [(StreamsGroupHeartbeatRequest, &str); 12] = [
        (join().with_member_id(text(" ")), "MemberId can't be empty."),
        (join().with_process_id(Some(text(&"p".repeat(32_768)))), "longer than 32767"),
        (join().with_rebalance_timeout_ms(-1), "RebalanceTimeoutMs"),
        (join().with_standby_tasks(Some(vec![TaskIds::default()])), "StandbyTasks must be empty"),
        (join().with_topology(None), "Topology must be non-null"),
        (by_pattern.full_request(), "Regular expressions"),
        (join().with_client_tags(Some(vec![KeyValue::default(); 101])), "100 client tags"),
        (join().with_member_epoch(1), "Topology can only be provided"),
        (later(1).with_warmup_tasks(None), "all must be non-null"),
        (later(1).with_task_end_offsets(Some(vec![TaskOffset::default(); 2])), "reported twice"),
        (later(-2), "InstanceId can't be null."),
        (later(-3), "MemberEpoch is -3"),
    ];
    let broker = Broker::started(GroupConfig::default());
    let context = RequestContext { client_id: "c", client_host: "h", api_version: 1 };
    for (request, words) in cases {
        let Reply::Ready(Err(error)) = broker.coordinator.streams_heartbeat(&context, &request) else {
            panic!("{words}")
        };
        assert!(error.code == ErrorCode::InvalidRequest && error.message.contains(words), "{error:?}");
    }
}
