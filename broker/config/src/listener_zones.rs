//! `listener.zone.map`: the listeners whose clients are all in one zone.

use std::collections::BTreeMap;

use super::definition::{ConfigError, list};
use super::{Key, ListenerConfig, Settings, Text, key};

const MAP: Key<Text> = key!("listener.zone.map");

/// The zones by the names of their listeners. A node without listeners for clients accepts any name.
pub(super) fn listener_zones(
    settings: &Settings,
    listeners: &[ListenerConfig],
) -> Result<BTreeMap<String, String>, ConfigError> {
    let value = settings.text(MAP);
    let wrong = |reason: String| ConfigError { key: MAP.name().into(), value: value.into(), reason };
    let mut zones = BTreeMap::new();
    for entry in list(value) {
        let pair = entry.split_once(':').filter(|(_, zone)| !zone.is_empty());
        let (name, zone) = pair.ok_or_else(|| wrong(format!("{entry} is not of the form LISTENER:zone")))?;
        let name = name.trim().to_ascii_uppercase();
        if !listeners.is_empty() && listeners.iter().all(|listener| listener.name != name) {
            return Err(wrong(format!("listeners has no listener for clients that is named {name}")));
        }
        if zones.insert(name.clone(), zone.trim().to_owned()).is_some() {
            return Err(wrong(format!("{name} is named twice; a listener has one zone")));
        }
    }
    Ok(zones)
}
