//! A partition whose records are in the bucket gets a second replica, and then a third.

use std::io;
use std::time::Instant;

use tempfile::TempDir;
use weir_tests::bucket::Partition;
use weir_tests::cluster::Cluster;
use weir_tests::process::output_of;
use weir_tests::weir;

use super::{BATCH_BYTES, ONLY_IN_BUCKET, PATIENCE, directory_settings, wait_until_uploaded};
use crate::load::{self, Load, Work};
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;

const TOPIC: &str = "large";

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let dir = TempDir::with_prefix_in("new-replica-", bench.work_dir)?;
    let cluster = Cluster::start(dir.path(), 3, &directory_settings(dir.path()))?;
    let (bootstrap, watch, bytes) = (cluster.bootstrap(), cluster.watch(), bench.options.bucket_bytes());
    let configs = ONLY_IN_BUCKET.map(|(key, value)| format!(" -c {key}={value}")).concat();
    output_of(&mut weir::command(&bootstrap, &format!("topic create {TOPIC} -p 1 -r 1{configs}")))?;
    watch.wait_until_whole(TOPIC, PATIENCE)?;
    let work = Work::Produce { topic: TOPIC.to_owned(), partitions: 1, batch_bytes: BATCH_BYTES, bytes };
    load::run(&Load::new(bootstrap.clone(), cluster.pids(), work))?;
    wait_until_uploaded(&bootstrap, TOPIC, [0])?;
    Partition::new(&bootstrap, TOPIC, 0).wait_until_only_in_bucket()?;

    let leader = watch.partitions(TOPIC)?[0].leader;
    let mut replicas = leader.to_string();
    for broker in (1..=3).filter(|broker| *broker != leader) {
        replicas.push_str(&format!(",{broker}"));
        let started = Instant::now();
        output_of(&mut weir::command(&bootstrap, &format!("partition move {TOPIC}-0={replicas}")))?;
        watch.wait_for(PATIENCE, || match watch.partitions(TOPIC)? {
            states if states.iter().any(|state| state.in_sync.contains(&broker)) => Ok(()),
            states => Err(io::Error::other(format!("broker {broker} is not in sync: {states:?}"))),
        })?;
        sheet.add("replica.seconds", measured, started.elapsed().as_secs_f64());
    }
    sheet.note(format!("The partition of the new replica has {} MB in the bucket.", bytes / 1_000_000));
    Ok(())
}
