//! Puts disks of a node back from an older copy, as from last night's snapshot. Every node is a voter.
//!
//! Between the copy and its return the other replicas lose tombstones and markers that the copy has never had.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::PoisonError;
use std::{fs, io};

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use tempfile::TempDir;

use weir_tests::cluster::Node;
use weir_tests::process::output_of;
use weir_wait::{PATIENCE, try_until};

use super::{Effect, Outcome, cleaning, move_replicas};
use crate::crossings::loads::TABLE;
use crate::crossings::site::{Site, held};
use crate::crossings::stage::{Drawn, Stage, require};

pub(super) fn whole_node(stage: &Stage, random: &mut StdRng) -> Outcome {
    restore(stage, random, |site| &site.log_dirs)
}

/// The directory that has the metadata log beside its partitions.
pub(super) fn first_directory(stage: &Stage, random: &mut StdRng) -> Outcome {
    restore(stage, random, |site| &site.log_dirs[..1])
}

/// A directory that has partitions alone.
pub(super) fn last_directory(stage: &Stage, random: &mut StdRng) -> Outcome {
    restore(stage, random, |site| &site.log_dirs[site.log_dirs.len() - 1..])
}

fn restore(stage: &Stage, random: &mut StdRng, dirs_of: fn(&Site) -> &[PathBuf]) -> Outcome {
    let has = |site: &Site, partition| {
        dirs_of(site).iter().any(|dir| dir.join(format!("{}-{partition}", TABLE.name)).exists())
    };
    let replicas = stage.sites.iter().flat_map(|site| (0..TABLE.partitions).map(move |partition| (site, partition)));
    let replicas: Vec<_> = replicas.filter(|(site, partition)| has(site, *partition)).collect();
    // Without such a replica there are still others to put back.
    let fallback = (stage.any_site(random), 0);
    let (site, partition) = replicas.choose(random).copied().unwrap_or(fallback);

    let copy = TempDir::with_prefix_in("copy-", &site.dir)?;
    take_copy(stage, site, dirs_of(site), copy.path(), random.random_ratio(2, 3))?;
    cleaning::outlast_tombstones(stage, TABLE.name, partition, PATIENCE)?;
    put_back(stage, site, dirs_of(site), copy.path(), random.random())?;

    // Only a leader aborts a transaction that no coordinator knows.
    let state = try_until(PATIENCE, || stage.partition(TABLE.name, partition))?;
    if state.replicas.contains(&site.id) {
        move_replicas::hand_over(stage, &Drawn { topic: TABLE.name.to_owned(), state }, site.id)?;
    }
    Ok(Effect::Taken)
}

/// Copies directories as they are at one moment: while the node runs, or between a stop and a start.
fn take_copy(stage: &Stage, site: &Site, dirs: &[PathBuf], to: &Path, while_running: bool) -> io::Result<()> {
    let _outage = stage.outage.read().unwrap_or_else(PoisonError::into_inner);
    let mut node = held(&site.node);
    stage.journal.note(format!("node {} {}: copying {dirs:?}", site.id, if while_running { "runs" } else { "stops" }));
    let copy = || output_of(Command::new("cp").arg("-a").args(dirs).arg(to)).map(drop);
    if while_running {
        node.freeze()?;
        let copied = try_until(PATIENCE, || is_frozen(&node)).and_then(|()| copy());
        node.thaw().and(copied)
    } else {
        node.stop()?;
        let copied = copy();
        node.start(PATIENCE).and(copied)
    }
}

/// Checks that every thread has stopped. One that is in a system call ends that first.
fn is_frozen(node: &Node) -> io::Result<()> {
    let pid = node.pid().ok_or_else(|| io::Error::other("the node does not run"))?;
    fs::read_dir(format!("/proc/{pid}/task"))?.try_for_each(|thread| {
        let status = fs::read_to_string(thread?.path().join("status"))?;
        require(status.contains("State:\tT"), || "a thread still runs".to_owned())
    })
}

/// Replaces the directories by their copies, and waits until the node has everything again.
fn put_back(stage: &Stage, site: &Site, dirs: &[PathBuf], copy: &Path, kills: bool) -> io::Result<()> {
    let _outage = stage.outage.write().unwrap_or_else(PoisonError::into_inner);
    let mut node = held(&site.node);
    stage.journal.note(format!(
        "node {} {}: putting back {dirs:?}",
        site.id,
        if kills { "is killed" } else { "stops" }
    ));
    if kills { node.kill() } else { node.stop().map(drop) }?;
    for dir in dirs {
        fs::remove_dir_all(dir)?;
        fs::rename(copy.join(dir.file_name().unwrap_or_default()), dir)?;
    }
    // The others elect a controller without the node's help, so that controller has every committed entry.
    let successor = try_until(PATIENCE, || {
        require(stage.watch.active_controller()? != site.id, || "the stopped node is the active controller".to_owned())
    });
    node.start(PATIENCE).and(successor)?;
    drop(node);
    stage.journal.note(format!("node {} serves", site.id));
    // This node's metadata are the first to be sure to have its new registration.
    try_until(PATIENCE, || {
        let mut behind = site.watch.all_partitions()?;
        behind.retain(|(_, state)| state.replicas.contains(&site.id) && !state.in_sync.contains(&site.id));
        require(behind.is_empty(), || format!("node {} does not catch up: {behind:?}", site.id))
    })
}
