//! The nodes of a test, and the requests that several tests send.

use std::collections::VecDeque;
use std::io;

use serde_json::{Value, json};
use tempfile::TempDir;
use weir_tests::cluster::{Cluster, NodeOptions, PartitionState};
use weir_tests::ports::free_ports;
use weir_tests::web::{Answer, Web, WebConnection};
use weir_tests::weir;
use weir_wait::{matching, until};

pub(super) struct Site {
    pub(super) cluster: Cluster,
    _dir: TempDir,
}

impl Site {
    /// Starts `count` nodes, and returns a client of the first.
    pub(super) fn start(count: usize, settings: &[&str]) -> (Self, Web) {
        Self::start_with(count, settings, |_| {})
    }

    /// One node with ACLs, whose web listener asks for these SCRAM credentials. Commands need none.
    pub(super) fn with_logins(credentials: &str) -> (Self, Web) {
        let settings = [
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms=SCRAM-SHA-512",
            &format!("sasl.scram.first.credentials={credentials}"),
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users=User:ANONYMOUS",
        ];
        Self::start_with(1, &settings, |node| {
            let ([port], controller) = (free_ports().expect("a port"), node.controller().expect("it is one"));
            let own = format!("PLAINTEXT://{},CONTROLLER://{controller}", node.bootstrap());
            node.settings.push(format!("listeners={own},USERS://127.0.0.1:{port}"));
        })
    }

    fn start_with(count: usize, settings: &[&str], change: impl FnMut(&mut NodeOptions)) -> (Self, Web) {
        let common = [
            // Some tests write old timestamps.
            "log.retention.ms=-1",
            "offsets.topic.num.partitions=1",
            "transaction.state.log.num.partitions=1",
            "group.share.record.lock.duration.ms=600000",
        ];
        let settings: Vec<_> = common.iter().chain(settings).map(|it| it.to_string()).collect();
        let dir = TempDir::new().expect("a directory");
        let mut nodes = NodeOptions::combined(dir.path(), count, &settings).expect("ports");
        nodes.iter_mut().for_each(change);
        let cluster = Cluster::of(nodes).expect("the cluster starts");
        let web = cluster.nodes()[0].web();
        (Self { cluster, _dir: dir }, web)
    }

    #[track_caller]
    pub(super) fn weir(&self, line: &str) {
        let output = weir::command(&self.cluster.bootstrap(), line).output().expect("weir runs");
        assert!(output.status.success(), "weir {line}: {}", String::from_utf8_lossy(&output.stderr));
    }

    pub(super) fn partitions(&self, topic: &str) -> Vec<PartitionState> {
        until("the topic is known", || self.cluster.watch().partitions(topic).ok().filter(|it| !it.is_empty()))
    }
}

/// Repeats a request until it gets this status.
#[track_caller]
pub(super) fn until_status(status: u16, mut ask: impl FnMut() -> io::Result<Answer>) {
    until(&format!("the status {status}"), || matching(ask()?, |answer| answer.status == status));
}

/// The body of an answer with the status 200.
#[track_caller]
pub(super) fn ok(answer: io::Result<Answer>) -> Value {
    let answer = answer.expect("an answer");
    assert_eq!(answer.status, 200, "{}", answer.text);
    answer.json()
}

#[track_caller]
pub(super) fn assert_refused(answer: io::Result<Answer>, code: u32, words: &str) {
    let answer = answer.expect("an answer");
    let has_code = answer.json()["error_code"] == code && code.to_string().starts_with(&answer.status.to_string());
    assert!(has_code && answer.text.contains(words), "{answer:?}");
}

/// One field of each object in an array.
#[track_caller]
pub(super) fn each(objects: &Value, field: &str) -> Value {
    objects.as_array().expect("an array").iter().map(|object| object[field].clone()).collect()
}

/// A client that sends and accepts an embedded format of v2.
pub(super) fn speaking(web: &Web, format: &str) -> Web {
    let media_type = format!("application/vnd.kafka.{format}.v2+json");
    web.with_header("content-type", &media_type).with_header("accept", &media_type)
}

#[track_caller]
pub(super) fn write(web: &Web, topic: &str, partition: i32, values: impl IntoIterator<Item = i32>) {
    let records: Value = values.into_iter().map(|value| json!({ "value": value })).collect();
    let answer = ok(web.post(&format!("/topics/{topic}/partitions/{partition}"), &json!({ "records": records })));
    assert!(!answer.to_string().contains("message"), "{answer}");
}

/// The records of a topic's first partition.
#[track_caller]
pub(super) fn read(web: &Web, topic: &str, query: &str) -> Value {
    ok(web.get(&format!("/topics/{topic}/partitions/0/records?{query}")))
}

pub(super) fn v3_path(web: &Web, topic: &str) -> String {
    let clusters = ok(web.get("/v3/clusters"));
    format!("/v3/clusters/{}/topics/{topic}/records", clusters["data"][0]["cluster_id"].as_str().expect("an id"))
}

/// Waits for records of the queue `jobs`.
#[track_caller]
pub(super) fn receive(web: &Web, max_records: usize) -> Value {
    ok(web.send("POST", &format!("/queues/jobs/receive?timeout=50000&max_records={max_records}"), ""))["records"].take()
}

pub(super) fn acknowledge(web: &Web, verdict: &str, records: &Value) -> io::Result<Answer> {
    web.post("/queues/jobs/acknowledge", &json!({ verdict: each(records, "receipt") }))
}

/// A stream of server-sent events.
pub(super) struct Events {
    connection: WebConnection,
    lines: VecDeque<String>,
    pub(super) last_id: String,
}

impl Events {
    /// Returns once the stream has told its first id.
    pub(super) fn open(web: &Web, path: &str) -> Self {
        let mut connection = web.connect().expect("a connection");
        connection.write(&web.request("GET", path, "")).expect("sent");
        assert_eq!(connection.head().expect("an answer").header("content-type"), Some("text/event-stream"));
        let mut events = Self { connection, lines: VecDeque::new(), last_id: String::new() };
        while events.last_id.is_empty() {
            events.line().expect("an id");
        }
        events
    }

    fn line(&mut self) -> Option<String> {
        if self.lines.is_empty() {
            let chunk = self.connection.chunk().expect("a chunk")?;
            self.lines.extend(String::from_utf8_lossy(&chunk).lines().map(str::to_owned));
        }
        let line = self.lines.pop_front()?;
        if let Some(id) = line.strip_prefix("id: ") {
            self.last_id = id.to_owned();
        }
        Some(line)
    }

    /// The data of the next event. Null at the end of the stream, or after a minute of keep-alives.
    pub(super) fn data(&mut self) -> Value {
        let mut lines = std::iter::from_fn(|| self.line()).take(16);
        lines.find_map(|line| serde_json::from_str(line.strip_prefix("data: ")?).ok()).unwrap_or_default()
    }
}
