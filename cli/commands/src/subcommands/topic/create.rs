//! `weir topic create`.

use std::slice;

use clap::Args;
use serde::Serialize;
use weir_admin::setting::{meant, settings};
use weir_admin::topics::min_insync;
use weir_admin::zone_risk::{min_insync_replicas, zone_risk};
use weir_client::{Admin, ClientError, ConfigResource, NewTopic};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::create_topics_response::CreatableTopicResult;

use crate::admin::topic_lookup::until_usable;
use crate::connection::candidates;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::input::name_value::NameValue;
use crate::output::{self, Format};

/// Create a topic.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir topic create orders --partitions 6",
    "weir topic create audit --config retention.ms=30d",
])]
pub(super) struct Arguments {
    /// Its name.
    name: String,
    /// How many partitions; by default the broker's num.partitions.
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// How many replicas of each; by default the broker's default.replication.factor.
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// A config, such as retention.ms=7d or segment.bytes=64MiB; may be given many times.
    #[arg(long = "config", short = 'c', value_name = "NAME=VALUE", add = candidates::topic_settings("="))]
    configs: Vec<NameValue>,
    /// Succeed if the topic exists already, and leave it as it is.
    #[arg(long)]
    if_not_exists: bool,
    /// Only validate the request.
    #[arg(long)]
    validate_only: bool,
}

/// The output of `-o json`. Numbers that the broker does not report are null.
#[derive(Debug, PartialEq, Eq, Serialize)]
struct Created {
    name: String,
    topic_id: Option<String>,
    partitions: Option<i32>,
    replication_factor: Option<i16>,
    /// False if the topic existed already, or was only validated.
    created: bool,
}

pub(super) async fn run(admin: &Admin, arguments: Arguments, format: Format) -> Result<(), CommandError> {
    let topic = NewTopic {
        name: arguments.name.clone(),
        partitions: arguments.partitions,
        replication_factor: arguments.replication_factor,
        configs: arguments.configs.into_iter().map(|config| (config.name, config.value)).collect(),
        assignments: Vec::new(),
    };
    let name = &arguments.name;
    let failed = |error| CommandError::client(format!("create topic {name}"), error);
    let answers = admin.create_topics(slice::from_ref(&topic), arguments.validate_only).await.map_err(failed)?;
    let answer = answers
        .into_iter()
        .next()
        .map_or_else(|| Err(ClientError::UnknownTopicOrPartition { subject: name.clone() }), |(_, answer)| answer);
    let (created, sentence) = match outcome(name, answer, arguments.validate_only, arguments.if_not_exists) {
        Ok(outcome) => outcome,
        Err(error) if error.code() == Some(ErrorCode::InvalidConfig) => {
            let known = known_configs(admin, name).await;
            let known: Vec<&str> = known.iter().map(String::as_str).collect();
            let meant = meant(topic.configs.iter().map(|(name, _)| &**name), &known);
            return Err(failed(error).with_hint(meant));
        }
        Err(error) => return Err(failed(error)),
    };
    if created.created {
        until_usable(admin, name).await;
    }
    if let Some((_, value)) = topic.configs.iter().find(|(key, _)| key == min_insync::KEY)
        && let Some(replicas) = created.replication_factor
        && let Some(remark) = min_insync::remark(value, replicas.unsigned_abs().into())
    {
        output::remark(&remark);
    }
    warn_of_zones(admin, &created).await;
    match format {
        Format::Json => output::print_json(&created),
        Format::Table => output::print(&sentence),
    }
}

/// The names of the configs that a topic can have, as the answer to CreateTopics lists them (KIP-525).
async fn known_configs(admin: &Admin, name: &str) -> Vec<String> {
    let plain = NewTopic { name: name.to_owned(), ..NewTopic::default() };
    let answers = admin.create_topics(&[plain], true).await.unwrap_or_default();
    let answer = answers.into_iter().next().and_then(|(_, answer)| answer.ok());
    let configs = answer.and_then(|answer| answer.configs).unwrap_or_default();
    configs.into_iter().map(|config| config.name.to_string()).collect()
}

