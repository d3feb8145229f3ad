//! A node's TLS settings from Kafka's `ssl.*` keys, kept current while the node runs.
//!
//! One thread looks at the files of all listeners twice a second, and loads those that have changed. It starts with the
//! first listener that uses TLS, so a node without TLS has none, and a node that still waits for its quorum has it
//! already. Settings that cannot be loaded, or that nodes would refuse, leave the old ones in use. A change closes only
//! the connections whose client certificate it rejects.
//!
//! | file | owns |
//! |---|---|
//! | `source` | the keys and files of a listener, and the settings that they make |
//! | `in_use` | when and how one listener's settings are replaced |
//! | `reload` | the replacement for all listeners together |
//! | `flaws`, `peers` | the checks of new settings: against themselves, and against the other nodes |
//! | `nodes` | the facts about the cluster that those checks need |
//! | `report` | the troubles that `weir health` shows |
//! | `expiry` | the certificates that expire first |

mod error;
mod expiry;
mod flaws;
mod in_use;
mod nodes;
mod peers;
mod principal_rules;
mod reload;
mod report;
mod source;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, Weak};
use std::thread::{self, Thread};
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use weir_client::{TlsConfig, TrustStore};
use weir_config::effective::Layers;
use weir_config::in_metadata::layers;
use weir_config::{BrokerConfig, SecurityProtocol, Settings};
use weir_controller::image::{ConfigResource, MetadataDelta, MetadataImage, ResourceConfigs};
use weir_controller::record::ConfigResourceType;
use weir_protocol::clock::now_ms;
use weir_quorum::{Controller, MetadataPublisher};

use crate::net::TlsServerConfig;
use crate::process::troubles::Troubles;
use crate::security::Security;
use crate::security::sealed_settings;
use error::Fault;
use in_use::{InUse, Outcome};
use nodes::Nodes;
use reload::Reload;
use source::{TlsInputs, Uses};

pub use error::TlsSettingsError;
pub use principal_rules::{InvalidRule, PrincipalRules};

/// Interval at which the files are looked at.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// Time for which changed files must stay the same before they are read. Half of a PEM file may be a valid one.
const SETTLE_TIME: Duration = Duration::from_millis(100);
/// Interval at which the warning about a certificate is repeated.
const WARNING_INTERVAL_SECONDS: u64 = 24 * 3600;

/// The name by which other nodes with these settings know this node on their SSL `listener`; `None` if it asks for no
/// certificate.
pub(crate) fn own_name(settings: &Settings, listener: &str) -> Result<Option<String>, TlsSettingsError> {
    let name = TlsInputs::of(Layers::of_settings(settings), listener, false).own_name();
    name.map_err(|fault| TlsSettingsError { listener: listener.to_owned(), fault })
}

/// The TLS settings of all listeners of a node, and of its connections to other nodes.
pub struct Certificates {
    nodes: Nodes,
    troubles: Troubles,
    /// Not under the lock, because the controller's thread must not wait for a disk or for another node.
    changed: ArcSwap<Changed>,
    /// Held while files are read and other nodes are asked.
    state: Mutex<State>,
    /// For metrics, which must not wait either.
    status: ArcSwap<Status>,
    /// The thread that looks at the files.
    watcher: OnceLock<Thread>,
}

/// The settings that were changed at run time, for this node and for all. Passwords are in clear.
#[derive(Default)]
struct Changed {
    own: ResourceConfigs,
    cluster: ResourceConfigs,
}

#[derive(Default)]
struct State {
    /// One for each listener.
    in_use: Vec<InUse>,
    /// Time of the last warning about each certificate that is due for one, by subject, end and whether it has passed.
    warned: BTreeMap<(String, i64, bool), i64>,
}

/// The state of the certificates, for metrics and for the console's sessions.
#[derive(Debug, Default)]
pub struct Status {
    /// The first expiry in seconds since 1970, by listener and store.
    pub expiries: BTreeMap<(String, &'static str), i64>,
    /// Whether older settings are in use because the present ones were not taken, by listener.
    pub failed: BTreeMap<String, bool>,
    /// The trust stores in use, by listener.
    pub(crate) trust_stores: BTreeMap<String, Arc<TrustStore>>,
}

impl std::fmt::Debug for Certificates {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Certificates").field("status", &self.status).finish_non_exhaustive()
    }
}

impl Certificates {
    /// No listener yet.
    pub fn new(config: &BrokerConfig, security: &Arc<Security>, troubles: &Troubles) -> Arc<Self> {
        Arc::new(Self {
            nodes: Nodes { config: config.clone(), security: security.clone(), controller: OnceLock::new() },
            troubles: troubles.clone(),
            changed: ArcSwap::default(),
            state: Mutex::default(),
            status: ArcSwap::default(),
            watcher: OnceLock::new(),
        })
    }

