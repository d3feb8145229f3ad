//! The two topics of `weir queue create`. One that exists keeps its records, and gets the configs that are given.

use std::slice;
use std::time::Duration;

use clap::Args;
use weir_admin::finding::counted;
use weir_admin::moves::Copies;
use weir_admin::setting::{ConfigSource, Setting, settings};
use weir_admin::text::quantity;
use weir_admin::text::shell::quoted;
use weir_client::{Admin, ConfigChange, ConfigResource, NewTopic};
use weir_private::share::LETTER_HEADERS_BYTES;
use weir_protocol::error_code::ErrorCode;

use crate::admin::topic_lookup::{self, until_usable};
use crate::error::CommandError;
use crate::output;

/// The key by which a topic allows dead letters.
const CONSENT_KEY: &str = "errors.deadletterqueue.group.enable";
const LIMIT_KEY: &str = "max.message.bytes";

#[derive(Debug, Args)]
pub(super) struct TopicOptions {
    /// How many partitions; by default the broker's num.partitions. One is enough for many consumers.
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// How many replicas of each; by default the broker's default.replication.factor.
    #[arg(long, short, value_name = "N", alias = "replicas", value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// How long the topic keeps records, finished or not; by default as the broker says, usually 7d.
    #[arg(long, value_name = "DURATION", value_parser = quantity::duration)]
    retention: Option<Duration>,
    /// How long dead letters are kept; by default as the broker says.
    #[arg(long, value_name = "TIME", value_parser = quantity::duration, conflicts_with = "no_dead_letters")]
    dead_letter_retention: Option<Duration>,
}

impl TopicOptions {
    /// The topics to create.
    pub(super) async fn plan(
        &self,
        admin: &Admin,
        topic: &str,
        of_letters: Option<&str>,
    ) -> Result<Vec<NewTopic>, CommandError> {
        let new = |name: &str, partitions, retention: Option<Duration>| NewTopic {
            name: name.to_owned(),
            partitions,
            replication_factor: self.replication_factor,
            configs: Vec::from_iter(retention.map(|it| ("retention.ms".to_owned(), it.as_millis().to_string()))),
            assignments: Vec::new(),
        };
        let mut topics = vec![new(topic, self.partitions, self.retention)];
        if let Some(name) = of_letters {
            let mut letters = new(name, Some(1), self.dead_letter_retention);
            letters.configs.push((CONSENT_KEY.to_owned(), "true".to_owned()));
            let limit = letter_limit(admin, topic, name).await;
            letters.configs.extend(limit.map(|bytes| (LIMIT_KEY.to_owned(), bytes.to_string())));
            topics.push(letters);
        } else if self.dead_letter_retention.is_some() {
            let usage = "--dead-letter-retention needs dead letters: give --dead-letter-topic";
            return Err(CommandError::Usage(usage.to_owned()));
        }
        Ok(topics)
    }

    /// Tells of the options that had no effect, because the topic existed. Returns the number of its partitions.
    pub(super) async fn compare(&self, admin: &Admin, topic: &str) -> Result<usize, CommandError> {
        let found = topic_lookup::find(admin, topic).await?;
        let replicas = Copies::of(admin, &[&found]).await.replication_factor(topic, &found);
        let partitions = found.partitions;
        if let Some(wanted) = self.replication_factor.filter(|wanted| *wanted as usize != replicas) {
            output::remark(&format!("the topic keeps its {}, not {wanted}", counted(replicas, "replica")));
        }
        if let Some(wanted) = self.partitions.filter(|wanted| *wanted as usize != partitions.len()) {
            let kept = counted(partitions.len(), "partition");
            output::remark(&format!(
                "the topic keeps its {kept}, not {wanted}; `weir topic alter {} --partitions N` adds more",
                quoted(topic)
            ));
        }
        Ok(partitions.len())
    }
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
pub(super) async fn create(admin: &Admin, topic: &NewTopic, validate_only: bool) -> Result<(), CommandError> {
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
