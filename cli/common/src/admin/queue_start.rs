//! The parts that every queue gets, from a command or from a file: its settings, its dead-letter topic and its start.

use std::slice;

use weir_admin::log_position::{self, LogPosition};
use weir_admin::queues::dead_letters::{self, TOPIC_KEY};
use weir_admin::queues::peek::ISOLATION_KEY;
use weir_admin::queues::share_offsets::{begin_at, share_offsets};
use weir_admin::setting::{ConfigSource, Setting, settings};
use weir_client::{Admin, ConfigChange, ConfigResource, Isolation, NewTopic};
use weir_private::share::LETTER_HEADERS_BYTES;
use weir_protocol::error_code::ErrorCode;

use super::topic_lookup::{self, until_usable};
use crate::error::CommandError;

/// The brokers' key for the start of the names of dead-letter topics.
pub const PREFIX_KEY: &str = "errors.deadletterqueue.topic.name.prefix";
const DEFAULT_PREFIX: &str = "dlq.";
pub const COPY_KEY: &str = "errors.deadletterqueue.copy.record.enable";
pub const START_KEY: &str = "share.auto.offset.reset";
/// The key by which a topic allows dead letters.
const CONSENT_KEY: &str = "errors.deadletterqueue.group.enable";
const LIMIT_KEY: &str = "max.message.bytes";

/// Whether the group has no value of its own for `key`.
pub fn is_unset(settings: &[Setting], key: &str) -> bool {
    !settings.iter().any(|it| it.name == key && it.source == ConfigSource::Group)
}

/// The changes that every queue gets. Its own settings stay, and so does the isolation of a group that exists.
pub fn usual_changes(before: &[Setting], is_new: bool, dead_letter_topic: Option<&str>) -> Vec<(String, ConfigChange)> {
    let defaults = [
        (START_KEY, "earliest", true),
        (ISOLATION_KEY, "read_committed", is_new),
        (COPY_KEY, "true", dead_letter_topic.is_some()),
    ];
    let defaults = defaults.into_iter().filter(|(key, _, applies)| *applies && is_unset(before, key));
    let values = defaults.map(|(key, value, _)| (key, value)).chain(dead_letter_topic.map(|topic| (TOPIC_KEY, topic)));
    values.map(|(key, value)| (key.to_owned(), ConfigChange::Set(value.to_owned()))).collect()
}

/// The start that the brokers demand of a dead-letter topic's name; `None` if this user may not ask.
pub async fn prefix(admin: &Admin) -> Option<String> {
    let broker = *admin.client().metadata().brokers.keys().next()?;
    let settings = settings(admin, &ConfigResource::Broker(broker)).await.ok()?;
    settings.into_iter().find(|it| it.name == PREFIX_KEY)?.value
}

/// The name of a queue's dead-letter topic, unless its user gives another.
pub fn usual_letter_topic(queue: &str, prefix: Option<&str>) -> String {
    format!("{}{queue}", prefix.filter(|it| !it.is_empty()).unwrap_or(DEFAULT_PREFIX))
}

/// Gives a group that is about to become a queue on `topic` all that its own settings leave open. An empty name of the
/// dead-letter topic stands for none.
pub async fn equip(admin: &Admin, name: &str, topic: &str) -> Result<(), CommandError> {
    let group = ConfigResource::Group(name.to_owned());
    let before = settings(admin, &group).await?;
    let usual = usual_letter_topic(name, prefix(admin).await.as_deref());
    let letters = if is_unset(&before, TOPIC_KEY) { Some(&*usual) } else { dead_letters::topic_in(&before) };
    if let Some(letters) = letters {
        let configs = letter_configs(admin, topic, letters).await;
        let new = NewTopic {
            name: letters.to_owned(),
            partitions: Some(1),
            replication_factor: None,
            configs,
            assignments: Vec::new(),
        };
        create_topic(admin, &new, false).await?;
    }
    let altered = admin.alter_configs(&group, &usual_changes(&before, true, letters), false).await;
    altered.map_err(|error| CommandError::client(format!("give queue {name} its settings"), error))
}

