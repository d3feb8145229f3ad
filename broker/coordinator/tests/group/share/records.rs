//! The bytes of a share group's records, by Kafka's schemas.

use uuid::Uuid;
use weir_coordinator::group::{
    CoordinatorRecord, CurrentAssignment, GroupEpoch, MemberSubscription, ShareRecord, TargetEpoch, TopicIdPartition,
};

use crate::golden;
use crate::harness::text;

#[test]
fn every_record_has_the_bytes_of_kafka() {
    let partition = TopicIdPartition { topic: Uuid::from_u128(9), index: 1 };
    let subscription = MemberSubscription {
        client_id: text("c"),
        client_host: text("h"),
        topics: vec![text("t")],
        ..Default::default()
    };
    let current =
        CurrentAssignment { epoch: 3, previous_epoch: 2, assigned: [(partition, 0)].into(), ..Default::default() };
    let records = [
        ShareRecord::Subscription("m".into(), Some(subscription)),
        ShareRecord::GroupEpoch(Some(GroupEpoch {
            epoch: 3,
            metadata_hash: 7,
            cause: Some(text("x")),
            ..Default::default()
        })),
        ShareRecord::TargetEpoch(Some(TargetEpoch { epoch: 3, timestamp_ms: 4 })),
        ShareRecord::Target("m".into(), Some([partition].into())),
        ShareRecord::Current("m".into(), Some(current)),
    ];
    golden::check(
        &records.map(|record| CoordinatorRecord::Share { group: "g".into(), record: Box::new(record) }),
        &[
            ("000a 000167 00016d", "0000 00 0263 0268 02 0274 00"),
            ("000b 000167", "0000 00000003 0000000000000007 01 904e 02 0278"),
            ("000c 000167", "0000 00000003 01 00 08 0000000000000004"),
            ("000d 000167 00016d", "0000 02 00000000000000000000000000000009 02 00000001 00 00"),
            ("000e 000167 00016d", "0000 00000003 00000002 00 02 00000000000000000000000000000009 02 00000001 00 00"),
        ],
    );
}
