//! `weir security init` for a running plaintext cluster: its steps, node by node, under producers.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use serde_json::Value;
use tempfile::TempDir;
use tokio::sync::watch;
use weir_client::{Client, ClientConfig, Login, NewRecord, Producer, ProducerConfig, TlsConfig};
use weir_protocol::ids::PartitionIndex;
use weir_protocol::sasl::{ScramMechanism, Secret};
use weir_tests::cluster::{Cluster, NodeOptions, Roles};
use weir_tests::gaps::Gaps;
use weir_tests::load::Load;
use weir_tests::scaling::Scaling;
use weir_tests::verdict::Verdict;
use weir_tests::verified_load::VerifiedLoad;
use weir_tests::{paths, ports};
use weir_wait::{PATIENCE, until};

use super::TOPIC;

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
        until("the cluster is healthy", health);
        println!(
            "step {step}, place {place}: stop {stopped:.1?}, start {started:.1?}, healthy {:.1?}",
            ready.elapsed()
        );
    }
}

/// An application that writes growing numbers to each partition of a topic, one at a time, through all steps.
struct Application {
    /// Its settings. It ends when this is dropped.
    config: watch::Sender<ClientConfig>,
    gaps: Arc<Gaps>,
    /// Returns the number of acknowledged records of each partition.
    writer: JoinHandle<[i64; 3]>,
}

impl Application {
    fn begin(home: &Path, bootstrap: &str) -> Self {
        run(home, &format!("topic create numbers --partitions 3 --bootstrap {bootstrap}"));
        let (config, gaps) = (watch::Sender::new(client_config(bootstrap)), Arc::new(Gaps::new(3)));
        let [a, b, c] = [0, 1, 2].map(|partition| write_numbers(partition, config.subscribe(), gaps.clone()));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let writer = thread::spawn(move || runtime.block_on(async { tokio::join!(a, b, c) }).into());
        Self { config, gaps, writer }
    }

    /// Gives it a user with its rights.
    fn admit(home: &Path) {
        fs::write(home.join("password"), "a password\n").unwrap();
        run(home, &format!("user create app --new-password-file password {SECURED}"));
        run(home, &format!("acl allow app --producer --topic numbers {SECURED}"));
    }

    fn move_to_tls(&self, home: &Path) {
        let file = fs::read_to_string(home.join("secured/clients/client.properties")).unwrap();
        let bootstrap = file.lines().find_map(|line| line.strip_prefix("bootstrap.servers=")).unwrap();
        let tls = Some(TlsConfig::with_ca_pem(&fs::read(home.join("secured/clients/ca.pem")).unwrap()).unwrap());
        let login = Some(Login::scram(ScramMechanism::Sha512, "app", Secret::new("a password")));
        self.config.send(ClientConfig { tls, login, ..client_config(bootstrap) }).unwrap();
    }

    /// Checks the longest gap since the last call.
    fn check_gap(&self, step: u32) {
        let gap = self.gaps.longest().into_iter().max().unwrap();
        self.gaps.begin();
        println!("step {step}: the application's longest gap was {} ms", gap.as_millis());
        assert!(gap < LONGEST_GAP);
    }

    /// Checks that each partition has each acknowledged number once, in order.
    fn end(self, home: &Path) {
        drop(self.config);
        let counts = self.writer.join().unwrap();
        println!("the application has written {counts:?} records");
        let read = run(home, &format!("consume numbers --from earliest --exit-at-end {SECURED}"));
        for (partition, count) in counts.into_iter().enumerate() {
            let prefix = format!("{partition}:");
            let numbers = read.lines().filter_map(|line| line.strip_prefix(&prefix)?.parse::<i64>().ok());
            assert!(count > 0 && numbers.eq(0..count), "partition {partition} took {count}: {read}");
        }
    }
}

fn client_config(bootstrap: &str) -> ClientConfig {
    let brokers = bootstrap.split(',').map(|address| address.parse().unwrap());
    ClientConfig { retry_for: Some(PATIENCE), ..ClientConfig::new(brokers.collect()) }
}

