//! The load of a cluster, as the number of fully used brokers that would carry it.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{BrokerLoad, Capacity};

/// A kind of load that more brokers can share. Connections are none: a client connects to each broker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Measure {
    /// Bytes a second written to replicas.
    #[default]
    Writes,
    /// Bytes a second sent to consumers.
    Reads,
    /// Requests a second.
    Requests,
    /// Processor time, in percent of one core.
    Cpu,
}

/// The load by the measure that needs the most brokers.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Demand {
    pub(super) measure: Measure,
    /// The load in fully used brokers.
    pub(super) brokers: f64,
    /// Whether any record was produced or consumed.
    pub(super) has_traffic: bool,
}

impl Measure {
    /// Every measure.
    pub const ALL: [Self; 4] = [Self::Writes, Self::Reads, Self::Requests, Self::Cpu];

    pub(super) fn of(self, load: &BrokerLoad) -> u64 {
        match self {
            Self::Writes => load.written_bytes_per_s,
            Self::Reads => load.consumed_bytes_per_s,
            Self::Requests => load.requests_per_s,
            Self::Cpu => load.cpu_percent,
        }
    }

    pub(super) fn capacity(self, capacity: &Capacity) -> u64 {
        match self {
            Self::Writes => capacity.written_bytes_per_s,
            Self::Reads => capacity.consumed_bytes_per_s,
            Self::Requests => capacity.requests_per_s,
            Self::Cpu => capacity.cpu_percent,
        }
    }

    /// Formats an amount with its unit: `12.5 MB/s`, `300/s`, `40 %`.
    pub fn figure(self, amount: f64) -> impl fmt::Display {
        fmt::from_fn(move |f| match self {
            Self::Writes | Self::Reads if amount >= 1e6 => write!(f, "{:.1} MB/s", amount / 1e6),
            Self::Writes | Self::Reads => write!(f, "{:.0} kB/s", amount / 1e3),
            Self::Requests => write!(f, "{amount:.0}/s"),
            Self::Cpu => write!(f, "{amount:.0} %"),
        })
    }
}

impl fmt::Display for Measure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Writes => "writes",
            Self::Reads => "reads",
            Self::Requests => "requests",
            Self::Cpu => "processor time",
        })
    }
}

impl Demand {
    /// The sum of these loads. While replicas move, only the bytes of clients count: the copies cause requests and take
    /// processor time, and would ask for more brokers and so for more copies.
    pub(super) fn of<'a>(
        loads: impl Iterator<Item = &'a BrokerLoad> + Clone,
        capacity: &Capacity,
        is_moving: bool,
    ) -> Self {
        let sum = |measure: Measure| loads.clone().map(|load| measure.of(load) as f64).sum::<f64>();
        let has_traffic = sum(Measure::Writes) + sum(Measure::Reads) > 0.0;
        let measures = if is_moving { &Measure::ALL[..2] } else { &Measure::ALL[..] };
        let demand = |measure: &Measure| {
            let brokers = sum(*measure) / measure.capacity(capacity) as f64;
            Self { measure: *measure, brokers, has_traffic }
        };
        measures.iter().rev().map(demand).max_by(|a, b| a.brokers.total_cmp(&b.brokers)).unwrap_or_default()
    }
}
