//! Operations on the log directories of real processes: a move that is taken back in its last step, folders that are
//! removed, and directories that are restored from a backup.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;
use std::{fs, thread};

use bytes::Bytes;
use tempfile::TempDir;
use weir_protocol::compression::Codec;
use weir_protocol::records::{BatchBuilder, RecordIter, batches};
use weir_tests::cluster::{Cluster, NodeOptions, Roles};
use weir_tests::hold_points::HoldPoints;
use weir_tests::paths;
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, matching, until};

/// Time for which a request that has to wait is seen not to end.
const HELD: Duration = Duration::from_millis(500);
const TOPIC: &str = "orders";

/// A key and its value, or `None` for a tombstone.
type Record = (String, Option<String>);

/// Nodes with two log directories each. The first one holds the metadata log.
struct Nodes {
    cluster: Cluster,
    points: HoldPoints,
    dir: TempDir,
}

impl Nodes {
    fn start(roles: &[Roles]) -> Self {
        let dir = TempDir::new().unwrap();
        let points = HoldPoints::new(&dir.path().join("points")).unwrap();
        let mut nodes = NodeOptions::of(dir.path(), roles, &["log.cleaner.backoff.ms=200".to_owned()]).unwrap();
        for node in &mut nodes {
            let dirs = [0, 1].map(|index| log_dir(dir.path(), node.id, index).display().to_string());
            node.settings.push(format!("log.dirs={}", dirs.join(",")));
            node.environment.push(points.variable());
        }
        Self { cluster: Cluster::of(nodes).unwrap(), points, dir }
    }

    fn log_dir(&self, id: i32, index: usize) -> PathBuf {
        log_dir(self.dir.path(), id, index)
    }

    /// The index of the directory that has the partition.
    fn lies_in(&self, id: i32) -> usize {
        let has_it = |index: &usize| self.log_dir(id, *index).join("orders-0").exists();
        until("the partition has a folder", || (0..2).find(has_it))
    }

    /// Runs a command of `weir`, and returns whether it succeeded and what it printed.
    fn weir(&self, line: &str) -> (bool, String) {
        weir(&self.cluster.bootstrap(), line)
    }

    #[track_caller]
    fn run(&self, line: &str) {
        let (is_done, said) = self.weir(line);
        assert!(is_done, "{line}: {said}");
    }

    fn leader(&self) -> Option<Wire> {
        let leader = self.cluster.watch().partitions(TOPIC).ok()?.first()?.leader;
        Wire::connect(self.cluster.bootstrap().split(',').nth(usize::try_from(leader - 1).ok()?)?).ok()
    }

    fn write(&self, key: &str, value: Option<&str>) {
        // With a producer id of its own, a retry after a change of the leader adds no second record.
        static NEXT_PRODUCER: AtomicI64 = AtomicI64::new(0);
        let mut batch = BatchBuilder::new(Codec::None).producer(NEXT_PRODUCER.fetch_add(1, Ordering::Relaxed), 0, 0);
        batch.append(weir_protocol::clock::now_ms(), Some(key.as_bytes()), value.map(str::as_bytes), &[]).unwrap();
        let batch = batch.build().unwrap().freeze();
        until("a write", || {
            self.leader()?.produce(TOPIC, 0, batch.clone()).ok().filter(|answer| answer.error_code == 0)
        });
    }

    /// Every record that the leader has.
    fn read(&self) -> Vec<Record> {
        let text = |bytes: Bytes| String::from_utf8(bytes.to_vec()).unwrap();
        let (mut all, mut next) = (Vec::new(), 0);
        loop {
            let answer =
                until("a read", || self.leader()?.fetch(TOPIC, 0, next, 1 << 20).ok().filter(|it| it.error_code == 0));
            let bytes = answer.records.unwrap_or_default();
            for (header, batch) in batches(&bytes).map(Result::unwrap) {
                let records = RecordIter::new(bytes.slice_ref(batch), 1 << 20).unwrap().map(Result::unwrap);
                all.extend(records.map(|record| (text(record.key.unwrap()), record.value.map(text))));
                next = header.next_offset();
            }
            if next >= answer.high_watermark {
                return all;
            }
        }
    }

    fn back_up(&self, path: &Path) {
        copy(path, &self.dir.path().join("backup"));
    }

