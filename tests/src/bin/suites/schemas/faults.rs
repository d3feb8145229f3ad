//! Kills of nodes, while threads register and delete schemas, so that a kill finds a write under way.

use std::time::Duration;
use std::{io, thread};

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use weir_client::host::SCHEMAS_TOPIC;
use weir_tests::cluster::Cluster;
use weir_tests::load::AnyError;
use weir_tests::registrations::Registrations;
use weir_wait::{PATIENCE, try_until};

const REGISTRARS: usize = 3;
/// The longest time between two steps of the kills.
const STEP_MAX: Duration = Duration::from_secs(2);
/// The longest pause of a registrar.
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// Repeats `work` until so many kills are over.
pub(super) fn during(
    cluster: &mut Cluster,
    registry: &Registrations,
    kills: usize,
    seed: u64,
    work: impl FnMut() -> Result<(), AnyError>,
) -> Result<(), AnyError> {
    let mut random = StdRng::seed_from_u64(seed);
    thread::scope(|scope| {
        let killer = scope.spawn(|| (0..kills).try_for_each(|_| kill(cluster, &mut random)));
        let is_over = || killer.is_finished();
        let worked = thread::scope(|scope| {
            let registrar = |number| scope.spawn(move || repeat(is_over, || register(registry, number)));
            let registrars: Vec<_> = (0..REGISTRARS).map(registrar).collect();
            repeat(is_over, work)?;
            registrars.into_iter().try_for_each(|thread| thread.join().expect("a registrar does not panic"))
        });
        killer.join().expect("the killer does not panic")?;
        worked
    })
}

fn repeat(is_over: impl Fn() -> bool, mut work: impl FnMut() -> Result<(), AnyError>) -> Result<(), AnyError> {
    while !is_over() {
        work()?;
    }
    Ok(())
}

/// Kills the leader of the registry's topic or any node, starts it, and waits until it has caught up.
fn kill(cluster: &mut Cluster, random: &mut StdRng) -> io::Result<()> {
    thread::sleep(random.random_range(Duration::ZERO..STEP_MAX));
    let watch = cluster.watch();
    let partitions = try_until(PATIENCE, || watch.partitions(SCHEMAS_TOPIC))?;
    let leader = partitions.first().and_then(|state| cluster.place_of(state.leader));
    let place = leader.filter(|_| random.random()).unwrap_or(random.random_range(0..cluster.len()));
    cluster.node(place).kill()?;
    thread::sleep(random.random_range(Duration::ZERO..STEP_MAX));
    cluster.node(place).start(PATIENCE)?;
    cluster.watch_from(place).wait_until_all_whole(PATIENCE)
}

/// Competes for the next version of a shared subject. Then takes the highest id, and deletes its schema permanently.
fn register(registry: &Registrations, registrar: usize) -> Result<(), AnyError> {
    registry.register("contested", "string")?;
    let own = format!("registrar-{registrar}");
    registry.register(&own, "string")?;
    registry.delete(&own, None, false)?;
    registry.delete(&own, None, true)?;
    thread::sleep(rand::random_range(Duration::ZERO..PAUSE_MAX));
    Ok(())
}
