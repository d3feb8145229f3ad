//! MovePointers and AdvanceSweep.

use weir_controller::decide::{
    AdvanceSweepRequest, MAX_POINTER_MOVES, MovePointersRequest, PointerChange, PointerMove, Upload,
};
use weir_controller::image::{BUCKET_VERSION_FEATURE, ConfigResource};
use weir_controller::record::{BucketPointer, ConfigResourceType, FeatureLevelRecord, PointerStart};
use weir_protocol::bucket::{Extent, ObjectId};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex};

use crate::decide::cluster::{Cluster, ORDERS, decided};

const STALE: Result<(), ErrorCode> = Err(ErrorCode::InvalidUpdateVersion);

fn with_tiering(cluster: Cluster, value: &str) -> Cluster {
    cluster.with_config(ConfigResource::new(ConfigResourceType::Topic, "orders"), "remote.storage.enable", value)
}

/// A tiered topic whose partitions broker 1 leads.
fn cluster(partitions: usize) -> Cluster {
    let mut cluster = Cluster::of(&[1, 2]).with_topic("orders", ORDERS, &vec![&[1, 2][..]; partitions]);
    cluster.apply(FeatureLevelRecord { name: BUCKET_VERSION_FEATURE.into(), level: 1 });
    with_tiering(cluster, "true")
}

/// The manifest of the upload that ends at `end`.
fn manifest(sweep: u32, end: i64) -> Extent {
    Extent { object: ObjectId { sweep, random: end as u64 }, position: 0, length: 1 }
}

/// An upload with ten bytes for each offset, which follows the one that ended at `previous`.
fn upload(previous: Option<i64>, from: i64, end: i64) -> Upload {
    Upload {
        previous: previous.map(|end| manifest(0, end)),
        from: Offset(from),
        from_epoch: LeaderEpoch(0),
        end: Offset(end),
        end_epoch: LeaderEpoch(0),
        bytes: 10 * from.abs_diff(end),
        newest_ms: end,
        manifest: manifest(0, end),
    }
}

fn trim(offset: i64, bytes: u64) -> PointerMove {
    let start = PointerStart { offset: Offset(offset), epoch: LeaderEpoch(0), bytes, oldest_ms: 0 };
    moved(PointerChange::Trim(start))
}

fn moved(change: PointerChange) -> PointerMove {
    PointerMove { topic_id: ORDERS, partition: PartitionIndex(0), leader_epoch: LeaderEpoch(0), change }
}

/// Returns the number of records, and the outcomes.
fn ask_all(cluster: &mut Cluster, broker: i32, moves: Vec<PointerMove>) -> (usize, Vec<Result<(), ErrorCode>>) {
    let (records, outcomes) = decided!(cluster, MovePointers(MovePointersRequest { broker: BrokerId(broker), moves }));
    (records.len(), outcomes.into_iter().map(|outcome| outcome.map_err(|error| error.code)).collect())
}

/// Asks as broker 1. A refusal must change nothing.
fn ask(cluster: &mut Cluster, asked: PointerMove) -> Result<(), ErrorCode> {
    let (records, outcomes) = ask_all(cluster, 1, vec![asked]);
    assert!(outcomes[0].is_ok() || records == 0);
    outcomes[0]
}

fn commit(cluster: &mut Cluster, upload: Upload) -> Result<(), ErrorCode> {
    ask(cluster, moved(PointerChange::Upload(upload)))
}

fn pointer(cluster: &Cluster) -> BucketPointer {
    *cluster.image.bucket().pointer(ORDERS, PartitionIndex(0)).unwrap()
}

/// Start, end and size.
fn covered(cluster: &Cluster) -> (i64, i64, u64) {
    let pointer = pointer(cluster);
    (pointer.start.offset.get(), pointer.end.offset.get(), pointer.size_bytes())
}

fn with_upload(from: i64, end: i64) -> Cluster {
    let mut cluster = cluster(1);
    commit(&mut cluster, upload(None, from, end)).unwrap();
    cluster
}

#[test]
fn uploads_follow_each_other_and_none_moves_the_start_past_a_gap() {
    let mut cluster = with_upload(5, 10);
    assert_eq!(covered(&cluster), (5, 10, 50));
    commit(&mut cluster, upload(Some(10), 10, 30)).unwrap();
    assert_eq!((covered(&cluster), pointer(&cluster).end.manifest), ((5, 30, 250), Some(manifest(0, 30))));
    assert_eq!(commit(&mut cluster, upload(Some(30), 40, 41)), STALE);
    ask(&mut cluster, trim(40, 0)).unwrap();
    commit(&mut cluster, upload(None, 40, 41)).unwrap();
    assert_eq!(covered(&cluster), (40, 41, 10));
}

