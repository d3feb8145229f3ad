//! `weir queue create`. Each step leaves alone what is there already, so a second run completes one that has failed, and
//! never lets a group begin anew.

use std::time::Duration;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use serde::Serialize;
use weir_admin::finding::counted;
use weir_admin::queues::dead_letters::{self, TOPIC_KEY};
use weir_admin::queues::peek::ISOLATION_KEY;
use weir_admin::queues::readers;
use weir_admin::setting::{ConfigSource, Setting, settings};
use weir_admin::text::quantity;
use weir_admin::text::shell::quoted;
use weir_client::{Admin, ConfigChange, ConfigResource};
use weir_protocol::error_code::ErrorCode;

use super::create_topics::TopicOptions;
use crate::admin::queue_lookup;
use crate::admin::queue_start::{self, COPY_KEY, PREFIX_KEY, START_KEY, begin, prefix};
use crate::connection::candidates;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format};
use weir_private::groups::BOOKMARK_SUFFIX;

const HOLD_KEY: &str = "share.retention.hold.enable";
const LOCK_KEY: &str = "share.record.lock.duration.ms";
const LIMIT_KEY: &str = "share.delivery.count.limit";
const DELAY_KEY: &str = "share.delay.ms";
const MAX_DELAY_KEY: &str = "share.not.before.max.ms";
const BACKOFF_KEY: &str = "share.backoff.ms";
const MAX_BACKOFF_KEY: &str = "share.backoff.max.ms";

/// Create a topic, a share group of the same name, and a topic for its dead letters.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir queue create jobs",
    "weir queue create mails --partitions 4 --lock 1m --deliveries 3",
    "weir queue create jobs --backoff 5s",
    "weir queue create archive --topic jobs",
])]
pub(super) struct Arguments {
    /// Its name. If the queue or its topic exists, it keeps its records and gets the settings that are given.
    #[arg(value_parser = name)]
    name: String,
    /// The topic to read; by default NAME. Each queue on a topic gets all its records.
    #[arg(long, value_name = "TOPIC", value_parser = name, add = candidates::topics())]
    topic: Option<String>,
    #[command(flatten)]
    topics: TopicOptions,
    /// How long a consumer may hold a record without renewing its lock; by default 30s. Brokers allow 15s to 1h by default.
    #[arg(long, value_name = "DURATION", value_parser = quantity::duration)]
    lock: Option<Duration>,
    /// The maximum number of deliveries of a record; by default 5.
    #[arg(long, value_name = "N")]
    deliveries: Option<u32>,
    /// The backoff after a record's first delivery; it doubles with each further delivery.
    #[arg(long, value_name = "DURATION", value_parser = quantity::duration)]
    backoff: Option<Duration>,
    /// The maximum backoff; by default 15m.
    #[arg(long, value_name = "DURATION", value_parser = quantity::duration)]
    max_backoff: Option<Duration>,
    /// Deliver each record only when it is so old, unless it has the header of --not-before-header.
    #[arg(long, value_name = "DURATION", value_parser = quantity::duration)]
    delay: Option<Duration>,
    /// A record with this header is not delivered before the time in it. `weir produce --delay` sets it.
    #[arg(long, value_name = "HEADER", value_parser = NonEmptyStringValueParser::new())]
    not_before_header: Option<String>,
    /// Deliver a record only after the earlier records with its key are finished.
    #[arg(long)]
    order_by_key: bool,
    /// The dead-letter topic, for records that are rejected or reach the delivery limit; by default dlq.NAME.
    #[arg(long, value_name = "TOPIC", value_parser = NonEmptyStringValueParser::new())]
    dead_letter_topic: Option<String>,
    /// Drop the records that are rejected or reach the delivery limit.
    #[arg(long, conflicts_with = "dead_letter_topic")]
    no_dead_letters: bool,
    /// Let retention delete unfinished records and unsettled dead letters. By default it waits for them.
    #[arg(long)]
    expire: bool,
}

fn name(text: &str) -> Result<String, String> {
    if text.is_empty() || text.starts_with("__") || text.ends_with(BOOKMARK_SUFFIX) {
        return Err(format!(
            "write a topic's name that does not begin with __, and does not end with {BOOKMARK_SUFFIX}"
        ));
    }
    Ok(text.to_owned())
}

