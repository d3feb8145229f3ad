//! Counters and gauges, in Prometheus' text format.
//!
//! Events are counted where they happen, in plain atomics, and collected only for a request. `docs/reference/metrics.md` lists
//! names and meanings. Collecting them waits for no disk, and for no lock that an append or a fetch holds for long: the
//! same thread answers `/health/live`. A figure that needs either comes from a survey (`survey`).

mod bucket;
mod cleaning;
mod clients;
mod deliveries;
mod detail;
mod limits;
mod links;
mod process;
mod quotas;
mod scaling;
mod scrub;
mod security;
mod tls;
mod validation;

use std::fmt::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::text::{encode_eof, encode_registry};
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::{Registry, Unit};
use weir_controller::image::MetadataImage;
use weir_controller::quorum::Controller;
use weir_controller::zones::Zones;
use weir_coordinator::clock::now_ms;
use weir_storage::manager::FORECAST_HORIZON;

use crate::broker::Broker;
use crate::cluster::administration::Administration;
use crate::cluster::survey::Survey;
use crate::config::in_metadata::layers;
use crate::config::key;
use crate::metering::request_metrics::{Histogram, RequestMetrics};
use crate::net::NetworkMetrics;
use crate::observe::http::{Monitored, Text};
use crate::observe::restarts;
use crate::partition::ReplicaSide;
use cleaning::cleaned_topics;
use detail::Detail;
use process::Process;

/// Time that a scrape waits in all for coordinators that are busy.
const BUSY_SHARD_WAIT: Duration = Duration::from_millis(20);

/// All metrics of a broker.
#[derive(Debug)]
pub struct Exposition {
    broker: Arc<Broker>,
    network: Arc<NetworkMetrics>,
}

impl Exposition {
    /// The metrics of `broker` and its network.
    pub fn new(broker: Arc<Broker>, network: Arc<NetworkMetrics>) -> Self {
        Self { broker, network }
    }
}

