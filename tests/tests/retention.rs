//! Retention counts from a record's arrival if its timestamp is older, and a moved replica keeps that age.

use std::fs::File;
use std::time::{Duration, SystemTime};

use tempfile::TempDir;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_tests::cluster::Cluster;
use weir_tests::weir;
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, matching, until};

/// A time in seconds, which as a timestamp lies in January 1970.
const SECONDS: i64 = 1_800_000_000;
const FIRST_SEGMENT: &str = "00000000000000000000.log";

#[test]
fn old_timestamps_expire_by_their_arrival_at_the_first_leader_wherever_the_partition_has_moved() {
    let dir = TempDir::new().expect("a directory");
    let settings = ["log.initial.task.delay.ms=100", "log.retention.check.interval.ms=100"];
    let cluster = Cluster::start(dir.path(), 3, &settings.map(str::to_owned)).expect("the cluster starts");
    let watch = cluster.watch();
    let run = |line: &str| {
        let output = weir::command(&cluster.bootstrap(), line).output().expect("weir runs");
        assert!(output.status.success(), "{output:?}");
    };
    let leader = |topic: &str| Wire::connect(&watch.leader_address(topic, 0)?);
    let segment = |place: usize, topic: &str| cluster.log_dirs()[place].join(format!("{topic}-0/{FIRST_SEGMENT}"));
    let place_of = |topic: &str| (0..3).find(|place| segment(*place, topic).exists()).expect("a replica");
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(SECONDS, None, Some(b"event"), &[]).expect("it fits");
    let batch = builder.build().expect("a batch").freeze();

    for topic in ["new", "old"] {
        run(&format!("topic create {topic} -p 1 -r 1 -c min.insync.replicas=1 -c retention.ms=30d"));
        until("produced", || matching(leader(topic)?.produce(topic, 0, batch.clone())?, |it| it.error_code == 0));
        let place = place_of(topic);
        if topic == "old" {
            let arrived = SystemTime::now() - Duration::from_secs(2 * 86_400);
            File::open(segment(place, topic)).and_then(|file| file.set_modified(arrived)).expect("a time");
        }
        let target = (place as i32 + 1) % 3 + 1;
        run(&format!("partition move {topic}-0={target}"));
        until("moved", || matching(watch.partitions(topic)?, |it| it[0].replicas == [target]));
        watch.wait_until_whole(topic, PATIENCE).expect("whole");
    }
    let start = |topic: &str| leader(topic)?.fetch(topic, 0, 1, 1).map(|it| (it.error_code, it.log_start_offset));
    for topic in ["new", "old"] {
        until("kept", || matching(start(topic)?, |it| *it == (0, 0)));
        run(&format!("topic alter {topic} --set retention.ms=1d"));
    }
    until("expired", || matching(start("old")?, |it| *it == (0, 1)));
    assert_eq!(start("new").expect("an answer"), (0, 0));
}
