//! Kafka Streams with `exactly_once_v2`: two instances of `CountedNumbers.java`, with a repartition topic and a store
//! in RocksDB.
//!
//! Streams has two group protocols, `classic` and `streams` (KIP-1071). It does not take `consumer` (KIP-848).

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use weir_tests::apache_kafka::java;
use weir_tests::load::AnyError;
use weir_tests::process::Process;
use weir_tests::verdict::Verdict;

use super::output::{Output, check_counts, check_offsets};
use super::sender::Sender;
use super::{INPUT, OUTPUT, jvm_flags, nodes};
use crate::applications::application::Application;

/// The application's id, which names its group.
const GROUP: &str = "counted-numbers";
/// The client's words for a cluster without KIP-1071.
const REFUSAL: &str = "The cluster does not support the STREAMS group protocol";
/// How long the start and the end of a refused application may take: less than the client's timeouts of a minute.
const REFUSAL_PATIENCE: Duration = Duration::from_secs(50);

/// An instance is frozen until the other has its tasks, comes back, and is killed. Then each node is killed.
pub(super) fn exactly_once(dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let mut cluster = nodes::start(dir, &[INPUT, OUTPUT])?;
    let bootstrap = cluster.bootstrap();
    let start = |name: &str| {
        Application::start(command(&bootstrap, &dir.join(name), "classic"), dir.join(format!("{name}.log")))
    };
    let (mut first, mut second) = (start("first")?, start("second")?);
    let mut output = Output::follow(&bootstrap, OUTPUT, Sender::to_topic(&bootstrap)?)?;
    output.catch_up("the start")?;

    output.freeze_in_transaction(&mut second)?;
    output.catch_up("the freeze of an instance in a transaction")?;
    second.thaw()?;
    output.catch_up("the return of that instance")?;
    output.kill_in_transaction(&mut second, "that instance")?;
    nodes::kill_each(&mut cluster, |fault| output.catch_up(fault))?;

    check_counts(&output.check_exactly_once(verdict)?, verdict);
    check_offsets(&bootstrap, GROUP, verdict)?;
    first.check_runs()?;
    second.check_runs()?;
    nodes::check_logs(&cluster, verdict)
}

/// Weir has no streams groups. An application that asks for one must end and say why, and must not wait.
pub(super) fn refused_protocol(dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let cluster = nodes::start(dir, &[INPUT, OUTPUT])?;
    let (log, started) = (dir.join("streams.log"), Instant::now());
    let mut process = Process::start(&mut command(&cluster.bootstrap(), &dir.join("state"), "streams"), &log)?;
    let status = process.wait(REFUSAL_PATIENCE)?;
    println!("frameworks:   ended {:.1?} after its start ({status})", started.elapsed());
    let says_why = !status.success() && fs::read_to_string(&log)?.contains(REFUSAL);
    verdict.holds("an application that needs streams groups fails and says why", says_why, || process.log_tail(30));
    nodes::check_logs(&cluster, verdict)
}

fn command(bootstrap: &str, state_dir: &Path, protocol: &str) -> Command {
    let mut command = java(&jvm_flags(192));
    // RocksDB unpacks its library there, and a JVM that is killed leaves it behind.
    command.env("ROCKSDB_SHAREDLIB_DIR", state_dir);
    command.args(["CountedNumbers", bootstrap, GROUP, protocol, INPUT, OUTPUT]).arg(state_dir);
    command
}
