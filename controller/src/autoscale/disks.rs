//! Room for data that grows: first more brokers, then shorter retention where a topic allows it.
//!
//! Where brokers bring their own disks, the cluster keeps room for the data that is not in the bucket, and for as much of
//! a day's growth as retention allows. A broker whose disk will be full all
//! the same is noted in the metadata, and then keeps only `serverless.retention.min.ms` of the topics that set it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use super::census::Census;
use super::target::Target;
use super::{Policy, Reports};
use crate::balance::Resource;
use crate::image::{ConfigResource, MetadataImage, ResourceConfigs, SHORT_OF_DISK};

const MINUTE_MS: i64 = 60_000;
/// Growth is measured over up to an hour, and not believed before ten minutes.
const LONGEST_MS: i64 = 60 * MINUTE_MS;
const SHORTEST_MS: i64 = 10 * MINUTE_MS;
/// Time of growth for which room is kept.
pub const FORECAST_MS: i64 = 24 * 60 * MINUTE_MS;
/// Share of the disks that may be used.
const USABLE: f64 = 0.8;
/// Time until a disk is full at which retention is shortened: if no broker can be added, and in any case.
const SHORT_S: u64 = 3_600;
const VERY_SHORT_S: u64 = 600;
/// Time for which retention stays short after the disk has room again. The room comes from the short retention, so the
/// disk would soon be full again without it.
const RELIEF_MS: i64 = 10 * MINUTE_MS;
/// Samples that must agree before retention is shortened or a size is believed.
const SAMPLES: usize = 3;

/// The history of the disks.
#[derive(Debug, Default)]
pub(super) struct Disks {
    /// The bytes on all brokers that are not in the bucket, once a minute, oldest first.
    stored: VecDeque<(i64, u64)>,
    /// The growth that retention allows, by each sample of the last hour in which all brokers told it.
    allowed: VecDeque<(i64, u64)>,
    /// The mean size of a broker's disks.
    disk_bytes: u64,
    /// The samples so far for the next values of these two.
    sizes: Vec<(u64, u64)>,
    /// The number of samples in a row in which each broker has reported a shortage.
    alarms: BTreeMap<BrokerId, usize>,
    /// The last time at which each broker that is short of disk was so.
    short_ms: BTreeMap<BrokerId, i64>,
}

/// The brokers that are short of disk, by the configs of all brokers.
pub fn short_of_disk(cluster: &ResourceConfigs) -> BTreeSet<BrokerId> {
    let ids = cluster.get(SHORT_OF_DISK).into_iter().flat_map(|list| list.split(','));
    ids.filter_map(|id| id.parse().ok().map(BrokerId)).into_set()
}

/// The same, by the metadata.
pub(super) fn noted_as_short(image: &MetadataImage) -> BTreeSet<BrokerId> {
    image.configs(&ConfigResource::default_broker()).map(|configs| short_of_disk(configs)).unwrap_or_default()
}

impl Disks {
    pub(super) fn on_sample(&mut self, census: &Census<'_>, reports: &Reports) {
        let now_ms = census.now_ms;
        let can_add = census.policy.adds_disks && census.staff().count() < census.policy.ceiling;
        let short_s = if can_add { VERY_SHORT_S } else { SHORT_S };
        let short = reports.iter().filter(|(_, load)| load.full_in_s.is_some_and(|left_s| left_s <= short_s));
        self.alarms = short.map(|(id, _)| (*id, self.alarms.get(id).map_or(1, |count| count + 1))).into_map();
        self.short_ms.extend(self.alarms.iter().filter(|(_, count)| **count >= SAMPLES).map(|(id, _)| (*id, now_ms)));
        self.short_ms.retain(|id, short_ms| now_ms - *short_ms < RELIEF_MS && census.image.broker(*id).is_some());
        let allowed = reports.values().try_fold(0, |sum, load| Some(load.growth_bytes?.saturating_add(sum)));
        self.allowed.extend(allowed.map(|bytes| (now_ms, bytes)));
        while self.allowed.pop_front_if(|(time_ms, _)| now_ms - *time_ms > LONGEST_MS).is_some() {}
        self.measure(census, reports);
    }

