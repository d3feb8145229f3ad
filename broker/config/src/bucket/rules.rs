//! The rules for the keys of tiered topics. Where Kafka has the rule (`LogConfig`, KIP-405, KIP-950, KIP-1241), the message
//! is Kafka's.

use std::sync::Arc;

use weir_controller::decide::common_bucket;
use weir_controller::image::{BUCKET_VERSION_FEATURE, MetadataImage, ResourceConfigs, Topic};
use weir_controller::record::{ConfigResourceType, RestoreStage};
use weir_coordinator::is_internal;

use super::SYSTEM_ENABLE;
use crate::definition::list;
use crate::effective::{Layers, NOTHING_SET};
use crate::topic_keys::topic_key;
use crate::{ConfigError, key};

const ENABLE: &str = "remote.storage.enable";
/// The value of local retention that follows total retention.
const AS_TOTAL: i64 = -2;
const UNLIMITED: i64 = -1;
const DISABLED: &str =
    "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage.";
const ONLY_DELETE: &str =
    "Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an empty list.";
const TIERED_BY_DEFAULT: &str = " In serverless mode a topic is tiered unless it is created otherwise. To discard its \
    records in the bucket, also set `remote.storage.enable=false,remote.log.delete.on.disable=true`.";
const KEEP_OR_DELETE: &str = "It is invalid to disable remote storage without deleting remote data. If you want to keep the \
    remote data and turn to read only, please set `remote.storage.enable=true,remote.log.copy.disable=true`. If you want to \
    disable remote storage and delete all remote data, please set \
    `remote.storage.enable=false,remote.log.delete.on.disable=true`.";

/// The keys of a topic in one unit.
struct Limits {
    total: &'static str,
    local: &'static str,
    lag: &'static str,
}

const LIMITS: [Limits; 2] = [
    Limits { total: "retention.bytes", local: "local.retention.bytes", lag: "remote.copy.lag.bytes" },
    Limits { total: "retention.ms", local: "local.retention.ms", lag: "remote.copy.lag.ms" },
];

/// The keys that a topic has set, over the brokers' defaults.
#[derive(Clone, Copy)]
struct Values<'a> {
    layers: Layers<'a>,
    set: &'a ResourceConfigs,
    /// Put before a key's name in a message: nothing for a topic, `log.` for the brokers' defaults.
    prefix: &'static str,
}

impl Values<'_> {
    fn text(self, name: &str) -> String {
        topic_key(name).and_then(|key| self.layers.topic_text(self.set, key)).unwrap_or_default().into_owned()
    }

    fn number(self, name: &str) -> i64 {
        self.text(name).parse().unwrap_or(UNLIMITED)
    }

    fn is_compacted(self) -> bool {
        list(&self.text("cleanup.policy")).any(|policy| policy != "delete")
    }

    fn wrong(self, name: &str, reason: String) -> ConfigError {
        ConfigError { key: format!("{}{name}", self.prefix), value: self.number(name).to_string(), reason }
    }

    fn check_limits(self) -> Result<(), ConfigError> {
        LIMITS.iter().try_for_each(|limits| self.check_local_retention(limits))?;
        LIMITS.iter().try_for_each(|limits| self.check_copy_lag(limits))
    }

    fn check_local_retention(self, limits: &Limits) -> Result<(), ConfigError> {
        let (total, local) = (self.number(limits.total), self.number(limits.local));
        let total_key = format!("{}{}", self.prefix, limits.total);
        let reason = match local {
            _ if total < 0 => return Ok(()),
            UNLIMITED => format!("Value must not be -1 as {total_key} value is set as {total}."),
            _ if local > total => format!("Value must not be more than {total_key} property value: {total}"),
            _ => return Ok(()),
        };
        Err(self.wrong(limits.local, reason))
    }

    fn check_copy_lag(self, limits: &Limits) -> Result<(), ConfigError> {
        let local = match self.number(limits.local) {
            AS_TOTAL => self.number(limits.total),
            local => local,
        };
        if local >= 0 && self.number(limits.lag) > local {
            let reason = format!("Value must not exceed {}{} (effective value: {local})", self.prefix, limits.local);
            return Err(self.wrong(limits.lag, reason));
        }
        Ok(())
    }

    fn check_without_copies(self) -> Result<(), String> {
        let differs = |limits: &&Limits| ![AS_TOTAL, self.number(limits.total)].contains(&self.number(limits.local));
        match LIMITS.iter().find(differs) {
            Some(Limits { total, local, .. }) => Err(format!(
                "When `remote.log.copy.disable` is set to true, the `{local}` and `{total}` must be set to the identical value \
                 because there will be no more logs copied to the remote storage."
            )),
            None => Ok(()),
        }
    }
}

