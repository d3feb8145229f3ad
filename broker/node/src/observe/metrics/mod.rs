//! Counters and gauges, in Prometheus' text format.
//!
//! Events are counted where they happen, in plain atomics, and collected only for a request. `table` has the names,
//! labels and meanings. Collecting them waits for no disk, and for no lock that an append or a fetch holds for long: the
//! same thread answers `/health/live`. A figure that needs either comes from a survey (`survey`).

mod bucket;
mod cleaning;
mod clients;
mod deliveries;
mod detail;
mod limits;
mod links;
mod metric;
mod process;
mod quotas;
#[cfg(test)]
mod reference;
mod relay;
mod scaling;
mod scrub;
mod security;
mod table;
mod tls;
mod validation;
mod zones;

use std::fmt::Write;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, text};
use prometheus_client::registry::Registry;
use weir_broker::broker::Broker;
use weir_broker::cluster::administration::Administration;
use weir_broker::cluster::survey::Survey;
use weir_broker::metering::request_metrics::RequestMetrics;
use weir_broker::net::NetworkMetrics;
use weir_broker::partition::ReplicaSide;
use weir_config::in_metadata::layers;
use weir_config::key;
use weir_controller::image::MetadataImage;
use weir_controller::zones::Zones;
use weir_copies::Copies;
use weir_protocol::clock::now_ms;
use weir_quorum::Controller;
use weir_storage::manager::FORECAST_HORIZON;

use crate::observe::http::{Harm, Monitored, Text};
use crate::observe::restarts;
use cleaning::cleaned_topics;
use detail::Detail;
use metric::Value;
use process::Process;

/// Time that a scrape waits in all for coordinators that are busy.
const BUSY_SHARD_WAIT: Duration = Duration::from_millis(20);

/// All metrics of a broker.
#[derive(Debug)]
pub struct Exposition {
    broker: Arc<Broker>,
    copies: Arc<Copies>,
    network: Arc<NetworkMetrics>,
}

impl Exposition {
    /// The metrics of `broker`, its copies and its network.
    pub fn new(broker: Arc<Broker>, copies: Arc<Copies>, network: Arc<NetworkMetrics>) -> Self {
        Self { broker, copies, network }
    }
}

/// The metrics of a collector, as text.
fn render(collector: impl Collector) -> String {
    let mut registry = Registry::default();
    registry.register_collector(Box::new(collector));
    registry.register_collector(Box::new(Process));
    let mut text = String::new();
    if let Err(error) = text::encode(&mut text, &registry) {
        tracing::error!(%error, "metrics could not be written");
        let _ = writeln!(text, "# {error}");
    }
    text
}

impl Monitored for Exposition {
    fn unreadiness(&self) -> Option<String> {
        self.broker.unreadiness()
    }

    fn remarks(&self) -> Vec<String> {
        self.broker.logs.room_remarks()
    }

    fn backlog(&self) -> Option<String> {
        restarts::backlog(&self.broker.administration)
    }

    fn harm_of_stop(&self) -> Harm {
        Box::pin(restarts::harm_of_stop(Arc::clone(&self.broker.administration)))
    }

    fn outage_of_stop(&self) -> Option<String> {
        restarts::outage_of_stop(&self.broker.administration)
    }

    fn exposition(self: Arc<Self>) -> Text {
        Box::pin(async move {
            let broker = &self.broker;
            let detail =
                Detail::of(&layers(broker.id(), broker.settings(), &broker.image()).text(key!("metrics.detail")));
            let survey = broker.surveys.latest(detail == Detail::Group).await;
            render(Gathered { exposition: self, detail, survey })
        })
    }
}

#[derive(Debug)]
struct Gathered {
    exposition: Arc<Exposition>,
    detail: Detail,
    survey: Arc<Survey>,
}

