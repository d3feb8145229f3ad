//! Settings and variables as tables. Nothing here opens a bucket.

use std::collections::BTreeMap;

use uuid::Uuid;
use weir_bucket::{Authorization, CredentialSource};
use weir_controller::decide::{ConfigCatalog, bucket_feature};
use weir_controller::image::{BUCKET_VERSION_FEATURE, ConfigResource, MetadataImage};
use weir_controller::record::{
    BucketPointer, BucketPointerRecord, BucketStateRecord, ConfigRecord, FeatureLevelRecord, PartitionRecord,
    PointerEnd, PointerStart, RegisterBrokerRecord, RestoreStage, TopicRecord,
};
use weir_protocol::ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionIndex};

use super::*;
use crate::SettingsWarning;
use crate::catalog::Catalog;

const KEYS: &str = "AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=hunter2";
const WEB_IDENTITY: &str = "AWS_WEB_IDENTITY_TOKEN_FILE=/token AWS_ROLE_ARN=role";
const PLUGIN: &str = "remote.log.storage.system.enable=true rsm.config.storage.s3.bucket.name=b rsm.config.key.prefix=p/ \
    rsm.config.storage.aws.access.key.id=id rsm.config.storage.aws.secret.access.key=hunter2";
const TOPIC_ID: Uuid = Uuid::from_u128(500);

fn pairs(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.split_whitespace().map(|pair| pair.split_once('=').unwrap())
}

fn load(settings: &str) -> (Settings, Vec<SettingsWarning>) {
    Settings::load(None, std::iter::empty(), &settings.split_whitespace().map(str::to_owned).collect::<Vec<_>>())
        .unwrap()
}

fn read(settings: &str, variables: &str) -> Result<BucketConfig, String> {
    let variables = |name: &str| pairs(variables).find(|pair| pair.0 == name).map(|pair| pair.1.to_owned());
    let read = BucketSettings::read(Sources { settings: &load(settings).0, variables: &variables });
    assert!(!format!("{read:?}").contains("hunter2"), "{read:?}");
    read.map(|settings| settings.unwrap().bucket).map_err(|error| error.to_string())
}

fn of_s3(settings: &str, variables: &str) -> S3Config {
    let Ok(BucketConfig::S3(config)) = read(&format!("bucket.url=s3://b {settings}"), variables) else {
        panic!("{settings}")
    };
    *config
}

#[track_caller]
fn assert_refused<T: std::fmt::Debug>(outcome: Result<T, String>, words: &str) {
    assert!(outcome.as_ref().is_err_and(|error| error.contains(words)), "{outcome:?}");
}

#[test]
fn azure_and_google_use_the_machines_identity_only_if_the_setting_names_it() {
    for url in ["gs://lake/p", "abfss://lake@firm.dfs.core.windows.net/p"] {
        let settings = format!("bucket.url={url} bucket.credentials.endpoint=http://127.0.0.1:1");
        assert_refused(read(&settings, &format!("{KEYS} AZURE_CLIENT_ID=id")), "has no credentials");
        let asked = format!("{settings} bucket.credentials=instance-role");
        assert_eq!(read(&asked, "").unwrap().url(), url);
        assert_refused(read(&format!("{asked} bucket.endpoint=http://store.test"), ""), "need https");
        assert_refused(read(&format!("{asked} bucket.endpoint="), ""), "It is empty");
        assert_refused(read(&format!("{asked} bucket.kms.key.id=k"), ""), "only to S3");
    }
}

#[test]
fn a_url_names_a_bucket_or_a_directory_in_one_spelling() {
    assert!(BucketSettings::new(&load("bucket.url=").0).unwrap().is_none());
    for (written, url) in [
        ("s3://b", "s3://b"),
        ("S3://b.c/p/q/", "s3://b.c/p/q"),
        ("/a//b/", "file:///a/b"),
        ("file:///a%20b", "file:///a b"),
        ("file:/a", "file:///a"),
    ] {
        assert_eq!(read(&format!("bucket.url={written}"), KEYS).unwrap().url(), url);
    }
    for wrong in [
        "b/p",
        "s3:/b",
        "s3://",
        "s3://host:9000/b",
        "s3://me:hunter2@b",
        "s3://b/p//q",
        "s3://b/../q",
        "s3://b/p?region=r",
        "https://host/b",
        "gs://b",
        "file://host/a",
        "\"s3://b\"",
    ] {
        assert_refused(read(&format!("bucket.url={wrong}"), KEYS), "bucket.url");
    }
}

