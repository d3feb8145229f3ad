//! The explanation of a cluster's size, as `weir cluster autoscale` shows it. The names of the fields are those of its
//! JSON.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::ids::BrokerId;

use super::census::Census;
use super::demand::Demand;
use super::target::History;
use super::words::span;
use super::{BrokerLoad, Decision, Measure, Reports, Stage, staffing};

/// The state of scaling.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    /// The number of brokers that the cluster should have.
    pub target: usize,
    /// The reason for it.
    pub reason: String,
    /// The floor, by the schedule if that is higher now.
    pub floor: usize,
    /// The ceiling.
    pub ceiling: usize,
    /// The conditions under which the target changes.
    pub outlook: Vec<String>,
    /// The load of the cluster by each measure.
    pub load: Vec<Use>,
    /// Every broker that is registered or added.
    pub brokers: Vec<BrokerStatus>,
    /// The number of partitions that are being moved.
    pub moving_partitions: usize,
    /// The number of replicas that this controller has had copied.
    pub copied_replicas: u64,
    /// Warnings for the operator.
    pub problems: Vec<String>,
    /// This controller's last decisions, oldest first.
    pub decisions: Vec<Decision>,
}

/// The load of the cluster by one measure.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Use {
    /// The measure.
    pub measure: Measure,
    /// The sum of all brokers.
    pub amount: u64,
    /// The capacity of one broker.
    pub capacity: u64,
}

/// One broker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerStatus {
    /// Its id.
    pub broker: BrokerId,
    /// Its zone.
    pub zone: Option<Arc<str>>,
    /// `fixed` if an operator started it; else `starting`, `serving`, `leaving` or `retired`.
    pub stage: String,
    /// Whether it is in service.
    pub in_service: bool,
    /// Its replicas.
    pub replicas: usize,
    /// Its load in percent of its capacity, by the measure that is highest. Writes count at the leader.
    pub load_percent: Option<u64>,
    /// Its open connections.
    pub connections: Option<u64>,
    /// Bytes of its logs.
    pub stored_bytes: Option<u64>,
}

pub(super) fn load(census: &Census<'_>, reports: &Reports) -> Vec<Use> {
    let used = |measure: Measure| Use {
        measure,
        amount: reports.values().fold(0, |sum, load| measure.of(load).saturating_add(sum)),
        capacity: measure.capacity(&census.policy.capacity),
    };
    Measure::ALL.map(used).into()
}

pub(super) fn brokers(census: &Census<'_>, reports: &Reports) -> Vec<BrokerStatus> {
    let mut zones = staffing::zones(census, &census.fleet);
    zones.extend(census.image.brokers().map(|broker| (broker.id, broker.rack.clone())));
    for id in census.fleet.0.keys() {
        zones.entry(*id).or_default();
    }
    let percent = |load: &BrokerLoad| Demand::of([load].into_iter(), &census.policy.capacity, false).brokers * 100.0;
    let status = |(broker, zone)| {
        let (report, replicas) = (reports.get(&broker), census.replicas.on(broker));
        let in_service = census.image.is_active(broker);
        let stage = match census.fleet.stage(broker) {
            None => "fixed",
            Some(Stage::Serving) if !in_service => "starting",
            Some(stage) => stage.name(),
        };
        BrokerStatus {
            broker,
            zone,
            stage: stage.to_owned(),
            in_service,
            replicas,
            load_percent: report.map(|load| percent(load).round() as u64),
            connections: report.map(|load| load.connections),
            stored_bytes: report.map(|load| load.stored_bytes),
        }
    };
    zones.into_iter().map(status).collect()
}

/// The conditions that change a target of `brokers`. The target cannot fall below `fewest`.
pub(super) fn outlook(census: &Census<'_>, history: &History, brokers: usize, fewest: usize) -> Vec<String> {
    let (policy, measure) = (census.policy, history.measure());
    let figure = |load: f64| measure.figure(load * measure.capacity(&policy.capacity) as f64);
    let mut outlook = Vec::new();
    if brokers < policy.ceiling {
        outlook.push(format!("grows with {measure} above {} for 3 s", figure(brokers as f64 * policy.usable())));
    }
    if brokers > fewest {
        let below = figure((brokers - 1) as f64 * policy.usable());
        let left = span(history.shrinks_in_ms(census.now_ms, policy, brokers));
        outlook.push(format!("shrinks with {measure} below {below} for another {left}"));
        outlook.push(format!("shrinks to {fewest} after {} without traffic", span(history.sleep_after_ms(policy))));
    }
    outlook
}