impl Collector for Gathered {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        self.broker(&mut encoder)?;
        self.replication(&mut encoder)?;
        requests(&mut encoder, &self.exposition.broker.administration.requests)?;
        security::encode(&mut encoder, &self.exposition.broker.administration)?;
        self.network(&mut encoder)?;
        quotas::encode(&mut encoder, &self.exposition.broker.administration.quotas)?;
        scaling::encode(&mut encoder, &self.exposition.broker.administration)?;
        limits::encode(&mut encoder, &self.exposition.broker, self.detail)?;
        tls::handshakes(&mut encoder, &self.exposition.network)?;
        tls::certificates(&mut encoder, &self.exposition.broker.administration.certificates.status())?;
        self.storage(&mut encoder)?;
        clients::encode(&mut encoder, &self.exposition.broker.telemetry)?;
        if let Some(tiering) = self.exposition.broker.durability.tiering() {
            bucket::encode(&mut encoder, tiering, self.detail)?;
            bucket::backups(&mut encoder, self.exposition.broker.administration.newest_backup())?;
        }
        relay::encode(&mut encoder, &self.exposition.broker)?;
        let Broker { partitions, logs, .. } = &*self.exposition.broker;
        scrub::encode(&mut encoder, &self.exposition.copies)?;
        validation::encode(&mut encoder, &self.exposition.broker.validation.figures, self.detail)?;
        zones::encode(&mut encoder, &self.exposition.broker.zones)?;
        if let Some(links) = self.exposition.copies.links.get() {
            links::encode(&mut encoder, links)?;
        }
        if let Some(installed) = self.exposition.broker.deliveries.get() {
            deliveries::encode(&mut encoder, &installed.service.figures())?;
        }
        let cleaned = cleaned_topics(partitions, logs);
        cleaning::encode(&mut encoder, logs, &cleaned)?;
        let lags = match self.detail {
            Detail::Broker => return Ok(()),
            Detail::Topic => Vec::new(),
            Detail::Group => self.survey.lags.clone(),
        };
        detail::encode(&mut encoder, partitions.traffic(), cleaned, lags)
    }
}

impl Gathered {
    fn broker(&self, encoder: &mut DescriptorEncoder<'_>) -> std::fmt::Result {
        let Exposition { broker, .. } = &*self.exposition;
        let image = broker.image();
        let partitions = PartitionCounts::of(broker, &image);
        let fenced = image.brokers().filter(|broker| broker.fenced).count();
        build(encoder)?;
        table::BROKERS_FENCED.write(encoder, fenced)?;
        table::TOPICS.write(encoder, image.topic_count())?;
        table::PARTITIONS.write(encoder, broker.partitions.len())?;
        table::PARTITIONS_LED.write(encoder, partitions.led)?;
        table::PARTITIONS_UNDER_REPLICATED.write(encoder, partitions.under_replicated)?;
        table::PARTITIONS_UNDER_MIN_ISR.write(encoder, partitions.under_min_isr)?;
        table::PARTITIONS_AT_ZONE_RISK.write(encoder, partitions.at_zone_risk)?;
        table::PARTITIONS_REASSIGNING.write(encoder, partitions.reassigning)?;
        table::PARTITIONS_OFFLINE.write(encoder, partitions.offline)?;
        controller(encoder, broker.controller())?;
        table::FETCH_SESSIONS.write(encoder, broker.sessions.len() + broker.follower_sessions.len())?;
        table::SHARE_SESSIONS.write(encoder, broker.queues.sessions.count())?;
        table::GROUP_RECORDS_SET_ASIDE.write(encoder, broker.groups.runtime().unreadable_records())?;
        transactions(encoder, broker)?;
        let local = broker.partitions.local();
        table::PURGATORY_WATCHED.write(encoder, local.committed().watched_keys() + local.appended().watched_keys())
    }

