//! The nodes of a case, and their bucket.

use std::fmt::Debug;
use std::io;
use std::path::{Path, PathBuf};

use weir_tests::bucket::{Partition, Proxy, objects, s3_settings};
use weir_tests::cluster::{Cluster, Node, NodeOptions, Roles};
use weir_tests::load::AnyError;
use weir_tests::process::output_of;
use weir_tests::weir;
use weir_wait::{PATIENCE, try_until};

use super::Place;
use super::topic::Topic;

/// The config of a topic that is uploaded, and stays on disk too.
pub(super) const TIERED: &str = "remote.storage.enable=true";
/// The configs of a topic whose records leave the disk as soon as they are uploaded.
pub(super) const ONLY_IN_BUCKET: &str = "remote.storage.enable=true local.retention.ms=1";
/// The config of a topic whose objects a case picks or counts. A backup may copy records before their upload, into the same folders.
pub(super) const NO_COPY: &str = "backup.enable=false";
/// The setting of a case that needs deleted records to be removed at once.
pub(super) const NO_UNDO: &str = "undo.retention.ms=0";
/// The setting of a case that needs objects to be deleted.
pub(super) const SWEEPS: &str = "bucket.sweep.interval.ms=1000";
const SETTINGS: [&str; 8] = [
    "bucket.backup.retention.ms=0",
    "bucket.upload.interval.ms=400",
    "log.retention.check.interval.ms=200",
    "log.retention.ms=-1",
    "log.segment.delete.delay.ms=0",
    "transaction.state.log.num.partitions=1",
    "auto.create.topics.enable=false",
    // A machine that others use too should not fence brokers. A dead one is still noticed at once.
    "broker.session.timeout.ms=10000",
];
/// A topic whose uploads show that time has passed.
const WITNESS: &str = "witness";

/// Running nodes. Node 1 is the only controller, so the others can all be killed.
pub(super) struct Site {
    pub(super) cluster: Cluster,
    /// The bucket, if it is a directory.
    pub(super) bucket: PathBuf,
}

impl Site {
    /// So many nodes with a directory as their bucket.
    pub(super) fn start(place: &Place<'_>, nodes: usize, more: &[&str]) -> io::Result<Site> {
        Self::start_in(&place.dir, &place.dir.join("bucket"), nodes, more)
    }

    /// The same, below `dir`.
    pub(super) fn start_in(dir: &Path, bucket: &Path, nodes: usize, more: &[&str]) -> io::Result<Site> {
        let url = format!("bucket.url={}", bucket.display());
        let settings: Vec<String> =
            SETTINGS.iter().chain([&url.as_str()]).chain(more).map(|it| (*it).to_owned()).collect();
        let mut roles = vec![Roles::Broker; nodes];
        roles[0] = Roles::Combined;
        Ok(Site { cluster: Cluster::of(NodeOptions::of(dir, &roles, &settings)?)?, bucket: bucket.to_owned() })
    }

    /// One node that reaches SeaweedFS through a proxy of its own.
    pub(super) fn start_with_proxy(place: &Place<'_>, more: &[&str]) -> Result<(Site, Proxy), AnyError> {
        let proxy = Proxy::start(place.server()?)?;
        Ok((Self::start_behind(place, &proxy, 1, more)?, proxy))
    }

    /// So many nodes behind a proxy, which may cause faults from the start.
    pub(super) fn start_behind(place: &Place<'_>, proxy: &Proxy, nodes: usize, more: &[&str]) -> io::Result<Site> {
        let of_store = s3_settings(proxy.address(), place.name);
        // Later lines of a properties file win.
        let settings: Vec<&str> = of_store.iter().map(String::as_str).chain(more.iter().copied()).collect();
        Self::start(place, nodes, &settings)
    }

    /// The node with this id.
    pub(super) fn node(&mut self, id: usize) -> &mut Node {
        self.cluster.node(id - 1)
    }

    /// Kills node 1 and starts it again, with an empty cache.
    pub(super) fn restart(&mut self) -> io::Result<()> {
        self.node(1).kill()?;
        self.cluster.start_all()
    }

    /// Runs a `weir` command, and returns its output. The error of one that is refused holds the reason.
    pub(super) fn weir(&self, line: &str) -> io::Result<String> {
        output_of(&mut weir::command(&self.cluster.bootstrap(), line))
    }

