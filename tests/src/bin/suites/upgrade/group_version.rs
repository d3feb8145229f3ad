//! The feature `group.version`, as clients meet it.

use std::io;
use std::time::{Duration, Instant};

use kafka_protocol::messages::{ConsumerGroupHeartbeatRequest, GroupId};
use kafka_protocol::protocol::StrBytes;
use rdkafka::consumer::{BaseConsumer, Consumer};

use weir_protocol::error_code::ErrorCode;
use weir_tests::cluster::Cluster;
use weir_tests::load::{self, AnyError, Quiet};
use weir_tests::wire::Wire;
use weir_wait::PATIENCE;

use crate::upgrade::features::Feature;

pub(crate) const GROUP_VERSION: Feature = Feature { name: "group.version", try_out };
/// Part of the log line that begins the wait for the feature.
pub(crate) const WILL_BE_FINALIZED: &str = "group.version 1, which is finalized in 24 hours";
const CONSUMER_GROUP_HEARTBEAT: i16 = 1;
const POLL: Duration = Duration::from_millis(50);

/// A member of the new protocol must be refused.
fn try_out(wire: &mut Wire) -> io::Result<Vec<String>> {
    let join = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(StrBytes::from_static_str("too-early")))
        .with_member_id(StrBytes::from_static_str("member"))
        .with_rebalance_timeout_ms(1_000)
        .with_subscribed_topic_names(Some(Vec::new()))
        .with_topic_partitions(Some(Vec::new()));
    Ok(match ErrorCode::from_code(wire.call(&join, CONSUMER_GROUP_HEARTBEAT)?.error_code) {
        ErrorCode::UnsupportedVersion => Vec::new(),
        code => vec![format!("ConsumerGroupHeartbeat is answered with {code:?}")],
    })
}

/// Has a member of the new protocol read `topic`. Returns the number of its partitions once it is given a record.
pub(crate) fn partitions_of_a_member(cluster: &Cluster, topic: &str) -> Result<usize, AnyError> {
    let mut config = load::client(&cluster.bootstrap());
    config.set("group.id", "of-the-new-protocol").set("group.protocol", "consumer");
    let member: BaseConsumer<Quiet> = config.set("auto.offset.reset", "earliest").create_with_context(Quiet)?;
    member.subscribe(&[topic])?;
    let (begun, mut last_error) = (Instant::now(), None);
    while begun.elapsed() < PATIENCE {
        match member.poll(POLL) {
            Some(Ok(_)) => return Ok(member.assignment()?.count()),
            Some(Err(error)) => last_error = Some(error),
            None => {}
        }
    }
    Err(format!("a member of the new protocol is given no record: {last_error:?}").into())
}
