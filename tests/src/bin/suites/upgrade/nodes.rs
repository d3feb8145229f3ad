//! Clusters whose nodes change between the released version and this one.

use std::io;
use std::path::Path;

use weir_tests::cluster::{Cluster, NodeOptions};
use weir_tests::load::Load;
use weir_wait::{PATIENCE, try_until};

/// Texts in a node's log that report a fault.
const COMPLAINTS: [&str; 2] = ["panicked", " ERROR "];
const SETTINGS: [&str; 1] = ["offsets.topic.num.partitions=4"];

/// The version that a node runs.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Version<'a> {
    /// The released one, with its binary.
    Released(&'a Path),
    /// The one under test.
    Current,
}

impl Version<'_> {
    pub(crate) fn apply(self, options: &mut NodeOptions) {
        options.binary = match self {
            Version::Released(binary) => Some(binary.to_path_buf()),
            Version::Current => None,
        };
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Version::Released(_) => "the released version",
            Version::Current => "this version",
        }
    }
}

/// Forms a cluster of combined nodes, one for each of `versions`.
pub(crate) fn form(dir: &Path, versions: &[Version<'_>], settings: &[&str]) -> io::Result<Cluster> {
    let settings: Vec<String> = SETTINGS.iter().chain(settings).map(|setting| (*setting).to_owned()).collect();
    let mut nodes = NodeOptions::combined(dir, versions.len(), &settings)?;
    nodes.iter_mut().zip(versions).for_each(|(node, version)| version.apply(node));
    Cluster::of(nodes)
}

/// Starts a node whose configuration names no voters.
pub(crate) fn form_alone(dir: &Path, version: Version<'_>) -> io::Result<Cluster> {
    let mut node = NodeOptions { voters: String::new(), ..NodeOptions::combined(dir, 1, &[])?.remove(0) };
    version.apply(&mut node);
    Cluster::of(vec![node])
}

/// Stops a node as an operator does, and starts it with `version`. Returns once every node sees the cluster whole.
pub(crate) fn restart(cluster: &mut Cluster, index: usize, version: Version<'_>) -> io::Result<()> {
    let node = cluster.node(index);
    node.stop()?;
    version.apply(node.options_mut());
    node.start(PATIENCE)?;
    (0..cluster.len()).try_for_each(|index| cluster.watch_from(index).wait_until_all_whole(PATIENCE))
}

/// Creates a topic of one partition.
pub(crate) fn create_topic(cluster: &mut Cluster, name: &str) -> io::Result<()> {
    let (bootstrap, topic) = (cluster.bootstrap(), name.to_owned());
    let load = Load { bootstrap, topic, partitions: 1, producer: Vec::new(), pace: None, settle: PATIENCE };
    load.create_topic(cluster.len() as i32, &[]).map_err(|error| io::Error::other(error.to_string()))?;
    cluster.watch().wait_until_whole(name, PATIENCE)
}

/// Restarts active controllers with the versions that they have, until the node at one of `places` is the active one.
pub(crate) fn move_controller_to(cluster: &mut Cluster, places: &[usize]) -> io::Result<()> {
    const MAX_RESTARTS: usize = 10;
    for _ in 0..MAX_RESTARTS {
        let watch = cluster.watch();
        let active = cluster.place_of(try_until(PATIENCE, || watch.active_controller())?);
        let active = active.ok_or_else(|| io::Error::other("an active controller that is no node"))?;
        if places.contains(&active) {
            return Ok(());
        }
        let binary = cluster.node(active).options().binary.clone();
        restart(cluster, active, binary.as_deref().map_or(Version::Current, Version::Released))?;
    }
    Err(io::Error::other(format!("no node at {places:?} became the active controller")))
}

/// The lines of the nodes' logs that report a fault.
pub(crate) fn complaints(cluster: &Cluster) -> io::Result<Vec<String>> {
    cluster.complaints(&COMPLAINTS)
}
