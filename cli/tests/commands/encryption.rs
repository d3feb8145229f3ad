//! Encryption at rest on a real broker, whose disks are searched for what it was told.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use tempfile::TempDir;
use weir_wait::{matching, until};

use super::CommandOutput;
use crate::broker::Broker;

const OLD_KEY: &str = "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=";
const NEW_KEY: &str = "AgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgI=";

/// A record's text, a user's name, a topic's setting, and a group's name.
const TOLD: [&str; 4] = ["text-of-a-record", "name-of-a-user", "86400123456", "name-of-a-group"];

/// A node's folder, with a log directory and another for the metadata.
struct Home(TempDir);

impl Home {
    fn new() -> Self {
        Self(TempDir::new().unwrap())
    }

    fn settings(&self, more: &[String]) -> Vec<String> {
        let home = self.0.path().display();
        let own = [format!("log.dirs={home}/data"), format!("metadata.log.dir={home}/metadata")];
        // A plain segment that the cleaner has replaced would stay for a minute.
        let quick = ["group.initial.rebalance.delay.ms=0", "log.segment.delete.delay.ms=0"].map(str::to_owned);
        [&own[..], &quick, more].concat()
    }

    fn start(&self, keys: &[&str]) -> Broker {
        Broker::start_with(&self.settings(&key_setting(keys)))
    }

    fn weir(&self, arguments: &[&str], keys: &[&str]) -> CommandOutput {
        let mut command = Command::new(env!("CARGO_BIN_EXE_weir"));
        command.args(arguments).current_dir(self.0.path()).stdin(Stdio::null());
        command.envs((!keys.is_empty()).then(|| ("WEIR_ENCRYPTION_KEY", keys.join(",")))).output().unwrap().into()
    }

    /// Runs a start that must fail.
    fn serve(&self, keys: &[&str]) -> CommandOutput {
        let settings = self.settings(&["listeners=PLAINTEXT://127.0.0.1:0".to_owned(), "http.listener=".to_owned()]);
        let options = settings.iter().flat_map(|setting| ["-o", setting]);
        self.weir(&["serve"].into_iter().chain(options).collect::<Vec<_>>(), keys)
    }

    fn files(&self) -> BTreeMap<PathBuf, Vec<u8>> {
        let (mut files, mut folders) = (BTreeMap::new(), vec![self.0.path().to_owned()]);
        while let Some(folder) = folders.pop() {
            for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
                if path.is_dir() {
                    folders.push(path);
                } else if !path.ends_with(".weir-spare-room") {
                    files.insert(path.clone(), fs::read(path).unwrap());
                }
            }
        }
        files
    }

    /// The texts of [`TOLD`] that some file holds in the clear.
    fn readable(&self) -> Vec<&'static str> {
        let files: Vec<_> = self.files().values().map(|bytes| String::from_utf8_lossy(bytes).into_owned()).collect();
        TOLD.into_iter().filter(|told| files.iter().any(|text| text.contains(told))).collect()
    }
}

fn key_setting(keys: &[&str]) -> Vec<String> {
    Vec::from_iter((!keys.is_empty()).then(|| format!("encryption.key={}", keys.join(","))))
}

/// More than a broker copies into an answer, so that it would go by `sendfile`.
fn records() -> String {
    (0..2_000).map(|number| format!("{} {number}\n", TOLD[0])).collect()
}

fn tell(broker: &Broker) {
    broker.weir(&format!("topic create orders -p 1 -c retention.ms={} -o json", TOLD[2])).json();
    broker.weir(&format!("user create {} -o json", TOLD[1])).json();
    broker.produce("orders", records().as_bytes()).printed("");
    broker.weir(&format!("consume orders --group {} --from earliest --exit-at-end", TOLD[3])).printed(&records());
}

fn check(broker: &Broker, name: &str) -> Value {
    let report: Value = serde_json::from_str(&broker.weir("security check -o json").out).unwrap();
    report["checks"].as_array().unwrap().iter().find(|check| check["check"] == name).unwrap().clone()
}

fn is_segment(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "log")
}

