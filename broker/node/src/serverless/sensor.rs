//! Measures a broker's load once a second, and leaves the report for the next heartbeat.
//!
//! Reads the counters that metrics use, so the data path does nothing for it. It has a thread of its own, `weir-sense`,
//! because it asks the disks for their free space: a disk that hangs stops the reports, and the controller says so.
//!
//! A measurement visits every partition, idle or not. The balancer needs few, so it gets each one several times.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::os::unix::fs::MetadataExt;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use rustix::time::{ClockId, clock_gettime};
use uuid::Uuid;
use weir_broker::broker::Broker;
use weir_broker::net::NetworkMetrics;
use weir_broker::partition::PartitionKey;
use weir_config::serverless::ENABLE;
use weir_config::{Settings, balancer, key};
use weir_controller::autoscale::{BrokerLoad, Claims, DiskLoad, FORECAST_MS, PartitionTraffic, SAMPLE_INTERVAL_MS};
use weir_controller::balancer::DiskSizes;
use weir_controller::image::MetadataImage;
use weir_storage::config::LogConfig;
use weir_storage::manager::usable_bytes;

use super::binding_limits::BindingLimits;
use super::stray_logs::StrayLogs;

/// Time that a round waits in all for group coordinators that are busy.
const BUSY_SHARD_WAIT: Duration = Duration::from_millis(20);

/// The most partitions in a report: half of them the busiest, the others the largest.
const MAX_REPORTED_PARTITIONS: usize = 1_000;

/// Further partitions in a report for the balancer. They are drawn at random, so that it learns every size in time.
const SAMPLED_PARTITIONS: usize = 250;

/// Measurements in one interval of the balancer, while the metadata stay the same.
const MEASUREMENTS_PER_INTERVAL: u32 = 6;
/// The longest time for which a measurement is repeated.
const MAX_AGE: Duration = Duration::from_secs(10);

const ROUND: Duration = Duration::from_millis(SAMPLE_INTERVAL_MS.unsigned_abs());

/// The load since the measurement before.
#[derive(Default)]
struct Measurement {
    load: BrokerLoad,
    /// The led partitions that `load` leaves out. The balancer gets samples of them.
    unlisted: Vec<PartitionTraffic>,
}

/// The counters at one moment.
struct Counters {
    time: Instant,
    requests: u64,
    cpu_us: u64,
    /// Bytes produced and consumed, of the partitions that have any.
    partitions: HashMap<PartitionKey, (u64, u64)>,
}

/// Whether the active controller uses reports.
pub(crate) fn is_needed(settings: &Settings, image: &MetadataImage) -> bool {
    settings.flag(ENABLE) || balancer::has_work(settings, image)
}

/// Reports for as long as the broker exists.
pub(crate) async fn run(broker: Weak<Broker>, network: Arc<NetworkMetrics>) {
    if broker.upgrade().is_some_and(|broker| broker.administration.quotas.limits.is_some()) {
        report_for_scaling(&broker, &network).await;
    } else {
        report_for_balancer(&broker, &network).await;
    }
}

async fn next_round(broker: &Weak<Broker>) -> Option<Arc<Broker>> {
    tokio::time::sleep(ROUND).await;
    broker.upgrade()
}

async fn report_for_scaling(broker: &Weak<Broker>, network: &NetworkMetrics) {
    let mut counters = Counters::of(network);
    let mut binding = BindingLimits::default();
    let mut strays = StrayLogs::default();
    while let Some(broker) = next_round(broker).await
        && let Some(limits) = &broker.administration.quotas.limits
    {
        let node = &broker.administration;
        let load = measure(&broker, network, &mut counters).load;
        let count = strays.count(&broker, counters.time);
        binding.report(limits, &node.troubles, counters.time);
        let load = BrokerLoad { stray_logs: count.unwrap_or(0), is_counting_strays: count.is_none(), ..load };
        node.controller_client.exchange().report(load);
    }
}

async fn report_for_balancer(broker: &Weak<Broker>, network: &NetworkMetrics) {
    let mut counters = Counters::of(network);
    // The balancer may be switched on long after the start, and the first measurement counts all traffic since then.
    if let Some(broker) = next_round(broker).await {
        measure(&broker, network, &mut counters);
    }
    let mut sizes = DiskSizes::default();
    let mut last = Measurement::default();
    let mut measured_offset = None;
    while let Some(broker) = next_round(broker).await {
        let node = &broker.administration;
        let image = node.image();
        if !is_needed(&node.settings, &image) {
            continue;
        }
        let offset = image.applied().map(|applied| applied.offset);
        let interval = Duration::from_millis(balancer::policy(&node.settings, &image).interval_ms.unsigned_abs());
        if offset != measured_offset || counters.time.elapsed() >= MAX_AGE.min(interval / MEASUREMENTS_PER_INTERVAL) {
            measured_offset = offset;
            last = measure(&broker, network, &mut counters);
            let delay = Duration::from_millis(node.settings.get(key!("log.segment.delete.delay.ms")));
            sizes.count_deleted_as_free(counters.time, delay, &mut last.load.disks);
        }
        let mut load = last.load.clone();
        load.partitions.extend(fastrand::choose_multiple(&last.unlisted, SAMPLED_PARTITIONS).into_iter().cloned());
        node.controller_client.exchange().report(load);
    }
}