/// The output of `-o json`.
#[derive(Debug, Serialize)]
struct Created<'a> {
    name: &'a str,
    /// Left out if it has the queue's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    topic: Option<&'a str>,
    partitions: usize,
    dead_letter_topic: Option<&'a str>,
    /// False if its group existed already.
    created: bool,
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let name = &arguments.name;
    let existed = queue_lookup::find(admin, name).await?.is_some();
    let group = ConfigResource::Group(name.clone());
    let before = settings(admin, &group).await?;
    let topic = arguments.topic(admin, existed).await?;
    let dead_letter_topic = arguments.dead_letter_topic(&topic, existed, &before, prefix(admin).await.as_deref())?;
    let changes = arguments.changes(&before, !existed, dead_letter_topic.as_deref());
    let topics = arguments.topics.plan(admin, &topic, dead_letter_topic.as_deref()).await?;
    // Everything is validated first, so that a wrong option leaves nothing behind.
    for validate_only in [true, false] {
        for topic in &topics {
            queue_start::create_topic(admin, topic, validate_only).await?;
        }
        admin.alter_configs(&group, &changes, validate_only).await.map_err(|error| {
            let bounds = arguments.bounds().filter(|_| error.code() == Some(ErrorCode::InvalidConfig));
            let hint = needs_weir(&changes, &before).or(bounds);
            CommandError::client(format!("give queue {name} its settings"), error).with_hint(hint)
        })?;
    }
    begin(admin, name, &topic).await?;
    let partitions = arguments.topics.compare(admin, &topic).await?;
    if existed && arguments.topic.is_some() {
        for other in readers::topics_of(admin, name).await?.iter().filter(|it| ***it != *topic) {
            let command = format!("weir group delete-offsets {} --topic {}", quoted(name), quoted(other));
            output::remark(&format!("the queue also keeps topic {other}; `{command}` takes it out"));
        }
    }
    for warning in shortened(&before, &changes) {
        output::remark(&warning);
    }
    if let Some(inherited) = inherited(&before, &changes).filter(|_| !existed) {
        output::remark(&format!(
            "the queue also has settings from before it was created: {inherited}; `weir config unset group {} KEY` \
             removes one",
            quoted(name)
        ));
    }
    let topic = Some(&*topic).filter(|topic| topic != name);
    let created =
        Created { name, topic, partitions, dead_letter_topic: dead_letter_topic.as_deref(), created: !existed };
    match format {
        Format::Json => output::print_json(&created),
        Format::Table => output::print(&created.sentence()),
    }
}

impl Arguments {
    /// The topic that is named, or else the one that the group has, or else the usual one for a new queue.
    fn dead_letter_topic(
        &self,
        source: &str,
        existed: bool,
        before: &[Setting],
        prefix: Option<&str>,
    ) -> Result<Option<String>, CommandError> {
        let named = self.dead_letter_topic.as_deref().or(dead_letters::topic_in(before));
        if self.no_dead_letters || existed && named.is_none() {
            return Ok(None);
        }
        let usual = || queue_start::usual_letter_topic(&self.name, prefix);
        let topic = named.map_or_else(usual, str::to_owned);
        let wrong = match prefix {
            _ if topic == source => "another topic than the queue's own".to_owned(),
            Some(prefix) if !topic.starts_with(prefix) => {
                format!("a topic whose name begins with {prefix} ({PREFIX_KEY})")
            }
            _ => return Ok(Some(topic)),
        };
        Err(CommandError::Usage(format!("dead letters cannot go to {topic}: give --dead-letter-topic {wrong}")))
    }

    fn changes(
        &self,
        before: &[Setting],
        is_new: bool,
        dead_letter_topic: Option<&str>,
    ) -> Vec<(String, ConfigChange)> {
        let ms = |duration: Option<Duration>| duration.map(|it| it.as_millis().to_string());
        let values = [
            (HOLD_KEY, self.expire.then(|| "false".to_owned())),
            (LOCK_KEY, ms(self.lock)),
            (LIMIT_KEY, self.deliveries.map(|count| count.to_string())),
            (BACKOFF_KEY, ms(self.backoff)),
            (MAX_BACKOFF_KEY, ms(self.max_backoff)),
            (DELAY_KEY, ms(self.delay)),
            ("share.not.before.header", self.not_before_header.clone()),
            ("share.order.by.key", self.order_by_key.then(|| "true".to_owned())),
        ];
        let set = values.into_iter().filter_map(|(key, value)| Some((key.to_owned(), ConfigChange::Set(value?))));
        let is_dropped = dead_letter_topic.is_none() && dead_letters::topic_in(before).is_some();
        let mut changes = queue_start::usual_changes(before, is_new, dead_letter_topic);
        changes.extend(set.chain(is_dropped.then(|| (TOPIC_KEY.to_owned(), ConfigChange::Delete))));
        changes
    }

