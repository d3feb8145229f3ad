//! Upgrades beside the usual one, without load.

use std::path::Path;
use std::{fs, io};

use weir_tests::cluster::Cluster;
use weir_tests::load::AnyError;
use weir_tests::verdict::Verdict;
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, try_until};

use crate::upgrade::features::signs_of;
use crate::upgrade::group_version::{GROUP_VERSION, WILL_BE_FINALIZED};
use crate::upgrade::nodes::{self, Version, create_topic};
use crate::upgrade::transaction_version::{TRANSACTION_VERSION, commit_one};

const NOT_BY_ITSELF: &str = "auto.finalize.features.enable=false";
const METADATA_LOG: &str = "__cluster_metadata-0";

/// A node without peers is upgraded and taken back. It keeps a feature off that an operator turned off.
pub(crate) fn single_node(released: Version<'_>, dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let mut cluster = nodes::form_alone(dir, released)?;
    create_topic(&mut cluster, "old")?;
    nodes::restart(&mut cluster, 0, Version::Current)?;
    GROUP_VERSION.wait_for(&cluster, 1)?;
    GROUP_VERSION.set(&mut cluster, 0)?;
    nodes::restart(&mut cluster, 0, released)?;
    nodes::restart(&mut cluster, 0, Version::Current)?;
    let signs = signs_of(&[GROUP_VERSION], &mut cluster, &[0])?;
    verdict.check("a feature that an operator turned off stays off after a restart", &signs);
    GROUP_VERSION.set(&mut cluster, 1)?;
    verdict.check("a single node has nothing to complain of", &nodes::complaints(&cluster)?);
    Ok(())
}

/// The released version starts from snapshots of this one, and keeps an operator's hold on a feature.
pub(crate) fn held(released: Version<'_>, dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let mut cluster = nodes::form(dir, &[released; 3], &[NOT_BY_ITSELF])?;
    let restart_all =
        |cluster: &mut Cluster, version| (0..3).try_for_each(|index| nodes::restart(cluster, index, version));
    restart_all(&mut cluster, Version::Current)?;
    GROUP_VERSION.set(&mut cluster, 0)?;
    write_until_snapshots(&mut cluster)?;
    restart_all(&mut cluster, released)?;
    create_topic(&mut cluster, "back")?;
    (0..3).for_each(|index| cluster.node(index).options_mut().settings.retain(|setting| setting != NOT_BY_ITSELF));
    restart_all(&mut cluster, Version::Current)?;
    let mut signs = signs_of(&[GROUP_VERSION], &mut cluster, &[0, 1, 2])?;
    // Without the hold, the feature would stay off for a day too.
    signs.extend(cluster.complaints(&[WILL_BE_FINALIZED])?);
    verdict.check("an operator's hold outlasts snapshots, the way back and a second upgrade", &signs);
    GROUP_VERSION.set(&mut cluster, 1)?;
    verdict.check("no node complains of a hold", &nodes::complaints(&cluster)?);
    Ok(())
}

/// A node of this version forms a cluster with two of the released one.
pub(crate) fn formed_mixed(released: Version<'_>, dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let mut cluster = nodes::form(dir, &[Version::Current, released, released], &[])?;
    create_topic(&mut cluster, "mixed")?;
    TRANSACTION_VERSION.wait_for(&cluster, 2)?;
    commit_one(&mut cluster, "transactional")?;
    verdict.check("no node of a mixed cluster complains", &nodes::complaints(&cluster)?);
    Ok(())
}

/// Changes a long config again and again, until every node has a snapshot of the metadata.
fn write_until_snapshots(cluster: &mut Cluster) -> io::Result<()> {
    const CHANGES_PER_LOOK: usize = 10;
    create_topic(cluster, "long")?;
    let mut wire = Wire::connect(&cluster.node(0).options().bootstrap())?;
    let folders = [0, 1, 2].map(|index| cluster.node(index).options().data_dir().join(METADATA_LOG));
    let replicas = "1000000:1000000,".repeat(2_000);
    let mut changes = 0;
    try_until(5 * PATIENCE, || {
        for _ in 0..CHANGES_PER_LOOK {
            changes += 1;
            wire.set_topic_config("long", "leader.replication.throttled.replicas", &format!("{replicas}0:{changes}"))?;
        }
        folders.iter().try_for_each(|folder| {
            let is_snapshot = |entry: fs::DirEntry| entry.path().extension().is_some_and(|end| end == "checkpoint");
            let has_one = fs::read_dir(folder)?.flatten().any(is_snapshot);
            has_one.then_some(()).ok_or_else(|| io::Error::other(format!("no snapshot in {}", folder.display())))
        })
    })
}
