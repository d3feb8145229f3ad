//! `kafka-console-consumer`: `weir consume` with Kafka's options and layout.
//!
//! Without a group Kafka's tool reads as a group of its own that is used once. This one reads the partitions directly,
//! unless `group.protocol=consumer` asks for a member.

use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::Duration;

use clap::Parser;
use tokio::time::Instant;
use weir_admin::log_position::LogPosition;
use weir_client::{Client, ConsumerConfig, GroupProtocol, Isolation, MemberConfig};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::ApiKey;
use weir_records::consume::{self, GroupOptions, Plan, RecordText, Selection, TopicChoice};

use super::connection::{Connection, remark_on};
use super::topic_pattern::TopicPattern;
use super::{ToolError, Words, iso_duration, parse};
use crate::connection::Properties;
use crate::error::CommandError;
use crate::output;
use crate::process;

/// Least time between two commits, whatever `auto.commit.interval.ms` says.
const MIN_COMMIT_INTERVAL: Duration = Duration::from_millis(100);
/// The assignors of classic groups, by their classes.
const ASSIGNORS: [(&str, &str); 2] = [("RangeAssignor", "range"), ("CooperativeStickyAssignor", "cooperative-sticky")];
/// Pause before a topic that is not there yet is looked for again.
const TOPIC_PAUSE: Duration = Duration::from_millis(100);
/// Time after which a remark reports the wait for a topic. A broker that creates the topic needs less.
const TOLD_AFTER: Duration = Duration::from_secs(1);

/// Print the records of topics.
#[derive(Debug, Parser)]
#[command(name = "kafka-console-consumer", infer_long_args = true)]
struct Arguments {
    #[command(flatten)]
    connection: Connection,
    /// The topic.
    #[arg(long, required_unless_present = "include")]
    topic: Option<String>,
    /// A regular expression for the topics.
    #[arg(long, value_name = "PATTERN", alias = "whitelist", conflicts_with = "topic")]
    include: Option<String>,
    /// Share the partitions with the other members of this consumer group, and go on where it stopped.
    #[arg(long, value_name = "NAME")]
    group: Option<String>,
    /// Begin with the first record instead of the next one.
    #[arg(long)]
    from_beginning: bool,
    /// Stop after this many records; -1 for no limit.
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    max_messages: Option<i64>,
    /// Stop when no record has come for this many milliseconds; -1 for no limit.
    #[arg(long, value_name = "MS", allow_negative_numbers = true)]
    timeout_ms: Option<i64>,
    /// Read only this partition.
    #[arg(long, value_name = "N", requires = "topic", conflicts_with = "group")]
    partition: Option<i32>,
    /// With --partition: where to begin: earliest, latest or an offset.
    #[arg(long, requires = "partition", allow_hyphen_values = true, value_parser = offset)]
    offset: Option<LogPosition>,
    /// The parts to print: print.key=true, print.timestamp=true, key.separator=TEXT and so on.
    #[arg(long, value_name = "NAME=VALUE", alias = "property")]
    formatter_property: Vec<String>,
    /// A file with such properties.
    #[arg(long, value_name = "FILE")]
    formatter_config: Option<PathBuf>,
    /// A setting of the consumer, over those of --command-config: group.protocol, security.protocol, sasl.* and so on.
    #[arg(long, value_name = "NAME=VALUE", alias = "consumer-property")]
    command_property: Vec<String>,
    /// read_uncommitted or read_committed.
    #[arg(long, value_name = "LEVEL")]
    isolation_level: Option<String>,
    /// The contents of keys: a deserializer of Kafka for text or for a number.
    #[arg(long, value_name = "CLASS")]
    key_deserializer: Option<String>,
    /// The contents of values.
    #[arg(long, value_name = "CLASS")]
    value_deserializer: Option<String>,
    /// One of Kafka's formatters, such as org.apache.kafka.tools.consumer.OffsetsMessageFormatter.
    #[arg(long, value_name = "CLASS")]
    formatter: Option<String>,
    /// Errors never end the command because of one record.
    #[arg(long, hide = true)]
    skip_message_on_error: bool,
    /// Print shutdown_complete at the end.
    #[arg(long, hide = true)]
    enable_systest_events: bool,
    /// Has no effect: every consumer is a new one.
    #[arg(long, hide = true)]
    new_consumer: bool,
}

