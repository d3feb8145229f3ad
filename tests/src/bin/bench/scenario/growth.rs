//! Cost as work grows: one fixed load beside more and more idle partitions, idle connections, and readers.

use std::io;
use std::time::{Duration, Instant};

use weir_tests::handles;
use weir_tests::wire::Wire;

use super::loads::site::Site;
use super::{Bench, connections, restart};
use crate::load::Work;
use crate::load::shapes::{Setup, Traffic};
use crate::memory;
use crate::report::{Measured, Sheet};

const PARTITIONS: [u32; 5] = [10, 100, 1000, 10_000, 100_000];
const CONNECTIONS: [u32; 5] = [10, 100, 1000, 10_000, 20_000];
const READERS: [u32; 5] = [1, 3, 10, 30, 100];
/// The most partitions with three replicas.
const MAX_REPLICATED: u32 = 10_000;
/// The most of anything with `--quick`.
const MAX_QUICK: u32 = 100;
/// File handles that the node needs besides those of connections.
const OTHER_HANDLES: u64 = 1000;
/// The fixed load: 1,000 records/s, each sent alone, with one reader.
const STEADY: Traffic = Traffic { linger_ms: 0, readers: 1, ..Traffic::DEFAULT }.paced(1000, 3);
/// The load of many readers, slow enough for each of them to get every record alone.
const SLOW: Traffic = STEADY.paced(100, 3);
/// How long the CPU of nodes without load is counted.
const IDLE_WATCH: Duration = Duration::from_secs(10);
const PATIENCE: Duration = Duration::from_secs(300);

pub(super) fn partitions(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    for count in sizes(bench, PARTITIONS) {
        let mut site = Site::start(measured, Setup::Plain, bench.work_dir)?;
        site.grow_idle(count)?;
        sheet.add_point("partitions.kill", count, restarted(&mut site, |site| site.cluster.node(0).kill())?);
        // Otherwise there would be nothing to flush.
        site.write_to_idle()?;
        let stop = |site: &mut Site| {
            sheet.add_point("partitions.stop", count, site.cluster.node(0).stop()?.as_secs_f64());
            Ok(())
        };
        let seconds = restarted(&mut site, stop)?;
        sheet.add_point("partitions.start", count, seconds);
        add_costs(bench, &site, "partitions", count, sheet)?;
    }
    Ok(())
}

pub(super) fn replicas(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let mut site = Site::start(measured, Setup::Replicated, bench.work_dir)?;
    for count in sizes(bench, PARTITIONS).filter(|count| *count <= MAX_REPLICATED) {
        site.grow_idle(count)?;
        add_costs(bench, &site, "replicas", count, sheet)?;
    }
    Ok(())
}

pub(super) fn connections(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let most = u32::try_from(handles::raise_limit()?.saturating_sub(OTHER_HANDLES)).unwrap_or(u32::MAX);
    let site = Site::start(measured, Setup::Plain, bench.work_dir)?;
    let mut opened: Vec<Wire> = Vec::new();
    for wanted in sizes(bench, CONNECTIONS) {
        let count = wanted.min(most);
        opened.extend(connections::open(&site.cluster.bootstrap(), count - opened.len() as u32)?);
        add_costs(bench, &site, "connections", count, sheet)?;
        if count < wanted {
            sheet.note(format!("The limit of file handles (ulimit -Hn) allows {count} connections, not {wanted}."));
            break;
        }
    }
    Ok(())
}

pub(super) fn readers(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let site = Site::start(measured, Setup::Plain, bench.work_dir)?;
    for count in sizes(bench, READERS) {
        sheet.add_point("readers.load", count, under_load(&site, Traffic { readers: count as usize, ..SLOW }, count)?);
        sheet.add_point("readers.memory", count, site.megabytes()?);
    }
    Ok(())
}

fn sizes(bench: &Bench<'_>, all: [u32; 5]) -> impl Iterator<Item = u32> {
    let most = if bench.options.quick { MAX_QUICK } else { u32::MAX };
    all.into_iter().filter(move |count| *count <= most)
}

/// Adds the memory, and the CPU without load and under the fixed one.
fn add_costs(bench: &Bench<'_>, site: &Site, what: &str, count: u32, sheet: &mut Sheet) -> io::Result<()> {
    site.rest()?;
    let watch = if bench.options.quick { IDLE_WATCH / 10 } else { IDLE_WATCH };
    sheet.add_point(&format!("{what}.idle"), count, site.share_of_a_core(watch)? * 100.0);
    sheet.add_point(&format!("{what}.memory"), count, site.megabytes()?);
    sheet.add_point(&format!("{what}.load"), count, under_load(site, STEADY, count)?);
    Ok(())
}

/// The CPU of the nodes under a load on a new topic, in percent of a core.
fn under_load(site: &Site, traffic: Traffic, number: u32) -> io::Result<f64> {
    let topic = format!("busy-{number}");
    site.create(&topic, traffic.partitions)?;
    site.rest()?;
    memory::make_ready(traffic.all_bytes());
    Ok(site.run(Work::Traffic { topic, traffic }, &[])?.percent_of_a_core())
}

/// Ends the node and starts it again. Returns the seconds from its start until every idle partition has shown its
/// records.
fn restarted(site: &mut Site, end: impl FnOnce(&mut Site) -> io::Result<()>) -> io::Result<f64> {
    end(site)?;
    let started = Instant::now();
    site.cluster.node(0).start(PATIENCE)?;
    restart::wait_until_serving(&mut Wire::connect(&site.cluster.bootstrap())?, &site.idle, site.idle_records)?;
    Ok(started.elapsed().as_secs_f64())
}
