//! The balancer in a cluster of processes.

use std::io;
use std::time::Duration;

use serde_json::{Value, json};
use tempfile::TempDir;
use weir_tests::cluster::{Cluster, NodeOptions, Roles, Watch};
use weir_tests::load::Load;
use weir_tests::verdict::Verdict;
use weir_tests::verified_load::VerifiedLoad;
use weir_tests::weir;
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, matching, until};

/// Starts all nodes but the last.
fn start(dir: &TempDir, roles: &[Roles], settings: &[&str]) -> Cluster {
    let common = ["balancer.interval.ms=1000", "balancer.disk.max.percent=99", "offsets.topic.num.partitions=1"];
    let settings: Vec<_> = common.iter().chain(settings).map(|it| (*it).to_owned()).collect();
    let mut cluster = Cluster::waiting(NodeOptions::of(dir.path(), roles, &settings).unwrap());
    (0..roles.len() - 1).for_each(|place| cluster.node(place).spawn().unwrap());
    (0..roles.len() - 1).for_each(|place| cluster.node(place).wait_until_ready(PATIENCE).unwrap());
    cluster
}

/// Repeats a command until it succeeds, and returns its output.
#[track_caller]
fn run(cluster: &Cluster, line: &str) -> String {
    let output =
        until(line, || matching(weir::command(&cluster.bootstrap(), line).output()?, |it| it.status.success()));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn status(cluster: &Cluster) -> Value {
    serde_json::from_str(&run(cluster, "cluster balancer -o json")).unwrap()
}

/// The number of replicas of `orders` on a broker, once each partition has `factor` replicas in sync.
fn settled_count(cluster: &Cluster, factor: usize, broker: i32) -> io::Result<usize> {
    let all = matching(cluster.watch().partitions("orders")?, |all| {
        !all.is_empty() && all.iter().all(|it| it.replicas.len() == factor && it.in_sync.len() == factor)
    })?;
    Ok(all.iter().filter(|it| it.replicas.contains(&broker)).count())
}

#[test]
fn a_broker_gets_its_share_under_load_and_is_replaced_when_it_stays_down() {
    let dir = TempDir::new().unwrap();
    let roles = [Roles::Controller, Roles::Broker, Roles::Broker, Roles::Broker, Roles::Broker];
    let mut cluster = start(&dir, &roles, &["balancer.enable=if-new"]);
    run(&cluster, "topic create orders -p 8 -r 3 --if-not-exists");
    let load = Load {
        // This broker never stops.
        bootstrap: cluster.node(1).options().bootstrap(),
        topic: "orders".to_owned(),
        partitions: 8,
        producer: Vec::new(),
        pace: Some(Duration::from_millis(10)),
        settle: PATIENCE,
    };
    let load = VerifiedLoad::begin(load).unwrap();
    for index in 0..8 {
        until("records to copy", || {
            let mut leader = Wire::connect(&cluster.watch().leader_address("orders", index)?)?;
            matching(leader.fetch("orders", index, 0, 1)?.high_watermark, |end| *end > 0)
        });
    }
    cluster.node(4).start(PATIENCE).unwrap();
    until("its share", || matching((settled_count(&cluster, 3, 5)?, status(&cluster)), |(count, _)| *count >= 5));
    until("the first reason", || matching(run(&cluster, "cluster balancer"), |it| it.contains("broker 5 has 0")));
    assert!(cluster.node(4).metric("weir_replica_throttled_fetched_bytes_total").unwrap() > 0.0);

    cluster.node(3).kill().unwrap();
    until("a pause", || matching(run(&cluster, "cluster balancer"), |it| it.contains("paused: broker 4 is down")));
    run(&cluster, "config set brokers balancer.broker.lost.ms=1000");
    until("rebuilt replicas", || matching(settled_count(&cluster, 3, 4)?, |count| *count == 0));
    // The last read retries nothing. So leaders must have stopped changing, and Metadata must no longer list the dead broker.
    run(&cluster, "config set brokers balancer.enable=false");
    until("no moves", || matching(status(&cluster), |it| it["state"] == "off" && it["moving_partitions"] == 0));
    for place in [1, 2, 4] {
        let watch = Watch::of(&cluster.node(place).options().bootstrap());
        until("three listed brokers", || matching(watch.brokers()?, |listed| !listed.contains_key(&4)));
        watch.return_leaders("orders", PATIENCE).unwrap();
    }
    run(&cluster, "consume orders --from earliest --exit-at-end");
    let mut verdict = Verdict::new("balancer");
    load.end(&mut verdict).unwrap();
    assert!(!verdict.is_broken());
}

#[test]
fn an_existing_cluster_is_balanced_once_that_is_switched_on_and_keeps_an_operators_moves() {
    let dir = TempDir::new().unwrap();
    let mut cluster = start(&dir, &[Roles::Combined, Roles::Broker], &[]);
    run(&cluster, "topic create orders -p 4 -r 1 --if-not-exists");
    run(&cluster, "partition move orders-0=1 orders-1=1");
    run(&cluster, "partition move orders-2=1 --throttle 1MiB");
    cluster.node(0).stop().unwrap();
    (0..2).for_each(|place| cluster.node(place).options_mut().settings.push("balancer.enable=if-new".to_owned()));
    cluster.start_all().unwrap();
    assert_eq!(status(&cluster)["state"], "off");
    assert_eq!(status(&cluster)["pinned"], json!(["orders-0", "orders-1", "orders-2"]));

    run(&cluster, "config set brokers balancer.enable=true");
    until("the one free partition has moved", || matching(settled_count(&cluster, 1, 2)?, |count| *count == 1));
    until("a rest", || matching(status(&cluster), |it| it["state"] == "idle"));
    assert_eq!(settled_count(&cluster, 1, 1).unwrap(), 3);

    run(&cluster, "partition unpin --all");
    run(&cluster, "cluster drain 2");
    assert_eq!(status(&cluster)["pinned"], json!([]));
    run(&cluster, "cluster undrain 2");
    until("an equal share", || matching(settled_count(&cluster, 1, 2)?, |count| *count == 2));
}
