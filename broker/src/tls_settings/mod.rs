//! A node's TLS settings from Kafka's `ssl.*` keys, kept current while the node runs.
//!
//! One thread looks at the files of all listeners twice a second, and loads those that have changed. It starts with the
//! first listener that uses TLS, so a node without TLS has none, and a node that still waits for its quorum has it
//! already. Settings that cannot be loaded leave the old ones in use. No connection is closed by a change.
//!
//! | file | owns |
//! |---|---|
//! | `source` | the keys and files of a listener, and the settings that they make |
//! | `in_use` | when and how one listener's settings are replaced |
//! | `expiry` | the certificates that expire first |

mod error;
mod expiry;
mod in_use;
mod source;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::thread;
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use weir_controller::image::ResourceConfigs;
use weir_protocol::client::TlsConfig;

use crate::clock::now_ms;
use crate::config::Settings;
use crate::config::effective::Layers;
use crate::net::{SecurityProtocol, TlsServerConfig};
use error::Fault;
use in_use::{InUse, Outcome, Target};
use source::Source;

pub use error::TlsSettingsError;

/// Interval at which the files are looked at.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// Time for which changed files must stay the same before they are read. Half of a PEM file may be a valid one.
const SETTLE_TIME: Duration = Duration::from_millis(100);
/// Interval at which the warning about a certificate is repeated.
const WARNING_INTERVAL_SECONDS: u64 = 24 * 3600;

/// The name by which other nodes with these settings know this node on their SSL `listener`; `None` if it asks for no
/// certificate.
pub(crate) fn own_name(settings: &Settings, listener: &str) -> Result<Option<String>, TlsSettingsError> {
    let name = Source::of(Layers::of_settings(settings), listener, false).own_name();
    name.map_err(|fault| TlsSettingsError { listener: listener.to_owned(), fault })
}

/// The TLS settings of all listeners of a node, and of its connections to other nodes.
pub(crate) struct Certificates {
    settings: Settings,
    /// Held while files are read.
    state: Mutex<State>,
    /// For metrics, which must not wait for a disk.
    status: ArcSwap<Status>,
}

#[derive(Default)]
struct State {
    /// The settings that were changed at run time, for this broker and for all.
    broker: ResourceConfigs,
    cluster: ResourceConfigs,
    in_use: Vec<InUse>,
    /// Time of the last warning about each certificate that is due for one, by subject, end and whether it has passed.
    warned: BTreeMap<(String, i64, bool), i64>,
}

/// The state of the certificates, for metrics.
#[derive(Debug, Default)]
pub(crate) struct Status {
    /// The first expiry in seconds since 1970, by listener and store.
    pub(crate) expiries: BTreeMap<(String, &'static str), i64>,
    /// Whether older settings are in use because the present ones cannot be loaded, by listener.
    pub(crate) failed: BTreeMap<String, bool>,
}

impl std::fmt::Debug for Certificates {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Certificates").field("status", &self.status).finish_non_exhaustive()
    }
}

impl Certificates {
    /// No listener yet.
    pub(crate) fn new(settings: &Settings) -> Arc<Self> {
        Arc::new(Self { settings: settings.clone(), state: Mutex::default(), status: ArcSwap::default() })
    }

    /// The settings with which `listener` accepts connections. They follow later changes.
    pub(crate) fn accepting(
        self: &Arc<Self>,
        listener: &str,
        protocol: SecurityProtocol,
    ) -> Result<Arc<TlsServerConfig>, TlsSettingsError> {
        self.add(listener, protocol == SecurityProtocol::SaslSsl, |source| {
            let (config, expiries) = source.accepting(now_seconds())?;
            let config = Arc::new(config);
            Ok((config.clone(), InUse::new(listener, Target::Accepting(config), source, expiries)))
        })
    }

    /// The settings for dialling a listener of this name on other nodes. They follow later changes.
    pub(crate) fn dialling(self: &Arc<Self>, listener: &str) -> Result<TlsConfig, TlsSettingsError> {
        self.add(listener, false, |source| {
            let (config, expiries) = source.dialling(now_seconds())?;
            Ok((config.clone(), InUse::new(listener, Target::Dialling(config), source, expiries)))
        })
    }

