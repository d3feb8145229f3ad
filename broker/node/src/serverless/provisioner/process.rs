//! Brokers as processes of this machine.
//!
//! ```text
//! <a place of `folders`>/<cluster id>/<node id>/data       its log directory
//!                                               log        its standard error
//!                                               instance   a random name: the handle
//!                                               lock       its process id; locked for as long as it runs
//!                                               starter    locked for as long as the node runs that started it
//! ```
//!
//! The lock is the process's standard output, so the kernel releases it however the process ends. No broker outlives the
//! last node (`tether`). One that outlives its starter is outdated, because that node may be back with another program or
//! other settings. Settings go through the environment, because they may hold passwords.

mod folders;
mod tether;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rustix::process::{Pid, Signal, kill_process};
use weir_config::serverless::is_only_node;
use weir_config::settings::environment_variable;
use weir_config::{BrokerConfig, ConfigError, ENVIRONMENT_PREFIX};
use weir_private::troubles::Trouble;
use weir_protocol::ids::BrokerId;

use super::strangers::kept_disks;
use super::{Call, Customer, Instance, Order, Provisioner, Roster};
use folders::{DATA, Folders, has_unknown_logs, set_aside};
use tether::Tether;

const STARTER: &str = "starter";
/// Time that a broker gets to stop before it is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval between checks whether it has.
const STOP_POLL: Duration = Duration::from_millis(10);
/// Size from which a broker's log is begun anew at its next start.
const MAX_LOG_BYTES: u64 = 10 << 20;

/// The provisioner.
pub(super) struct Processes {
    program: PathBuf,
    folders: Folders,
    /// `None` on the only node of a cluster.
    tether: Option<Tether>,
    /// The processes that this node has started, each with the lock of its starter.
    children: Mutex<BTreeMap<BrokerId, (Child, File)>>,
    roster: Mutex<Roster>,
}

impl Processes {
    pub(super) fn new(config: &BrokerConfig, customer: &Customer) -> Result<Self, ConfigError> {
        let wrong = |reason| ConfigError { key: "serverless.provisioner".into(), value: "process".into(), reason };
        if !config.roles.broker {
            return Err(wrong("Added processes copy this node's listeners, so it must be a broker too".to_owned()));
        }
        let program = std::env::current_exe().map_err(|error| wrong(format!("This program is not found: {error}")))?;
        let folders = Folders::new(config, &customer.cluster_id)?;
        let has_peers = config.quorum.is_some() && !is_only_node(config);
        let tether = has_peers.then(|| Tether::new(folders.home())).transpose();
        let tether = tether.map_err(|error| {
            wrong(format!("{}: {error}; serverless.process.dir names another folder", folders.home().display()))
        })?;
        tracing::info!(
            "added brokers are processes of this machine, which is for trying the mode out: they share its cores and \
             disks, and fail with it. Another --provisioner adds machines"
        );
        Ok(Self { program, folders, tether, children: Mutex::default(), roster: Mutex::default() })
    }

    fn instances(&self) -> io::Result<Vec<Instance>> {
        let instance = |broker| {
            let folder = self.folders.of(broker);
            let is_running = lock(&folder)?.is_none();
            Ok(Instance { broker, handle: handle(&folder), is_running, is_outdated: is_running && is_orphan(&folder) })
        };
        self.folders.brokers()?.into_iter().map(instance).collect()
    }

