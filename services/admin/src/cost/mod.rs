//! Turns the brokers' traffic between zones, and their requests to the bucket, into money a month. Pure.
//!
//! Each broker's counts are scaled from its own window to a month. Bytes of a client whose zone is unknown count by the
//! share that would cross if such clients were spread evenly over the zones, and every figure tells that part.
//!
//! `advice` says what would lower the cost, and `notes` what the figures rest on and leave out.

mod advice;
mod notes;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::AddAssign;
use std::sync::Arc;

use serde::Serialize;
use weir_private::cost::{BucketRequests, Cause, Flow, Measurement, Prices};
use weir_protocol::ids::BrokerId;

use crate::brokers::Answers;
pub use advice::Advice;
use advice::Remedy;

/// The month of the clouds' price lists: 730 hours.
const MONTH_SECONDS: f64 = 730.0 * 3600.0;
const GIB: f64 = (1_u64 << 30) as f64;

/// The cost of a cluster. Its fields are the JSON of `weir cluster cost`.
#[derive(Debug, Serialize)]
pub struct Report {
    /// The sum of `traffic` and `bucket`; `None` if neither is measured.
    pub per_month: Option<f64>,
    /// The prices of the first broker.
    pub prices: Prices,
    /// The zones that have brokers.
    pub zones: BTreeSet<Arc<str>>,
    /// The length of the measurement, for each broker that has answered.
    pub window_ms: BTreeMap<i32, u64>,
    /// The other brokers, with the reasons.
    pub missing_brokers: BTreeMap<i32, String>,
    /// All traffic between zones; `None` if no broker counts it.
    pub traffic: Option<Amount>,
    /// That traffic by cause.
    pub causes: BTreeMap<Cause, Amount>,
    /// The requests to the bucket; empty without an object store.
    pub bucket: Vec<RequestCost>,
    /// The topics that cost most.
    pub topics: Vec<TopicCost>,
    /// The clients that cost most.
    pub clients: Vec<ClientCost>,
    /// The changes that would help, the greatest cost first.
    pub advice: Vec<Advice>,
    /// The reasons why the figures may mislead.
    pub warnings: Vec<String>,
}

/// Traffic between zones.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct Amount {
    /// The bytes in the window that have crossed zones for certain.
    pub measured_bytes: u64,
    /// All bytes in the window whose other side is in an unknown zone.
    pub unknown_zone_bytes: u64,
    /// The rate between zones, with the estimate.
    pub bytes_per_second: f64,
    /// Its cost.
    pub per_month: f64,
    /// The part of that cost which is an estimate.
    pub estimated_per_month: f64,
}

/// One class of requests to the bucket.
#[derive(Debug, Serialize)]
pub struct RequestCost {
    /// `writes` or `reads`.
    pub kind: &'static str,
    /// Their rate.
    pub per_second: f64,
    /// Its cost.
    pub per_month: f64,
}

/// The traffic of a topic.
#[derive(Debug, Default, Serialize)]
pub struct TopicCost {
    /// Its name.
    pub topic: Arc<str>,
    /// The sum of `causes`.
    #[serde(flatten)]
    pub amount: Amount,
    /// The causes that it has.
    pub causes: BTreeMap<Cause, Amount>,
}

/// The traffic of a client, over all kinds of its requests.
#[derive(Debug, Serialize)]
pub struct ClientCost {
    /// The start of its `client.id`.
    pub client_id: String,
    /// The name of its user.
    pub user: String,
    /// The zone that it names, whether or not a broker is there.
    pub zone: Option<Arc<str>>,
    /// Its kind.
    pub cause: Cause,
    /// Its traffic.
    #[serde(flatten)]
    pub amount: Amount,
}

impl Report {
    /// Adds up the answers, and lists the `top` topics and clients. `None` if no broker has answered.
    pub fn new(all: &Answers<Measurement>, top: usize) -> Option<Self> {
        let answers = &all.answers;
        let prices = answers.values().next()?.prices.clone();
        let zones = BTreeSet::from_iter(answers.values().flat_map(|it| &it.zones).cloned());
        let mut flows = Vec::new();
        for answer in answers.values() {
            for (flow, bytes) in &answer.flows {
                flows.push((flow, Amount::new(flow, *bytes, seconds(answer), zones.len(), &prices)));
            }
        }
        let is_counted = answers.values().any(|it| it.zone.is_some());
        let traffic = is_counted.then(|| sum(&flows, |_| true));
        let causes = Cause::ALL.into_iter().filter(|_| is_counted);
        let bucket = requests(answers, &prices);
        let costs = traffic.iter().map(|it| it.per_month).chain(bucket.iter().map(|it| it.per_month));
        let per_month = costs.reduce(|sum, cost| sum + cost);
        let relay_pays = answers.values().any(|it| advice::relay_pays(it, zones.len(), &prices));
        Some(Self {
            per_month,
            window_ms: answers.iter().map(|(id, it)| (id.get(), it.window_ms)).collect(),
            missing_brokers: all.missing.iter().map(|(id, cause)| (id.get(), cause.to_string())).collect(),
            traffic,
            causes: causes.map(|cause| (cause, sum(&flows, |flow| flow.cause == cause))).collect(),
            bucket,
            topics: dearest(topics(&flows), top, |it| it.amount),
            clients: dearest(clients(&flows), top, |it| it.amount),
            advice: dearest(advice(&flows, answers, relay_pays), usize::MAX, |it| it.amount),
            warnings: notes::warnings(answers, &zones, &prices),
            prices,
            zones,
        })
    }

    /// The whole cost as [`money`], if any is measured.
    pub fn total(&self) -> Option<String> {
        Some(money(self.per_month?, self.traffic.is_some_and(|it| it.is_estimate())))
    }
}