    /// Whether the node uses TLS at all.
    pub(crate) fn are_used(&self) -> bool {
        !self.status.load().failed.is_empty()
    }

    pub(crate) fn status(&self) -> Arc<Status> {
        self.status.load_full()
    }

    /// Follows settings that were changed at run time. Reads files.
    pub(crate) fn reconfigure(&self, layers: Layers<'_>) {
        let mut state = self.state.lock();
        (state.broker, state.cluster) = (layers.broker.clone(), layers.cluster.clone());
        self.reload(&mut state, Duration::ZERO);
    }

    /// Checks that every listener could use these settings. Reads files.
    pub(crate) fn check(&self, layers: Layers<'_>) -> Result<(), TlsSettingsError> {
        self.state.lock().in_use.iter().try_for_each(|used| {
            let checked = used.check(&used.present_source(layers), now_seconds());
            checked.map_err(|fault| TlsSettingsError { listener: used.listener.clone(), fault })
        })
    }

    fn add<T>(
        self: &Arc<Self>,
        listener: &str,
        has_login: bool,
        load: impl FnOnce(Source) -> Result<(T, InUse), Fault>,
    ) -> Result<T, TlsSettingsError> {
        let error = |fault| TlsSettingsError { listener: listener.to_owned(), fault };
        let mut state = self.state.lock();
        let (config, used) = load(Source::of(self.layers(&state), listener, has_login)).map_err(error)?;
        if state.in_use.is_empty() {
            let certificates = Arc::downgrade(self);
            let spawned = thread::Builder::new().name("weir-tls".into()).spawn(move || watch(&certificates));
            spawned.map_err(|source| error(Fault::Thread(source)))?;
        }
        state.in_use.push(used);
        self.publish(&state);
        Ok(config)
    }

    fn layers<'a>(&'a self, state: &'a State) -> Layers<'a> {
        Layers { broker: &state.broker, cluster: &state.cluster, settings: &self.settings }
    }

    /// Loads the settings whose source has changed. Listeners that share a file share a line of the log.
    fn reload(&self, state: &mut State, settle_time: Duration) {
        let due = state.in_use.iter().enumerate().filter_map(|(index, used)| {
            let source = used.present_source(self.layers(state));
            used.is_due(&source, now_seconds()).then_some((index, source))
        });
        let due: Vec<_> = due.collect();
        if due.is_empty() {
            return;
        }
        thread::sleep(settle_time);
        let mut news: BTreeMap<Outcome, BTreeSet<String>> = BTreeMap::new();
        for (index, source) in due {
            let used = &mut state.in_use[index];
            if let Some(outcome) = used.reload(source, now_seconds()) {
                news.entry(outcome).or_default().insert(used.listener.clone());
            }
        }
        self.publish(state);
        for (outcome, listeners) in news {
            let listeners = Vec::from_iter(listeners).join(",");
            match outcome {
                Outcome::Replaced => tracing::info!(listeners, "TLS settings and certificates reloaded"),
                Outcome::Failed(error) => tracing::error!(listeners, error, "the certificates stay as they are"),
            }
        }
    }

    fn publish(&self, state: &State) {
        let mut status = Status::default();
        for used in &state.in_use {
            *status.failed.entry(used.listener.clone()).or_default() |= used.has_failed();
            for (store, expiry) in used.expiries.by_store() {
                let first = status.expiries.entry((used.listener.clone(), store)).or_insert(i64::MAX);
                *first = expiry.not_after.min(*first);
            }
        }
        self.status.store(Arc::new(status));
    }
}

impl State {
    /// Warns of each certificate that expires soon: once a day, and when it has expired.
    fn warn_of_expiries(&mut self, now_seconds: i64) {
        self.warned.retain(|_, at_seconds| now_seconds.abs_diff(*at_seconds) < WARNING_INTERVAL_SECONDS);
        for used in &self.in_use {
            for (store, expiry) in used.expiries.by_store() {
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
        thread::sleep(LOOK_INTERVAL);
        let Some(certificates) = certificates.upgrade() else { return };
        let mut state = certificates.state.lock();
        certificates.reload(&mut state, SETTLE_TIME);
        state.warn_of_expiries(now_seconds());
    }
}

fn now_seconds() -> i64 {
    now_ms() / 1000
}
