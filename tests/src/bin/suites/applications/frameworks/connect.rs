//! Kafka Connect: two distributed workers with an exactly-once source that copies a file into a topic, and a sink for
//! each group protocol that copies the topic into a file. These sinks write at least once.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use kafka_protocol::messages::ListGroupsRequest;
use serde_json::json;
use weir_tests::load::AnyError;
use weir_tests::verdict::Verdict;
use weir_tests::wire::Wire;

use super::output::Output;
use super::sender::Sender;
use super::{OUTPUT, nodes};
use crate::applications::connect::numbers_in;
use crate::applications::worker::{FILE_SINK, FILE_SOURCE, Worker};

const EXACTLY_ONCE: &str = "exactly.once.source.support=enabled\n";
const SOURCE: &str = "source";
/// The group protocols, which also name the sinks.
const PROTOCOLS: [&str; 2] = ["classic", "consumer"];
const CONNECTORS: [&str; 3] = [SOURCE, PROTOCOLS[0], PROTOCOLS[1]];
/// The first version of ListGroups with the types of groups.
const LIST_GROUPS: i16 = 5;

/// The worker with the source's task is killed, then each node, then the other worker.
pub(super) fn exactly_once(dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let mut cluster = nodes::start(dir, &[OUTPUT])?;
    let bootstrap = cluster.bootstrap();
    let start = |name: &str| Worker::start(&bootstrap, &dir.join(name), EXACTLY_ONCE);
    let mut workers = [start("first")?, start("second")?];
    workers.iter().try_for_each(|worker| worker.wait_until_at_work(&[]))?;
    let mut output = Output::follow(&bootstrap, OUTPUT, Sender::to_file(&dir.join(SOURCE))?)?;
    create_connectors(&workers[0], dir)?;
    output.catch_up("the start")?;

    let with_source = usize::from(workers[1].runs_task_of(SOURCE)?);
    output.kill_in_transaction(&mut workers[with_source].application, "the source's worker")?;
    workers[with_source].wait_until_at_work(&CONNECTORS)?;
    nodes::kill_each(&mut cluster, |fault| output.catch_up(fault))?;
    workers[1 - with_source].application.restart(true)?;
    output.catch_up("the kill of the other worker")?;

    let sent = output.check_exactly_once(verdict)?.len() as u64;
    check_sinks(&workers[0], &bootstrap, dir, sent, verdict)?;
    workers.iter().try_for_each(|worker| worker.wait_until_at_work(&CONNECTORS))?;
    nodes::check_logs(&cluster, verdict)
}

/// One worker, and no fault.
pub(super) fn small(dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let cluster = nodes::start(dir, &[OUTPUT])?;
    let bootstrap = cluster.bootstrap();
    let worker = Worker::start(&bootstrap, &dir.join("worker"), EXACTLY_ONCE)?;
    let mut output = Output::follow(&bootstrap, OUTPUT, Sender::to_file(&dir.join(SOURCE))?)?;
    create_connectors(&worker, dir)?;
    output.catch_up("the start")?;
    let sent = output.check_each_number(verdict)?.len() as u64;
    check_sinks(&worker, &bootstrap, dir, sent, verdict)?;
    nodes::check_logs(&cluster, verdict)
}

fn check_sinks(worker: &Worker, bootstrap: &str, dir: &Path, sent: u64, verdict: &mut Verdict) -> Result<(), AnyError> {
    for protocol in PROTOCOLS {
        let copied = worker.until(|| {
            let numbers: BTreeSet<u64> = numbers_in(&dir.join(protocol))?.into_iter().collect();
            if numbers.iter().copied().eq(0..sent) {
                Ok(())
            } else {
                Err(io::Error::other(format!("sink {protocol} has {} of {sent} numbers", numbers.len())))
            }
        });
        verdict.check("a sink writes every number", copied.err().map(|error| error.to_string()).as_slice());
        let found = type_of_group(bootstrap, &format!("connect-{protocol}"))?;
        verdict.holds("a sink's group has the protocol that it asks for", found == protocol, || found.clone());
    }
    Ok(())
}

fn create_connectors(worker: &Worker, dir: &Path) -> Result<(), AnyError> {
    let source = json!({
        "connector.class": FILE_SOURCE,
        "file": dir.join(SOURCE),
        "topic": OUTPUT,
        "exactly.once.support": "required",
        // A transaction for each poll would be too short to kill the worker in it.
        "transaction.boundary": "interval",
        "transaction.boundary.interval.ms": "2000",
        "producer.override.linger.ms": "0",
    });
    worker.put(SOURCE, &source)?;
    for protocol in PROTOCOLS {
        let mut sink = json!({
            "connector.class": FILE_SINK,
            "file": dir.join(protocol),
            "topics": OUTPUT,
            "consumer.override.group.protocol": protocol,
            "consumer.override.isolation.level": "read_committed",
        });
        if protocol == "classic" {
            sink["consumer.override.session.timeout.ms"] = json!("6000");
            sink["consumer.override.heartbeat.interval.ms"] = json!("1000");
        }
        worker.put(protocol, &sink)?;
    }
    worker.wait_until_at_work(&CONNECTORS)
}

/// The type of a group in lower case. Each broker lists the groups that it coordinates.
fn type_of_group(bootstrap: &str, group: &str) -> Result<String, AnyError> {
    for address in bootstrap.split(',') {
        let listed = Wire::connect(address)?.call(&ListGroupsRequest::default(), LIST_GROUPS)?;
        if let Some(found) = listed.groups.iter().find(|listed| listed.group_id.as_str() == group) {
            return Ok(found.group_type.to_lowercase());
        }
    }
    Err(format!("no broker lists the group {group}").into())
}
