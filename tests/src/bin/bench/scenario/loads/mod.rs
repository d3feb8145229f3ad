//! Each load of [`SHAPES`] at Weir, at Apache Kafka and in its bare loop. They take turns in every round, so that a change
//! of the machine's speed hits all alike.

mod floors;
pub(super) mod site;

use std::io;

use super::Bench;
use crate::load::shapes::{Name, SHAPES, Setup, Shape, Traffic};
use crate::load::{LoadRun, QUEUE_BACKOFF, Work};
use crate::memory;
use crate::options::Scenario;
use crate::report::{Measured, Sheet};
use site::Site;

/// Rounds of each load, unless `--repeat` names a number.
const ROUNDS: usize = 2;
/// With `--quick`, a load has this share of its records and partitions.
const QUICK_DIVISOR: u32 = 10;

pub(super) fn plain(bench: &Bench<'_>, _: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let with_kafka = bench.options.with_kafka(Scenario::Loads);
    measure(bench, Setup::Plain, |name| bench.options.asks_for_load(name), with_kafka, sheet)
}

pub(super) fn secured(bench: &Bench<'_>, _: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let with_kafka = bench.options.with_kafka(Scenario::LoadsSecured);
    measure(bench, Setup::Secured, |name| bench.options.asks_for_load(name), with_kafka, sheet)
}

pub(super) fn replicated(bench: &Bench<'_>, _: Measured, sheet: &mut Sheet) -> io::Result<()> {
    if bench.options.is_short() {
        return measure(bench, Setup::Replicated, |name| name == Name::Large, false, sheet);
    }
    let with_kafka = bench.options.with_kafka(Scenario::LoadsReplicated);
    measure(bench, Setup::Replicated, |name| bench.options.asks_for_load(name), with_kafka, sheet)
}

fn measure(
    bench: &Bench<'_>,
    setup: Setup,
    is_wanted: impl Fn(Name) -> bool,
    with_kafka: bool,
    sheet: &mut Sheet,
) -> io::Result<()> {
    let mut sites = vec![Site::start(Measured::Weir, setup, bench.work_dir)?];
    if with_kafka {
        sites.push(Site::start(Measured::ApacheKafka, setup, bench.work_dir)?);
    }
    let divisor = if bench.options.quick { QUICK_DIVISOR } else { 1 };
    let runs = SHAPES.iter().filter(|shape| is_wanted(shape.name)).map(|shape| {
        let traffic = Traffic { records: shape.traffic.records / u64::from(divisor), ..shape.traffic };
        Run { setup, shape, traffic }
    });
    let runs: Vec<Run> = runs.collect();
    for kafka in &sites[1..] {
        println!("  Apache Kafka runs each load once, so that its JVM has compiled it");
        runs.iter().try_for_each(|run| run.at(kafka, "warm-up", None).map(drop))?;
    }
    for run in &runs {
        if run.shape.idle_partitions > 0 {
            sites.iter().try_for_each(|site| add_memory(setup, site, sheet))?;
            if setup == Setup::Replicated {
                // Three JVMs with the heap of the start script cannot hold thirty thousand replicas on one machine.
                sites.truncate(1);
            }
            sites.iter_mut().try_for_each(|site| site.grow_idle(run.shape.idle_partitions / divisor))?;
        }
        for round in 0..bench.options.repeat_or(ROUNDS) {
            let mut stored_bytes = 0;
            for site in sites.iter().rev() {
                stored_bytes = run.at(site, &round.to_string(), Some(sheet))?;
            }
            floors::add(bench, run, stored_bytes, sheet)?;
        }
    }
    Ok(())
}

fn add_memory(setup: Setup, site: &Site, sheet: &mut Sheet) -> io::Result<()> {
    if setup == Setup::Plain {
        sheet.add("loads.memory", site.measured, site.megabytes()?);
    }
    Ok(())
}

/// One load in one setup.
struct Run {
    setup: Setup,
    shape: &'static Shape,
    traffic: Traffic,
}

impl Run {
    fn key(&self, figure: &str) -> String {
        self.setup.key(self.shape.name, figure)
    }

    /// Runs the load on a new topic, and adds its figures if there is a sheet. Returns the size of the topic's batches.
    fn at(&self, site: &Site, round: &str, mut sheet: Option<&mut Sheet>) -> io::Result<u64> {
        let (traffic, topic) = (self.traffic, self.key(round));
        let is_measured = sheet.is_some();
        let mut add = |figure: &str, sample: f64| {
            if let Some(sheet) = &mut sheet {
                sheet.add(&self.key(figure), site.measured, sample);
            }
        };
        site.create(&topic, traffic.partitions)?;
        if is_measured {
            site.rest()?;
            memory::make_ready(traffic.all_bytes() * site.cluster.len() as u64);
        }
        let run = site.run(self.work(&topic), &[])?;
        match traffic.per_second {
            Some(_) => add("cpu", run.percent_of_a_core()),
            None => {
                add("cpu", run.cpu_seconds_per_gb());
                add("rate", run.megabytes_per_second());
            }
        }
        if let Some(latency) = run.acknowledgement {
            add("p99", latency.p99);
        }
        if self.shape.consumed.is_some() {
            let run = self.consume(site, &topic, &[])?;
            add("consume.cpu", run.cpu_seconds_per_gb());
            add("consume.rate", run.megabytes_per_second());
            add("consume.client", run.client_cpu_seconds * 1e9 / run.bytes as f64);
            if is_measured && self.setup == Setup::Plain && self.shape.name == Name::Lz4 {
                add("consume.default", self.consume(site, &topic, &[(QUEUE_BACKOFF, "1000")])?.megabytes_per_second());
            }
        }
        let stored_bytes = site.stored_bytes(&topic, traffic.partitions)?;
        site.delete(&topic)?;
        Ok(stored_bytes)
    }

    fn work(&self, topic: &str) -> Work {
        let (topic, traffic) = (topic.to_owned(), self.traffic);
        match traffic.per_second {
            // This client also measures latencies.
            Some(records_per_second) if self.shape.name == Name::OneByOne => {
                let (partitions, seconds) = (traffic.partitions, traffic.records.div_ceil(records_per_second));
                Work::Paced { topic, partitions, records_per_second, seconds, consumed: true }
            }
            _ => Work::Traffic { topic, traffic },
        }
    }

    fn consume(&self, site: &Site, topic: &str, settings: &[(&str, &str)]) -> io::Result<LoadRun> {
        let (partitions, bytes) = (self.traffic.partitions, self.traffic.all_bytes());
        site.run(Work::Consume { topic: topic.to_owned(), partitions, bytes, passes: 1 }, settings)
    }
}
