//! Opens and closes a broker's directories: those of its logs, and that of the metadata log.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::sync::Notify;
use weir_broker::process::StartError;
use weir_broker::replication::OtherReplicas;
use weir_config::{BrokerConfig, key};
use weir_private::troubles::{Facts, Severity, Trouble};
use weir_protocol::ids::BrokerEpoch;
use weir_storage::manager::{CleanerConfig, LogManager, LogManagerConfig};

use super::{data_dirs, metadata_dir};

/// The time from which an fsync is reported. It suffices for a segment of 1 GiB at 20 MB/s.
const SLOW_SYNC: Duration = Duration::from_secs(60);

/// The trouble of the directory whose fsync has waited longest, if that is too long.
pub(super) fn slow_sync(logs: &LogManager) -> Option<Trouble> {
    let (dir, waited) = logs.waiting_syncs().max_by_key(|(_, waited)| *waited)?;
    (waited >= SLOW_SYNC).then(|| Trouble {
        facts: Facts::default(),
        severity: Severity::Problem,
        what: format!("An fsync in {} has been waiting for {} s", dir.display(), waited.as_secs()),
        effect: "The disk hangs or is overloaded. Flushes, replica moves and a shutdown wait for it.".to_owned(),
        next: "check the disk with `iostat -x` and `dmesg`; if it hangs, kill the node and replace the disk".to_owned(),
    })
}

/// The directories, locked. Their logs are not recovered yet.
pub(super) struct Disks {
    pub(super) logs: Arc<LogManager>,
    /// Holds the directory of the metadata log, if it is not one of the log directories.
    metadata_logs: Option<LogManager>,
    /// Notified when a log directory goes offline.
    pub(super) failed: Arc<Notify>,
    /// Answers the log cleaner's questions about other replicas, from the moment the broker has partitions.
    pub(super) other_replicas: Arc<OnceLock<OtherReplicas>>,
}

impl Disks {
    pub(super) fn open(config: &BrokerConfig) -> Result<Self, StartError> {
        data_dirs::look_at(config)?;
        metadata_dir::inspect(config)?;
        let (failed, other_replicas) = (Arc::new(Notify::new()), Arc::new(OnceLock::new()));
        let told = failed.clone();
        let logs = Arc::new(LogManager::open(LogManagerConfig {
            on_offline: Some(Arc::new(move |_, _| told.notify_one())),
            cleaner: config.cleaner.clone(),
            cleaned_everywhere: Some(OtherReplicas::question(other_replicas.clone())),
            ..log_manager_config(config)?
        })?);
        let metadata_logs = metadata_dir::open(config, &logs)?;
        Ok(Self { logs, metadata_logs, failed, other_replicas })
    }

    /// The manager of the metadata log.
    pub(super) fn metadata(&self) -> &LogManager {
        self.metadata_logs.as_ref().unwrap_or(&self.logs)
    }

    pub(super) fn record_cluster_id(&self, id: &str) -> Result<(), StartError> {
        Ok(self.metadata_logs.iter().chain([&*self.logs]).try_for_each(|logs| logs.record_cluster_id(id))?)
    }

    /// Flushes every log, and marks the directories as closed cleanly under the registration with `epoch`.
    pub(super) fn close(self, epoch: BrokerEpoch) {
        self.logs.close(true, epoch);
        if let Some(metadata_logs) = self.metadata_logs {
            metadata_logs.close(true, BrokerEpoch::NONE);
        }
    }
}

/// Settings of logs without a cleaner, such as the metadata log.
pub(super) fn log_manager_config(config: &BrokerConfig) -> Result<LogManagerConfig, StartError> {
    let settings = &config.settings;
    Ok(LogManagerConfig {
        master_keys: config.master_keys()?,
        cleaner: CleanerConfig { enable: false, ..CleanerConfig::default() },
        recovery_threads_per_dir: settings.get(key!("num.recovery.threads.per.data.dir")),
        checkpoint_interval_ms: settings.number(key!("log.flush.offset.checkpoint.interval.ms")),
        high_watermark_checkpoint_interval_ms: settings.number(key!("replica.high.watermark.checkpoint.interval.ms")),
        retention_check_interval_ms: settings.number(key!("log.retention.check.interval.ms")),
        producer_id_expiration_ms: settings.number(key!("producer.id.expiration.ms")),
        file_delete_delay_ms: settings.get(key!("log.segment.delete.delay.ms")),
        max_hidden_disk_percent: settings.number(key!("undo.max.disk.percent")) as u8,
        ..LogManagerConfig::new(config.log_dirs.clone(), config.node_id)
    })
}
