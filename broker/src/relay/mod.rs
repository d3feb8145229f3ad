//! The relay: the records of topics with `replication.path=bucket` travel between zones through the bucket.
//!
//! Logs, acknowledgements and elections are those of any topic. An object is only a means of transport, and is deleted
//! within minutes. The thread `weir-relay` makes all requests to the store. It starts with `weir.relay.version`.
//!
//! # To a follower
//!
//! 1. An in-sync follower in another zone fetches in a lane of its own (`replication/lane.rs`).
//! 2. On the leader, that fetch deposits the new batches in the open round, and waits (`leading`).
//! 3. `uploads` writes the round as one object, with a section for each set of readers.
//! 4. The fetch is answered with [`pieces`]. The follower downloads their sections (`downloads`), and appends as usual.
//!
//! # From a producer
//!
//! 1. Metadata gives a client that names its zone a *stand-in* as the leader: the in-sync follower in that zone.
//! 2. The stand-in authorises a Produce request, charges its quota, deposits its batches, and queues it in a `channel`.
//! 3. After the upload, the leader and the other followers are asked to download the section.
//! 4. The channel sends the request as pieces, or with its bytes if the leader has not got the section.
//! 5. The leader assembles the request, and handles it as the user's. Followers get the same extent with the final header.
//!
//! The leader *stages* the batches that such a client sends to it: it appends them after the upload and the downloads. So
//! no forwarded batch waits behind them for a second round (`api/relay/produce/staged.rs`).
//!
//! # From one route to another
//!
//! A switch of the key or a change of the ISR moves a client between a stand-in and the leader, with requests in flight.
//!
//! 1. Metadata names a route only when all brokers know it (`route_change`). So no later answer names the old one.
//! 2. The old route goes on working: the leader appends, and a follower in the client's zone forwards.
//! 3. The first batch on the new route holds its connection ([`decide::Inlet`]), and has the old route's broker drain.
//! 4. That broker reads the client's sockets empty, and answers when the leader has answered all those batches.
//!
//! Each wait has a limit. Beyond it only sequences keep the order, as after an election (`partition/refusals.rs`).
//!
//! [`decide`] has the cores, `store` the requests with their timeout, `upkeep` probes and deletions, `silence` the
//! test for a broker that is unreachable, and `report` the counters and the findings for `weir health`.
//!
//! # Invariants
//!
//! - No record depends on an object. The sender keeps the bytes, and sends them directly after any failure.
//! - Downloaded bytes are used only if they have the checksum of the sender's bytes.
//! - A request's place in the order is fixed on arrival, whichever way its bytes take. A stand-in sends it at most once.
//! - A batch joins no transaction that began after its request was read (`partition/recent_markers.rs`).
//! - A broker writes and deletes objects only while the bucket is its cluster's.

mod channel;
pub mod decide;
mod downloads;
mod leading;
pub mod pieces;
mod report;
pub(crate) mod route_change;
mod silence;
mod store;
mod upkeep;
mod uploads;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::{Notify, SetOnce};
use weir_bucket::Bucket;
use weir_config::key;
use weir_controller::image::{MetadataImage, PartitionRegistration};
use weir_protocol::ids::BrokerId;

use crate::cluster::administration::Administration;
use crate::durability::tiering::Tiering;
use crate::partition::LocalBroker;
use crate::peers::Peers;
use crate::replication::crosses_zones;
use decide::{Breaker, Rounds};

pub(crate) use channel::{Channel, FORWARDED_VERSION, Outgoing, Queued};
pub(crate) use downloads::Load;
pub(crate) use report::{ClientFault, Report};
pub use report::{Hop, lacks_zone, without_effect};
pub(crate) use uploads::{Deposit, DepositOrigin};

/// The parts that the relay starts from.
pub struct RelayParts {
    pub node: Arc<Administration>,
    pub local: Arc<LocalBroker>,
    pub peers: Arc<Peers>,
    pub tiering: Arc<Tiering>,
    /// Has connections of its own, so that no record waits behind an upload of tiering.
    pub bucket: Bucket,
}

