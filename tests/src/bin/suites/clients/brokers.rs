//! The brokers that drivers run against: their addresses and settings.

use std::path::Path;

use weir_tests::apache_kafka::{ApacheKafka, ApacheKafkaOptions};
use weir_tests::certificates::Certificates;
use weir_tests::clients::Endpoint;
use weir_tests::cluster::{Cluster, NodeOptions};
use weir_tests::ports;
use weir_tests::relay::{self, Switcher};
use weir_tests::weir::{Weir, WeirOptions};

use super::AnyError;
use super::restarts::{Restarts, lock_in};
use super::zones::{self, SPARED_TOPICS, Zones};
use crate::drivers;

/// Nodes of a cluster, and replicas of everything in it.
const NODES: usize = 3;

/// Settings of both brokers, besides their listeners. Weir accepts all of them, and acts on those that it implements.
/// After a change, record Apache Kafka's outcomes again.
pub(crate) const SETTINGS: [&str; 27] = [
    // With the default of three seconds, every driver with a group would mostly wait.
    "group.initial.rebalance.delay.ms=0",
    // Members of the consumer protocol take their intervals from the broker: these are the classic members' own.
    "group.consumer.heartbeat.interval.ms=300",
    "group.consumer.min.heartbeat.interval.ms=300",
    "group.consumer.session.timeout.ms=6000",
    "group.consumer.min.session.timeout.ms=6000",
    // The epochs in an answer do not depend on the time since the last assignment.
    "group.consumer.assignment.interval.ms=0",
    // The same for share groups and streams groups.
    "group.share.heartbeat.interval.ms=300",
    "group.share.min.heartbeat.interval.ms=300",
    "group.share.assignment.interval.ms=0",
    "group.streams.heartbeat.interval.ms=300",
    "group.streams.min.heartbeat.interval.ms=300",
    "group.streams.assignment.interval.ms=0",
    "group.streams.initial.rebalance.delay.ms=0",
    // Drivers wait for the end of a lock.
    "group.share.min.record.lock.duration.ms=1000",
    "offsets.topic.num.partitions=5",
    "offsets.topic.replication.factor=1",
    // Room for the largest message that the drivers send.
    "socket.request.max.bytes=104857600",
    // The reference clears a buffer of the message's size for each read. With small reads the largest message holds up
    // a network thread for longer than the sessions of other drivers last.
    "socket.receive.buffer.bytes=-1",
    // Drivers write records with fixed timestamps of long ago, which retention would delete; and reads of configs show
    // settings from a file.
    "log.retention.ms=-1",
    // Keeps the reference small.
    "log.cleaner.dedupe.buffer.size=10485760",
    // A driver waits until its topic is cleaned.
    "log.cleaner.backoff.ms=1000",
    "transaction.state.log.num.partitions=2",
    "transaction.state.log.replication.factor=1",
    "transaction.state.log.min.isr=1",
    "share.coordinator.state.topic.num.partitions=2",
    "share.coordinator.state.topic.replication.factor=1",
    "share.coordinator.state.topic.min.isr=1",
];

/// Apache Kafka offers client telemetry only with a plugin that receives it.
pub(crate) const TELEMETRY: &str = "metric.reporters=TelemetrySink";

/// Flags for the smallest JVM that a reference broker can run in.
const REFERENCE_JVM_FLAGS: [&str; 5] = [
    "-Xmx512m",
    "-XX:MaxDirectMemorySize=1g",
    "-Djdk.nio.maxCachedBufferSize=262144",
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
];

/// Part of the settings that ask for one replica; a cluster has as many replicas as nodes.
const REPLICATION: &str = "replication.factor";
/// Part of the settings that let one replica be enough for internal topics.
const MIN_ISR: &str = "state.topic.min.isr";

/// The broker or cluster that runs while drivers use it.
pub(crate) enum Running {
    Weir(Weir),
    Cluster(Restarts),
    ApacheKafka(ApacheKafka),
}

