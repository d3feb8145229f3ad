//! The check of a controller's settings against the metadata.

use weir_config::encryption::KEY_FILE;
use weir_config::{BrokerConfig, ConfigError};
use weir_controller::image::MetadataImage;

use super::wrong;

/// Stops a controller without a master key whose brokers all have one. A broker's registration is refused instead.
pub fn check_master_key(config: &BrokerConfig, image: &MetadataImage) -> Result<(), ConfigError> {
    let is_encrypted = image.broker_count() > 0 && image.brokers().all(|broker| broker.has_master_key());
    if !is_encrypted || config.is_encrypted() || config.declines_encryption() {
        return Ok(());
    }
    let reason = "Every broker is encrypted at rest, and this node has no master key: give it the cluster's key, or set \
                  encryption.key=none to store its metadata unencrypted";
    Err(wrong(&config.settings, KEY_FILE, reason))
}