#[test]
fn endpoint_style_and_checksum_follow_the_store() {
    let summary = |it: S3Config| (it.endpoint.to_string(), it.is_path_style, it.payload_check);
    let amazon = of_s3("", &format!("{KEYS} AWS_DEFAULT_REGION=eu-west-1"));
    assert_eq!(summary(amazon), ("https://s3.eu-west-1.amazonaws.com/".into(), false, PayloadCheck::None));
    assert!(of_s3("bucket.url=s3://b.c", KEYS).is_path_style);
    let own = of_s3("bucket.endpoint=http://127.0.0.1:1", &format!("{KEYS} AWS_ENDPOINT_URL=http://127.0.0.1:2"));
    assert_eq!(summary(own), ("http://127.0.0.1:1/".into(), true, PayloadCheck::Crc64Nvme));
    for (settings, words) in [
        ("bucket.endpoint=store:9000", "https://host:port"),
        ("bucket.endpoint=", "It is empty"),
        ("bucket.endpoint=http://me:hunter2@store", "without user"),
        ("bucket.endpoint=http://127.0.0.1:1 bucket.path.style=false", "IP address"),
        ("bucket.region=a/b", "such as eu-west-1"),
        ("log.retention.ms=5 log.local.retention.ms=6", "must not be more than log.retention.ms property value: 5"),
    ] {
        assert_refused(read(&format!("bucket.url=s3://b {settings}"), KEYS), words);
    }
}

