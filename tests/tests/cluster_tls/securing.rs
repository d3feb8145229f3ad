//! `weir security init` for a running plaintext cluster: its steps, node by node, under producers.

use std::fs;
use std::io::Write;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use serde_json::Value;
use tempfile::TempDir;
use weir_tests::cluster::{Cluster, NodeOptions, Roles};
use weir_tests::load::Load;
use weir_tests::verdict::Verdict;
use weir_tests::verified_load::VerifiedLoad;
use weir_tests::{paths, ports};

use super::{PATIENCE, TOPIC};

/// Time between two records.
const PACE: Duration = Duration::from_millis(10);
/// Less than a broker's session: no leader may be lost without a handover, even on a busy machine.
const LONGEST_GAP: Duration = Duration::from_secs(8);
const SECURED: &str = "--context secured";

fn weir(home: &Path, line: &str) -> Command {
    let mut command = Command::new(fs::canonicalize(paths::weir_binary()).unwrap());
    command.args(line.split(' ')).current_dir(home).env_clear().env("HOME", home);
    command
}

#[track_caller]
fn run(home: &Path, line: &str) -> String {
    let output = weir(home, line).output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "weir {line}: {text}");
    text
}

/// The checks of `weir health` that found a problem. The machine's disk may well be nearly full.
fn problems(report: &[u8]) -> Vec<Value> {
    let report: Value = serde_json::from_slice(report).unwrap_or_default();
    let checks = report["checks"].as_array().into_iter().flatten();
    checks.filter(|it| it["verdict"] == "problem").map(|it| it["check"].clone()).collect()
}

/// Restarts each node with its file of the step, and waits for `weir health` after each, as the steps say.
fn take_step(cluster: &mut Cluster, home: &Path, step: u32, connection: &str) {
    for place in 0..cluster.len() {
        let node = cluster.node(place);
        let file = home.join(format!("secured/node-{}/step-{step}.properties", node.options().id));
        let stopped = node.stop().unwrap();
        node.options_mut().settings = fs::read_to_string(file).unwrap().lines().map(str::to_owned).collect();
        let (started, ready) = (node.start(PATIENCE).unwrap(), Instant::now());
        let health = || match weir(home, &format!("health -o json {connection}")).output()? {
            output if output.status.success() || problems(&output.stdout) == ["disk-space"] => Ok(()),
            output => Err(std::io::Error::other(format!("step {step}, place {place}: {output:?}"))),
        };
        cluster.watch().wait_for(PATIENCE, health).unwrap();
        println!(
            "step {step}, place {place}: stop {stopped:.1?}, start {started:.1?}, healthy {:.1?}",
            ready.elapsed()
        );
    }
}

/// A `weir produce` that logs in as a user with an ACL, and writes growing numbers.
struct SecuredWriter {
    process: KilledOnDrop,
    stop: Sender<()>,
    feeder: JoinHandle<usize>,
}

struct KilledOnDrop(Child);

impl Drop for KilledOnDrop {
    fn drop(&mut self) {
        // It has ended already, unless the test has failed.
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

impl SecuredWriter {
    fn begin(home: &Path) -> Self {
        fs::write(home.join("password"), "a password\n").unwrap();
        run(home, &format!("topic create numbers --partitions 1 {SECURED}"));
        run(home, &format!("user create app --new-password-file password {SECURED}"));
        run(home, &format!("acl allow app --producer --topic numbers {SECURED}"));
        let mut command = weir(home, &format!("produce numbers {SECURED} --user app --password-file password"));
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
        let (mut input, (stop, stopped)) = (process.stdin.take().unwrap(), mpsc::channel());
        let feeder = thread::spawn(move || {
            let numbers = (0..).take_while(|_| stopped.recv_timeout(PACE) == Err(RecvTimeoutError::Timeout));
            numbers.map(|number| writeln!(input, "{number}").unwrap()).count()
        });
        Self { process: KilledOnDrop(process), stop, feeder }
    }

    /// Checks that the topic has each number once, in order.
    fn end(mut self, home: &Path) {
        self.stop.send(()).unwrap();
        let count = self.feeder.join().unwrap();
        assert!(self.process.0.wait().unwrap().success());
        let read = weir(home, &format!("consume numbers --from earliest --exit-at-end {SECURED}")).output().unwrap();
        let expected: String = (0..count).map(|number| format!("{number}\n")).collect();
        assert!(count > 0 && read.stdout == expected.as_bytes(), "{count} were written: {read:?}");
    }
}

/// Secures the cluster by the steps that `weir security init` writes with the options `source`.
fn secure_under_load(mut cluster: Cluster, home: &Path, source: &str) {
    let plaintext = format!("--bootstrap {}", cluster.bootstrap());
    super::create_topic(&cluster);
    let nodes: Vec<NodeOptions> = (0..cluster.len()).map(|place| cluster.node(place).options().clone()).collect();
    let brokers = nodes.iter().filter(|node| node.roles != Roles::Controller).map(NodeOptions::bootstrap);
    let (bootstrap, topic) = (brokers.collect::<Vec<_>>().join(","), TOPIC.to_owned());
    let load = Load { bootstrap, topic, partitions: 3, producer: Vec::new(), pace: Some(PACE), settle: PATIENCE };
    let load = VerifiedLoad::begin(load).unwrap();
    run(home, &format!("security init {source} --first-port {}", ports::free_run(12).unwrap()));

    load.gaps().begin();
    take_step(&mut cluster, home, 1, &plaintext);
    take_step(&mut cluster, home, 2, &plaintext);
    let writer = SecuredWriter::begin(home);
    let (gap, mut verdict) = (load.longest_gap(), Verdict::new("securing"));
    load.end(&mut verdict).unwrap();
    println!("the longest gap between two writes to a partition was {gap:?}");
    assert!(!verdict.is_broken() && gap < LONGEST_GAP);
    assert!(!weir(home, &format!("security check {SECURED}")).output().unwrap().status.success());

    take_step(&mut cluster, home, 3, SECURED);
    writer.end(home);
    assert!(run(home, &format!("security check {SECURED}")).starts_with("nothing is open"));
    assert!(!weir(home, &format!("topic list {plaintext}")).output().unwrap().status.success());
}

#[test]
fn a_plaintext_cluster_is_secured_node_by_node_while_it_takes_writes() {
    let dir = TempDir::new().unwrap();
    let cluster = Cluster::start(dir.path(), 3, &[]).unwrap();
    let source = format!("--from-cluster --bootstrap {}", cluster.bootstrap());
    secure_under_load(cluster, dir.path(), &source);
}

#[test]
fn so_is_one_with_separate_roles_and_bootstrap_servers_from_its_files() {
    let dir = TempDir::new().unwrap();
    let roles = [Roles::Controller, Roles::Combined, Roles::Combined, Roles::Broker];
    let mut nodes = NodeOptions::of(dir.path(), &roles, &[]).unwrap();
    let servers: Vec<String> = nodes.iter().filter_map(NodeOptions::controller).collect();
    for node in &mut nodes {
        node.voters.clear();
        node.settings.push(format!("controller.quorum.bootstrap.servers={}", servers.join(",")));
    }
    let files: Vec<String> = (1..=nodes.len()).map(|id| format!("node-{id}/server.properties")).collect();
    secure_under_load(Cluster::of(nodes).unwrap(), dir.path(), &format!("--from {}", files.join(" ")));
}
