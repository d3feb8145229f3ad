//! The reasons why a node does not start, each with a message that says what to do.

use std::io;
use std::path::{Path, PathBuf};

use weir_config::ConfigError;
use weir_quorum::StartError as ControllerError;
use weir_storage::identity::IdentityError;
use weir_storage::manager::OpenError;

use crate::net::BindError;

/// The reason why a node does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A setting is wrong.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A listener cannot be bound.
    #[error(transparent)]
    Bind(#[from] BindError),
    /// A part of the node has an error of its own, such as TLS settings that cannot be used.
    #[error(transparent)]
    Part(Box<dyn std::error::Error + Send + Sync>),
    /// The HTTP listener cannot be bound.
    #[error(
        "cannot serve metrics and health on http.listener={address}: {source}; set another, or none with http.listener="
    )]
    Http {
        /// The address.
        address: String,
        /// The system's error.
        source: io::Error,
    },
    /// The web listener cannot be bound.
    #[error("cannot listen on web.listener={address}: {source}; set another, or none with web.listener=")]
    Web {
        /// The address.
        address: String,
        /// The system's error.
        source: io::Error,
    },
    /// A log directory belongs to another user, and this one may not write there.
    #[error("{}", explain_owner(path, folder, *owner, *user, std::env::var_os("KUBERNETES_SERVICE_HOST").is_some()))]
    OtherUsers {
        /// The log directory.
        path: PathBuf,
        /// The directory itself, or the folder in which it is to be created.
        folder: PathBuf,
        /// The id of that folder's owner.
        owner: u32,
        /// The id of this process's user.
        user: u32,
    },
    /// All directories are new, and this node's data is in the image's former data directory.
    #[error(
        "this node would start without data in {dirs}, though its data is in {}, where the image used to \
         keep it: to use that data, set {setting} to {}; to start without it, move {} away",
        data.display(), data.display(), data.display()
    )]
    DataElsewhere {
        /// The directories of this node.
        dirs: String,
        /// The directory with its data.
        data: PathBuf,
        /// The setting to change.
        setting: String,
    },
    /// The settings are those of one of several brokers that find each other through ZooKeeper.
    #[error(
        "this is one of several brokers ({signs}) that meet at ZooKeeper, which Weir does not use: each would be a cluster by itself. \
         For one cluster, give every broker KAFKA_PROCESS_ROLES=broker,controller, KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER, a \
         listener CONTROLLER://:9093 and the same controller.quorum.voters, such as \
         KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093. If this is the only broker, remove {named_by}"
    )]
    OneOfSeveralBrokers {
        /// The variable or key that names ZooKeeper.
        named_by: String,
        /// The settings that only a cluster of several brokers has.
        signs: String,
    },
    /// The log directories cannot be opened.
    #[error(transparent)]
    Logs(#[from] OpenError),
    /// A directory or its `meta.properties` cannot be written.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The metadata log cannot be opened or led.
    #[error(transparent)]
    Controller(#[from] ControllerError),
    /// The controller refused this broker.
    #[error("the controller rejected the registration of this broker: {0}")]
    Registration(String),
    /// The node was told to stop before its start was complete.
    #[error("stopped before the broker was up")]
    Interrupted,
    /// The settings of the bucket cannot be used.
    #[error(transparent)]
    Bucket(weir_bucket::BucketError),
    /// A new node has no master key, and its bucket is encrypted.
    #[error(
        "the bucket of bucket.url is encrypted, and this node has no master key; give it the cluster's key, as in encryption.key.file, or give each cluster a prefix of its own"
    )]
    BucketNeedsKey,
    /// A thread cannot be started.
    #[error("cannot start a thread: {0}; raise the limit of processes (ulimit -u)")]
    Thread(#[source] io::Error),
}

/// Says whose the `folder` is, and how the log directory `path` becomes usable. A directory that is yet to be created is
/// made first, because the folder around it may hold the data of others.
fn explain_owner(path: &Path, folder: &Path, owner: u32, user: u32, is_in_kubernetes: bool) -> String {
    let (path, is_there) = (path.display(), path == folder);
    let (cannot, command) = if is_there {
        ("use", format!("chown -R {user} {path}"))
    } else {
        ("create", format!("mkdir -p {path} && chown {user} {path}"))
    };
    let remedy = if is_in_kubernetes {
        format!("set fsGroup: {user} or runAsUser: {owner} in the pod's securityContext")
    } else {
        format!(
            "run `{command}` (for a container on the host, with the directory that is mounted there), or run Weir as user \
         {owner} (a container with `--user {owner}`)"
        )
    };
    let folder = folder.display();
    format!(
        "cannot {cannot} the log directory {path}: {folder} belongs to user {owner}, and Weir runs as user {user}; {remedy}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_log_directory_itself_is_to_be_given_away() {
        let told = |folder: &str| explain_owner(Path::new("/data/weir"), Path::new(folder), 0, 1000, false);
        assert!(told("/data/weir").contains("cannot use") && told("/data/weir").contains("`chown -R 1000 /data/weir`"));
        let missing = told("/");
        assert!(missing.contains("cannot create") && !missing.contains("-R"), "{missing}");
        assert!(missing.contains("`mkdir -p /data/weir && chown 1000 /data/weir`"), "{missing}");
    }

    #[test]
    fn a_pod_is_told_its_own_remedy() {
        let path = Path::new("/data/weir");
        let told = explain_owner(path, path, 10001, 1000, true);
        assert!(told.ends_with("; set fsGroup: 1000 or runAsUser: 10001 in the pod's securityContext"), "{told}");
    }
}