    /// Starts the broker unless it runs. Returns the last words of its last process, if that failed.
    fn spawn(&self, order: &Order) -> io::Result<Option<String>> {
        let folder = self.folders.of(order.broker);
        fs::create_dir_all(&folder)?;
        let Some(mut lock) = lock(&folder)? else { return Ok(None) };
        lock.set_len(0)?;
        if handle(&folder).is_empty() {
            fs::write(folder.join("instance"), uuid::Uuid::new_v4().to_string())?;
        }
        let log = File::options().create(true).append(true).open(folder.join("log"))?;
        if log.metadata()?.len() > MAX_LOG_BYTES {
            log.set_len(0)?;
        }
        let has_failed = self.collect(order.broker).is_some_and(|code| code != 0);
        let last_words = has_failed.then(|| last_line(&folder.join("log")));
        let starter = take_over(&folder)?;
        let mut command = Command::new(&self.program);
        let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
        for name in names.filter(|name| name.starts_with(ENVIRONMENT_PREFIX) && name != "WEIR_LOG") {
            command.env_remove(name);
        }
        command.envs(order.settings.iter().map(|(key, value)| (environment_variable(key), value)));
        command.env(environment_variable("log.dirs"), folder.join(DATA));
        // In a group of its own, Ctrl-C reaches it only through this node, which is still there to let it go.
        tether::tie(command.arg("serve").process_group(0), self.tether.as_ref());
        let child = command.stdin(Stdio::piped()).stdout(lock.try_clone()?).stderr(log).spawn()?;
        let id = child.id();
        self.children.lock().insert(order.broker, (child, starter));
        tracing::info!(broker = %order.broker, pid = id, folder = %folder.display(), "a broker was started");
        // If this node dies first, the process writes the id itself when its input ends.
        write!(lock, "{id}")?;
        Ok(last_words)
    }

    /// Waits for a process that has released its lock, and returns its exit code.
    fn collect(&self, broker: BrokerId) -> Option<i32> {
        self.children.lock().remove(&broker)?.0.wait().ok()?.code()
    }

    /// Stops an instance, and returns its lock; `None` if it is gone.
    async fn stop(&self, instance: &Instance) -> io::Result<Option<File>> {
        let (folder, began) = (self.folders.of(instance.broker), Instant::now());
        let mut sent = None;
        loop {
            if !folder.exists() || handle(&folder) != instance.handle {
                return Ok(None);
            }
            if let Some(lock) = lock(&folder)? {
                self.collect(instance.broker);
                return Ok(Some(lock));
            }
            // The process may be that of another controller on this machine.
            let pid =
                fs::read_to_string(folder.join("lock"))?.parse().ok().filter(|id| *id > 1).and_then(Pid::from_raw);
            let signal = if began.elapsed() < STOP_TIMEOUT { Signal::TERM } else { Signal::KILL };
            if let Some(pid) = pid.filter(|_| sent.replace(signal) != Some(signal)) {
                // It may have ended just now.
                let _ = kill_process(pid, signal);
            }
            tokio::time::sleep(STOP_POLL).await;
        }
    }

    async fn stop_and_delete(&self, instance: &Instance) -> io::Result<()> {
        let folder = self.folders.of(instance.broker);
        let was_in_service = self.roster.lock().in_service.contains(&instance.broker);
        let Some(_lock) = self.stop(instance).await? else { return Ok(()) };
        let release = move || {
            if has_unknown_logs(&folder, was_in_service)? { set_aside(&folder) } else { fs::remove_dir_all(folder) }
        };
        tokio::task::spawn_blocking(release).await?
    }

    fn failure(&self, error: &io::Error) -> String {
        format!("{}: {error}; serverless.process.dir names another folder", self.folders.home().display())
    }
}

