//! The start offsets of a share group in three nodes: the lag that follows from them, and the retention that waits for them.
//!
//! The topics with a retention are tiered, because the first check of other topics comes only 30 s after a start.

use std::io;
use std::time::{SystemTime, UNIX_EPOCH};

use tempfile::TempDir;
use weir_client::{Address, Admin, Client, ClientConfig, ConfigChange, ConfigResource, CoordinatorKind};
use weir_private::numbers::BACKLOG_TAG;
use weir_private::share::Backlog;
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use weir_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use weir_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use weir_protocol::messages::{
    AlterShareGroupOffsetsRequest, BrokerId, DescribeShareGroupOffsetsRequest, GroupId, ListOffsetsRequest, StrBytes,
    TopicName,
};
use weir_protocol::records::BatchBuilder;
use weir_tests::cluster::Cluster;
use weir_tests::weir;
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, matching, until};

const GROUP: &str = "jobs";
/// Records in each partition.
const RECORDS: i64 = 10;
/// Age of the records when they are produced.
const AGE_MS: i64 = 3_600_000;
/// The timestamps of ListOffsets for the log start, and for the first record that is not in the bucket.
const EARLIEST: i64 = -2;
const EARLIEST_PENDING_UPLOAD: i64 = -6;

const UPLOADED: &str = "-c remote.storage.enable=true";
const ON_DISK: &str = "-c remote.storage.enable=true -c remote.log.copy.disable=true";

struct Nodes {
    cluster: Cluster,
    written_ms: i64,
    _dir: TempDir,
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

impl Nodes {
    fn start() -> Self {
        let dir = TempDir::new().expect("a directory");
        let bucket = format!("bucket.url={}", dir.path().join("bucket").display());
        let settings = [
            &bucket,
            "bucket.upload.interval.ms=1000",
            "log.retention.check.interval.ms=100",
            "undo.retention.ms=2000",
            "default.replication.factor=3",
            "offsets.topic.num.partitions=1",
        ];
        let cluster = Cluster::start(dir.path(), 3, &settings.map(str::to_owned)).expect("the cluster starts");
        let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).expect("a time after 1970").as_millis() as i64;
        Self { cluster, written_ms: now_ms - AGE_MS, _dir: dir }
    }

    fn with_client<T>(&self, act: impl AsyncFnOnce(Client) -> T) -> T {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let bootstrap = Address::parse_list(&self.cluster.bootstrap()).expect("addresses");
        runtime.block_on(async { act(Client::connect(ClientConfig::new(bootstrap)).await.expect("connected")).await })
    }

    #[track_caller]
    fn until(&self, what: &str, mut holds: impl FnMut() -> io::Result<bool>) {
        until(what, || matching(holds()?, |holds| *holds));
    }

    fn leader(&self, topic: &str, partition: i32) -> io::Result<Wire> {
        Wire::connect(&self.cluster.watch().leader_address(topic, partition)?)
    }

    fn fill(&self, topic: &str, partitions: i32, configs: &str) {
        let line = format!("topic create {topic} -p {partitions} {configs}");
        let created = weir::command(&self.cluster.bootstrap(), line.trim()).output().expect("weir runs");
        assert!(created.status.success(), "{created:?}");
        let mut builder = BatchBuilder::new(Codec::None);
        (0..RECORDS).for_each(|_| builder.append(self.written_ms, None, Some(b"job"), &[]).expect("it fits"));
        let batch = builder.build().expect("a batch").freeze();
        for partition in 0..partitions {
            self.until("produced", || {
                Ok(self.leader(topic, partition)?.produce(topic, partition, batch.clone())?.error_code == 0)
            });
        }
    }

    fn set(&self, resource: ConfigResource, key: &str, value: &str) {
        let changes = [(key.to_owned(), ConfigChange::Set(value.to_owned()))];
        self.with_client(async |client| {
            Admin::new(client).alter_configs(&resource, &changes, false).await.expect("set")
        });
    }

    fn start_at(&self, topic: &str, partitions: i32, offset: i64) {
        let partition = |index| {
            AlterShareGroupOffsetsRequestPartition::default().with_partition_index(index).with_start_offset(offset)
        };
        let topic = AlterShareGroupOffsetsRequestTopic::default()
            .with_topic_name(TopicName(text(topic)))
            .with_partitions((0..partitions).map(partition).collect());
        let request =
            AlterShareGroupOffsetsRequest::default().with_group_id(GroupId(text(GROUP))).with_topics(vec![topic]);
        // The coordinator may not know the topic yet.
        self.until("the offsets are set", || {
            let answer = self.with_client(async |client| {
                client
                    .ask_coordinator(CoordinatorKind::Group, GROUP, &request, |it| ErrorCode::from_code(it.error_code))
                    .await
            });
            let answer = answer.map_err(io::Error::other)?;
            Ok(answer.error_code == 0 && answer.responses[0].partitions.iter().all(|it| it.error_code == 0))
        });
    }

