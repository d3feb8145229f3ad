//! Flink: a job manager and a task manager run `FlinkCounts.java`, a Kafka source, keyed state and an exactly-once
//! Kafka sink, with a checkpoint each second.
//!
//! The sink commits a transaction after its checkpoint. After a failure it commits the transactions of the last
//! checkpoint from another process, by their producer id and epoch, and aborts the later ones.

use std::fs;
use std::io;
use std::path::Path;

use weir_tests::apache_kafka::java_from;
use weir_tests::load::AnyError;
use weir_tests::ports;
use weir_tests::verdict::Verdict;
use weir_wait::try_until;

use super::output::{Output, check_counts, check_offsets};
use super::reader::OpenTransactions;
use super::sender::Sender;
use super::{INPUT, OUTPUT, PATIENCE, jvm_flags, nodes};
use crate::applications::application::Application;

const GROUP: &str = "flink-counts";
/// The file that keeps the sink from committing the next checkpoint.
const HOLD: &str = "hold";
pub(crate) const JOB_MANAGER: &str = "org.apache.flink.container.entrypoint.StandaloneApplicationClusterEntryPoint";
pub(crate) const TASK_MANAGER: &str = "org.apache.flink.runtime.taskexecutor.TaskManagerRunner";
/// Flink's settings besides ports and paths. Its start scripts would compute the sizes of memory.
const SETTINGS: &str = "jobmanager.rpc.address: 127.0.0.1
jobmanager.bind-host: 127.0.0.1
rest.address: 127.0.0.1
rest.bind-address: 127.0.0.1
rest.bind-port: 0
taskmanager.host: 127.0.0.1
taskmanager.bind-host: 127.0.0.1
taskmanager.numberOfTaskSlots: 2
taskmanager.cpu.cores: 1
taskmanager.memory.framework.heap.size: 128m
taskmanager.memory.framework.off-heap.size: 64m
taskmanager.memory.task.heap.size: 128m
taskmanager.memory.task.off-heap.size: 0m
taskmanager.memory.managed.size: 0m
taskmanager.memory.network.min: 16m
taskmanager.memory.network.max: 16m
taskmanager.memory.jvm-metaspace.size: 256m
taskmanager.memory.jvm-overhead.min: 64m
taskmanager.memory.jvm-overhead.max: 64m
parallelism.default: 2
heartbeat.interval: 1s
execution.checkpointing.interval: 1s
restart-strategy.type: fixed-delay
restart-strategy.fixed-delay.attempts: 20
restart-strategy.fixed-delay.delay: 1s
";

/// The sink finds the transactions to abort by taking one transactional id after the other.
pub(super) fn with_defaults(dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    exactly_once(dir, "classic", "INCREMENTING", verdict)
}

/// The sink finds the transactions to abort with DescribeProducers and ListTransactions.
pub(super) fn with_pooled_ids(dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    exactly_once(dir, "consumer", "POOLING", verdict)
}

/// The task manager is killed in a transaction, then each node, then the task manager between a checkpoint and its
/// commit.
fn exactly_once(dir: &Path, protocol: &str, naming: &str, verdict: &mut Verdict) -> Result<(), AnyError> {
    let mut cluster = nodes::start(dir, &[INPUT, OUTPUT])?;
    let bootstrap = cluster.bootstrap();
    configure(dir, "")?;
    let hold = format!("{}/{HOLD}", dir.display());
    let job = ["--job-classname", "FlinkCounts", &bootstrap, GROUP, protocol, naming, INPUT, OUTPUT, &hold];
    let mut job_manager = start(dir, JOB_MANAGER, &job, "job-manager.log")?;
    let mut task_manager = start(dir, TASK_MANAGER, &[], "task-manager.log")?;
    let mut output = Output::follow(&bootstrap, OUTPUT, Sender::to_topic(&bootstrap)?)?;
    output.catch_up("the start")?;

    output.kill_in_transaction(&mut task_manager, "the task manager")?;
    nodes::kill_each(&mut cluster, |fault| output.catch_up(fault))?;
    fs::write(&hold, "")?;
    try_until(PATIENCE, || check_held(dir))?;
    let is_open = !OpenTransactions::new(&bootstrap, OUTPUT)?.oldest()?.is_empty();
    verdict.holds("the sink has not committed the checkpoint", is_open, || "no transaction is open".to_owned());
    fs::remove_file(&hold)?;
    task_manager.restart(true)?;
    output.catch_up("the kill of the task manager before a commit")?;

    check_counts(&output.check_exactly_once(verdict)?, verdict);
    check_offsets(&bootstrap, GROUP, verdict)?;
    job_manager.check_runs()?;
    task_manager.check_runs()?;
    nodes::check_logs(&cluster, verdict)
}

/// An error until the checkpoint at which the job holds its sink is complete.
fn check_held(dir: &Path) -> io::Result<()> {
    let checkpoint = fs::read_to_string(dir.join(HOLD))?;
    let job = fs::read_dir(dir.join("checkpoints"))?.next().ok_or(io::ErrorKind::NotFound)??;
    if job.path().join(format!("chk-{checkpoint}/_metadata")).exists() {
        Ok(())
    } else {
        Err(io::Error::other(format!("the checkpoint {checkpoint:?} is not complete")))
    }
}

/// Writes the settings of a job manager and its task manager, which keep their files in `dir`, with `more` lines.
pub(crate) fn configure(dir: &Path, more: &str) -> io::Result<()> {
    let ([port], path) = (ports::free_ports()?, dir.display());
    let places = format!("jobmanager.rpc.port: {port}\nexecution.checkpointing.dir: file://{path}/checkpoints\n");
    fs::write(dir.join("config.yaml"), places + SETTINGS + more)
}

/// Starts one of Flink's processes with the settings in `dir`.
pub(crate) fn start(dir: &Path, class: &str, arguments: &[&str], log: &str) -> Result<Application, AnyError> {
    let mut command = java_from("flink", &jvm_flags(256));
    command.arg(format!("-Djava.io.tmpdir={}", dir.display())).arg("--add-opens=java.base/java.util=ALL-UNNAMED");
    // Flink's own `pekko.startup-timeout` does not reach this setting, whose 10 s are too short on a loaded machine.
    command.arg("-Dpekko.remote.classic.startup-timeout=120s");
    command.arg(class).arg("--configDir").arg(dir).args(arguments);
    Ok(Application::start(command, dir.join(log))?)
}
