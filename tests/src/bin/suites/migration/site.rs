//! Either cluster of a migration: three nodes with ACLs, and with a listener for TLS and SCRAM.
//!
//! The link and the applications log in there. The harness and the nodes themselves use the plaintext listener, as a
//! super user.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use weir_tests::certificates::Certificates;
use weir_tests::cluster::{Cluster, NodeOptions};
use weir_tests::keyed_load::Replica;
use weir_tests::load::AnyError;
use weir_tests::process::output_of;
use weir_tests::wire::Wire;
use weir_tests::{ports, weir};
use weir_wait::try_until;

use super::PATIENCE;
use crate::applications::NODES;
use crate::applications::frameworks::jvm_flags;

/// The users of the link and of the applications.
pub(super) const LINK_USER: &str = "link";
pub(super) const APPLICATION_USER: &str = "application";
/// The rights at Kafka. Those of the link are the least that `docs/reference/links.md` names.
const ACLS: [&str; 7] = [
    "link --topic * --operation read,describe-configs",
    "link --group * --operation describe",
    "link --cluster --operation describe,describe-configs",
    "application --topic input --operation read",
    "application --topic moved- --prefix --operation all",
    "application --group moved- --prefix --operation read",
    "application --transactional-id moved- --prefix --operation write",
];
const SETTINGS: [&str; 13] = [
    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS",
    "sasl.enabled.mechanisms=SCRAM-SHA-512",
    "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
    "ssl.keystore.type=PEM",
    "auto.create.topics.enable=false",
    "default.replication.factor=3",
    "min.insync.replicas=2",
    "offsets.topic.num.partitions=3",
    "transaction.state.log.num.partitions=3",
    "group.initial.rebalance.delay.ms=0",
    "log.cleaner.backoff.ms=500",
];
/// Kafka's cleaner fits into a small heap, and its controllers outlast the pauses of a loaded machine.
const KAFKA_SETTINGS: [&str; 4] = [
    "log.cleaner.dedupe.buffer.size=8388608",
    "controller.quorum.fetch.timeout.ms=5000",
    "controller.quorum.election.timeout.ms=2000",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms=1000",
];

/// A running cluster.
pub(super) struct Site {
    pub(super) cluster: Cluster,
    /// `bootstrap.servers` of the secured listener.
    pub(super) secured: String,
    /// The folder for its files, and for those of the applications while they run at it.
    pub(super) dir: PathBuf,
    certificates: Certificates,
}

impl Site {
    /// Starts Apache Kafka with both users and their rights.
    pub(super) fn of_kafka(dir: &Path) -> Result<Site, AnyError> {
        let flags = jvm_flags(384);
        let nodes = NodeOptions::combined(dir, NODES, &KAFKA_SETTINGS.map(str::to_owned))?;
        let nodes = NodeOptions::of_apache_kafka(nodes, &flags.iter().map(String::as_str).collect::<Vec<_>>());
        let site = Site::start(dir, nodes, &[LINK_USER, APPLICATION_USER])?;
        for acl in ACLS {
            site.run(&format!("acl allow {acl}"))?;
        }
        Ok(site)
    }

    /// Starts Weir. The applications' user has another password, and no right until the link copies it.
    pub(super) fn of_weir(dir: &Path) -> Result<Site, AnyError> {
        fs::create_dir_all(dir)?;
        let key = dir.join("secrets.key");
        fs::write(&key, BASE64_STANDARD.encode(rand::random::<[u8; 32]>()))?;
        let nodes = NodeOptions::combined(dir, NODES, &[format!("secrets.key.file={}", key.display())])?;
        Site::start(dir, nodes, &[APPLICATION_USER])
    }

