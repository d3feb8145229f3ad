//! DeleteRecords with a timeout of zero.

use bytes::Bytes;
use tempfile::TempDir;
use weir_protocol::compression::Codec;
use weir_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use weir_protocol::messages::{DeleteRecordsRequest, StrBytes, TopicName};
use weir_protocol::records::BatchBuilder;
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::{NewTopic, Wire};

const TOPIC: &str = "deleted";
const VERSION: i16 = 2;

fn batch() -> Bytes {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(1_700_000_000_000, None, Some(b"value"), &[]).expect("it fits");
    builder.build().expect("a batch").freeze()
}

/// Kafka persists the new log start offset later, so a partition without followers has nothing to wait for.
#[test]
fn a_partition_without_followers_is_answered_whatever_the_timeout() {
    let dir = TempDir::new().expect("a directory");
    let weir = Weir::start_ready(WeirOptions::new(dir.path()).expect("free ports")).expect("the broker starts");
    let mut wire = Wire::connect(&weir.bootstrap()).expect("connected");
    wire.create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: 1, configs: &[] }]).expect("created");
    for before in 1..=20 {
        assert_eq!(wire.produce(TOPIC, 0, batch()).expect("an answer").error_code, 0);
        let partition = DeleteRecordsPartition::default().with_offset(before);
        let name = TopicName(StrBytes::from_static_str(TOPIC));
        let topic = DeleteRecordsTopic::default().with_name(name).with_partitions(vec![partition]);
        let request = DeleteRecordsRequest::default().with_topics(vec![topic]).with_timeout_ms(0);
        let deleted = &wire.call(&request, VERSION).expect("an answer").topics[0].partitions[0];
        assert_eq!((deleted.error_code, deleted.low_watermark), (0, before));
    }
}
