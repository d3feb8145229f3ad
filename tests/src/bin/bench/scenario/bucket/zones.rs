//! Three nodes in three zones: the same loads with `replication.path=direct` and `bucket`. Each client is a process.

use std::collections::HashMap;
use std::time::{Duration, Instant};
use std::{io, thread};

use tempfile::TempDir;
use weir_tests::bucket::s3_settings;
use weir_tests::cluster::{Cluster, NodeOptions};
use weir_tests::usage;
use weir_wait::{PATIENCE, try_until};

use super::RECORDS_PER_SECOND;
use super::memory_store::MemoryStore;
use crate::child::ChildProcess;
use crate::latencies::Percentiles;
use crate::load::{self, IDEMPOTENT_IN_FLIGHT, Load, LoadRun, PARTITIONS, VALUE_BYTES, Work};
use crate::memory;
use crate::pace::WARM_UP_SECONDS;
use crate::report::{Measured, Sheet};
use crate::scenario::{Bench, cluster};
use crate::sockets::Sockets;

const ZONES: u32 = 3;
const STORE_DELAY: Duration = Duration::from_millis(50);
/// Records a second of each zone's producer.
const STEADY_RATE: u64 = 2_000;
const MANY_PARTITIONS: u32 = 300;
/// The relay starts with its first topic, so the first pass is a cluster without it.
const BOTH_PATHS: &[&str] = &["direct", "bucket"];

/// The producers of one partition.
struct Producers {
    name: &'static str,
    count: usize,
    /// Requests of each.
    in_flight: u64,
    /// Their share of `--megabytes`.
    percent: u64,
}

const PRODUCERS: [Producers; 3] = [
    Producers { name: "one", count: 1, in_flight: IDEMPOTENT_IN_FLIGHT, percent: 10 },
    Producers { name: "each", count: ZONES as usize, in_flight: IDEMPOTENT_IN_FLIGHT, percent: 45 },
    // As much as the default `buffer.memory` of Java holds.
    Producers { name: "deep", count: 1, in_flight: 32, percent: 45 },
];

/// The loads of one value of `replication.path`.
struct Loads<'a> {
    cluster: &'a Cluster,
    store: &'a MemoryStore,
    path: &'static str,
    seconds: u64,
    sheet: &'a mut Sheet,
}

pub(in crate::scenario) fn steady(bench: &Bench<'_>, _: Measured, sheet: &mut Sheet) -> io::Result<()> {
    measure(bench, sheet, BOTH_PATHS, |loads| loads.steady())
}

pub(in crate::scenario) fn beside(bench: &Bench<'_>, _: Measured, sheet: &mut Sheet) -> io::Result<()> {
    measure(bench, sheet, BOTH_PATHS, |loads| loads.other_topic())
}

pub(in crate::scenario) fn many(bench: &Bench<'_>, _: Measured, sheet: &mut Sheet) -> io::Result<()> {
    measure(bench, sheet, &["bucket"], |loads| loads.many_partitions())
}

pub(in crate::scenario) fn outage(bench: &Bench<'_>, _: Measured, sheet: &mut Sheet) -> io::Result<()> {
    measure(bench, sheet, &["bucket"], |loads| loads.outage())
}

pub(in crate::scenario) fn throughput(bench: &Bench<'_>, _: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let bytes = bench.options.throughput_bytes();
    measure(bench, sheet, BOTH_PATHS, |loads| PRODUCERS.iter().try_for_each(|it| loads.one_partition(it, bytes)))
}

