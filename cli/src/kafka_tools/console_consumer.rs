//! `kafka-console-consumer`: `weir consume` with Kafka's options and layout.
//!
//! Without a group Kafka's tool reads as a group of its own that is used once. This one reads the partitions directly.

use std::sync::atomic::Ordering;
use std::time::Duration;

use clap::Parser;
use tokio::time::Instant;
use weir_protocol::client::Client;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::ApiKey;

use super::connection::Connection;
use super::console_producer::value_of;
use super::topic_pattern::TopicPattern;
use super::{ToolError, Words, parse};
use crate::command_error::CommandError;
use crate::consume::{self, RecordText};
use crate::output;

/// Pause before a topic that is not there yet is looked for again.
const TOPIC_PAUSE: Duration = Duration::from_millis(100);
/// Time after which the wait for a topic is told. A broker that creates it needs less.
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
    #[arg(long, value_name = "N", requires = "topic")]
    partition: Option<i32>,
    /// With --partition: where to begin: earliest, latest or an offset.
    #[arg(long, requires = "partition")]
    offset: Option<String>,
    /// The parts to print: print.key=true, print.timestamp=true, key.separator=TEXT and so on.
    #[arg(long, value_name = "NAME=VALUE", alias = "property")]
    formatter_property: Vec<String>,
    /// Settings of the consumer: auto.offset.reset, enable.auto.commit, group.id and isolation.level are used.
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
    /// The default formatter is the only one.
    #[arg(long, value_name = "CLASS", hide = true)]
    formatter: Option<String>,
    /// Errors never end the command because of one record.
    #[arg(long, hide = true)]
    skip_message_on_error: bool,
    /// Has no effect: every consumer is a new one.
    #[arg(long, hide = true)]
    new_consumer: bool,
}

#[derive(Debug, Parser)]
struct Consume {
    #[command(flatten)]
    arguments: consume::Arguments,
}

pub(super) fn main(words: Words) -> Result<(), CommandError> {
    let arguments: Arguments = parse(words, "weir consume");
    let text = arguments.text()?;
    let settings = arguments.connection.settings(&arguments.command_property)?;
    let mut consume: Words = vec!["weir".into()];
    consume.extend(arguments.options(&settings)?.into_iter().map(Into::into));
    let consume: Consume = parse(consume, "weir consume");
    let printed = text.printed();
    let commits = value_of(&settings, "enable.auto.commit").is_none_or(|value| !value.eq_ignore_ascii_case("false"));
    let outcome = crate::run(arguments.read(consume.arguments, text, commits));
    output::remark(&format!("Processed a total of {} messages", printed.load(Ordering::Relaxed)));
    outcome
}

impl Arguments {
    fn text(&self) -> Result<RecordText, ToolError> {
        if let Some(class) = self.formatter.as_ref().filter(|class| !class.ends_with("DefaultMessageFormatter")) {
            return Err(ToolError(format!(
                "{class} is not supported; `weir consume -o json` prints every part of a record, `weir group describe` \
                 the offsets of a group"
            )));
        }
        let classes = [("key.deserializer", &self.key_deserializer), ("value.deserializer", &self.value_deserializer)];
        let classes = classes.into_iter().filter_map(|(name, class)| Some(format!("{name}={}", class.as_ref()?)));
        let properties: Vec<_> = classes.chain(self.formatter_property.iter().cloned()).collect();
        RecordText::new(&properties).map_err(ToolError)
    }

    /// The same as options of `weir consume`.
    fn options(&self, settings: &[String]) -> Result<Vec<String>, CommandError> {
        let setting = |name: &str| value_of(settings, name);
        let mut options = self.connection.as_options()?;
        options.push(format!("--from={}", self.start(setting("auto.offset.reset"))?));
        let group = self.group.as_deref().or(setting("group.id"));
        options.extend(group.map(|group| format!("--group={group}")));
        options.extend(self.partition.map(|partition| format!("--partition={partition}")));
        options.extend(self.max_messages.filter(|count| *count > 0).map(|count| format!("--max={count}")));
        if self.isolation_level.as_deref().or(setting("isolation.level")) == Some("read_committed") {
            options.push("--read-committed".to_owned());
        }
        let topics = match (&self.include, &self.topic) {
            (Some(pattern), _) => TopicPattern::new(pattern)?.to_string(),
            (None, topic) => topic.clone().unwrap_or_default(),
        };
        // The topic's name may begin with a dash.
        options.extend(["--".to_owned(), topics]);
        Ok(options)
    }

