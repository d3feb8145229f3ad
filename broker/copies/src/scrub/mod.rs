//! The scrub: finds rot on the disks and in the bucket while other copies are still sound.
//!
//! | file | owns |
//! |---|---|
//! | `round` | the way through all partitions, and its file, so that a round goes on after a restart |
//! | `disks` | the round over the logs, and the list of damaged segments; the thread `weir-scrub` |
//! | `mending` | one attempt to mend a segment |
//! | `sources`, `chunk` | reads from other replicas and from the bucket for that |
//! | `objects` | the round over the objects in the bucket, on the thread `weir-bucket` |
//! | `reports` | the words for the log and for `weir health` |
//!
//! A read, an upload or a compaction that meets damage does not wait for a round: its segment is examined at once.
//!
//! Between rounds the scrub is one timer on the controller's runtime. `weir-scrub` exists only while it has work.

mod chunk;
mod disks;
mod mending;
mod objects;

mod reports;
mod round;
mod sources;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use weir_broker::cluster::administration::Administration;
use weir_broker::durability::tiering::Tiering;
use weir_broker::partition::{Partition, PartitionKey, PartitionTable};
use weir_broker::peers::Peers;
use weir_config::in_metadata::layers;
use weir_config::{Key, Text, key};
use weir_controller::image::{MetadataDelta, MetadataImage};
use weir_protocol::ids::Offset;
use weir_quorum::MetadataPublisher;
use weir_storage::log::Log;
use weir_storage::manager::LogManager;

use crate::backup::Losses;

/// Time after a start in which no round runs: the node has its logs to recover and its leaders to catch up with.
const START_DELAY: Duration = Duration::from_secs(300);

/// Time for which further reports of a place are ignored. Readers repeat a failed read at once.
const SUSPICION_PAUSE: Duration = Duration::from_secs(60);

/// The most places that are remembered for that time. Further ones are found again, or by a round.
const MAX_SUSPECTS: usize = 1_000;

/// A partition, and an offset in it.
type Place = (PartitionKey, Offset);

/// The scrub of a broker.
pub struct Scrub {
    node: Arc<Administration>,
    partitions: Arc<PartitionTable>,
    logs: Arc<LogManager>,
    peers: Arc<Peers>,
    tiering: Option<Arc<Tiering>>,
    started: Instant,
    settings: watch::Sender<Settings>,
    suspects: Mutex<Suspects>,
    /// Wakes the scrub of the disks: there is a suspect or another setting, or the broker stops.
    news: Notify,
    is_stopped: AtomicBool,
    figures: Arc<Figures>,
}

/// Dropping it ends the scrub of the disks soon, without a wait: a disk may not answer. That of the bucket ends with its
/// thread.
pub struct Running(Arc<Scrub>);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.is_stopped.store(true, Ordering::Release);
        self.0.news.notify_one();
    }
}

/// The parts that the scrub starts from.
pub struct ScrubParts {
    pub node: Arc<Administration>,
    pub partitions: Arc<PartitionTable>,
    pub logs: Arc<LogManager>,
    pub peers: Arc<Peers>,
    pub tiering: Option<Arc<Tiering>>,
    pub losses: Option<Arc<Losses>>,
    pub figures: Arc<Figures>,
}

/// The counters and gauges of the scrub.
#[derive(Debug, Default)]
pub struct Figures {
    pub disk_bytes: AtomicU64,
    pub disk_rounds: AtomicU64,
    pub mended_segments: AtomicU64,
    pub damaged_segments: AtomicU64,
    pub bucket_bytes: AtomicU64,
    pub bucket_rounds: AtomicU64,
}

/// `scrub.*`. Rates are in bytes per second, and 0 stands for off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Settings {
    interval: Duration,
    disk_rate: u64,
    bucket_rate: u64,
}

