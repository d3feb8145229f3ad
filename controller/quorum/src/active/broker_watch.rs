//! The active controller's watch over the brokers: the core of `liveness` with a real clock and real dials.
//!
//! Owns the lock around the core, and the tasks that dial. Any thread may report that a broker's connection opened or
//! closed. It decides nothing; `fencing` fences the brokers that the core names.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use parking_lot::Mutex;
use tokio::sync::Notify;
use uuid::Uuid;
use weir_controller::decide::RegisterBrokerRequest;
use weir_controller::image::MetadataImage;
use weir_controller::liveness::{Dial, DialOutcome, Fencing, Liveness};
use weir_protocol::ids::{BrokerEpoch, BrokerId};

use crate::peers::transport::PeerFuture;

/// Time limit of a dial. A dial without an answer says nothing about the broker.
const DIAL_TIMEOUT: Duration = Duration::from_millis(500);

/// Finds out whether a process listens at an address.
pub trait BrokerDialer: Send + Sync + 'static {
    /// Connects and hangs up. Called on the controller's own runtime, which drives timers and sockets.
    fn dial(&self, host: &str, port: u16) -> PeerFuture<DialOutcome>;
}

/// Settings by which a controller that may become active finds out which brokers are alive.
#[derive(Clone)]
pub struct LivenessConfig {
    /// `broker.session.timeout.ms`.
    pub session_timeout: Duration,
    /// Name of the broker listener to dial (`inter.broker.listener.name`). If a broker has no listener of that name, or
    /// no name is given, a broker is dead only if every one of its listeners refuses.
    pub listener: Option<Arc<str>>,
    /// Makes the dials.
    pub dialer: Arc<dyn BrokerDialer>,
}

/// The watch, shared by the controller's handle and its loop.
pub(crate) struct BrokerWatch {
    config: LivenessConfig,
    liveness: Mutex<Liveness>,
    /// Notified when the next deadline may have become earlier.
    changed: Notify,
}

impl BrokerWatch {
    pub(crate) fn new(config: LivenessConfig) -> Self {
        let liveness = Mutex::new(Liveness::new(Instant::now(), config.session_timeout));
        Self { config, liveness, changed: Notify::new() }
    }

    pub(crate) fn session_opened(&self, broker: BrokerId, incarnation: Uuid) {
        self.liveness.lock().on_session_opened(broker, incarnation);
    }

    pub(crate) fn session_closed(&self, broker: BrokerId, incarnation: Uuid) {
        self.liveness.lock().on_session_closed(Instant::now(), broker, incarnation);
        self.changed.notify_one();
    }

    pub(crate) fn on_active(&self, image: &MetadataImage) {
        self.liveness.lock().on_active(Instant::now(), image);
        self.changed.notify_one();
    }

    pub(crate) fn on_controller_heard(&self, controller: BrokerId) {
        self.liveness.lock().on_controller_heard(Instant::now(), controller);
    }

    pub(crate) fn on_inactive(&self) {
        self.liveness.lock().on_inactive();
    }

    pub(crate) fn follow(&self, image: &MetadataImage) {
        self.liveness.lock().follow(Instant::now(), image);
    }

    pub(crate) fn on_heard(&self, broker: BrokerId, epoch: BrokerEpoch) {
        self.liveness.lock().on_heard(Instant::now(), broker, epoch);
    }

    /// See [`Liveness::is_earlier_session_open`].
    pub(crate) fn is_earlier_session_open(&self, request: &RegisterBrokerRequest, on_other_disks: bool) -> bool {
        let (broker, incarnation) = (request.broker, request.incarnation_id);
        self.liveness.lock().is_earlier_session_open(Instant::now(), broker, incarnation, on_other_disks)
    }

    pub(crate) fn restart_all_sessions(&self) {
        self.liveness.lock().restart_all_sessions(Instant::now());
    }

    /// Returns once [`BrokerWatch::act`] may have something to do.
    pub(crate) async fn until_due(&self) {
        loop {
            let now = Instant::now();
            let deadline = self.liveness.lock().next_deadline(now);
            match deadline {
                Some(deadline) if deadline <= now => return,
                Some(deadline) => {
                    // Either outcome leads to another look at the deadline.
                    let _ = tokio::time::timeout_at(deadline.into(), self.changed.notified()).await;
                }
                None => self.changed.notified().await,
            }
        }
    }

    /// Dials the brokers that are due, and returns those to be fenced.
    pub(crate) fn act(self: &Arc<Self>, image: &MetadataImage) -> Vec<Fencing> {
        let actions = self.liveness.lock().poll(Instant::now());
        if let Some(held_up) = actions.held_up {
            let held_up_ms = held_up.as_millis();
            tracing::warn!(held_up_ms, "the active controller was stalled: every broker gets a full session");
        }
        for dial in actions.dials {
            tokio::spawn(Arc::clone(self).dial(dial, self.endpoints(image, dial.broker)).boxed());
        }
        actions.fence
    }

    /// Hosts and ports at which to dial a broker.
    fn endpoints(&self, image: &MetadataImage, broker: BrokerId) -> Vec<(Arc<str>, u16)> {
        let Some(registration) = image.broker(broker) else { return Vec::new() };
        let named = self.config.listener.as_ref().and_then(|listener| registration.endpoint(listener));
        let dialled = named.map_or(&registration.endpoints[..], std::slice::from_ref);
        dialled.iter().map(|endpoint| (endpoint.host.clone(), endpoint.port)).collect()
    }

    async fn dial(self: Arc<Self>, dial: Dial, endpoints: Vec<(Arc<str>, u16)>) {
        let mut outcome = DialOutcome::Unknown("it has no listener".into());
        for (host, port) in endpoints {
            let dialled = tokio::time::timeout(DIAL_TIMEOUT, self.config.dialer.dial(&host, port)).await;
            outcome = dialled.unwrap_or_else(|_| DialOutcome::Unknown("no answer in time".into()));
            tracing::debug!(broker = %dial.broker, %host, port, ?outcome, "probed a broker whose connection closed");
            if outcome != DialOutcome::Refused {
                break;
            }
        }
        self.liveness.lock().on_dialled(Instant::now(), dial, &outcome);
        self.changed.notify_one();
    }
}