#[test]
fn one_complete_source_of_credentials_is_chosen_and_the_instance_role_only_by_name() {
    let ecs = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI=/v2/x";
    let local = "bucket.credentials.endpoint=http://127.0.0.1:1";
    assert_eq!(of_s3("", &format!("{KEYS} {WEB_IDENTITY} {ecs}")).credentials.name(), "keys");
    assert_eq!(of_s3(local, &format!("{WEB_IDENTITY} {ecs}")).credentials.name(), "web-identity");
    let url = |text: &str| text.parse::<Url>().unwrap();
    assert_eq!(
        of_s3(&format!("bucket.credentials=container {local}"), &format!("{KEYS} {ecs}")).credentials,
        CredentialSource::Container { url: url("http://127.0.0.1:1/v2/x"), authorization: None }
    );
    assert_eq!(
        of_s3("", "AWS_CONTAINER_CREDENTIALS_FULL_URI=http://[::1]:1/v1 AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=/t")
            .credentials,
        CredentialSource::Container {
            url: url("http://[::1]:1/v1"),
            authorization: Some(Authorization::File("/t".into()))
        }
    );
    assert_eq!(
        of_s3(&format!("bucket.credentials=instance-role {local}"), KEYS).credentials,
        CredentialSource::InstanceRole { endpoint: url("http://127.0.0.1:1") }
    );
    for (settings, variables, words) in [
        (local, "", "has no credentials"),
        ("bucket.secret.access.key=hunter2", KEYS, "set both bucket.access.key.id"),
        ("", &format!("AWS_ACCESS_KEY_ID=id {WEB_IDENTITY}"), "set both AWS_ACCESS_KEY_ID"),
        ("", &format!("AWS_ROLE_ARN=role {ecs}"), "set both AWS_WEB_IDENTITY_TOKEN_FILE"),
        ("bucket.credentials=web-identity", KEYS, "Set AWS_WEB_IDENTITY_TOKEN_FILE"),
        ("bucket.credentials.endpoint=http://sts.test", WEB_IDENTITY, "need https"),
        ("", "AWS_CONTAINER_CREDENTIALS_FULL_URI=http://agent.test/v1", "need https"),
        (local, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI=.test/x", "begins with a slash"),
        (&format!("bucket.credentials=instance-role {local}"), "AWS_EC2_METADATA_DISABLED=true", "forbids"),
    ] {
        assert_refused(read(&format!("bucket.url=s3://b {settings}"), variables), words);
    }
}

/// The settings after the plug-in's keys were read without any variable, and the error.
fn adopted(text: &str) -> (Settings, String) {
    let (theirs, ours): (Vec<_>, Vec<_>) = pairs(text).partition(|(key, _)| key.starts_with(plugin::PREFIX));
    let mut theirs: BTreeMap<_, _> =
        theirs.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    // Loading would act on the switch, with this process's variables.
    let (switches, ours): (Vec<_>, Vec<_>) = ours.into_iter().partition(|(key, _)| *key == SYSTEM_ENABLE.name());
    let mut settings = load(&ours.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(" ")).0;
    if let Some((_, value)) = switches.last() {
        settings.derive(SYSTEM_ENABLE.as_text(), (*value).to_owned()).unwrap();
    }
    let error = plugin::adopt_with(&mut settings, &mut theirs, &|_| None).err();
    (settings, error.map(|error| error.to_string()).unwrap_or_default())
}

#[test]
fn the_keys_of_aivens_plugin_name_the_bucket() {
    let more =
        "rsm.config.storage.s3.endpoint.url=http://127.0.0.1:1 rsm.config.storage.s3.region=r bucket.region=ours";
    let (settings, warnings) = load(&format!("{PLUGIN} {more} rsm.config.chunk.size=1"));
    assert_eq!(warnings, [SettingsWarning::Inapplicable(vec!["rsm.config.chunk.size".into()])]);
    let values =
        ["bucket.url", "bucket.endpoint", "bucket.region", "bucket.secret.access.key"].map(|key| settings.set(key));
    assert_eq!(values, ["s3://b/p/", "http://127.0.0.1:1", "ours", "hunter2"].map(Some));
    for key in ["storage.root", "dir"] {
        let settings = adopted(&format!("remote.log.storage.system.enable=true rsm.config.{key}=/r")).0;
        assert_eq!(settings.set("bucket.url"), Some("/r/"));
    }
    assert_eq!(adopted(&format!("{PLUGIN} remote.log.storage.system.enable=false")).0.set("bucket.url"), None);
    assert!(load("bucket.url=/own").0.flag(SYSTEM_ENABLE));
    assert_eq!(adopted(&format!("{PLUGIN} bucket.url=/own")).0.set("bucket.url"), Some("/own"));
}

#[test]
fn a_broker_does_not_start_with_less_than_the_plugins_keys_ask_for() {
    for (more, words) in [
        ("rsm.config.storage.s3.bucket.name= rsm.config.storage.gcs.bucket.name=g", "set bucket.url"),
        ("rsm.config.storage.aws.access.key.id= rsm.config.storage.aws.secret.access.key=", "instance-role"),
        ("rsm.config.encryption.enabled=true", "encryption.key.file"),
        ("rsm.config.encryption.enabled=true encryption.key=none", "encryption.key.file"),
        ("rsm.config.encryption.enabled=true bucket.url=/own", "encryption.key.file"),
        ("rsm.config.segment.format=iceberg", "segment.format"),
        ("rsm.config.storage.s3.path.style.access.enabled=perhaps", "either true or false"),
    ] {
        let error = adopted(&format!("{PLUGIN} {more}")).1;
        assert!(error.contains(words) && !error.contains("hunter2"), "{more}: {error}");
        assert_eq!(adopted(&format!("{PLUGIN} {more} process.roles=controller")).1, "");
    }
    let alone = Settings::load(None, std::iter::empty(), &[format!("{SYSTEM_ENABLE}=true")]);
    assert!(alone.is_err_and(|error| error.to_string().contains("set bucket.url")));
}

/// A cluster whose brokers have these buckets, and whose topic `t` has the keys `set`.
fn cluster(buckets: &[Option<&str>], level: i16, set: &str) -> MetadataImage {
    let mut image = MetadataImage::default();
    image.apply(&FeatureLevelRecord { name: BUCKET_VERSION_FEATURE.into(), level }.into()).unwrap();
    for (id, bucket) in (1..).zip(buckets) {
        let registration = RegisterBrokerRecord {
            broker: BrokerId(id),
            is_migrating_zk_broker: false,
            incarnation_id: Uuid::nil(),
            broker_epoch: BrokerEpoch(1),
            endpoints: Vec::new(),
            features: bucket.map(bucket_feature).into_iter().collect(),
            rack: None,
            fenced: false,
            in_controlled_shutdown: false,
            log_dirs: Vec::new(),
            cordoned_log_dirs: None,
        };
        image.apply(&registration.into()).unwrap();
    }
    for (key, value) in pairs(set) {
        let ConfigResource { resource_type, name: resource_name } = ConfigResource::topic("t");
        image
            .apply(&ConfigRecord { resource_type, resource_name, name: key.into(), value: Some(value.into()) }.into())
            .unwrap();
    }
    image
}

/// The verdict of a controller with `settings` on `resource` having the keys `set`.
fn judge(settings: &str, image: &MetadataImage, resource: &ConfigResource, set: &str) -> Result<(), String> {
    let (catalog, configs) = (Catalog::new(load(settings).0), pairs(set).map(|(k, v)| (k.into(), v.into())).collect());
    let checked =
        catalog.validate(resource, &configs, &configs).and_then(|()| catalog.validate_in(image, resource, &configs));
    checked.map_err(|error| error.to_string())
}

#[test]
fn a_topic_becomes_tiered_only_if_all_brokers_have_one_bucket_and_the_feature_is_finalized() {
    let (a, topic, on) = (Some("s3://a"), ConfigResource::topic("t"), "remote.storage.enable=true");
    judge("", &cluster(&[a, a], 1, ""), &topic, on).unwrap();
    for (settings, buckets, level, words) in [
        ("bucket.url=/of/controller", [None, None], 1, "disabled in the broker. Topic cannot be configured"),
        ("", [None, a], 1, "Broker 2 has the bucket s3://a, and broker 1 has none"),
        ("", [a, Some("s3://b")], 1, "broker 2 has s3://b"),
        ("", [a, a], 0, "weir.bucket.version is not finalized"),
        ("remote.log.storage.system.enable=false", [a, a], 1, "Remove remote.log.storage.system.enable=false"),
    ] {
        assert_refused(judge(settings, &cluster(&buckets, level, ""), &topic, on), words);
        judge(settings, &cluster(&buckets, level, on), &topic, on).expect("a tiered topic can be changed");
    }
    assert_refused(judge("", &cluster(&[a], 1, ""), &ConfigResource::topic("__consumer_offsets"), on), "internal");
}

#[test]
fn the_keys_of_a_tiered_topic_follow_kafkas_rules() {
    let (image, topic) = (cluster(&[Some("s3://a")], 1, ""), ConfigResource::topic("t"));
    let tiered =
        |set: &str| judge("log.retention.ms=100", &image, &topic, &format!("remote.storage.enable=true {set}"));
    for (set, words) in [
        ("cleanup.policy=delete,compact", "only supports topics with cleanup.policy=delete"),
        (
            "local.retention.ms=101",
            "Invalid value 101 for configuration local.retention.ms: Value must not be more than retention.ms property value: 100",
        ),
        ("local.retention.bytes=-1 retention.bytes=0", "Value must not be -1 as retention.bytes value is set as 0."),
        ("remote.copy.lag.ms=101", "Value must not exceed local.retention.ms (effective value: 100)"),
        ("remote.copy.lag.bytes=6 local.retention.bytes=5", "local.retention.bytes (effective value: 5)"),
        ("remote.log.copy.disable=true local.retention.ms=99", "`local.retention.ms` and `retention.ms` must be set"),
    ] {
        assert_refused(tiered(set), words);
        judge("", &image, &topic, set).expect("the rules are for tiered topics");
    }
    for set in [
        "cleanup.policy=",
        "local.retention.ms=100 remote.copy.lag.ms=100 remote.log.copy.disable=true",
        "retention.ms=-1 local.retention.ms=-1 remote.copy.lag.ms=500 remote.copy.lag.bytes=5",
    ] {
        tiered(set).unwrap();
    }
}

#[test]
fn tiering_ends_only_with_leave_to_delete_and_no_default_makes_a_tiered_topic_compacted() {
    let (image, topic) = (cluster(&[Some("s3://a")], 1, "remote.storage.enable=true"), ConfigResource::topic("t"));
    for set in ["", "remote.storage.enable=false", "remote.log.msk.disable.policy=None"] {
        assert_refused(judge("", &image, &topic, set), "It is invalid to disable remote storage without deleting");
    }
    for set in ["remote.log.delete.on.disable=true", "remote.storage.enable=false remote.log.msk.disable.policy=Delete"]
    {
        judge("", &image, &topic, set).unwrap();
    }
    for brokers in [ConfigResource::default_broker(), ConfigResource::broker(BrokerId(1))] {
        for (set, words) in
            [("log.cleanup.policy=compact", "the tiered topic t"), ("log.local.retention.ms=-1", "must not be -1")]
        {
            assert_refused(judge("", &image, &brokers, set), words);
            judge("", &cluster(&[None], 1, ""), &brokers, set).unwrap();
        }
    }
}

/// A broker with a bucket, and the topic `t` with one partition and the keys `set`.
fn with_topic(set: &str) -> MetadataImage {
    let mut image = cluster(&[Some("s3://a")], 1, set);
    image.apply(&TopicRecord { name: "t".into(), topic_id: TOPIC_ID }.into()).unwrap();
    let partition = PartitionRecord::new(TOPIC_ID, PartitionIndex(0), vec![BrokerId(1)]);
    image.apply(&partition.into()).unwrap();
    image
}

/// The value of `remote.storage.enable` that serverless mode adds when `t` gets the keys `set`.
fn implied(image: &MetadataImage, set: &str) -> Option<String> {
    let configs = pairs(set).map(|(key, value)| (key.into(), value.into())).collect();
    Catalog::new(load("serverless.enable=true").0).implied(image, "t", &configs).map(|(_, value)| value.to_string())
}

#[test]
fn serverless_mode_tiers_no_topic_during_a_restore_nor_one_whose_replicas_start_from_a_pointer() {
    let (mut restoring, mut restored) = (with_topic(""), with_topic(""));
    assert_eq!(implied(&restoring, "").as_deref(), Some("true"));
    restoring.apply(&BucketStateRecord { restore: RestoreStage::Begun, ..Default::default() }.into()).unwrap();
    assert_eq!(implied(&restoring, ""), None);

    let (offset, epoch) = (Offset(7), LeaderEpoch(0));
    let pointer = Some(BucketPointer {
        start: PointerStart { offset, epoch, bytes: 0, oldest_ms: 0 },
        end: PointerEnd { offset, epoch, bytes: 0, newest_ms: 0, manifest: None },
    });
    restored.apply(&BucketPointerRecord { topic_id: TOPIC_ID, partition: PartitionIndex(0), pointer }.into()).unwrap();
    assert_eq!(implied(&restored, ""), None);
}

#[test]
fn serverless_mode_keeps_a_topic_on_the_disks_that_stops_being_compacted() {
    let compacted = with_topic("cleanup.policy=compact");
    assert_eq!(implied(&compacted, "cleanup.policy=compact,delete"), None);
    for set in ["cleanup.policy=delete", ""] {
        assert_eq!(implied(&compacted, set).as_deref(), Some("false"));
    }
}

#[test]
fn a_node_starts_with_any_lag_of_uploads_and_with_kafkas_internal_keys() {
    assert!(read("bucket.url=/b log.local.retention.ms=1 log.remote.copy.lag.ms=2", "").is_ok());
    let key = "remote.log.manager.task.retry.jitter";
    assert_eq!(load(&format!("{key}=0.1")).1, [SettingsWarning::Inapplicable(vec![key.into()])]);
}