    /// The settings with which `listener` accepts connections. They follow later changes.
    pub fn accepting(
        self: &Arc<Self>,
        listener: &str,
        protocol: SecurityProtocol,
    ) -> Result<Arc<TlsServerConfig>, TlsSettingsError> {
        let uses = Uses { accepts: true, dials: false };
        self.add(listener, protocol, uses, |used| used.accepting.clone().ok_or(Fault::NoKeyStore))
    }

    /// The settings for dialling a listener of this name on other nodes. They follow later changes.
    pub fn dialling(
        self: &Arc<Self>,
        listener: &str,
        protocol: SecurityProtocol,
    ) -> Result<TlsConfig, TlsSettingsError> {
        let uses = Uses { accepts: false, dials: true };
        self.add(listener, protocol, uses, |used| used.dialling.clone().ok_or(Fault::NoTrustStore))
    }

    /// Takes the settings that were changed in an earlier run, and follows the metadata from now on. Only later changes
    /// are tried on the other nodes: those of an earlier run were tried then.
    pub fn join(self: &Arc<Self>, controller: &Arc<Controller>) {
        if self.are_used() {
            controller.subscribe(Box::new(Follower(self.clone())));
            self.reload(&mut self.state.lock(), Duration::ZERO);
            self.nodes.controller.get_or_init(|| Arc::downgrade(controller));
        }
    }

    /// Whether the node uses TLS at all.
    pub(crate) fn are_used(&self) -> bool {
        !self.status.load().failed.is_empty()
    }

    pub fn status(&self) -> Arc<Status> {
        self.status.load_full()
    }

    /// Checks that the listeners that `keys` concern would take `set` as this node's own settings. Reads files, and asks
    /// other nodes.
    pub fn check(&self, set: &ResourceConfigs, keys: &[Arc<str>]) -> Result<(), TlsSettingsError> {
        let changed = Changed { own: self.opened(set), cluster: self.changed.load().cluster.clone() };
        let is_concerned = |used: &&InUse| {
            let prefix = format!("listener.name.{}.ssl.", used.listener.to_ascii_lowercase());
            keys.iter().any(|key| key.starts_with(&prefix) || key.starts_with("ssl."))
        };
        self.state.lock().in_use.iter().filter(is_concerned).try_for_each(|used| {
            let loaded = used.load(&used.present_source(self.layers(&changed)), &self.nodes, now_seconds());
            let checked = loaded.and_then(|new| used.ask_peers(&new, &self.nodes));
            checked.map_err(|fault| TlsSettingsError { listener: used.listener.clone(), fault })
        })
    }

    /// Loads a listener's settings for one more use.
    fn add<T>(
        self: &Arc<Self>,
        listener: &str,
        protocol: SecurityProtocol,
        uses: Uses,
        handle: impl FnOnce(&InUse) -> Result<T, Fault>,
    ) -> Result<T, TlsSettingsError> {
        let error = |fault| TlsSettingsError { listener: listener.to_owned(), fault };
        let mut state = self.state.lock();
        let index = state.in_use.iter().position(|used| used.listener == listener).unwrap_or(state.in_use.len());
        let before = state.in_use.get(index).map(InUse::uses).unwrap_or_default();
        let uses = Uses { accepts: uses.accepts || before.accepts, dials: uses.dials || before.dials };
        let source = TlsInputs::of(self.layers(&self.changed.load()), listener, protocol.uses_sasl());
        let loaded = source.load(uses, now_seconds()).map_err(error)?;
        if self.watcher.get().is_none() {
            let certificates = Arc::downgrade(self);
            let spawned = thread::Builder::new().name("weir-tls".into()).spawn(move || watch(&certificates));
            let watcher = spawned.map_err(|source| error(Fault::Thread(source)))?;
            self.watcher.get_or_init(|| watcher.thread().clone());
        }
        match state.in_use.get_mut(index) {
            Some(used) => used.take(loaded, &self.nodes),
            None => state.in_use.push(InUse::new(listener, loaded, &self.nodes)),
        }
        self.publish(&state);
        handle(&state.in_use[index]).map_err(error)
    }

    fn layers<'a>(&'a self, changed: &'a Changed) -> Layers<'a> {
        Layers { broker: &changed.own, cluster: &changed.cluster, settings: &self.nodes.config.settings }
    }

