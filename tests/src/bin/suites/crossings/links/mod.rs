//! Links from a second cluster. Two last as long as the cluster, and operations add others that they promote.
//!
//! - `source`: that cluster and its writer; `rules`: a copy against its source; `promoted`: a topic after its promotion.

pub(crate) mod promoted;
pub(crate) mod rules;
pub(crate) mod source;

use std::io;

use serde_json::Value;

use weir_tests::cluster::Watch;
use weir_tests::keyed_load::{Reading, Replica};
use weir_tests::process::output_of;
use weir_tests::weir;
use weir_wait::{PATIENCE, try_until};

use crate::crossings::stage::{Stage, require};

/// The number of partitions of each topic of the source.
pub(crate) const PARTITIONS: i32 = 2;

/// Plain records. The copy stays on disk outside serverless mode.
pub(crate) const FAR_PLAIN: &str = "far-plain";
/// Compacted.
pub(crate) const FAR_TABLE: &str = "far-table";
/// Committed and aborted transactions. The copy is tiered where there is a bucket.
pub(crate) const FAR_LEDGER: &str = "far-ledger";
/// Plain records.
pub(crate) const FAR_SPARE: &str = "far-spare";

pub(crate) struct Link<'a> {
    pub(crate) name: &'a str,
    pub(crate) topics: &'a [&'a str],
}

/// Paused and throttled, and never deleted: that would wipe out the evidence.
pub(crate) const STANDBY: Link<'static> = Link { name: "standby", topics: &[FAR_PLAIN, FAR_TABLE, FAR_LEDGER] };
/// Deleted with its copy, and created again.
pub(crate) const SPARE: Link<'static> = Link { name: "spare", topics: &[FAR_SPARE] };
pub(crate) const LASTING: [Link<'static>; 2] = [STANDBY, SPARE];

impl Link<'_> {
    /// The command that creates it.
    pub(crate) fn create(&self, stage: &Stage) -> String {
        format!("link create {} --from {} --topics {}", self.name, stage.source.address, self.topics.join(","))
    }

    /// Creates it, unless a command that was killed or has given up has done so.
    pub(crate) fn establish(&self, stage: &Stage) -> io::Result<()> {
        try_until(PATIENCE, || {
            let exists = stage.attempt(&self.create(stage))? || self.describe(&stage.bootstrap()).is_ok();
            require(exists, || format!("the link {} cannot be created", self.name))
        })
    }

    pub(crate) fn describe(&self, bootstrap: &str) -> io::Result<Value> {
        ask(bootstrap, &format!("link describe {}", self.name))
    }
}

/// Runs a command once, and returns its output.
pub(crate) fn ask(bootstrap: &str, line: &str) -> io::Result<Value> {
    Ok(serde_json::from_str(&output_of(&mut weir::command(bootstrap, &format!("{line} -o json")))?)?)
}

/// Reads each replica in sync, and returns it with its name. Fails if one is not stable up to `end`.
pub(crate) fn read_replicas(watch: &Watch, topic: &str, index: i32, end: i64) -> io::Result<Vec<(String, Reading)>> {
    let (brokers, state) = (watch.brokers()?, watch.partitions(topic)?.into_iter().find(|it| it.partition == index));
    let state = state.ok_or_else(|| io::Error::other(format!("there is no partition {topic}-{index}")))?;
    let address = |id| brokers.get(&id).cloned().ok_or_else(|| io::Error::other(format!("broker {id} is away")));
    let leader = address(state.leader)?;
    let read = |broker: &i32| {
        let name = format!("{topic}-{index} on broker {broker}");
        let replica = Replica { topic, partition: index, address: address(*broker)?, leader: leader.clone() };
        let reading = read_whole(&replica).map_err(|error| io::Error::other(format!("{name}: {error}")))?;
        require(reading.end >= end, || format!("{name} is stable up to {}, not {end}", reading.end))?;
        Ok((name, reading))
    };
    state.in_sync.iter().map(read).collect()
}

/// A fetch is empty while it waits for the bucket, which ends a reading early.
fn read_whole(replica: &Replica<'_>) -> io::Result<Reading> {
    let reading = replica.read()?;
    require(reading.reached >= reading.end, || format!("it gives nothing at offset {}", reading.reached))?;
    Ok(reading)
}
