//! Features that the cluster finalizes by itself.

use uuid::Uuid;
use weir_controller::decide::{
    AlterConfigsRequest, FeatureUpdate, FeatureUpdateType, ResourceConfigValues, UpdateFeaturesRequest, bucket_feature,
    first_feature_levels, follows_upgrade, pending_features,
};
use weir_controller::image::{
    BUCKET_VERSION_FEATURE, ConfigResource, DELIVERY_VERSION_FEATURE, MetadataImage, STORAGE_VERSION_FEATURE,
};
use weir_controller::record::{BrokerFeature, MetadataRecord};
use weir_protocol::own_topics::DELIVERIES_TOPIC;

use crate::decide::cluster::{Cluster, decided, registration};
use FeatureUpdateType::{SafeDowngrade, UnsafeDowngrade, Upgrade};

const GROUP: &str = "group.version";
const TRANSACTION: &str = "transaction.version";
/// The automatic features, with their highest levels.
const AUTOMATIC: [(&str, i16); 2] = [(GROUP, 1), (TRANSACTION, 2)];

/// A cluster whose controller and broker have just been upgraded.
fn upgraded() -> Cluster {
    let mut cluster = Cluster::of(&[]);
    let mut broker = registration(1, None, false);
    for (name, highest) in AUTOMATIC {
        cluster.defaults.supported_features.insert(name.into(), (0, highest));
        cluster.defaults.automatic_features.insert(name.into());
        broker.features.push(BrokerFeature { name: name.into(), min_supported_level: 0, max_supported_level: highest });
    }
    cluster.apply(broker);
    cluster
}

fn request(name: &str, level: i16, update_type: FeatureUpdateType) -> UpdateFeaturesRequest {
    let updates = vec![FeatureUpdate { name: name.into(), level, update_type }];
    UpdateFeaturesRequest { updates, ..UpdateFeaturesRequest::default() }
}

/// Carries out an operator's request, and returns its records.
fn set(cluster: &mut Cluster, name: &str, level: i16, update_type: FeatureUpdateType) -> Vec<MetadataRecord> {
    let (records, response) = decided!(cluster, UpdateFeatures(request(name, level, update_type)));
    assert_eq!(response, Ok(()));
    records
}

/// Carries out the active controller's own request for `group.version`.
fn finalize(cluster: &mut Cluster) -> Result<(), String> {
    let request = UpdateFeaturesRequest { is_automatic: true, ..request(GROUP, 1, Upgrade) };
    decided!(cluster, UpdateFeatures(request)).1.map_err(|error| error.message.unwrap())
}

fn pending(cluster: &Cluster) -> Vec<String> {
    let updates = pending_features(&cluster.image, &cluster.defaults);
    updates.iter().map(|update| format!("{}={}", update.name, update.level)).collect()
}

#[test]
fn only_marked_features_are_pending_and_only_below_their_highest_level() {
    let mut cluster = upgraded();
    assert_eq!(pending(&cluster), ["group.version=1", "transaction.version=2"], "metadata.version could rise too");
    assert_eq!(finalize(&mut cluster), Ok(()));
    set(&mut cluster, TRANSACTION, 1, Upgrade);
    assert_eq!(pending(&cluster), ["transaction.version=2"]);
}

#[test]
fn nothing_is_pending_if_the_configuration_forbids_it_and_an_operator_can_still_finalize() {
    let mut cluster = upgraded();
    cluster.defaults.auto_finalize_features = false;
    assert!(pending(&cluster).is_empty());
    set(&mut cluster, GROUP, 1, Upgrade);
    assert_eq!(cluster.image.feature_level(GROUP), 1);
}

#[test]
fn a_broker_of_an_earlier_release_is_named_even_while_it_is_away() {
    let mut cluster = upgraded();
    cluster.apply(registration(2, None, true));
    assert_eq!(finalize(&mut cluster), Err("Broker 2 does not support this feature.".to_owned()));
}

#[test]
fn a_feature_that_an_operator_lowered_is_held_until_the_operator_raises_it_fully() {
    let mut cluster = upgraded();
    set(&mut cluster, TRANSACTION, 2, Upgrade);
    set(&mut cluster, TRANSACTION, 0, UnsafeDowngrade);
    assert_eq!(pending(&cluster), ["group.version=1"]);
    set(&mut cluster, TRANSACTION, 1, Upgrade);
    assert_eq!(pending(&cluster), ["group.version=1"]);
    set(&mut cluster, TRANSACTION, 2, Upgrade);
    cluster.defaults.supported_features.insert(TRANSACTION.into(), (0, 3));
    assert_eq!(pending(&cluster), ["group.version=1", "transaction.version=3"]);
}

