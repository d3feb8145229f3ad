//! `kafka-topics` (Kafka: `TopicCommand`).

mod describe;

use clap::{ArgGroup, Parser};
use weir_client::{Admin, ClientError, ItemResults, NewTopic, TopicMetadata, TopicSelector};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, TopicId};
use weir_storage::identity::{format_uuid, parse_uuid};

use super::connection::Connection;
use super::topic_pattern::TopicPattern;
use super::{ToolError, Words, also_on_output, parse};
use crate::error::CommandError;
use crate::output;
use crate::process;

const MAY_COLLIDE: &str = "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could \
                           collide. To avoid issues it is best to use either, but not both.";

/// Create, delete, describe, or change a topic.
#[derive(Debug, Parser)]
#[command(name = "kafka-topics", infer_long_args = true)]
#[command(group = ArgGroup::new("action").required(true).args(["create", "list", "describe", "alter", "delete"]))]
struct Arguments {
    #[command(flatten)]
    connection: Connection,
    /// Create a topic.
    #[arg(long, requires = "topic")]
    create: bool,
    /// List the topics.
    #[arg(long)]
    list: bool,
    /// Show topics with their partitions.
    #[arg(long)]
    describe: bool,
    /// Add partitions.
    #[arg(long, requires = "topic")]
    alter: bool,
    /// Delete topics.
    #[arg(long, requires = "topic")]
    delete: bool,
    /// The topic; with every action but --create also a regular expression.
    #[arg(long, value_name = "TOPIC")]
    topic: Option<String>,
    /// With --describe: the topic's id, in place of --topic.
    #[arg(long, value_name = "ID", conflicts_with_all = ["create", "list", "alter", "delete"], value_parser = topic_id)]
    topic_id: Option<TopicId>,
    /// The brokers of every partition: 1:2,2:3 is two partitions of two replicas.
    #[arg(long, value_name = "ID:ID,...", conflicts_with_all = ["list", "describe", "delete", "replication_factor"])]
    replica_assignment: Option<String>,
    /// How many partitions.
    #[arg(long, value_name = "N", alias = "partition", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// How many replicas of each.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// A config of the new topic; may be given many times.
    #[arg(long, value_name = "NAME=VALUE", conflicts_with_all = ["list", "describe", "delete"])]
    config: Vec<String>,
    /// Succeed if the topic exists already.
    #[arg(long, requires = "create")]
    if_not_exists: bool,
    /// Succeed if there is no such topic.
    #[arg(long, conflicts_with_all = ["create", "list"])]
    if_exists: bool,
    /// Leave the brokers' own topics out.
    #[arg(long)]
    exclude_internal: bool,
    #[command(flatten)]
    shown: describe::Shown,
    /// Has no effect: nothing is asked.
    #[arg(long, hide = true)]
    force: bool,
    /// Has no effect: replicas are spread over racks as far as there are some.
    #[arg(long, hide = true)]
    disable_rack_aware: bool,
    /// Has no effect, as in Kafka 4.
    #[arg(long, hide = true)]
    delete_config: Vec<String>,
    /// Has no effect.
    #[arg(long, hide = true)]
    partition_size_limit_per_response: Option<u64>,
}

impl Arguments {
    /// The id of all zeros names no topic.
    fn topic_id(&self) -> Option<TopicId> {
        self.topic_id.filter(|id| !id.is_nil())
    }
}

pub(super) fn main(words: Words) -> Result<(), CommandError> {
    let arguments: Arguments = parse(words, "weir topic");
    process::run(run(&arguments)).map_err(|error| also_on_output("Error while executing topic command : ", error))
}

fn topic_id(text: &str) -> Result<TopicId, &'static str> {
    parse_uuid(text).ok_or("an id has 22 characters, as --describe prints it")
}

/// The replicas of each partition in a value of `--replica-assignment`; none if it is empty.
fn assignments(text: &str) -> Result<Vec<Vec<BrokerId>>, ToolError> {
    let replicas = |partition: &str| partition.split(':').map(|id| id.trim().parse().map(BrokerId)).collect();
    let partitions: Result<Vec<Vec<_>>, _> = text.split_terminator(',').map(replicas).collect();
    partitions.map_err(|_| ToolError("--replica-assignment takes ids of brokers, such as 1:2,2:3".to_owned()))
}

