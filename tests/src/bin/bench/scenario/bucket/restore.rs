//! Three nodes with 1,000 tiered partitions are lost, and three others come back from their bucket.

use std::io;
use std::time::Instant;

use tempfile::TempDir;
use weir_tests::bucket::{Partition, wait_for_backup};
use weir_tests::cluster::{Cluster, NodeOptions};

use super::{BATCH_BYTES, PATIENCE, TIERED, directory_settings};
use crate::load::{self, Load, VALUE_BYTES, Work};
use crate::report::{Measured, Sheet};
use crate::scenario::{Bench, cluster};

const TOPIC: &str = "wide";
const PARTITIONS: u32 = 1000;

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let dir = TempDir::with_prefix_in("restore-", bench.work_dir)?;
    let settings = directory_settings(dir.path());
    let mut lost = Cluster::start(&dir.path().join("lost"), 3, &settings)?;
    cluster::create_with(&lost, TOPIC, PARTITIONS.cast_signed(), &[TIERED])?;
    produce(&lost, bench.options.throughput_bytes())?;
    wait_for_backup(&dir.path().join("bucket"))?;
    lost.lose()?;

    let mut nodes = NodeOptions::combined(&dir.path().join("restored"), 3, &settings)?;
    nodes.iter_mut().for_each(|node| node.arguments.extend(["--restore", "--take-over"].map(str::to_owned)));
    let started = Instant::now();
    let restored = Cluster::of(nodes)?;
    restored.watch().wait_until_whole(TOPIC, PATIENCE)?;
    produce(&restored, VALUE_BYTES as u64 * u64::from(PARTITIONS))?;
    Partition::new(&restored.bootstrap(), TOPIC, 0).poll(0, 1)?;
    sheet.add("restore.seconds", measured, started.elapsed().as_secs_f64());
    Ok(())
}

/// Writes to the partitions in turn.
fn produce(cluster: &Cluster, bytes: u64) -> io::Result<()> {
    let work = Work::Produce { topic: TOPIC.to_owned(), partitions: PARTITIONS, batch_bytes: BATCH_BYTES, bytes };
    load::run(&Load::new(cluster.bootstrap(), cluster.pids(), work)).map(drop)
}
