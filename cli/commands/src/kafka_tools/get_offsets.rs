//! `kafka-get-offsets` (Kafka: `GetOffsetShell`): a line `topic:partition:offset` for each partition.

use std::ops::Range;

use clap::Parser;
use weir_client::{Admin, Client, ClientError, Isolation, OffsetSpec};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;

use super::connection::Connection;
use super::topic_pattern::TopicPattern;
use super::{ToolError, Words, parse};
use crate::error::CommandError;
use crate::output;
use crate::process;

/// Show the offsets of partitions.
#[derive(Debug, Parser)]
#[command(name = "kafka-get-offsets", infer_long_args = true)]
struct Arguments {
    #[command(flatten)]
    connection: Connection,
    /// The topic, or a regular expression for several; all by default.
    #[arg(long)]
    topic: Option<String>,
    /// Only these partitions, with commas between.
    #[arg(long, value_name = "N,...", default_value = "", hide_default_value = true)]
    partitions: String,
    /// Patterns of topics with a partition or a range of them, whose end is left out: orders:1,pay.*:0-4,:8-.
    #[arg(long, value_name = "TOPIC:RANGE,...", conflicts_with_all = ["topic", "partitions"])]
    topic_partitions: Option<String>,
    /// latest (-1), earliest (-2), max-timestamp (-3), earliest-local (-4), latest-tiered (-5), earliest-pending-upload
    /// (-6), or a time in milliseconds since 1970.
    #[arg(long, default_value = "latest", allow_hyphen_values = true, value_parser = time)]
    time: OffsetSpec,
    /// Leave the brokers' own topics out.
    #[arg(long)]
    exclude_internal_topics: bool,
    /// Has no effect: each partition has one answer.
    #[arg(long, hide = true)]
    offsets: Option<u64>,
    /// Has no effect.
    #[arg(long, hide = true)]
    max_wait_ms: Option<u64>,
}

fn time(text: &str) -> Result<OffsetSpec, String> {
    Ok(match (text, text.parse()) {
        ("latest" | "-1", _) => OffsetSpec::Latest,
        ("earliest" | "-2", _) => OffsetSpec::Earliest,
        ("max-timestamp" | "-3", _) => OffsetSpec::MaxTimestamp,
        ("earliest-local" | "-4", _) => OffsetSpec::EarliestLocal,
        ("latest-tiered" | "-5", _) => OffsetSpec::LatestTiered,
        ("earliest-pending-upload" | "-6", _) => OffsetSpec::EarliestPendingUpload,
        (_, Ok(timestamp_ms @ 0..)) => OffsetSpec::Timestamp(timestamp_ms),
        _ => return Err("write latest, earliest, max-timestamp, earliest-local or milliseconds since 1970".to_owned()),
    })
}

/// The offsets of the partitions that have one.
async fn offsets(
    client: &Client,
    partitions: &[TopicPartition],
    spec: OffsetSpec,
) -> Result<Vec<(TopicPartition, i64)>, ClientError> {
    let ask = async |spec, after: i64| {
        let wanted: Vec<_> = partitions.iter().map(|partition| (partition.clone(), spec)).collect();
        let listed = client.list_offsets(&wanted, Isolation::ReadUncommitted).await?;
        Ok(listed.into_iter().filter_map(|(it, listed)| Some((it, listed.offset?.saturating_add(after)))).collect())
    };
    match ask(spec, 0).await {
        // A broker from before KIP-1023 knows only the last uploaded offset.
        Err(ClientError::Refused { code: ErrorCode::UnsupportedVersion, .. })
            if spec == OffsetSpec::EarliestPendingUpload =>
        {
            ask(OffsetSpec::LatestTiered, 1).await
        }
        other => other,
    }
}

/// Some partitions of some topics.
#[derive(Debug)]
struct Rule {
    topics: TopicPattern,
    partitions: Range<i64>,
}

impl Rule {
    /// Reads `TOPIC`, `TOPIC:N` or `TOPIC:FIRST-END`. Each part may be left out.
    fn parse(text: &str) -> Result<Self, ToolError> {
        let (topics, range) = text.split_once(':').unwrap_or((text, ""));
        let index = |text: &str, default: i64| match text.trim() {
            "" => Ok(default),
            digits => digits
                .parse::<u32>()
                .map(i64::from)
                .map_err(|_| ToolError(format!("Invalid rule specification: {topics}:{range}"))),
        };
        let partitions = match range.split_once('-') {
            Some((first, end)) => index(first, 0)?..index(end, i64::MAX)?,
            None => index(range, 0)?..index(range, i64::MAX)?.saturating_add(1),
        };
        Ok(Self { topics: TopicPattern::new(if topics.is_empty() { ".*" } else { topics })?, partitions })
    }

