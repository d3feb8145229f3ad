//! The nodes of one kind of broker in one setup, with the topics of its loads.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use kafka_protocol::messages::DeleteTopicsRequest;
use tempfile::TempDir;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_tests::certificates::Certificates;
use weir_tests::cluster::{Cluster, NodeOptions};
use weir_tests::ports;
use weir_tests::usage::{self, CpuWatch};
use weir_tests::wire::{Wire, topic_name};

use super::super::{cluster, restart};
use crate::load::shapes::Setup;
use crate::load::{self, Load, LoadRun, Work};
use crate::report::Measured;
use crate::subject::KAFKA_JVM_FLAGS;

const SETTINGS: [&str; 4] = [
    "offsets.topic.num.partitions=1",
    "offsets.topic.replication.factor=1",
    "log.segment.delete.delay.ms=0",
    "undo.retention.ms=0",
];
const USER: &str = "bench";
const PASSWORD: &str = "only-on-loopback";
/// The beginning of the names of idle topics.
const IDLE: &str = "idle-";
/// Above all ids that the broker gives out.
const FIRST_PRODUCER_ID: i64 = 1 << 40;
/// The most partitions of an idle topic.
const A_TOPIC: u32 = 1000;
const DELETE_TOPICS: i16 = 4;
const PATIENCE: Duration = Duration::from_secs(300);
/// Nodes are at rest when they use less than this share of a core during [`REST_LOOK`].
const REST_SHARE: f64 = 0.1;
const REST_LOOK: Duration = Duration::from_millis(200);
/// A measurement begins after this time even if they are not.
const REST_PATIENCE: Duration = Duration::from_secs(5);

/// Running nodes. They end, and their data is removed, when this is dropped.
pub(crate) struct Site {
    pub(crate) measured: Measured,
    pub(crate) cluster: Cluster,
    /// The listener of the load's clients, and their settings for it.
    bootstrap: String,
    client_settings: Vec<(String, String)>,
    /// The idle topics, with their numbers of partitions.
    pub(crate) idle: Vec<(String, u32)>,
    /// How often they were written to.
    pub(crate) idle_records: i64,
    _dir: TempDir,
}

impl Site {
    pub(crate) fn start(measured: Measured, setup: Setup, work_dir: &Path) -> io::Result<Site> {
        let dir = tempfile::Builder::new().prefix("site-").tempdir_in(work_dir)?;
        let (count, in_sync) = if setup == Setup::Replicated { (3, 2) } else { (1, 1) };
        let mut settings = Vec::from(SETTINGS.map(str::to_owned));
        settings.push(format!("min.insync.replicas={in_sync}"));
        let mut nodes = NodeOptions::combined(dir.path(), count, &settings)?;
        let secured = (setup == Setup::Secured).then(|| secure(&mut nodes[0])).transpose()?;
        if measured == Measured::ApacheKafka {
            nodes = NodeOptions::of_apache_kafka(nodes, &KAFKA_JVM_FLAGS);
        }
        let cluster = Cluster::of(nodes)?;
        let (bootstrap, client_settings) = secured.unwrap_or_else(|| (cluster.bootstrap(), Vec::new()));
        Ok(Site { measured, cluster, bootstrap, client_settings, idle: Vec::new(), idle_records: 0, _dir: dir })
    }

    /// Creates a topic with a replica on each node, and waits until all are in sync.
    pub(crate) fn create(&self, topic: &str, partitions: u32) -> io::Result<()> {
        self.begin_to_create(topic, partitions)?;
        self.cluster.watch().wait_until_whole(topic, PATIENCE)
    }

    fn begin_to_create(&self, topic: &str, partitions: u32) -> io::Result<()> {
        let partitions = i32::try_from(partitions).map_err(io::Error::other)?;
        cluster::begin_to_create(&self.cluster, topic, partitions, self.cluster.len() as i32, &[])
    }

    /// Deletes a topic, so that the disk need not write it while the next one is measured.
    pub(crate) fn delete(&self, topic: &str) -> io::Result<()> {
        let request = DeleteTopicsRequest::default().with_topic_names(vec![topic_name(topic)]).with_timeout_ms(60_000);
        Wire::connect(&self.cluster.nodes()[0].options().bootstrap())?.call(&request, DELETE_TOPICS).map(drop)
    }

    /// Adds idle partitions until there are so many, and writes a record to each.
    pub(crate) fn grow_idle(&mut self, partitions: u32) -> io::Result<()> {
        let mut there: u32 = self.idle.iter().map(|(_, partitions)| partitions).sum();
        while there < partitions {
            let (topic, more) = (format!("{IDLE}{there}-"), (partitions - there).min(A_TOPIC));
            self.begin_to_create(&topic, more)?;
            self.idle.push((topic, more));
            there += more;
        }
        self.write_to_idle()
    }

