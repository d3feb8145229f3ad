//! The master keys with which `weir log` reads encrypted data. They come from the same places as those of a node.

use std::cell::OnceCell;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use weir_config::encryption::KeySource;
use weir_storage::encryption::{KeyError, MasterKeys};
use weir_storage::inspect::{Access, Target, TargetError};

use super::BadTarget;
use crate::error::{CommandError, Failure};

/// Holds the keys themselves. An option would show them in the list of processes.
const KEY_VARIABLE: &str = "WEIR_ENCRYPTION_KEY";

/// Time limit of `--key-command`, as a node's default.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

/// The remedy if no key is given, or a wrong one.
pub(super) const GIVE_KEYS: &str = "give the node's master keys with --key-file, --key-command or WEIR_ENCRYPTION_KEY";

#[derive(Debug, Args)]
pub(super) struct Keys {
    /// The file with the master keys, for encrypted data. WEIR_ENCRYPTION_KEY may hold the keys instead.
    #[arg(long, value_name = "FILE", env = "WEIR_ENCRYPTION_KEY_FILE", hide_env_values = true)]
    key_file: Option<PathBuf>,
    /// A command that prints the master keys.
    #[arg(long, value_name = "COMMAND", env = "WEIR_ENCRYPTION_KEY_COMMAND", hide_env_values = true)]
    key_command: Option<String>,
    #[arg(skip)]
    read: OnceCell<Option<Arc<MasterKeys>>>,
}

/// The source of the master keys gives none.
#[derive(Debug, thiserror::Error)]
#[error("cannot read the master keys. {0}")]
struct Unreadable(String);

impl Failure for Unreadable {}

impl Keys {
    /// Access to the files of `target`. The keys are read only for a directory that needs them.
    pub(super) fn access(&self, target: &Target) -> Result<Access, CommandError> {
        match target.access_with(None) {
            Err(TargetError::Key { source: KeyError::Missing { .. }, .. }) => {
                Ok(target.access_with(self.get()?.map(Arc::as_ref)).map_err(BadTarget)?)
            }
            other => Ok(other.map_err(BadTarget)?),
        }
    }

    /// The keys, if a source is given. It is read once.
    pub(super) fn get(&self) -> Result<Option<&Arc<MasterKeys>>, CommandError> {
        if let Some(keys) = self.read.get() {
            return Ok(keys.as_ref());
        }
        let source = self.key_file.clone().map(KeySource::File);
        let source = source.or_else(|| Some(KeySource::Command(self.key_command.clone()?, COMMAND_TIMEOUT)));
        let source = source.or_else(|| std::env::var(KEY_VARIABLE).ok().map(KeySource::Text));
        let keys = source.map(|source| source.read().map(Arc::new)).transpose().map_err(Unreadable)?;
        Ok(self.read.get_or_init(|| keys).as_ref())
    }
}
