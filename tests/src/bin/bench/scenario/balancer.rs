//! A fourth broker joins three that balance themselves, under a load whose partitions differ by up to four times.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::time::{Duration, Instant};
use std::{io, thread};

use weir_private::balancer::{State, Status};
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_tests::cluster::{Cluster, NodeOptions, Roles};
use weir_tests::process::output_of;
use weir_tests::weir;
use weir_tests::wire::Wire;
use weir_wait::PATIENCE;

use super::Bench;
use crate::report::{Measured, Sheet};

const TOPIC: &str = "orders";
const PARTITIONS: usize = 48;
/// Each partition gets one to four times these bytes in each step: 5 MB/s in all.
const UNIT_BYTES: usize = 8_192;
const STEP: Duration = Duration::from_millis(200);
/// With a plan each second, this has as many plans as an hour has by default.
const STEADY: Duration = Duration::from_secs(60);

pub(super) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let dir = tempfile::tempdir_in(bench.work_dir)?;
    let settings = ["balancer.enable=true", "balancer.interval.ms=1000"].map(str::to_owned);
    let roles = [Roles::Combined, Roles::Combined, Roles::Combined, Roles::Broker];
    let mut cluster = Cluster::waiting(NodeOptions::of(dir.path(), &roles, &settings)?);
    (0..3).try_for_each(|place| cluster.node(place).spawn())?;
    (0..3).try_for_each(|place| cluster.node(place).wait_until_ready(PATIENCE))?;
    output_of(&mut weir::command(&cluster.bootstrap(), &format!("topic create {TOPIC} -p {PARTITIONS} -r 3")))?;
    cluster.watch().wait_until_whole(TOPIC, PATIENCE)?;
    let steady = if bench.options.quick { STEADY / 10 } else { STEADY };
    write(&cluster, steady / 2)?;

    let share_bytes = metrics(&cluster, "weir_log_size_bytes")?.iter().sum::<f64>() / 4.0;
    cluster.node(3).start(PATIENCE)?;
    let joined = Instant::now();
    while !(status(&cluster)?.state == State::Idle && fetched(&cluster)? > 0.0) {
        if joined.elapsed() > PATIENCE {
            return Err(io::Error::other(format!("the balancer does not rest: {}", status(&cluster)?.reason)));
        }
        write(&cluster, STEP)?;
    }
    sheet.add("balancer.copied", measured, fetched(&cluster)? / share_bytes);

    let decided = status(&cluster)?.decisions;
    let before = metrics(&cluster, "weir_log_size_bytes")?;
    write(&cluster, steady)?;
    let after = metrics(&cluster, "weir_log_size_bytes")?;
    let mut written: Vec<_> = after.iter().zip(before).map(|(after, before)| after - before).collect();
    written.sort_by(f64::total_cmp);
    sheet.add("balancer.spread", measured, written[3] / written[0]);
    let later = status(&cluster)?.decisions.into_iter().filter(|it| !decided.contains(it));
    sheet.add("balancer.later", measured, later.count() as f64);
    Ok(())
}

/// Writes to the present leaders. A batch that meets a change of the leader is dropped.
fn write(cluster: &Cluster, time: Duration) -> io::Result<()> {
    let watch = cluster.watch();
    let mut leaders = HashMap::new();
    let end = Instant::now() + time;
    while Instant::now() < end {
        let next = Instant::now() + STEP;
        for (index, state) in watch.partitions(TOPIC)?.iter().enumerate() {
            let wire = match leaders.entry(state.leader) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(Wire::connect(&watch.leader_address(TOPIC, state.partition)?)?),
            };
            let mut batch = BatchBuilder::new(Codec::None);
            let value = vec![0; UNIT_BYTES * (1 + index % 4)];
            batch.append(weir_protocol::clock::now_ms(), None, Some(&value), &[]).map_err(io::Error::other)?;
            wire.produce(TOPIC, state.partition, batch.build().map_err(io::Error::other)?.freeze())?;
        }
        thread::sleep(next.saturating_duration_since(Instant::now()));
    }
    Ok(())
}

fn status(cluster: &Cluster) -> io::Result<Status> {
    Ok(serde_json::from_str(&output_of(&mut weir::command(&cluster.bootstrap(), "cluster balancer -o json"))?)?)
}

/// The bytes that moves have copied.
fn fetched(cluster: &Cluster) -> io::Result<f64> {
    Ok(metrics(cluster, "weir_replica_throttled_fetched_bytes_total")?.iter().sum())
}

fn metrics(cluster: &Cluster, name: &str) -> io::Result<Vec<f64>> {
    cluster.nodes().iter().filter(|node| node.pid().is_some()).map(|node| node.metric(name)).collect()
}
