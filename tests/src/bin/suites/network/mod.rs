//! The network suite: three nodes on three hosts, and one fault of the network between them after the other, under the
//! load of an idempotent producer, a reader and a consumer of a group. Every acknowledged record must be there, once,
//! in order, at its acknowledged offset. The group must find its committed offsets, and the cluster must become whole
//! again by itself, as every node sees it. Then the host of the group's coordinator is cut off for longer than a client
//! would wait: the group must go on before that. Transactional writers and pipelines run throughout, and their history
//! must have no anomaly. A queue runs too, and must keep its promises.
//!
//! `network [FAULTS] [SEED] [RATE]`: FAULTS defaults to one of each kind. The seed decides how long each lasts, and
//! which node it strikes. RATE is the idempotent producer's records a second: a long run needs a low one. Needs root
//! for network namespaces; without it the suite prints the reason and ends with status 77.
//!
//! `tests/run network:bucket` is the same with tiering and encryption, and ends with a restore.

mod fault;

use std::env;
use std::io;
use std::path::Path;
use std::process::ExitCode;
use std::thread;
use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tempfile::TempDir;

use weir_tests::bucket::{Storage, Tiering};
use weir_tests::cluster::{Cluster, NodeOptions, Roles};
use weir_tests::group_load::{Group, GroupLoad};
use weir_tests::load::{AnyError, Load};
use weir_tests::network::Network;
use weir_tests::queue_load::{self, QueueLoad};
use weir_tests::relay::{self, Switcher};
use weir_tests::transactions::{self, TransactionLoad};
use weir_tests::verdict::Verdict;
use weir_tests::verified_load::VerifiedLoad;
use weir_wait::try_until;

use fault::{Fault, Kind};

const NODES: u8 = 3;
const TOPIC: &str = "network";
const PARTITIONS: i32 = 6;
/// Records of the idempotent producer in a second, which go to each partition in turn.
const RATE: u32 = 2_000;
/// How long the load runs undisturbed before a fault, at most.
const CALM_MAX_MS: u64 = 600;
/// How long the cluster may take to be whole again after a fault, on a machine that others use too.
const RECOVERY: Duration = Duration::from_secs(60);
/// How long the last flush and the last read may take.
const SETTLE: Duration = Duration::from_secs(120);
const GROUP: &str = "network-group";
/// How the host of the group's coordinator is cut off: from clients and the other hosts, then from the other hosts
/// alone.
const CUT_OFFS: [Kind; 2] = [Kind::Swallowed, Kind::CutOff];
/// How long the host is cut off.
const CUT_OFF_LASTS: Duration = Duration::from_secs(8);
/// How long the group may go without a commit meanwhile: the client may wait for that host three times, to commit, to
/// connect again and to ask for the coordinator, and notices each timeout of a second up to a second late.
const GROUP_GAP_MAX: Duration = Duration::from_secs(7);
/// Texts in a node's log that report a fault.
const COMPLAINTS: [&str; 2] = ["panicked", " ERROR "];
const SETTINGS: [&str; 3] = ["default.replication.factor=3", "min.insync.replicas=2", "offsets.topic.num.partitions=4"];

pub(crate) fn main(mut arguments: env::Args, storage: Storage) -> Result<ExitCode, AnyError> {
    let faults: usize = arguments.next().map_or(Ok(Kind::COUNT), |text| text.parse())?;
    let seed = weir_tests::seed::choose(arguments.next())?;
    let pace = Duration::from_secs(1) / arguments.next().map_or(Ok(RATE), |text| text.parse())?.max(1);
    let network = match Network::new(NODES) {
        Ok(network) => network,
        Err(error) => {
            println!("network: there can be no hosts of their own here: {error}");
            return Ok(ExitCode::from(crate::CANNOT_RUN));
        }
    };
    println!("network: {faults} faults, seed {seed}");
    let dir = TempDir::new()?;
    let mut verdict = Verdict::new("network");
    let outcome = run(&network, dir.path(), storage, faults, seed, pace, &mut verdict);
    if outcome.is_err() || verdict.is_broken() {
        println!("network: everything is kept in {}", dir.keep().display());
    }
    outcome?;
    Ok(verdict.finish())
}

