//! The nodes of a test, with the commands and requests that prepare a queue and look at it.

use std::io::{self, Write};

use bytes::Bytes;
use tempfile::TempDir;
use weir_private::framing;
use weir_private::numbers::PrivateApi;
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use weir_protocol::messages::{AlterShareGroupOffsetsRequest, GroupId, TopicName};
use weir_protocol::records::{BatchBuilder, NO_TIMESTAMP, Record, RecordIter, batches};
use weir_tests::cluster::{Cluster, Node, NodeOptions};
use weir_tests::weir;
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, matching, until};

use super::{JOBS, text};

pub(super) struct Site {
    pub(super) cluster: Cluster,
    dir: TempDir,
    settings: Vec<String>,
}

impl Site {
    /// Starts `count` nodes. `DIR` in a setting stands for the test's directory.
    pub(super) fn start(count: usize, settings: &[&str]) -> Self {
        let dir = TempDir::new().expect("a directory");
        let common = ["offsets.topic.num.partitions=1", "group.share.record.lock.duration.ms=600000"];
        let settings = common.iter().chain(settings).map(|it| it.replace("DIR", &dir.path().to_string_lossy()));
        let settings: Vec<_> = settings.collect();
        let cluster = Cluster::start(&dir.path().join("first"), count, &settings).expect("the cluster starts");
        Self { cluster, dir, settings }
    }

    /// Kills the nodes, and restores one from their bucket.
    pub(super) fn restore(&mut self) {
        self.cluster.lose().expect("killed");
        let mut nodes = NodeOptions::combined(&self.dir.path().join("restored"), 1, &self.settings).expect("ports");
        nodes[0].arguments.push("--restore".to_owned());
        self.cluster = Cluster::of(nodes).expect("it is restored");
    }

    pub(super) fn node(&mut self, id: i32) -> &mut Node {
        self.cluster.node(self.cluster.place_of(id).expect("a node with that id"))
    }

    /// The output of a command, and whether it has succeeded.
    pub(super) fn run(&self, line: &str) -> (String, bool) {
        let output = weir::command(&self.cluster.bootstrap(), line.trim()).output().expect("weir runs");
        (String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(), output.status.success())
    }

    #[track_caller]
    pub(super) fn weir(&self, line: &str) {
        let (said, has_succeeded) = self.run(line);
        assert!(has_succeeded, "weir {line}: {said}");
    }

    /// Asks until there is an answer. A request may fail meanwhile, for example while a leader changes.
    #[track_caller]
    pub(super) fn wait_for<T>(&self, what: &str, mut ask: impl FnMut() -> io::Result<Option<T>>) -> T {
        until(what, || ask()?.ok_or_else(|| io::Error::other("no answer yet")))
    }

    #[track_caller]
    pub(super) fn until(&self, what: &str, mut holds: impl FnMut() -> io::Result<bool>) {
        self.wait_for(what, || Ok(holds()?.then_some(())));
    }

    /// Waits until a metric has this sum over the nodes that run.
    #[track_caller]
    pub(super) fn until_metric(&self, name: &str, sum: f64) {
        let values = || self.cluster.nodes().iter().filter_map(|node| node.metric(name).ok());
        until(name, || matching(values().reduce(|one, other| one + other), |found| *found == Some(sum)));
    }

    /// A connection to the leader of a topic's first partition.
    pub(super) fn leader(&self, topic: &str) -> io::Result<Wire> {
        Wire::connect(&self.cluster.watch().leader_address(topic, 0)?)
    }

    /// A connection to the coordinator of all groups.
    pub(super) fn coordinator(&self) -> io::Result<Wire> {
        self.cluster.watch().coordinator(JOBS)?;
        self.leader("__consumer_offsets")
    }

    /// Creates the topic [`JOBS`] with these options, and has its group begin at offset 0.
    pub(super) fn create_jobs(&self, partitions: i32, options: &str) {
        self.weir(&format!("topic create {JOBS} -p {partitions} {options}"));
        self.start_at(JOBS, JOBS, &vec![0; partitions as usize]);
    }

