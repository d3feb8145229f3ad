//! The directory of the metadata log (`metadata.log.dir`), if it is not one of the broker's log directories. It holds
//! that log and no partition.

use std::path::Path;

use weir_broker::process::StartError;
use weir_config::{BrokerConfig, ConfigError};
use weir_quorum::CLUSTER_METADATA_FOLDER;
use weir_storage::identity::{self, LastStop, Owner};
use weir_storage::manager::{LogManager, LogManagerConfig};

use super::disks::log_manager_config;

/// Refuses the directory if it belongs to another node, or needs another key. Called before anything is written to any directory.
pub(super) fn inspect(config: &BrokerConfig) -> Result<(), StartError> {
    let owner = Owner { node_id: config.node_id, cluster_id: None, boot_id: None };
    Ok(identity::inspect_with_keys(&config.metadata_log_dir, &owner, config.master_keys()?.as_deref())?)
}

/// Opens the directory, for a broker whose `log.dirs` are `logs`; `None` if it is one of these. Fails if one of them
/// holds the metadata log and the directory does not: a node that starts without its log would begin a new one.
pub(super) fn open(config: &BrokerConfig, logs: &LogManager) -> Result<Option<LogManager>, StartError> {
    let wanted = &config.metadata_log_dir;
    if config.log_dirs.contains(wanted) {
        return Ok(None);
    }
    if let Some(whereabouts) = missing_log(config, logs) {
        let reason = format!("this node would start empty without its metadata log, which is {whereabouts}");
        return Err(ConfigError { key: "metadata.log.dir".into(), value: wanted.display().to_string(), reason }.into());
    }
    let alone =
        LogManagerConfig { dirs: vec![wanted.clone()], cluster_id: logs.cluster_id(), ..log_manager_config(config)? };
    Ok(Some(LogManager::open(alone)?))
}

/// Where the metadata log may be, if this node must have one and the directory does not hold it. One of several
/// controllers can get the log from the others.
fn missing_log(config: &BrokerConfig, logs: &LogManager) -> Option<String> {
    let holds_it = |dir: &Path| dir.join(CLUSTER_METADATA_FOLDER).exists();
    if holds_it(&config.metadata_log_dir) {
        return None;
    }
    match config.log_dirs.iter().find(|dir| holds_it(dir)) {
        Some(dir) => Some(format!("in {}: set metadata.log.dir to that", dir.display())),
        None if config.quorum.is_some() || logs.last_stop() == LastStop::New => None,
        None => logs.cluster_id().map(|id| format!("where metadata.log.dir led when cluster {id} was made")),
    }
}
