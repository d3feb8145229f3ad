//! The node of `weir serve --temporary`: its settings, its folder, and its tie to the parent process.
//!
//! It listens only on loopback, and stores data only in a folder that this process has created. Settings that would break
//! either rule fail the start before the folder exists.

use std::fs::{self, DirBuilder};
use std::io;
use std::net::IpAddr;
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::process::parent_id;
use std::path::PathBuf;
use std::time::Duration;

use uuid::Uuid;
use weir_config::kafka_images::DEFAULTS_VARIABLE;
use weir_config::{BrokerConfig, ENVIRONMENT_PREFIX, Settings, serverless};

/// The source of this module's lines in the log.
const LOG_TARGET: &str = "weir::serve";
/// Interval between two checks of the parent's id. `PR_SET_PDEATHSIG` would already fire at the end of the parent's thread.
const PARENT_POLL: Duration = Duration::from_millis(50);
/// After a failed start, a thread of the node may still add a file during the removal.
const MAX_REMOVAL_RETRIES: usize = 3;

/// Values of the keys that the user does not set. A node without a quorum has no listener for controllers.
const DEFAULTS: [(&str, &str); 11] = [
    ("listeners", "PLAINTEXT://127.0.0.1:0"),
    ("http.listener", "127.0.0.1:0"),
    ("web.listener", "127.0.0.1:0"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("group.streams.initial.rebalance.delay.ms", "0"),
    ("group.consumer.assignment.interval.ms", "0"),
    ("group.share.assignment.interval.ms", "0"),
    ("group.streams.assignment.interval.ms", "0"),
    ("log.flush.unreplicated.enable", "false"),
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
];

const OWN_FOLDER: &str = "writes only into a folder that it creates and removes";
const SINGLE_NODE: &str = "is a cluster of one node";
const ON_LOOPBACK: &str = "is reached only at its own addresses on loopback";

/// Keys that must have no value, each with the rule that it would break.
const REJECTED: [(&str, &str); 9] = [
    ("log.dirs", OWN_FOLDER),
    ("log.dir", OWN_FOLDER),
    ("metadata.log.dir", OWN_FOLDER),
    ("audit.log.file", OWN_FOLDER),
    ("bucket.url", OWN_FOLDER),
    ("delivery.directories", OWN_FOLDER),
    ("controller.quorum.voters", SINGLE_NODE),
    ("controller.quorum.bootstrap.servers", SINGLE_NODE),
    ("advertised.listeners", ON_LOOPBACK),
];

/// The reason why a temporary node does not start.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TemporaryError {
    #[error(
        "{key} conflicts with --temporary, because a temporary broker {rule}; remove the setting from the command line, \
         the configuration file or the variable {}, or start without --temporary",
        variable(key)
    )]
    Conflict { key: &'static str, rule: &'static str },
    #[error(
        "the container image's data folder and addresses conflict with --temporary; unset {}, or start without --temporary",
        DEFAULTS_VARIABLE
    )]
    Image,
    #[error("--temporary reads the configuration file twice, and it has changed; give a regular file, not a pipe")]
    ChangedFile,
    #[error("{0:?} cannot be a value of log.dirs; set TMPDIR to a path in UTF-8 without commas and placeholders")]
    UnusablePath(PathBuf),
    #[error("cannot create the temporary folder {path:?}: {source}; set TMPDIR to a writable folder")]
    Create { path: PathBuf, source: io::Error },
}

/// A temporary node's parent, and the path of its folder, which need not exist yet.
pub(crate) struct Temporary {
    parent_id: u32,
    path: PathBuf,
}

impl Temporary {
    pub(crate) fn of_this_process() -> Self {
        let path = std::env::temp_dir().join(format!("weir-temporary-{}", Uuid::new_v4().simple()));
        Self { parent_id: parent_id(), path: std::path::absolute(&path).unwrap_or(path) }
    }

    /// The settings to add to those that the user has `given`, as `KEY=VALUE`.
    pub(crate) fn overrides(&self, given: &Settings) -> Result<Vec<String>, TemporaryError> {
        if std::env::var_os(DEFAULTS_VARIABLE).is_some() {
            return Err(TemporaryError::Image);
        }
        // Serverless mode derives a quorum, so it is checked first.
        if given.flag(serverless::ENABLE) {
            return Err(TemporaryError::Conflict { key: "serverless.enable", rule: SINGLE_NODE });
        }
        let has_value = |key: &str| given.set(key).is_some_and(|value| !value.is_empty());
        if let Some((key, rule)) = REJECTED.into_iter().find(|(key, _)| has_value(key)) {
            return Err(TemporaryError::Conflict { key, rule });
        }
        let unset = DEFAULTS.into_iter().filter(|(key, _)| given.set(key).is_none());
        let dirs = ["log.dirs", "metadata.log.dir"].map(|key| format!("{key}={}", self.log_dir().display()));
        Ok(unset.map(|(key, value)| format!("{key}={value}")).chain(dirs).collect())
    }

    /// Checks the node's directories and addresses, and creates the folder. Fails if the path exists.
    pub(crate) fn create_folder(&self, config: &BrokerConfig) -> Result<Folder, TemporaryError> {
        check_loopback(config)?;
        let path = self.path.clone();
        // A comma would split the path into two directories outside the folder.
        if config.directories() != [self.log_dir()] {
            return Err(TemporaryError::UnusablePath(path));
        }
        match DirBuilder::new().mode(0o700).create(&path) {
            Ok(()) => Ok(Folder(path)),
            Err(source) => Err(TemporaryError::Create { path, source }),
        }
    }

    /// One level down, because a new node warns of data beside its directory, such as another temporary node's.
    fn log_dir(&self) -> PathBuf {
        self.path.join("data")
    }
}

/// A folder that this process has created. Dropping it removes the folder.
pub(crate) struct Folder(PathBuf);

impl Folder {
    pub(crate) fn path(&self) -> String {
        self.0.display().to_string()
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let mut removed = fs::remove_dir_all(&self.0);
        for _ in 0..MAX_REMOVAL_RETRIES {
            removed = removed.or_else(|_| fs::remove_dir_all(&self.0));
        }
        if let Err(error) = removed
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!(target: LOG_TARGET, %error, folder = %self.path(), "the temporary folder cannot be removed");
        }
    }
}

/// Resolves when the parent of a temporary node has ended. For any other node it never resolves, and sets no timer.
pub(crate) async fn parent_ended(temporary: Option<&Temporary>) {
    let Some(temporary) = temporary else { return std::future::pending().await };
    while parent_id() == temporary.parent_id {
        tokio::time::sleep(PARENT_POLL).await;
    }
}

fn check_loopback(config: &BrokerConfig) -> Result<(), TemporaryError> {
    let kafka = config.all_listeners().map(|listener| ("listeners", listener.host.as_str()));
    let web = config.web.as_ref().map(|web| ("web.listener", &*web.address.host));
    let http = config.http_listener.as_deref().map(|text| text.rsplit_once(':').map_or(text, |(host, _)| host));
    let mut hosts = kafka.chain(web).chain(http.map(|host| ("http.listener", host)));
    match hosts.find(|(_, host)| !is_loopback(host)) {
        Some((key, _)) => Err(TemporaryError::Conflict { key, rule: ON_LOOPBACK }),
        None => Ok(()),
    }
}

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// The environment variable that sets `key`.
fn variable(key: &str) -> String {
    format!("{ENVIRONMENT_PREFIX}{}", key.replace('.', "_").to_ascii_uppercase())
}