    /// Writes one record to each idle partition. It has a producer id, as the records of most clients do, so a second
    /// attempt adds none.
    pub(crate) fn write_to_idle(&mut self) -> io::Result<()> {
        self.idle_records += 1;
        let (watch, batch) = (self.cluster.watch(), one_record(FIRST_PRODUCER_ID + self.idle_records)?);
        let wanted: u32 = self.idle.iter().map(|(_, partitions)| partitions).sum();
        watch.wait_for(PATIENCE, || {
            let mut requests: BTreeMap<(i32, String), Vec<i32>> = BTreeMap::new();
            for (topic, partition) in watch.all_partitions()?.into_iter().filter(|(topic, _)| topic.starts_with(IDLE)) {
                requests.entry((partition.leader, topic)).or_default().push(partition.partition);
            }
            if requests.values().map(Vec::len).sum::<usize>() < wanted as usize {
                return Err(io::Error::other("partitions are missing"));
            }
            let brokers = watch.brokers()?;
            requests.into_iter().try_for_each(|((leader, topic), partitions)| {
                let address = brokers.get(&leader).ok_or_else(|| io::Error::other("a partition has no leader"))?;
                restart::produce(&mut Wire::connect(address)?, &topic, partitions, &batch)
            })
        })
    }

    /// Runs a load, whose clients get these further settings.
    pub(crate) fn run(&self, work: Work, more: &[(&str, &str)]) -> io::Result<LoadRun> {
        let more = more.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let settings = self.client_settings.iter().cloned().chain(more).collect();
        load::run(&Load { settings, ..Load::new(self.bootstrap.clone(), self.cluster.pids(), work) })
    }

    /// Waits until the nodes have finished what earlier work left them with.
    pub(crate) fn rest(&self) -> io::Result<()> {
        let deadline = Instant::now() + REST_PATIENCE;
        while self.share_of_a_core(REST_LOOK)? > REST_SHARE && Instant::now() < deadline {}
        Ok(())
    }

    /// The CPU that the nodes use during the next `span`.
    pub(crate) fn share_of_a_core(&self, span: Duration) -> io::Result<f64> {
        let mut watches = self.cluster.pids().into_iter().map(CpuWatch::start).collect::<io::Result<Vec<_>>>()?;
        thread::sleep(span);
        let used = watches.iter_mut().map(CpuWatch::lap).sum::<io::Result<Duration>>()?;
        Ok(used.div_duration_f64(span))
    }

    /// Resident megabytes of all nodes.
    pub(crate) fn megabytes(&self) -> io::Result<f64> {
        Ok(self.cluster.pids().into_iter().map(usage::resident_bytes).sum::<io::Result<f64>>()? / 1e6)
    }

    /// Bytes of the batches in one replica of each partition of a topic.
    pub(crate) fn stored_bytes(&self, topic: &str, partitions: u32) -> io::Result<u64> {
        let data_dir = self.cluster.nodes()[0].options().data_dir();
        let mut bytes = 0;
        for partition in 0..partitions {
            for file in fs::read_dir(data_dir.join(format!("{topic}-{partition}")))? {
                let file = file?;
                if file.path().extension().is_some_and(|extension| extension == "log") {
                    bytes += file.metadata()?.len();
                }
            }
        }
        Ok(bytes)
    }
}

/// Gives a node another listener, with TLS and a login. Returns its address, and the settings of its clients.
fn secure(node: &mut NodeOptions) -> io::Result<(String, Vec<(String, String)>)> {
    let certificates = Certificates::make(&node.dir.join("certificates"))?;
    let [port] = ports::free_ports()?;
    let address = format!("127.0.0.1:{port}");
    let module = "org.apache.kafka.common.security.plain.PlainLoginModule";
    // Later lines of a properties file win.
    node.settings.extend([
        format!(
            "listeners=PLAINTEXT://{},SASL_SSL://{address},CONTROLLER://127.0.0.1:{}",
            node.bootstrap(),
            node.controller_port
        ),
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT".to_owned(),
        "ssl.keystore.type=PEM".to_owned(),
        format!("ssl.keystore.location={}", certificates.keystore().display()),
        "sasl.enabled.mechanisms=PLAIN".to_owned(),
        format!("listener.name.sasl_ssl.plain.sasl.jaas.config={module} required user_{USER}=\"{PASSWORD}\";"),
    ]);
    let authority = certificates.authority().display().to_string();
    let settings = [
        ("security.protocol", "SASL_SSL"),
        ("ssl.ca.location", &authority),
        ("sasl.mechanism", "PLAIN"),
        ("sasl.username", USER),
        ("sasl.password", PASSWORD),
    ];
    Ok((address, settings.map(|(name, value)| (name.to_owned(), value.to_owned())).into()))
}

fn one_record(producer_id: i64) -> io::Result<Bytes> {
    let mut builder = BatchBuilder::new(Codec::None).producer(producer_id, 0, 0);
    builder.append(weir_protocol::clock::now_ms(), None, Some(b"idle"), &[]).map_err(io::Error::other)?;
    Ok(builder.build().map_err(io::Error::other)?.freeze())
}
