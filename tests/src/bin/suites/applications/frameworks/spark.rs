//! Spark Structured Streaming: `SparkCopies.java` reads the input twice, once with each group protocol.
//!
//! One query writes files, which Spark commits exactly once. The other writes a topic, at least once, because Spark's
//! Kafka sink has no transactions.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::Path;

use serde_json::Value;
use weir_tests::apache_kafka::java_from;
use weir_tests::load::AnyError;
use weir_tests::verdict::Verdict;
use weir_wait::try_until;

use super::output::{Output, not_once};
use super::reader::Reader;
use super::sender::Sender;
use super::{INPUT, OUTPUT, PATIENCE, jvm_flags, nodes};
use crate::applications::application::Application;

/// Packages of the JDK that Spark's start script opens to it.
const OPENED: [&str; 6] = ["java.lang", "java.lang.invoke", "java.net", "java.nio", "java.util", "sun.nio.ch"];

/// Spark is killed, and then each node.
pub(super) fn exactly_once(dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let mut cluster = nodes::start(dir, &[INPUT, OUTPUT])?;
    let (bootstrap, files) = (cluster.bootstrap(), dir.join("files"));
    let mut command = java_from("spark", &jvm_flags(640));
    command.args(OPENED.map(|package| format!("--add-opens=java.base/{package}=ALL-UNNAMED")));
    command.arg(format!("-Djava.io.tmpdir={}", dir.display())).current_dir(dir).env("SPARK_LOCAL_IP", "127.0.0.1");
    command.args(["SparkCopies", &bootstrap, INPUT, OUTPUT]).arg(&files).arg(dir.join("checkpoints"));
    let mut spark = Application::start(command, dir.join("spark.log"))?;
    let mut output = Output::follow(&bootstrap, OUTPUT, Sender::to_topic(&bootstrap)?)?;
    output.catch_up("the start")?;

    try_until(PATIENCE, || committed_numbers(&files))?;
    spark.restart(true)?;
    output.catch_up("the kill of Spark")?;
    nodes::kill_each(&mut cluster, |fault| output.catch_up(fault))?;

    let sent = output.finish()?;
    // Numbers that never come are violations in the verdict.
    let _ = try_until(PATIENCE, || match BTreeSet::from_iter(committed_numbers(&files)?).len() as u64 {
        found if found < sent => Err(io::Error::other("numbers are missing")),
        _ => Ok(()),
    });
    let in_files = committed_numbers(&files)?;
    let in_topic = Reader::committed(&bootstrap, OUTPUT)?.read_all()?;
    println!("frameworks:   {sent} numbers, {} in the files, {} in the topic", in_files.len(), in_topic.len());
    verdict.check("the files have every number exactly once", &not_once(in_files.into_iter(), sent));
    let distinct: BTreeSet<u64> = in_topic.iter().map(|record| record.number).collect();
    verdict.check("the topic has every number", &not_once(distinct.into_iter(), sent));
    spark.check_runs()?;
    nodes::check_logs(&cluster, verdict)
}

/// The numbers in the files that Spark's log of committed batches names; an error before the first of them.
fn committed_numbers(files: &Path) -> io::Result<Vec<u64>> {
    // A compacted entry of the log repeats the entries before it.
    let mut paths = BTreeSet::new();
    for entry in fs::read_dir(files.join("_spark_metadata"))? {
        let entry = entry?;
        // Checksums and unfinished entries are hidden files.
        if entry.file_name().to_string_lossy().starts_with('.') {
            continue;
        }
        // The first line is the version of the format.
        for line in fs::read_to_string(entry.path())?.lines().skip(1) {
            let file: Value = serde_json::from_str(line)?;
            paths.extend(file["path"].as_str().map(|path| path.trim_start_matches("file:").to_owned()));
        }
    }
    let mut numbers = Vec::new();
    for path in paths {
        for line in fs::read_to_string(path)?.lines() {
            numbers.push(line.parse().map_err(io::Error::other)?);
        }
    }
    if numbers.is_empty() { Err(io::Error::other("Spark has committed no number")) } else { Ok(numbers) }
}
