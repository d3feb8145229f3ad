//! Reads the `rsm.config.*` keys of Aiven's plug-in for Kafka as `bucket.*` keys, where
//! `remote.log.storage.system.enable=true` and there is no `bucket.url`. A `bucket.*` key that is set wins.
//!
//! | after `rsm.config.` | counts as |
//! |---|---|
//! | `storage.s3.bucket.name`, `storage.root` or `dir`, with `key.prefix` | `bucket.url` |
//! | `storage.s3.` and `region`, `endpoint.url`, `path.style.access.enabled` | region, endpoint and path style |
//! | `storage.aws.` and `access.key.id`, `secret.access.key`, `session.token` | the same keys after `bucket.` |
//! | `storage.aws.credentials.provider.class` of the instance profile | `bucket.credentials=instance-role` |
//! | `encryption.enabled=true` | a demand for a master key; the plug-in's RSA keys are not used |
//!
//! A broker does not start with less than these keys ask for: without a bucket, or with objects that are not encrypted.

use std::collections::BTreeMap;

use super::credentials::{KEY_ID, SECRET, SOURCE, TOKEN};
use super::{BucketSettings, ENDPOINT, REGION, SYSTEM_ENABLE, Sources, URL, process_variable};
use crate::encryption::is_declined;
use crate::{Key, Roles, Settings, SettingsError, Text, key};

pub(crate) const PREFIX: &str = "rsm.config.";

/// The keys of the plug-in, without the prefix, that have the meaning of one of ours.
const SAME: [(&str, Key<Text>); 6] = [
    ("storage.s3.region", REGION),
    ("storage.s3.endpoint.url", ENDPOINT),
    ("storage.s3.path.style.access.enabled", key!("bucket.path.style")),
    ("storage.aws.access.key.id", KEY_ID),
    ("storage.aws.secret.access.key", SECRET),
    ("storage.aws.session.token", TOKEN),
];
const MASTER_KEYS: [Key<Text>; 3] =
    [key!("encryption.key"), key!("encryption.key.file"), key!("encryption.key.command")];
const LACKS_MASTER_KEY: &str = "rsm.config.encryption.enabled requests encrypted objects, and the plug-in's RSA keys are not used: set encryption.key.file, or remove that key";

/// Completes the settings of the bucket. Removes from `plugin` the keys that it has used.
pub(crate) fn adopt(settings: &mut Settings, plugin: &mut BTreeMap<String, String>) -> Result<(), SettingsError> {
    adopt_with(settings, plugin, &process_variable)
}

pub(super) fn adopt_with(
    settings: &mut Settings,
    plugin: &mut BTreeMap<String, String>,
    variables: &dyn Fn(&str) -> Option<String>,
) -> Result<(), SettingsError> {
    let is_set = |settings: &Settings, key: &str| settings.set(key).is_some_and(|value| !value.is_empty());
    let encryption = plugin.get(&format!("{PREFIX}encryption.enabled"));
    let lacks_master_key = encryption.is_some_and(|value| !value.trim().eq_ignore_ascii_case("false"))
        && (is_declined(settings) || !MASTER_KEYS.iter().any(|key| is_set(settings, key)));
    // A controller alone writes no objects, and Kafka's has the switch without the plug-in's keys.
    let is_broker = Roles::of(settings).broker;
    let has_url = is_set(settings, &URL);
    if !has_url && !settings.flag(SYSTEM_ENABLE) {
        return Ok(());
    }
    if lacks_master_key && is_broker {
        return Err(SettingsError::Bucket(LACKS_MASTER_KEY.to_owned()));
    }
    if has_url {
        settings.derive(SYSTEM_ENABLE.as_text(), "true".to_owned()).expect("the value is a truth value");
        return Ok(());
    }
    let (mut completed, mut unused) = (settings.clone(), plugin.clone());
    let translated = translate(&mut completed, &mut unused);
    let read =
        |()| BucketSettings::read(Sources { settings: &completed, variables }).map_err(|error| error.to_string());
    match translated.and_then(read) {
        Ok(_) => {
            unused.remove(&format!("{PREFIX}encryption.enabled"));
            (*settings, *plugin) = (completed, unused);
            Ok(())
        }
        Err(_) if !is_broker => Ok(()),
        Err(reason) => Err(SettingsError::Bucket(format!(
            "{SYSTEM_ENABLE} is true, but the settings name no usable bucket: {reason}; to run without tiering and backups, \
             remove {SYSTEM_ENABLE}"
        ))),
    }
}

fn translate(settings: &mut Settings, plugin: &mut BTreeMap<String, String>) -> Result<(), String> {
    let mut take = |key: &str| {
        let value = plugin.remove(&format!("{PREFIX}{key}"))?;
        Some(value.trim().to_owned()).filter(|value| !value.is_empty())
    };
    let prefix = take("key.prefix").unwrap_or_default();
    // `dir` belongs to the store of Kafka's quick start.
    let url = match (take("storage.s3.bucket.name"), take("storage.root").or_else(|| take("dir"))) {
        (Some(bucket), _) => format!("s3://{bucket}/{prefix}"),
        // A reference to a config provider gives the whole path.
        (None, Some(root)) if root.starts_with(['/', '$']) => format!("{root}/{prefix}"),
        (None, Some(root)) => format!("./{root}/{prefix}"),
        (None, None) => {
            return Err("set bucket.url; of the plug-in's stores, only S3 and the file system are known".into());
        }
    };
    if take("segment.format").is_some_and(|format| format != "kafka") {
        return Err(format!("only {PREFIX}segment.format=kafka is known"));
    }
    let mut derived = vec![(URL, url)];
    derived.extend(SAME.into_iter().filter_map(|(theirs, ours)| Some((ours, take(theirs)?))));
    if take("storage.aws.credentials.provider.class")
        .is_some_and(|it| it.ends_with(".InstanceProfileCredentialsProvider"))
    {
        derived.push((SOURCE, "instance-role".to_owned()));
    }
    derived.into_iter().try_for_each(|(key, value)| settings.derive(key, value)).map_err(|error| error.to_string())
}
