//! Finds a broker that is in service, but that this one cannot reach. The controller fences neither of them.
//!
//! A slow answer proves nothing, so a request that waits has the broker probed. Requests that wait together share a probe.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};
use weir_config::key;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::{ApiVersionsRequest, StrBytes};

use super::Relay;
use crate::peers::Purpose;

/// The wait before the first probe, and the time for which the outcome of a probe holds.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after an attempt that has failed at once.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The brokers that requests wait for.
#[derive(Default)]
pub(super) struct Probes(Mutex<BTreeMap<BrokerId, Weak<LastProbe>>>);

/// Locked while a probe runs.
type LastProbe = tokio::sync::Mutex<Option<Probe>>;

#[derive(Clone, Copy)]
struct Probe {
    ended: Instant,
    is_answered: bool,
}

impl Probes {
    fn of(&self, broker: BrokerId) -> Arc<LastProbe> {
        let mut all = self.0.lock();
        all.retain(|_, last| last.strong_count() > 0);
        let last = all.get(&broker).and_then(Weak::upgrade).unwrap_or_default();
        all.insert(broker, Arc::downgrade(&last));
        last
    }
}

impl Relay {
    /// Resolves once `broker` has not answered this one for `replica.lag.time.max.ms`, and `may_give_up` agrees.
    pub(super) async fn until_silent(&self, broker: BrokerId, may_give_up: impl Fn() -> bool) {
        sleep(PROBE_INTERVAL).await;
        let last = self.probes.of(broker);
        while Box::pin(self.answers(broker, &last)).await || !may_give_up() {
            sleep(PROBE_INTERVAL).await;
        }
    }

    async fn answers(&self, broker: BrokerId, last: &LastProbe) -> bool {
        let mut last = last.lock().await;
        if let Some(probe) = last.filter(|it| it.ended.elapsed() < PROBE_INTERVAL) {
            return probe.is_answered;
        }
        let limit = match *last {
            // The silence has lasted long enough, unless it has ended.
            Some(Probe { is_answered: false, .. }) => PROBE_INTERVAL,
            _ => Duration::from_millis(self.parts.node.settings.number(key!("replica.lag.time.max.ms")) as u64),
        };
        let request = ApiVersionsRequest::default()
            .with_client_software_name(StrBytes::from_static_str("weir"))
            .with_client_software_version(StrBytes::from_static_str(env!("CARGO_PKG_VERSION")));
        let answered = async {
            while self.parts.peers.ask(broker, Purpose::Relay, &request, limit).await.is_err() {
                sleep(RETRY_PAUSE).await;
            }
        };
        let is_answered = timeout(limit, answered).await.is_ok();
        *last = Some(Probe { ended: Instant::now(), is_answered });
        is_answered
    }
}
