//! Restore: an empty cluster takes over the image of a backup, step by step.

use std::sync::Arc;

use uuid::Uuid;
use weir_controller::decide::{ControllerResponse, RestoreRequest, RestoreResponse};
use weir_controller::image::{
    BUCKET_VERSION_FEATURE, ConfigResource, FLEET, LINK_VERSION_FEATURE, MetadataImage, SECURITY_VERSION_FEATURE,
};
use weir_controller::record::{
    BucketPointer, BucketPointerRecord, BucketStateRecord, FeatureLevelRecord, MetadataRecord, PointerEnd,
    PointerStart, RestoreStage,
};
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex};

use super::cluster::{Cluster, ORDERS, registration};

const TIERED: Uuid = Uuid::from_u64_pair(0xfeed, 2);
const FIRST: u64 = 1 << 32;

fn take(cluster: &mut Cluster, request: RestoreRequest) -> RestoreResponse {
    let (_, ControllerResponse::Restore(response)) = cluster.decide(request) else { panic!("another answer") };
    response
}

/// Three brokers of the first generation, and two topics with a pointer each.
fn backup() -> Arc<MetadataImage> {
    let mut former = Cluster::of(&[1, 2, 3])
        .with_topic("orders", ORDERS, &[&[1, 2, 3]])
        .with_topic("tiered", TIERED, &[&[3]])
        .with_config(ConfigResource::topic("tiered"), "remote.storage.enable", "true")
        .with_config(ConfigResource::topic("orders"), "leader.replication.throttled.replicas", "*")
        .with_config(ConfigResource::default_broker(), "log.retention.ms", "5")
        .with_config(ConfigResource::default_broker(), FLEET, "7=retired");
    former.apply(FeatureLevelRecord { name: BUCKET_VERSION_FEATURE.into(), level: 1 });
    former.apply(BucketStateRecord { sweep: 9, generation: FIRST, restore: RestoreStage::None });
    let (offset, epoch) = (Offset(5), LeaderEpoch::NONE);
    let start = PointerStart { offset, epoch, bytes: 0, oldest_ms: 0 };
    let pointer =
        Some(BucketPointer { start, end: PointerEnd { offset, epoch, bytes: 0, newest_ms: 0, manifest: None } });
    for topic_id in [ORDERS, TIERED] {
        former.apply(BucketPointerRecord { topic_id, partition: PartitionIndex(0), pointer });
    }
    Arc::new(former.image)
}

fn empty() -> Cluster {
    let mut cluster = Cluster::of(&[]);
    cluster.defaults.supported_features.insert(BUCKET_VERSION_FEATURE.into(), (0, 1));
    cluster
}

/// A cluster of the brokers 7 and 8, restored in this generation.
fn restored(generation: u64) -> Cluster {
    let mut cluster = empty();
    assert_eq!(take(&mut cluster, RestoreRequest::Begin { generation, is_read_only: false }), Ok(generation));
    take(&mut cluster, RestoreRequest::Settings { cut_ms: 4, backup: backup(), hold: None }).unwrap();
    assert!(take(&mut cluster, RestoreRequest::Topics { backup: backup() }).is_err(), "there is no broker");
    assert_eq!(cluster.image.bucket().state().restore, RestoreStage::Chosen { cut_ms: 4 });
    cluster.apply(registration(7, None, false));
    cluster.apply(registration(8, None, false));
    take(&mut cluster, RestoreRequest::Topics { backup: backup() }).unwrap();
    cluster
}

#[test]
fn topics_are_placed_on_the_new_brokers_and_the_former_nodes_leave_no_trace() {
    let cluster = restored(2 * FIRST);
    let (image, state) = (&cluster.image, BucketStateRecord { sweep: 9, generation: 2 * FIRST, ..Default::default() });
    assert_eq!((image.bucket().state(), image.bucket().pointers().count(), image.broker_count()), (state, 2, 2));
    assert_eq!([ORDERS, TIERED].map(|topic| cluster.partition(topic, 0).isr.len()), [2, 1]);
    assert!(image.is_tiered("tiered") && image.topic_configs("orders").is_none());
    let settings = image.configs(&ConfigResource::default_broker()).unwrap();
    assert!(settings.keys().map(|name| &**name).eq(["log.retention.ms"]));
}

#[test]
fn links_and_their_copies_come_back() {
    let (former, mut cluster) = (super::links::linked().0, empty());
    for feature in [LINK_VERSION_FEATURE, SECURITY_VERSION_FEATURE] {
        cluster.defaults.supported_features.insert(feature.into(), (0, 1));
    }
    let backup = Arc::new(former.image);
    take(&mut cluster, RestoreRequest::Begin { generation: FIRST, is_read_only: false }).unwrap();
    take(&mut cluster, RestoreRequest::Settings { cut_ms: 4, backup: backup.clone(), hold: None }).unwrap();
    cluster.apply(registration(7, None, false));
    take(&mut cluster, RestoreRequest::Topics { backup: backup.clone() }).unwrap();
    assert_eq!(cluster.image.links(), backup.links());
    assert!(cluster.image.next_producer_id() >= backup.next_producer_id());
}

#[test]
fn each_restore_from_one_backup_skips_further_epochs_and_producer_ids() {
    let [second, third] = [2, 3].map(|ordinal| restored(ordinal * FIRST));
    let ids = [&second, &third].map(|cluster| cluster.image.next_producer_id().get());
    assert_eq!(ids, [1 << 32, 2 << 32]);
    let former = backup().partition(ORDERS, PartitionIndex(0)).unwrap().leader_epoch.get();
    let skipped = [&second, &third].map(|cluster| cluster.partition(ORDERS, 0).leader_epoch.get() - former);
    assert_eq!(skipped, [100_000, 200_000]);
}

#[test]
fn a_step_that_is_repeated_or_late_changes_nothing() {
    let mut cluster = restored(2 * FIRST);
    for late in [
        RestoreRequest::Claim { generation: 7 },
        RestoreRequest::Begin { generation: 3 * FIRST, is_read_only: false },
        RestoreRequest::Settings { cut_ms: 5, backup: backup(), hold: None },
        RestoreRequest::Topics { backup: backup() },
    ] {
        assert_eq!(cluster.decide(late), (Vec::new(), ControllerResponse::Restore(Ok(2 * FIRST))));
    }
}

#[test]
fn only_the_pointers_of_topics_that_are_not_tiered_are_released() {
    let released = BucketPointerRecord { topic_id: ORDERS, partition: PartitionIndex(0), pointer: None };
    assert_eq!(restored(2 * FIRST).decide(RestoreRequest::Release).0, [MetadataRecord::from(released)]);
}

#[test]
fn a_cluster_with_topics_or_brokers_and_a_request_without_its_image_are_refused() {
    let mut joined = empty();
    joined.apply(registration(7, None, false));
    let refusal = take(&mut joined, RestoreRequest::Begin { generation: FIRST, is_read_only: false }).unwrap_err();
    assert!(refusal.to_string().contains("Broker 7 has joined without --restore"), "{refusal}");
    let mut used = empty().with_topic("orders", ORDERS, &[&[1]]);
    assert!(take(&mut used, RestoreRequest::Begin { generation: FIRST, is_read_only: false }).is_err());
    let mut cluster = empty();
    take(&mut cluster, RestoreRequest::Begin { generation: FIRST, is_read_only: false }).unwrap();
    assert!(take(&mut cluster, RestoreRequest::Settings { cut_ms: 0, backup: Arc::default(), hold: None }).is_err());
}