/// Returns what the command prints, as JSON or as a sentence.
fn outcome(
    name: &str,
    answer: Result<CreatableTopicResult, ClientError>,
    validate_only: bool,
    if_not_exists: bool,
) -> Result<(Created, String), ClientError> {
    match answer {
        Ok(answer) if validate_only => Ok((created(name, &answer, false), format!("topic {name} could be created"))),
        Ok(answer) => {
            let created = created(name, &answer, true);
            let sentence = format!("created topic {name}{}", shape(&created));
            Ok((created, sentence))
        }
        Err(error) if if_not_exists && exists(&error) => Ok((existing(name), format!("exists already: topic {name}"))),
        Err(error) => Err(error),
    }
}

/// Warns about a topic that one lost zone can make unwritable or take away. Errors are ignored, because the topic itself has been
/// created.
async fn warn_of_zones(admin: &Admin, created: &Created) {
    if !created.created {
        return;
    }
    let configs = settings(admin, &ConfigResource::Topic(created.name.clone())).await.unwrap_or_default();
    let metadata = admin.client().metadata();
    let topic = metadata.topics.get(&*created.name);
    if let Some(risk) = topic.and_then(|topic| zone_risk(&metadata, topic, min_insync_replicas(&configs))) {
        output::remark(&format!("topic {} does not survive the loss of one zone: {risk}", created.name));
    }
}

fn exists(error: &ClientError) -> bool {
    error.code() == Some(ErrorCode::TopicAlreadyExists)
}

fn created(name: &str, answer: &CreatableTopicResult, created: bool) -> Created {
    Created {
        name: name.to_owned(),
        topic_id: Some(answer.topic_id).filter(|id| !id.is_nil()).map(|id| id.to_string()),
        partitions: Some(answer.num_partitions).filter(|&count| count > 0),
        replication_factor: Some(answer.replication_factor).filter(|&factor| factor > 0),
        created,
    }
}

fn existing(name: &str) -> Created {
    Created { name: name.to_owned(), topic_id: None, partitions: None, replication_factor: None, created: false }
}

fn shape(created: &Created) -> String {
    let (Some(partitions), Some(replication_factor)) = (created.partitions, created.replication_factor) else {
        return String::new();
    };
    let plural = if partitions == 1 { "" } else { "s" };
    format!(" with {partitions} partition{plural}, replication factor {replication_factor}")
}

#[cfg(test)]
mod tests {
    use weir_protocol::messages::ApiKey;

    use super::*;

    #[test]
    fn a_topic_that_exists_could_not_be_created() {
        let exists = || ClientError::Refused {
            address: "127.0.0.1:9092".parse().unwrap(),
            api: ApiKey::CreateTopics,
            subject: "t".to_owned(),
            code: ErrorCode::TopicAlreadyExists,
            message: None,
        };
        for validate_only in [true, false] {
            let (created, sentence) = outcome("t", Err(exists()), validate_only, true).unwrap();
            assert_eq!((created, &*sentence), (existing("t"), "exists already: topic t"));
            assert!(outcome("t", Err(exists()), validate_only, false).is_err());
        }
        let (created, sentence) = outcome("t", Ok(CreatableTopicResult::default()), true, true).unwrap();
        assert_eq!((created.created, &*sentence), (false, "topic t could be created"));
    }

    #[test]
    fn the_shape_is_told_where_the_broker_tells_it() {
        let answer =
            |partitions| CreatableTopicResult::default().with_num_partitions(partitions).with_replication_factor(1);
        let shape_of = |partitions| shape(&created("t", &answer(partitions), true));
        assert_eq!(shape_of(3), " with 3 partitions, replication factor 1");
        assert_eq!(shape_of(1), " with 1 partition, replication factor 1");
        assert_eq!(shape_of(-1), "");
    }
}
