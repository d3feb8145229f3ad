//! `fetch.min.bytes` delays a fetch only while new records may still come, never a fetch that reads a backlog.

use bytes::Bytes;
use tempfile::TempDir;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::{FETCH, NewTopic, Wire, fetch_request};

const TOPIC: &str = "backlog";
const BATCHES: i64 = 40;
const BATCH_BYTES: usize = 100_000;
/// The smallest size that a segment may have: a batch that does not fit begins the next segment.
const SEGMENT_BYTES: &str = "1048576";
/// Longer than a call waits for its answer: a delayed fetch fails the test.
const MAX_WAIT_MS: i32 = 3_600_000;

fn batch() -> Bytes {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(1_700_000_000_000, None, Some(&vec![7; BATCH_BYTES]), &[]).expect("it fits");
    builder.build().expect("a batch").freeze()
}

#[test]
fn a_backlog_is_answered_at_once_however_much_the_consumer_asks_for() {
    let dir = TempDir::new().expect("a directory");
    let weir = Weir::start_ready(WeirOptions::new(dir.path()).expect("free ports")).expect("the broker starts");
    let mut wire = Wire::connect(&weir.bootstrap()).expect("connected");
    let configs = [("segment.bytes", SEGMENT_BYTES)];
    wire.create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: 1, configs: &configs }]).expect("created");
    for _ in 0..BATCHES {
        assert_eq!(wire.produce(TOPIC, 0, batch()).expect("an answer").error_code, 0);
    }
    // These limits end within a batch, at the end of a segment, and far beyond it.
    for partition_max_bytes in [250_000, 1 << 20, 16 << 20] {
        for offset in 0..BATCHES - 11 {
            let mut request = fetch_request(TOPIC, 0, offset, partition_max_bytes);
            request.max_wait_ms = MAX_WAIT_MS;
            request.min_bytes = partition_max_bytes;
            request.max_bytes = 50 << 20;
            let mut answer = wire.call(&request, FETCH).expect("an answer before the wait is over");
            let records = answer.responses.remove(0).partitions.remove(0).records;
            assert!(records.is_some_and(|records| records.len() > BATCH_BYTES), "no whole batch at {offset}");
        }
    }
}
