//! RestoreTopic: a topic comes back with its pointers, and borrows its backup.

use uuid::Uuid;
use weir_controller::decide::{ControllerResponse, NewTopic, RestoreRequest, RestoreTopicRequest};
use weir_controller::image::{BUCKET_VERSION_FEATURE, MetadataImage};
use weir_controller::record::{
    BackupId, BackupsRecord, BucketPointer, FeatureLevelRecord, PointerEnd, PointerStart, RemoveTopicRecord,
    TopicOrigin,
};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex};

use super::cluster::{Cluster, ORDERS};

const RESTORED: Uuid = Uuid::from_u64_pair(0xfeed, 2);
const FIRST: PartitionIndex = PartitionIndex(0);

fn backup(number: u32) -> BackupId {
    BackupId { generation: 1, number, cut_ms: 0 }
}

fn pointer(start: i64) -> BucketPointer {
    let epoch = LeaderEpoch::NONE;
    BucketPointer {
        start: PointerStart { offset: Offset(start), epoch, bytes: 0, oldest_ms: 0 },
        end: PointerEnd { offset: Offset(9), epoch, bytes: 0, newest_ms: 0, manifest: None },
    }
}

fn cluster(level: i16) -> Cluster {
    let mut cluster = Cluster::of(&[1, 2]);
    cluster.apply(FeatureLevelRecord { name: BUCKET_VERSION_FEATURE.into(), level });
    cluster.apply(BackupsRecord { seen: Some(backup(7)), ..BackupsRecord::default() });
    cluster
}

fn restore(cluster: &mut Cluster) -> Result<(), ErrorCode> {
    let topic = NewTopic {
        name: "orders".into(),
        num_partitions: 1,
        replication_factor: 3,
        assignments: Vec::new(),
        configs: Vec::new(),
    };
    let origin = TopicOrigin {
        ancestors: vec![ORDERS],
        name: "orders".into(),
        backup: backup(3),
        first_own_epoch: LeaderEpoch(100),
        after_number: 0,
    };
    let request = RestoreTopicRequest {
        topic_id: RESTORED,
        topic,
        is_tiered: false,
        pointers: vec![(FIRST, pointer(2))],
        origin,
        now_ms: 5,
        validate_only: false,
    };
    let (_, ControllerResponse::RestoreTopic(result)) = cluster.decide(request) else { panic!("another answer") };
    result.outcome.map(drop).map_err(|error| error.code)
}

#[test]
fn a_topic_comes_with_its_pointers_a_later_epoch_and_the_replicas_that_fit() {
    let mut cluster = cluster(2);
    restore(&mut cluster).unwrap();
    let partition = cluster.partition(RESTORED, 0);
    assert_eq!((partition.replicas.len(), partition.leader_epoch), (2, LeaderEpoch(100)));
    assert_eq!(cluster.image.bucket().pointer(RESTORED, FIRST), Some(&pointer(2)));
    assert_eq!(cluster.image.bucket().backups().borrowed[0].backup, backup(3));
    assert_eq!(restore(&mut cluster), Err(ErrorCode::TopicAlreadyExists));
}

#[test]
fn nothing_is_restored_below_the_feature_level() {
    assert_eq!(restore(&mut cluster(1)), Err(ErrorCode::UnsupportedVersion));
}

#[test]
fn an_heir_is_known_after_a_snapshot_and_ends_with_its_topic() {
    let mut cluster = cluster(2);
    restore(&mut cluster).unwrap();
    let mut loaded = MetadataImage::default();
    cluster.image.to_records().for_each(|record| loaded.apply(&record).unwrap());
    assert!(loaded.bucket().heirs(ORDERS).eq([RESTORED]));
    cluster.apply(RemoveTopicRecord { topic_id: RESTORED });
    assert_eq!(cluster.image.bucket().heirs(ORDERS).count(), 0);
}

#[test]
fn pointers_to_copies_stay_until_a_backup_has_begun_after_the_restore() {
    let mut cluster = cluster(2);
    restore(&mut cluster).unwrap();
    let has_pointer = [8, 9].map(|number| {
        cluster.apply(BackupsRecord { seen: Some(backup(number)), ..BackupsRecord::default() });
        cluster.decide(RestoreRequest::Release);
        cluster.image.bucket().pointer(RESTORED, FIRST).is_some()
    });
    assert_eq!(has_pointer, [true, false]);
}