    fn covers(&self, partition: &TopicPartition) -> bool {
        self.partitions.contains(&i64::from(partition.partition.get())) && self.topics.matches(&partition.topic)
    }
}

impl Arguments {
    fn rules(&self) -> Result<Vec<Rule>, ToolError> {
        if let Some(rules) = &self.topic_partitions {
            return rules.trim_end_matches(',').split(',').map(Rule::parse).collect();
        }
        let rule =
            |partitions| Ok(Rule { topics: TopicPattern::new(self.topic.as_deref().unwrap_or(".*"))?, partitions });
        if self.partitions.is_empty() {
            return Ok(vec![rule(0..i64::MAX)?]);
        }
        let wrong = "--partitions expects a comma separated list of numeric partition ids, but received";
        let indexes = self.partitions.trim_end_matches(',').split(',').map(|index| index.trim().parse::<i32>());
        let indexes =
            indexes.map(|index| index.map(i64::from).map_err(|_| ToolError(format!("{wrong}: {}", self.partitions))));
        indexes.map(|index| index.and_then(|index| rule(index..index + 1))).collect()
    }
}

pub(super) fn main(words: Words) -> Result<(), CommandError> {
    let arguments: Arguments = parse(words, "weir topic offsets");
    process::run(run(&arguments))
}

async fn run(arguments: &Arguments) -> Result<(), CommandError> {
    let rules = arguments.rules()?;
    let admin = Admin::new(arguments.connection.connect_patiently().await?);
    let topics = admin.list_topics().await.map_err(|error| CommandError::client("list the topics", error))?;
    let topics = topics.iter().filter(|(_, topic)| !(topic.is_internal && arguments.exclude_internal_topics));
    let partitions = topics.flat_map(|(name, topic)| {
        topic.partitions.iter().map(|(index, it)| (TopicPartition::new(name.clone(), *index), it.leader.is_some()))
    });
    let (led, leaderless): (Vec<_>, Vec<_>) =
        partitions.filter(|(it, _)| rules.iter().any(|rule| rule.covers(it))).partition(|(_, is_led)| *is_led);
    if led.is_empty() && leaderless.is_empty() {
        return Err(ToolError("Could not match any topic-partitions with the specified filters".to_owned()).into());
    }
    for (partition, _) in leaderless {
        output::remark(&format!("Skip getting offsets for topic-partition {partition} due to error: it has no leader"));
    }
    let led: Vec<_> = led.into_iter().map(|(partition, _)| partition).collect();
    let listed = offsets(admin.client(), &led, arguments.time).await;
    let mut lines = listed.map_err(|error| CommandError::client("ask for the offsets", error))?;
    // Kafka's order, in which partition 10 comes before 2.
    lines.sort_by_cached_key(|(partition, _)| partition.to_string());
    for (it, offset) in lines {
        output::print(&format!("{}:{}:{offset}", it.topic, it.partition))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The chosen ones of partitions 0 to 2 of the topics a and ab.
    fn chosen(line: &str) -> Result<String, String> {
        let words = format!("kafka-get-offsets --bootstrap-server b:1 {line}");
        let arguments = Arguments::try_parse_from(words.split_whitespace()).map_err(|error| error.to_string())?;
        let rules = arguments.rules().map_err(|error| error.to_string())?;
        let all = ["a", "ab"].into_iter().flat_map(|topic| (0..3).map(move |index| TopicPartition::new(topic, index)));
        let chosen = all.filter(|partition| rules.iter().any(|rule| rule.covers(partition)));
        Ok(chosen.map(|partition| partition.to_string()).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn rules_choose_topics_and_ranges_of_partitions() {
        let cases = [
            ("--topic a", "a-0 a-1 a-2"),
            ("--partitions 0,2", "a-0 a-2 ab-0 ab-2"),
            ("--topic-partitions a:1,ab", "a-1 ab-0 ab-1 ab-2"),
            ("--topic-partitions a.*:1-2", "a-1 ab-1"),
            ("--topic-partitions :-1,ab:2-,", "a-0 ab-0 ab-2"),
            ("--topic-partitions a:", "a-0 a-1 a-2"),
        ];
        for (line, expected) in cases {
            assert_eq!(chosen(line).as_deref(), Ok(expected), "{line}");
        }
        for line in
            ["--topic-partitions a:x", "--topic-partitions a:1:2", "--topic-partitions a --topic a", "--partitions x"]
        {
            assert!(chosen(line).is_err(), "{line}");
        }
    }
}
