//! The feature `group.version`, as clients and operators meet it.

use std::io;
use std::time::{Duration, Instant};

use kafka_protocol::messages::update_features_request::FeatureUpdateKey;
use kafka_protocol::messages::{ApiVersionsRequest, ConsumerGroupHeartbeatRequest, GroupId, UpdateFeaturesRequest};
use kafka_protocol::protocol::StrBytes;
use rdkafka::consumer::{BaseConsumer, Consumer};

use weir_protocol::error_code::ErrorCode;
use weir_tests::cluster::Cluster;
use weir_tests::load::{self, AnyError, Quiet};
use weir_tests::wire::Wire;

use crate::nodes::PATIENCE;

const NAME: &str = "group.version";
/// Part of the log line that the feature is finalized.
pub(crate) const IS_FINALIZED: &str = "group.version 1 is finalized:";
const API_VERSIONS: i16 = 4;
const UPDATE_FEATURES: i16 = 1;
const CONSUMER_GROUP_HEARTBEAT: i16 = 1;
const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;
/// How long a feature must stay off: the active controller tries again every second.
const STAYS_OFF: Duration = Duration::from_secs(3);
const POLL: Duration = Duration::from_millis(50);

/// The finalized level, as the node at `address` advertises it.
fn level(address: &str) -> io::Result<i16> {
    let request = ApiVersionsRequest::default()
        .with_client_software_name(StrBytes::from_static_str("upgrade"))
        .with_client_software_version(StrBytes::from_static_str("1"));
    let features = Wire::connect(address)?.call(&request, API_VERSIONS)?.finalized_features;
    Ok(features.iter().find(|feature| *feature.name == *NAME).map_or(0, |feature| feature.max_version_level))
}

/// Waits until every node advertises `wanted`.
pub(crate) fn wait_for(cluster: &Cluster, wanted: i16) -> io::Result<()> {
    cluster.bootstrap().split(',').try_for_each(|address| {
        cluster.watch().wait_for(PATIENCE, || match level(address)? {
            found if found == wanted => Ok(()),
            found => Err(io::Error::other(format!("{NAME} is {found} at {address}, not {wanted}"))),
        })
    })
}

/// Watches the nodes at `places`, which run this version. Returns the signs that the feature is on.
pub(crate) fn signs_of_it(cluster: &mut Cluster, places: &[usize]) -> io::Result<Vec<String>> {
    // An absence has no event to wait for.
    std::thread::sleep(STAYS_OFF);
    let join = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(StrBytes::from_static_str("too-early")))
        .with_member_id(StrBytes::from_static_str("member"))
        .with_rebalance_timeout_ms(1_000)
        .with_subscribed_topic_names(Some(Vec::new()))
        .with_topic_partitions(Some(Vec::new()));
    let mut signs = Vec::new();
    for place in places {
        let address = cluster.node(*place).options().bootstrap();
        let level = level(&address)?;
        let code = Wire::connect(&address)?.call(&join, CONSUMER_GROUP_HEARTBEAT)?.error_code;
        if (level, code) != (0, ErrorCode::UnsupportedVersion.code()) {
            signs.push(format!("node {}: level {level}, ConsumerGroupHeartbeat has error {code}", place + 1));
        }
    }
    Ok(signs)
}

/// Sets the level as `kafka-features upgrade` or `disable` does.
pub(crate) fn set(cluster: &mut Cluster, level: i16) -> io::Result<()> {
    let update = FeatureUpdateKey::default()
        .with_feature(StrBytes::from_static_str(NAME))
        .with_max_version_level(level)
        .with_upgrade_type(if level == 0 { SAFE_DOWNGRADE } else { UPGRADE });
    let request = UpdateFeaturesRequest::default().with_timeout_ms(30_000).with_feature_updates(vec![update]);
    let response = Wire::connect(&cluster.node(0).options().bootstrap())?.call(&request, UPDATE_FEATURES)?;
    match response.error_code {
        0 => wait_for(cluster, level),
        _ => Err(io::Error::other(format!("{NAME} was not set to {level}: {response:?}"))),
    }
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
