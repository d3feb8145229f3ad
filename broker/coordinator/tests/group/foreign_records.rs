//! A partition of `__consumer_offsets` with records that no coordinator wrote: every group in it still works.

use bytes::{Bytes, BytesMut};
use weir_coordinator::group::{CoordinatorRecord, GroupConfig, OffsetCommitKey, OffsetCommitValue};
use weir_coordinator::{LoadSummary, LogRecord};
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::records::{BatchBuilder, BatchHeader, patch};

use crate::fake_broker::*;
use crate::harness::*;

/// A key and a value.
type Raw<'a> = (Option<&'a [u8]>, Option<&'a [u8]>);

/// Records that clients could write before the topic was closed to them.
const FOREIGN: &[Raw<'_>] = &[
    (Some(b"1"), Some(b"hello")),
    (Some(b""), Some(b"hello")),
    (Some(b""), None),
    (None, Some(b"no key")),
    // An offset's key: only the type, then half a group, then a group that is not UTF-8.
    (Some(&[0, 1]), Some(b"hello")),
    (Some(&[0, 1, 0, 9, b'g']), None),
    (Some(&[0, 1, 0, 1, 0xff, 0, 1, b't', 0, 0, 0, 0]), None),
    // A complete key of an offset, with a value of an unknown version, and with a value without any fields.
    (Some(&[0, 1, 0, 1, b'x', 0, 1, b't', 0, 0, 0, 0]), Some(&[0, 99])),
    (Some(&[0, 1, 0, 1, b'x', 0, 1, b't', 0, 0, 0, 0]), Some(&[0, 1])),
    // A group that claims two thousand million members and contains none.
    (
        Some(&[0, 2, 0, 1, b'x']),
        Some(&[0, 3, 0, 0, 0, 0, 0, 1, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 0, 0, 0, 0x7f, 0, 0, 0]),
    ),
];

/// Batches as a load reads them.
pub(crate) struct Log {
    pub(crate) batches: BytesMut,
    /// The offset of the next record.
    pub(crate) end: i64,
}

impl Log {
    fn append(&mut self, codec: Codec, records: &[Raw<'_>], damage: impl FnOnce(&mut BytesMut)) {
        let mut builder = BatchBuilder::new(codec).base_offset(self.end);
        for (key, value) in records {
            builder.append(1, *key, *value, &[]).expect("fits");
        }
        let mut batch = builder.build().expect("builds");
        damage(&mut batch);
        patch::set_base_offset(&mut batch, self.end);
        self.end += records.len() as i64;
        self.batches.extend_from_slice(&batch);
    }

    pub(crate) fn commit(&mut self, group: &str, offset: i64) {
        let record = offset_record(group, offset);
        let (key, value) = (record.encode_key(), record.encode_value());
        self.append(Codec::None, &[(key.as_deref(), value.as_deref())], |_| {});
    }
}

fn offset_record(group: &str, offset: i64) -> CoordinatorRecord {
    CoordinatorRecord::OffsetCommit {
        key: OffsetCommitKey { group: group.into(), topic: text("topic"), partition: 0 },
        value: Some(OffsetCommitValue {
            offset,
            leader_epoch: -1,
            metadata: text(""),
            commit_timestamp_ms: 1,
            is_copied: false,
            known_partitions: None,
            expire_timestamp_ms: None,
            topic_id: uuid::Uuid::nil(),
        }),
    }
}

#[test]
fn every_group_of_a_partition_with_foreign_records_works() {
    let broker = Broker::started(GroupConfig { initial_rebalance_delay_ms: 0, ..GroupConfig::default() });
    let partition = broker.coordinator.runtime().partition_of("g");
    let mut log = Log { batches: BytesMut::new(), end: 0 };
    log.commit("g", 1);
    for record in FOREIGN {
        log.append(Codec::None, &[*record], |_| {});
    }
    log.append(Codec::Gzip, FOREIGN, |_| {});
    // A payload that no codec can read, and a batch with one record more than its header says.
    log.append(Codec::Gzip, &FOREIGN[..2], |batch| batch[BatchHeader::LEN..].fill(7));
    log.append(Codec::None, &FOREIGN[..2], |batch| {
        let count = BatchHeader::LEN - 4;
        batch[count..BatchHeader::LEN].copy_from_slice(&1i32.to_be_bytes());
    });
    log.commit("g", 42);

    let loaded = broker.coordinator.runtime().load(partition, EPOCH, [Ok::<Bytes, &str>(log.batches.freeze())]);
    let LoadSummary { keys: groups, log_end, set_aside, .. } = loaded.expect("loads");
    // Each foreign record alone, all of them together, and two batches of two.
    let expected = 2 * FOREIGN.len() as u64 + 2 + 2;
    assert_eq!((groups, log_end, set_aside), (1, log.end, expected));
    assert_eq!(broker.coordinator.runtime().unreadable_records().load(std::sync::atomic::Ordering::Relaxed), expected);
    assert_eq!(broker.fetched("g"), 42);
    let member = ready(broker.join(join("g", "").at_version(3))).member_id;
    assert_eq!(code(ready(broker.sync(sync("g", &member, 1).assigning(&[&member]))).error_code), ErrorCode::None);
    assert_eq!(commit_code(&ready(broker.commit("g", 43))), ErrorCode::UnknownMemberId, "the group has a member");
}
