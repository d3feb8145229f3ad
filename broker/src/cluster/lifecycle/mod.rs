//! The membership of a broker in its cluster: registration, heartbeats, fencing, and a stop that moves leaderships
//! first.
//!
//! | file | owns |
//! |---|---|
//! | `life` | the decision about the next step, as a pure core |
//! | `runner` | the thread that carries it out |
//! | `registration` | the data of this broker's registration |
//! | `missing_dirs` | the warning about missing log directories |
//!
//! A node that is a cluster of its own sends no heartbeats: it registers once, in service, and starts no thread.
//! Corresponds to Kafka's `BrokerLifecycleManager` (KIP-631).
//!
//! # A heartbeat
//!
//! 1. `runner.rs` sends one every `broker.heartbeat.interval.ms`, and at once if there is news, such as a failed
//!    directory. Its connection to another node is not shared with clients' changes, so that the active controller can
//!    tell from its end that this process may have died.
//! 2. The active controller compares the heartbeat with the registration. Records follow only from a change: the broker
//!    enters or leaves service, wants to stop, or has other directories.
//! 3. Once that decision holds, the broker's deadline moves to one session from now.
//! 4. With the answer, `life.rs` decides the broker's next step. A broker without a working directory asks to be
//!    fenced, and one that is told to stop waits up to 5 s for its leaderships to move.

mod life;
mod missing_dirs;
mod registration;
mod runner;

use std::cell::Cell;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::mpsc::sync_channel;
use std::sync::{Arc, OnceLock, Weak};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::Notify;
use uuid::Uuid;
use weir_client::one_thread_runtime;
use weir_config::{BrokerConfig, Key, Settings, key};
use weir_controller::decide::RegisterBrokerRequest;
use weir_controller::image::{MetadataDelta, MetadataImage};
use weir_protocol::ids::{BrokerEpoch, BrokerId};
use weir_quorum::{Controller, MetadataPublisher};
use weir_storage::identity::LastStop;
use weir_storage::manager::LogManager;

use crate::cluster::cordon::Cordon;
use crate::net::SuperviseThreads;
use crate::partition::presence::{Patience, Presence};
use crate::peers::controller_client::ControllerClient;
use crate::process::{StartError, StartInterrupt};
use crate::replication::Replicas;

use life::Life;
pub use registration::endpoints;
use runner::Runner;

/// The most committed metadata changes that a broker may have yet to apply and still count as caught up.
const MAX_READY_LAG_ENTRIES: u64 = 100;
/// The longest wait of [`Lifecycle::enter_service`], and the interval between its checks.
const ENTRY_TIMEOUT: Duration = Duration::from_secs(1);
const ENTRY_POLL: Duration = Duration::from_millis(1);

/// Parts of the broker that its lifecycle uses.
pub struct Parts<'a> {
    pub config: &'a BrokerConfig,
    pub controller: Arc<Controller>,
    pub client: Arc<ControllerClient>,
    pub logs: Arc<LogManager>,
    pub addresses: &'a [(Arc<str>, SocketAddr)],
    /// Ends the wait for the first registration.
    pub interrupt: &'a StartInterrupt,
    pub replicas: Arc<Replicas>,
    /// Notified when a directory fails.
    pub changed: Arc<Notify>,
}

/// A broker's lifecycle, as the rest of the broker uses it.
pub struct Lifecycle {
    shared: Arc<Shared>,
    /// `None` if the node is a cluster of its own.
    thread: Mutex<Option<JoinHandle<()>>>,
    /// Whether a directory may not be as the last process left it. A power cut looks the same as a restored snapshot.
    pub may_be_restored: bool,
}

struct Shared {
    broker: BrokerId,
    /// The epoch of the last registration of this process.
    epoch: AtomicI64,
    /// The replicas, which act only on metadata of that epoch.
    replicas: Arc<Replicas>,
    session_timeout: Duration,
    /// Time at which the active controller last answered a heartbeat; `None` if none are sent.
    answered: Mutex<Option<Instant>>,
    presence: Arc<Presence>,
    is_ready: AtomicBool,
    /// A weak reference, because the network holds the broker, which holds this.
    network: OnceLock<Weak<dyn SuperviseThreads>>,
    wants_to_stop: AtomicBool,
    /// Notified when one of the fields above changes, a directory fails, or the metadata change this broker's
    /// registration.
    changed: Arc<Notify>,
}