/// The relay of a broker.
pub struct Relay {
    parts: RelayParts,
    runtime: Handle,
    interval_ms: i64,
    /// The time that the store has for an upload or a download.
    timeout: Duration,
    breaker: Mutex<Breaker>,
    tripped: Notify,
    /// Whether an upload has begun since the last turn of the sweep.
    has_uploaded: AtomicBool,
    uploads: uploads::Uploads,
    in_flight: Arc<channel::InFlight>,
    stopping: SetOnce<()>,
    cache: Mutex<downloads::Cache>,
    leaderships: leading::Leaderships,
    agreement: route_change::Agreement,
    probes: silence::Probes,
    pub report: Report,
}

impl Relay {
    /// Starts the tasks on the present runtime. They end with it.
    pub fn start(parts: RelayParts) -> Arc<Self> {
        parts.local.recent_markers.enable();
        let settings = &parts.node.settings;
        let interval_ms = settings.number(key!("bucket.relay.interval.ms"));
        // A slow store must not cost a follower its place in the ISR.
        let longest_ms = (settings.number(key!("replica.lag.time.max.ms")) / 4).max(1);
        let interval_ms = interval_ms.min(longest_ms);
        let timeout_ms = settings.number(key!("bucket.relay.timeout.ms")).min(longest_ms);
        let relay = Arc::new(Self {
            runtime: Handle::current(),
            interval_ms,
            timeout: Duration::from_millis(timeout_ms as u64),
            breaker: Mutex::default(),
            tripped: Notify::new(),
            has_uploaded: AtomicBool::new(false),
            uploads: uploads::Uploads::new(Rounds::new(interval_ms, settings.get(key!("bucket.relay.min.bytes")))),
            in_flight: Arc::default(),
            stopping: SetOnce::new(),
            cache: Mutex::default(),
            leaderships: Default::default(),
            agreement: Default::default(),
            probes: Default::default(),
            report: Report::default(),
            parts,
        });
        tokio::spawn(uploads::run(relay.clone()));
        tokio::spawn(upkeep::probe(relay.clone()));
        tokio::spawn(upkeep::sweep(relay.clone()));
        tokio::spawn(upkeep::expire(relay.clone()));
        let watched = Arc::downgrade(&relay);
        relay.parts.node.troubles.watch_all(move || watched.upgrade().map(|it| it.troubles()).unwrap_or_default());
        relay
    }

    /// Whether this broker uploads records at present.
    pub fn is_uploading(&self) -> bool {
        !self.breaker.lock().is_tripped() && self.parts.tiering.store.is_own()
    }

    /// The in-sync replicas in other zones than this broker's, sorted.
    pub(crate) fn readers(&self, image: &MetadataImage, registration: &PartitionRegistration) -> Vec<BrokerId> {
        let is_far = |broker: &BrokerId| crosses_zones(image, self.parts.local.id(), *broker);
        let mut readers: Vec<_> = registration.isr.iter().copied().filter(is_far).collect();
        readers.sort_unstable();
        readers
    }

    /// The longest time from a deposit to the end of its upload.
    fn patience_ms(&self) -> i64 {
        self.interval_ms + self.timeout.as_millis() as i64
    }

    /// The longest time from a deposit to the end of its downloads.
    pub(crate) fn longest_trip(&self) -> Duration {
        Duration::from_millis(self.patience_ms() as u64) + self.timeout
    }

    fn now_ms(&self) -> i64 {
        self.parts.local.now_ms()
    }

    /// Sleeps until a core's deadline; for ever if there is none.
    async fn until(&self, deadline_ms: Option<i64>) {
        match deadline_ms {
            Some(at_ms) => tokio::time::sleep(Duration::from_millis((at_ms - self.now_ms()).max(0) as u64)).await,
            None => std::future::pending().await,
        }
    }
}
