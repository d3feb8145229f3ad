//! The bytes of a consumer group's records, by Kafka's schemas.

use uuid::Uuid;
use weir_coordinator::LogRecord;
use weir_coordinator::group::{
    ClassicMembership, ConsumerRecord, CoordinatorRecord, CurrentAssignment, GroupEpoch, MemberState,
    MemberSubscription, Protocol, ResolvedPattern, TargetEpoch, TopicIdPartition,
};

use super::client::text;
use crate::golden::bytes;

const TOPIC_ID: &str = "00000000000000000000000000000009";

fn partition(index: i32) -> TopicIdPartition {
    TopicIdPartition { topic: Uuid::from_u128(9), index }
}

/// Records of the group `g`, each with its key and its value.
fn golden() -> Vec<(ConsumerRecord, &'static str, String)> {
    let protocols = vec![Protocol { name: text("r"), metadata: bytes("ab") }];
    let subscription = MemberSubscription {
        instance_id: Some("i".into()),
        client_id: text("c"),
        client_host: text("h"),
        topics: vec![text("t")],
        rebalance_timeout_ms: 5,
        classic: Some(ClassicMembership { session_timeout_ms: 6, protocols }),
        ..MemberSubscription::default()
    };
    let (assigned, state) = ([(partition(1), 2)].into(), MemberState::Unreleased);
    let current = CurrentAssignment { epoch: 3, previous_epoch: 2, state, assigned, revoking: [].into() };
    let pattern = ResolvedPattern { topics: vec![text("t")], version: 1, timestamp_ms: 2 };
    vec![
        (
            ConsumerRecord::GroupEpoch(Some(GroupEpoch {
                epoch: 3,
                metadata_hash: 7,
                cause: Some(text("x")),
                ..GroupEpoch::default()
            })),
            "0003 000167",
            "0000 00000003 02 00 08 0000000000000007 904e 02 0278".into(),
        ),
        (
            ConsumerRecord::Subscription("m".into(), Some(subscription)),
            "0005 000167 00016d",
            "0000 0269 00 0263 0268 02 0274 01 00000005 00 01 00 0c 01 00000006 02 0272 02ab 00 00".into(),
        ),
        (
            ConsumerRecord::Subscription("m".into(), Some(MemberSubscription::default())),
            "0005 000167 00016d",
            "0000 00 00 01 01 01 01 00000000 00 01 00 01 00".into(),
        ),
        (
            ConsumerRecord::TargetEpoch(Some(TargetEpoch { epoch: 3, timestamp_ms: 4 })),
            "0006 000167",
            "0000 00000003 01 00 08 0000000000000004".into(),
        ),
        (
            ConsumerRecord::Target("m".into(), Some([partition(1), partition(2)].into())),
            "0007 000167 00016d",
            format!("0000 02 {TOPIC_ID} 03 00000001 00000002 00 00"),
        ),
        (
            ConsumerRecord::Current("m".into(), Some(current)),
            "0008 000167 00016d",
            format!("0000 00000003 00000002 02 02 {TOPIC_ID} 02 00000001 01 00 05 02 00000002 01 00"),
        ),
        (
            ConsumerRecord::Own((text("t"), Some(pattern))),
            "0010 000167 000174",
            "0000 02 0274 0000000000000001 0000000000000002 00".into(),
        ),
    ]
}

#[test]
fn every_record_has_the_bytes_of_kafka() {
    for (record, key, value) in golden() {
        let record = CoordinatorRecord::Consumer { group: "g".into(), record: Box::new(record) };
        assert_eq!((record.encode_key(), record.encode_value()), (Some(bytes(key)), Some(bytes(&value))), "{record:?}");
        assert_eq!(CoordinatorRecord::decode(Some(bytes(key)), Some(bytes(&value))), Ok(record));
    }
}

#[test]
fn a_value_that_is_cut_off_is_an_error_and_a_changed_one_does_no_harm() {
    for (_, key, value) in golden() {
        let (key, value) = (bytes(key), bytes(&value));
        for at in 0..value.len() {
            assert!(CoordinatorRecord::decode(Some(key.clone()), Some(value.slice(..at))).is_err());
            for byte in [0x00, 0x7f, 0xff] {
                let mut changed = value.to_vec();
                changed[at] = byte;
                if let Ok(record) = CoordinatorRecord::decode(Some(key.clone()), Some(changed.into())) {
                    assert_eq!(CoordinatorRecord::decode(record.encode_key(), record.encode_value()), Ok(record));
                }
            }
        }
    }
}