fn offset(text: &str) -> Result<LogPosition, &'static str> {
    match (&*text.to_ascii_lowercase(), text.parse()) {
        ("earliest", _) => Ok(LogPosition::Earliest),
        ("latest", _) => Ok(LogPosition::Latest),
        (_, Ok(offset @ 0..)) => Ok(LogPosition::Offset(offset)),
        _ => Err("write earliest, latest, or a number that is not negative"),
    }
}

pub(super) fn main(words: Words) -> Result<(), CommandError> {
    let arguments: Arguments = parse(words, "weir consume");
    let properties = arguments.properties()?;
    let (plan, text) = (arguments.plan(&properties)?, arguments.text()?);
    remark_on(&properties, &["interceptor.classes"]);
    let printed = text.printed();
    let outcome = process::run(arguments.read(&properties, plan, text));
    output::remark(&format!("Processed a total of {} messages", printed.load(Ordering::Relaxed)));
    if arguments.enable_systest_events {
        output::print("shutdown_complete")?;
    }
    outcome
}

fn consumer_config(properties: &Properties) -> Result<ConsumerConfig, CommandError> {
    let usual = consume::consumer_config();
    let levels = [("read_uncommitted", Isolation::ReadUncommitted), ("read_committed", Isolation::ReadCommitted)];
    Ok(ConsumerConfig {
        isolation: properties.choice("isolation.level", &levels)?.unwrap_or(usual.isolation),
        min_bytes: properties.number("fetch.min.bytes")?.unwrap_or(usual.min_bytes),
        max_bytes: properties.number("fetch.max.bytes")?.unwrap_or(usual.max_bytes),
        max_partition_bytes: properties.number("max.partition.fetch.bytes")?.unwrap_or(usual.max_partition_bytes),
        max_wait: properties.duration("fetch.max.wait.ms")?.unwrap_or(usual.max_wait),
        ..usual
    })
}

fn member_config(properties: &Properties) -> Result<MemberConfig, CommandError> {
    let usual = MemberConfig::default();
    let protocols = [("classic", GroupProtocol::Classic), ("consumer", GroupProtocol::Consumer)];
    let protocol = properties.choice("group.protocol", &protocols)?.unwrap_or(usual.protocol);
    let assignor = match protocol {
        GroupProtocol::Consumer => properties.value("group.remote.assignor"),
        GroupProtocol::Classic => classic_assignor(properties),
    };
    Ok(MemberConfig {
        protocol,
        instance_id: properties.value("group.instance.id").map(str::to_owned),
        assignor: assignor.map(str::to_owned),
        session_timeout: properties.duration("session.timeout.ms")?.unwrap_or(usual.session_timeout),
        heartbeat_interval: properties.duration("heartbeat.interval.ms")?.unwrap_or(usual.heartbeat_interval),
    })
}

/// The first class of `partition.assignment.strategy` that this client has.
fn classic_assignor(properties: &Properties) -> Option<&'static str> {
    let classes = properties.value("partition.assignment.strategy")?.split(',');
    let mut names = classes.filter_map(|class| class.trim().rsplit('.').next());
    let found = names.find_map(|name| ASSIGNORS.into_iter().find(|(class, _)| *class == name));
    if found.is_none() {
        output::remark(
            "partition.assignment.strategy has no effect: the assignors here are range and cooperative-sticky",
        );
    }
    found.map(|(_, name)| name)
}

impl Arguments {
    /// The properties of the consumer. An option wins over its property.
    fn properties(&self) -> Result<Properties, CommandError> {
        let options = [("group.id", &self.group), ("isolation.level", &self.isolation_level)];
        Ok(self.connection.properties()?.with(&self.command_property).with(&pairs(&options)))
    }

    fn text(&self) -> Result<RecordText, CommandError> {
        let classes = [("key.deserializer", &self.key_deserializer), ("value.deserializer", &self.value_deserializer)];
        let properties = Properties::of(self.formatter_config.as_deref(), &pairs(&classes))?;
        let class = self.formatter.as_deref();
        let text = RecordText::new(class, &properties.with(&self.formatter_property));
        let instead = "there is no JVM here; `weir consume -o json` prints every part of a record";
        Ok(text.ok_or_else(|| {
            ToolError(format!("--formatter {} cannot be loaded: {instead}", class.unwrap_or_default()))
        })?)
    }

