//! Data directories that Weir must not open: those of another program or a newer release, and those with other files.
//! The start is refused. Its error names the directory and a remedy, and advises to delete nothing. No file is changed,
//! nor its modification time.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use tempfile::TempDir;
use weir_tests::weir::{Weir, WeirOptions};

/// Each file and folder below a directory, with its content and the time of its last change.
type Contents = BTreeMap<PathBuf, (SystemTime, Option<Vec<u8>>)>;

fn contents(directory: &Path) -> Contents {
    let mut found = Contents::new();
    let mut folders = vec![directory.to_path_buf()];
    while let Some(folder) = folders.pop() {
        let changed = |path: &Path| fs::metadata(path).and_then(|metadata| metadata.modified()).expect("a time");
        found.insert(folder.clone(), (changed(&folder), None));
        for entry in fs::read_dir(&folder).expect("a folder") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                folders.push(path)
            } else {
                drop(found.insert(path.clone(), (changed(&path), Some(fs::read(&path).expect("a file")))))
            }
        }
    }
    found
}

fn write(directory: &Path, files: &[(&str, &str)]) {
    for (name, text) in files {
        let path = directory.join(name);
        fs::create_dir_all(path.parent().expect("a folder")).expect("made");
        fs::write(path, text).expect("written");
    }
}

fn options(dir: &TempDir) -> WeirOptions {
    WeirOptions::new(dir.path()).expect("free ports")
}

/// Starts a broker that must refuse `directory`, and checks its message and that it has changed no file.
#[track_caller]
fn check(options: &WeirOptions, directory: &Path, words: &[&str]) {
    let before = contents(&options.dir);
    let (status, said) = options.start_refused().expect("the broker ends");
    assert_eq!(status.code(), Some(1), "{said}");
    let sentence = said.lines().last().and_then(|line| line.strip_prefix("weir: ")).expect("a reason");
    assert!(sentence.contains(&directory.display().to_string()), "{sentence}");
    assert!(words.iter().all(|words| sentence.contains(words)), "{sentence}");
    assert!(!["delete", "remove", "damaged"].iter().any(|advice| sentence.contains(advice)), "{sentence}");
    let mut after = contents(&options.dir);
    // The harness writes its own log here.
    after.get_mut(&options.dir).expect("the folder of the test").0 = before[&options.dir].0;
    assert!(before == after, "something was changed");
}

/// Writes a shortened data directory of an Apache Kafka 4 node that is broker and controller.
fn kafkas_directory(directory: &Path) {
    let vote = r#"{"clusterId":"","leaderId":1,"leaderEpoch":1,"votedId":-1,"appliedOffset":0,"currentVoters":[{"voterId":1}],"data_version":0}"#;
    write(
        directory,
        &[
            (
                "meta.properties",
                "#\n#Fri Dec 18 02:23:31 UTC 2026\nnode.id=1\ndirectory.id=Up9OmLz2gL-SkfF53DOIeQ\nversion=1\ncluster.id=4L6g3nShT-eMCtK--X86sw\n",
            ),
            ("__cluster_metadata-0/quorum-state", vote),
            ("__cluster_metadata-0/partition.metadata", "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ"),
            ("__cluster_metadata-0/00000000000000000000.log", "records"),
            ("orders-0/00000000000000000000.log", "records"),
            ("replication-offset-checkpoint", "0\n0\n"),
        ],
    );
}

const KAFKA: [&str; 4] = ["Apache Kafka", "log.dirs", "MirrorMaker 2", "nothing in it was changed"];

#[test]
fn a_directory_of_apache_kafka_is_left_to_it() {
    let dir = TempDir::new().expect("a directory");
    let options = options(&dir);
    let data = options.data_dir();
    kafkas_directory(&data);
    check(&options, &data, &KAFKA);
    // These files remain if Weir has once taken the directory over as far as the metadata log.
    let meta = data.join("meta.properties");
    let rewritten = "cluster.id=4L6g3nShT-eMCtK--X86sw\ndirectory.id=Up9OmLz2gL-SkfF53DOIeQ\nnode.id=1\nversion=1\n";
    fs::write(&meta, format!("{rewritten}weir.metadata.log.id=Up9OmLz2gL-SkfF53DOIeQ\n")).expect("written");
    write(&data, &[(".lock", ""), (".weir-boot-id", "another")]);
    check(&options, &data, &KAFKA);
}

#[test]
fn a_directory_of_apache_kafka_beside_others_leaves_them_all_as_they_were() {
    let dir = TempDir::new().expect("a directory");
    let [fresh, kafkas] = ["fresh", "kafkas"].map(|name| dir.path().join(name));
    kafkas_directory(&kafkas);
    fs::remove_dir_all(kafkas.join("__cluster_metadata-0")).expect("removed");
    let both = format!("log.dirs={},{}", fresh.display(), kafkas.display());
    check(&options(&dir).with_setting(&both), &kafkas, &KAFKA);
    let metadata = format!("metadata.log.dir={}", kafkas.display());
    check(&options(&dir).with_setting(&metadata), &kafkas, &["Apache Kafka", "metadata.log.dir"]);
}

#[test]
fn directories_of_older_kafka_and_of_other_programs_are_known() {
    let dir = TempDir::new().expect("a directory");
    let data = options(&dir).data_dir();
    write(
        &data,
        &[("meta.properties", "#\nbroker.id=0\nversion=0\n"), ("orders-0/00000000000000000000.log", "records")],
    );
    check(&options(&dir), &data, &["Apache Kafka", "ZooKeeper", "MirrorMaker 2"]);
    fs::remove_file(data.join("meta.properties")).expect("removed");
    check(&options(&dir), &data, &["orders-0", "no meta.properties"]);
    fs::remove_dir_all(&data).expect("removed");
    write(&data, &[("redpanda/kvstore/0_0/0-0-v1.log", "records"), ("pid.lock", "")]);
    check(&options(&dir), &data, &["Redpanda", "MirrorMaker 2"]);
}

#[test]
fn a_directory_of_a_newer_release_is_left_to_it() {
    let dir = TempDir::new().expect("a directory");
    let options = Weir::start(options(&dir)).expect("the broker starts").stop().expect("the broker stops");
    let data = options.data_dir();
    // As if the machine had been restarted since.
    fs::write(data.join(".weir-boot-id"), "another\n").expect("written");
    let vote = data.join("__cluster_metadata-0/quorum-state");
    let changed = fs::read_to_string(&vote).expect("a vote").replace("\"data_version\":1", "\"data_version\":2");
    fs::write(&vote, changed).expect("written");
    check(&options, &vote, &["a newer build wrote it"]);
    let meta = data.join("meta.properties");
    fs::write(&meta, fs::read_to_string(&meta).expect("a file").replace("version=1", "version=2")).expect("written");
    check(&options, &data, &["newer release", "choose another directory in log.dirs"]);
}

#[test]
fn a_fresh_directory_may_hold_what_version_control_and_file_systems_put_there() {
    let dir = TempDir::new().expect("a directory");
    let options = options(&dir);
    write(&options.data_dir(), &[(".gitkeep", ""), (".DS_Store", "x"), ("lost+found/.keep", "")]);
    Weir::start(options).expect("the broker starts").stop().expect("the broker stops");
}