/// The metrics of a collector, as text.
fn render(collector: impl Collector) -> String {
    let mut ours = Registry::with_prefix("weir");
    ours.register_collector(Box::new(collector));
    let mut processes = Registry::default();
    processes.register_collector(Box::new(Process));
    let mut text = String::new();
    let encoded = encode_registry(&mut text, &ours)
        .and_then(|()| encode_registry(&mut text, &processes))
        .and_then(|()| encode_eof(&mut text));
    if let Err(error) = encoded {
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

    fn harm_of_stop(&self) -> Option<String> {
        restarts::harm_of_stop(&self.broker.administration)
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
        if let Some(tiering) = self.exposition.broker.tiering.get() {
            bucket::encode(&mut encoder, tiering, self.detail)?;
            bucket::backups(&mut encoder, self.exposition.broker.administration.newest_backup())?;
        }
        let Broker { partitions, logs, scrub_figures, tiering, .. } = &*self.exposition.broker;
        scrub::encode(&mut encoder, scrub_figures, tiering.get().is_some())?;
        validation::encode(&mut encoder, &self.exposition.broker.validation.figures, self.detail)?;
        if let Some(links) = self.exposition.broker.links.get() {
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
        gauge(encoder, "brokers_fenced", "Brokers that are registered and out of service.", fenced)?;
        gauge(encoder, "topics", "Topics of the cluster.", image.topic_count())?;
        gauge(encoder, "partitions", "Partitions with a replica here.", broker.partitions.len())?;
        gauge(encoder, "partitions_led", "Partitions led here.", partitions.led)?;
        gauge(
            encoder,
            "partitions_under_replicated",
            "Partitions led here with replicas out of sync.",
            partitions.under_replicated,
        )?;
        gauge(
            encoder,
            "partitions_under_min_isr",
            "Partitions led here with too few replicas in sync for acks=all.",
            partitions.under_min_isr,
        )?;
        gauge(
            encoder,
            "partitions_at_zone_risk",
            "Partitions led here that the loss of one zone would stop.",
            partitions.at_zone_risk,
        )?;
        gauge(encoder, "partitions_reassigning", "Partitions led here whose replicas move.", partitions.reassigning)?;
        gauge(encoder, "partitions_offline", "Partitions of the cluster without a leader.", partitions.offline)?;
        controller(encoder, broker.controller())?;
        let sessions = broker.sessions.len() + broker.follower_sessions.len();
        gauge(encoder, "fetch_sessions", "Incremental fetch sessions.", sessions)?;
        gauge(encoder, "share_sessions", "Sessions of the members of share groups.", broker.queues.sessions.count())?;
        let set_aside = broker.groups.runtime().unreadable_records();
        let help = "Records of the offsets topic that could not be read.";
        counter(encoder, "group_records_set_aside", help, None, set_aside)?;
        transactions(encoder, broker)?;
        let local = broker.partitions.local();
        let watched = local.committed().watched_keys() + local.appended().watched_keys();
        gauge(
            encoder,
            "purgatory_watched",
            "Partitions watched by waiting requests and by connections that fetch.",
            watched,
        )
    }

    fn replication(&self, encoder: &mut DescriptorEncoder<'_>) -> std::fmt::Result {
        let metrics = self.exposition.broker.replicas.metrics();
        let bytes = Some(&Unit::Bytes);
        counter(encoder, "isr_shrinks", "In-sync sets that lost a replica.", None, &metrics.isr_shrinks)?;
        counter(encoder, "isr_expands", "In-sync sets that gained a replica.", None, &metrics.isr_expands)?;
        counter(encoder, "isr_refusals", "In-sync sets that were refused.", None, &metrics.isr_refusals)?;
        counter(encoder, "replica_fetched", "Bytes fetched from leaders.", bytes, &metrics.fetched_bytes)?;
        counter(encoder, "replica_fetches", "Fetches sent to leaders.", None, &metrics.fetches)?;
        counter(encoder, "replica_fetch_failures", "Fetches that failed.", None, &metrics.fetch_failures)?;
        counter(encoder, "replica_truncations", "Logs cut to follow their leaders.", None, &metrics.truncations)?;
        let throttles = self.exposition.broker.partitions.local().throttles();
        let sent = throttles.of(ReplicaSide::Leader).bytes();
        counter(encoder, "replica_throttled_sent", "Bytes of throttled replicas sent.", bytes, sent)?;
        let fetched = throttles.of(ReplicaSide::Follower).bytes();
        counter(encoder, "replica_throttled_fetched", "Bytes of throttled replicas fetched.", bytes, fetched)
    }

    fn network(&self, encoder: &mut DescriptorEncoder<'_>) -> std::fmt::Result {
        let network = &self.exposition.network;
        let total = |pick: fn(&crate::net::NetworkThreadMetrics) -> &AtomicU64| AtomicU64::new(network.total(pick));
        let (received, sent) = (total(|t| &t.bytes_in), total(|t| &t.bytes_out));
        counter(encoder, "network_received", "Bytes received.", Some(&Unit::Bytes), &received)?;
        counter(encoder, "network_sent", "Bytes sent.", Some(&Unit::Bytes), &sent)?;
        let mut family = encoder.encode_descriptor("connections", "Open connections.", None, GAUGE)?;
        for listener in &network.listeners {
            let label = [("listener", listener.name.to_string())];
            let open = listener.connections.load(Ordering::Relaxed) as i64;
            ConstGauge::new(open).encode(family.encode_family(&label)?)?;
        }
        let help = "Time that a network thread was not asleep.";
        let mut busy = encoder.encode_descriptor("network_thread_busy", help, Some(&Unit::Seconds), COUNTER)?;
        for (index, thread) in network.threads.iter().enumerate() {
            let seconds = thread.busy_ns.load(Ordering::Relaxed) as f64 / 1e9;
            ConstCounter::new(seconds).encode(busy.encode_family(&[("thread", index)])?)?;
        }
        Ok(())
    }

    fn storage(&self, encoder: &mut DescriptorEncoder<'_>) -> std::fmt::Result {
        let dirs = self.exposition.broker.logs.usage();
        let mut size = encoder.encode_descriptor("log_size", "Bytes of all logs.", Some(&Unit::Bytes), GAUGE)?;
        for dir in &dirs {
            let label = [("dir", dir.path.display().to_string())];
            ConstGauge::new(dir.size_bytes as i64).encode(size.encode_family(&label)?)?;
        }
        let mut offline =
            encoder.encode_descriptor("log_dir_offline", "1 if the directory has failed.", None, GAUGE)?;
        for dir in &dirs {
            let label = [("dir", dir.path.display().to_string())];
            ConstGauge::new(i64::from(dir.offline)).encode(offline.encode_family(&label)?)?;
        }
        let help = "1 while produce is refused for lack of room in the directory.";
        let mut full = encoder.encode_descriptor("log_dir_full", help, None, GAUGE)?;
        for dir in &dirs {
            let label = [("dir", dir.path.display().to_string())];
            ConstGauge::new(i64::from(dir.full)).encode(full.encode_family(&label)?)?;
        }
        let help = "Time until produce is refused for lack of room, at the present rate; at most a day.";
        let mut full_in = encoder.encode_descriptor("log_dir_full_in", help, Some(&Unit::Seconds), GAUGE)?;
        for dir in &dirs {
            let label = [("dir", dir.path.display().to_string())];
            let left = dir.full_in.map_or(FORECAST_HORIZON, |left| left.0);
            ConstGauge::new(left.as_secs() as i64).encode(full_in.encode_family(&label)?)?;
        }
        let help = "Compacted partitions in the directory of which a part cannot be cleaned.";
        let mut uncleanable = encoder.encode_descriptor("log_uncleanable_partitions", help, None, GAUGE)?;
        for dir in &dirs {
            let label = [("dir", dir.path.display().to_string())];
            ConstGauge::new(dir.uncleanable_partitions as i64).encode(uncleanable.encode_family(&label)?)?;
        }
        let help = "Bytes that can still be written to the disk of the directory.";
        let mut free = encoder.encode_descriptor("log_dir_free", help, Some(&Unit::Bytes), GAUGE)?;
        for (dir, bytes) in &self.survey.free_bytes {
            let label = [("dir", dir.display().to_string())];
            ConstGauge::new(*bytes as i64).encode(free.encode_family(&label)?)?;
        }
        Ok(())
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
        // Only a broker that the controller does not hear can be cut off.
        let is_heard = broker.lifecycle.presence().is_heard();
        for topic in image.topics() {
            let topic_state = broker.partitions.topic_state(topic.id);
            let min_insync = topic_state.map_or(1, |topic| topic.config.load().min_insync_replicas);
            for (index, partition) in topic.partitions() {
                counts.offline += usize::from(!partition.has_leader());
                if partition.leader != broker.id() {
                    continue;
                }
                let required = min_insync.min(partition.replication_factor());
                // Followers that were lost together with the quorum's majority are still in the ISR of the metadata.
                let lacks_replicas =
                    partition.isr.len() < required || (!is_heard && broker.is_cut_off(topic.id, index));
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
        gauge(&mut encoder, "topics", "Topics of the cluster.", self.0.image().topic_count())?;
        controller(&mut encoder, &self.0.controller)?;
        tls::certificates(&mut encoder, &self.0.certificates.status())?;
        requests(&mut encoder, &self.0.requests)
    }
}

fn build(encoder: &mut DescriptorEncoder<'_>) -> std::fmt::Result {
    let mut family = encoder.encode_descriptor("build_info", "1, with the version in a label.", None, GAUGE)?;
    ConstGauge::new(1_i64).encode(family.encode_family(&[("version", env!("CARGO_PKG_VERSION"))])?)
}

fn requests(encoder: &mut DescriptorEncoder<'_>, requests: &RequestMetrics) -> std::fmt::Result {
    let mut family = encoder.encode_descriptor("requests", "Requests by API.", None, COUNTER)?;
    let by_api: Vec<_> = requests.by_api().map(|(api, requests)| ([("api", format!("{api:?}"))], requests)).collect();
    for (label, requests) in &by_api {
        ConstCounter::new(requests.received).encode(family.encode_family(label)?)?;
    }
    let help = "Time from the arrival of a request until its answer was ready.";
    let mut total = encoder.encode_descriptor("request", help, Some(&Unit::Seconds), HISTOGRAM)?;
    for (label, requests) in &by_api {
        histogram(total.encode_family(label)?, &requests.total)?;
    }
    let help = "Time that this broker worked on a request, without waits for others.";
    let mut work = encoder.encode_descriptor("request_work", help, Some(&Unit::Seconds), HISTOGRAM)?;
    for (label, requests) in &by_api {
        histogram(work.encode_family(label)?, &requests.work)?;
    }
    counter(encoder, "requests_refused", "Requests that could not be decoded.", None, &requests.refused)?;
    let left_out = AtomicU64::new(crate::process::logging::lines_left_out());
    counter(encoder, "log_lines_left_out", "Log lines that a limit left out.", None, &left_out)
}

fn controller(encoder: &mut DescriptorEncoder<'_>, controller: &Controller) -> std::fmt::Result {
    let active = controller.active_controller() == Some(controller.node_id());
    gauge(encoder, "controller_active", "1 if this node is the active controller.", usize::from(active))?;
    let reachable = usize::from(controller.without_quorum_for().is_none());
    gauge(
        encoder,
        "controller_reachable",
        "0 while the metadata quorum has no majority that this node hears.",
        reachable,
    )?;
    let quorum = controller.describe_quorum();
    gauge(encoder, "quorum_voters", "Voters of the metadata quorum.", quorum.voters().count())?;
    let away = if active { quorum.voters_away() } else { 0 };
    gauge(encoder, "quorum_voters_away", "Voters that do not answer this active controller.", away)?;
    let mut ahead = encoder.encode_descriptor(
        "broker_clock_ahead",
        "By how much a broker's clock is ahead of this active controller's.",
        Some(&Unit::Seconds),
        GAUGE,
    )?;
    for (broker, ahead_ms) in controller.broker_clock_differences() {
        let label = [("broker", broker.to_string())];
        ConstGauge::new(ahead_ms as f64 / 1_000.0).encode(ahead.encode_family(&label)?)?;
    }
    let full = usize::from(controller.disk_full().is_some());
    gauge(encoder, "metadata_log_disk_full", "1 while changes wait for room on the disk of the metadata log.", full)?;
    let lag = usize::try_from(quorum.lag_entries).unwrap_or(usize::MAX);
    gauge(encoder, "metadata_lag_entries", "Committed changes of the metadata that are not applied here yet.", lag)
}

const COUNTER: prometheus_client::metrics::MetricType = prometheus_client::metrics::MetricType::Counter;
const GAUGE: prometheus_client::metrics::MetricType = prometheus_client::metrics::MetricType::Gauge;
const HISTOGRAM: prometheus_client::metrics::MetricType = prometheus_client::metrics::MetricType::Histogram;

fn histogram(mut encoder: MetricEncoder<'_>, histogram: &Histogram) -> std::fmt::Result {
    encoder.encode_histogram::<NoLabelSet>(histogram.sum_seconds(), histogram.count(), &histogram.buckets(), None)
}

fn transactions(encoder: &mut DescriptorEncoder<'_>, broker: &Broker) -> std::fmt::Result {
    let (unfinished, oldest_ms) = broker.transactions.coordinator.unfinished(Instant::now() + BUSY_SHARD_WAIT);
    gauge(encoder, "transactions_unfinished", "Transactions coordinated here that keep readers waiting.", unfinished)?;
    let age_ms = oldest_ms.map_or(0, |started_ms| now_ms().saturating_sub(started_ms));
    let age_seconds = usize::try_from(age_ms / 1000).unwrap_or(0);
    gauge(encoder, "transaction_oldest_age_seconds", "Time since the oldest of them began.", age_seconds)?;
    let set_aside = broker.transactions.coordinator.runtime().unreadable_records();
    counter(
        encoder,
        "transaction_records_set_aside",
        "Records of transactions that could not be read.",
        None,
        set_aside,
    )
}

fn gauge(encoder: &mut DescriptorEncoder<'_>, name: &str, help: &str, value: usize) -> std::fmt::Result {
    ConstGauge::new(value as i64).encode(encoder.encode_descriptor(name, help, None, GAUGE)?)
}

fn counter(
    encoder: &mut DescriptorEncoder<'_>,
    name: &str,
    help: &str,
    unit: Option<&Unit>,
    value: &AtomicU64,
) -> std::fmt::Result {
    let value = ConstCounter::new(value.load(Ordering::Relaxed));
    value.encode(encoder.encode_descriptor(name, help, unit, COUNTER)?)
}
