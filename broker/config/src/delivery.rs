//! Reads the `delivery.*` settings.

use std::path::{Component, PathBuf};

use weir_client::host::DeliverySettings;

use super::definition::list;
use super::{ConfigError, Settings, key};

/// The settings of this node's deliveries.
pub fn delivery_settings(settings: &Settings) -> Result<DeliverySettings, ConfigError> {
    Ok(DeliverySettings {
        memory_bytes: settings.get(key!("delivery.memory.bytes")),
        allows_link_local: settings.flag(key!("delivery.allow.link.local")),
        directories: list(settings.text(key!("delivery.directories"))).map(directory).collect::<Result<_, _>>()?,
    })
}

fn directory(text: &str) -> Result<PathBuf, ConfigError> {
    let path = PathBuf::from(text);
    if path.is_absolute() && path.components().all(|part| part != Component::ParentDir) {
        return Ok(path);
    }
    let reason = "Each directory must be an absolute path without `..`".to_owned();
    Err(ConfigError { key: "delivery.directories".to_owned(), value: text.to_owned(), reason })
}
