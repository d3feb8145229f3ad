//! The topics, and the clients that work on them throughout.
//!
//! Every topic is moved and has its leaders changed. The operations that remove records keep to the keyed topics, whose
//! model knows what may go.

use std::time::Duration;

use weir_client::host::SCHEMAS_TOPIC;
use weir_tests::bucket::Disaster;
use weir_tests::cluster::Cluster;
use weir_tests::group_load::{Group, GroupLoad};
use weir_tests::keyed_load::KeyedLoad;
use weir_tests::load::{AnyError, Load};
use weir_tests::registrations::Registrations;
use weir_tests::transactions::TransactionLoad;
use weir_tests::verdict::Verdict;
use weir_tests::verified_load::VerifiedLoad;
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, try_until};

/// A topic as it is created.
pub(crate) struct Topic {
    pub(crate) name: &'static str,
    pub(crate) partitions: i32,
    /// Its replicas, where there are so many nodes. With two, a replica has another node to move to.
    pub(crate) replicas: usize,
    pub(crate) policy: &'static str,
}

/// Written by librdkafka, and read by both groups. No two records have the same key, so no policy removes any.
pub(crate) const PLAIN: Topic = Topic { name: "plain", partitions: 3, replicas: 2, policy: "delete" };
/// Keyed; only compaction removes records.
pub(crate) const TABLE: Topic = Topic { name: "table", partitions: 3, replicas: 3, policy: "compact" };
/// Keyed; compacted, trimmed and expired.
pub(crate) const WINDOW: Topic = Topic { name: "window", partitions: 2, replicas: 2, policy: "compact,delete" };
/// Keyed; trimmed and expired, and never compacted.
pub(crate) const STREAM: Topic = Topic { name: "stream", partitions: 2, replicas: 2, policy: "delete" };
/// Keyed; deleted and created again.
pub(crate) const SCRATCH: Topic = Topic { name: "scratch", partitions: 2, replicas: 2, policy: "compact" };
/// Keyed; its tiering is switched off and on. It exists only in a cluster with a bucket.
pub(crate) const SWITCHED: Topic = Topic { name: "switched", partitions: 1, replicas: 2, policy: "delete" };
/// Keyed; mirrored in a table and copied to [`RELAYED`]. Nothing removes its records.
pub(crate) const CHANGES: Topic = Topic { name: "changes", partitions: 2, replicas: 2, policy: "delete" };
/// Written only by a delivery.
pub(crate) const RELAYED: Topic = Topic { name: "relayed", ..CHANGES };
/// Written over HTTP, with schemas. Nothing removes its records.
pub(crate) const NOTES: Topic = Topic { name: "notes", partitions: 1, replicas: 2, policy: "delete" };

/// Configs of every keyed topic: its segments roll, and are cleaned, every few seconds.
pub(crate) const KEYED_CONFIGS: [(&str, &str); 2] = [("segment.ms", "2000"), ("max.compaction.lag.ms", "3000")];
/// Time between two records of [`PLAIN`].
const PACE: Duration = Duration::from_millis(20);

impl Topic {
    /// The settings of its clients.
    pub(crate) fn load(&self, bootstrap: String) -> Load {
        Load {
            bootstrap,
            topic: self.name.to_owned(),
            partitions: self.partitions,
            // A node that does not answer must not fill the queue, which would hold up the records for others.
            producer: vec![("queue.buffering.max.messages", "1000000".into()), ("request.timeout.ms", "1000".into())],
            pace: Some(PACE),
            settle: PATIENCE,
        }
    }

    fn create(&self, cluster: &Cluster, configs: &[(&str, &str)]) -> Result<Load, AnyError> {
        let load = self.load(cluster.bootstrap());
        let configs = [configs, &[("cleanup.policy", self.policy)]].concat();
        load.create_topic(i32::try_from(self.replicas.min(cluster.len()))?, &configs)?;
        cluster.watch().wait_until_whole(self.name, PATIENCE)?;
        Ok(load)
    }
}

/// Creates the keyed topics and [`RELAYED`], and begins to write to the former.
pub(crate) fn begin_keyed(cluster: &Cluster, has_bucket: bool, seed: u64) -> Result<Vec<KeyedLoad>, AnyError> {
    let begin = |(number, topic): (u64, Topic)| {
        topic.create(cluster, &KEYED_CONFIGS)?;
        Ok(KeyedLoad::begin(cluster, topic.name, topic.policy.contains("compact"), seed ^ number))
    };
    RELAYED.create(cluster, &[])?;
    let topics = [TABLE, WINDOW, STREAM, SCRATCH, CHANGES].into_iter().chain(has_bucket.then_some(SWITCHED));
    (0..).zip(topics).map(begin).collect()
}

/// Creates [`NOTES`] and the registry's topic, while all nodes are there.
pub(crate) fn begin_schemas(cluster: &Cluster) -> Result<Registrations, AnyError> {
    NOTES.create(cluster, &[("schema.validation.value", "payload")])?;
    let registry = Registrations::new(cluster, PATIENCE);
    registry.register("first", "string")?;
    // A node that starts should find the topic compacted.
    let address = cluster.nodes()[0].options().bootstrap();
    for (key, value) in KEYED_CONFIGS {
        try_until(PATIENCE, || Wire::connect(&address)?.set_topic_config(SCHEMAS_TOPIC, key, value))?;
    }
    Ok(registry)
}

/// The loads that are judged at the end of a cluster's life.
pub(crate) struct Loads {
    plain: VerifiedLoad,
    groups: [GroupLoad; 2],
    transactions: TransactionLoad,
}

impl Loads {
    /// Creates [`PLAIN`], and begins the loads if they are wanted.
    pub(crate) fn begin(cluster: &Cluster, are_wanted: bool, seed: u64) -> Result<Option<Loads>, AnyError> {
        let plain = PLAIN.create(cluster, &[("segment.bytes", "1048576")])?;
        if !are_wanted {
            return Ok(None);
        }
        let plain = VerifiedLoad::begin(plain)?;
        let group = |id: &str, is_of_consumer_protocol| {
            GroupLoad::begin(&Group {
                bootstrap: cluster.bootstrap(),
                id: id.to_owned(),
                is_of_consumer_protocol,
                topic: PLAIN.name.to_owned(),
                partitions: PLAIN.partitions,
                settle: PATIENCE,
            })
        };
        // The members have short timeouts, so the groups form before the machine gets busy.
        let groups = [group("classic", false)?, group("consumer", true)?];
        Ok(Some(Loads { plain, groups, transactions: TransactionLoad::begin(cluster, seed, PATIENCE)? }))
    }

    /// Ends all loads, also after the failure of one, and judges them.
    pub(crate) fn end(self, rounds: usize, disaster: Option<&Disaster>, verdict: &mut Verdict) -> Result<(), AnyError> {
        self.transactions.wind_down();
        // A member has something to commit only while records arrive.
        let groups = self.groups.map(|group| group.end(verdict));
        let others = [self.plain.end(verdict), self.transactions.end_after(disaster, rounds, verdict)];
        groups.into_iter().chain(others).collect()
    }
}