impl Running {
    pub(crate) fn log_tail(&mut self) -> String {
        match self {
            Running::Weir(weir) => weir.process().log_tail(15),
            Running::Cluster(restarts) => restarts.log_tails(15),
            Running::ApacheKafka(kafka) => kafka.process().log_tail(15),
        }
    }

    /// Restarts the nodes one after the other from now on, if there are several.
    pub(crate) fn restart_nodes(&mut self) {
        if let Running::Cluster(restarts) = self {
            restarts.begin();
        }
    }

    /// Ends the broker or cluster; an error if a node did not survive its restarts.
    pub(crate) fn end(self) -> Result<(), AnyError> {
        match self {
            Running::Weir(_) | Running::ApacheKafka(_) => Ok(()),
            Running::Cluster(restarts) => restarts.end(),
        }
    }
}

/// Apache Kafka.
pub(crate) fn start_reference(work: &Path, certificates: &Certificates) -> Result<(Endpoint, Running), AnyError> {
    let name = "reference";
    let dir = work.join(name);
    let mut options = ApacheKafkaOptions::new(&dir)?;
    let [ssl_port] = ports::free_ports()?;
    options.settings = SETTINGS.iter().map(|setting| (*setting).to_owned()).collect();
    let kafka = ApacheKafka::start(options.with_setting(TELEMETRY).with_ssl(ssl_port, certificates))?;
    println!("Apache Kafka answered after {} ms", kafka.ready_after().as_millis());
    let endpoint = Endpoint {
        name: name.to_owned(),
        bootstrap: kafka.bootstrap(),
        controllers: format!("127.0.0.1:{}", kafka.options().controller_port),
        ssl_bootstrap: format!("127.0.0.1:{ssl_port}"),
        ssl_ca: certificates.authority().to_path_buf(),
        data_dir: kafka.options().data_dir(),
        output_dir: dir.join("outputs"),
        environment: Vec::new(),
    };
    Ok((endpoint, Running::ApacheKafka(kafka)))
}

/// Weir.
pub(crate) fn start_weir(
    work: &Path,
    certificates: &Certificates,
    is_serverless: bool,
) -> Result<(Endpoint, Running), AnyError> {
    let dir = work.join("weir");
    let mut options = WeirOptions::new(&dir)?.with_ssl(certificates.clone())?.with_setting("node.id=1");
    options.settings.extend(SETTINGS.iter().map(|setting| (*setting).to_owned()));
    if is_serverless {
        // The node takes the next port for its controller.
        options.port = ports::free_run(2)?;
        // The reference is one broker too.
        options.settings.extend(["serverless.enable=true", "serverless.brokers.max=1"].map(str::to_owned));
    }
    let weir = Weir::start(options)?;
    println!("Weir answered after {} ms", weir.ready_after().as_millis());
    let endpoint = Endpoint {
        name: "weir".to_owned(),
        bootstrap: weir.bootstrap(),
        // A single broker has no controller listener.
        controllers: String::new(),
        ssl_bootstrap: weir.ssl_bootstrap().unwrap_or_default(),
        ssl_ca: certificates.authority().to_path_buf(),
        data_dir: weir.options().data_dir(),
        output_dir: dir.join("outputs"),
        environment: vec![
            (drivers::bucket::HAS_BUCKET.to_owned(), "true".to_owned()),
            ("METRICS".to_owned(), format!("127.0.0.1:{}", weir.options().http_port)),
        ],
    };
    Ok((endpoint, Running::Weir(weir)))
}

