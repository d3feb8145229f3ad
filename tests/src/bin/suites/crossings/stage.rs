//! The cluster under its load, as operations and checks see it from many threads.

use std::io;
use std::path::Path;
use std::sync::{Mutex, RwLock};

use clap::ValueEnum;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

use weir_tests::authority::Authority;
use weir_tests::bucket::{Disaster, Storage, Tiering};
use weir_tests::cluster::{Cluster, NodeOptions, PartitionState, Watch};
use weir_tests::keyed_load::{KeyedLoad, Replica};
use weir_tests::load::AnyError;
use weir_tests::queue_load::{self, QueueLoad};
use weir_tests::registrations::Registrations;
use weir_tests::relay::{self, Switcher};
use weir_tests::transactions;
use weir_wait::{PATIENCE, try_until};

use crate::crossings::commands::Commands;
use crate::crossings::deliveries::{Destinations, Target};
use crate::crossings::fleet::Fleet;
use crate::crossings::journal::Journal;
use crate::crossings::links::promoted::Promoted;
use crate::crossings::links::source::Source;
use crate::crossings::links::{FAR_LEDGER, LASTING};
use crate::crossings::loads::{self, Loads};
use crate::crossings::notes::Note;
use crate::crossings::site::{Prepared, Site};

/// The start of the name of a queue that one operation creates and removes. No other operation draws its partitions.
pub(crate) const SHORT_LIVED: &str = "errand-";

/// Settings of every node: whatever takes minutes by default happens many times in a round.
const SETTINGS: [&str; 13] = [
    "auto.create.topics.enable=false",
    "group.initial.rebalance.delay.ms=0",
    "group.consumer.heartbeat.interval.ms=500",
    "group.consumer.min.heartbeat.interval.ms=500",
    "group.share.min.session.timeout.ms=2000",
    "log.cleaner.backoff.ms=200",
    "log.cleaner.delete.retention.ms=300",
    "log.cleaner.threads=3",
    "log.retention.check.interval.ms=300",
    "log.segment.delete.delay.ms=200",
    "offsets.topic.num.partitions=2",
    "undo.retention.ms=2000",
    // A machine that others use too should not fence brokers all the time. A dead one is still noticed at once.
    "broker.session.timeout.ms=4000",
];

/// Whether a cluster adds and removes brokers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Mode {
    Fixed,
    Serverless,
}

/// A running cluster.
pub(crate) struct Stage {
    // Dropped before the nodes, because its writers end with a request.
    pub(crate) keyed: Vec<KeyedLoad>,
    /// Number of the partitions of the plain topic that a load writes to. It does not follow when the topic grows.
    pub(crate) plain_partitions: i32,
    pub(crate) queue: Option<QueueLoad>,
    pub(crate) registry: Registrations,
    /// The records that were acknowledged over HTTP.
    pub(crate) notes: Mutex<Vec<Note>>,
    pub(crate) sites: Vec<Site>,
    pub(crate) destinations: Destinations,
    /// The cluster that the links copy.
    pub(crate) source: Source,
    /// The promoted topic that stays.
    pub(crate) promoted: Mutex<Option<Promoted>>,
    pub(crate) watch: Watch,
    pub(crate) authority: Authority,
    pub(crate) commands: Commands,
    pub(crate) journal: Journal,
    /// Shared while a node is away, and exclusive while one forgets: a voter that has lost its last votes and entries
    /// counts as a failure, and three voters bear only one.
    pub(crate) outage: RwLock<()>,
    /// Held while a topic is deleted and created again.
    pub(crate) deletion: Mutex<()>,
    pub(crate) tiering: Option<Tiering>,
    pub(crate) switcher: Option<Switcher>,
    pub(crate) fleet: Option<Fleet>,
    /// The last copy of the bucket.
    pub(crate) disaster: Mutex<Option<Disaster>>,
}

/// A partition, as Metadata had it when it was drawn.
pub(crate) struct Drawn {
    pub(crate) topic: String,
    pub(crate) state: PartitionState,
}