    fn measure(&mut self, census: &Census<'_>, reports: &Reports) {
        let now_ms = census.now_ms;
        // A copy under way counts twice, and a silent broker not at all.
        let is_whole =
            census.replicas.moving.is_empty() && census.replicas.by_broker.keys().all(|id| reports.contains_key(id));
        if !is_whole || self.stored.back().is_some_and(|(last_ms, _)| now_ms - last_ms < MINUTE_MS) {
            return;
        }
        let disks = reports.values().filter_map(|load| Some(load.free_bytes? as f64 + load.stored_bytes as f64));
        let disk_bytes = disks.clone().sum::<f64>() / disks.count().max(1) as f64;
        let local = reports.values().map(|load| load.stored_bytes.saturating_sub(load.uploaded_bytes));
        self.sizes.push((local.fold(0, u64::saturating_add), disk_bytes as u64));
        if self.sizes.len() == SAMPLES {
            let (stored, disks) = self.sizes.drain(..).unzip();
            self.stored.retain(|(time_ms, _)| now_ms - time_ms <= LONGEST_MS);
            self.stored.push_back((now_ms, median(stored)));
            self.disk_bytes = median(disks);
        }
    }

    /// The brokers that are short of disk.
    pub(super) fn short(&self) -> BTreeSet<BrokerId> {
        self.short_ms.keys().copied().into_set()
    }

    /// The fewest brokers whose disks hold the data and a day of its growth.
    pub(super) fn fewest_brokers(&self, policy: &Policy) -> Target {
        let (Some((first_ms, first)), Some((last_ms, stored))) = (self.stored.front(), self.stored.back()) else {
            return Target::default();
        };
        if !policy.adds_disks || self.disk_bytes == 0 {
            return Target::default();
        }
        let growth = match last_ms - first_ms {
            ..SHORTEST_MS => 0.0,
            elapsed_ms => stored.saturating_sub(*first) as f64 * FORECAST_MS as f64 / elapsed_ms as f64,
        };
        let growth = self.allowed_growth().map_or(growth, |allowed| growth.min(allowed));
        let brokers = ((*stored as f64 + growth) / (self.disk_bytes as f64 * USABLE)).ceil() as usize;
        let [stored, growth, disk] =
            [*stored as f64, growth, self.disk_bytes as f64].map(|it| Resource::DiskBytes.figure(it));
        Target::new(brokers, format!("{stored} of data and {growth} more in a day need {brokers} disks of {disk}"))
    }

    fn allowed_growth(&self) -> Option<f64> {
        let sum: f64 = self.allowed.iter().map(|(_, bytes)| *bytes as f64).sum();
        (!self.allowed.is_empty()).then(|| sum / self.allowed.len() as f64)
    }

    /// Warnings about disks, for the operator.
    pub(super) fn problems(&self, reports: &Reports) -> Vec<String> {
        let problem = |(id, load): (&BrokerId, &std::sync::Arc<super::BrokerLoad>)| {
            let state = match load.full_in_s? {
                0 => "is full".to_owned(),
                left_s => format!("is full within {} h", left_s.div_ceil(3_600)),
            };
            let remedy = if self.short_ms.contains_key(id) {
                "it keeps only serverless.retention.min.ms of the topics that set it"
            } else {
                "free some space, or shorten the retention of topics with serverless.retention.min.ms"
            };
            Some(format!("the disk of broker {id} {state}: {remedy}"))
        };
        reports.iter().filter_map(problem).collect()
    }
}

fn median(mut samples: Vec<u64>) -> u64 {
    samples.sort_unstable();
    samples[samples.len() / 2]
}