/// Starts a cluster, and calls `run` for each path.
fn measure(
    bench: &Bench<'_>,
    sheet: &mut Sheet,
    paths: &[&'static str],
    run: impl Fn(&mut Loads<'_>) -> io::Result<()>,
) -> io::Result<()> {
    let store = MemoryStore::start(STORE_DELAY)?;
    let dir = TempDir::with_prefix_in("zones-", bench.work_dir)?;
    let settings = s3_settings(store.address, "bench");
    let settings = Vec::from_iter(settings.iter().map(String::as_str).chain([super::NO_COPIES]));
    let cluster = cluster::start_with(dir.path(), Measured::Weir, &settings)?;
    let seconds = bench.options.seconds();
    for &path in paths {
        run(&mut Loads { cluster: &cluster, store: &store, path, seconds, sheet })?;
    }
    Ok(())
}

impl Loads<'_> {
    fn steady(&mut self) -> io::Result<()> {
        let topic = self.create("steady", ZONES)?;
        let bytes = u64::from(ZONES) * (WARM_UP_SECONDS + self.seconds) * STEADY_RATE * VALUE_BYTES as u64;
        let readers = self.start(&Work::Consume { topic: topic.clone(), partitions: ZONES, bytes, passes: 1 }, &[])?;
        let writers = self.start_steady(topic, ZONES)?;
        let [reading, writing] = [&readers, &writers].map(|all| Vec::from_iter(all.iter().map(ChildProcess::pid)));
        let processes = [self.cluster.pids(), reading, writing.clone()];
        let zones: HashMap<u32, u32> = processes.into_iter().flat_map(|pids| pids.into_iter().zip(0..ZONES)).collect();
        thread::sleep(self.third());
        let before = Sockets::now()?;
        let puts = self.watch_puts();
        let flows = Sockets::now()?.since(&before);
        let crossing =
            flows.iter().filter(|it| zones.get(&it.from_pid).zip(zones.get(&it.to_pid)).is_some_and(|(a, b)| a != b));
        let produced: u64 = flows.iter().filter(|it| writing.contains(&it.from_pid)).map(|it| it.bytes).sum();
        if produced == 0 {
            return Err(io::Error::other("ss shows no traffic of the producers"));
        }
        self.add("crossing", crossing.map(|it| it.bytes).sum::<u64>() as f64 / produced as f64 * 100.0);
        let runs = finish(writers)?;
        self.add("p50", worst(&runs, |it| it.p50));
        self.add("p99", worst(&runs, |it| it.p99));
        if self.path == "bucket" {
            self.add("puts", puts);
            self.add("shrinks", self.metric("weir_isr_shrinks_total")?);
        }
        finish(readers).map(drop)
    }

    /// An ordinary topic: its CPU alone, and its latency beside the steady load.
    fn other_topic(&mut self) -> io::Result<()> {
        let busy = self.create("busy", ZONES)?;
        let seconds = self.seconds;
        let records_per_second = RECORDS_PER_SECOND;
        let paced = |topic| Work::Paced { topic, partitions: PARTITIONS, records_per_second, seconds, consumed: false };
        let alone = cluster::run(self.cluster, format!("alone-{}", self.path), paced)?;
        self.add("other.cpu", alone.percent_of_a_core());
        let writers = self.start_steady(busy, ZONES)?;
        let beside = cluster::run(self.cluster, format!("beside-{}", self.path), paced)?;
        self.add("other.p99", worst(&[beside], |it| it.p99));
        finish(writers).map(drop)
    }

    fn many_partitions(&mut self) -> io::Result<()> {
        let writers = self.start_steady(self.create("many", MANY_PARTITIONS)?, MANY_PARTITIONS)?;
        thread::sleep(self.third());
        self.add("puts.many", self.watch_puts());
        finish(writers)?;
        self.add("shrinks.many", self.metric("weir_isr_shrinks_total")?);
        Ok(())
    }

    fn one_partition(&mut self, producers: &Producers, all_bytes: u64) -> io::Result<()> {
        let Producers { name, count, in_flight, percent } = *producers;
        let topic = self.create(name, 1)?;
        // A single producer is in another zone than the leader, as most are.
        let leader = self.cluster.watch().leader_address(&topic, 0)?;
        let mut nodes = Vec::from_iter(self.cluster.nodes().iter().map(|node| node.options()));
        nodes.sort_by_key(|node| node.bootstrap() == leader);
        let bytes = all_bytes * percent / 100;
        // The store has a copy too.
        memory::make_ready(bytes * u64::from(ZONES + 1));
        let work = Work::Pipelined { topic, in_flight, bytes: bytes / count as u64 };
        let pids = self.cluster.pids();
        let cpu_seconds = || pids.iter().copied().map(usage::cpu_seconds).sum::<io::Result<f64>>();
        let direct_before =
            (self.path == "bucket").then(|| self.metric("weir_relay_direct_bytes_total")).transpose()?;
        let cpu_before = cpu_seconds()?;
        let clients = nodes.into_iter().take(count).map(|node| start_beside(node, &work, &[]));
        let runs = finish(clients.collect::<io::Result<_>>()?)?;
        let bytes: u64 = runs.iter().map(|run| run.bytes).sum();
        self.add(&format!("{name}.rate"), bytes as f64 / 1e6 / runs.iter().map(|run| run.seconds).fold(0.0, f64::max));
        self.add(&format!("{name}.cpu"), (cpu_seconds()? - cpu_before) * 1e9 / bytes as f64);
        if let Some(direct_before) = direct_before {
            let direct = self.metric("weir_relay_direct_bytes_total")? - direct_before;
            self.add(&format!("{name}.fallback"), direct / bytes as f64 * 100.0);
        }
        Ok(())
    }

    fn outage(&mut self) -> io::Result<()> {
        let writers = self.start_steady(self.create("outage", ZONES)?, ZONES)?;
        thread::sleep(2 * self.third());
        self.store.fall_silent();
        self.add("outage", worst(&finish(writers)?, |it| it.max));
        Ok(())
    }

    /// Creates a topic. For a relayed one, waits until every broker uses the store.
    fn create(&self, stem: &str, partitions: u32) -> io::Result<String> {
        let topic = format!("{stem}-{}", self.path);
        cluster::create_with(self.cluster, &topic, partitions.cast_signed(), &[("replication.path", self.path)])?;
        if self.path == "bucket" {
            try_until(PATIENCE, || weir_wait::matching(self.metric("weir_relay_fallback")?, |sum| *sum == 0.0))?;
        }
        Ok(topic)
    }

    fn start_steady(&self, topic: String, partitions: u32) -> io::Result<Vec<ChildProcess>> {
        let seconds = self.seconds;
        memory::make_ready(u64::from(ZONES * ZONES) * seconds * STEADY_RATE * VALUE_BYTES as u64);
        let work = Work::Paced { topic, partitions, records_per_second: STEADY_RATE, seconds, consumed: false };
        // With few partitions, a batch is full before this time.
        let linger_ms = if partitions == MANY_PARTITIONS { "1000" } else { "50" };
        self.start(&work, &[("batch.size", "16384"), ("linger.ms", linger_ms)])
    }

    /// Starts a client in each zone.
    fn start(&self, work: &Work, settings: &[(&str, &str)]) -> io::Result<Vec<ChildProcess>> {
        self.cluster.nodes().iter().map(|node| start_beside(node.options(), work, settings)).collect()
    }

    /// Waits for half of a steady load. Returns the PUTs a second and broker in that time.
    fn watch_puts(&self) -> f64 {
        let began = Instant::now();
        let before = self.store.puts();
        thread::sleep(Duration::from_secs(self.seconds) / 2);
        (self.store.puts() - before) as f64 / began.elapsed().as_secs_f64() / f64::from(ZONES)
    }

    fn third(&self) -> Duration {
        Duration::from_secs(self.seconds) / 3
    }

    fn metric(&self, name: &str) -> io::Result<f64> {
        self.cluster.nodes().iter().map(|node| node.metric(name)).sum()
    }

    fn add(&mut self, figure: &str, sample: f64) {
        self.sheet.add(&format!("zones.{}.{figure}", self.path), Measured::Weir, sample);
    }
}

/// Starts a client in the zone of `node`.
fn start_beside(node: &NodeOptions, work: &Work, settings: &[(&str, &str)]) -> io::Result<ChildProcess> {
    let id = format!("zone={}", node.rack);
    let own = [("client.id", id.as_str()), ("client.rack", node.rack.as_str())];
    let mut load = Load::new(node.bootstrap(), Vec::new(), work.clone());
    load.settings.extend(own.iter().chain(settings).map(|&(key, value)| (key.to_owned(), value.to_owned())));
    ChildProcess::start(load::ROLE, &load)
}

fn finish(clients: Vec<ChildProcess>) -> io::Result<Vec<LoadRun>> {
    clients.into_iter().map(|mut client| client.next()).collect()
}

/// A percentile of acknowledgements, in the zone where it is highest.
fn worst(runs: &[LoadRun], percentile: fn(Percentiles) -> f64) -> f64 {
    runs.iter().filter_map(|run| run.acknowledgement).map(percentile).fold(0.0, f64::max)
}
