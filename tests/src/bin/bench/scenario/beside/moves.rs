//! Latency at a broker to which a replica moves, and from which it moves away again, without a throttle.

use std::io;

use tempfile::TempDir;
use weir_tests::cluster::Cluster;
use weir_tests::process::output_of;
use weir_tests::weir;

use super::{LARGE, LIVE, Live, fill};
use crate::load::{PARTITIONS, PATIENCE};
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let dir = TempDir::with_prefix_in("moves-", bench.work_dir)?;
    let cluster = Cluster::start(dir.path(), 3, &["log.segment.delete.delay.ms=0".to_owned()])?;
    let bootstrap = cluster.bootstrap();
    let watch = cluster.watch();
    let move_to = |broker: i32, topic: &str, partitions: u32| {
        let moves: Vec<_> = (0..partitions).map(|index| format!("{topic}-{index}={broker}")).collect();
        output_of(&mut weir::command(&bootstrap, &format!("partition move {}", moves.join(" "))))?;
        watch.wait_for(PATIENCE, || match watch.partitions(topic)? {
            states if states.iter().all(|state| state.leader == broker) => Ok(()),
            states => Err(io::Error::other(format!("{topic} has not moved to broker {broker}: {states:?}"))),
        })
    };
    for (topic, partitions) in [(LIVE, PARTITIONS), (LARGE, 1)] {
        output_of(&mut weir::command(&bootstrap, &format!("topic create {topic} -p {partitions} -r 1")))?;
        watch.wait_until_whole(topic, PATIENCE)?;
        move_to(1, topic, partitions)?;
    }
    fill(bench, bootstrap.clone())?;
    let live = Live::at(bench, bootstrap.clone(), cluster.pids()[0]);
    for _ in 0..bench.options.repeat() {
        sheet.add("move.none.p99", measured, live.p99_alone()?);
        let beside = live.p99_beside(|_| move_to(2, LARGE, 1).and_then(|()| move_to(1, LARGE, 1)))?;
        sheet.add("move.beside.p99", measured, beside);
    }
    Ok(())
}