fn run(
    network: &Network,
    dir: &Path,
    storage: Storage,
    faults: usize,
    seed: u64,
    pace: Duration,
    verdict: &mut Verdict,
) -> Result<(), AnyError> {
    let started = Instant::now();
    let roles = [Roles::Combined; NODES as usize];
    let tiering = storage.tiering(dir)?;
    let settings = SETTINGS.into_iter().chain(transactions::SETTINGS).chain(queue_load::SETTINGS);
    let mut settings: Vec<String> = settings.map(str::to_owned).collect();
    settings.extend(tiering.iter().flat_map(Tiering::settings));
    settings.extend(relay::settings(dir));
    let mut cluster = Cluster::of(NodeOptions::on(network.hosts(), dir, &roles, &settings)?)?;
    println!("network: {NODES} nodes serve after {:?}", started.elapsed());
    let switcher = Switcher::begin(&cluster, seed, &[]);
    let queue = QueueLoad::begin(&cluster.bootstrap(), NODES.into(), seed, SETTLE)?;
    let transactions = TransactionLoad::begin(&cluster, seed, SETTLE)?;
    let running = Running::begin(&cluster, pace)?;
    if let Some(tiering) = &tiering {
        tiering.switch_on(&cluster.bootstrap(), transactions::topics().chain(queue_load::TOPICS).chain([TOPIC]))?;
    }
    let mut random = StdRng::seed_from_u64(seed);
    let (mut left_broken, mut stood_still) = (Vec::new(), Vec::new());
    for number in 0..faults {
        thread::sleep(Duration::from_millis(random.random_range(0..CALM_MAX_MS)));
        let fault = Fault::draw(number, &mut random, cluster.len());
        left_broken.extend(strike(network, &cluster, &running, &fault)?);
    }
    for kind in CUT_OFFS {
        let watch = cluster.watch();
        watch.wait_until_all_whole(RECOVERY)?;
        // This may move the coordinator, so the coordinator is looked up afterwards.
        watch.return_leaders(TOPIC, RECOVERY)?;
        let coordinator = try_until(RECOVERY, || watch.coordinator(GROUP))?;
        let coordinator = cluster.place_of(coordinator).ok_or("a coordinator that is no node")?;
        let fault = Fault::of(kind, coordinator, CUT_OFF_LASTS);
        left_broken.extend(strike(network, &cluster, &running, &fault)?);
        let gap = running.group.longest_gap();
        stood_still
            .extend((gap > GROUP_GAP_MAX).then(|| format!("{gap:?} without a commit: {fault} of its coordinator")));
    }
    if let Some(switcher) = switcher {
        switcher.end(verdict);
    }
    verdict.check("the cluster is whole again by itself after each fault", &left_broken);
    verdict.check("a group goes on while the host of its coordinator is cut off", &stood_still);
    transactions.wind_down();
    queue.wind_down();
    running.group.end(verdict)?;
    running.consumer_group.end(verdict)?;
    running.load.end(verdict)?;
    transactions.end(faults + CUT_OFFS.len(), verdict)?;
    queue.end(verdict)?;
    let mut complaints = cluster.complaints(&COMPLAINTS)?;
    complaints.retain(|line| !line.contains(queue_load::EXPECTED_ERROR));
    verdict.check("no node has anything to complain of", &complaints);
    tiering.map_or(Ok(()), |it| it.lose_and_restore(&cluster.bootstrap(), || cluster.lose(), NODES.into(), verdict))
}

/// Everything that loads the cluster.
struct Running {
    load: VerifiedLoad,
    group: GroupLoad,
    /// A group of the consumer protocol, under the same rules.
    consumer_group: GroupLoad,
}

impl Running {
    fn begin(cluster: &Cluster, pace: Duration) -> Result<Running, AnyError> {
        let load = begin(cluster, pace)?;
        let group = Group {
            bootstrap: cluster.bootstrap(),
            id: GROUP.to_owned(),
            is_of_consumer_protocol: false,
            topic: TOPIC.to_owned(),
            partitions: PARTITIONS,
            settle: SETTLE,
        };
        let other = Group { id: format!("{GROUP}-848"), is_of_consumer_protocol: true, ..group.clone() };
        Ok(Running { load, group: GroupLoad::begin(&group)?, consumer_group: GroupLoad::begin(&other)? })
    }
}

fn begin(cluster: &Cluster, pace: Duration) -> Result<VerifiedLoad, AnyError> {
    let load = Load {
        bootstrap: cluster.bootstrap(),
        topic: TOPIC.to_owned(),
        partitions: PARTITIONS,
        // A node that does not answer must not fill the queue, which would hold up the records for others.
        producer: vec![
            ("queue.buffering.max.messages", "1000000".into()),
            ("request.timeout.ms", "1000".into()),
            ("socket.timeout.ms", "1000".into()),
        ],
        pace: Some(pace),
        settle: SETTLE,
    };
    load.create_topic(i32::from(NODES), &[("segment.bytes", "4194304")])?;
    cluster.watch().wait_until_whole(TOPIC, RECOVERY)?;
    VerifiedLoad::begin(load)
}

/// Causes a fault and mends it; returns the error if the cluster is not whole again in time.
fn strike(network: &Network, cluster: &Cluster, running: &Running, fault: &Fault) -> Result<Option<String>, AnyError> {
    let watch = cluster.watch();
    // Every node leads its share, so that a fault of any node interrupts writes.
    watch.return_leaders(TOPIC, RECOVERY)?;
    let controller = try_until(RECOVERY, || watch.active_controller())?;
    let controller = cluster.place_of(controller).ok_or("an active controller that is no node")?;
    let victim = fault.victim(controller);
    running.load.gaps().begin();
    running.group.begin_gap();
    fault.strike(network, victim)?;
    let mended = Instant::now();
    let whole = (0..cluster.len()).try_for_each(|index| cluster.watch_from(index).wait_until_whole(TOPIC, RECOVERY));
    let is_controller = if victim == controller { ", the active controller" } else { "" };
    let struck = format!("{fault} of node {}{is_controller}", victim + 1);
    let whole_after = mended.elapsed();
    let (gap, of_commits) = (running.load.longest_gap(), running.group.longest_gap());
    println!(
        "network: {struck}: whole {whole_after:?} after it ended, longest gap of writes {gap:?}, of the group's commits {of_commits:?}"
    );
    Ok(whole.err().map(|error: io::Error| format!("{struck}: {error}")))
}