#[test]
fn an_upload_that_does_not_continue_the_pointer_is_refused() {
    let mut cluster = with_upload(0, 10);
    let repeated = upload(None, 0, 10);
    let others = [upload(None, 10, 20), upload(Some(9), 10, 20), upload(Some(10), 9, 20), upload(Some(10), 10, 10)];
    for refused in [repeated].into_iter().chain(others) {
        assert_eq!(commit(&mut cluster, refused), STALE, "{refused:?}");
    }
}

#[test]
fn only_the_leader_of_a_tiered_partition_moves_its_pointer_and_only_in_its_epoch() {
    let mut cluster = cluster(1);
    for asked in [trim(5, 0), moved(PointerChange::Upload(upload(None, 0, 10)))] {
        let not_leader = Err(ErrorCode::NotLeaderOrFollower);
        assert_eq!(ask_all(&mut cluster, 2, vec![asked.clone()]), (0, vec![not_leader]));
        assert_eq!(ask(&mut cluster, PointerMove { leader_epoch: LeaderEpoch(1), ..asked.clone() }), not_leader);
        let unknown = Err(ErrorCode::UnknownTopicOrPartition);
        assert_eq!(ask(&mut cluster, PointerMove { partition: PartitionIndex(1), ..asked.clone() }), unknown);
        assert_eq!(ask(&mut cluster, PointerMove { topic_id: uuid::Uuid::max(), ..asked.clone() }), unknown);
        assert_eq!(ask(&mut with_tiering(cluster.clone(), "false"), asked), STALE);
    }
}

#[test]
fn nothing_is_recorded_before_the_feature_is_finalized() {
    let mut cluster = cluster(1);
    cluster.apply(FeatureLevelRecord { name: BUCKET_VERSION_FEATURE.into(), level: 0 });
    assert_eq!(ask(&mut cluster, trim(5, 0)), Err(ErrorCode::UnsupportedVersion));
    let (records, outcome) = decided!(cluster, AdvanceSweep(AdvanceSweepRequest { from: 0 }));
    assert_eq!((records.len(), outcome.unwrap_err().code), (0, ErrorCode::UnsupportedVersion));
}

#[test]
fn a_request_has_one_move_of_a_partition_and_a_limited_number_in_all() {
    let mut cluster = cluster(MAX_POINTER_MOVES + 1);
    let invalid = Err(ErrorCode::InvalidRequest);
    assert_eq!(ask_all(&mut cluster, 1, vec![trim(1, 0), trim(2, 0)]), (1, vec![Ok(()), invalid]));
    let moves = (0..=MAX_POINTER_MOVES as i32).map(|at| PointerMove { partition: PartitionIndex(at), ..trim(3, 0) });
    let (records, outcomes) = ask_all(&mut cluster, 1, moves.collect());
    assert_eq!((records, outcomes[MAX_POINTER_MOVES]), (MAX_POINTER_MOVES, invalid));
}

#[test]
fn the_sweep_number_rises_once_for_each_value_and_ends_the_commits_of_older_objects() {
    let mut cluster = cluster(1);
    for from in [0, 0, 1, 7] {
        decided!(cluster, AdvanceSweep(AdvanceSweepRequest { from })).1.unwrap();
    }
    assert_eq!(cluster.image.bucket().state().sweep, 2);
    assert_eq!(commit(&mut cluster, upload(None, 0, 10)), STALE);
    commit(&mut cluster, Upload { manifest: manifest(1, 10), ..upload(None, 0, 10) }).unwrap();
}

#[test]
fn the_start_only_rises_and_beyond_the_end_it_takes_the_end_along() {
    let mut cluster = with_upload(0, 10);
    ask(&mut cluster, trim(4, 40)).unwrap();
    assert_eq!(ask_all(&mut cluster, 1, vec![trim(3, 30)]), (0, vec![Ok(())]));
    // DeleteRecords does not know how many bytes it deletes.
    ask(&mut cluster, trim(6, 0)).unwrap();
    assert_eq!(covered(&cluster), (6, 10, 60));
    ask(&mut cluster, trim(10, 0)).unwrap();
    assert_eq!((covered(&cluster), pointer(&cluster).end.manifest), ((10, 10, 0), Some(manifest(0, 10))));
    ask(&mut cluster, trim(15, 0)).unwrap();
    assert_eq!((covered(&cluster), pointer(&cluster).end.manifest), ((15, 15, 0), None));
    assert_eq!(commit(&mut cluster, upload(Some(10), 10, 20)), STALE, "it would bring deleted records back");
}

#[test]
fn a_start_within_the_bucket_and_an_upload_give_the_same_in_either_order() {
    for start in [4, 10] {
        let mut moves = [trim(start, 10 * start as u64), moved(PointerChange::Upload(upload(Some(10), 10, 20)))];
        for _ in 0..2 {
            let mut cluster = with_upload(0, 10);
            moves.iter().for_each(|asked| ask(&mut cluster, asked.clone()).unwrap());
            assert_eq!(covered(&cluster), (start, 20, 10 * start.abs_diff(20)));
            moves.reverse();
        }
    }
}