    /// Settings of this node, with their passwords in clear. No password can be set for all nodes.
    fn opened(&self, set: &ResourceConfigs) -> ResourceConfigs {
        let Nodes { config, security, .. } = &self.nodes;
        sealed_settings::open(security.logins.sealing_key.as_ref(), &ConfigResource::broker(config.node_id), set)
    }

    fn present_sources(&self, state: &State) -> Vec<TlsInputs> {
        let changed = self.changed.load_full();
        state.in_use.iter().map(|used| used.present_source(self.layers(&changed))).collect()
    }

    /// Loads the settings whose source has changed. Listeners that share a file share a line of the log.
    fn reload(&self, state: &mut State, settle_time: Duration) {
        let sources = self.present_sources(state);
        if !state.in_use.iter().zip(&sources).any(|(used, source)| used.is_due(source, now_seconds())) {
            return;
        }
        thread::sleep(settle_time);
        let reload = Reload::load(&state.in_use, &sources, &self.nodes, now_seconds());
        if self.present_sources(state) != sources {
            return;
        }
        let news = reload.finish(&mut state.in_use, &self.nodes, now_seconds());
        self.publish(state);
        for (outcome, listeners) in news {
            let listeners = Vec::from_iter(listeners).join(",");
            match outcome {
                Outcome::Replaced => tracing::info!(listeners, "TLS settings and certificates reloaded"),
                Outcome::Failed(error) => tracing::error!(listeners, error, "the certificates stay as they are"),
            }
        }
    }

    /// Looks again at the settings in use whose flaws depend on the time.
    fn review(&self, state: &mut State, now_seconds: i64) {
        let doubtful = state.in_use.iter_mut().filter(|used| used.is_in_doubt(now_seconds));
        let mut has_looked = false;
        for used in doubtful {
            used.look_for_flaw(&self.nodes);
            has_looked = true;
        }
        if has_looked {
            self.publish(state);
        }
    }

    fn publish(&self, state: &State) {
        let mut status = Status::default();
        for used in &state.in_use {
            status.failed.insert(used.listener.clone(), used.failure().is_some());
            if let Some(store) = used.accepting.as_ref().and_then(|it| it.trust_store()) {
                status.trust_stores.insert(used.listener.clone(), store);
            }
            for (store, expiry) in used.loaded.expiries.by_store() {
                status.expiries.insert((used.listener.clone(), store), expiry.not_after);
            }
        }
        self.status.store(Arc::new(status));
        report::report(&state.in_use, self.nodes.is_alone(), &self.troubles);
    }
}

/// Hands the settings in the metadata to the thread that looks at the files.
struct Follower(Arc<Certificates>);

impl MetadataPublisher for Follower {
    fn on_delta(&self, delta: &MetadataDelta, image: &Arc<MetadataImage>) {
        if !delta.configs.iter().any(|resource| resource.resource_type == ConfigResourceType::Broker) {
            return;
        }
        let (Self(certificates), config) = (self, &self.0.nodes.config);
        let layers = layers(config.node_id, &config.settings, image);
        for setting in sealed_settings::in_clear(layers.broker) {
            tracing::warn!(
                setting,
                "a password is stored unencrypted in the metadata; with secrets.key.file on all nodes, a new one is \
                 encrypted"
            );
        }
        let changed = Changed { own: certificates.opened(layers.broker), cluster: layers.cluster.clone() };
        certificates.changed.store(Arc::new(changed));
        certificates.watcher.get().into_iter().for_each(Thread::unpark);
    }
}

impl State {
    /// Warns of each certificate that expires soon: once a day, and when it has expired.
    fn warn_of_expiries(&mut self, now_seconds: i64) {
        self.warned.retain(|_, at_seconds| now_seconds.abs_diff(*at_seconds) < WARNING_INTERVAL_SECONDS);
        for used in &self.in_use {
            for (store, expiry) in used.loaded.expiries.by_store() {
                let Some(warning) = expiry.warning(now_seconds) else { continue };
                let key = (expiry.subject.clone(), expiry.not_after, expiry.not_after < now_seconds);
                self.warned.entry(key).or_insert_with(|| {
                    let listener = &used.listener;
                    tracing::warn!(listener, store, "{warning}; replace it in its file, which needs no restart");
                    now_seconds
                });
            }
        }
    }
}

/// Looks at the files until the node has stopped.
fn watch(certificates: &Weak<Certificates>) {
    loop {
        thread::park_timeout(LOOK_INTERVAL);
        let Some(certificates) = certificates.upgrade() else { return };
        let mut state = certificates.state.lock();
        certificates.reload(&mut state, SETTLE_TIME);
        certificates.review(&mut state, now_seconds());
        state.warn_of_expiries(now_seconds());
    }
}

fn now_seconds() -> i64 {
    now_ms() / 1000
}