    fn replication(&self, encoder: &mut DescriptorEncoder<'_>) -> std::fmt::Result {
        let metrics = self.exposition.broker.replicas.metrics();
        table::ISR_SHRINKS.write(encoder, &metrics.isr_shrinks)?;
        table::ISR_EXPANDS.write(encoder, &metrics.isr_expands)?;
        table::ISR_REFUSALS.write(encoder, &metrics.isr_refusals)?;
        table::REPLICA_FETCHED.write(encoder, &metrics.fetched_bytes)?;
        table::REPLICA_FETCHES.write(encoder, &metrics.fetches)?;
        table::REPLICA_FETCH_FAILURES.write(encoder, &metrics.fetch_failures)?;
        table::REPLICA_TRUNCATIONS.write(encoder, &metrics.truncations)?;
        let throttles = self.exposition.broker.partitions.local().throttles();
        table::REPLICA_THROTTLED_SENT.write(encoder, throttles.of(ReplicaSide::Leader).bytes())?;
        table::REPLICA_THROTTLED_FETCHED.write(encoder, throttles.of(ReplicaSide::Follower).bytes())
    }

    fn network(&self, encoder: &mut DescriptorEncoder<'_>) -> std::fmt::Result {
        let network = &self.exposition.network;
        table::NETWORK_RECEIVED.write(encoder, network.total(|thread| &thread.bytes_in))?;
        table::NETWORK_SENT.write(encoder, network.total(|thread| &thread.bytes_out))?;
        let open = network.listeners.iter().map(|it| ([&*it.name], it.connections.load(Ordering::Relaxed)));
        table::CONNECTIONS.write_all(encoder, open)?;
        let busy = network.threads.iter().map(|thread| thread.busy_ns.load(Ordering::Relaxed) as f64 / 1e9);
        table::NETWORK_THREAD_BUSY.write_all(encoder, busy.enumerate().map(|(index, time)| ([index.to_string()], time)))
    }

    fn storage(&self, encoder: &mut DescriptorEncoder<'_>) -> std::fmt::Result {
        let usage = self.exposition.broker.logs.usage();
        let dirs = || usage.iter().map(|dir| ([dir.path.to_string_lossy()], dir));
        table::LOG_SIZE.write_all(encoder, dirs().map(|(label, dir)| (label, dir.size_bytes)))?;
        table::LOG_DIR_OFFLINE.write_all(encoder, dirs().map(|(label, dir)| (label, dir.offline)))?;
        table::LOG_DIR_FULL.write_all(encoder, dirs().map(|(label, dir)| (label, dir.full)))?;
        let left = dirs().map(|(label, dir)| (label, dir.full_in.map_or(FORECAST_HORIZON, |left| left.0).as_secs()));
        table::LOG_DIR_FULL_IN.write_all(encoder, left)?;
        let uncleanable = dirs().map(|(label, dir)| (label, dir.uncleanable_partitions));
        table::LOG_UNCLEANABLE_PARTITIONS.write_all(encoder, uncleanable)?;
        let free = self.survey.free_bytes.iter().map(|(dir, bytes)| ([dir.to_string_lossy()], *bytes));
        table::LOG_DIR_FREE.write_all(encoder, free)
    }
}

/// The cluster's partitions that are in some state. All but `offline` count those that are led here.
#[derive(Default)]
struct PartitionCounts {
    led: usize,
    under_replicated: usize,
    under_min_isr: usize,
    at_zone_risk: usize,
    reassigning: usize,
    offline: usize,
}

impl PartitionCounts {
    /// Walks every partition of the cluster, so each step must be cheap.
    fn of(broker: &Broker, image: &MetadataImage) -> Self {
        let mut counts = Self::default();
        let zones = Zones::of(image);
        for topic in image.topics() {
            let topic_state = broker.partitions.topic_state(topic.id);
            let min_insync = topic_state.map_or(1, |topic| topic.config.load().min_insync_replicas);
            for (index, partition) in topic.partitions() {
                // The only replica stays the leader after an orderly stop.
                counts.offline += usize::from(image.broker(partition.leader).is_none_or(|leader| leader.fenced));
                if partition.leader != broker.id() {
                    continue;
                }
                let required = min_insync.min(partition.replication_factor());
                // Followers that were lost together with the quorum's majority are still in the ISR of the metadata.
                let lacks_replicas = partition.isr.len() < required || broker.is_cut_off(topic.id, index);
                counts.led += 1;
                counts.under_replicated += usize::from(partition.isr.len() < partition.replication_factor());
                counts.under_min_isr += usize::from(lacks_replicas);
                counts.at_zone_risk += usize::from(zones.partition_risk(image, partition, required).is_some());
                counts.reassigning += usize::from(partition.is_reassigning());
            }
        }
        counts
    }
}

