//! Upgrades beside the usual one, without load.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use weir_tests::cluster::Cluster;
use weir_tests::load::AnyError;
use weir_tests::verdict::Verdict;
use weir_tests::weir;
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, try_until};

use crate::upgrade::features::signs_of;
use crate::upgrade::group_version::GROUP_VERSION;
use crate::upgrade::nodes::{self, Release, Version, create_topic};
use crate::upgrade::transaction_version::{TRANSACTION_VERSION, commit_one};

const NOT_BY_ITSELF: &str = "auto.finalize.features.enable=false";
const METADATA_LOG: &str = "__cluster_metadata-0";
/// Parts of the message with which the released version stops.
const TOO_OLD: [&str; 2] = ["sets group.version to level 1", "upgrade this node"];

/// A node without peers obeys an operator who turns the feature on, and off.
pub(crate) fn single_node(release: Release<'_>, dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let mut cluster = nodes::form_alone(dir, release.version())?;
    create_topic(&mut cluster, "old")?;
    nodes::restart(&mut cluster, 0, Version::Current)?;
    GROUP_VERSION.set(&mut cluster, 1)?;
    GROUP_VERSION.set(&mut cluster, 0)?;
    nodes::restart(&mut cluster, 0, Version::Current)?;
    let signs = signs_of(&[GROUP_VERSION], &mut cluster, &[0])?;
    verdict.check("a feature that an operator turned off stays off after a restart", &signs);
    GROUP_VERSION.set(&mut cluster, 1)?;
    verdict.check("a single node has nothing to complain of", &nodes::complaints(&cluster)?);
    Ok(())
}

/// The way back stays open after the last node if the configuration says so, or if an operator disabled the feature.
/// The released version then starts from snapshots of this one.
pub(crate) fn held(release: Release<'_>, dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let released = release.version();
    let mut cluster = nodes::form(dir, &[released; 3], &[NOT_BY_ITSELF])?;
    let restart_all =
        |cluster: &mut Cluster, version| (0..3).try_for_each(|index| nodes::restart(cluster, index, version));
    restart_all(&mut cluster, Version::Current)?;
    if !release.has_features {
        let signs = signs_of(&[GROUP_VERSION, TRANSACTION_VERSION], &mut cluster, &[0, 1, 2])?;
        verdict.check("the configuration holds the features off after the last node", &signs);
    }
    GROUP_VERSION.set(&mut cluster, 0)?;
    write_until_snapshots(&mut cluster)?;
    restart_all(&mut cluster, released)?;
    create_topic(&mut cluster, "back")?;
    (0..3).for_each(|index| cluster.node(index).options_mut().settings.retain(|setting| setting != NOT_BY_ITSELF));
    restart_all(&mut cluster, Version::Current)?;
    let signs = signs_of(&[GROUP_VERSION], &mut cluster, &[0, 1, 2])?;
    verdict.check("an operator's hold outlasts snapshots, the way back and a second upgrade", &signs);
    GROUP_VERSION.set(&mut cluster, 1)?;
    verdict.check("no node complains of a hold", &nodes::complaints(&cluster)?);
    Ok(())
}

/// A node of this version forms a cluster with two of a released version that has the features. One without them stops
/// once they are finalized, with the node's directory and with an empty one.
pub(crate) fn formed_mixed(release: Release<'_>, dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let released = release.version();
    let first = if release.has_features { Version::Current } else { released };
    let mut cluster = nodes::form(dir, &[first, released, released], &[])?;
    create_topic(&mut cluster, "mixed")?;
    if release.has_features {
        TRANSACTION_VERSION.wait_for(&cluster, 2)?;
        commit_one(&mut cluster, "transactional")?;
        verdict.check("no node of a mixed cluster complains", &nodes::complaints(&cluster)?);
        return Ok(());
    }
    (0..3).try_for_each(|index| nodes::restart(&mut cluster, index, Version::Current))?;
    GROUP_VERSION.set(&mut cluster, 1)?;

    cluster.node(2).stop()?;
    let metadata_log = cluster.node(2).options().data_dir().join(METADATA_LOG);
    let before = files(&metadata_log)?;
    check_refusal(&mut cluster, released, "on an upgraded directory", verdict)?;
    verdict.holds("a refused start leaves the metadata as it was", files(&metadata_log)? == before, String::new);
    nodes::restart(&mut cluster, 2, Version::Current)?;

    cluster.node(2).stop()?;
    cluster.node(2).wipe()?;
    check_refusal(&mut cluster, released, "on an empty directory", verdict)?;
    nodes::restart(&mut cluster, 2, Version::Current)?;
    create_topic(&mut cluster, "afterwards")?;
    GROUP_VERSION.wait_for(&cluster, 1)?;
    verdict.check("no node panics at a finalized feature", &cluster.complaints(&["panicked"])?);
    Ok(())
}

/// The released version cannot remove the throttle of a broker that is down, and this version's command must say so.
pub(crate) fn throttle(release: Release<'_>, dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let mut cluster = nodes::form(dir, &[release.version(); 3], &[])?;
    // With a topic, a restart waits until the broker is in service.
    create_topic(&mut cluster, "throttled")?;
    let bootstrap = cluster.node(0).options().bootstrap();
    let run = |line: &str| {
        let output = weir::command(&bootstrap, line).output()?;
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        if output.status.success() { Ok(said) } else { Err(io::Error::other(said)) }
    };
    try_until(PATIENCE, || run("config set broker 3 leader.replication.throttled.rate=1024"))?;
    cluster.node(2).stop()?;
    let said = try_until(PATIENCE, || run("partition unthrottle"))?;
    verdict.holds("unthrottle names a broker that it cannot read", said.contains("broker 3 is down"), || said.clone());
    nodes::restart(&mut cluster, 2, Version::Current)?;
    let said = run("partition unthrottle")?;
    let is_free = said.trim() == "broker 3 is not throttled any more";
    verdict.holds("unthrottle frees that broker when it is back", is_free, || said.clone());
    Ok(())
}

/// Starts node 3 with the released version, which must end and say why.
fn check_refusal(cluster: &mut Cluster, released: Version<'_>, case: &str, verdict: &mut Verdict) -> io::Result<()> {
    let outcome = nodes::restart(cluster, 2, released).map_err(|error| error.to_string());
    cluster.node(2).kill()?;
    let last_words = cluster.node(2).log_tail(3);
    let has_ended = outcome.as_ref().is_err_and(|error| error.starts_with("node 3: ended"));
    let is_clear = has_ended && TOO_OLD.iter().all(|words| last_words.contains(words));
    verdict.holds(&format!("the released version stops {case} and says why"), is_clear, || format!("{outcome:?}"));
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

/// Reads every file of a folder, by path.
fn files(folder: &Path) -> io::Result<BTreeMap<PathBuf, Vec<u8>>> {
    let paths = fs::read_dir(folder)?.map(|entry| entry.map(|entry| entry.path()));
    paths.map(|path| path.and_then(|path| Ok((path.clone(), fs::read(path)?)))).collect()
}