impl Drawn {
    /// `TOPIC-PARTITION`, as commands take it.
    pub(crate) fn name(&self) -> String {
        format!("{}-{}", self.topic, self.state.partition)
    }
}

impl Stage {
    /// Starts the nodes below `dir`, and their load.
    pub(crate) fn set(
        dir: &Path,
        count: usize,
        storage: Storage,
        mode: Mode,
        is_keyed_only: bool,
        seed: u64,
    ) -> Result<(Stage, Option<Loads>), AnyError> {
        let settings =
            SETTINGS.into_iter().chain(transactions::SETTINGS).chain(queue_load::SETTINGS).chain(relay::SETTINGS);
        let mut settings: Vec<String> = settings.map(str::to_owned).collect();
        // Every acknowledged record is on two nodes, so one of them may forget it.
        settings.push(format!("min.insync.replicas={}", count.min(2)));
        let tiering = storage.tiering(dir)?;
        settings.extend(tiering.iter().flat_map(Tiering::settings));
        let destinations = Destinations::new(dir, tiering.as_ref())?;
        settings.extend(destinations.setting());
        let is_serverless = mode == Mode::Serverless;
        if is_serverless {
            settings.extend(Fleet::settings(dir));
        }
        let (mut nodes, authority) = (NodeOptions::combined(dir, count, &settings)?, Authority::new("crossings")?);
        let mut prepared = Vec::new();
        for node in &mut nodes {
            // Only with a third directory can a move be given another target.
            node.log_dir_count = if node.id == 3 { 3 } else { 2 };
            prepared.push(Prepared::new(node, &authority)?);
        }
        let cluster = Cluster::of(nodes)?;
        let fleet = is_serverless.then(|| Fleet::follow(dir, &cluster.bootstrap(), count)).transpose()?;
        let switcher = Switcher::begin(&cluster, seed, &[]);
        let registry = loads::begin_schemas(&cluster)?;
        let begin_queue = || QueueLoad::begin(&cluster.bootstrap(), count.min(2), seed, PATIENCE);
        let queue = (!is_keyed_only).then(begin_queue).transpose()?;
        let loads = Loads::begin(&cluster, !is_keyed_only, seed)?;
        let plain_partitions = if loads.is_some() { loads::PLAIN.partitions } else { 0 };
        let keyed = loads::begin_keyed(&cluster, tiering.is_some(), seed)?;
        if let Some(tiering) = &tiering {
            let of_loads = transactions::topics().chain(queue_load::TOPICS).filter(|_| loads.is_some());
            // The plain topic stays on disk, or none of its moves would last long enough to be crossed. Serverless mode
            // tiers it by itself.
            let others =
                [loads::STREAM, loads::SWITCHED, loads::NOTES, loads::CHANGES, loads::RELAYED].map(|it| it.name);
            tiering.switch_on(&cluster.bootstrap(), of_loads.chain(others))?;
        }
        let (watch, commands) = (cluster.watch(), Commands::new(dir, cluster.bootstrap())?);
        let sites = prepared.into_iter().zip(cluster.into_nodes()).map(|(site, node)| site.with(node)).collect();
        let (journal, (outage, deletion, disaster)) = (Journal::create(&dir.join("journal.log"))?, Default::default());
        let stage = Stage {
            keyed,
            plain_partitions,
            queue,
            registry,
            notes: Mutex::default(),
            sites,
            destinations,
            source: Source::start(&dir.join("source"), seed)?,
            promoted: Mutex::default(),
            watch,
            authority,
            commands,
            journal,
            outage,
            deletion,
            tiering,
            switcher,
            fleet,
            disaster,
        };
        for target in Target::ALL {
            stage.insist(&stage.destinations.create(target, target.lasting()))?;
        }
        stage.destinations.create_keyed().iter().try_for_each(|line| stage.insist(line))?;
        LASTING.iter().try_for_each(|link| link.establish(&stage))?;
        stage.tiering.iter().try_for_each(|tiering| tiering.switch_on(&stage.bootstrap(), [FAR_LEDGER]))?;
        if let Some(fleet) = &stage.fleet {
            stage.insist(&fleet.usual_bounds())?;
        }
        Ok((stage, loads))
    }

