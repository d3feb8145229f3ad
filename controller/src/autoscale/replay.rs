//! Plays a recorded load against the decision on the number of brokers, second by second, beside an oracle.
//!
//! The oracle knows the future and keeps no headroom: in each minute it has the fewest brokers, between floor and
//! ceiling, that carry the highest load of that minute. The replay takes the load to be spread evenly once brokers serve.

use std::collections::VecDeque;

use serde::Serialize;

use super::demand::Demand;
use super::target::{Bounds, History, Target};
use super::{BrokerLoad, Decision, Now, Policy, SAMPLE_INTERVAL_MS};

/// The longest trace: 31 days.
pub const MAX_TRACE_SECONDS: u64 = 31 * 86_400;

/// The load of clients from one time until the next point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TracePoint {
    /// Seconds since 1970, or since any start.
    pub time_s: u64,
    /// Bytes a second from producers.
    pub in_bytes_per_s: u64,
    /// Bytes a second to consumers.
    pub out_bytes_per_s: u64,
}

/// The cluster that carries a trace.
#[derive(Clone, Copy, Debug)]
pub struct Cluster {
    /// The partitions that share the load.
    pub partitions: usize,
    /// The replicas of each.
    pub replication_factor: usize,
    /// Seconds from a decision until a new broker carries its share, or until one that leaves is gone.
    pub delay_s: u64,
}

/// The outcome of a replay.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Replay {
    /// Length of the trace.
    pub seconds: u64,
    /// The most brokers at any time.
    pub most_brokers: usize,
    /// Hours of all brokers, those that start and leave included.
    pub broker_hours: f64,
    /// The same for the oracle.
    pub oracle_broker_hours: f64,
    /// Seconds in which the load was above the capacity of the brokers that served.
    pub throttled_seconds: u64,
    /// The same for the oracle, which the ceiling holds back too.
    pub oracle_throttled_seconds: u64,
    /// The load above the capacity, in percent of all load.
    pub throttled_percent: f64,
    /// Replicas that must be copied for even shares.
    pub moves: u64,
    /// Each change of the number of brokers.
    pub decisions: Vec<Decision>,
}

/// Replays points that are in the order of their times. The last one ends the trace. The cluster begins with the brokers
/// that the first load needs.
pub fn replay(trace: &[TracePoint], policy: &Policy, cluster: Cluster) -> Replay {
    let start_s = trace.first().map_or(0, |point| point.time_s);
    let demands = demands(trace, policy, cluster);
    let (replicas, safe) = (cluster.partitions.saturating_mul(cluster.replication_factor), cluster.replication_factor);
    let bounded = |brokers: usize| brokers.min(replicas).max(policy.floor).min(policy.ceiling).max(safe);
    let present = bounded(demands.first().map_or(0, |demand| policy.brokers_for(demand.brokers)));
    let safe = Target::new(safe, format!("topics have {safe} replicas"));
    let mut bounds = Bounds { present, safe, roomy: Target::default(), useful: replicas, hold: None };
    let mut outcome = Replay { seconds: demands.len() as u64, ..Replay::default() };
    let mut history = History::new(0);
    // The targets of the last seconds: the lowest of them serve, and the highest cost.
    let mut targets = VecDeque::from([present]);
    let mut excess = 0.0;
    for (demand, second) in demands.iter().zip(0..) {
        let (now_ms, time_ms) =
            (second * SAMPLE_INTERVAL_MS, (start_s as i64).saturating_add(second).saturating_mul(1000));
        history.on_sample(now_ms, *demand);
        let Target { brokers, reason } =
            history.target(Now { monotonic_ms: now_ms, wall_ms: time_ms }, policy, &bounds);
        let before = std::mem::replace(&mut bounds.present, brokers);
        if brokers != before {
            outcome.moves += replicas.saturating_mul(brokers.abs_diff(before)).div_ceil(brokers.max(before)) as u64;
            outcome.decisions.push(Decision { time_ms, change: format!("{before} -> {brokers} brokers"), reason });
        }
        targets.push_back(brokers);
        targets.drain(..targets.len().saturating_sub(cluster.delay_s as usize + 1));
        let (serving, running) =
            targets.iter().fold((brokers, brokers), |(low, high), it| (low.min(*it), high.max(*it)));
        outcome.most_brokers = outcome.most_brokers.max(running);
        outcome.broker_hours += running as f64 / 3_600.0;
        outcome.throttled_seconds += u64::from(demand.brokers > serving as f64);
        excess += (demand.brokers - serving as f64).max(0.0);
    }
    if excess > 0.0 {
        outcome.throttled_percent = 100.0 * excess / demands.iter().map(|demand| demand.brokers).sum::<f64>();
    }
    for minute in demands.chunks(60) {
        let brokers = bounded(minute.iter().map(|demand| demand.brokers).fold(0.0, f64::max).ceil() as usize) as f64;
        outcome.oracle_broker_hours += brokers * minute.len() as f64 / 3_600.0;
        outcome.oracle_throttled_seconds += minute.iter().filter(|demand| demand.brokers > brokers).count() as u64;
    }
    outcome
}

/// The demand of each second.
fn demands(trace: &[TracePoint], policy: &Policy, cluster: Cluster) -> Vec<Demand> {
    let seconds = trace.windows(2).flat_map(|pair| {
        let load = BrokerLoad {
            written_bytes_per_s: pair[0].in_bytes_per_s.saturating_mul(cluster.replication_factor as u64),
            consumed_bytes_per_s: pair[0].out_bytes_per_s,
            ..BrokerLoad::default()
        };
        let demand = Demand::of([&load].into_iter(), &policy.capacity, false);
        (pair[0].time_s..pair[1].time_s).map(move |_| demand)
    });
    seconds.take(MAX_TRACE_SECONDS as usize).collect()
}