    fn start(dir: &Path, mut nodes: Vec<NodeOptions>, users: &[&str]) -> Result<Site, AnyError> {
        let certificates = Certificates::make(dir)?;
        let addresses = ports::free_ports::<NODES>()?.map(|port| format!("127.0.0.1:{port}"));
        for (node, secured) in nodes.iter_mut().zip(&addresses) {
            let (plaintext, controller) = (node.bootstrap(), node.controller().unwrap_or_default());
            node.settings.extend(SETTINGS.map(str::to_owned));
            node.settings.extend([
                format!("listeners=PLAINTEXT://{plaintext},SASL_SSL://{secured},CONTROLLER://{controller}"),
                format!("ssl.keystore.location={}", certificates.keystore().display()),
            ]);
        }
        let mut cluster = Cluster::waiting(nodes);
        (0..NODES).try_for_each(|index| cluster.node(index).spawn())?;
        (0..NODES).try_for_each(|index| cluster.node(index).wait_until_ready(PATIENCE))?;
        let site = Site { cluster, secured: addresses.join(","), dir: dir.to_path_buf(), certificates };
        users.iter().try_for_each(|user| site.create_user(user))?;
        Ok(site)
    }

    /// Creates a user, and the files with which clients log in.
    fn create_user(&self, user: &str) -> io::Result<()> {
        let password = self.run(&format!("user create {user}"))?;
        let (password, authority) = (password.trim(), self.certificates.authority().display());
        let both = "security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512";
        let module = "org.apache.kafka.common.security.scram.ScramLoginModule";
        let java = format!(
            "{both}\nssl.truststore.type=PEM\nssl.truststore.location={authority}\n\
             sasl.jaas.config={module} required username=\"{user}\" password=\"{password}\";\n"
        );
        fs::write(self.java_login(user), java)?;
        let librdkafka =
            format!("{both}\nssl.ca.location={authority}\nsasl.username={user}\nsasl.password={password}\n");
        fs::write(self.librdkafka_login(user), librdkafka)
    }

    /// The path of a Java client's settings for this user.
    pub(super) fn java_login(&self, user: &str) -> String {
        format!("{}/{user}.properties", self.dir.display())
    }

    /// The same for librdkafka.
    pub(super) fn librdkafka_login(&self, user: &str) -> String {
        format!("{}/{user}.conf", self.dir.display())
    }

    /// Runs a `weir` command at this cluster, and returns its output.
    pub(super) fn run(&self, line: &str) -> io::Result<String> {
        output_of(&mut weir::command(&self.cluster.bootstrap(), line))
    }

    /// Starts a node that was killed, and waits until every partition is whole.
    pub(super) fn restart(&mut self, index: usize) -> io::Result<()> {
        self.cluster.node(index).start(PATIENCE)?;
        try_until(PATIENCE, || self.cluster.watch().wait_until_all_whole(Duration::ZERO))
    }

    /// The partitions of all topics but the internal ones.
    pub(super) fn partitions(&self) -> io::Result<BTreeSet<(String, i32)>> {
        let all = try_until(PATIENCE, || self.cluster.watch().all_partitions())?.into_iter();
        Ok(all.filter(|(topic, _)| !topic.starts_with('_')).map(|(topic, state)| (topic, state.partition)).collect())
    }

    /// The replica that leads a partition.
    pub(super) fn leader<'a>(&self, topic: &'a str, partition: i32) -> io::Result<Replica<'a>> {
        let leader = self.cluster.watch().leader_address(topic, partition)?;
        Ok(Replica { topic, partition, address: leader.clone(), leader })
    }

    /// The replica of a partition at the node in this place.
    pub(super) fn replica<'a>(&self, topic: &'a str, partition: i32, index: usize) -> io::Result<Replica<'a>> {
        Ok(Replica { address: self.cluster.nodes()[index].options().bootstrap(), ..self.leader(topic, partition)? })
    }

    /// Waits until no transaction is open, so that no marker is still to be written.
    pub(super) fn wait_until_stable(&self) -> io::Result<()> {
        self.partitions()?.iter().try_for_each(|(topic, partition)| {
            try_until(PATIENCE, || match self.leader(topic, *partition)?.offsets()? {
                ends if ends.last_stable_offset == ends.high_watermark => Ok(()),
                ends => Err(io::Error::other(format!("{topic}-{partition} is open at {}", ends.last_stable_offset))),
            })
        })
    }

    /// Sets one config of a topic.
    pub(super) fn set_topic_config(&self, topic: &str, name: &str, value: &str) -> io::Result<()> {
        Wire::connect(&self.leader(topic, 0)?.address)?.set_topic_config(topic, name, value)
    }
}
