//! Counts the bytes of record batches that cross zones. `api/zones.rs` says which do.
//!
//! | file | owns |
//! |---|---|
//! | `naming` | the zone that a client names |
//! | `ledger` | the last hour's bytes, by cause, topic and client |
//!
//! The broker that answers a request counts its bytes, so the sum of all brokers has each byte once.

mod ledger;
mod naming;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use parking_lot::Mutex;
use weir_private::cost::{BucketRequests, Cause, Flow};

pub use ledger::PERIOD;
use ledger::{Ledger, Window};
pub(crate) use naming::ClientZone;
use weir_config::BrokerConfig;

/// A broker's zone, and its traffic with the others.
pub struct ZoneMeter {
    /// `broker.rack`. Without it nothing is counted.
    pub own: Option<Arc<str>>,
    /// `listener.zone.map`.
    pub(crate) of_listeners: BTreeMap<String, String>,
    totals: [[Arc<AtomicU64>; 2]; Cause::ALL.len()],
    period: AtomicU64,
    ledger: Mutex<Ledger>,
}

/// Counts one flow during one period, without a lock.
#[derive(Debug)]
pub(crate) struct Tally {
    of_flow: Arc<AtomicU64>,
    total: Arc<AtomicU64>,
}

impl Tally {
    pub(crate) fn add(&self, bytes: u64) {
        self.of_flow.fetch_add(bytes, Ordering::Relaxed);
        self.total.fetch_add(bytes, Ordering::Relaxed);
    }
}

impl ZoneMeter {
    pub fn new(config: &BrokerConfig) -> Self {
        Self {
            own: config.rack.as_deref().filter(|zone| !zone.is_empty()).map(Arc::from),
            of_listeners: config.listener_zones.clone(),
            totals: Default::default(),
            period: AtomicU64::new(0),
            ledger: Mutex::new(Ledger::new(Instant::now())),
        }
    }

    /// The bytes since the start that have crossed zones for certain, or those that may have.
    pub fn total(&self, cause: Cause, is_certain: bool) -> &Arc<AtomicU64> {
        &self.totals[cause as usize][usize::from(is_certain)]
    }

    pub(crate) fn tally(&self, flow: Flow) -> Tally {
        Tally { total: self.total(flow.cause, flow.is_certain).clone(), of_flow: self.ledger.lock().counter(flow) }
    }

    /// The number of the present period. Every [`Tally`] must be replaced when it changes.
    pub(crate) fn period(&self) -> u64 {
        self.period.load(Ordering::Acquire)
    }

    /// `requests` are the broker's totals.
    pub fn begin_period(&self, requests: BucketRequests) {
        self.ledger.lock().begin_period(Instant::now(), requests);
        self.period.fetch_add(1, Ordering::Release);
    }

    /// The traffic of the periods that are kept. `requests` are the broker's totals.
    pub fn window(&self, requests: BucketRequests) -> Window {
        self.ledger.lock().window(Instant::now(), requests)
    }
}
