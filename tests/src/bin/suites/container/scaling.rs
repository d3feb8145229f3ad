//! The path of a serverless cluster under the verified load, whatever starts its brokers: it grows, loses a broker, gets
//! it back, and shrinks.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use rdkafka::consumer::{BaseConsumer, Consumer};

use weir_tests::load::{self, Load, Quiet};
use weir_tests::ports;
use weir_tests::verdict::Verdict;
use weir_tests::verified_load::VerifiedLoad;
use weir_tests::weir::{Weir, WeirOptions};
use weir_wait::{PATIENCE, matching, try_until};

use super::AnyError;

/// The first added broker.
pub(super) const FIRST_ID: i32 = 5000;
/// Settings by which the steady load fits on one broker, and eight times as much needs all three.
pub(super) const CAPACITY: [&str; 2] = ["serverless.broker.bytes.in=180000", "serverless.brokers.max=3"];
/// The setting by which brokers leave soon after the load has fallen.
pub(super) const QUICK_SCALE_IN: &str = "serverless.scale.in.after.ms=3000";
const PARTITIONS: i32 = 12;
/// Partitions of the step's topic that each added broker must lead: a third, less one for the steady topic.
const SHARE: usize = 3;
/// Time between two records of the steady load.
const PACE: Duration = Duration::from_millis(10);
/// Time within which each partition of the steady load is written to, unless it is disturbed.
const QUIET: Duration = Duration::from_millis(500);

/// The added brokers, as seen at their source.
pub(super) trait Source {
    /// Kills a broker's process.
    fn kill(&self, broker: i32) -> io::Result<()>;

    /// The instances and disks that exist, one a line.
    fn remains(&self) -> io::Result<String>;
}

/// A first node in serverless mode on free ports, with these further settings, and the address of its controller.
pub(super) fn first_node(dir: &Path, settings: &[String]) -> io::Result<(Weir, String)> {
    let mut options = WeirOptions::new(dir)?;
    // The controller takes the port after the listener's.
    options.port = ports::free_run(2)?;
    let controller = format!("127.0.0.1:{}", options.port + 1);
    options
        .settings
        .extend(["serverless.enable=true", QUICK_SCALE_IN].iter().chain(&CAPACITY).map(|it| (*it).to_owned()));
    options.settings.extend_from_slice(settings);
    Ok((Weir::start(options)?, controller))
}

/// Runs the path, and prints the first node's log if it breaks off.
pub(super) fn run(name: &str, mut first: Weir, source: &dyn Source, verdict: &mut Verdict) {
    let outcome = stages(name, &mut first, source, verdict);
    verdict.holds(&format!("{name}: the cluster grows, heals and shrinks"), outcome.is_ok(), || {
        format!("{outcome:?}\n{}", first.process().log_tail(40))
    });
}

fn stages(name: &str, first: &mut Weir, source: &dyn Source, verdict: &mut Verdict) -> Result<(), AnyError> {
    let (bootstrap, log) = (&first.bootstrap(), first.process().log());
    let load = |topic: &str, pace| {
        let (bootstrap, topic) = (bootstrap.to_owned(), topic.to_owned());
        let load = Load { bootstrap, topic, partitions: PARTITIONS, producer: Vec::new(), pace, settle: PATIENCE };
        load.create_topic(1, &[]).map(|()| load)
    };
    let (steady, step) = (load("steady", Some(PACE))?, load("step", Some(PACE / 7))?);
    let observer: BaseConsumer<Quiet> = load::client(bootstrap).create_with_context(Quiet)?;
    let steady = VerifiedLoad::begin(steady)?;

    let stepped = Instant::now();
    let step = VerifiedLoad::begin(step)?;
    let all_lead = |led: &BTreeMap<i32, usize>| led.range(FIRST_ID..).filter(|(_, led)| **led >= SHARE).count() == 2;
    until("two added brokers lead their share", || leaderships(&observer), all_lead)?;
    println!("container: {name}: the new brokers lead their share {:.1?} after the step in load", stepped.elapsed());

    // A client may be slower to miss the broker than the broker is to come back.
    let entries = || Ok(fs::read_to_string(log)?.matches(&format!("is in service broker={FIRST_ID}")).count());
    let (killed, before) = (Instant::now(), entries()?);
    source.kill(FIRST_ID)?;
    until("the killed broker is in service again", entries, |entries| *entries > before)?;
    println!("container: {name}: a killed broker is back after {:.1?}", killed.elapsed());

    // The producer's own pause after the kill is no gap of the scale-in.
    let has_recovered = || {
        steady.gaps().begin();
        thread::sleep(QUIET * 2);
        Ok(steady.longest_gap())
    };
    until("writes go on", has_recovered, |gap| *gap < QUIET)?;
    steady.gaps().begin();
    step.stop();
    let fallen = Instant::now();
    until("one broker is left", || leaderships(&observer), |led| led.len() == 1)?;
    until("instances and disks are gone", || Ok(source.remains()?), String::is_empty)?;
    let (time, gap) = (fallen.elapsed(), steady.longest_gap());
    println!(
        "container: {name}: they are gone {time:.1?} after the load fell; longest gap in a partition's writes {gap:.0?}, at a pace of {:?}",
        PACE * PARTITIONS.unsigned_abs()
    );
    step.end(verdict)?;
    steady.end(verdict)
}

/// The brokers in service, each with the number of partitions of the step's topic that it leads.
fn leaderships(observer: &BaseConsumer<Quiet>) -> Result<BTreeMap<i32, usize>, AnyError> {
    let metadata = observer.fetch_metadata(Some("step"), Duration::from_secs(1))?;
    let partitions = || metadata.topics().iter().flat_map(|topic| topic.partitions());
    let led = |broker: i32| (broker, partitions().filter(|partition| partition.leader() == broker).count());
    Ok(metadata.brokers().iter().map(|broker| led(broker.id())).collect())
}

/// Looks until `goal` is reached; the error has the last sight.
pub(super) fn until<T: std::fmt::Debug>(
    goal: &str,
    look: impl Fn() -> Result<T, AnyError>,
    is_reached: impl Fn(&T) -> bool,
) -> Result<(), AnyError> {
    let reached = try_until(PATIENCE, || matching(look(), |seen| seen.as_ref().is_ok_and(&is_reached)));
    reached.map(drop).map_err(|seen| format!("not in time: {goal}: {seen}").into())
}