    /// Creates a topic with one partition and these configs, which have blanks between them.
    pub(super) fn create(&self, name: &str, configs: &str) -> io::Result<Topic> {
        self.create_with(name, "-p 1 -r 1", configs)
    }

    /// The same, with the options that lay the topic out. Returns its first partition.
    pub(super) fn create_with(&self, name: &str, layout: &str, configs: &str) -> io::Result<Topic> {
        let configs: String = configs.split_whitespace().flat_map(|config| [" -c ", config]).collect();
        self.weir(&format!("topic create {name} {layout}{configs}"))?;
        self.cluster.watch().wait_until_whole(name, PATIENCE)?;
        Ok(self.topic(name, 0))
    }

    /// A partition to which nothing was written.
    pub(super) fn topic(&self, name: &str, partition: i32) -> Topic {
        Topic::new(Partition::new(&self.cluster.bootstrap(), name, partition))
    }

    /// Sets configs of a topic in one step.
    pub(super) fn alter(&self, topic: &Topic, configs: &str) -> io::Result<()> {
        self.weir(&format!("config set topic {} {configs}", topic.topic)).map(drop)
    }

    /// Repeats `look` until its result fulfils `condition`, which `what` describes.
    pub(super) fn wait_until<T: Debug>(
        &self,
        what: &str,
        mut look: impl FnMut() -> io::Result<T>,
        condition: impl Fn(&T) -> bool,
    ) -> io::Result<T> {
        try_until(PATIENCE, || match look()? {
            found if condition(&found) => Ok(found),
            found => Err(io::Error::other(format!("it never happens that {what}: {found:?}"))),
        })
    }

    /// Waits until a metric of a node has this value.
    pub(super) fn wait_for_metric(&self, id: usize, name: &str, value: i64) -> io::Result<()> {
        let look = || self.cluster.nodes()[id - 1].metric(name);
        self.wait_until(&format!("{name} of node {id} is {value}"), look, |found| *found == value as f64).map(drop)
    }

    /// Waits until `weir health` fails with all these words.
    pub(super) fn wait_for_trouble(&self, words: &[&str]) -> io::Result<()> {
        let is_named = |(is_well, said): &(bool, String)| !is_well && words.iter().all(|it| said.contains(it));
        self.wait_until(&format!("`weir health` says {words:?}"), || self.health(), is_named).map(drop)
    }

    /// Waits until `weir health` ends well.
    pub(super) fn wait_until_well(&self) -> io::Result<()> {
        self.wait_until("`weir health` ends well", || self.health(), |(is_well, _)| *is_well).map(drop)
    }

    fn health(&self) -> io::Result<(bool, String)> {
        let output = weir::command(&self.cluster.bootstrap(), "health -o json").output()?;
        Ok((output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned()))
    }

    /// The objects that hold records: uploaded ones, and the copies of backups.
    pub(super) fn data_objects(&self) -> Vec<PathBuf> {
        objects(&self.bucket, "data")
    }

    /// Waits until the sweep has deleted these objects.
    pub(super) fn wait_until_swept(&self, objects: &[PathBuf]) -> io::Result<()> {
        assert!(!objects.is_empty());
        let left = || Ok(Vec::from_iter(objects.iter().filter(|object| object.exists())));
        self.wait_until("the objects are deleted", left, Vec::is_empty).map(drop)
    }

    /// Waits until the only node has had the time to upload, and to apply retention, twice.
    pub(super) fn let_rounds_pass(&self) -> io::Result<()> {
        let witness = self.create(WITNESS, ONLY_IN_BUCKET)?;
        for _ in 0..2 {
            witness.append(&Topic::batch(&[0], 10))?;
            witness.wait_until_only_in_bucket()?;
        }
        self.weir(&format!("topic delete {WITNESS} --purge --yes")).map(drop)
    }

    /// Waits until the sweep has judged every object that exists now.
    pub(super) fn let_a_sweep_pass(&self) -> io::Result<()> {
        let earlier = self.data_objects();
        self.let_rounds_pass()?;
        self.wait_until_swept(&Vec::from_iter(self.data_objects().into_iter().filter(|it| !earlier.contains(it))))
    }
}

/// Asserts that a command was refused with these words.
#[track_caller]
pub(super) fn assert_refused(outcome: io::Result<()>, words: &str) {
    let said = outcome.expect_err(words).to_string();
    assert!(said.split_whitespace().collect::<Vec<_>>().join(" ").contains(words), "{said}");
}
