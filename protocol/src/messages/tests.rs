//! The versions that the codec crate lacks against known bytes, and the types that no own message has yet.

use std::fmt::Debug;

use bytes::{Bytes, BytesMut};
use uuid::Uuid;

use super::*;

const TOPIC_ID: Uuid = Uuid::from_u128(0x0001_0203_0405_0607_0809_0a0b_0c0d_0e0f);

fn text(text: &'static str) -> StrBytes {
    StrBytes::from_static_str(text)
}

#[track_caller]
fn check<M: Encodable + Decodable + PartialEq + Debug>(message: &M, version: i16, golden: &'static [u8]) {
    let mut bytes = BytesMut::new();
    message.encode(&mut bytes, version).expect("encodes");
    assert_eq!(&bytes[..], golden);
    assert_eq!(message.compute_size(version).expect("encodes"), golden.len());
    let mut body = Bytes::from_static(golden);
    assert_eq!(&M::decode(&mut body, version).expect("decodes"), message);
    assert!(body.is_empty());
}

#[test]
fn offset_commit_10_has_the_bytes_of_kafka() {
    use offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
    // Written by the Java client 4.3.1's `OffsetCommitRequestData` at version 10.
    let golden: &[u8] = b"\x02g\0\0\0\x07\x02m\x02i\x02\
            \0\x01\x02\x03\x04\x05\x06\x07\x08\x09\x0a\x0b\x0c\x0d\x0e\x0f\x02\
            \0\0\0\x03\0\0\0\0\0\0\0\x2a\0\0\0\x05\x05note\0\0\0";

    let partition = OffsetCommitRequestPartition::default()
        .with_partition_index(3)
        .with_committed_offset(42)
        .with_committed_leader_epoch(5)
        .with_committed_metadata(Some(text("note")));
    let topic = OffsetCommitRequestTopic::default().with_topic_id(TOPIC_ID).with_partitions(vec![partition]);
    let request = OffsetCommitRequest::default()
        .with_group_id(GroupId(text("g")))
        .with_generation_id_or_member_epoch(7)
        .with_member_id(text("m"))
        .with_group_instance_id(Some(text("i")))
        .with_topics(vec![topic]);
    check(&request, 10, golden);
}

#[test]
fn offset_fetch_10_has_the_bytes_of_kafka() {
    use offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
    // Written by the Java client 4.3.1's `OffsetFetchRequestData` at version 10.
    let golden: &[u8] = b"\x03\x02g\x02m\0\0\0\x07\x02\
            \0\x01\x02\x03\x04\x05\x06\x07\x08\x09\x0a\x0b\x0c\x0d\x0e\x0f\x03\0\0\0\x03\0\0\0\x04\0\0\
            \x02h\0\xff\xff\xff\xff\0\0\x01\0";

    let topic = OffsetFetchRequestTopics::default().with_topic_id(TOPIC_ID).with_partition_indexes(vec![3, 4]);
    let some = OffsetFetchRequestGroup::default()
        .with_group_id(GroupId(text("g")))
        .with_member_id(Some(text("m")))
        .with_member_epoch(7)
        .with_topics(Some(vec![topic]));
    let all = OffsetFetchRequestGroup::default().with_group_id(GroupId(text("h"))).with_topics(None);
    check(&OffsetFetchRequest::default().with_groups(vec![some, all]).with_require_stable(true), 10, golden);
}

#[test]
fn describe_log_dirs_5_has_the_bytes_of_kafka() {
    use describe_log_dirs_response::{DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic};
    // Written by the Java client 4.3.1's `DescribeLogDirsResponseData` at version 5.
    let golden: &[u8] = b"\0\0\0\x07\0\0\x02\0\0\x03/d\x02\x02t\x02\
            \0\0\0\x03\0\0\0\0\0\0\0\x2a\0\0\0\0\0\0\0\x01\x01\0\0\
            \0\0\0\0\0\0\x03\xe8\0\0\0\0\0\0\x01\xf4\x01\0\0";

    let partition = DescribeLogDirsPartition::default()
        .with_partition_index(3)
        .with_partition_size(42)
        .with_offset_lag(1)
        .with_is_future_key(true);
    let topic = DescribeLogDirsTopic::default().with_name(TopicName(text("t"))).with_partitions(vec![partition]);
    let result = DescribeLogDirsResult::default()
        .with_log_dir(text("/d"))
        .with_topics(vec![topic])
        .with_total_bytes(1_000)
        .with_usable_bytes(500)
        .with_is_cordoned(true);
    check(&DescribeLogDirsResponse::default().with_throttle_time_ms(7).with_results(vec![result]), 5, golden);
}