    fn plan(&self, properties: &Properties) -> Result<Plan, CommandError> {
        let topics = match &self.include {
            Some(pattern) => TopicChoice::Matching(TopicPattern::new(pattern)?.into()),
            None => TopicChoice::Named(self.topic.clone().unwrap_or_default()),
        };
        let (from, mut group) = (self.start(properties)?, self.group(properties)?);
        match &mut group {
            Some(group) => group.needs_offsets = from.is_none(),
            None if from.is_none() && self.partition.is_none() => {
                return Err(properties.wrong("auto.offset.reset=none needs a group with committed offsets"));
            }
            None => {}
        }
        Ok(Plan {
            selection: Selection {
                topics: vec![topics],
                partitions: self.partition.into_iter().collect(),
                matches_internal: properties.flag("exclude.internal.topics") == Some(false),
            },
            from: from.unwrap_or(LogPosition::Latest),
            group,
            max_records: self.max_messages.and_then(|count| u64::try_from(count).ok()),
            stops_at_end: false,
            idle_limit: self.timeout_ms.and_then(|ms| u64::try_from(ms).ok()).map(Duration::from_millis),
            consumer: consumer_config(properties)?,
        })
    }

    /// The place to begin where the group has committed no offset; `None` if that is an error.
    fn start(&self, properties: &Properties) -> Result<Option<LogPosition>, CommandError> {
        const KEY: &str = "auto.offset.reset";
        if let Some(typed) = self.offset.or(self.from_beginning.then_some(LogPosition::Earliest)) {
            return Ok(Some(typed));
        }
        match &*properties.value(KEY).unwrap_or("latest").to_ascii_lowercase() {
            "earliest" | "smallest" => Ok(Some(LogPosition::Earliest)),
            "latest" | "largest" => Ok(Some(LogPosition::Latest)),
            "none" => Ok(None),
            other => {
                let ago = other.strip_prefix("by_duration:").and_then(iso_duration::ago);
                ago.map(Some)
                    .ok_or_else(|| properties.invalid(KEY, "earliest, latest, none or such as by_duration:PT2H"))
            }
        }
    }

    fn group(&self, properties: &Properties) -> Result<Option<GroupOptions>, CommandError> {
        let member = member_config(properties)?;
        let usual = match (properties.value("group.id"), self.partition) {
            (Some(_), Some(_)) => return Err(properties.wrong("group.id and --partition cannot be used together")),
            (Some(name), None) => GroupOptions::new(name),
            (None, None) if member.protocol == GroupProtocol::Consumer => {
                let name = format!("console-consumer-{}", uuid::Uuid::new_v4().as_fields().0);
                GroupOptions { commits: false, ..GroupOptions::new(&name) }
            }
            (None, _) => return Ok(None),
        };
        let commit_interval = properties.duration("auto.commit.interval.ms")?.unwrap_or(usual.commit_interval);
        Ok(Some(GroupOptions {
            commits: properties.flag("enable.auto.commit").unwrap_or(usual.commits),
            commit_interval: commit_interval.max(MIN_COMMIT_INTERVAL),
            member,
            ..usual
        }))
    }

    async fn read(&self, properties: &Properties, plan: Plan, text: RecordText) -> Result<(), CommandError> {
        let client =
            self.connection.connect_for_records(properties, "console-consumer", "default.api.timeout.ms").await?;
        let creates = properties.flag("allow.auto.create.topics").unwrap_or(true);
        if plan.max_records == Some(0) || !self.topic_comes(&client, creates, plan.idle_limit).await? {
            return Ok(());
        }
        consume::run_console(client, plan, text).await
    }

