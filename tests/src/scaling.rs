//! A cluster in serverless mode from outside: its own explanation of its size, its settings, and the processes that it
//! has added.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rand::RngExt;
use rand::seq::IteratorRandom;
use rustix::process::{Pid, Signal, kill_process};
use weir_controller::autoscale::Status;
use weir_controller::decide::ApiError;
use weir_private::framing;
use weir_private::numbers::PrivateApi;
use weir_wait::{matching, try_until};

use crate::process::complaints;
use crate::wire::Wire;

/// A serverless cluster whose added brokers are processes.
#[derive(Clone, Debug)]
pub struct Scaling {
    addresses: Vec<String>,
    dir: PathBuf,
}

impl Scaling {
    /// The settings that turn the mode on, with the added brokers below `dir`.
    pub fn settings(dir: &Path) -> Vec<String> {
        vec!["serverless.enable=true".to_owned(), format!("serverless.process.dir={}", dir.join("added").display())]
    }

    /// The cluster that was started with those settings.
    pub fn new(bootstrap: &str, dir: &Path) -> Scaling {
        Scaling { addresses: bootstrap.split(',').map(str::to_owned).collect(), dir: dir.join("added") }
    }

    fn connect(&self) -> io::Result<Wire> {
        let mut wires = self.addresses.iter().map(|address| Wire::connect(address));
        wires.find_map(Result::ok).ok_or_else(|| io::Error::other("no node answers"))
    }

    /// The active controller's explanation.
    pub fn status(&self) -> io::Result<Status> {
        let mut wire = self.connect()?;
        wire.stream().write_all(&framing::encode(PrivateApi::Autoscale, 0, 1, &[]).unwrap_or_default())?;
        let answer = wire.read_answer()?;
        let answer: Result<Status, ApiError> =
            serde_json::from_slice(answer.get(size_of::<i32>()..).unwrap_or_default())?;
        answer.map_err(io::Error::other)
    }

    /// Sets a key for all brokers.
    pub fn set(&self, key: &str, value: impl ToString) -> io::Result<()> {
        self.connect()?.set_cluster_config(key, &value.to_string())
    }

    /// Waits for a status that `is_reached`; past `patience`, the error shows the last one.
    pub fn wait_for(&self, patience: Duration, mut is_reached: impl FnMut(&Status) -> bool) -> io::Result<Status> {
        try_until(patience, || matching(self.status()?, &mut is_reached))
    }

    /// Waits until the cluster wants a number of brokers that `is_meant`, and [has settled](has_settled) on it.
    pub fn wait_for_size(&self, patience: Duration, is_meant: impl Fn(usize) -> bool) -> io::Result<Status> {
        self.wait_for(patience, |status| is_meant(status.target) && has_settled(status))
    }

    /// The folder of each added broker, by its id.
    pub fn folders(&self) -> BTreeMap<i32, PathBuf> {
        let entries = |dir: PathBuf| fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
        let with_id = |folder: PathBuf| Some((folder.file_name()?.to_str()?.parse().ok()?, folder));
        entries(self.dir.clone()).flat_map(entries).filter_map(with_id).collect()
    }

    /// The process of each added broker that runs, by its id.
    pub fn pids(&self) -> BTreeMap<i32, u32> {
        let pid = |(id, folder): (i32, PathBuf)| {
            let lock = folder.join("lock").canonicalize().ok()?;
            let pid: u32 = fs::read_to_string(&lock).ok()?.parse().ok()?;
            // Its standard output is the lock, which tells it from another process with that id.
            (fs::read_link(format!("/proc/{pid}/fd/1")).ok()? == lock).then_some((id, pid))
        };
        self.folders().into_iter().filter_map(pid).collect()
    }

    /// Kills an added broker, if one runs, and returns its id.
    pub fn kill_any(&self, random: &mut impl RngExt) -> Option<i32> {
        let (id, pid) = self.pids().into_iter().choose(random)?;
        kill_process(Pid::from_raw(pid as i32)?, Signal::KILL).ok().map(|()| id)
    }

    /// Lines in the logs of the present added brokers that contain one of `not_well`.
    pub fn complaints(&self, not_well: &[&str]) -> Vec<String> {
        // A broker's folder may be deleted meanwhile.
        let of_broker =
            |(id, folder): (i32, PathBuf)| complaints(format!("broker {id}"), &folder.join("log"), not_well).ok();
        self.folders().into_iter().filter_map(of_broker).flatten().collect()
    }
}

/// Whether the cluster has the brokers that it wants and no others, each with replicas, and nothing moves.
pub fn has_settled(status: &Status) -> bool {
    let serve =
        status.brokers.iter().all(|it| it.in_service && it.replicas > 0 && ["fixed", "serving"].contains(&&*it.stage));
    serve && status.brokers.len() == status.target && status.moving_partitions == 0
}
