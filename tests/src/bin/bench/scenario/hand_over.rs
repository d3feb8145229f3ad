//! Three nodes with 1,000 busy partitions, whose leaders change by plan: the longest pause of writes to a partition.

use std::io;
use std::thread;
use std::time::Duration;

use super::Bench;
use super::cluster::start;
use super::failover::{CALM, NODES, PATIENCE, TOPIC, calm, under_load, worst};
use crate::report::{Measured, Sheet};

const PARTITIONS: u32 = 1_000;
const QUICK_PARTITIONS: u32 = 30;
/// Time between two records of a partition. librdkafka sends a request for each, and three nodes share the machine with it. The
/// partitions take turns, so some record meets the beginning of every pause.
const SPACING: Duration = Duration::from_millis(250);

pub(super) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let dir = tempfile::Builder::new().prefix("hand-over-").tempdir_in(bench.work_dir)?;
    let mut cluster = start(dir.path(), measured)?;
    let partitions = if bench.options.quick { QUICK_PARTITIONS } else { PARTITIONS };
    let mut longest_ms = [0.0_f64; 3];
    let violations = under_load(&mut cluster, partitions as i32, SPACING / partitions, |cluster, gaps| {
        // The pause since the last call. Clients learn of the last new leaders after a change has returned.
        let pause_ms = || {
            thread::sleep(CALM);
            let gap = worst(gaps);
            gaps.begin();
            (gap - SPACING.as_secs_f64()).max(0.0) * 1e3
        };
        for node in 0..NODES {
            calm(cluster, gaps)?;
            let at_rest = pause_ms();
            cluster.node(node).stop()?;
            let in_stop = pause_ms();
            cluster.node(node).start(PATIENCE)?;
            cluster.watch().wait_until_whole(TOPIC, PATIENCE)?;
            gaps.begin();
            cluster.watch().return_leaders(TOPIC, PATIENCE)?;
            for (longest, pause) in longest_ms.iter_mut().zip([at_rest, in_stop, pause_ms()]) {
                *longest = longest.max(pause);
            }
        }
        Ok(())
    })?;
    for (key, pause) in ["hand-over.rest", "hand-over.stop", "hand-over.election"].into_iter().zip(longest_ms) {
        sheet.add(key, measured, pause);
    }
    sheet.add("hand-over.violations", measured, violations as f64);
    Ok(())
}
