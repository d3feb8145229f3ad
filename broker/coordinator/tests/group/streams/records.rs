//! The bytes of a streams group's records, by Kafka's schemas.

use weir_coordinator::group::{
    AssignmentBasis, CoordinatorRecord, CurrentAssignment, GroupEpoch, MemberState, Role, StreamsRecord,
    StreamsSubscription, TargetEpoch, Task,
};
use weir_protocol::messages::streams_group_heartbeat_request::{CopartitionGroup, KeyValue};

use super::client::*;
use super::describe::update;
use crate::golden;
use crate::harness::text;

#[test]
fn the_records_of_epochs_and_members_have_the_bytes_of_kafka() {
    let task = |role, partition| Task { role, subtopology: text("0"), partition };
    let basis = AssignmentBasis { validated_topology_epoch: Some(0), configs: [(text("k"), text("v"))].into() };
    let subscription = StreamsSubscription {
        client_id: text("c"),
        client_host: text("h"),
        rebalance_timeout_ms: 5,
        topology_epoch: 6,
        process_id: text("p"),
        endpoint: Some((text("e"), 80)),
        tags: basis.configs.clone(),
        ..Default::default()
    };
    let (assigned, revoking) = ([(task(Role::Active, 1), 2)].into(), [(task(Role::Active, 4), 1)].into());
    let current = CurrentAssignment { epoch: 3, previous_epoch: 2, state: MemberState::Unrevoked, assigned, revoking };
    let records = [
        StreamsRecord::GroupEpoch(Some(GroupEpoch { epoch: 3, metadata_hash: 7, cause: None, basis })),
        StreamsRecord::Subscription("m".into(), Some(subscription)),
        StreamsRecord::Subscription("m".into(), Some(StreamsSubscription::default())),
        StreamsRecord::TargetEpoch(Some(TargetEpoch { epoch: 3, timestamp_ms: 0 })),
        StreamsRecord::Target("m".into(), Some([task(Role::Active, 1), task(Role::Standby, 2)].into())),
        StreamsRecord::Current("m".into(), Some(current)),
    ];
    golden::check(
        &records.map(|record| CoordinatorRecord::Streams { group: "g".into(), record: Box::new(record) }),
        &[
            ("0011 000167", "0000 00000003 0000000000000007 02 00 04 00000000 01 06 02 026b 0276 00"),
            ("0013 000167 00016d", "0000 00 00 0263 0268 00000005 00000006 0270 01 0265 0050 00 02 026b 0276 00 00"),
            ("0013 000167 00016d", "0000 00 00 01 01 00000000 00000000 01 ff 01 00"),
            ("0014 000167", "0000 00000003 00"),
            ("0015 000167 00016d", "0000 02 0230 02 00000001 00 02 0230 02 00000002 00 01 00"),
            (
                "0016 000167 00016d",
                "0000 00000003 00000002 02 02 0230 02 00000001 01 00 05 02 00000002 01 01 \
                 02 0230 02 00000004 01 00 05 02 00000001 01 01 00",
            ),
        ],
    );
}

#[test]
fn the_topology_has_the_bytes_of_kafka_and_those_of_its_description_never_change() {
    let config = KeyValue::default().with_key(text("k")).with_value(text("v"));
    let subtopology = reading("0", &["s"])
        .with_state_changelog_topics(vec![internal("c", 0).with_replication_factor(3).with_topic_configs(vec![config])])
        .with_repartition_sink_topics(names(&["r"]))
        .with_repartition_source_topics(vec![internal("r", 2)])
        .with_copartition_groups(vec![CopartitionGroup::default().with_source_topics(vec![0])]);
    let mut bench = bench(1, 0);
    Client::new("a").running(vec![subtopology]).joined(&mut bench);
    update(&mut bench, "a", 0, 1).unwrap();
    golden::check(
        &[bench.log[0].clone(), bench.log.pop().unwrap()],
        &[
            (
                "0017 000167",
                "0000 00000000 02 0230 02 0273 01 02 0263 00000000 0003 02 026b 0276 00 00 02 0272 \
                 02 0272 00000002 0000 01 00 02 02 0000 01 01 00 00 00",
            ),
            ("2712 000167", "0000 00000000 10 02 0230 02 026e 01 02 03696e 00 01 01 01 00"),
        ],
    );
}
