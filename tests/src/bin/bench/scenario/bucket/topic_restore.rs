//! A tiered topic with much in the bucket is deleted, and `weir topic restore` brings it back.

use std::io;
use std::time::Instant;

use tempfile::TempDir;
use weir_tests::bucket::{Partition, wait_for_backup};
use weir_tests::cluster::Cluster;
use weir_tests::process::output_of;
use weir_tests::weir;

use super::{BATCH_BYTES, ONLY_IN_BUCKET, PATIENCE, directory_settings, wait_until_uploaded};
use crate::load::{self, Load, PARTITIONS, Work};
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;

const TOPIC: &str = "large";

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let dir = TempDir::with_prefix_in("topic-restore-", bench.work_dir)?;
    let cluster = Cluster::start(dir.path(), 3, &directory_settings(dir.path()))?;
    let bootstrap = cluster.bootstrap();
    let bytes = bench.options.bucket_bytes();
    let run = |line: String| output_of(&mut weir::command(&bootstrap, &line)).map(drop);
    let configs = ONLY_IN_BUCKET.map(|(key, value)| format!(" -c {key}={value}")).concat();
    run(format!("topic create {TOPIC} -p {PARTITIONS} -r 1{configs}"))?;
    cluster.watch().wait_until_whole(TOPIC, PATIENCE)?;
    let work = Work::Produce { topic: TOPIC.to_owned(), partitions: PARTITIONS, batch_bytes: BATCH_BYTES, bytes };
    load::run(&Load::new(bootstrap.clone(), cluster.pids(), work))?;
    wait_until_uploaded(&bootstrap, TOPIC, 0..PARTITIONS)?;
    wait_for_backup(&dir.path().join("bucket"))?;
    run(format!("topic delete {TOPIC} --purge --yes"))?;

    let started = Instant::now();
    run(format!("topic restore {TOPIC}"))?;
    for index in 0..PARTITIONS {
        Partition::new(&bootstrap, TOPIC, index.cast_signed()).poll(0, 1)?;
    }
    sheet.add("restore.topic.seconds", measured, started.elapsed().as_secs_f64());
    sheet.note(format!("The restored topic has {} MB in the bucket.", bytes / 1_000_000));
    Ok(())
}
