//! Notices that a controller's metadata may have gone back in time, and holds deletions if they become the cluster's.
//!
//! The event is noted in the file `.weir-step-back` of the metadata directory, as its format version and its name, because the
//! start may be interrupted while it waits for the quorum. If another controller leads then, its metadata count instead.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::PathBuf;

use weir_broker::cluster::deletion_hold;
use weir_broker::process::StartError;
use weir_client::one_thread_runtime;
use weir_config::BrokerConfig;
use weir_config::in_metadata::layers;
use weir_controller::decide::HoldDeletionsRequest;
use weir_controller::image::StepBack;
use weir_quorum::{Controller, SubmitError};
use weir_storage::identity::is_copy;

const FILE: &str = ".weir-step-back";
const VERSION: u32 = 1;

/// The reason why a step back cannot be recorded.
#[derive(Debug, thiserror::Error)]
enum StepBackError {
    #[error("cannot change {path}: {source}")]
    File { path: PathBuf, source: io::Error },
    #[error("cannot hold deletions after a rollback: {0}; start the node again")]
    Controller(SubmitError),
}

impl From<StepBackError> for StartError {
    fn from(error: StepBackError) -> Self {
        Self::Part(Box::new(error))
    }
}

/// Runs `open`, which locks the node's directories and erases the traces of a copy, and notes such a copy.
pub(super) fn noting_a_copy<T>(
    config: &BrokerConfig,
    open: impl FnOnce() -> Result<T, StartError>,
) -> Result<T, StartError> {
    let is_copy = config.roles.controller && is_copy(&config.metadata_log_dir);
    let opened = open()?;
    if is_copy {
        note(config, StepBack::CopiedDisk)?;
    }
    Ok(opened)
}

/// Notes an event for the next start.
pub(super) fn note(config: &BrokerConfig, cause: StepBack) -> Result<(), StartError> {
    let path = config.metadata_log_dir.join(FILE);
    let written = File::create(&path).and_then(|mut file| {
        writeln!(file, "{VERSION} {}", cause.name())?;
        file.sync_all()?;
        File::open(&config.metadata_log_dir)?.sync_all()
    });
    Ok(written.map_err(|source| StepBackError::File { path, source })?)
}

/// Holds deletions if an event is noted and this node leads the quorum. Called before any log is opened.
pub(super) fn settle(config: &BrokerConfig, controller: &Controller) -> Result<(), StartError> {
    let path = config.metadata_log_dir.join(FILE);
    let Ok(noted) = fs::read_to_string(&path) else { return Ok(()) };
    if controller.active_controller() == Some(controller.node_id()) {
        let cause = noted.split_whitespace().nth(1).and_then(StepBack::named).unwrap_or(StepBack::CopiedDisk);
        let hold = deletion_hold::from_now(cause, layers(config.node_id, &config.settings, &controller.image()));
        let runtime = one_thread_runtime().map_err(StartError::Thread)?;
        match runtime.block_on(controller.submit(HoldDeletionsRequest::Begin(hold).into())) {
            // Another controller leads by now, and has made the same decision for its own disk.
            Ok(_) | Err(SubmitError::NotController { .. }) => {}
            Err(error) => return Err(StepBackError::Controller(error).into()),
        }
        if let Some(note) = deletion_hold::note(&controller.image()) {
            tracing::warn!("{}. {} Next: {}", note.what, note.effect, note.next);
        }
    }
    Ok(fs::remove_file(&path).map_err(|source| StepBackError::File { path, source })?)
}