impl Lifecycle {
    /// Registers the broker. Returns once the controller has accepted or refused this process.
    pub fn start(parts: Parts<'_>) -> Result<Self, StartError> {
        let Parts { config, controller, client, logs, addresses, interrupt, replicas, changed } = parts;
        let millis = |key| Duration::from_millis(config.settings.number(key).try_into().unwrap_or(0));
        let incarnation = Uuid::new_v4();
        let (session_timeout, heartbeat_interval) =
            (millis(key!("broker.session.timeout.ms")), millis(key!("broker.heartbeat.interval.ms")));
        let patience = Patience::new(session_timeout, heartbeat_interval, millis(key!("replica.fetch.wait.max.ms")));
        let presence = Arc::new(Presence::new(controller.peer_service().map(|_| patience)));
        replicas.set_presence(Arc::clone(&presence));
        let shared = Arc::new(Shared {
            broker: config.node_id,
            epoch: AtomicI64::new(BrokerEpoch::NONE.get()),
            replicas,
            session_timeout,
            presence,
            answered: Mutex::default(),
            is_ready: AtomicBool::new(false),
            network: OnceLock::new(),
            wants_to_stop: AtomicBool::new(false),
            changed,
        });
        let image = controller.image();
        let request =
            registration::registration(config, controller.cluster_id(), incarnation, (&logs, &image), addresses);
        let last_epoch = image.broker(config.node_id).map(|known| known.epoch);
        let is_older = logs.oldest_clean_stop().is_some_and(|closed_in| Some(closed_in) != last_epoch);
        let may_be_restored = is_older || logs.last_stop() == LastStop::Unclean;
        if controller.peer_service().is_none() {
            shared.set_epoch(register_alone(&client, request)?);
            return Ok(Self { shared, thread: Mutex::default(), may_be_restored });
        }
        tell_failover_time(&config.settings);
        if may_be_restored {
            // Noted before the registration, after which an older copy of the directories looks like the latest.
            logs.doubt_logs();
        }
        if let Some(known) = image.broker(config.node_id) {
            let present: Vec<_> = logs.dirs().into_iter().map(|dir| (dir.path, dir.id)).collect();
            if let Some(warning) = missing_dirs::warning(&known.log_dirs, &present) {
                tracing::warn!("{warning}");
            }
        }
        // This node's controller hears this process without any connection.
        controller.broker_session_opened(config.node_id, incarnation);
        controller.subscribe(Box::new(Watcher(Arc::clone(&shared))));
        let runner = Runner {
            life: Life::new(Instant::now(), incarnation, heartbeat_interval),
            registration: request,
            registration_timeout: millis(key!("initial.broker.registration.timeout.ms")),
            controller,
            client,
            cordon: Cordon::new(config.node_id, config.settings.clone(), &logs),
            logs,
            shared: Arc::clone(&shared),
            serves: None,
            unanswered_since: None,
            is_cut_off: Cell::new(false),
            offline: Vec::new(),
            full: Vec::new(),
            has_disks: true,
        };
        let (registered, is_registered) = sync_channel(1);
        let runtime = one_thread_runtime().map_err(StartError::Thread)?;
        let thread = std::thread::Builder::new().name("weir-life".into());
        let interrupt = interrupt.clone();
        let live = move || runtime.block_on(runner.run(&registered, &interrupt));
        let thread = thread.spawn(live).map_err(StartError::Thread)?;
        let stopped = || Err(StartError::Registration("the thread that registers this broker ended".into()));
        is_registered.recv().unwrap_or_else(|_| stopped()).inspect_err(|_| shared.replicas.stop())?;
        Ok(Self { shared, thread: Mutex::new(Some(thread)), may_be_restored })
    }

    /// The epoch of this process's registration.
    pub fn epoch(&self) -> BrokerEpoch {
        BrokerEpoch(self.shared.epoch.load(Ordering::Acquire))
    }

