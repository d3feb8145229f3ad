//! Added processes whose node starts in another way than before. Each partition has one replica.

use std::fs;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;
use weir_tests::scaling::Scaling;
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::{paths, ports};
use weir_wait::{PATIENCE, matching, until};

const RECORDS: usize = 20;

/// The output of a command of `weir`.
fn output(node: &Weir, arguments: &str) -> String {
    let mut command = Command::new(paths::weir_binary());
    let output = command.args(arguments.split(' ')).args(["--bootstrap", &node.bootstrap()]).output().unwrap();
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
}

/// Repeats a command until its output has all of `words`, and returns that output.
#[track_caller]
fn until_it_says(node: &Weir, arguments: &str, words: &[&str]) -> String {
    until(&format!("{words:?}"), || {
        matching(output(node, arguments), |said| words.iter().all(|words| said.contains(words)))
    })
}

/// Writes records to a node and its added broker, and stops them.
fn stopped_cluster(dir: &Path) -> WeirOptions {
    let mut options = WeirOptions::new(dir).unwrap().with_setting("serverless.enable=true");
    // The node takes the next port for its controller.
    options.port = ports::free_run(2).unwrap();
    let node = Weir::start_ready(options).unwrap();
    let scaling = Scaling::new(&node.bootstrap(), dir);
    scaling.set("serverless.brokers.min", 2).unwrap();
    scaling.wait_for(PATIENCE, |status| status.brokers.iter().filter(|it| it.in_service).count() == 2).unwrap();
    output(&node, "topic create orders --partitions 2");
    for partition in 0..2 {
        let line = format!("seq {} | \"$0\" produce orders --partition {partition} --bootstrap $1", RECORDS / 2);
        let mut shell = Command::new("sh");
        assert!(shell.args(["-c", &line]).arg(paths::weir_binary()).arg(node.bootstrap()).status().unwrap().success());
    }
    node.stop().unwrap()
}

#[track_caller]
fn check_health(node: &Weir, cause: &str) {
    let health = until_it_says(node, "health", &[cause, "without a leader: orders-"]);
    assert!(["--unclean", "drain", "unregister"].iter().all(|advice| !health.contains(advice)), "{health}");
}

#[track_caller]
fn check_records(node: &Weir) {
    until_it_says(node, "health", &["all is well"]);
    let records = output(node, "consume orders --from earliest --exit-at-end");
    assert_eq!(records.lines().filter(|line| line.parse::<usize>().is_ok()).count(), RECORDS, "{records}");
}

#[test]
fn a_broker_whose_folder_was_left_behind_waits_for_it() {
    let temporary = TempDir::new().unwrap();
    let dir = temporary.path().canonicalize().unwrap();
    let options = stopped_cluster(&dir);
    fs::rename(dir.join("data"), dir.join("new")).unwrap();
    let mut node = Weir::start_ready(options.with_setting(&format!("log.dirs={}", dir.join("new").display()))).unwrap();
    let (old, new) = (dir.join("data-brokers"), dir.join("new-brokers"));
    let names = [old.to_str().unwrap(), new.to_str().unwrap()];
    check_health(&node, names[1]);
    until_it_says(&node, "cluster autoscale", &names);
    assert!(node.process().log_tail(usize::MAX).contains(names[1]));
    assert!(!new.exists());
    fs::rename(old, new).unwrap();
    check_records(&node);
    node.stop().unwrap();
}

#[test]
fn a_start_without_the_mode_is_named_as_the_cause() {
    let dir = TempDir::new().unwrap();
    let options = stopped_cluster(dir.path());
    let node = Weir::start_ready(options.with_setting("serverless.enable=false")).unwrap();
    check_health(&node, "this node runs without --mode serverless");
    let node = Weir::start_ready(node.stop().unwrap().with_setting("serverless.enable=true")).unwrap();
    check_records(&node);
    node.stop().unwrap();
}
