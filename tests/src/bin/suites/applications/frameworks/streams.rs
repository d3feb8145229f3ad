//! Kafka Streams with `exactly_once_v2`: two instances of `CountedNumbers.java`, with a repartition topic and a store
//! in RocksDB.
//!
//! Streams has two group protocols, `classic` and `streams` (KIP-1071). It does not take `consumer` (KIP-848). With
//! `streams` the brokers assign the tasks, each with a standby, and tell every instance the endpoints of the others.

use std::fs;
use std::path::{Path, PathBuf};

use weir_tests::apache_kafka::java;
use weir_tests::cluster::Cluster;
use weir_tests::load::AnyError;
use weir_tests::verdict::Verdict;
use weir_wait::{matching, try_until};

use super::output::{Output, check_counts, check_offsets};
use super::sender::Sender;
use super::{INPUT, OUTPUT, PARTITIONS, PATIENCE, jvm_flags, nodes};
use crate::applications::application::Application;

/// The application's id, which names its group.
const GROUP: &str = "counted-numbers";
/// Names of the instances: of their directories, and of the hosts in their endpoints.
const INSTANCES: [&str; 2] = ["first", "second"];

pub(super) fn classic_protocol(dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let mut run = Run::start(dir, "classic")?;
    run.strike_everything()?;
    run.finish(verdict)
}

pub(super) fn streams_protocol(dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let mut run = Run::start(dir, "streams")?;
    run.check_endpoints("at the start", verdict);
    run.strike_everything()?;
    run.check_endpoints("after the faults", verdict);
    run.finish(verdict)
}

/// An instance is killed in a transaction, and then one node is.
pub(super) fn small(dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let mut run = Run::start(dir, "streams")?;
    run.check_endpoints("at the start", verdict);
    run.output.kill_in_transaction(&mut run.second, "an instance")?;
    run.cluster.node(0).kill()?;
    run.output.catch_up("the kill of node 1")?;
    run.check_endpoints("after the faults", verdict);
    run.finish(verdict)
}

/// The cluster, both instances, and what they write.
struct Run {
    dir: PathBuf,
    output: Output,
    first: Application,
    second: Application,
    cluster: Cluster,
}

impl Run {
    /// Returns when the first numbers are counted.
    fn start(dir: &Path, protocol: &str) -> Result<Run, AnyError> {
        let cluster = nodes::start(dir, &[INPUT, OUTPUT])?;
        let bootstrap = cluster.bootstrap();
        let [first, second] = INSTANCES.map(|name| {
            let (mut command, state_dir) = (java(&jvm_flags(192)), dir.join(name));
            // RocksDB unpacks its library there, and a JVM that is killed leaves it behind.
            command.env("ROCKSDB_SHAREDLIB_DIR", &state_dir);
            command.args(["CountedNumbers", &bootstrap, GROUP, protocol, INPUT, OUTPUT]).arg(state_dir);
            Application::start(command, dir.join(format!("{name}.log")))
        });
        let (first, second) = (first?, second?);
        let mut output = Output::follow(&bootstrap, OUTPUT, Sender::to_topic(&bootstrap)?)?;
        output.catch_up("the start")?;
        Ok(Run { dir: dir.to_path_buf(), output, first, second, cluster })
    }

    /// An instance is frozen until the other has its tasks, comes back, and is killed. Then each node is killed.
    fn strike_everything(&mut self) -> Result<(), AnyError> {
        self.output.freeze_in_transaction(&mut self.second)?;
        self.output.catch_up("the freeze of an instance in a transaction")?;
        self.second.thaw()?;
        self.output.catch_up("the return of that instance")?;
        self.output.kill_in_transaction(&mut self.second, "that instance")?;
        nodes::kill_each(&mut self.cluster, |fault| self.output.catch_up(fault))
    }

    /// Waits until both instances would send an interactive query to the same place.
    fn check_endpoints(&self, when: &str, verdict: &mut Verdict) {
        // An instance that has not written its file yet knows no hosts.
        let read = || INSTANCES.map(|name| fs::read_to_string(self.dir.join(name).join("hosts")).unwrap_or_default());
        let agree = |[first, second]: &[String; 2]| first == second && has_standbys(first);
        let hosts = try_until(PATIENCE, || matching(read(), agree));
        let promise = format!("both instances know each partition's active and standby task {when}");
        verdict.holds(&promise, hosts.is_ok(), || format!("{hosts:?}"));
    }

    fn finish(mut self, verdict: &mut Verdict) -> Result<(), AnyError> {
        check_counts(&self.output.check_exactly_once(verdict)?, verdict);
        check_offsets(&self.cluster.bootstrap(), GROUP, verdict)?;
        self.first.check_runs()?;
        self.second.check_runs()?;
        nodes::check_logs(&self.cluster, verdict)
    }
}

/// Whether each partition of the store is active at one instance, and has its standby at the other.
fn has_standbys(hosts: &str) -> bool {
    let is_at_both = |line: &&str| {
        let mut named: Vec<&str> = line.split(' ').collect();
        named.sort_unstable();
        named == INSTANCES
    };
    hosts.lines().filter(is_at_both).count() == PARTITIONS as usize
}