/// Keeps aborted records from a group that a command is about to create by joining it, unless it has an isolation of its own.
pub async fn isolate(admin: &Admin, name: &str) -> Result<(), CommandError> {
    let group = ConfigResource::Group(name.to_owned());
    if !is_unset(&settings(admin, &group).await?, ISOLATION_KEY) {
        return Ok(());
    }
    let change = (ISOLATION_KEY.to_owned(), ConfigChange::Set("read_committed".to_owned()));
    let altered = admin.alter_configs(&group, &[change], false).await;
    altered.map_err(|error| CommandError::client(format!("keep aborted records from the new group {name}"), error))
}

/// The configs that `of_letters` needs to take the dead letters of `topic`.
pub async fn letter_configs(admin: &Admin, topic: &str, of_letters: &str) -> Vec<(String, String)> {
    let limit = letter_limit(admin, topic, of_letters).await.map(|bytes| (LIMIT_KEY.to_owned(), bytes.to_string()));
    [(CONSENT_KEY.to_owned(), "true".to_owned())].into_iter().chain(limit).collect()
}

/// Lets the group begin at the first record of each partition that it does not have yet, which also creates it.
pub async fn begin(admin: &Admin, name: &str, topic: &str) -> Result<(), CommandError> {
    let partitions = topic_lookup::partitions(admin, topic, &[]).await?;
    let begun = share_offsets(admin, name).await?;
    let new: Vec<_> = partitions.iter().filter(|partition| !begun.contains_key(partition)).cloned().collect();
    if !new.is_empty() {
        let starts = log_position::resolve(admin.client(), &new, LogPosition::Earliest, Isolation::ReadUncommitted);
        match begin_at(admin, name, &starts.await?).await {
            // Its members begin where its settings say.
            Err(error) if error.code() == Some(ErrorCode::NonEmptyGroup) => {}
            begun => begun.map_err(|error| CommandError::client(format!("create group {name}"), error))?,
        }
    }
    Ok(())
}

/// The size limit that the dead-letter topic needs and does not have. If `topic` follows the broker's default, so does it,
/// and the broker adds the room.
async fn letter_limit(admin: &Admin, topic: &str, of_letters: &str) -> Option<i32> {
    let bytes = |setting: Setting| setting.value?.parse::<i32>().ok();
    let own = limit_of(admin, topic).await.filter(|it| it.source == ConfigSource::Topic)?;
    let needed = bytes(own)?.saturating_add_unsigned(LETTER_HEADERS_BYTES);
    (limit_of(admin, of_letters).await.and_then(bytes) < Some(needed)).then_some(needed)
}

/// `None` if the topic does not exist yet, or this user may not ask.
async fn limit_of(admin: &Admin, topic: &str) -> Option<Setting> {
    let settings = settings(admin, &ConfigResource::Topic(topic.to_owned())).await.ok()?;
    settings.into_iter().find(|it| it.name == LIMIT_KEY)
}

/// Creates a topic. One that exists gets its configs.
pub async fn create_topic(admin: &Admin, topic: &NewTopic, validate_only: bool) -> Result<(), CommandError> {
    let name = &topic.name;
    let answers = admin.create_topics(slice::from_ref(topic), validate_only).await;
    match answers.and_then(|answers| answers.into_iter().try_for_each(|(_, answer)| answer.map(drop))) {
        Ok(()) if validate_only => {}
        Ok(()) => until_usable(admin, name).await,
        Err(error) if error.code() != Some(ErrorCode::TopicAlreadyExists) => {
            return Err(CommandError::client(format!("create topic {name}"), error));
        }
        Err(_) if topic.configs.is_empty() => {}
        Err(_) => {
            let set = |(key, value): &(String, String)| (key.clone(), ConfigChange::Set(value.clone()));
            let changes: Vec<_> = topic.configs.iter().map(set).collect();
            let altered = admin.alter_configs(&ConfigResource::Topic(name.clone()), &changes, validate_only).await;
            altered.map_err(|error| CommandError::client(format!("give topic {name} its settings"), error))?;
        }
    }
    Ok(())
}
