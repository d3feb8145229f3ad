//! `weir recover-quorum`: makes a node that does not run the only voter of its metadata quorum (see
//! `weir_quorum`).

use std::collections::BTreeSet;

use weir_broker::process::StartError;
use weir_config::{BrokerConfig, ConfigError, key};
use weir_controller::image::StepBack;
use weir_protocol::ids::BrokerId;
use weir_quorum::{Controller, SoleVoterError};
use weir_storage::manager::{LogManager, LogManagerConfig};

use super::disks::log_manager_config;
use super::{controller, metadata_dir, step_back};
use crate::server::data_dirs;

/// The reason why the quorum was not recovered.
#[derive(Debug, thiserror::Error)]
pub enum RecoverQuorumError {
    /// The node's directories cannot be opened; the node may be running.
    #[error(transparent)]
    Directories(#[from] StartError),
    /// The quorum cannot be recovered in this way, or does not need it.
    #[error(transparent)]
    Quorum(#[from] SoleVoterError),
}

/// Makes this node the only voter. `lost` names all other voters, none of which may ever come back with its metadata
/// log.
pub fn recover_quorum(config: &BrokerConfig, lost: &BTreeSet<BrokerId>) -> Result<(), RecoverQuorumError> {
    if !config.roles.controller {
        let reason = "only a controller can lead a metadata quorum".to_owned();
        let value = config.settings.text(key!("process.roles")).to_owned();
        return Err(StartError::from(ConfigError { key: "process.roles".into(), value, reason }).into());
    }
    data_dirs::look_at(config)?;
    metadata_dir::inspect(config)?;
    // The locks of the log directories keep a running node out; nothing else in them is touched.
    let logs = LogManagerConfig { background: false, ..log_manager_config(config)? };
    let logs = LogManager::open(logs).map_err(StartError::from)?;
    let metadata_logs = metadata_dir::open(config, &logs)?;
    let controller = controller::controller_config(config, metadata_logs.as_ref().unwrap_or(&logs));
    Controller::become_sole_voter(&controller, lost)?;
    Ok(step_back::note(config, StepBack::RecoveredQuorum)?)
}