    /// Whether other nodes may have given this process up without its knowledge.
    pub(crate) fn presence(&self) -> &Presence {
        &self.shared.presence
    }

    /// Notes that the broker can take requests, and may be given partitions to lead. `network` supervises the threads
    /// that take them.
    pub fn set_ready(&self, network: &Arc<dyn SuperviseThreads>) {
        // It is set only once.
        let _ = self.shared.network.set(Arc::downgrade(network));
        self.shared.is_ready.store(true, Ordering::Release);
        self.shared.changed.notify_one();
    }

    /// Asks to be put into service, and waits a moment for it, while connections queue at the bound listeners. Without
    /// another broker in service, a first client that creates a topic would get an error that it does not retry.
    pub fn enter_service(&self, controller: &Controller) {
        self.shared.is_ready.store(true, Ordering::Release);
        self.shared.changed.notify_one();
        let began = Instant::now();
        while self.unreadiness(controller, &controller.image()).is_some() && began.elapsed() < ENTRY_TIMEOUT {
            std::thread::sleep(ENTRY_POLL);
        }
    }

    /// The reason why this broker does not serve, if there is one.
    pub fn unreadiness(&self, controller: &Controller, image: &MetadataImage) -> Option<String> {
        let Some(registration) = image.broker(self.shared.broker).filter(|known| known.epoch == self.epoch()) else {
            return Some("the broker is not registered yet".to_owned());
        };
        if registration.fenced {
            return Some("the broker is fenced".to_owned());
        }
        if registration.in_controlled_shutdown {
            return Some("the broker is stopping".to_owned());
        }
        let silent = self.shared.answered.lock().map_or(Duration::ZERO, |answered| answered.elapsed());
        if silent > self.shared.session_timeout && self.thread.lock().is_some() {
            return Some(format!("no heartbeat was answered for {} ms", silent.as_millis()));
        }
        let lag = controller.describe_quorum().lag_entries;
        (lag > MAX_READY_LAG_ENTRIES).then(|| format!("{lag} committed changes of the metadata are yet to be applied"))
    }

    /// Hands this broker's leaderships over and leaves the cluster, within a bounded time; at once if the node is
    /// alone.
    pub fn stop(&self) {
        self.shared.wants_to_stop.store(true, Ordering::Release);
        self.shared.changed.notify_one();
        // Joined without the lock: `unreadiness` takes it too, and must not wait for the thread to end.
        let thread = self.thread.lock().take();
        if thread.is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("the thread of this broker's heartbeats panicked");
        }
    }
}

impl Shared {
    fn set_epoch(&self, epoch: BrokerEpoch) {
        self.epoch.store(epoch.get(), Ordering::Release);
        self.replicas.on_registered(epoch);
    }
}

/// Notifies the lifecycle of metadata changes about this broker.
struct Watcher(Arc<Shared>);

impl MetadataPublisher for Watcher {
    fn on_delta(&self, delta: &MetadataDelta, _image: &Arc<MetadataImage>) {
        if delta.brokers.contains(&self.0.broker) {
            self.0.changed.notify_one();
        }
    }
}

/// Logs how long writes stop after the loss of a host, if the configuration sets the timeout: Kafka's files set a
/// longer one than Weir's default.
fn tell_failover_time(settings: &Settings) {
    const KEY: Key<i64> = key!("broker.session.timeout.ms");
    if settings.set(&KEY).is_some() {
        let session_ms = settings.number(KEY);
        tracing::info!(
            "writes resume {session_ms} ms after a host is lost, as {KEY} says; a killed process is noticed at once"
        );
    }
}

/// Registers an unfenced broker: a node that is alone has all metadata before it registers.
fn register_alone(client: &ControllerClient, request: RegisterBrokerRequest) -> Result<BrokerEpoch, StartError> {
    let request = RegisterBrokerRequest { fenced: false, ..request };
    let runtime = tokio::runtime::Builder::new_current_thread().build().map_err(StartError::Thread)?;
    match runtime.block_on(client.submit(request)) {
        Ok(answer) => answer.map_err(|error| StartError::Registration(error.to_string())),
        Err(error) => Err(StartError::Registration(error.to_string())),
    }
}