impl Settings {
    fn of(node: &Administration, image: &MetadataImage) -> Self {
        let number = |key: Key<Text>| layers(node.id(), &node.settings, image).text(key).parse().unwrap_or(0);
        Self {
            interval: Duration::from_millis(number(key!("scrub.interval.ms"))),
            disk_rate: number(key!("scrub.disk.bytes.per.second")),
            bucket_rate: number(key!("scrub.bucket.bytes.per.second")),
        }
    }
}

/// Places at which readers have met damage.
#[derive(Default)]
struct Suspects {
    waiting: Vec<Place>,
    reported: BTreeMap<Place, Instant>,
}

impl Scrub {
    /// Starts the scrub, which reads nothing yet.
    pub fn start(parts: ScrubParts) -> Running {
        let ScrubParts { node, partitions, logs, peers, tiering, losses, figures } = parts;
        let scrub = Arc::new(Self {
            started: Instant::now(),
            settings: watch::Sender::new(Settings::of(&node, &node.image())),
            suspects: Mutex::default(),
            news: Notify::new(),
            is_stopped: AtomicBool::new(false),
            node,
            partitions,
            logs,
            peers,
            tiering,
            figures,
        });
        let weak = Arc::downgrade(&scrub);
        scrub.node.controller.subscribe(Box::new(OnSettings(weak.clone())));
        scrub.logs.on_suspicion(Arc::new(move |partition, offset| {
            if let Some(scrub) = weak.upgrade() {
                scrub.suspect((partition, offset));
            }
        }));
        scrub.node.controller.runtime().spawn(disks::run(scrub.clone()));
        if let Some((tiering, losses)) = scrub.tiering.as_ref().zip(losses) {
            tiering.runtime().spawn(objects::run(scrub.clone(), losses));
        }
        Running(scrub)
    }

    fn is_stopped(&self) -> bool {
        self.is_stopped.load(Ordering::Acquire)
    }

    fn settings(&self) -> Settings {
        *self.settings.borrow()
    }

    /// The earliest time of a round in this process.
    fn first_round(&self) -> Instant {
        self.started + START_DELAY.min(self.settings().interval)
    }

    fn suspect(&self, place: Place) {
        let mut suspects = self.suspects.lock();
        suspects.reported.retain(|_, at| at.elapsed() < SUSPICION_PAUSE);
        if suspects.reported.len().max(suspects.waiting.len()) < MAX_SUSPECTS && !suspects.reported.contains_key(&place)
        {
            suspects.reported.insert(place, Instant::now());
            suspects.waiting.push(place);
            self.news.notify_one();
        }
    }

    fn partition(&self, key: PartitionKey) -> Option<Arc<Partition>> {
        self.partitions.get(key.0, key.1)
    }

    /// The log of a partition, if it has one in a directory that works.
    fn log(&self, partition: &Partition) -> Option<Arc<Log>> {
        let log = self.logs.get(&partition.topic_partition())?;
        (log.topic_id() == partition.topic().id && log.context().is_available()).then_some(log)
    }

    /// The place of a file of the scrub: the first log directory that works.
    fn path_of(&self, name: &str) -> Option<PathBuf> {
        self.logs.usage().into_iter().find(|dir| !dir.offline).map(|dir| dir.path.join(name))
    }
}

/// Passes changes of the settings on.
struct OnSettings(Weak<Scrub>);

impl MetadataPublisher for OnSettings {
    fn on_delta(&self, delta: &MetadataDelta, image: &Arc<MetadataImage>) {
        let Some(scrub) = self.0.upgrade().filter(|_| !delta.configs.is_empty()) else { return };
        let settings = Settings::of(&scrub.node, image);
        if scrub.settings.send_if_modified(|old| std::mem::replace(old, settings) != settings) {
            scrub.news.notify_one();
        }
    }
}

/// The time that `bytes` take at `rate` bytes per second, which is not 0.
fn time_of(bytes: u64, rate: u64) -> Duration {
    Duration::from_micros(bytes.saturating_mul(1_000_000) / rate)
}
