//! A feature costs nothing until it is used: the threads of a node, and their sleep.

use std::collections::BTreeMap;
use std::fs;
use std::thread::sleep;
use std::time::Duration;

use tempfile::TempDir;
use weir_protocol::error_code::ErrorCode;
use weir_tests::transactional::{Protocol, Transactional};
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::{NewTopic, Wire};
use weir_wait::{PATIENCE, matching, until};

/// The threads of a node without settings, besides the main thread and one network thread for each processor.
const AT_START: [&str; 9] = [
    "controller",
    "metadata-flush",
    "weir-commit-0",
    "weir-files",
    "weir-flush-0",
    "weir-housekeep",
    "weir-http",
    "weir-replicas",
    "weir-side",
];
/// Longer than the time between two searches for hanging transactions.
const QUIET: Duration = Duration::from_secs(4);

/// The name of each thread but the main one and those of the network, with the number of times that it has gone to sleep.
fn threads(pid: u32) -> BTreeMap<String, u64> {
    let tasks = fs::read_dir(format!("/proc/{pid}/task")).unwrap().flatten();
    let others = tasks.filter(|task| task.file_name() != *pid.to_string());
    let described = others.filter_map(|task| {
        let status = fs::read_to_string(task.path().join("status")).ok()?;
        let field = |name| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
        Some((field("Name:")?.to_owned(), field("voluntary_ctxt_switches:")?.parse().ok()?))
    });
    described.filter(|(name, _)| !name.starts_with("weir-net-")).collect()
}

/// Waits until the node has the threads of its start and `added`, and no other. A new thread takes a moment to name itself.
fn expect_threads(pid: u32, added: &[&str]) {
    let mut expected = [&AT_START[..], added].concat();
    expected.sort_unstable();
    until(&format!("the threads {expected:?}"), || matching(threads(pid), |found| found.keys().eq(&expected)));
}

#[test]
fn the_threads_of_a_feature_start_at_its_first_use_and_sleep_after_it() {
    let dir = TempDir::new().unwrap();
    let mut weir = Weir::start(WeirOptions::new(dir.path()).unwrap()).unwrap();
    let (pid, mut wire) = (weir.process().pid(), Wire::connect(&weir.bootstrap()).unwrap());
    wire.create_topics(&[NewTopic { name: "orders".to_owned(), partitions: 1, configs: &[] }]).unwrap();
    wire.wait_for_leaders("orders", 1).unwrap();
    expect_threads(pid, &[]);

    let mut producer = Transactional::start(&weir.bootstrap(), "app", "orders", Protocol::TWO, PATIENCE).unwrap();
    producer.write(&[0], b"one").unwrap();
    assert_eq!(producer.end(true).unwrap(), ErrorCode::None);
    // The coordinator's topic is compacted.
    expect_threads(pid, &["weir-clean-0", "weir-hanging", "weir-markers", "weir-timers"]);

    let sleeps = || threads(pid)["weir-hanging"];
    until("the search for hanging transactions rests", || {
        let before = sleeps();
        sleep(QUIET);
        sleeps() == before
    });
}
