//! Checks of the settings against the metadata, and of the settings that go into it.

use weir_controller::image::MetadataImage;

use super::wrong;
use crate::config::encryption::KEY_FILE;
use crate::config::{BrokerConfig, ConfigError};
pub(crate) use crate::security::sealed_settings::check as check_changed_setting;

/// Stops a node without a master key whose brokers all have one. A broker's registration is refused instead.
pub(crate) fn check_stored_settings(config: &BrokerConfig, image: &MetadataImage) -> Result<(), ConfigError> {
    let is_encrypted = image.broker_count() > 0 && image.brokers().all(|broker| broker.has_master_key());
    if !is_encrypted || config.roles.broker || config.is_encrypted() || config.declines_encryption() {
        return Ok(());
    }
    let reason = "Every broker is encrypted at rest, and this node has no master key: give it the cluster's key, or set \
                  encryption.key=none to store its metadata unencrypted";
    Err(wrong(&config.settings, KEY_FILE, reason))
}