impl Counters {
    /// Reads the counters of the process. Those of partitions stay empty.
    fn of(network: &NetworkMetrics) -> Self {
        let cpu = Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default();
        let requests = network.total(|thread| &thread.requests);
        Self { time: Instant::now(), requests, cpu_us: cpu.as_micros() as u64, partitions: HashMap::new() }
    }
}

/// The load since `counters`, which are renewed.
fn measure(broker: &Broker, network: &NetworkMetrics, counters: &mut Counters) -> Measurement {
    let before = std::mem::replace(counters, Counters::of(network));
    let seconds = counters.time.duration_since(before.time).as_secs_f64();
    // A counter that has gone back is that of a new replica. The slightest traffic is more than none.
    let rate = |now: u64, before: u64| (now.checked_sub(before).unwrap_or(now) as f64 / seconds).ceil() as u64;
    let mut load = BrokerLoad {
        requests_per_s: rate(counters.requests, before.requests),
        cpu_percent: rate(counters.cpu_us, before.cpu_us) / 10_000,
        connections: network.listeners.iter().map(|listener| listener.connections.load(Ordering::Relaxed)).sum(),
        wanted_replicas: broker.administration.controller_client.exchange().wanted_replicas(counters.time),
        claims: claims(broker),
        release: env!("CARGO_PKG_VERSION").to_owned(),
        ..disks(broker)
    };
    let limits = broker.administration.quotas.limits.as_ref();
    let mut growth_bytes = 0_u64;
    let mut unlisted = Vec::new();
    for (partition, registration) in broker.partitions.registered(&broker.image()) {
        let (produced, consumed) = (partition.traffic().produced.bytes(), partition.traffic().consumed.bytes());
        let (produced_before, consumed_before) = if produced > 0 || consumed > 0 {
            counters.partitions.insert(partition.key(), (produced, consumed));
            before.partitions.get(&partition.key()).copied().unwrap_or_default()
        } else {
            (0, 0)
        };
        let is_idle = produced == produced_before && consumed == consumed_before;
        let (in_bytes_per_s, out_bytes_per_s) = if is_idle || partition.topic().config.load().log.internal {
            // Offsets and markers are not traffic: consumers commit them in an idle cluster too.
            (0, 0)
        } else {
            (rate(produced, produced_before), rate(consumed, consumed_before))
        };
        load.written_bytes_per_s += in_bytes_per_s * registration.target_replication_factor() as u64;
        load.consumed_bytes_per_s += out_bytes_per_s;
        let (size_bytes, uploaded_bytes) =
            partition.opened_log().map_or((0, 0), |log| (log.size_bytes(), log.uploaded_bytes()));
        load.uploaded_bytes += uploaded_bytes;
        count_as_free(&mut load.disks, registration.directory_of(broker.id()), uploaded_bytes);
        if registration.leader != broker.id() {
            continue;
        }
        let is_lagging = |id| !registration.isr.contains(id) && !registration.adding_replicas().contains(id);
        load.lagging_partitions += u64::from(registration.replicas.iter().any(is_lagging));
        if !is_idle
            && let config = partition.topic().config.load()
            && config.copying.is_none()
        {
            let each = allowed_growth(&config.log, size_bytes, rate(produced, produced_before));
            growth_bytes =
                growth_bytes.saturating_add(each.saturating_mul(registration.target_replication_factor() as u64));
        }
        let is_used = size_bytes > 0 || in_bytes_per_s > 0 || out_bytes_per_s > 0;
        if !is_used && limits.is_some() {
            continue;
        }
        let list = if is_used { &mut load.partitions } else { &mut unlisted };
        list.push(PartitionTraffic {
            partition: partition.topic_partition(),
            in_bytes_per_s,
            out_bytes_per_s,
            size_bytes: size_bytes.saturating_sub(uploaded_bytes),
            is_throttled: is_used
                && limits.is_some_and(|limits| limits.is_in_debt(partition.metered().rates, counters.time)),
        });
    }
    unlisted.extend(cut_to_heaviest(&mut load.partitions));
    Measurement { load: BrokerLoad { growth_bytes: Some(growth_bytes), ..load }, unlisted }
}

