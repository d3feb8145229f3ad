//! `weir queue delete`: removes a queue's topics, its bookmark, its settings and its group.
//!
//! The group goes last, so a second run completes one that was interrupted. A topic is deleted only if it is the queue's
//! own, and it is known that nothing else uses it.

use std::collections::BTreeMap;

use clap::Args;
use serde::Serialize;
use weir_admin::finding::counted;
use weir_admin::queues::copies;
use weir_admin::queues::dead_letters::{self, Owner};
use weir_admin::queues::readers;
use weir_admin::setting::{ConfigSource, Setting, settings};
use weir_admin::text::shell::quoted;
use weir_admin::topics::lookup::find;
use weir_client::host::DELIVERY_GROUP_PREFIX;
use weir_client::{Admin, ConfigChange, ConfigResource, TopicSelector};
use weir_delivery::api;
use weir_protocol::acl::Operation;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::DescribeClusterRequest;

use crate::admin::{deliveries, queue_lookup};
use crate::connection::candidates;
use crate::error::{CommandError, Failure};
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::losses;
use crate::output::{self, Format};

/// Delete a queue with its settings, its topic and its dead letters.
///
/// A topic is kept if another queue, a group or a delivery uses it, or if the queue reads it under another name than its own.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir queue delete jobs", "weir queue delete mails --keep-topics --if-exists --yes"])]
pub(super) struct Arguments {
    /// The queue. It must have no consumers.
    #[arg(add = candidates::queues())]
    name: String,
    /// Keep its topic and its dead-letter topic. Use this if a consumer without a group reads them.
    #[arg(long)]
    keep_topics: bool,
    /// Succeed if the queue does not exist.
    #[arg(long)]
    if_exists: bool,
    #[command(flatten)]
    confirmation: Confirmation,
}

#[derive(Debug, thiserror::Error)]
#[error("queue {name} has {}", counted(*.consumers, "consumer"))]
struct InUse {
    name: String,
    consumers: usize,
}

impl Failure for InUse {
    fn hint(&self) -> Option<String> {
        Some(format!("stop them first; `weir queue describe {}` lists them. Nothing was changed", quoted(&self.name)))
    }
}

/// The output of `-o json`.
#[derive(Debug, Default, Serialize)]
struct Deleted<'a> {
    name: &'a str,
    /// False if it was not there.
    deleted: bool,
    deleted_topics: Vec<String>,
    /// The reason for each.
    kept_topics: BTreeMap<String, String>,
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let name = &arguments.name;
    queue_lookup::refuse_bookmark(admin, name).await?;
    if arguments.if_exists && queue_lookup::find(admin, name).await?.is_none() {
        return Deleted { name, ..Deleted::default() }.print(format);
    }
    check_unused(admin, name).await?;
    let group = ConfigResource::Group(name.clone());
    let settings = settings(admin, &group).await?;
    let plan = plan(admin, arguments, &settings).await?;
    let topics = &plan.deleted_topics;
    let used = Vec::from_iter(topics.iter().chain(plan.kept_topics.keys()).map(String::as_str));
    copies::refuse(admin, format!("delete queue {name}"), &used).await?;
    if arguments.confirmation.will_ask() {
        let mut deletion = format!("delete queue {name} and its progress");
        if !topics.is_empty() {
            let records = losses::all_records(admin, topics).await;
            deletion =
                format!("delete {} with {records}, and for good the progress of queue {name}", topics.join(" and "));
        }
        losses::ask(admin, arguments.confirmation, (&deletion, topics), topics.is_empty()).await?;
        check_unused(admin, name).await?;
    }
    delete_topics(admin, topics).await?;
    if dead_letters::topic_in(&settings).is_some() {
        delete_group(admin, &Owner::Queue(name).bookmark_group()).await?;
        // Only a redrive that appends creates this group, and the user needs no right to it.
        let receipts = Owner::Queue(name).receipt_group();
        if admin.list_groups().await.is_ok_and(|groups| groups.contains_key(&receipts))
            && let Err(error) = delete_group(admin, &receipts).await
        {
            output::remark(&error.to_string());
        }
    }
    let own = settings.into_iter().filter(|it| it.source == ConfigSource::Group);
    let changes: Vec<_> = own.map(|it| (it.name, ConfigChange::Delete)).collect();
    if !changes.is_empty() {
        let removed = admin.alter_configs(&group, &changes, false).await;
        removed.map_err(|error| CommandError::client(format!("remove the settings of queue {name}"), error))?;
    }
    delete_group(admin, name).await?;
    plan.print(format)
}

async fn check_unused(admin: &Admin, name: &str) -> Result<(), CommandError> {
    match queue_lookup::existing(admin, name).await?.members.len() {
        0 => Ok(()),
        consumers => Err(InUse { name: name.to_owned(), consumers }.into()),
    }
}

