//! A cluster whose nodes are restarted one after the other, as in an upgrade.
//!
//! Without idempotence, a change of leader can double or lose records, in Kafka too. So a driver holds the restarts back
//! during such writes. The lock is a folder, which every language can create atomically.

use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{fs, thread};

use weir_tests::cluster::Cluster;
use weir_wait::PATIENCE;

use super::AnyError;

/// Time from the end of one restart to the beginning of the next: longer than the sessions of the drivers' groups. A
/// coordinator that has just moved does not hear that a member leaves, and each new coordinator gives the member a full
/// session again, as Kafka's does.
const PACE: Duration = Duration::from_secs(10);
/// The longest time for which a driver may hold the lock.
const MAX_HOLD: Duration = Duration::from_secs(180);
const LOCK_POLL: Duration = Duration::from_millis(20);

/// The lock of the cluster in `dir`. Drivers get it as `RESTART_LOCK`.
pub(super) fn lock_in(dir: &Path) -> PathBuf {
    dir.join("restart.lock")
}

/// The cluster, and the thread that restarts its nodes, where they are restarted.
pub(crate) struct Restarts {
    cluster: Arc<Mutex<Cluster>>,
    lock: PathBuf,
    under_way: Option<UnderWay>,
}

struct UnderWay {
    stop: mpsc::Sender<()>,
    thread: thread::JoinHandle<Result<u32, String>>,
}

impl Restarts {
    /// A cluster whose nodes are not restarted yet.
    pub(crate) fn new(cluster: Cluster, dir: &Path) -> Restarts {
        Restarts { cluster: Arc::new(Mutex::new(cluster)), lock: lock_in(dir), under_way: None }
    }

    /// Restarts one node after the other from now on.
    pub(crate) fn begin(&mut self) {
        let (stop, stopped) = mpsc::channel();
        let struck = Arc::clone(&self.cluster);
        let lock = self.lock.clone();
        let thread = thread::spawn(move || {
            let mut restarts = 0;
            while stopped.recv_timeout(PACE) == Err(RecvTimeoutError::Timeout) {
                let mut cluster = struck.lock().unwrap_or_else(PoisonError::into_inner);
                let index = restarts as usize % cluster.len();
                holding(&lock, || restart(&mut cluster, index))
                    .map_err(|error| format!("restart {restarts} of node {}: {error}", index + 1))?;
                restarts += 1;
            }
            Ok(restarts)
        });
        self.under_way = Some(UnderWay { stop, thread });
    }

    pub(crate) fn log_tails(&self, lines: usize) -> String {
        let mut cluster = self.cluster.lock().unwrap_or_else(PoisonError::into_inner);
        let tails: Vec<String> = (0..cluster.len()).map(|index| cluster.node(index).log_tail(lines)).collect();
        tails.join("\n--\n")
    }

    /// Stops the restarts, and ends the cluster; an error if a node did not come back.
    pub(crate) fn end(self) -> Result<(), AnyError> {
        let Some(UnderWay { stop, thread }) = self.under_way else { return Ok(()) };
        // This fails if the thread has ended; its error is returned below.
        let _ = stop.send(());
        let restarts = thread.join().map_err(|_| "the thread that restarts died")??;
        println!("{restarts} restarts of nodes while the drivers ran");
        match restarts {
            0 => Err("the drivers ended before a node was restarted".into()),
            _ => Ok(()),
        }
    }
}

fn holding(lock: &Path, work: impl FnOnce() -> Result<(), AnyError>) -> Result<(), AnyError> {
    let deadline = Instant::now() + MAX_HOLD;
    while let Err(error) = fs::create_dir(lock) {
        if deadline < Instant::now() {
            return Err(format!("cannot take {}: {error}", lock.display()).into());
        }
        thread::sleep(LOCK_POLL);
    }
    let outcome = work();
    fs::remove_dir(lock)?;
    outcome
}

fn restart(cluster: &mut Cluster, index: usize) -> Result<(), AnyError> {
    let began = Instant::now();
    cluster.node(index).stop()?;
    cluster.node(index).start(PATIENCE)?;
    // The next restart waits until every partition is whole, so that none is ever left without two replicas.
    cluster.watch().wait_until_all_whole(PATIENCE)?;
    println!("restarted node {} in {:.2} s", index + 1, began.elapsed().as_secs_f64());
    Ok(())
}