    fn restore(&self, path: &Path) {
        fs::remove_dir_all(path).unwrap();
        copy(&self.dir.path().join("backup"), path);
    }

    fn node(&mut self, id: i32) -> &mut weir_tests::cluster::Node {
        let place = self.cluster.place_of(id).unwrap();
        self.cluster.node(place)
    }

    /// Stops a node, calls `act`, and starts the node again.
    fn while_stopped(&mut self, id: i32, act: impl FnOnce(&Self)) {
        self.node(id).stop().unwrap();
        act(self);
        self.node(id).start(PATIENCE).unwrap();
    }

    fn until_whole(&self) {
        self.cluster.watch().wait_until_whole(TOPIC, PATIENCE).unwrap();
    }
}

fn log_dir(dir: &Path, id: i32, index: usize) -> PathBuf {
    dir.join(format!("disks-{id}")).join(index.to_string())
}

fn weir(bootstrap: &str, line: &str) -> (bool, String) {
    let mut command = Command::new(paths::weir_binary());
    let output = command.args(line.split(' ')).args(["--bootstrap", bootstrap]).output().unwrap();
    (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}

fn records(records: &[(&str, &str)]) -> Vec<Record> {
    records.iter().map(|(key, value)| ((*key).to_owned(), Some((*value).to_owned()))).collect()
}

#[test]
fn a_move_that_is_taken_back_in_its_last_step_ends_where_it_began_with_every_record() {
    for point in ["move-dir-before-rename", "move-dir-after-rename"] {
        let mut nodes = Nodes::start(&[Roles::Combined]);
        nodes.run("topic create orders");
        nodes.write("before", Some("1"));
        let (origin, bootstrap) = (nodes.lies_in(1), nodes.cluster.bootstrap());
        let [back, away] = [origin, 1 - origin].map(|index| nodes.log_dir(1, index));
        let move_to =
            |dir: &Path| weir(&bootstrap, &format!("partition move-dir orders-0 --broker 1 --to {}", dir.display()));
        let hold = nodes.points.hold(point).unwrap();
        thread::scope(|scope| {
            scope.spawn(|| move_to(&away));
            hold.wait_until_reached(PATIENCE).unwrap();
            let taken_back = scope.spawn(|| move_to(&back));
            thread::sleep(HELD);
            hold.release();
            let (is_done, said) = taken_back.join().unwrap();
            assert!(is_done, "{said}");
        });
        until("the replica is back", || back.join("orders-0").exists() && !away.join("orders-0").exists());
        nodes.write("after", Some("2"));
        nodes.while_stopped(1, |_| {});
        assert_eq!(nodes.read(), records(&[("before", "1"), ("after", "2")]), "{point}");
        nodes.run("health");
    }
}

#[test]
fn a_replica_whose_folder_is_gone_is_not_well() {
    let mut nodes = Nodes::start(&[Roles::Combined]);
    nodes.run("topic create orders");
    nodes.write("key", Some("1"));
    let folder = nodes.log_dir(1, nodes.lies_in(1)).join("orders-0");
    let aside = nodes.dir.path().join("aside");
    fs::rename(&folder, &aside).unwrap();
    let (is_well, said) = nodes.weir("health");
    assert!(!is_well && said.contains(&format!("its folder {} is gone", folder.display())), "{said}");
    fs::rename(&aside, &folder).unwrap();
    nodes.run("health");

    nodes.while_stopped(1, |_| fs::remove_dir_all(&folder).unwrap());
    until("health names the folder", || {
        nodes.weir("health").1.contains("the folder of orders-0 was gone at the start")
    });
    assert!(!nodes.weir("health").0);
}

#[test]
fn an_only_replica_that_a_restored_directory_lacks_is_not_well() {
    let mut nodes = Nodes::start(&[Roles::Combined]);
    nodes.run("topic create orders");
    nodes.write("key", Some("1"));
    let move_to = |nodes: &Nodes, index| {
        nodes.run(&format!("partition move-dir orders-0 --broker 1 --to {}", nodes.log_dir(1, index).display()));
        until("the replica has moved", || !nodes.log_dir(1, 1 - index).join("orders-0").exists());
    };
    move_to(&nodes, 0);
    let disk = nodes.log_dir(1, 1);
    nodes.while_stopped(1, |nodes| nodes.back_up(&disk));
    move_to(&nodes, 1);
    nodes.while_stopped(1, |nodes| nodes.restore(&disk));
    until("health names the folder", || {
        nodes.weir("health").1.contains("orders-0 had no folder after a power cut or a restore of a disk")
    });
    assert!(!nodes.weir("health").0);
}

#[test]
fn a_restored_replica_brings_no_deleted_key_back() {
    // The policy at the time of the restore does not matter.
    for policy in ["compact", "delete"] {
        let mut nodes = Nodes::start(&[Roles::Combined; 3]);
        nodes.run("topic create orders -r 3 -c cleanup.policy=compact -c delete.retention.ms=1");
        nodes.write("deleted", Some("old"));
        nodes.until_whole();
        let disk = nodes.log_dir(3, nodes.lies_in(3));
        nodes.while_stopped(3, |nodes| nodes.back_up(&disk));
        nodes.until_whole();
        nodes.write("deleted", None);
        nodes.write("kept", Some("1"));
        let expected = records(&[("kept", "1")]);
        for leader_first in ["1,2,3", "2,3,1"] {
            nodes.run(&format!("partition move orders-0={leader_first}"));
            nodes.cluster.watch().return_leaders(TOPIC, PATIENCE).unwrap();
            until("the tombstone is gone", || nodes.weir("topic clean orders --wait").0 && nodes.read() == expected);
        }
        nodes.run(&format!("topic alter orders --set cleanup.policy={policy}"));
        nodes.while_stopped(3, |nodes| nodes.restore(&disk));
        nodes.until_whole();
        nodes.run("partition move orders-0=3,1,2");
        nodes.cluster.watch().return_leaders(TOPIC, PATIENCE).unwrap();
        assert_eq!(nodes.read(), expected, "{policy}");
    }
}

#[test]
fn a_replica_that_was_only_stopped_keeps_its_log_although_the_leader_has_compacted_meanwhile() {
    let mut nodes = Nodes::start(&[Roles::Combined; 3]);
    nodes.run("topic create orders -r 3 -c cleanup.policy=compact");
    nodes.write("kept", Some("1"));
    nodes.until_whole();
    nodes.while_stopped(3, |nodes| {
        ["1", "2", "3"].iter().for_each(|value| nodes.write("overwritten", Some(value)));
        until("the leader has compacted", || {
            nodes.weir("topic clean orders");
            nodes.read().len() < 4
        });
    });
    nodes.until_whole();
    assert_eq!(nodes.cluster.complaints(&["copied again"]).unwrap(), Vec::<String>::new());
}

#[test]
fn a_restored_replica_does_not_lead_although_it_was_the_last_one_in_sync() {
    for (is_taken_live, is_restored_whole) in [(false, false), (true, true)] {
        let mut nodes = Nodes::start(&[Roles::Combined, Roles::Combined, Roles::Combined, Roles::Broker]);
        nodes.run("topic create orders -r 2 -c min.insync.replicas=1");
        nodes.run("partition move orders-0=4,3");
        until("the partition has moved", || {
            matching(nodes.cluster.watch().partitions(TOPIC)?, |it| it[0].replicas == [4, 3])
        });
        nodes.write("before", Some("1"));
        nodes.until_whole();
        let disk = nodes.log_dir(4, nodes.lies_in(4));
        let disk = if is_restored_whole { disk.parent().unwrap().to_owned() } else { disk };
        if is_taken_live {
            nodes.node(4).freeze().unwrap();
            nodes.back_up(&disk);
            nodes.node(4).thaw().unwrap();
        } else {
            nodes.while_stopped(4, |nodes| nodes.back_up(&disk));
        }
        nodes.until_whole();
        nodes.write("after", Some("2"));
        nodes.until_whole();
        nodes.node(3).stop().unwrap();
        // Its metadata log may be older too, while the same controller stays active.
        nodes.while_stopped(4, |nodes| nodes.restore(&disk));
        nodes.node(3).start(PATIENCE).unwrap();
        let state = until("two replicas are in sync", || {
            matching(nodes.cluster.watch().partitions(TOPIC)?, |it| it[0].in_sync.len() == 2)
        });
        assert_eq!(nodes.read(), records(&[("before", "1"), ("after", "2")]), "live: {is_taken_live}, {state:?}");
    }
}