    /// Sets a group's offset in each partition of a topic.
    pub(super) fn start_at(&self, group: &str, topic: &str, offsets: &[i64]) {
        let partitions = (0..).zip(offsets).map(|(index, offset)| {
            AlterShareGroupOffsetsRequestPartition::default().with_partition_index(index).with_start_offset(*offset)
        });
        let topic = AlterShareGroupOffsetsRequestTopic::default().with_topic_name(TopicName(text(topic)));
        let request = AlterShareGroupOffsetsRequest::default().with_group_id(GroupId(text(group)));
        let request = request.with_topics(vec![topic.with_partitions(partitions.collect())]);
        self.until("the offsets are set", || {
            let answer = self.coordinator()?.call(&request, 0)?;
            Ok(answer.error_code == 0 && answer.responses[0].partitions.iter().all(|it| it.error_code == 0))
        });
    }

    /// Makes a node of three the leader of [`JOBS`].
    pub(super) fn lead_at(&self, id: i32) {
        self.weir(&format!("partition move {JOBS}-0={id},{},{}", id % 3 + 1, (id + 1) % 3 + 1));
        let watch = self.cluster.watch();
        self.until("it leads", || {
            watch.return_leaders(JOBS, PATIENCE)?;
            let leaders = (0..3).map(|node| self.cluster.watch_from(node).partitions(JOBS));
            Ok(leaders.collect::<io::Result<Vec<_>>>()?.iter().all(|it| it.first().is_some_and(|it| it.leader == id)))
        });
    }

    /// Produces one batch of `count` small records to [`JOBS`].
    pub(super) fn fill(&self, partition: i32, count: usize) {
        self.produce(JOBS, partition, Codec::None, (0..count).map(|_| ("", b"job".to_vec())));
    }

    /// Produces one batch of keys and values. Each record has the header `trace`.
    pub(super) fn produce<'a>(
        &self,
        topic: &str,
        partition: i32,
        codec: Codec,
        records: impl IntoIterator<Item = (&'a str, Vec<u8>)>,
    ) {
        let (mut builder, headers) = (BatchBuilder::new(codec), [("trace".into(), Some("17".into()))]);
        for (key, value) in records {
            builder.append(NO_TIMESTAMP, Some(key.as_bytes()), Some(&value), &headers).expect("it fits");
        }
        let batch = builder.build().expect("a batch").freeze();
        self.until("produced", || Ok(self.leader(topic)?.produce(topic, partition, batch.clone())?.error_code == 0));
    }

    /// The records in a topic's first partition.
    pub(super) fn records(&self, topic: &str) -> io::Result<Vec<Record>> {
        let answer = self.leader(topic)?.fetch(topic, 0, 0, 50 << 20)?;
        match ErrorCode::from_code(answer.error_code) {
            ErrorCode::None => Ok(unpack(&answer.records.unwrap_or_default()).concat()),
            code => Err(io::Error::other(code.name())),
        }
    }

    /// The records in a topic's first partition, once there are at least `count`.
    #[track_caller]
    pub(super) fn await_records(&self, topic: &str, count: usize) -> Vec<Record> {
        self.wait_for("the records are there", || Ok(Some(self.records(topic)?).filter(|it| it.len() >= count)))
    }
}

/// The records of each batch.
pub(super) fn unpack(bytes: &Bytes) -> Vec<Vec<Record>> {
    let records = |batch| RecordIter::new(bytes.slice_ref(batch), usize::MAX).expect("records");
    let all = batches(bytes).map(|batch| records(batch.expect("a whole batch").1));
    all.map(|records| records.map(|record| record.expect("a record")).collect()).collect()
}

/// Sends the request by which leaders reach a group's state, and returns the answer's code.
pub(super) fn ask_for_state(wire: &mut Wire, body: &[u8]) -> ErrorCode {
    let frame = framing::encode(PrivateApi::ShareState, 0, 1, body).expect("a small frame");
    wire.stream().write_all(&frame).expect("sent");
    let answer = wire.read_answer().expect("an answer");
    ErrorCode::from_code(i16::from_be_bytes([answer[4], answer[5]]))
}
