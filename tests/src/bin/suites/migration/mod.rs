//! The migration suite: a link carries a secured Apache Kafka cluster into three nodes of Weir, and four applications
//! follow.
//!
//! 1. The loads and the applications start at Kafka, and then the link is created.
//! 2. Three times, a node of each side is killed. The copy and the applications must go on without them.
//! 3. The applications stop with input left to read, the loads stop, and one transaction stays open.
//! 4. The link is promoted, and every replica at Weir is compared with the source. Then Kafka is killed.
//! 5. The applications start at Weir with a new address and password, and each node is killed again.
//!
//! `site` is either cluster, `link` has the commands, `loads` the other topics, and `comparison` the rules for a copy.
//! `program` is any of the applications; `flink` starts and stops one of them.

mod comparison;
mod flink;
mod link;
mod loads;
mod program;
mod site;

use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use rdkafka::producer::{BaseRecord, DefaultProducerContext, Producer, ThreadedProducer};
use tempfile::TempDir;
use weir_tests::load::{AnyError, client};
use weir_tests::verdict::Verdict;
use weir_wait::try_until;

use crate::applications::frameworks::reader::Reader;
use crate::applications::frameworks::sender::Sender;
use crate::applications::frameworks::{INPUT, PARTITIONS, nodes};
use crate::applications::{NODES, create_topic};
use loads::Loads;
use program::{Kind, Program};
use site::Site;

/// How long any step may take on a loaded machine.
const PATIENCE: Duration = Duration::from_secs(300);
/// Numbers that are sent after an event, and must arrive before the next one.
const NUMBERS_PER_STEP: u64 = 60;

pub(crate) fn main() -> Result<ExitCode, AnyError> {
    let (dir, mut verdict) = (TempDir::new()?, Verdict::new("migration"));
    let error = run(dir.path(), &mut verdict).err().map(|error| error.to_string());
    verdict.check("the migration runs to its end", error.as_slice());
    if verdict.is_broken() {
        println!("migration: everything is kept in {}", dir.keep().display());
    }
    Ok(verdict.finish())
}

fn run(dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let began = Instant::now();
    let tell = |step: &str| println!("migration: {:>4} s  {step}", began.elapsed().as_secs());
    let (mut kafka, mut weir) = (Site::of_kafka(&dir.join("kafka"))?, Site::of_weir(&dir.join("weir"))?);
    for topic in [INPUT].into_iter().chain(Kind::ALL.into_iter().filter_map(Kind::output_topic)) {
        create_topic(&kafka.cluster, topic, PARTITIONS, &[], PATIENCE)?;
    }
    let mut loads = Loads::begin(&kafka)?;
    let mut sender = Sender::to_topic(&kafka.cluster.bootstrap())?;
    let mut programs =
        Kind::ALL.into_iter().map(|kind| Program::start(kind, dir, &kafka)).collect::<Result<Vec<_>, _>>()?;
    catch_up(&mut programs, &kafka, &mut sender)?;
    tell("the applications run at Kafka");

    link::create(&kafka, &weir)?;
    wait_for_copy(&weir, &mut sender)?;
    link::check_refusal(&weir, verdict);
    tell("the link copies");
    for index in 0..NODES {
        kafka.cluster.node(index).kill()?;
        weir.cluster.node(index).kill()?;
        wait_for_copy(&weir, &mut sender)?;
        kafka.restart(index)?;
        weir.restart(index)?;
        catch_up(&mut programs, &kafka, &mut sender)?;
        tell(&format!("node {} of each side was killed, and is back", index + 1));
    }

    programs.iter_mut().try_for_each(Program::stop)?;
    wait_for_copy(&weir, &mut sender)?;
    let sent_to_kafka = sender.finish()?;
    loads.end(verdict)?;
    kafka.wait_until_stable()?;
    let _open = open_transaction(&kafka)?;
    link::promote(&weir, verdict)?;
    tell(&format!("the link is promoted after {sent_to_kafka} numbers"));
    comparison::check(&kafka, &weir, verdict)?;
    loads.judge(&weir, verdict)?;
    link::check_acls(&kafka, &weir, verdict)?;
    kafka.cluster.lose()?;

    let mut sender = Sender::to_topic_from(&weir.cluster.bootstrap(), sent_to_kafka)?;
    programs.iter_mut().try_for_each(|program| program.move_to(&weir, sent_to_kafka, verdict))?;
    catch_up(&mut programs, &weir, &mut sender)?;
    tell("the applications run at Weir");
    programs.iter_mut().try_for_each(|program| program.lose_local_state(&weir))?;
    for index in 0..NODES {
        weir.cluster.node(index).kill()?;
        catch_up(&mut programs, &weir, &mut sender)?;
        weir.restart(index)?;
        tell(&format!("node {} of Weir was killed, and is back", index + 1));
    }

    let sent = sender.finish()?;
    programs.iter_mut().try_for_each(|program| program.check(&weir, sent, verdict))?;
    link::delete(&weir)?;
    tell(&format!("the applications have read {sent} numbers"));
    nodes::check_logs(&weir.cluster, verdict)
}

/// Waits until every application has handled the numbers that are sent so far, and some more.
fn catch_up(programs: &mut [Program], site: &Site, sender: &mut Sender) -> Result<(), AnyError> {
    let numbers = sender.sent()? + NUMBERS_PER_STEP;
    let outcome = programs.iter_mut().try_for_each(|program| program.wait_for(site, numbers));
    // A failure of the sender explains that of an application.
    sender.sent().and(outcome)
}

/// Waits until a reader of committed records at Weir gets a number that is not sent yet, from every partition.
fn wait_for_copy(weir: &Site, sender: &mut Sender) -> Result<(), AnyError> {
    let (wanted, deadline) = (sender.sent()? + NUMBERS_PER_STEP, Instant::now() + PATIENCE);
    try_until(PATIENCE, || weir.cluster.watch().leader_address(INPUT, 0))?;
    let (reader, mut behind) = (Reader::committed(&weir.cluster.bootstrap(), INPUT)?, Vec::from_iter(0..PARTITIONS));
    while !behind.is_empty() {
        sender.sent()?;
        if Instant::now() > deadline {
            return Err(format!("{INPUT} {behind:?} lack number {wanted}:\n{}", link::description(weir)).into());
        }
        if let Some(record) = reader.poll()?.filter(|record| record.number >= wanted) {
            behind.retain(|partition| *partition != record.partition);
        }
    }
    Ok(())
}

/// Writes a number again to each partition of the input, in a transaction that outlasts the run.
fn open_transaction(kafka: &Site) -> Result<ThreadedProducer<DefaultProducerContext>, AnyError> {
    let mut config = client(&kafka.cluster.bootstrap());
    config.set("transactional.id", "left-open").set("transaction.timeout.ms", "900000");
    let producer: ThreadedProducer<DefaultProducerContext> = config.create()?;
    producer.init_transactions(PATIENCE)?;
    producer.begin_transaction()?;
    for partition in 0..PARTITIONS {
        let number = partition.to_string();
        let record = BaseRecord::to(INPUT).partition(partition).key(&number).payload(&number);
        producer.send(record).map_err(|(error, _)| error)?;
    }
    producer.flush(PATIENCE)?;
    Ok(producer)
}
