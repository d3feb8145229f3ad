//! The figures that ride on heartbeats: a broker's load to the active controller, and the other brokers' claims back.
//!
//! Every node has one exchange, which stays empty without serverless mode or the balancer. Nothing in it is durable,
//! and a lost report is not repeated: the next one follows a second later.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use weir_controller::autoscale::{BrokerLoad, Claims, Status};
use weir_private::balancer;
use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

/// The body of an Autoscale request that asks the active controller for the balancer's state.
pub(crate) const OF_BALANCER: &[u8] = b"balancer";

/// Age from which a report no longer counts.
const MAX_AGE: Duration = Duration::from_secs(5);

/// Time for which the cluster is asked to grow for a new topic. A machine may take that long, and its client asks again.
const WISH_LASTS: Duration = Duration::from_secs(120);

/// A node's side of the exchange.
#[derive(Debug, Default)]
pub struct LoadExchange {
    /// This broker's newest report, until a heartbeat takes it.
    unsent: Mutex<Option<Arc<BrokerLoad>>>,
    others_claims: ArcSwap<Claims>,
    /// The most replicas that a new topic has asked this broker for in vain, and the time.
    wish: Mutex<Option<(usize, Instant)>>,
    /// On the active controller: the newest report of each broker, with the time of its arrival.
    heard: Mutex<BTreeMap<BrokerId, (Instant, Arc<BrokerLoad>)>>,
    /// On the active controller: its explanation of the cluster's size.
    status: Mutex<Option<Status>>,
    /// On the active controller: the state of the balancer.
    balancer_status: Mutex<Option<balancer::Status>>,
}

impl LoadExchange {
    /// Leaves a report for the next heartbeat.
    pub fn report(&self, load: BrokerLoad) {
        *self.unsent.lock() = Some(Arc::new(load));
    }

    /// Asks the cluster, with the next reports, to grow for a topic with so many replicas.
    pub fn want_replicas(&self, replicas: usize, now: Instant) {
        if replicas >= self.wanted_replicas(now) {
            *self.wish.lock() = Some((replicas, now));
        }
    }

    /// Ends the wish that a topic with so many replicas has fulfilled.
    pub fn got_replicas(&self, replicas: usize) {
        self.wish.lock().take_if(|(wanted, _)| *wanted <= replicas);
    }

    /// The replicas that new topics want; 0 if none waits.
    pub fn wanted_replicas(&self, now: Instant) -> usize {
        let wish = self.wish.lock().filter(|(_, since)| now.saturating_duration_since(*since) < WISH_LASTS);
        wish.map_or(0, |(replicas, _)| replicas)
    }

    /// The report for a heartbeat, if there is a new one.
    pub fn take_report(&self) -> Option<Arc<BrokerLoad>> {
        self.unsent.lock().take()
    }

    /// The sum of the other brokers' claims, as the active controller last told it: about a second old.
    pub fn others_claims(&self) -> Arc<Claims> {
        self.others_claims.load_full()
    }

    /// Keeps the answer to a report.
    pub fn on_answer(&self, others_claims: Claims) {
        self.others_claims.store(Arc::new(others_claims));
    }

    /// Keeps a broker's report on the active controller. Returns the sum of the other brokers' claims.
    pub fn on_report(&self, now: Instant, broker: BrokerId, load: Arc<BrokerLoad>) -> Claims {
        let mut heard = self.heard.lock();
        heard.retain(|id, (arrived, _)| *id != broker && now.saturating_duration_since(*arrived) < MAX_AGE);
        let mut sum = Claims::new();
        for (name, amount) in heard.values().flat_map(|(_, load)| &load.claims) {
            let sum = sum.entry(name.clone()).or_default();
            *sum = sum.saturating_add(*amount);
        }
        heard.insert(broker, (now, load));
        sum
    }

    /// The explanation of the cluster's size, if this node scales it.
    pub fn status(&self) -> Option<Status> {
        self.status.lock().clone()
    }

    /// Replaces that explanation, and returns the one before.
    pub fn set_status(&self, status: Option<Status>) -> Option<Status> {
        std::mem::replace(&mut self.status.lock(), status)
    }

    /// The state of the balancer, if it runs on this node.
    pub fn balancer_status(&self) -> Option<balancer::Status> {
        self.balancer_status.lock().clone()
    }

    /// Replaces that state.
    pub fn set_balancer_status(&self, status: Option<balancer::Status>) {
        *self.balancer_status.lock() = status;
    }

    /// The reports that still count.
    pub fn reports(&self, now: Instant) -> BTreeMap<BrokerId, Arc<BrokerLoad>> {
        let heard = self.heard.lock();
        let fresh = heard.iter().filter(|(_, (arrived, _))| now.saturating_duration_since(*arrived) < MAX_AGE);
        fresh.map(|(id, (_, load))| (*id, load.clone())).into_map()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_is_told_the_claims_of_the_others_that_were_heard_lately() {
        let (exchange, start) = (LoadExchange::default(), Instant::now());
        let claim = |seconds, broker, amount| {
            let load = BrokerLoad { claims: Claims::from([("in".into(), amount)]), ..BrokerLoad::default() };
            let now = start + Duration::from_secs(seconds);
            exchange.on_report(now, BrokerId(broker), Arc::new(load)).get("in").copied()
        };
        assert_eq!([claim(0, 1, 10), claim(1, 2, 20), claim(2, 3, 40)], [None, Some(10), Some(30)]);
        assert_eq!([claim(3, 3, 5), claim(5, 3, 5)], [Some(30), Some(20)]);
        assert_eq!(exchange.reports(start + Duration::from_secs(7)).into_keys().collect::<Vec<_>>(), [BrokerId(3)]);
    }
}
