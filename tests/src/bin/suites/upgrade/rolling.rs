//! Three nodes of the released version under a verified load and a group of the consumer protocol. They are upgraded,
//! taken back and upgraded again, one at a time. A transaction is committed after each step.

use std::path::Path;
use std::time::Duration;

use weir_tests::cluster::Cluster;
use weir_tests::group_load::{Group, GroupLoad};
use weir_tests::load::{AnyError, Load};
use weir_tests::verdict::Verdict;
use weir_tests::verified_load::VerifiedLoad;
use weir_wait::{PATIENCE, try_until};

use crate::upgrade::group_version::{self, GROUP_VERSION};
use crate::upgrade::nodes::{self, Version};
use crate::upgrade::transaction_version::{self, TRANSACTION_VERSION};

const TOPIC: &str = "upgrade";
const PARTITIONS: i32 = 6;
const GROUP: &str = "upgrade-group";
/// Time between two records, which go to each partition in turn.
const PACE: Duration = Duration::from_millis(1);
/// How long the last flush and the last read may take.
const SETTLE: Duration = Duration::from_secs(120);
/// How long the group may go without a commit: the session of its member.
const GROUP_GAP_MAX: Duration = Duration::from_secs(10);
const SETTINGS: [&str; 2] = ["default.replication.factor=3", "min.insync.replicas=2"];

/// A cluster with everything that loads it.
struct Loaded {
    cluster: Cluster,
    load: VerifiedLoad,
    group: GroupLoad,
    /// The restarts so far.
    restarts: usize,
    /// The restarts in which the group went too long without a commit.
    stood_still: Vec<String>,
}

pub(crate) fn run(released: Version<'_>, dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let mut loaded = Loaded::begin(nodes::form(dir, &[released; 3], &SETTINGS)?)?;
    loaded.upgrade()?;
    (0..3).try_for_each(|index| loaded.restart(index, released))?;
    loaded.upgrade()?;
    let Loaded { cluster, load, group, mut stood_still, .. } = loaded;
    GROUP_VERSION.wait_for(&cluster, 1)?;
    let partitions = group_version::partitions_of_a_member(&cluster, TOPIC)?;
    verdict.holds("a member of the new protocol gets every partition", partitions == PARTITIONS as usize, || {
        format!("it has {partitions}")
    });
    TRANSACTION_VERSION.wait_for(&cluster, 2)?;
    let gap = group.longest_gap();
    stood_still.extend((gap > GROUP_GAP_MAX).then(|| format!("{gap:?} without a commit at the end")));
    verdict.check("the group is never stuck", &stood_still);
    group.end(verdict)?;
    load.end(verdict)?;
    verdict.check("no node has anything to complain of", &nodes::complaints(&cluster)?);
    Ok(())
}

impl Loaded {
    fn begin(cluster: Cluster) -> Result<Loaded, AnyError> {
        GROUP_VERSION.wait_for(&cluster, 1)?;
        TRANSACTION_VERSION.wait_for(&cluster, 2)?;
        let (bootstrap, topic) = (cluster.bootstrap(), TOPIC.to_owned());
        let group = Group {
            is_of_consumer_protocol: true,
            bootstrap: bootstrap.clone(),
            id: GROUP.to_owned(),
            topic: topic.clone(),
            partitions: PARTITIONS,
            settle: SETTLE,
        };
        let producer = vec![("queue.buffering.max.messages", "1000000".into())];
        let load = Load { bootstrap, topic, partitions: PARTITIONS, producer, pace: Some(PACE), settle: SETTLE };
        load.create_topic(3, &[("segment.bytes", "1048576")])?;
        cluster.watch().wait_until_whole(TOPIC, PATIENCE)?;
        let load = VerifiedLoad::begin(load)?;
        let group = GroupLoad::begin(&group)?;
        // The first rebalance is no gap.
        group.begin_gap();
        Ok(Loaded { cluster, load, group, restarts: 0, stood_still: Vec::new() })
    }

    /// Upgrades the three nodes. Before the last, an upgraded one becomes the active controller, so that the released
    /// version has to read this version's metadata.
    fn upgrade(&mut self) -> Result<(), AnyError> {
        self.restart(0, Version::Current)?;
        self.restart(1, Version::Current)?;
        nodes::move_controller_to(&mut self.cluster, &[0, 1])?;
        // This version also writes the group's records: the released one has to load them on the way back.
        let watch = self.cluster.watch();
        if try_until(PATIENCE, || watch.coordinator(GROUP))? == 3 {
            let node = self.cluster.node(2);
            node.stop()?;
            node.start(PATIENCE)?;
            watch.wait_until_all_whole(PATIENCE)?;
        }
        self.restart(2, Version::Current)
    }

    fn restart(&mut self, index: usize, version: Version<'_>) -> Result<(), AnyError> {
        // Every node leads its share, so that each version serves writes and the group.
        self.cluster.watch().return_leaders(TOPIC, PATIENCE)?;
        nodes::restart(&mut self.cluster, index, version)?;
        self.restarts += 1;
        transaction_version::commit_one(&mut self.cluster, &format!("transactional-{}", self.restarts))?;
        let (gap, of_commits) = (self.load.longest_gap(), self.group.longest_gap());
        let step = format!("node {} to {}", index + 1, version.name());
        println!("upgrade: {step}: longest gap of writes {gap:?}, of the group's commits {of_commits:?}");
        self.stood_still
            .extend((of_commits > GROUP_GAP_MAX).then(|| format!("{of_commits:?} without a commit: {step}")));
        // A gap that has not ended goes on counting.
        self.load.gaps().begin();
        self.group.begin_gap();
        Ok(())
    }
}
