//! The disks suite: three nodes, each with a disk of its own beside the first log directory. A disk stops answering or
//! fails while its process lives, and the suite measures how long producers are held up. The longest gap of
//! acknowledged writes is measured for partitions that the struck node led and for those that it followed.
//! Before that, small disks run full in serverless mode.
//!
//! `disks [ROUNDS]`; with 0 no disk is struck. Ends with status 77 where no disk can be mounted, and prints the reason.
//!
//! `tests/run disks:bucket` is the same with tiering and encryption, and ends with a restore.

mod round;
mod serverless;

use std::env;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use tempfile::TempDir;
use weir_tests::bucket::{Storage, Tiering};
use weir_tests::cluster::{Cluster, NodeOptions};
use weir_tests::disk::{Disk, NoDisk};
use weir_tests::load::{AnyError, Load};
use weir_tests::verdict::Verdict;
use weir_tests::verified_load::VerifiedLoad;

use round::{Strike, strike};

const NODES: usize = 3;
const ROUNDS: usize = 4;
pub(crate) const TOPIC: &str = "disks";
const PARTITIONS: i32 = 12;
const PACE: Duration = Duration::from_micros(500);
/// How long the last flush and the last read may take.
const SETTLE: Duration = Duration::from_secs(120);
/// How long the cluster may take to be whole again, on a machine that others use too.
pub(crate) const RECOVERY: Duration = Duration::from_secs(60);

pub(crate) fn main(mut arguments: env::Args, storage: Storage) -> Result<ExitCode, AnyError> {
    let rounds: usize = arguments.next().map_or(Ok(ROUNDS), |text| text.parse())?;
    let dir = TempDir::new()?;
    let mut verdict = Verdict::new("disks");
    let outcome = match suite(dir.path(), storage, rounds, &mut verdict) {
        Err(error) if error.downcast_ref::<NoDisk>().is_some_and(|no_disk| !matches!(no_disk, NoDisk::Io(_))) => {
            println!("disks: {error}");
            return Ok(ExitCode::from(crate::CANNOT_RUN));
        }
        outcome => outcome,
    };
    if outcome.is_err() || verdict.is_broken() {
        println!("disks: everything is kept in {}", dir.keep().display());
    }
    outcome?;
    Ok(verdict.finish())
}

fn suite(dir: &Path, storage: Storage, rounds: usize, verdict: &mut Verdict) -> Result<(), AnyError> {
    if storage == Storage::Plain {
        serverless::run(&dir.join("serverless"), verdict)?;
    }
    if rounds == 0 {
        return Ok(());
    }
    let beside = dir.join("beside");
    run(&beside, storage, rounds, verdict, DiskContent::BesideTheFirst, &[Strike::Freeze, Strike::Fail])?;
    let alone = dir.join("alone");
    run(&alone, storage, rounds.div_ceil(2), verdict, DiskContent::Alone, &[Strike::Freeze])
}

/// Data on the disk that is struck.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DiskContent {
    /// Half of the data; the first log directory, with the metadata log, is elsewhere.
    BesideTheFirst,
    /// Everything.
    Alone,
}

impl DiskContent {
    /// Limit on the longest gap of writes to a partition that the struck node followed. Where the disk also holds the
    /// active controller's log, a new controller is needed as well: the old one keeps sending until its broker reports,
    /// after a session, that the disk does not answer.
    fn followed_bar(self) -> Duration {
        match self {
            DiskContent::BesideTheFirst => Duration::from_secs(3),
            DiskContent::Alone => Duration::from_millis(3_500),
        }
    }
}

fn run(
    dir: &Path,
    storage: Storage,
    rounds: usize,
    verdict: &mut Verdict,
    content: DiskContent,
    strikes: &[Strike],
) -> Result<(), AnyError> {
    let mut nodes = NodeOptions::combined(dir, NODES, &settings())?;
    let (tiering, mut disks, mut all_log_dirs) = (storage.tiering(dir)?, Vec::new(), Vec::new());
    for node in &mut nodes {
        std::fs::create_dir_all(&node.dir)?;
        disks.push(Disk::make(node.dir.join("disk.img"), node.dir.join("disk"), "loop")?);
        let on_disk = node.dir.join("disk/data").display().to_string();
        let log_dirs = match content {
            DiskContent::BesideTheFirst => format!("{},{on_disk}", node.data_dir().display()),
            DiskContent::Alone => on_disk,
        };
        all_log_dirs.extend(log_dirs.split(',').map(PathBuf::from));
        node.settings.push(format!("log.dirs={log_dirs}"));
        node.settings.extend(tiering.iter().flat_map(Tiering::settings));
    }
    let mut cluster = Cluster::of(nodes)?;
    let running = begin(&cluster)?;
    if let Some(tiering) = &tiering {
        tiering.switch_on(&cluster.bootstrap(), [TOPIC])?;
    }
    for number in 0..rounds {
        let kind = strikes[number % strikes.len()];
        let victim = number % cluster.len();
        strike(&mut cluster, &disks[victim], victim, &running, kind, content.followed_bar(), verdict)?;
    }
    running.end(verdict)?;
    let (bootstrap, mut lose) = (cluster.bootstrap(), || cluster.lose().map(|_| all_log_dirs.clone()));
    match tiering {
        Some(tiering) => tiering.lose_and_restore(&bootstrap, lose, NODES, verdict),
        None => Ok(lose().map(drop)?),
    }
}

fn settings() -> Vec<String> {
    let settings = ["default.replication.factor=3", "min.insync.replicas=2", "offsets.topic.num.partitions=4"];
    settings.map(str::to_owned).to_vec()
}

fn begin(cluster: &Cluster) -> Result<VerifiedLoad, AnyError> {
    let load = Load {
        bootstrap: cluster.bootstrap(),
        topic: TOPIC.to_owned(),
        partitions: PARTITIONS,
        // A node that does not answer must not fill the queue, which would hold up the records for others.
        producer: vec![("queue.buffering.max.messages", "1000000".into())],
        pace: Some(PACE),
        settle: SETTLE,
    };
    load.create_topic(i32::try_from(NODES)?, &[])?;
    cluster.watch().wait_until_whole(TOPIC, RECOVERY)?;
    VerifiedLoad::begin(load)
}