/// The metrics of a node that is only a controller, as text.
pub(crate) fn render_controller(node: &Arc<Administration>) -> String {
    render(GatheredOfController(Arc::clone(node)))
}

struct GatheredOfController(Arc<Administration>);

impl std::fmt::Debug for GatheredOfController {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("GatheredOfController").field(&self.0.id()).finish()
    }
}

impl Collector for GatheredOfController {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> std::fmt::Result {
        build(&mut encoder)?;
        security::encode(&mut encoder, &self.0)?;
        scaling::encode(&mut encoder, &self.0)?;
        table::TOPICS.write(&mut encoder, self.0.image().topic_count())?;
        controller(&mut encoder, &self.0.controller)?;
        tls::certificates(&mut encoder, &self.0.certificates.status())?;
        requests(&mut encoder, &self.0.requests)
    }
}

fn build(encoder: &mut DescriptorEncoder<'_>) -> std::fmt::Result {
    table::BUILD_INFO.write_all(encoder, [([env!("CARGO_PKG_VERSION")], 1_i64)])
}

fn requests(encoder: &mut DescriptorEncoder<'_>, requests: &RequestMetrics) -> std::fmt::Result {
    let by_api: Vec<_> = requests.by_api().map(|(api, requests)| (format!("{api:?}"), requests)).collect();
    table::REQUESTS.write_all(encoder, by_api.iter().map(|(api, it)| ([api], it.received)))?;
    table::REQUEST_TIME.write_all(encoder, by_api.iter().map(|(api, it)| ([api], Value::Histogram(&it.total))))?;
    table::REQUEST_WORK_TIME.write_all(encoder, by_api.iter().map(|(api, it)| ([api], Value::Histogram(&it.work))))?;
    table::REQUESTS_REFUSED.write(encoder, &requests.refused)?;
    table::LOG_LINES_LEFT_OUT.write(encoder, weir_broker::process::logging::lines_left_out())
}

fn controller(encoder: &mut DescriptorEncoder<'_>, controller: &Controller) -> std::fmt::Result {
    let active = controller.active_controller() == Some(controller.node_id());
    table::CONTROLLER_ACTIVE.write(encoder, active)?;
    table::CONTROLLER_REACHABLE.write(encoder, controller.without_quorum_for().is_none())?;
    let quorum = controller.describe_quorum();
    table::QUORUM_VOTERS.write(encoder, quorum.voters().count())?;
    table::QUORUM_VOTERS_AWAY.write(encoder, if active { quorum.voters_away() } else { 0 })?;
    let clocks = controller.broker_clock_differences().into_iter();
    let ahead = clocks.map(|(broker, ahead_ms)| ([broker.to_string()], ahead_ms as f64 / 1e3));
    table::BROKER_CLOCK_AHEAD.write_all(encoder, ahead)?;
    table::METADATA_LOG_DISK_FULL.write(encoder, controller.disk_full().is_some())?;
    table::METADATA_LAG_ENTRIES.write(encoder, quorum.lag_entries)
}

fn transactions(encoder: &mut DescriptorEncoder<'_>, broker: &Broker) -> std::fmt::Result {
    let coordinator = &broker.transactions.coordinator;
    let (unfinished, oldest_ms) = coordinator.unfinished(Instant::now() + BUSY_SHARD_WAIT);
    table::TRANSACTIONS_UNFINISHED.write(encoder, unfinished)?;
    let age_ms = oldest_ms.map_or(0, |started_ms| now_ms().saturating_sub(started_ms));
    table::TRANSACTION_OLDEST_AGE.write(encoder, age_ms.max(0) / 1000)?;
    table::TRANSACTION_RECORDS_SET_ASIDE.write(encoder, coordinator.runtime().unreadable_records())
}
