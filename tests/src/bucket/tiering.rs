//! A bucket and master keys for the nodes of a fault suite, and the restores with which the suite ends.

use std::path::{Path, PathBuf};
use std::time::Instant;
use std::{fs, io};

use rand::distr::{Alphanumeric, SampleString};
use weir_wait::{PATIENCE, try_until};

use super::Partition;
use super::contents::Contents;
use super::files::{files_below, files_with, wait_for_backup};
use crate::cluster::{Cluster, Node, NodeOptions, Watch};
use crate::load::AnyError;
use crate::verdict::Verdict;
use crate::wire::Wire;

/// A text that the records of the loads contain. A run of one byte would not do: compressed data has those too.
pub const RECORD_TEXT: &str = "text-of-a-record-in-a-test-suite";
/// A text of the metadata log and of backups.
const METADATA_TEXT: &str = "remote.storage.enable";
/// Whatever takes minutes by default happens every few seconds.
const SETTINGS: [&str; 5] = [
    "bucket.backup.retention.ms=4000",
    "bucket.upload.interval.ms=1000",
    "bucket.sweep.interval.ms=3000",
    "log.retention.check.interval.ms=300",
    "log.segment.delete.delay.ms=200",
];
/// Records leave the disk about two seconds after they were written.
const TOPIC_CONFIGS: [(&str, &str); 3] =
    [("remote.storage.enable", "true"), ("local.retention.ms", "500"), ("segment.ms", "1500")];
/// A restored cluster delivers nothing until it is told to.
const EXPECTED_ERROR: &str = "a delivery stops: the cluster was restored";
const MASTER_KEYS: usize = 3;

/// Where the nodes of a suite keep their records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Storage {
    /// On their disks, in the clear.
    Plain,
    /// On their disks and in a bucket, encrypted.
    Bucket,
}

impl Storage {
    /// The bucket and the keys below `dir`, if the nodes have any.
    pub fn tiering(self, dir: &Path) -> io::Result<Option<Tiering>> {
        (self == Storage::Bucket).then(|| Tiering::below(dir)).transpose()
    }
}

/// A master key, in base64.
pub fn new_master_key() -> String {
    format!("{}A=", Alphanumeric.sample_string(&mut rand::rng(), 42))
}

/// A directory that is a bucket, and a file of master keys.
#[derive(Debug)]
pub struct Tiering {
    dir: PathBuf,
    bucket: PathBuf,
}

/// The bucket as it would be if its cluster had been lost under load.
#[derive(Debug)]
pub struct Disaster {
    remains: Tiering,
    /// A backup that began after this time was complete.
    pub backed_up: Instant,
}

impl Tiering {
    fn below(dir: &Path) -> io::Result<Tiering> {
        let tiering = Tiering { dir: dir.to_owned(), bucket: dir.join("bucket") };
        fs::create_dir_all(&tiering.bucket)?;
        fs::write(tiering.key_file(), [(); MASTER_KEYS].map(|()| new_master_key() + "\n").concat())?;
        Ok(tiering)
    }

    /// The directory that is the bucket.
    pub fn bucket(&self) -> &Path {
        &self.bucket
    }

    fn key_file(&self) -> PathBuf {
        self.dir.join("master.keys")
    }

    /// The settings of every node.
    pub fn settings(&self) -> Vec<String> {
        let places = [
            format!("bucket.url={}", self.bucket.display()),
            format!("encryption.key.file={}", self.key_file().display()),
        ];
        SETTINGS.into_iter().map(str::to_owned).chain(places).collect()
    }

