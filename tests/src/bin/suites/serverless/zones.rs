//! Three nodes in three zones that grow and shrink again and again, while added brokers and the active controller are
//! killed. A verified load, transactions and a group of each protocol run all the while.
//!
//! The load is steady, and the capacity of a broker changes: to the cluster that is the same.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::seq::IteratorRandom;
use rand::{RngExt, SeedableRng};
use weir_controller::autoscale::Status;
use weir_tests::cluster::Cluster;
use weir_tests::load::{AnyError, Load};
use weir_tests::scaling::Scaling;
use weir_tests::transactions::{self, TransactionLoad};
use weir_tests::verdict::Verdict;
use weir_tests::verified_load::VerifiedLoad;
use weir_wait::try_until;

use crate::serverless::{COMPLAINTS, SETTLE, begin_group, capacity_for, load};

const NODES: usize = 3;
const MOST_BROKERS: usize = 6;
/// Longest time from a decision until a kill.
const KILL_WITHIN_MS: u64 = 1_000;

pub(crate) fn run(dir: &Path, events: usize, seed: u64, verdict: &mut Verdict) -> Result<(), AnyError> {
    let mut settings = Scaling::settings(dir);
    settings.extend(["serverless.scale.in.after.ms=1000", "offsets.topic.num.partitions=4"].map(str::to_owned));
    settings.extend(transactions::SETTINGS.map(str::to_owned));
    let mut cluster = Cluster::start(dir, NODES, &settings)?;
    let (scaling, load) = (Scaling::new(&cluster.bootstrap(), dir), load(&cluster.bootstrap()));
    load.create_topic(-1, &[])?;
    let transactions = TransactionLoad::begin(&cluster, seed, SETTLE)?;
    let running = VerifiedLoad::begin(load.clone())?;
    let groups = [begin_group(&load, false)?, begin_group(&load, true)?];

    let mut random = StdRng::seed_from_u64(seed);
    let (mut size, mut kills, mut crowded, mut complaints) = (NODES, 0, Vec::new(), BTreeSet::new());
    for event in 0..events {
        let (before, began) = (size, Instant::now());
        let sizes = if event + 1 == events && size > NODES { NODES..=NODES } else { NODES..=MOST_BROKERS };
        size = sizes.filter(|other| *other != before).choose(&mut random).ok_or("no other size")?;
        // The load grows the cluster, and the ceiling gives it an exact size however fast the transactions run.
        scaling.set("serverless.brokers.max", size)?;
        scaling.set("serverless.broker.bytes.in", capacity_for(size + 2, NODES))?;
        scaling.wait_for(SETTLE, |status| status.target == size)?;
        complaints.extend(scaling.complaints(&COMPLAINTS));
        let mut fault = String::new();
        if event % 3 != 0 {
            thread::sleep(Duration::from_millis(random.random_range(0..KILL_WITHIN_MS)));
            fault = if event % 6 == 2 { kill_controller(&mut cluster)? } else { kill_added(&scaling, &mut random) };
            kills += usize::from(!fault.is_empty());
        }
        cluster.watch().wait_until_all_whole(SETTLE)?;
        let status = scaling.wait_for_size(SETTLE, |brokers| brokers == size)?;
        crowded.extend(crowding(&cluster, &load, &status)?.map(|found| format!("event {event}: {found}")));
        println!("serverless: event {event}: {before} -> {size} brokers in {:.1?}{fault}", began.elapsed());
    }
    println!("serverless: {events} events with {kills} kills");
    verdict.check("brokers and replicas are spread over the zones", &crowded);
    let folders = scaling.folders();
    verdict.holds("only added brokers have disks", folders.len() == size - NODES, || format!("{folders:?}"));

    transactions.wind_down();
    for group in groups {
        let goes_on = try_until(SETTLE, || {
            group.begin_gap();
            let gap = group.longest_gap();
            if gap < Duration::from_millis(500) { Ok(()) } else { Err(std::io::Error::other(format!("{gap:?}"))) }
        });
        verdict.holds("every group still commits", goes_on.is_ok(), || format!("{goes_on:?}"));
        group.end(verdict)?;
    }
    running.end(verdict)?;
    transactions.end(events, verdict)?;
    complaints.extend(cluster.complaints(&COMPLAINTS)?);
    verdict.check("no broker has anything to complain of", &Vec::from_iter(complaints));
    Ok(())
}

/// Kills the active controller, and starts it again once another has taken over. That one restarts its added processes.
fn kill_controller(cluster: &mut Cluster) -> Result<String, AnyError> {
    let watch = cluster.watch();
    let active = try_until(SETTLE, || watch.active_controller())?;
    let place = cluster.place_of(active).ok_or("an added broker is the active controller")?;
    cluster.node(place).kill()?;
    try_until(SETTLE, || match watch.active_controller()? {
        same if same == active => Err(std::io::Error::other("no other controller has taken over")),
        _ => Ok(()),
    })?;
    cluster.node(place).start(SETTLE)?;
    Ok(format!(", controller {active} killed"))
}

/// Kills an added broker, if one runs.
fn kill_added(scaling: &Scaling, random: &mut StdRng) -> String {
    scaling.kill_any(random).map_or(String::new(), |id| format!(", broker {id} killed"))
}

/// A zone with two brokers more than another, or a partition that is not in every zone.
fn crowding(cluster: &Cluster, load: &Load, status: &Status) -> Result<Option<String>, AnyError> {
    let zones: BTreeMap<_, _> = status.brokers.iter().map(|it| (it.broker.get(), &it.zone)).collect();
    let brokers = || zones.values().map(|zone| zones.values().filter(|it| *it == zone).count());
    if brokers().max() > brokers().min().map(|fewest| fewest + 1) {
        return Ok(Some(format!("{zones:?}")));
    }
    let partitions = cluster.watch().partitions(&load.topic)?;
    let spread = |replicas: &[i32]| replicas.iter().map(|id| zones.get(id)).collect::<BTreeSet<_>>().len();
    Ok(partitions.iter().find(|it| spread(&it.replicas) < NODES).map(|it| format!("{it:?} with {zones:?}")))
}