    fn offset(&self, topic: &str, timestamp: i64) -> io::Result<i64> {
        let partition = ListOffsetsPartition::default().with_current_leader_epoch(-1).with_timestamp(timestamp);
        let asked = ListOffsetsTopic::default().with_name(TopicName(text(topic))).with_partitions(vec![partition]);
        let request = ListOffsetsRequest::default().with_replica_id(BrokerId(-1)).with_topics(vec![asked]);
        Ok(self.leader(topic, 0)?.call(&request, 11)?.topics[0].partitions[0].offset)
    }

    /// The number of nodes that have the first segment of a topic.
    fn copies(&self, topic: &str) -> usize {
        let first = format!("{topic}-0/00000000000000000000.log");
        self.cluster.log_dirs().iter().filter(|dir| dir.join(&first).exists()).count()
    }

    /// Waits until retention has emptied two new topics that the group does not read: then it has seen all older ones.
    fn await_retention(&self, name: &str) {
        let [uploaded, on_disk] = ["uploaded", "on-disk"].map(|kind| format!("{name}-{kind}"));
        self.fill_and_shorten(&uploaded, &on_disk, || {});
        self.await_expiry(&uploaded, &on_disk);
    }

    /// Makes a topic with its records in the bucket and one with three copies on disk. `prepare` runs before they expire.
    fn fill_and_shorten(&self, uploaded: &str, on_disk: &str, prepare: impl FnOnce()) {
        self.fill(uploaded, 1, UPLOADED);
        self.fill(on_disk, 1, ON_DISK);
        self.until("stored", || {
            Ok(self.offset(uploaded, EARLIEST_PENDING_UPLOAD)? == RECORDS && self.copies(on_disk) == 3)
        });
        prepare();
        for topic in [uploaded, on_disk] {
            self.set(ConfigResource::Topic(topic.to_owned()), "retention.ms", "1000");
        }
    }

    fn await_expiry(&self, uploaded: &str, on_disk: &str) {
        self.until("expired", || Ok(self.offset(uploaded, EARLIEST)? == RECORDS && self.copies(on_disk) == 0));
    }
}

#[test]
fn the_lag_of_a_share_group_is_described_and_scraped_wherever_its_partitions_are_led() {
    let nodes = Nodes::start();
    nodes.fill("work", 3, "");
    nodes.start_at("work", 3, 4);
    let group = DescribeShareGroupOffsetsRequestGroup::default().with_group_id(GroupId(text(GROUP))).with_topics(None);
    let request = DescribeShareGroupOffsetsRequest::default()
        .with_groups(vec![group])
        .with_unknown_tagged_field(BACKLOG_TAG, Default::default());
    let backlog = Backlog { oldest_ms: Some(nodes.written_ms), ..Backlog::default() }.encode();
    nodes.until("described", || {
        let answer = nodes.leader("__consumer_offsets", 0)?.call(&request, 1)?;
        let partitions = answer.groups[0].topics.iter().flat_map(|topic| &topic.partitions);
        let told = partitions.map(|it| (it.start_offset, it.lag, it.unknown_tagged_fields.get(&BACKLOG_TAG)));
        Ok(told.eq([(4, RECORDS - 4, Some(&backlog)); 3]))
    });
    let scraped = |metric| nodes.cluster.nodes().iter().filter_map(|node| node.metric(metric).ok()).collect::<Vec<_>>();
    nodes.until("scraped", || Ok(scraped("weir_group_lag_records") == [3.0 * (RECORDS - 4) as f64]));
    assert_eq!(scraped("weir_queue_held_records"), [0.0]);
}

#[test]
fn retention_waits_for_a_group_with_a_not_before_header_on_all_replicas_and_in_the_bucket() {
    let mut nodes = Nodes::start();
    let group = || ConfigResource::Group(GROUP.to_owned());
    nodes.fill_and_shorten("uploaded", "on-disk", || {
        ["uploaded", "on-disk"].into_iter().for_each(|topic| nodes.start_at(topic, 1, RECORDS - 1));
        nodes.set(group(), "share.not.before.header", "due");
        // Otherwise retention would wait for its unfinished records in any case.
        nodes.set(group(), "share.retention.hold.enable", "false");
    });
    nodes.await_retention("first");
    nodes.cluster.node(1).stop().expect("it stops");
    nodes.cluster.node(1).start(PATIENCE).expect("it starts");
    nodes.await_retention("second");
    nodes.until("kept", || Ok(nodes.offset("uploaded", EARLIEST)? == 0 && nodes.copies("on-disk") == 3));

    nodes.start_at("on-disk", 1, RECORDS);
    nodes.until("finished records go", || Ok(nodes.copies("on-disk") == 0));
    nodes.set(group(), "share.not.before.max.ms", "1000");
    nodes.await_expiry("uploaded", "on-disk");
}