/// Three nodes of Apache Kafka.
pub(crate) fn start_reference_cluster(
    work: &Path,
    certificates: &Certificates,
) -> Result<(Endpoint, Running), AnyError> {
    let (name, dir) = ("reference-cluster", work.join("reference-cluster"));
    let (mut nodes, ssl_bootstrap) = cluster_nodes(&dir, certificates)?;
    for node in &mut nodes {
        node.settings.push(TELEMETRY.to_owned());
    }
    // Without a cached buffer, each read of a 60 MB record allocates and clears that much, and followers time out.
    let flags = [&REFERENCE_JVM_FLAGS[..], &["-Djdk.nio.maxCachedBufferSize=134217728"]].concat();
    let nodes = NodeOptions::of_apache_kafka(nodes, &flags);
    let cluster = Cluster::of(nodes)?;
    println!("Apache Kafka's {NODES} nodes serve");
    let endpoint = cluster_endpoint(name, &dir, &cluster, ssl_bootstrap, certificates);
    Ok((endpoint, Running::Cluster(Restarts::new(cluster, &dir))))
}

/// Three nodes of Weir.
pub(super) fn start_cluster(
    work: &Path,
    certificates: &Certificates,
) -> Result<(Endpoint, Running, Option<Zones>), AnyError> {
    let (name, dir) = ("weir-cluster", work.join("weir-cluster"));
    let (mut nodes, ssl_bootstrap) = cluster_nodes(&dir, certificates)?;
    let zoned = relay::is_on().then(|| zones::prepare(&dir, &mut nodes)).transpose()?;
    let cluster = Cluster::of(nodes)?;
    println!("Weir's {NODES} nodes serve");
    let endpoint = cluster_endpoint(name, &dir, &cluster, ssl_bootstrap, certificates);
    let switcher = Switcher::begin(&cluster, weir_tests::seed::choose(None)?, SPARED_TOPICS);
    let zones = zoned.zip(switcher).map(|(bootstrap, switcher)| Zones { bootstrap, switcher });
    Ok((endpoint, Running::Cluster(Restarts::new(cluster, &dir)), zones))
}

/// Nodes with TLS listeners, and the addresses of those listeners.
fn cluster_nodes(dir: &Path, certificates: &Certificates) -> Result<(Vec<NodeOptions>, String), AnyError> {
    let for_one = |setting: &&str| setting.contains(REPLICATION) || setting.contains(MIN_ISR);
    let mut settings: Vec<String> =
        SETTINGS.iter().filter(|setting| !for_one(setting)).map(|setting| (*setting).to_owned()).collect();
    settings.extend([format!("default.replication.factor={NODES}"), "min.insync.replicas=2".to_owned()]);
    let mut nodes = NodeOptions::combined(dir, NODES, &settings)?;
    let mut ssl_bootstrap = Vec::new();
    let ssl_ports = ports::free_ports::<NODES>()?;
    for (node, ssl_port) in nodes.iter_mut().zip(ssl_ports) {
        ssl_bootstrap.push(format!("127.0.0.1:{ssl_port}"));
        // Later lines of a properties file win.
        node.settings.extend([
            format!(
                "listeners=PLAINTEXT://127.0.0.1:{},SSL://127.0.0.1:{ssl_port},CONTROLLER://127.0.0.1:{}",
                node.port, node.controller_port
            ),
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT".to_owned(),
            "ssl.keystore.type=PEM".to_owned(),
            format!("ssl.keystore.location={}", certificates.keystore().display()),
        ]);
    }
    Ok((nodes, ssl_bootstrap.join(",")))
}

fn cluster_endpoint(
    name: &str,
    dir: &Path,
    cluster: &Cluster,
    ssl_bootstrap: String,
    certificates: &Certificates,
) -> Endpoint {
    Endpoint {
        name: name.to_owned(),
        bootstrap: cluster.bootstrap(),
        controllers: cluster.controllers(),
        ssl_bootstrap,
        ssl_ca: certificates.authority().to_path_buf(),
        // The first node's directory is enough: every node has a replica of every partition.
        data_dir: dir.join("node-1/data"),
        output_dir: dir.join("outputs"),
        environment: vec![("RESTART_LOCK".to_owned(), lock_in(dir).display().to_string())],
    }
}
