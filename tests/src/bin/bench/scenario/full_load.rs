//! Three nodes written to as fast as possible for minutes: whether any of them is taken for dead.

use std::io;
use std::time::{Duration, Instant};

use super::{Bench, cluster};
use crate::load::{self, Load, PARTITIONS, Work};
use crate::report::{Measured, Sheet};
use weir_tests::cluster::Cluster;

const TOPIC: &str = "full-load";
const BATCH_BYTES: u32 = 16 << 10;
/// Bytes that are written between two checks of the time.
const ROUND_BYTES: u64 = 1_000_000_000;
/// Keeps only a few segments of each replica on the disk, however long the run takes.
const SMALL: [(&str, &str); 3] =
    [("segment.bytes", "67108864"), ("retention.bytes", "134217728"), ("file.delete.delay.ms", "0")];
const PATIENCE: Duration = Duration::from_secs(60);

/// Counts that grow when a node is taken for dead or slow.
struct Changes {
    /// Sum of the epochs of the partitions' leaders and of the active controller.
    elections: i64,
    /// Replicas that were taken out of an in-sync set.
    shrinks: f64,
}

pub(super) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let dir = tempfile::Builder::new().prefix("full-load-").tempdir_in(bench.work_dir)?;
    let mut cluster = cluster::start_with(dir.path(), measured, &["log.retention.check.interval.ms=1000"])?;
    cluster::create_with(&cluster, TOPIC, i32::try_from(PARTITIONS).map_err(io::Error::other)?, &SMALL)?;
    cluster.watch().return_leaders(TOPIC, PATIENCE)?;
    let before = changes(&mut cluster)?;
    let (since, wanted) = (Instant::now(), bench.options.full_load());
    let mut bytes = 0;
    while since.elapsed() < wanted {
        load::run(&Load::new(
            cluster.bootstrap(),
            cluster.pids(),
            Work::Produce {
                topic: TOPIC.to_owned(),
                partitions: PARTITIONS,
                batch_bytes: BATCH_BYTES,
                bytes: ROUND_BYTES,
            },
        ))?;
        bytes += ROUND_BYTES;
    }
    let seconds = since.elapsed().as_secs_f64();
    let after = changes(&mut cluster)?;
    sheet.add("full.seconds", measured, seconds);
    sheet.add("full.rate", measured, bytes as f64 / 1e6 / seconds);
    sheet.add("full.elections", measured, (after.elections - before.elections) as f64);
    sheet.add("full.shrinks", measured, after.shrinks - before.shrinks);
    Ok(())
}

fn changes(cluster: &mut Cluster) -> io::Result<Changes> {
    let watch = cluster.watch();
    let leaders: i64 = watch.partitions(TOPIC)?.iter().map(|partition| i64::from(partition.leader_epoch)).sum();
    let mut shrinks = 0.0;
    for index in 0..cluster.len() {
        shrinks += cluster.node(index).metric("weir_isr_shrinks_total")?;
    }
    Ok(Changes { elections: leaders + i64::from(watch.controller_epoch()?), shrinks })
}