    /// Tiers these topics, with a local retention so short that readers need the bucket.
    pub fn switch_on<'a>(&self, bootstrap: &str, topics: impl IntoIterator<Item = &'a str>) -> io::Result<()> {
        let address = bootstrap.split(',').next().unwrap_or_default();
        let mut changes = topics.into_iter().flat_map(|topic| TOPIC_CONFIGS.map(|(key, value)| (topic, key, value)));
        changes.try_for_each(|(topic, key, value)| {
            try_until(PATIENCE, || Wire::connect(address)?.set_topic_config(topic, key, value))
        })
    }

    /// Makes the next master key the current one, for nodes that start from now on. The others stay in the file.
    pub fn change_master_key(&self) -> io::Result<()> {
        let (keys, next) = (fs::read_to_string(self.key_file())?, self.dir.join("next.keys"));
        let (first, others) = keys.split_once('\n').ok_or_else(|| io::Error::other("a file without keys"))?;
        fs::write(&next, format!("{others}{first}\n"))?;
        fs::rename(next, self.key_file())
    }

    /// Waits for a backup of what is written now. Returns the time for [`Self::disaster`].
    pub fn wait_for_backup(&self) -> io::Result<Instant> {
        let now = Instant::now();
        wait_for_backup(&self.bucket).map(|()| now)
    }

    /// Copies the bucket while all `nodes` are frozen, and lets them go on.
    pub fn disaster(&self, nodes: &[&Node], backed_up: Instant) -> io::Result<Disaster> {
        let dir = tempfile::Builder::new().prefix("disaster-").tempdir_in(&self.dir)?.keep();
        let remains = Tiering { bucket: dir.join("bucket"), dir };
        fs::copy(self.key_file(), remains.key_file())?;
        nodes.iter().try_for_each(|node| node.freeze())?;
        // No object is ever changed, so a link is as good as a copy.
        let copied = files_below(&self.bucket).into_iter().try_for_each(|object| {
            let copy = remains.bucket.join(object.strip_prefix(&self.bucket).map_err(io::Error::other)?);
            fs::create_dir_all(copy.parent().unwrap_or(&copy))?;
            fs::hard_link(&object, copy).or_else(|error| if object.exists() { Err(error) } else { Ok(()) })
        });
        nodes.iter().try_for_each(|node| node.thaw())?;
        copied.map(|()| Disaster { remains, backed_up })
    }

    /// Ends a suite whose loads have ended and were judged, so that the cluster holds their history. `lose` kills the
    /// nodes, and returns their directories. Then `nodes` others are restored, and must hold the same.
    pub fn lose_and_restore(
        &self,
        bootstrap: &str,
        lose: impl FnOnce() -> io::Result<Vec<PathBuf>>,
        nodes: usize,
        verdict: &mut Verdict,
    ) -> Result<(), AnyError> {
        self.lose_restore_and_inspect(bootstrap, lose, nodes, |_, _| (), verdict)
    }

    /// The same as [`Self::lose_and_restore`], with the suite's own checks of the restored cluster.
    pub fn lose_restore_and_inspect(
        &self,
        bootstrap: &str,
        lose: impl FnOnce() -> io::Result<Vec<PathBuf>>,
        nodes: usize,
        inspect: impl FnOnce(&Cluster, &mut Verdict),
        verdict: &mut Verdict,
    ) -> Result<(), AnyError> {
        let started = Instant::now();
        let before = try_until(PATIENCE, || Contents::of(bootstrap))?;
        wait_for_backup(&self.bucket)?;
        verdict.holds("records are uploaded", try_until(PATIENCE, || has_uploads(bootstrap))?, String::new);
        let mut dirs = lose()?;

        let mut restored = self.restore(nodes)?;
        let after = try_until(PATIENCE, || Contents::of(&restored.bootstrap()))?;
        verdict.check("a restore brings back topics, settings, records and offsets", &before.differences(&after));
        inspect(&restored, verdict);
        let mut complaints = restored.complaints(&["panicked", " ERROR "])?;
        complaints.retain(|line| !line.contains(EXPECTED_ERROR));
        verdict.check("no restored node has anything to complain of", &complaints);
        dirs.extend(restored.lose()?.into_iter().chain([self.bucket.clone()]));
        verdict.check("no disk and no object shows a record", &files_with(&[RECORD_TEXT, METADATA_TEXT], &dirs)?);
        println!("{}: restored to {nodes} nodes and compared in {:.1?}", verdict.suite(), started.elapsed());
        Ok(())
    }

    fn restore(&self, nodes: usize) -> io::Result<Cluster> {
        let arguments = ["--restore".to_owned(), format!("--restore-brokers={nodes}")];
        let mut nodes = NodeOptions::combined(&self.dir.join("restored"), nodes, &self.settings())?;
        nodes.iter_mut().for_each(|node| node.arguments.extend(arguments.clone()));
        let cluster = Cluster::of(nodes)?;
        cluster.watch().wait_until_all_whole(PATIENCE).map(|()| cluster)
    }
}

/// Whether tiering has uploaded any record. The bucket's objects do not tell, because backups write to the same folders.
fn has_uploads(bootstrap: &str) -> io::Result<bool> {
    let partitions = Watch::of(bootstrap).all_partitions()?;
    for (topic, state) in partitions.into_iter().filter(|(topic, _)| !topic.starts_with("__")) {
        if Partition::new(bootstrap, &topic, state.partition).tiers()?.uploaded_end > 0 {
            return Ok(true);
        }
    }
    Ok(false)
}

impl Disaster {
    /// Starts so many nodes from the bucket.
    pub fn restore(&self, nodes: usize) -> io::Result<Cluster> {
        self.remains.restore(nodes)
    }
}