#[test]
fn before_version_5_nothing_is_said_of_cordons() {
    let encoded = |is_cordoned, version| {
        let result = describe_log_dirs_response::DescribeLogDirsResult::default().with_is_cordoned(is_cordoned);
        let mut bytes = BytesMut::new();
        DescribeLogDirsResponse::default().with_results(vec![result]).encode(&mut bytes, version).expect("encodes");
        bytes
    };
    assert!((1..=4).all(|version| encoded(true, version) == encoded(false, version)));
}

#[test]
fn a_client_names_a_broker_or_none() {
    let request =
        ApiVersionsRequest::default().with_client_software_name(text("c")).with_client_software_version(text("1"));
    check(&request, 5, b"\x02c\x021\0\xff\xff\xff\xff\0");
    check(&request.with_cluster_id(Some(text("id"))).with_node_id(7), 5, b"\x02c\x021\x03id\0\0\0\x07\0");
}

#[test]
fn each_topic_of_a_transactional_commit_keeps_its_id() {
    let bytes = b"\x02t\x02g\0\0\0\0\0\0\0\x09\0\x01\0\0\0\x07\x02m\0\x03\
        \0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x2a\x01\0\
        \0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x2b\x01\0\0";
    let request = TxnOffsetCommitRequest::decode(&mut Bytes::from_static(bytes), 6).expect("decodes");
    assert_eq!((request.producer_id.0, request.generation_id), (9, 7));
    assert_eq!(request.topics.iter().map(|topic| topic.topic_id.as_u128()).collect::<Vec<_>>(), [42, 43]);
}

#[test]
fn what_a_version_cannot_carry_is_refused_by_name() {
    let refusal = |request: OffsetFetchRequest, version| request.compute_size(version).unwrap_err().to_string();
    let request = OffsetFetchRequest::default;
    assert_eq!(refusal(request().with_require_stable(true), 6), "require_stable is set, which version 6 does not have");
    assert_eq!(refusal(request(), 11), "version 11 is not in 1..10");
    let long = GroupId(StrBytes::from_string("g".repeat(32_768)));
    assert_eq!(refusal(request().with_group_id(long), 5), "a string of 32768 bytes is too long for version 5");
}

#[allow(dead_code, unreachable_pub)]
mod sample {
    own_struct! { Inner inline { port with_port: u16 = 0, 0..=1, false; } tagged {} }
    own_struct! {
        Sample
        inline {
            inner with_inner: Option<Inner> = None, 0..=1, false;
            records with_records: Option<bytes::Bytes> = None, 0..=1, false;
        }
        tagged { leader with_leader: Inner = Inner::default(), 1..=1, 0; }
    }

    impl super::Message for Sample {
        const VERSIONS: super::VersionRange = super::VersionRange { min: 0, max: 1 };
        const DEPRECATED_VERSIONS: Option<super::VersionRange> = None;
    }
}

#[test]
fn structs_may_be_null_or_tagged_and_records_are_a_slice_of_the_frame() {
    use sample::{Inner, Sample};
    let check = |sample: Sample, golden: &'static [u8]| {
        assert_eq!(value::encode(&sample, Vec::new(), 1, 0).expect("encodes"), golden);
        let decoded: Sample = value::decode(&mut Bytes::from_static(golden), 1, 0).expect("decodes");
        assert_eq!(decoded, sample);
        assert!(decoded.records.is_none_or(|records| golden.as_ptr_range().contains(&records.as_ptr())));
    };
    check(Sample::default(), b"\xff\0\0");
    let inner = Inner::default().with_port(9);
    let full = Sample::default().with_inner(Some(inner.clone())).with_records(Some("ab".into())).with_leader(inner);
    check(full, b"\x01\0\x09\0\x03ab\x01\0\x03\0\x09\0");
}
