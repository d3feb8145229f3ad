//! The verified loads at the source, beside the applications' topics.
//!
//! | topic | has |
//! |---|---|
//! | `verified` | records of an idempotent librdkafka producer, compressed |
//! | `keyed` | keyed records and tombstones, in committed and aborted transactions and between them |
//! | `compacted` | the same; both clusters compact it all the time |
//! | `once-compacted` | the same; Kafka compacted its only replica, and its policy is `delete` before the link begins |

use std::io;
use std::time::Duration;

use weir_tests::cleaned::cleaned_to;
use weir_tests::cluster::Cluster;
use weir_tests::keyed_load::{KeyedLoad, Rule};
use weir_tests::load::{AnyError, Load};
use weir_tests::verdict::Verdict;
use weir_tests::verified_load::VerifiedLoad;
use weir_wait::try_until;

use super::site::Site;
use super::{NODES, PARTITIONS, PATIENCE, create_topic};

const VERIFIED: &str = "verified";
const KEYED: &str = "keyed";
pub(super) const COMPACTED: &str = "compacted";
pub(super) const ONCE_COMPACTED: &str = "once-compacted";
const COMPACTION: [(&str, &str); 3] =
    [("cleanup.policy", "compact"), ("segment.ms", "2000"), ("min.cleanable.dirty.ratio", "0.01")];
const PACE: Duration = Duration::from_millis(10);

/// The loads at work.
pub(super) struct Loads {
    /// `None` once it has ended.
    verified: Option<VerifiedLoad>,
    keyed: [KeyedLoad; 3],
}

impl Loads {
    /// Returns when Kafka has compacted every partition of `once-compacted`.
    pub(super) fn begin(kafka: &Site) -> Result<Loads, AnyError> {
        let (cluster, seed) = (&kafka.cluster, rand::random());
        let load = |topic: &str| Load {
            bootstrap: cluster.bootstrap(),
            topic: topic.to_owned(),
            partitions: PARTITIONS,
            producer: vec![("compression.type", "zstd".to_owned())],
            pace: Some(PACE),
            settle: PATIENCE,
        };
        load(ONCE_COMPACTED).create_topic(1, &[&COMPACTION[..], &[("min.insync.replicas", "1")]].concat())?;
        for (topic, configs) in [(VERIFIED, &[][..]), (KEYED, &[][..]), (COMPACTED, &COMPACTION[..])] {
            create_topic(cluster, topic, PARTITIONS, configs, PATIENCE)?;
        }
        let once_compacted = KeyedLoad::begin(cluster, ONCE_COMPACTED, true, seed);
        try_until(PATIENCE, || check_cleaned(cluster, ONCE_COMPACTED, 1))?;
        once_compacted.stop();
        kafka.set_topic_config(ONCE_COMPACTED, "cleanup.policy", "delete")?;
        let [keyed, compacted] = [KEYED, COMPACTED].map(|it| KeyedLoad::begin(cluster, it, it == COMPACTED, seed));
        Ok(Loads { verified: Some(VerifiedLoad::begin(load(VERIFIED))?), keyed: [keyed, compacted, once_compacted] })
    }

    /// Stops all writes, and checks that the source has every acknowledged record of `verified`.
    pub(super) fn end(&mut self, verdict: &mut Verdict) -> Result<(), AnyError> {
        for load in &self.keyed {
            load.stop();
            // Waits for the end of its last transaction.
            drop(load.pause());
        }
        self.verified.take().map_or(Ok(()), |verified| verified.end(verdict))
    }

    /// Judges every replica at Weir by the acknowledgements that Kafka gave.
    pub(super) fn judge(&self, weir: &Site, verdict: &mut Verdict) -> Result<(), AnyError> {
        let cleaned = try_until(PATIENCE, || check_cleaned(&weir.cluster, COMPACTED, NODES));
        verdict.check("Weir compacts every replica of a copy", cleaned.err().map(|it| it.to_string()).as_slice());
        let mut findings = Vec::new();
        for load in &self.keyed {
            let (topic, (acknowledged, committed)) = (load.topic(), load.model().counts());
            println!("migration:         {topic}: {acknowledged} records acknowledged, {committed} committed");
            verdict.holds("a keyed load commits transactions", committed > 0, || topic.to_owned());
            for (partition, index) in (0..PARTITIONS).flat_map(|it| (0..NODES).map(move |index| (it, index))) {
                let (_, found) = try_until(PATIENCE, || load.judge(&weir.replica(topic, partition, index)?))?;
                let place = format!("{topic}-{partition} at node {}", index + 1);
                findings.extend(found.into_iter().map(|it| (it.rule, format!("{place}: {}", it.evidence))));
            }
        }
        for rule in Rule::ALL {
            let broken = findings.iter().filter(|(broken, _)| *broken == rule).map(|(_, evidence)| evidence.clone());
            verdict.check(rule.text(), &broken.collect::<Vec<_>>());
        }
        Ok(())
    }
}

/// An error until so many replicas of each partition have been compacted.
fn check_cleaned(cluster: &Cluster, topic: &str, replicas: usize) -> io::Result<()> {
    for partition in 0..PARTITIONS {
        let mut cleaned = 0;
        for data_dir in cluster.data_dirs() {
            cleaned += usize::from(cleaned_to(&data_dir, topic, partition)? > 0);
        }
        if cleaned < replicas {
            return Err(io::Error::other(format!("{cleaned} replicas of {topic}-{partition} are compacted")));
        }
    }
    Ok(())
}
