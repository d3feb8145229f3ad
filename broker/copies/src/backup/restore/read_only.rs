//! A read-only restore, for drills: the cluster reads the bucket of another one, and writes nothing to it.
//!
//! A restore writes a few objects, for the tails of tiered logs and for manifests. Here they go into an overlay in the node's
//! metadata directory ([`weir_bucket::BucketConfig::ReadOnly`]). Their names follow from the backup and the generation, so each
//! broker makes the same objects for itself.

use std::fs;
use std::path::{Path, PathBuf};

use weir_broker::process::StartError;
use weir_bucket::BucketConfig;
use weir_config::BrokerConfig;
use weir_controller::image::MetadataImage;
use weir_quorum::Controller;

use super::source::BackedUpCluster;
use super::{RestoreError, runtime};

/// The file in the overlay that says that it is complete. It holds its format version.
const COMPLETE: &str = ".complete";

/// Fails unless the node and its cluster agree on whether the bucket is written to. Fills a broker's overlay.
pub fn join(config: &BrokerConfig, controller: &Controller) -> Result<(), StartError> {
    let image = controller.image();
    check_agreement(config, &image)?;
    let (Some(overlay), Some(from)) = (overlay(config), image.bucket().backups().restored_from) else {
        return Ok(());
    };
    if config.roles.is_controller_only() || overlay.join(COMPLETE).exists() {
        return Ok(());
    }
    let source = BackedUpCluster::open(config, controller.cluster_id().clone())?;
    runtime()?.block_on(source.backup_of(from.cut_ms, image.bucket().state()))?;
    let marked = fs::create_dir_all(overlay).and_then(|()| fs::write(overlay.join(COMPLETE), "1\n"));
    Ok(marked.map_err(|source| RestoreError::Overlay { path: PathBuf::from(overlay), source })?)
}

pub(super) fn check_agreement(config: &BrokerConfig, image: &MetadataImage) -> Result<(), RestoreError> {
    match (image.bucket().backups().is_read_only, overlay(config)) {
        (true, None) if config.bucket.is_some() => Err(RestoreError::ReadOnlyCluster),
        (false, Some(_)) => Err(RestoreError::WritingCluster),
        _ => Ok(()),
    }
}

/// The directory that takes the node's writes, if it has one.
pub(super) fn overlay(config: &BrokerConfig) -> Option<&Path> {
    match &config.bucket.as_ref()?.bucket {
        BucketConfig::ReadOnly { overlay, .. } => Some(overlay),
        _ => None,
    }
}
