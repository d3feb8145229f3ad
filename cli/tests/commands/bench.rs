//! `weir bench` with small loads, and what it leaves behind: nothing.

use std::process::{Command, Stdio};

use serde_json::Value;
use weir_wait::until;

use crate::broker::Broker;
use crate::commands::CommandOutput;

#[test]
fn producing_tells_rates_and_latencies_and_leaves_no_topic() {
    let broker = Broker::start();
    let line = "bench produce --records 5000 --partitions 2 --producers 2 -z lz4 --payload text -o json";
    let result = broker.weir(line).json();
    assert_eq!((&result["records"], &result["bytes"]), (&5000.into(), &(5000 * 1024).into()));
    let latency = |name: &str| result["latency_ms"][name].as_f64().expect("a latency");
    assert!(latency("p50") > 0.0 && latency("p50") <= latency("max"), "{result}");
    broker.weir("topic list -o json").printed("[]\n");
}

#[test]
fn a_rate_is_kept_and_records_are_read_while_they_are_written() {
    let broker = Broker::start();
    for action in ["produce", "consume"] {
        let result = broker.weir(&format!("bench {action} --rate 400 --duration 500ms --linger 5ms -o json")).json();
        assert_eq!((&result["records"], &result["late_records"]), (&200.into(), &0.into()), "{result}");
        assert!(result["seconds"].as_f64().is_some_and(|seconds| seconds > 0.45), "{result}");
        assert!(result["latency_ms"]["p99_9"].is_number(), "{result}");
    }
}

#[test]
fn a_topic_is_filled_and_read() {
    let broker = Broker::start();
    let result = broker.weir("bench consume --records 5000 --record-size 100 -o json").json();
    assert_eq!((&result["records"], &result["latency_ms"]), (&5000.into(), &Value::Null));
    let table = broker.weir("bench consume --records 10");
    assert!(table.out.starts_with("RECORDS  SECONDS"), "{table:?}");
    broker.weir("topic list -o json").printed("[]\n");
}

#[test]
fn a_topic_of_the_user_is_used_and_kept() {
    let broker = Broker::start();
    broker.weir("topic create t -p 1 -o json").json();
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(file.path(), "one\ntwo\n").expect("a file");
    let path = file.path().display();
    broker.weir(&format!("bench produce --topic t --records 3 --payload-file {path} -o json")).json();
    broker.weir("consume t --from earliest -e").printed("one\ntwo\none\n");
    assert_eq!(broker.weir("bench consume --topic t -o json").json()["records"], 3);
    broker.weir("bench consume --topic t --rate 5").failed(2, &["--rate", "--topic"]);
    broker.weir("bench produce --topic tt").failed(1, &["there is no topic tt"]);
}

#[test]
fn an_interrupted_run_tells_what_it_measured_and_deletes_its_topic() {
    let broker = Broker::start();
    let mut bench = Command::new(env!("CARGO_BIN_EXE_weir"));
    bench.args([
        "bench",
        "produce",
        "--rate",
        "100",
        "--duration",
        "1h",
        "--bootstrap",
        broker.address(),
        "-o",
        "json",
    ]);
    let bench = bench.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("weir starts");
    let end = || {
        let topics = broker.weir("topic list -o json").json();
        let name = topics[0]["name"].as_str()?.to_owned();
        let described = broker.weir(&format!("topic describe {name} -o json")).json();
        described[0]["partitions"][0]["end_offset"].as_i64()
    };
    until("a record is written", || end().is_some_and(|end| end > 0));
    let interrupted = Command::new("kill").args(["-INT", &bench.id().to_string()]).status().expect("kill runs");
    assert!(interrupted.success());
    let said: CommandOutput = bench.wait_with_output().expect("weir ends").into();
    assert!(said.json()["records"].as_u64().is_some_and(|records| records > 0), "{said:?}");
    broker.weir("topic list -o json").printed("[]\n");
}

#[test]
fn a_refused_record_ends_the_run_and_its_topic() {
    let broker = Broker::start();
    broker.weir("bench produce --record-size 2MiB").failed(1, &["MESSAGE_TOO_LARGE"]);
    broker.weir("topic list -o json").printed("[]\n");
}