    /// Every node's `host:port`, as `bootstrap.servers` takes them.
    pub(crate) fn bootstrap(&self) -> String {
        Vec::from_iter(self.sites.iter().map(|site| site.address.as_str())).join(",")
    }

    /// The bucket and the master keys.
    pub(crate) fn tiering(&self) -> io::Result<&Tiering> {
        self.tiering.as_ref().ok_or_else(|| io::Error::other("the cluster has no bucket"))
    }

    /// The queue whose members work throughout.
    pub(crate) fn queue(&self) -> io::Result<&QueueLoad> {
        self.queue.as_ref().ok_or_else(|| io::Error::other("the cluster has only the keyed load"))
    }

    /// The added brokers.
    pub(crate) fn fleet(&self) -> io::Result<&Fleet> {
        self.fleet.as_ref().ok_or_else(|| io::Error::other("the cluster is not in serverless mode"))
    }

    /// `host:port` of every node, and of every added broker in service.
    pub(crate) fn addresses(&self) -> io::Result<Vec<String>> {
        let mut brokers = self.watch.brokers()?;
        brokers.extend(self.sites.iter().map(|site| (site.id, site.address.clone())));
        Ok(brokers.into_values().collect())
    }

    /// `host:port` of a node, or of an added broker in service.
    fn address(&self, id: i32) -> io::Result<String> {
        self.site(id).map(|site| site.address.clone()).or_else(|error| self.watch.brokers()?.remove(&id).ok_or(error))
    }

    /// The node with this `node.id`.
    pub(crate) fn site(&self, id: i32) -> io::Result<&Site> {
        self.sites.iter().find(|site| site.id == id).ok_or_else(|| io::Error::other(format!("there is no broker {id}")))
    }

    /// Draws a node.
    pub(crate) fn any_site(&self, random: &mut StdRng) -> &Site {
        &self.sites[random.random_range(0..self.sites.len())]
    }

    /// The load on one of the keyed topics.
    pub(crate) fn keyed(&self, topic: &str) -> &KeyedLoad {
        self.keyed.iter().find(|load| load.topic() == topic).expect("the topic is one of the keyed ones")
    }

    /// Draws one of the partitions for which `fits` holds, of any topic, internal ones too.
    pub(crate) fn any_partition(
        &self,
        random: &mut StdRng,
        fits: impl Fn(&str, &PartitionState) -> bool,
    ) -> io::Result<Option<Drawn>> {
        let mut all = try_until(PATIENCE, || self.watch.all_partitions())?;
        all.retain(|(topic, state)| !topic.contains(SHORT_LIVED) && fits(topic, state));
        all.sort_by(|(a, of_a), (b, of_b)| (a, of_a.partition).cmp(&(b, of_b.partition)));
        Ok(all.choose(random).cloned().map(|(topic, state)| Drawn { topic, state }))
    }

    /// The present state of a partition.
    pub(crate) fn partition(&self, topic: &str, partition: i32) -> io::Result<PartitionState> {
        let state = self.watch.partitions(topic)?.into_iter().find(|state| state.partition == partition);
        state.ok_or_else(|| io::Error::other(format!("there is no partition {topic}-{partition}")))
    }

    /// The replica of a partition on one broker.
    pub(crate) fn replica<'a>(&self, topic: &'a str, state: &PartitionState, broker: i32) -> io::Result<Replica<'a>> {
        let (address, leader) = (self.address(broker)?, self.address(state.leader)?);
        Ok(Replica { topic, partition: state.partition, address, leader })
    }

    /// The replica that leads a partition now.
    pub(crate) fn leader<'a>(&self, topic: &'a str, partition: i32) -> io::Result<Replica<'a>> {
        let state = self.partition(topic, partition)?;
        self.replica(topic, &state, state.leader)
    }
}

/// An error with the text of `complaint`, unless `holds`.
pub(crate) fn require(holds: bool, complaint: impl FnOnce() -> String) -> io::Result<()> {
    if holds { Ok(()) } else { Err(io::Error::other(complaint())) }
}
