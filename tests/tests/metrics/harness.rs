//! A cluster with a bucket, whose nodes are each broker and controller.

use std::io::Write;
use std::process::{Command, Stdio};
use std::time::{SystemTime, UNIX_EPOCH};

use kafka_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use kafka_protocol::messages::{GroupId, OffsetCommitRequest, OffsetCommitResponse, TopicName};
use kafka_protocol::protocol::StrBytes;
use rdkafka::consumer::{BaseConsumer, Consumer};
use tempfile::TempDir;
use weir_client::{Address, Client, ClientConfig, CoordinatorKind};
use weir_protocol::error_code::ErrorCode;
use weir_tests::cluster::Cluster;
use weir_tests::load::{self, Quiet};
use weir_tests::paths;
use weir_tests::scaling::Scaling;

use crate::metrics::scrape::{self, Sample};

const NODES: usize = 3;

pub(crate) struct Harness {
    cluster: Cluster,
    _dir: TempDir,
}

impl Harness {
    /// Starts the nodes and waits until all serve. Each coordinates some groups.
    pub(crate) fn start() -> Self {
        let settings = ["offsets.topic.num.partitions=6", "group.initial.rebalance.delay.ms=0"].map(str::to_owned);
        Self::start_in(TempDir::new().expect("a directory"), NODES, settings.into())
    }

    /// Starts one node in serverless mode, which makes its backups in quick succession.
    pub(crate) fn start_serverless() -> Self {
        let dir = TempDir::new().expect("a directory");
        let mut settings = Scaling::settings(dir.path());
        settings.extend(["bucket.upload.interval.ms=1000", "broker.rack=a"].map(str::to_owned));
        Self::start_in(dir, 1, settings)
    }

    fn start_in(dir: TempDir, nodes: usize, mut settings: Vec<String>) -> Self {
        settings.push(format!("bucket.url={}", dir.path().join("bucket").display()));
        let cluster = Cluster::start(dir.path(), nodes, &settings).expect("the cluster starts");
        Self { cluster, _dir: dir }
    }

    /// Every node's `host:port`.
    pub(crate) fn bootstrap(&self) -> String {
        self.cluster.bootstrap()
    }

    /// Runs a command that must succeed; returns its output.
    #[track_caller]
    pub(crate) fn weir(&self, line: &str, input: &str) -> String {
        let mut command = Command::new(paths::weir_binary());
        command.args(line.split(' ')).args(["--bootstrap", &self.cluster.bootstrap()]);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("weir starts");
        // A command that reads nothing may have closed its input.
        let _ = child.stdin.take().expect("stdin is piped").write_all(input.as_bytes());
        let output = child.wait_with_output().expect("weir ends");
        assert!(output.status.success(), "{line}");
        String::from_utf8(output.stdout).expect("text")
    }

    /// Runs `act` with a client of the cluster.
    pub(crate) fn with_client(&self, act: impl AsyncFnOnce(Client)) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let bootstrap = Address::parse_list(&self.cluster.bootstrap()).expect("addresses");
        runtime.block_on(async { act(Client::connect(ClientConfig::new(bootstrap)).await.expect("connected")).await });
    }

    /// Commits `offset` in every partition of the topic.
    pub(crate) fn commit(&self, group: &str, topic: &str, partitions: i32, offset: i64) {
        let text = |text: &str| StrBytes::from_string(text.to_owned());
        let partition =
            |index| OffsetCommitRequestPartition::default().with_partition_index(index).with_committed_offset(offset);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(TopicName(text(topic)))
            .with_partitions((0..partitions).map(partition).collect());
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_generation_id_or_member_epoch(-1)
            .with_topics(vec![topic]);
        let code = |response: &OffsetCommitResponse| {
            let mut codes = response.topics.iter().flat_map(|topic| &topic.partitions).map(|it| it.error_code);
            ErrorCode::from_code(codes.find(|code| *code != 0).unwrap_or(0))
        };
        self.with_client(async |client| {
            let answered = client.ask_coordinator(CoordinatorKind::Group, group, &request, code).await;
            assert_eq!(code(&answered.expect("an answer")), ErrorCode::None);
        });
    }

    /// A consumer of the topic that commits only when told. Its group has the name of its protocol.
    pub(crate) fn member(&self, protocol: &str, topic: &str) -> BaseConsumer<Quiet> {
        let mut config = load::client(&self.cluster.bootstrap());
        config.set("group.id", protocol).set("group.protocol", protocol).set("enable.auto.commit", "false");
        let member: BaseConsumer<Quiet> = config.create_with_context(Quiet).expect("a consumer");
        member.subscribe(&[topic]).expect("it subscribes");
        member
    }

    /// The samples of all nodes.
    pub(crate) fn scrape(&self) -> Vec<Sample> {
        let nodes = self.cluster.nodes().iter();
        let answers: Vec<_> = nodes.map(|node| node.http("/metrics").expect("an answer")).collect();
        answers.iter().flat_map(|answer| scrape::samples(answer.split_once("\r\n\r\n").expect("a body").1)).collect()
    }
}

pub(crate) fn now_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("a time after 1970").as_millis() as i64
}