impl Amount {
    fn new(flow: &Flow, bytes: u64, seconds: f64, zones: usize, prices: &Prices) -> Self {
        let share = if flow.is_certain { 1.0 } else { 1.0 - 1.0 / zones.max(1) as f64 };
        let bytes_per_second = bytes as f64 * share / seconds;
        let per_month = bytes_per_second * MONTH_SECONDS / GIB * prices.cross_zone_per_gib;
        let amount = Self { bytes_per_second, per_month, ..Self::default() };
        if flow.is_certain {
            Self { measured_bytes: bytes, ..amount }
        } else {
            Self { unknown_zone_bytes: bytes, estimated_per_month: per_month, ..amount }
        }
    }

    /// Whether any of it is estimated.
    pub fn is_estimate(&self) -> bool {
        self.unknown_zone_bytes > 0
    }

    /// The same in words.
    pub fn basis(&self) -> &'static str {
        match (self.measured_bytes, self.unknown_zone_bytes) {
            (_, 0) => "measured",
            (0, _) => "estimated",
            _ => "partly estimated",
        }
    }

    /// Its cost as [`money`].
    pub fn money(&self) -> String {
        money(self.per_month, self.is_estimate())
    }
}

impl AddAssign for Amount {
    fn add_assign(&mut self, other: Self) {
        self.measured_bytes += other.measured_bytes;
        self.unknown_zone_bytes += other.unknown_zone_bytes;
        self.bytes_per_second += other.bytes_per_second;
        self.per_month += other.per_month;
        self.estimated_per_month += other.estimated_per_month;
    }
}

impl ClientCost {
    /// The client's zone in words.
    pub fn zone(&self) -> String {
        match &self.zone {
            None => "unknown".to_owned(),
            Some(zone) if self.amount.measured_bytes == 0 => format!("{zone} (no broker)"),
            Some(zone) => zone.to_string(),
        }
    }
}

/// `1,234.50`, or `~1,234.50` if it includes an estimate.
pub fn money(cost: f64, is_estimate: bool) -> String {
    let mut text = format!("{cost:.2}");
    for at in (1..=text.len().saturating_sub(".00".len())).rev().step_by(3).skip(1) {
        text.insert(at, ',');
    }
    if is_estimate { format!("~{text}") } else { text }
}

fn seconds(answer: &Measurement) -> f64 {
    answer.window_ms.max(1) as f64 / 1e3
}

fn sum(flows: &[(&Flow, Amount)], is_wanted: impl Fn(&Flow) -> bool) -> Amount {
    let mut sum = Amount::default();
    flows.iter().filter(|(flow, _)| is_wanted(flow)).for_each(|(_, amount)| sum += *amount);
    sum
}

fn sums_by<K: Ord>(flows: &[(&Flow, Amount)], key: impl Fn(&Flow) -> Option<K>) -> BTreeMap<K, Amount> {
    let mut sums = BTreeMap::<K, Amount>::new();
    for (flow, amount) in flows {
        if let Some(key) = key(flow) {
            *sums.entry(key).or_default() += *amount;
        }
    }
    sums
}

fn dearest<T>(mut rows: Vec<T>, top: usize, amount: impl Fn(&T) -> Amount) -> Vec<T> {
    rows.sort_by(|one, other| amount(other).bytes_per_second.total_cmp(&amount(one).bytes_per_second));
    rows.truncate(top);
    rows
}

fn topics(flows: &[(&Flow, Amount)]) -> Vec<TopicCost> {
    let mut topics = BTreeMap::<Arc<str>, TopicCost>::new();
    for ((topic, cause), amount) in sums_by(flows, |flow| Some((flow.topic.clone()?, flow.cause))) {
        let row = topics.entry(topic.clone()).or_insert_with(|| TopicCost { topic, ..TopicCost::default() });
        row.amount += amount;
        row.causes.insert(cause, amount);
    }
    topics.into_values().collect()
}

fn clients(flows: &[(&Flow, Amount)]) -> Vec<ClientCost> {
    let sums = sums_by(flows, |flow| {
        let client = flow.client.as_ref()?;
        Some((client.client_id.clone(), client.user.clone(), client.zone.clone(), flow.cause))
    });
    sums.into_iter()
        .map(|((client_id, user, zone, cause), amount)| ClientCost { client_id, user, zone, cause, amount })
        .collect()
}

fn advice(flows: &[(&Flow, Amount)], answers: &BTreeMap<BrokerId, Measurement>, relay_pays: bool) -> Vec<Advice> {
    let relayed = BTreeSet::from_iter(answers.values().flat_map(|it| &it.relayed_topics).cloned());
    let is_relayed = |flow: &Flow| flow.topic.as_ref().is_some_and(|topic| relayed.contains(topic));
    let sums = sums_by(flows, |flow| Remedy::of(flow, is_relayed(flow), relay_pays)).into_iter();
    sums.filter(|(_, amount)| amount.per_month >= 0.01).map(|(remedy, amount)| remedy.advice(amount)).collect()
}

fn requests(answers: &BTreeMap<BrokerId, Measurement>, prices: &Prices) -> Vec<RequestCost> {
    let class = |kind: &'static str, per_million: f64, count: fn(BucketRequests) -> u64| {
        let rates = answers.values().filter_map(|it| Some(count(it.requests?) as f64 / seconds(it)));
        let per_second = rates.reduce(|sum, rate| sum + rate)?;
        Some(RequestCost { kind, per_second, per_month: per_second * MONTH_SECONDS / 1e6 * per_million })
    };
    let writes = class("writes", prices.writes_per_million, |it| it.writes);
    writes.into_iter().chain(class("reads", prices.reads_per_million, |it| it.reads)).collect()
}
