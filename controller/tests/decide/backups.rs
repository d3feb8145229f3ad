//! Backups and HoldDeletions: announcements, new generations, and the hold that follows a step back in time.

use weir_controller::decide::{BackupsRequest, BackupsResponse, ControllerResponse, HoldDeletionsRequest};
use weir_controller::image::{BUCKET_VERSION_FEATURE, DeletionHold, StepBack};
use weir_controller::record::{BackupId, BackupsRecord, BucketStateRecord, FeatureLevelRecord};

use super::cluster::Cluster;

const FIRST: u64 = 1 << 32;
const SECOND: u64 = 2 << 32;
const HOLD: DeletionHold = DeletionHold { cause: StepBack::Reclaim, since_ms: 10, until_ms: 100 };

fn cluster(level: i16) -> Cluster {
    let mut cluster = Cluster::of(&[1]);
    cluster.apply(FeatureLevelRecord { name: BUCKET_VERSION_FEATURE.into(), level });
    cluster.apply(BucketStateRecord { sweep: 5, generation: FIRST, ..Default::default() });
    cluster
}

fn id(number: u32) -> BackupId {
    BackupId { generation: FIRST, number, cut_ms: number.into() }
}

fn ask(cluster: &mut Cluster, request: BackupsRequest) -> BackupsResponse {
    let (_, ControllerResponse::Backups(response)) = cluster.decide(request) else { panic!("another answer") };
    response
}

fn announce(cluster: &mut Cluster, newest: Option<BackupId>, next: u32) -> bool {
    ask(cluster, BackupsRequest::Announce { newest, next: id(next) }).is_ok()
}

#[test]
fn a_backup_is_announced_only_after_a_head_that_the_metadata_know() {
    let mut cluster = cluster(2);
    assert!(announce(&mut cluster, Some(id(1)), 2), "the first one follows a head that was not announced");
    assert!(announce(&mut cluster, Some(id(1)), 3), "the head of 2 is late");
    assert!(announce(&mut cluster, Some(id(2)), 4));
    assert!(!announce(&mut cluster, Some(id(2)), 4), "another driver has taken the number");
    assert!(!announce(&mut cluster, Some(BackupId { cut_ms: 9, ..id(4) }), 5), "that of a clone");
    assert!(!announce(&mut cluster, Some(BackupId { generation: SECOND, ..id(4) }), 5), "that of a restore");
    let expected = BackupsRecord { seen: Some(id(2)), announced: vec![id(3), id(4)], ..Default::default() };
    assert_eq!(*cluster.image.bucket().backups(), expected);
}

#[test]
fn nothing_is_announced_below_the_feature_level_or_by_a_read_only_restore() {
    assert!(!announce(&mut cluster(1), None, 1));
    let mut drill = cluster(2);
    drill.apply(BackupsRecord { is_read_only: true, ..Default::default() });
    assert!(!announce(&mut drill, None, 1));
}

#[test]
fn a_reclaim_takes_its_generation_once_and_begins_a_hold() {
    let mut cluster = cluster(2);
    assert!(announce(&mut cluster, None, 1));
    let reclaim =
        BackupsRequest::Reclaim { from: FIRST, generation: SECOND, newest: Some(id(7)), sweep: 3, hold: Some(HOLD) };
    let lineage = ask(&mut cluster, reclaim.clone()).unwrap();
    assert_eq!((lineage.generation, lineage.backups.seen, lineage.backups.announced), (SECOND, Some(id(7)), vec![]));
    assert_eq!((cluster.image.bucket().state().sweep, cluster.image.deletion_hold(99)), (5, Some(HOLD)));
    assert_eq!(cluster.image.bucket().restores(), 0, "deliveries and sessions go on");
    assert!(ask(&mut cluster, reclaim).is_err());
}

#[test]
fn a_hold_is_shortened_only_by_its_end() {
    let mut cluster = cluster(0);
    cluster.decide(HoldDeletionsRequest::Begin(HOLD));
    cluster.decide(HoldDeletionsRequest::Begin(DeletionHold { until_ms: 50, ..HOLD }));
    assert_eq!([99, 100].map(|now_ms| cluster.image.deletion_hold(now_ms)), [Some(HOLD), None]);
    cluster.decide(HoldDeletionsRequest::End { now_ms: 20 });
    assert_eq!(cluster.image.deletion_hold(15), None, "also for a broker with a slower clock");
}
