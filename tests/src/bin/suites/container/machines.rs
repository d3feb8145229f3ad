//! Processes of `weir` for the instances that a model of Kubernetes or of a webhook has. Like a kubelet, it restarts
//! those that end.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use weir_tests::process::Process;
use weir_tests::weir;
use weir_wait::PATIENCE;

use super::scaling::Source;

const LOOK_EVERY: Duration = Duration::from_millis(50);
/// Time for which a killed broker stays away, so that the cluster misses it.
const RESTART_PAUSE: Duration = Duration::from_secs(1);

/// The settings of each instance, as `key=value`, by its `node.id` and handle.
pub(super) type Wanted = BTreeMap<(i32, String), Vec<String>>;

struct Machine {
    process: Process,
    killed: Option<Instant>,
}

/// The processes, with their disks below one directory.
pub(super) struct Machines {
    dir: PathBuf,
    running: Mutex<BTreeMap<(i32, String), Machine>>,
}

impl Machines {
    /// Follows `wanted` for as long as `work` runs.
    pub(super) fn during(
        dir: &Path,
        wanted: impl Fn() -> Wanted,
        work: impl FnOnce(&Machines) + Send,
    ) -> io::Result<()> {
        fs::create_dir_all(dir.join("disks"))?;
        let machines = Machines { dir: dir.to_owned(), running: Mutex::default() };
        thread::scope(|scope| {
            let work = scope.spawn(|| work(&machines));
            while !work.is_finished() {
                machines.follow(&wanted())?;
                thread::sleep(LOOK_EVERY);
            }
            Ok(())
        })
    }

    fn running(&self) -> MutexGuard<'_, BTreeMap<(i32, String), Machine>> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn follow(&self, wanted: &Wanted) -> io::Result<()> {
        let disk = |handle: &str| self.dir.join("disks").join(handle);
        let mut running = self.running();
        for ((_, handle), mut machine) in running.extract_if(.., |instance, _| !wanted.contains_key(instance)) {
            machine.process.stop(PATIENCE)?;
            fs::remove_dir_all(disk(&handle))?;
        }
        running.retain(|_, machine| machine.killed.is_none_or(|killed| killed.elapsed() < RESTART_PAUSE));
        for (instance @ (broker, handle), settings) in wanted {
            if !running.contains_key(instance) {
                let mut command = weir::serve();
                command.args(settings.iter().flat_map(|setting| ["-o", setting]));
                command.arg("-o").arg(format!("log.dirs={}", disk(handle).display()));
                let process = Process::start(&mut command, &self.dir.join(format!("{broker}.log")))?;
                running.insert(instance.clone(), Machine { process, killed: None });
            }
        }
        Ok(())
    }
}

impl Source for Machines {
    fn kill(&self, broker: i32) -> io::Result<()> {
        for (_, machine) in self.running().iter_mut().filter(|((id, _), _)| *id == broker) {
            machine.process.kill()?;
            machine.killed = Some(Instant::now());
        }
        Ok(())
    }

    fn remains(&self) -> io::Result<String> {
        fs::read_dir(self.dir.join("disks"))?.map(|disk| Ok(format!("{}\n", disk?.path().display()))).collect()
    }
}