async fn run(arguments: &Arguments) -> Result<(), CommandError> {
    if arguments.alter && (arguments.partitions.is_none() || !arguments.config.is_empty()) {
        let wrong = "--alter takes --partitions alone; `weir config set topic` and kafka-configs change configs";
        return Err(ToolError(wrong.to_owned()).into());
    }
    if !arguments.delete_config.is_empty() {
        output::remark("--delete-config has no effect, as in Kafka 4; kafka-configs --alter has that option");
    }
    let assignments = assignments(arguments.replica_assignment.as_deref().unwrap_or_default())?;
    if arguments.create && arguments.partitions.is_some() && !assignments.is_empty() {
        return Err(ToolError("--create takes --replica-assignment or --partitions, not both".to_owned()).into());
    }
    let admin = Admin::new(arguments.connection.connect_patiently().await?);
    let topic = arguments.topic.as_deref().unwrap_or_default();
    if arguments.create {
        return create(&admin, topic, assignments, arguments).await;
    }
    let topics = matching(&admin, arguments).await?;
    if arguments.list {
        let names: Vec<_> = topics.iter().map(|(name, _)| name.as_str()).collect();
        return output::print(&names.join("\n"));
    }
    if topics.is_empty() && !arguments.if_exists {
        if let Some(id) = arguments.topic_id() {
            return Err(ToolError(format!("TopicId '{}' does not exist as expected", format_uuid(&id))).into());
        }
        if !topic.is_empty() {
            return Err(ToolError(format!("Topic '{topic}' does not exist as expected")).into());
        }
    }
    if arguments.describe {
        return describe::run(&admin, &topics, &arguments.shown).await;
    }
    let refused = |error| CommandError::client(format!("change topic {topic}"), error);
    if arguments.delete {
        let selectors: Vec<_> = topics.into_iter().map(|(name, _)| TopicSelector::Name(name)).collect();
        return all(admin.delete_topics(&selectors).await.map_err(refused)?).map_err(refused);
    }
    let Some(partitions) = arguments.partitions else { return Ok(()) };
    for (name, metadata) in &topics {
        // `--replica-assignment` lists the existing partitions too, so those are skipped.
        let added = (!assignments.is_empty()).then(|| assignments.get(metadata.partitions.len()..).unwrap_or_default());
        admin.create_partitions_on(name, partitions, added, false).await.map_err(refused)?;
    }
    Ok(())
}

async fn create(
    admin: &Admin,
    name: &str,
    assignments: Vec<Vec<BrokerId>>,
    arguments: &Arguments,
) -> Result<(), CommandError> {
    if name.contains(['.', '_']) {
        output::print(MAY_COLLIDE)?;
    }
    let config = |text: &String| match text.split_once('=') {
        Some((name, value)) if !value.trim().is_empty() => Ok((name.trim().to_owned(), value.trim().to_owned())),
        _ => Err(ToolError(
            "requirement failed: Invalid topic config: all configs to be added must be in the format \"key=val\"."
                .to_owned(),
        )),
    };
    let topic = NewTopic {
        name: name.to_owned(),
        partitions: arguments.partitions,
        replication_factor: arguments.replication_factor,
        configs: arguments.config.iter().map(config).collect::<Result<_, _>>()?,
        assignments,
    };
    let refused = |error| CommandError::client(format!("create topic {name}"), error);
    match all(admin.create_topics(&[topic], false).await.map_err(refused)?) {
        Ok(()) => output::print(&format!("Created topic {name}.")),
        Err(error) if arguments.if_not_exists && error.code() == Some(ErrorCode::TopicAlreadyExists) => Ok(()),
        Err(error) => Err(refused(error)),
    }
}

/// The first failure, if there is one.
fn all<K, T>(results: ItemResults<K, T>) -> Result<(), ClientError> {
    results.into_iter().try_for_each(|(_, result)| result.map(drop))
}

/// The topics that `--topic-id` or else `--topic` means, by name.
async fn matching(admin: &Admin, arguments: &Arguments) -> Result<Vec<(String, TopicMetadata)>, CommandError> {
    let pattern = arguments.topic.as_deref().map(TopicPattern::new).transpose()?;
    let topics = admin.list_topics().await.map_err(|error| CommandError::client("list the topics", error))?;
    let is_meant = |name: &str, topic: &TopicMetadata| {
        let is_named = match arguments.topic_id() {
            Some(id) => topic.id == Some(id),
            None => pattern.as_ref().is_none_or(|pattern| pattern.matches(name)),
        };
        is_named && !(topic.is_internal && arguments.exclude_internal)
    };
    let meant = topics.into_iter().filter(|(name, topic)| is_meant(name, topic));
    Ok(meant.map(|(name, topic)| (name.to_string(), topic)).collect())
}