/// Sorts the queue's topics into those to delete and those to keep.
async fn plan<'a>(admin: &Admin, arguments: &'a Arguments, settings: &[Setting]) -> Result<Deleted<'a>, CommandError> {
    let name = &arguments.name;
    let mut plan = Deleted { name, deleted: true, ..Deleted::default() };
    let mut own = Vec::new();
    for topic in readers::topics_of(admin, name).await? {
        if *topic == **name {
            own.push(name.clone());
        } else {
            plan.kept_topics.insert(topic.to_string(), "it is not the queue's own".to_owned());
        }
    }
    if let Some(topic) = dead_letters::topic_in(settings).filter(|it| it != name && !plan.kept_topics.contains_key(*it))
    {
        let found = find(admin, topic).await;
        let found = found.map_err(|error| CommandError::client(format!("find topic {topic}"), error))?;
        own.extend(found.map(|_| topic.to_owned()));
    }
    let kept_anyway = if arguments.keep_topics || own.is_empty() {
        Some("--keep-topics was given")
    } else if !sees_all_groups(admin).await? {
        Some("without Describe on the cluster, groups that read it may be hidden")
    } else {
        None
    };
    let uses = if kept_anyway.is_some() { BTreeMap::new() } else { other_uses(admin, name).await? };
    for topic in own {
        match kept_anyway.or(uses.get(&topic).map(String::as_str)) {
            Some(reason) => drop(plan.kept_topics.insert(topic, reason.to_owned())),
            None => plan.deleted_topics.push(topic),
        }
    }
    Ok(plan)
}

/// Whether ListGroups leaves no group out for this user.
async fn sees_all_groups(admin: &Admin) -> Result<bool, CommandError> {
    let request = DescribeClusterRequest::default().with_include_cluster_authorized_operations(true);
    let answer = admin.client().ask_any(&request).await;
    let answer = answer.map_err(|error| CommandError::client("describe the cluster", error))?;
    Ok(answer.cluster_authorized_operations & (1 << Operation::Describe as i32) != 0)
}

/// The topics that anything but this queue uses, each with one use in words.
async fn other_uses(admin: &Admin, name: &str) -> Result<BTreeMap<String, String>, CommandError> {
    let mut uses = BTreeMap::new();
    let listed = api::list_unless_kafka(admin.client()).await;
    for delivery in
        listed.map_err(|error| deliveries::failed("find the deliveries that use the queue's topics", error))?
    {
        let name = &delivery.name;
        if let Some(target) = delivery.options.get("to-topic") {
            uses.insert(target.to_owned(), format!("delivery {name} writes to it"));
        }
        uses.insert(delivery.dead_letter_topic, format!("it has the dead letters of delivery {name}"));
        uses.insert(delivery.topic, format!("delivery {name} reads it"));
    }
    let names = readers::names(admin).await?;
    let groups = readers::other_groups(admin, &names.others).await?.into_iter();
    let receipts = Owner::Queue(name).receipt_group();
    for (group, topics) in groups.filter(|(group, _)| !group.starts_with(DELIVERY_GROUP_PREFIX) && *group != receipts) {
        uses.extend(topics.iter().map(|topic| (topic.to_string(), format!("group {group} reads it"))));
    }
    for (queue, topics) in readers::queues(admin, &names.queues).await?.into_iter().filter(|(queue, _)| queue != name) {
        uses.extend(topics.iter().map(|topic| (topic.to_string(), format!("queue {queue} reads it"))));
        let settings = settings(admin, &ConfigResource::Group(queue.clone())).await?;
        let of_letters = dead_letters::topic_in(&settings);
        uses.extend(of_letters.map(|topic| (topic.to_owned(), format!("it has the dead letters of queue {queue}"))));
    }
    Ok(uses)
}

async fn delete_topics(admin: &Admin, topics: &[String]) -> Result<(), CommandError> {
    for topic in topics {
        let answers = admin.delete_topics(&[TopicSelector::Name(topic.clone())]).await;
        match answers.and_then(|answers| answers.into_iter().try_for_each(|(_, answer)| answer)) {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
            deleted => deleted.map_err(|error| CommandError::client(format!("delete topic {topic}"), error))?,
        }
    }
    Ok(())
}

async fn delete_group(admin: &Admin, name: &str) -> Result<(), CommandError> {
    match admin.delete_groups(&[name]).await.into_values().try_for_each(|answer| answer) {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Ok(()),
        deleted => deleted.map_err(|error| CommandError::client(format!("delete group {name}"), error)),
    }
}

impl Deleted<'_> {
    fn print(&self, format: Format) -> Result<(), CommandError> {
        if format == Format::Json {
            return output::print_json(self);
        }
        let mut lines = vec![format!("{} queue {}", if self.deleted { "deleted" } else { "there was no" }, self.name)];
        lines.extend(self.deleted_topics.iter().map(|topic| format!("deleted topic {topic}")));
        lines.extend(self.kept_topics.iter().map(|(topic, reason)| format!("kept topic {topic}: {reason}")));
        output::print(&lines.join("\n"))
    }
}