/// Writes with a new producer after each change of the settings. Returns the number of records.
async fn write_numbers(partition: i32, mut config: watch::Receiver<ClientConfig>, gaps: Arc<Gaps>) -> i64 {
    let mut count = 0;
    while config.has_changed().is_ok() {
        let present = config.borrow_and_update().clone();
        let mut producer = Producer::new(Client::connect(present).await.unwrap(), ProducerConfig::default());
        while matches!(config.has_changed(), Ok(false)) {
            let value = Some(format!("{partition}:{count}").into());
            let record = NewRecord { partition: Some(PartitionIndex(partition)), value, ..NewRecord::default() };
            producer.send("numbers", &[record]).await.remove(0).unwrap();
            gaps.acknowledged(partition);
            count += 1;
            tokio::time::sleep(PACE).await;
        }
    }
    count
}

/// Secures the cluster by the steps that `weir security init` writes with the options `source`.
fn secure_under_load(mut cluster: Cluster, home: &Path, source: &str) {
    let plaintext = format!("--bootstrap {}", cluster.bootstrap());
    super::create_topic(&cluster);
    let nodes: Vec<NodeOptions> = (0..cluster.len()).map(|place| cluster.node(place).options().clone()).collect();
    let brokers = nodes.iter().filter(|node| node.roles != Roles::Controller).map(NodeOptions::bootstrap);
    let (bootstrap, topic) = (brokers.collect::<Vec<_>>().join(","), TOPIC.to_owned());
    let application = Application::begin(home, &bootstrap);
    // The tests' librdkafka has no TLS, so this load ends before the last step.
    let load = Load { bootstrap, topic, partitions: 3, producer: Vec::new(), pace: Some(PACE), settle: PATIENCE };
    let load = VerifiedLoad::begin(load).unwrap();
    run(home, &format!("security init {source} --first-port {}", ports::free_run(12).unwrap()));

    load.gaps().begin();
    application.gaps.begin();
    take_step(&mut cluster, home, 1, &plaintext);
    application.check_gap(1);
    Application::admit(home);
    take_step(&mut cluster, home, 2, &plaintext);
    application.move_to_tls(home);
    let (gap, mut verdict) = (load.longest_gap(), Verdict::new("securing"));
    load.end(&mut verdict).unwrap();
    println!("the longest gap between two writes to a partition was {gap:?}");
    assert!(!verdict.is_broken() && gap < LONGEST_GAP);
    assert!(!weir(home, &format!("security check {SECURED}")).output().unwrap().status.success());
    application.check_gap(2);

    take_step(&mut cluster, home, 3, SECURED);
    application.check_gap(3);
    application.end(home);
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

#[test]
fn the_added_brokers_of_a_serverless_cluster_get_no_files_and_follow_their_node() {
    let dir = TempDir::new().unwrap();
    let home = dir.path();
    let mut cluster = Cluster::start(home, 1, &Scaling::settings(home)).unwrap();
    let plaintext = format!("--bootstrap {}", cluster.bootstrap());
    let scaling = Scaling::new(&cluster.bootstrap(), home);
    scaling.set("serverless.brokers.min", 2).unwrap();
    scaling.wait_for(PATIENCE, |status| status.brokers.iter().filter(|it| it.in_service).count() == 2).unwrap();
    run(home, &format!("topic create kept --replication-factor 2 {plaintext}"));
    run(home, &format!("produce kept -v hello {plaintext}"));

    let first_port = ports::free_run(3).unwrap();
    let said = run(home, &format!("security init --from-cluster {plaintext} --first-port {first_port}"));
    assert!(said.contains("restart the nodes (1) ") && said.contains("Added brokers need no step"), "{said}");
    assert!(!home.join("secured/node-5000").exists());
    let for_clients = fs::read_to_string(home.join("secured/clients/client.properties")).unwrap();
    assert!(for_clients.starts_with(&format!("bootstrap.servers=127.0.0.1:{first_port}\n")));
    let last_file = fs::read_to_string(home.join("secured/node-1/step-3.properties")).unwrap();
    assert!(last_file.contains("\nserverless.enable=true\n"));

    for (step, connection) in [(1, plaintext.as_str()), (2, plaintext.as_str()), (3, SECURED)] {
        take_step(&mut cluster, home, step, connection);
    }
    let checked = run(home, &format!("security check {SECURED}"));
    assert!(checked.starts_with("nothing is open: 2 brokers"), "{checked}");
    assert!(run(home, &format!("consume kept --from earliest --max 1 {SECURED}")).contains("hello"));
}
