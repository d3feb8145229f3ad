//! A share consumer at three nodes: the time from subscribing to its first record, and from `kill -9` of the partition's
//! leader to its next one. Each round has a new group and a new topic.

use std::io;
use std::time::{Duration, Instant};

use tokio::runtime::Runtime;
use weir_client::{Admin, NewTopic};
use weir_protocol::ids::BrokerId;
use weir_tests::cluster::Cluster;

use super::{configure, fill, first_record, groups};
use crate::load::{self, Load, queue};
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::scenario::cluster::start;

/// The group that makes the cluster create its internal topics.
const FIRST_GROUP: &str = "first";
/// Bytes of values in each topic: enough for several fetches.
const BACKLOG_BYTES: u64 = 5_000_000;
/// How long a node may take to come back, and the cluster to be whole.
const PATIENCE: Duration = Duration::from_secs(60);

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let dir = tempfile::Builder::new().prefix("queue-failover-").tempdir_in(bench.work_dir)?;
    let (mut cluster, runtime) = (start(dir.path(), measured)?, Runtime::new()?);
    create_queue(&runtime, &cluster, FIRST_GROUP, 0)?;
    let (worker, waited) = runtime.block_on(first_record(&cluster.bootstrap(), FIRST_GROUP))?;
    sheet.add("queue.first.new", measured, waited.as_secs_f64());
    runtime.block_on(worker.close());

    let [mut first, mut of_leader, mut of_both] = [Duration::ZERO; 3];
    for (round, group) in groups(2 * bench.options.repeat()).iter().enumerate() {
        cluster.start_all()?;
        let watch = cluster.watch();
        watch.wait_until_all_whole(PATIENCE)?;
        watch.return_leaders("__consumer_offsets", PATIENCE)?;
        let coordinator = cluster.place_of(watch.wait_for(PATIENCE, || watch.coordinator(group))?);
        let coordinator = coordinator.ok_or_else(|| io::Error::other("the coordinator is no node"))?;
        // Every second victim is the group's coordinator as well as the leader.
        let victim = (coordinator + round % 2) % cluster.len();
        create_queue(&runtime, &cluster, group, victim)?;
        let (mut worker, waited) = runtime.block_on(first_record(&cluster.bootstrap(), group))?;
        first = first.max(waited);

        // The consumer has no fetch in flight, so its next records come from another leader.
        let killed = Instant::now();
        cluster.node(victim).kill()?;
        runtime.block_on(worker.next_records())?;
        let longest = if victim == coordinator { &mut of_both } else { &mut of_leader };
        *longest = killed.elapsed().max(*longest);
        runtime.block_on(worker.close());
    }
    sheet.add("queue.first", measured, first.as_secs_f64());
    sheet.add("queue.kill", measured, of_leader.as_secs_f64());
    sheet.add("queue.kill.coordinator", measured, of_both.as_secs_f64());
    Ok(())
}

/// Sets up a group, and a topic of the same name with a backlog. The node at the place `leader` leads its one partition.
fn create_queue(runtime: &Runtime, cluster: &Cluster, name: &str, leader: usize) -> io::Result<()> {
    let bootstrap = cluster.bootstrap();
    configure(&bootstrap, &[name.to_owned()], &[])?;
    let mut replicas: Vec<_> = cluster.nodes().iter().map(|node| BrokerId(node.options().id)).collect();
    replicas.rotate_left(leader);
    let leader_id = replicas[0].get();
    let topic = NewTopic { name: name.to_owned(), assignments: vec![replicas], ..NewTopic::default() };
    let admin = Admin::new(runtime.block_on(queue::connect(&bootstrap))?);
    for (_, created) in runtime.block_on(admin.create_topics(&[topic], false)).map_err(io::Error::other)? {
        created.map_err(io::Error::other)?;
    }
    let watch = cluster.watch();
    watch.wait_until_whole(name, PATIENCE)?;
    load::run(&Load::new(bootstrap, cluster.pids(), fill(name, 1, BACKLOG_BYTES)))?;
    match watch.partitions(name)?.as_slice() {
        [partition] if partition.leader == leader_id => Ok(()),
        partitions => Err(io::Error::other(format!("node {leader_id} does not lead {name}: {partitions:?}"))),
    }
}