    /// The topic that is named, or else one that the queue reads, or else that of its own name.
    async fn topic(&self, admin: &Admin, existed: bool) -> Result<String, CommandError> {
        if self.topic.is_some() || !existed {
            return Ok(self.topic.as_ref().unwrap_or(&self.name).clone());
        }
        let read = readers::topics_of(admin, &self.name).await?;
        let topic = read.get(&*self.name).or(read.first());
        if topic.is_none() {
            output::remark(&format!(
                "the queue has no topic, and gets topic {}; a queue forgets a topic that is deleted, and --topic names another",
                self.name
            ));
        }
        Ok(topic.map_or_else(|| self.name.clone(), |topic| topic.to_string()))
    }

    /// The hint for a value that is beyond the brokers' bounds.
    fn bounds(&self) -> Option<String> {
        let bounded =
            [(self.lock.is_some(), "--lock", LOCK_KEY), (self.deliveries.is_some(), "--deliveries", LIMIT_KEY)];
        let hints = bounded.into_iter().filter(|(is_given, ..)| *is_given).map(|(_, option, key)| {
            let rest = key.trim_start_matches("share.");
            format!("the brokers' group.share.min.{rest} and group.share.max.{rest} bound {option}")
        });
        hints.reduce(|one, next| format!("{one}; {next}"))
    }
}

/// The group's own settings that stay, except those that every queue gets. They outlive a group, as in Kafka.
fn inherited(before: &[Setting], changes: &[(String, ConfigChange)]) -> Option<String> {
    let is_set =
        |key: &str| [START_KEY, COPY_KEY, ISOLATION_KEY].contains(&key) || changes.iter().any(|(name, _)| name == key);
    let kept = before.iter().filter(|it| it.source == ConfigSource::Group && !is_set(&it.name));
    let kept: Vec<_> = kept.map(|it| format!("{}={}", it.name, it.value.as_deref().unwrap_or_default())).collect();
    (!kept.is_empty()).then(|| kept.join(", "))
}

/// The warnings for a back-off and for a delay that are longer than their maximum.
fn shortened(before: &[Setting], changes: &[(String, ConfigChange)]) -> Vec<String> {
    let ms = |key: &str| match changes.iter().find(|(name, _)| name == key) {
        Some((_, ConfigChange::Set(value))) => value.parse::<u64>().ok(),
        _ => before.iter().find(|it| it.name == key)?.value.as_ref()?.parse().ok(),
    };
    let exceeded = |key: &str, max_key: &str| {
        let most = ms(max_key)?;
        (ms(key)? > most).then(|| quantity::rough_duration(Duration::from_millis(most)))
    };
    let of_backoff = exceeded(BACKOFF_KEY, MAX_BACKOFF_KEY).map(|most| {
        format!("the maximum backoff is {most}, which is less than the first backoff; --max-backoff raises that")
    });
    let of_delay = exceeded(DELAY_KEY, MAX_DELAY_KEY)
        .map(|most| format!("a record is delayed for {most} at most; the group's {MAX_DELAY_KEY} raises that"));
    of_backoff.into_iter().chain(of_delay).collect()
}

/// The hint for a setting that the cluster does not have.
fn needs_weir(changes: &[(String, ConfigChange)], known: &[Setting]) -> Option<String> {
    let (key, _) = changes.iter().find(|(key, _)| !known.iter().any(|it| it.name == *key))?;
    Some(match &**key {
        START_KEY => "this cluster has no share groups".to_owned(),
        TOPIC_KEY | COPY_KEY => "this cluster has no dead letters: say --no-dead-letters".to_owned(),
        _ => format!("only Weir has the setting {key}: leave its option out"),
    })
}

impl Created<'_> {
    fn sentence(&self) -> String {
        let verb = if self.created { "created" } else { "exists already, and has the given settings:" };
        let letters = match self.dead_letter_topic {
            Some(topic) => format!("dead letters go to topic {topic}"),
            None => "records that are rejected or reach the delivery limit are dropped".to_owned(),
        };
        let on = self.topic.map(|topic| format!(" on topic {topic}")).unwrap_or_default();
        format!("{verb} queue {}{on} with {}; {letters}", self.name, counted(self.partitions, "partition"))
    }
}