impl Provisioner for Processes {
    fn list(&self) -> Call<'_, Vec<Instance>> {
        Box::pin(async { self.instances().map_err(|error| self.failure(&error)) })
    }

    fn start<'a>(&'a self, order: &'a Order) -> Call<'a, ()> {
        Box::pin(async {
            if order.has_replicas {
                self.folders.check_data(order.broker)?;
            }
            match self.spawn(order).map_err(|error| self.failure(&error))? {
                Some(last_words) => Err(format!("its last process ended with: {last_words}")),
                None => Ok(()),
            }
        })
    }

    fn remove<'a>(&'a self, instance: &'a Instance) -> Call<'a, ()> {
        Box::pin(async { self.stop_and_delete(instance).await.map_err(|error| self.failure(&error)) })
    }

    fn restart<'a>(&'a self, instance: &'a Instance) -> Call<'a, ()> {
        Box::pin(async {
            if is_orphan(&self.folders.of(instance.broker)) {
                tracing::info!(broker = %instance.broker, "a broker is restarted, because the node that started it has stopped");
                self.stop(instance).await.map_err(|error| self.failure(&error))?;
            }
            Ok(())
        })
    }

    fn adds_disks(&self) -> bool {
        false
    }

    fn keeps_strays(&self) -> bool {
        true
    }

    fn follow(&self, roster: Roster) {
        *self.roster.lock() = roster;
    }

    fn warning(&self) -> Option<Trouble> {
        self.folders.warning().or_else(|| kept_disks(self.folders.strays().map(|it| it.display().to_string())))
    }

    fn close(&self) {
        let (mut children, starters): (Vec<_>, Vec<_>) =
            std::mem::take(&mut *self.children.lock()).into_values().unzip();
        // The locks last until this process ends, so that no broker is restarted while this node is still stopping.
        std::mem::forget(starters);
        if self.tether.as_ref().is_some_and(|tether| !tether.release()) {
            return;
        }
        children.iter_mut().for_each(|child| drop(child.stdin.take()));
        // One that takes longer is flushing its logs, and ends by itself.
        let deadline = Instant::now() + STOP_TIMEOUT;
        while children.iter_mut().any(|child| matches!(child.try_wait(), Ok(None))) && Instant::now() < deadline {
            std::thread::sleep(STOP_POLL);
        }
    }
}

/// Takes a broker's lock; `None` while the broker runs.
fn lock(folder: &Path) -> io::Result<Option<File>> {
    let file = File::options().create(true).append(true).open(folder.join("lock"))?;
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(fs::TryLockError::WouldBlock) => Ok(None),
        Err(fs::TryLockError::Error(error)) => Err(error),
    }
}

/// Makes this node the starter of a broker. The file is new, because another node may still lock the old one.
fn take_over(folder: &Path) -> io::Result<File> {
    let path = folder.join(STARTER);
    if path.exists() {
        fs::remove_file(&path)?;
    }
    let file = File::create(path)?;
    file.lock()?;
    Ok(file)
}

/// Whether the node that started a broker has ended since.
fn is_orphan(folder: &Path) -> bool {
    File::open(folder.join(STARTER)).is_ok_and(|file| file.try_lock_shared().is_ok())
}

/// The handle of a broker's folder; empty if a start or a removal was cut off.
fn handle(folder: &Path) -> String {
    fs::read_to_string(folder.join("instance")).unwrap_or_default()
}

fn last_line(log: &Path) -> String {
    let log = fs::read(log).unwrap_or_default();
    String::from_utf8_lossy(&log).lines().next_back().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;
    use weir_config::Settings;

    use super::*;

    /// Removes a stopped broker whose log directory has `log`, and returns whether that log is kept.
    async fn keeps(log: &str, is_in_service: bool) -> bool {
        let (dir, broker) = (TempDir::new().unwrap(), BrokerId(5000));
        let pairs = [format!("log.dirs={}", dir.path().join("data").display())];
        let config = BrokerConfig::new(Settings::load(None, std::iter::empty(), &pairs).unwrap().0).unwrap();
        let processes = Processes::new(&config, &Customer { cluster_id: "c".into(), first_id: broker }).unwrap();
        fs::create_dir_all(processes.folders.of(broker).join(DATA).join(log)).unwrap();
        processes
            .follow(Roster { in_service: is_in_service.then_some(broker).into_iter().collect(), ..Roster::default() });
        processes.remove(&processes.list().await.unwrap()[0]).await.unwrap();
        assert_eq!(processes.list().await.unwrap(), []);
        let mut left = fs::read_dir(processes.folders.home()).unwrap().map(|entry| entry.unwrap().path());
        let is_kept = left.any(|folder| folder.join(DATA).join(log).exists());
        assert_eq!(processes.warning().is_some_and(|it| it.what.contains("/c/5000.")), is_kept);
        is_kept
    }

    #[tokio::test]
    async fn a_removal_keeps_logs_that_the_metadata_may_have_forgotten() {
        assert!(keeps("orders-0", false).await);
        assert!(keeps("orders-0.1f-stray", true).await);
        assert!(!keeps("orders-0", true).await);
        assert!(!keeps("orders-0.1f-delete", false).await);
        assert!(!keeps("__cluster_metadata-0", false).await);
    }
}