/// Checks the keys that the topic `name` would have after a change.
pub(crate) fn check_topic(
    image: &MetadataImage,
    layers: Layers<'_>,
    name: &str,
    configs: &ResourceConfigs,
) -> Result<(), String> {
    let was_tiered = image.topic_configs(name).is_some_and(|existing| is_true(existing, ENABLE));
    if !is_true(configs, ENABLE) {
        let as_on_msk =
            configs.get("remote.log.msk.disable.policy").is_some_and(|it| it.trim().eq_ignore_ascii_case("delete"));
        let may_delete = as_on_msk || is_true(configs, "remote.log.delete.on.disable");
        return if was_tiered && !may_delete { Err(KEEP_OR_DELETE.to_owned()) } else { Ok(()) };
    }
    // A topic that is tiered can always be changed, and so be switched off.
    if !was_tiered {
        check_cluster(image, layers).map_err(|reason| format!("{DISABLED} {reason}."))?;
        if has_restored_pointers(image, name) {
            return Err(format!("The replicas of {name} are still being filled from a backup. Try again in a minute."));
        }
    }
    let values = Values { layers, set: configs, prefix: "" };
    if values.is_compacted() {
        let remedy = if was_tiered && layers.settings.flag(key!("serverless.enable")) { TIERED_BY_DEFAULT } else { "" };
        return Err(format!("{ONLY_DELETE}{remedy}"));
    }
    if is_internal(name) {
        return Err(format!("The internal topic {name} cannot be tiered."));
    }
    values.check_limits().map_err(|error| error.to_string())?;
    if is_true(configs, "remote.log.copy.disable") { values.check_without_copies() } else { Ok(()) }
}

/// In serverless mode, the key that tiers a topic, if the topic can be tiered and does not say whether it is. A topic
/// that stops being compacted gets `false` instead: once tiered, it could not take that change back.
pub fn implied_tiering(
    image: &MetadataImage,
    layers: Layers<'_>,
    name: &str,
    configs: &ResourceConfigs,
) -> Option<(Arc<str>, Arc<str>)> {
    if !layers.settings.flag(key!("serverless.enable")) || configs.contains_key(ENABLE) {
        return None;
    }
    let set = image.topic_configs(name).map_or(&NOTHING_SET, |set| set);
    let was_compacted = image.topic_by_name(name).is_some() && Values { layers, set, prefix: "" }.is_compacted();
    let is_restored = || image.bucket().state().restore != RestoreStage::None || has_restored_pointers(image, name);
    if !was_compacted && !image.is_tiered(name) && is_restored() {
        return None;
    }
    let mut tiered = configs.clone();
    tiered.insert(ENABLE.into(), "true".into());
    let value = if was_compacted { "false" } else { "true" };
    check_topic(image, layers, name, &tiered).is_ok().then(|| (ENABLE.into(), value.into()))
}

/// Whether a topic that is not tiered has the pointers from which a restore fills its replicas. Tiering would end them.
fn has_restored_pointers(image: &MetadataImage, name: &str) -> bool {
    let has_pointer =
        |topic: &Topic| topic.partitions().any(|(index, _)| image.bucket().pointer(topic.id, index).is_some());
    image.topic_by_name(name).is_some_and(|topic| has_pointer(topic))
}

/// Checks the defaults of a node that starts. Kafka starts with any lag, because topics may set their own.
pub(super) fn check_start(layers: Layers<'_>) -> Result<(), ConfigError> {
    let values = Values { layers, set: &NOTHING_SET, prefix: "log." };
    LIMITS.iter().try_for_each(|limits| values.check_local_retention(limits))
}

fn check_default_lags(layers: Layers<'_>) -> Result<(), ConfigError> {
    let values = Values { layers, set: &NOTHING_SET, prefix: "log." };
    LIMITS.iter().try_for_each(|limits| values.check_copy_lag(limits))
}

/// Checks a change of the defaults of one broker, or of all. Without a bucket, nothing depends on these rules.
pub(crate) fn check_changed_defaults(
    image: &MetadataImage,
    before: Layers<'_>,
    after: Layers<'_>,
) -> Result<(), String> {
    for check in [check_start, check_default_lags] {
        if common_bucket(image).is_ok() && check(before).is_ok() {
            check(after).map_err(|error| error.to_string())?;
        }
    }
    let is_compacted = |layers, set| Values { layers, set, prefix: "" }.is_compacted();
    if is_compacted(before, &NOTHING_SET) || !is_compacted(after, &NOTHING_SET) {
        return Ok(());
    }
    let mut topics = image.configured(ConfigResourceType::Topic);
    match topics.find(|(_, set)| is_true(set, ENABLE) && !set.contains_key("cleanup.policy")) {
        Some((name, _)) => Err(format!("{ONLY_DELETE} First set cleanup.policy=delete on the tiered topic {name}.")),
        None => Ok(()),
    }
}

/// The brokers upload, so their buckets count, and not that of a node that is only a controller.
fn check_cluster(image: &MetadataImage, layers: Layers<'_>) -> Result<(), String> {
    common_bucket(image)?;
    if layers.settings.set(&SYSTEM_ENABLE).is_some() && !layers.settings.flag(SYSTEM_ENABLE) {
        return Err(format!("Remove {SYSTEM_ENABLE}=false from the settings of the controllers"));
    }
    if image.feature_level(BUCKET_VERSION_FEATURE) < 1 {
        return Err(format!(
            "The feature {BUCKET_VERSION_FEATURE} is not finalized. The cluster does that by itself when all its nodes are \
             upgraded and running, unless auto.finalize.features.enable is false"
        ));
    }
    Ok(())
}

fn is_true(configs: &ResourceConfigs, key: &str) -> bool {
    configs.get(key).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}