/// Keeps the busiest and the largest partitions, and returns the others.
fn cut_to_heaviest(partitions: &mut Vec<PartitionTraffic>) -> Vec<PartitionTraffic> {
    if partitions.len() <= MAX_REPORTED_PARTITIONS {
        return Vec::new();
    }
    let half = MAX_REPORTED_PARTITIONS / 2;
    partitions
        .select_nth_unstable_by_key(half, |it| Reverse((it.is_throttled, it.in_bytes_per_s + it.out_bytes_per_s)));
    partitions[half..].select_nth_unstable_by_key(half, |it| Reverse(it.size_bytes));
    partitions.split_off(MAX_REPORTED_PARTITIONS)
}

/// Segments that are in the bucket too leave a disk when it fills. On a full disk that has not helped.
fn count_as_free(disks: &mut [DiskLoad], directory: Option<Uuid>, uploaded_bytes: u64) {
    let disk = directory.and_then(|id| disks.iter_mut().find(|disk| disk.directories.contains(&id)));
    if let Some(disk) = disk.filter(|disk| disk.free_bytes > 0) {
        disk.used_bytes = disk.used_bytes.saturating_sub(uploaded_bytes);
        disk.free_bytes += uploaded_bytes;
    }
}

/// The most by which a log that is written at this rate grows within the forecast. Retention deletes whole segments.
fn allowed_growth(config: &LogConfig, size_bytes: u64, bytes_per_s: u64) -> u64 {
    let written = |ms: i64| Some(bytes_per_s.saturating_mul(u64::try_from(ms).ok()?) / 1_000);
    let by_time = written(config.retention_ms);
    let by_size = u64::try_from(config.retention_bytes).ok().map(|most| most.saturating_sub(size_bytes));
    let segment = written(config.segment_ms).unwrap_or(u64::MAX).min(config.segment_bytes.into());
    let retained = by_time.into_iter().chain(by_size).filter(|_| config.cleanup.delete);
    retained.map(|bytes| bytes.saturating_add(segment)).chain(written(FORECAST_MS)).min().unwrap_or(0)
}

/// Ends a round of a broker's limits, and returns the claims for its report.
fn claims(broker: &Broker) -> Claims {
    let Some(limits) = &broker.administration.quotas.limits else { return Claims::new() };
    let groups = broker.groups.count(Instant::now() + BUSY_SHARD_WAIT) as u64;
    limits.end_round(broker.administration.controller_client.exchange().others_claims(), groups, Instant::now())
}

/// The figures of the disks.
fn disks(broker: &Broker) -> BrokerLoad {
    let dirs: Vec<_> = broker.logs.usage().into_iter().filter(|dir| !dir.offline).collect();
    // Directories on one disk share its space.
    let free = |path| Some((std::fs::metadata(path).ok()?.dev(), usable_bytes(path).ok()?));
    let free: Vec<_> = dirs.iter().map(|dir| free(&*dir.path)).collect();
    let mut disks: BTreeMap<_, DiskLoad> = BTreeMap::new();
    for (dir, free) in dirs.iter().zip(&free) {
        let Some((device, free_bytes)) = *free else { continue };
        let disk = disks.entry(device).or_default();
        disk.directories.push(dir.id);
        disk.used_bytes += dir.size_bytes;
        disk.free_bytes = if dir.full { 0 } else { free_bytes };
    }
    let free: Option<BTreeMap<_, _>> = free.into_iter().collect();
    let full_in_s =
        dirs.iter().filter_map(|dir| if dir.full { Some(0) } else { Some(dir.full_in?.0.as_secs().max(1)) });
    BrokerLoad {
        stored_bytes: dirs.iter().map(|dir| dir.size_bytes).sum(),
        free_bytes: free.map(|free| free.values().sum()),
        full_in_s: full_in_s.min(),
        disks: disks.into_values().collect(),
        ..BrokerLoad::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_grows_for_a_day_or_until_its_retention_and_a_segment_are_full() {
        let growth = |retention_ms, retention_bytes| {
            let config = LogConfig { retention_ms, retention_bytes, segment_bytes: 50, ..LogConfig::default() };
            allowed_growth(&config, 300, 1)
        };
        assert_eq!([growth(-1, -1), growth(7 * FORECAST_MS, -1)], [86_400, 86_400]);
        assert_eq!([growth(900_000, -1), growth(900_000, 1_000), growth(-1, 100)], [950, 750, 50]);
    }
}