    /// Waits for a topic that is not there yet; with `creates` the broker may create it. Returns false if it does not come
    /// in time.
    async fn topic_comes(
        &self,
        client: &Client,
        creates: bool,
        timeout: Option<Duration>,
    ) -> Result<bool, CommandError> {
        let Some(name) = self.topic.as_deref() else { return Ok(true) };
        let (started, mut is_told) = (Instant::now(), false);
        loop {
            let metadata = client.refresh(Some(&[name]), creates).await;
            let metadata = metadata.map_err(|error| CommandError::client("find the topic", error))?;
            let topic = metadata.topics.get(name);
            let error = topic.map(|topic| topic.error);
            if let Some(code @ (ErrorCode::InvalidTopicException | ErrorCode::TopicAuthorizationFailed)) = error {
                let error = CommandError::from(ToolError(format!("{name}: {} ({})", code.message(), code.name())));
                return Err(error.with_hint(crate::error::refusal::hint(code, ApiKey::Metadata, name)));
            }
            if topic.is_some_and(|topic| !topic.partitions.is_empty()) {
                return Ok(true);
            }
            if timeout.is_some_and(|timeout| started.elapsed() >= timeout) {
                output::remark("there was no such topic within --timeout-ms");
                return Ok(false);
            }
            if started.elapsed() >= TOLD_AFTER && !std::mem::replace(&mut is_told, true) {
                output::remark(&format!("there is no topic {name} yet: waiting for it"));
            }
            tokio::time::sleep(TOPIC_PAUSE).await;
        }
    }
}

/// `NAME=VALUE` for each option that is given.
fn pairs(options: &[(&str, &Option<String>)]) -> Vec<String> {
    options.iter().filter_map(|(name, value)| Some(format!("{name}={}", value.as_ref()?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(line: &str) -> Result<Plan, String> {
        let words = format!("kafka-console-consumer --bootstrap-server b:1 --topic t {line}");
        let arguments = Arguments::try_parse_from(words.split_whitespace()).map_err(|error| error.to_string())?;
        arguments.plan(&arguments.properties().unwrap()).map_err(|error| error.to_string())
    }

    #[test]
    fn reading_begins_where_an_option_or_else_the_property_says() {
        let from = |line: &str| plan(line).map(|plan| plan.from);
        assert_eq!(from(""), Ok(LogPosition::Latest));
        assert_eq!(from("--from-beginning"), Ok(LogPosition::Earliest));
        assert_eq!(from("--partition 1 --offset 7"), Ok(LogPosition::Offset(7)));
        assert_eq!(from("--partition 1 --offset EARLIEST"), Ok(LogPosition::Earliest));
        let reset = |value: &str| from(&format!("--consumer-property auto.offset.reset={value}"));
        assert_eq!(reset("earliest"), Ok(LogPosition::Earliest));
        assert!(matches!(reset("by_duration:PT1H"), Ok(LogPosition::At(_))));
        assert!(
            reset("none").unwrap_err().contains("needs a group") && reset("first").unwrap_err().contains("not first")
        );
        assert!(from("--partition 0 --offset 5m").is_err());
    }

    #[test]
    fn limits_and_the_isolation_level_are_taken() {
        let limits = |line: &str| plan(line).map(|it| (it.max_records, it.idle_limit, it.consumer.isolation));
        assert_eq!(limits("--max-messages -1 --timeout-ms -1"), Ok((None, None, Isolation::ReadUncommitted)));
        let all = limits("--max-messages 5 --timeout-ms 0 --isolation-level READ_COMMITTED");
        assert_eq!(all, Ok((Some(5), Some(Duration::ZERO), Isolation::ReadCommitted)));
        assert!(limits("--isolation-level committed").unwrap_err().contains("read_committed"));
    }

    #[test]
    fn the_file_of_settings_may_name_the_group() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let assignor = "org.apache.kafka.clients.consumer.CooperativeStickyAssignor";
        std::fs::write(file.path(), format!("group.id=of-file \npartition.assignment.strategy={assignor}")).unwrap();
        let group = |more: &str| {
            plan(&format!("--consumer.config {} {more}", file.path().display())).map(|it| it.group.unwrap())
        };
        let of_file = group("").unwrap();
        assert_eq!((&*of_file.name, of_file.member.assignor.as_deref()), ("of-file", Some("cooperative-sticky")));
        assert_eq!(group("--consumer-property group.id=typed").unwrap().name, "typed");
        assert!(group("--partition 0").unwrap_err().contains("--partition"));
    }

    #[test]
    fn the_consumer_protocol_gets_a_group_that_commits_nothing() {
        assert!(plan("").unwrap().group.is_none());
        let group = plan("--command-property group.protocol=CONSUMER").unwrap().group.unwrap();
        assert!(group.name.starts_with("console-consumer-") && !group.commits);
        assert_eq!(group.member.protocol, GroupProtocol::Consumer);
    }
}