    /// The place to begin, where the group has committed no offset.
    fn start(&self, reset: Option<&str>) -> Result<String, ToolError> {
        let Some(offset) = &self.offset else {
            let from_beginning = self.from_beginning || reset == Some("earliest");
            return Ok(if from_beginning { "earliest" } else { "latest" }.to_owned());
        };
        if matches!(offset.as_str(), "earliest" | "latest") || offset.parse().is_ok_and(|offset: i64| offset >= 0) {
            return Ok(offset.clone());
        }
        let valid = "Valid values are 'earliest', 'latest', or a non-negative long.";
        Err(ToolError(format!("The provided offset value '{offset}' is incorrect. {valid}")))
    }

    async fn read(&self, consume: consume::Arguments, text: RecordText, commits: bool) -> Result<(), CommandError> {
        let client = self.connection.connect_patiently().await?;
        let timeout = self.timeout_ms.and_then(|ms| u64::try_from(ms).ok()).map(Duration::from_millis);
        if self.max_messages == Some(0) || !self.topic_comes(&client, timeout).await? {
            return Ok(());
        }
        consume::run_console(consume, text, timeout, commits).await
    }

    /// Waits for a topic that is not there yet; the broker may create it, as for any consumer. Returns false if it does
    /// not come in time.
    async fn topic_comes(&self, client: &Client, timeout: Option<Duration>) -> Result<bool, CommandError> {
        let Some(name) = self.topic.as_deref() else { return Ok(true) };
        let (started, mut is_told) = (Instant::now(), false);
        loop {
            let metadata = client.refresh(Some(&[name]), true).await;
            let metadata = metadata.map_err(|error| CommandError::client("find the topic", error))?;
            let topic = metadata.topics.get(name);
            let error = topic.map(|topic| topic.error);
            if let Some(code @ (ErrorCode::InvalidTopicException | ErrorCode::TopicAuthorizationFailed)) = error {
                let error = CommandError::from(ToolError(format!("{name}: {} ({})", code.message(), code.name())));
                return Err(error.with_hint(crate::refusal::hint(code, ApiKey::Metadata, name)));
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

#[cfg(test)]
mod tests {
    use super::*;

    fn arguments(line: &str) -> Arguments {
        let words = format!("kafka-console-consumer --bootstrap-server b:1 {line}");
        Arguments::try_parse_from(words.split_whitespace()).unwrap()
    }

    fn options(line: &str) -> Result<String, String> {
        let arguments = arguments(line);
        let settings = arguments.connection.settings(&arguments.command_property).unwrap();
        arguments.options(&settings).map(|options| options.join(" ")).map_err(|error| error.to_string())
    }

    #[test]
    fn each_option_has_its_counterpart() {
        let cases = [
            ("--topic t", "--from=latest -- t"),
            ("--topic t --from-beginning --group g --max-messages 5", "--from=earliest --group=g --max=5 -- t"),
            ("--topic t --partition 1 --offset 7", "--from=7 --partition=1 -- t"),
            ("--topic t --max-messages -1 --timeout-ms -1", "--from=latest -- t"),
            ("--whitelist a.*,b --isolation-level read_committed", "--from=latest --read-committed -- ^(?:a.*|b)$"),
            (
                "--topic t --consumer-property group.id=g --consumer-property auto.offset.reset=earliest",
                "--from=earliest --group=g -- t",
            ),
        ];
        for (line, expected) in cases {
            assert_eq!(options(line).unwrap(), format!("--bootstrap b:1 {expected}"), "{line}");
        }
        assert!(options("--topic t --partition 0 --offset 5m").is_err());
    }

    #[test]
    fn the_file_of_settings_may_name_the_group() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "group.id=of-file\nauto.offset.reset=earliest\n").unwrap();
        let line = format!("--topic t --consumer.config {}", file.path().display());
        assert_eq!(options(&line).unwrap(), "--bootstrap b:1 --from=earliest --group=of-file -- t");
        let typed = format!("{line} --consumer-property group.id=typed");
        assert_eq!(options(&typed).unwrap(), "--bootstrap b:1 --from=earliest --group=typed -- t");
    }

    #[test]
    fn another_formatter_is_refused() {
        let text = |class: &str| arguments(&format!("--topic t --formatter {class}")).text();
        assert!(text("kafka.tools.DefaultMessageFormatter").is_ok());
        assert!(text("kafka.tools.ChecksumMessageFormatter").unwrap_err().to_string().contains("weir consume"));
    }
}