#[test]
fn a_feature_can_be_held_beforehand_by_a_record_that_earlier_releases_read() {
    let mut cluster = upgraded();
    let records = set(&mut cluster, GROUP, 0, SafeDowngrade);
    assert!(matches!(records[..], [MetadataRecord::Config(_)]), "{records:?}");
    assert_eq!(set(&mut cluster, GROUP, 0, SafeDowngrade), []);
    assert!(finalize(&mut cluster).is_err(), "the controller chose the feature before the operator's request");
    assert_eq!(cluster.image.feature_level(GROUP), 0);
}

#[test]
fn a_hold_outlasts_a_snapshot_and_a_client_that_replaces_all_configs() {
    let mut cluster = upgraded();
    finalize(&mut cluster).unwrap();
    set(&mut cluster, GROUP, 0, SafeDowngrade);
    let resources = vec![ResourceConfigValues { resource: ConfigResource::default_broker(), configs: vec![] }];
    let _ = decided!(cluster, AlterConfigs(AlterConfigsRequest { resources, validate_only: false }));
    let mut loaded = MetadataImage::default();
    cluster.image.to_records().for_each(|record| loaded.apply(&record).unwrap());
    cluster.image = loaded;
    assert_eq!(pending(&cluster), ["transaction.version=2"]);
}

#[test]
fn validation_alone_holds_nothing() {
    let request = UpdateFeaturesRequest { validate_only: true, ..request(GROUP, 0, SafeDowngrade) };
    assert_eq!(decided!(upgraded(), UpdateFeatures(request)), (vec![], Ok(())));
}

#[test]
fn a_new_cluster_begins_with_the_levels_for_which_an_upgraded_one_waits() {
    let mut cluster = upgraded();
    let has_groups = |levels: Vec<_>| levels.contains(&(GROUP.into(), 1));
    assert!(has_groups(first_feature_levels(&cluster.defaults)));
    assert!(follows_upgrade(&request(GROUP, 1, Upgrade).updates[0], &cluster.defaults));
    cluster.defaults.auto_finalize_features = false;
    assert!(!has_groups(first_feature_levels(&cluster.defaults)));
}

#[test]
fn the_feature_of_the_bucket_waits_for_a_broker_with_one_and_can_be_held_before() {
    for is_held in [false, true] {
        let mut cluster = Cluster::of(&[1]);
        cluster.defaults.supported_features.insert(BUCKET_VERSION_FEATURE.into(), (0, 1));
        cluster.defaults.automatic_features.insert(BUCKET_VERSION_FEATURE.into());
        assert_eq!(first_feature_levels(&cluster.defaults), [("metadata.version".into(), 29)]);
        assert!(!follows_upgrade(&request(BUCKET_VERSION_FEATURE, 1, Upgrade).updates[0], &cluster.defaults));
        assert!(pending(&cluster).is_empty());
        if is_held {
            set(&mut cluster, BUCKET_VERSION_FEATURE, 0, SafeDowngrade);
        }
        let mut broker = registration(2, None, false);
        broker.features.push(bucket_feature("s3://a"));
        cluster.apply(broker);
        assert_eq!(pending(&cluster).concat(), if is_held { "" } else { "weir.bucket.version=1" });
    }
}

#[test]
fn the_feature_of_deliveries_comes_only_on_request_and_adopts_no_topic_of_a_user() {
    let mut cluster = Cluster::of(&[1]).with_topic(DELIVERIES_TOPIC, Uuid::from_u128(77), &[&[1]]);
    cluster.defaults.supported_features.insert(DELIVERY_VERSION_FEATURE.into(), (0, 1));
    cluster.defaults.automatic_features.insert(DELIVERY_VERSION_FEATURE.into());
    let (mut broker, name) = (registration(1, None, false), DELIVERY_VERSION_FEATURE.into());
    broker.features.push(BrokerFeature { name, min_supported_level: 0, max_supported_level: 1 });
    cluster.apply(broker);
    assert!(pending(&cluster).is_empty());
    let refusal = decided!(cluster, UpdateFeatures(request(DELIVERY_VERSION_FEATURE, 1, Upgrade))).1.unwrap_err();
    assert!(refusal.message.unwrap().contains("Delete it first") && !cluster.image.has_deliveries());
}

#[test]
fn the_feature_of_lean_stops_waits_for_many_partitions() {
    let mut cluster = Cluster::of(&[1]).with_topic("wide", Uuid::from_u128(77), &vec![&[1][..]; 9_999]);
    cluster.defaults.supported_features.insert(STORAGE_VERSION_FEATURE.into(), (0, 1));
    cluster.defaults.automatic_features.insert(STORAGE_VERSION_FEATURE.into());
    assert!(pending(&cluster).is_empty());
    assert_eq!(pending(&cluster.with_topic("last", Uuid::from_u128(78), &[&[1]])), ["weir.storage.version=1"]);
}
