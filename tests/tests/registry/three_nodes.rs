//! Registrations at all nodes at once, while the topic is created and while its leader dies.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::mpsc;
use std::thread;

use serde_json::{Value, json};
use tempfile::TempDir;
use weir_tests::cluster::Cluster;
use weir_tests::web::Web;
use weir_wait::PATIENCE;

use super::{TOPIC, get, register, schema};

/// Registers each of the schemas at some node, with a thread for each node, and asks the next node for it at once. Calls
/// `meanwhile` after the first answer.
fn register_at(webs: &[Web], numbers: Range<usize>, meanwhile: impl FnOnce()) -> Vec<Value> {
    let (sender, answers) = mpsc::channel();
    thread::scope(|threads| {
        for (index, web) in webs.iter().enumerate() {
            let (sender, numbers, next) = (sender.clone(), numbers.clone(), &webs[(index + 1) % webs.len()]);
            threads.spawn(move || {
                for number in numbers.skip(index).step_by(webs.len()) {
                    let answer = register(web, "s", number);
                    let shown = get(next, &format!("/subjects/s/versions/{}", answer["version"]));
                    assert!(shown["schema"] == schema(number) && shown["id"] == answer["id"], "{answer} {shown}");
                    sender.send(answer).unwrap();
                }
            });
        }
        drop(sender);
        let first = answers.recv().unwrap();
        meanwhile();
        answers.iter().chain([first]).collect()
    })
}

#[test]
fn every_schema_gets_one_id_that_all_nodes_show_at_once() {
    let dir = TempDir::new().unwrap();
    let mut cluster = Cluster::start(dir.path(), 3, &[]).unwrap();
    let webs: Vec<_> = cluster.nodes().iter().map(|node| node.web()).collect();
    let mut answers = register_at(&webs, 0..24, || {});

    cluster.watch().wait_until_whole(TOPIC, PATIENCE).unwrap();
    let partition = cluster.watch().partitions(TOPIC).unwrap().remove(0);
    assert_eq!(partition.replicas.len(), 3);
    let (leader, mut others) = (cluster.place_of(partition.leader).unwrap(), webs.clone());
    others.remove(leader);
    answers.extend(register_at(&others, 24..48, || cluster.node(leader).kill().unwrap()));
    cluster.start_all().unwrap();

    let ids: BTreeSet<_> = answers.iter().flat_map(|answer| answer["id"].as_i64()).collect();
    assert!(ids.iter().copied().eq(1..=48), "{ids:?}");
    for web in &webs {
        for answer in &answers {
            assert_eq!(get(web, &format!("/schemas/ids/{}", answer["id"]))["schema"], answer["schema"]);
        }
        assert_eq!(get(web, "/subjects/s/versions"), json!(ids));
    }
    assert_eq!(cluster.complaints(&["reads it again", "has skipped"]).unwrap(), [""; 0]);
}