#[test]
fn nothing_that_a_node_is_told_can_be_read_from_its_disks_without_the_key() {
    let home = Home::new();
    let broker = home.start(&[OLD_KEY]);
    tell(&broker);
    assert!(!broker.kill().concat().contains(&OLD_KEY[..12]));
    assert_eq!(home.readable(), [""; 0]);

    let before = home.files();
    home.serve(&[]).failed(1, &["no key is given", "encryption.key.file", "nothing in it was changed"]);
    let wrong = home.serve(&[NEW_KEY]);
    wrong.failed(1, &["is not among those given", "nothing in it was changed"]);
    assert!(home.files() == before && !wrong.err.contains(&NEW_KEY[..12]));

    home.weir(&["log", "verify", "data"], &[]).failed(1, &["no key is given", "--key-file"]);
    home.weir(&["log", "dump", "data/orders-0"], &[NEW_KEY]).failed(1, &["is not among those given"]);
    assert_eq!(home.weir(&["log", "verify", "data", "metadata", "-o", "json"], &[OLD_KEY]).json()["faults"], 0);
    let command = format!("echo {OLD_KEY}");
    let dumped = home.weir(&["log", "dump", "data", "metadata", "--records", "--key-command", &command], &[]);
    assert!(TOLD.iter().all(|told| dumped.out.contains(told)), "{}", dumped.err);

    home.start(&[NEW_KEY, OLD_KEY]).stop();
    let after = home.files();
    assert!(before.iter().filter(|(path, _)| is_segment(path)).all(|(path, bytes)| after[path] == *bytes));
    home.serve(&[OLD_KEY]).failed(1, &["is not among those given"]);
    home.start(&[NEW_KEY]).weir("consume orders --from earliest --exit-at-end").printed(&records());
}

#[test]
fn a_node_that_gets_a_key_encrypts_what_it_has_and_names_what_is_left() {
    let home = Home::new();
    let broker = home.start(&[]);
    tell(&broker);
    assert_eq!(check(&broker, "master-keys")["objects"], json!(["broker 1"]));
    broker.stop();
    assert_eq!(home.readable(), TOLD);
    let stray = home.0.path().join(format!("data/old-0.{:032}-stray", 1));
    fs::create_dir(&stray).unwrap();
    fs::write(stray.join(format!("{:020}.log", 0)), "12345").unwrap();

    let broker = home.start(&[OLD_KEY]);
    assert_eq!(check(&broker, "master-keys")["verdict"], "well");
    let left = json!(["5 bytes of stray folders (broker 1)"]);
    until("only the stray folder is plain", || matching(check(&broker, "plain-data"), |it| it["objects"] == left));
    fs::remove_dir_all(stray).unwrap();
    assert_eq!(check(&broker, "plain-data")["verdict"], "well");
    broker.produce("orders", records().as_bytes()).printed("");
    broker.kill();
    assert_eq!(home.readable(), [""; 0]);
    let broker = home.start(&[OLD_KEY]);
    broker.weir("consume orders --from earliest --exit-at-end").printed(&records().repeat(2));
    broker.weir(&format!("consume orders --group {} --exit-at-end", TOLD[3])).printed(&records());
    assert!(broker.weir("user list").out.contains(TOLD[1]));
}

#[test]
fn a_segment_that_is_decrypted_and_put_back_is_encrypted_again() {
    let home = Home::new();
    let broker = home.start(&[OLD_KEY]);
    broker.produce("orders --create", records().as_bytes()).printed("");
    broker.stop();
    let folder = home.0.path().join("data/orders-0");
    let segment = home.files().into_keys().find(|path| path.starts_with(&folder) && is_segment(path)).unwrap();
    let plain = fs::File::create(folder.join(format!("{:020}.log", 0))).unwrap();
    let mut decrypt = Command::new(env!("CARGO_BIN_EXE_weir"));
    decrypt.args(["log", "decrypt"]).arg(&segment).env("WEIR_ENCRYPTION_KEY", OLD_KEY).stdout(plain);
    assert!(decrypt.status().unwrap().success());
    fs::remove_file(segment).unwrap();
    assert_eq!(home.readable(), [TOLD[0]]);
    let broker = home.start(&[OLD_KEY]);
    until("the segment is encrypted", || matching(check(&broker, "plain-data"), |it| it["verdict"] == "well"));
    broker.weir("consume orders --from earliest --exit-at-end").printed(&records());
}
