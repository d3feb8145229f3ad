//! `weir log`, on the directory of a real broker.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use tempfile::TempDir;

use super::CommandOutput;
use crate::broker::Broker;

const SEGMENT: &str = "data/orders-0/00000000000000000000.log";

/// A broker on `data` in a new folder, with three batches in `orders-0`.
fn broker_with_records() -> (Broker, TempDir) {
    let home = tempfile::tempdir().expect("a directory");
    let broker = Broker::start_with(&[format!("log.dirs={}", home.path().join("data").display())]);
    broker.produce("orders --create -k a -v one", b"").printed("");
    broker.produce("orders -k b -H source=web -z zstd --timestamp 1000", b"two\x1b[2J\xff\n").printed("");
    broker.produce("orders -k c --tombstone", b"").printed("");
    (broker, home)
}

fn command(home: &Path, line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_weir"));
    command.arg("log").args(line.split(' ')).current_dir(home);
    command
}

fn log(home: &Path, line: &str) -> CommandOutput {
    command(home, line).output().expect("weir starts").into()
}

/// The exit code of a command whose output has no reader.
fn code_without_reader(home: &Path, line: &str) -> Option<i32> {
    let (reader, writer) = std::io::pipe().expect("a pipe");
    drop(reader);
    let ended = command(home, line).stdout(writer).stderr(Stdio::piped()).output().expect("weir starts");
    assert_eq!(String::from_utf8_lossy(&ended.stderr), "");
    ended.status.code()
}

#[test]
fn records_are_shown_while_the_broker_runs_and_after_it() {
    let (broker, home) = broker_with_records();
    let home = home.path();
    let line = format!("dump {SEGMENT} --records --from 1 --to 1");
    let running = log(home, &line);
    let record =
        r"record offset=1 timestamp=1970-01-01T00:00:01.000Z key='b' value='two\x1b[2J\xff' headers='source':'web'";
    let [file, batch, shown] = running.out.lines().collect::<Vec<_>>()[..] else { panic!("{running:?}") };
    assert_eq!((file, shown), (SEGMENT, record));
    assert!(
        batch.starts_with("batch base_offset=1 last_offset=1 records=1 ") && batch.contains(" codec=zstd "),
        "{batch}"
    );
    assert_eq!(log(home, "verify data -o json").json()["in_use"], true);

    broker.stop();
    log(home, &line).printed(&running.out);
    let lines = log(home, "dump data/orders-0 --records -o json").json_lines();
    let of_kind = |kind: &str| lines.iter().filter(|line| line["kind"] == kind).collect::<Vec<_>>();
    let values: Vec<&Value> = of_kind("record").iter().map(|record| &record["value"]).collect();
    assert_eq!(json!(values), json!(["one", { "base64": "dHdvG1sySv8=" }, null]));
    assert_eq!(["batch", "producer", "time_index"].map(|kind| of_kind(kind).len()), [3, 3, 1]);
    log(home, "verify data/orders-0").printed("checked 1 partition, 1 segment, 3 records: no damage\n");
    assert_eq!(code_without_reader(home, "dump data --records"), Some(0));
}

#[test]
fn damage_is_named_with_its_place_and_fails_both_commands() {
    let (broker, home) = broker_with_records();
    let home = home.path();
    broker.stop();
    let second = log(home, &format!("dump {SEGMENT} -o json")).json_lines()[1]["position"].as_u64().expect("a number");
    let mut bytes = fs::read(home.join(SEGMENT)).expect("the segment");
    bytes[second as usize + 65] ^= 1;
    fs::write(home.join(SEGMENT), &bytes).expect("the segment");

    let verified = log(home, "verify data");
    assert_eq!(verified.code, Some(1), "{verified:?}");
    let place = format!("damage: {SEGMENT} at byte {second}: the batch of offsets 1 to 1 does not match its CRC");
    for words in [&place, "`weir partition move`", "1 error in data/orders-0"] {
        assert!(verified.out.contains(words), "{words:?} is not in {verified:?}");
    }
    let verified: Value = serde_json::from_str(&log(home, "verify data -o json").out).expect("JSON");
    assert_eq!(json!([verified["faults"], verified["findings"][0]["position"]]), json!([1, second]));
    assert_eq!(code_without_reader(home, "verify data"), Some(1));

    let dumped = log(home, &format!("dump {SEGMENT} --records"));
    let kinds: Vec<_> = dumped.out.lines().skip(1).filter_map(|line| line.split(' ').next()).collect();
    assert_eq!((dumped.code, kinds), (Some(1), vec!["batch", "record", "unreadable", "batch", "record"]));
    assert!(dumped.err.contains("weir log verify"), "{dumped:?}");
    assert_eq!(fs::read(home.join(SEGMENT)).expect("the segment"), bytes);
}

#[test]
fn the_metadata_log_is_decoded_without_credentials() {
    let (broker, home) = broker_with_records();
    broker.weir("user create alice -o json").json();
    broker.stop();
    let lines = log(home.path(), "dump data/__cluster_metadata-0 --records -o json").json_lines();
    let of_type = |name: &str| lines.iter().find(|line| line["type"] == name).unwrap_or_else(|| panic!("no {name}"));
    assert_eq!(of_type("TopicRecord")["name"], "orders");
    let fields: Vec<_> = of_type("UserScramCredentialRecord").as_object().expect("an object").keys().collect();
    assert_eq!(json!(fields), json!(["file", "iterations", "kind", "mechanism", "name", "offset", "type"]));
    assert!(lines.iter().all(|line| line["kind"] != "record" && line["type"] != "unknown"), "{lines:?}");
}

#[test]
fn wrong_paths_and_ranges_are_refused() {
    let home = tempfile::tempdir().expect("a directory");
    fs::write(home.path().join("copy.log"), "").expect("a file");
    log(home.path(), "dump copy.log").failed(1, &["copy.log is not named like", "00000000000000000000.log"]);
    log(home.path(), "verify absent").failed(1, &["cannot read absent", "log.dirs"]);
    log(home.path(), "verify .").failed(1, &["neither a log directory nor"]);
    log(home.path(), "dump . --from 2 --to 1").failed(2, &["--from 2 is after --to 1"]);
}
