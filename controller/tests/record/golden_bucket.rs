//! Bytes of the records of the bucket, which are Weir's own.

use weir_controller::record::{
    BackupId, BackupsRecord, BorrowedBackup, BucketPointer, BucketPointerRecord, BucketStateRecord, PointerEnd,
    PointerStart, RestoredFrom, TopicOrigin, TopicOriginRecord,
};
use weir_protocol::bucket::{Extent, ObjectId};
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex};

use crate::record::golden::{id, is};

/// A pointer whose fields are numbered in their order.
pub(crate) const POINTER: BucketPointer = BucketPointer {
    start: PointerStart { offset: Offset(1), epoch: LeaderEpoch(2), bytes: 3, oldest_ms: 4 },
    end: PointerEnd {
        offset: Offset(5),
        epoch: LeaderEpoch(6),
        bytes: 7,
        newest_ms: 8,
        manifest: Some(Extent { object: ObjectId { sweep: 9, random: 10 }, position: 11, length: 12 }),
    },
};

#[test]
fn a_pointer_with_a_manifest_without_one_and_its_end() {
    let record = |pointer| BucketPointerRecord { topic_id: id(1), partition: PartitionIndex(3), pointer }.into();
    let head = "01a49c01000102030405060708000000000000000100000003";
    let start = "00000000000000010000000200000000000000030000000000000004";
    let end = "00000000000000050000000600000000000000070000000000000008";
    let manifest = "00000009000000000000000a0000000b0000000c";
    is(&format!("{head}01{start}{end}01{manifest}00"), record(Some(POINTER)));
    let without = BucketPointer { end: PointerEnd { manifest: None, ..POINTER.end }, ..POINTER };
    is(&format!("{head}01{start}{end}0000"), record(Some(without)));
    is(&format!("{head}0000"), record(None));
}

#[test]
fn the_state_of_the_bucket() {
    is(
        "01a59c0100000000070000000000000009ffffffffffffffff00",
        BucketStateRecord { sweep: 7, generation: 9, ..Default::default() }.into(),
    );
}

#[test]
fn the_origin_of_a_restored_topic() {
    let origin = TopicOrigin {
        ancestors: vec![id(2)],
        name: "t".into(),
        backup: BackupId { generation: 3, number: 4, cut_ms: 5 },
        first_own_epoch: LeaderEpoch(6),
        after_number: 7,
    };
    let ids = "010203040506070800000000000000010201020304050607080000000000000002";
    let backup = "0000000000000003000000040000000000000005";
    let record = TopicOriginRecord { topic_id: id(1), origin: origin.into() };
    is(&format!("01a99c0100{ids}0274{backup}000000060000000700"), record.into());
}

#[test]
fn the_backups_that_a_cluster_knows() {
    let backup = BackupId { generation: 3, number: 4, cut_ms: 5 };
    let record = BackupsRecord {
        seen: Some(backup),
        announced: vec![backup],
        borrowed: vec![BorrowedBackup { backup, at_ms: 6 }],
        reclaimed: 9,
        is_read_only: true,
        restored_from: Some(RestoredFrom { generation: 8, cut_ms: 7 }),
        shared_sweeps: vec![1..2, 3..4],
    };
    let id = "0000000000000003000000040000000000000005";
    is(
        &format!(
            "01a89c010001{id}02{id}02{id}000000000000000600000009010100000000000000080000000000000007030000000100000002000000030000000400"
        ),
        record.into(),
    );
    is("01a89c01000001010000000000000100", BackupsRecord::default().into());
}
