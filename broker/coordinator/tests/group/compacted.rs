//! A partition of `__consumer_offsets` that the log cleaner compacts while it is loaded.

use bytes::{Bytes, BytesMut};
use weir_coordinator::group::GroupConfig;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;

use crate::fake_broker::*;
use crate::foreign_records::Log;

#[test]
fn a_load_beside_a_compaction_finds_the_last_offset_of_each_group() {
    let broker = Broker::started(GroupConfig::default());
    let partition = broker.coordinator.runtime().partition_of("g");
    let mut before = Log { batches: BytesMut::new(), end: 0 };
    before.commit("g", 1);
    // Meanwhile the records up to offset 90 went, for a later one replaces them, and the last batch was emptied.
    let mut after = Log { batches: BytesMut::new(), end: 90 };
    after.commit("g", 42);
    let emptied = BatchBuilder::new(Codec::None).base_offset(91).last_offset_delta(8).build().expect("builds");
    after.batches.extend_from_slice(&emptied);

    let chunks = [before, after].map(|log| Ok::<Bytes, &str>(log.batches.freeze()));
    let loaded = broker.coordinator.runtime().load(partition, EPOCH, chunks).expect("loads");
    assert_eq!((loaded.records, loaded.set_aside, loaded.log_end), (2, 0, 100));
    assert_eq!(broker.fetched("g"), 42);
}
