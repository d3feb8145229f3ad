//! Links as items: their declared state, its difference from the cluster's, and their part of an export.

use std::collections::BTreeSet;

use weir_admin::links;
use weir_client::Client;
use weir_private::links::{CopyState, LinkDescription};
use weir_protocol::link::{LinkSettings, LinkSettingsChange};

use super::item::{Actual, Cluster, Item, Scope, topics_of_queue};
use crate::admin::links::failed;
use crate::connection::SourceOptions;
use crate::error::CommandError;

/// The words for this login in a link's description.
const IAM_AS_BROKERS: &str = "IAM as the brokers";

/// A part without a value is left as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct WantedLink {
    pub(super) source: SourceOptions,
    pub(super) settings: LinkSettingsChange,
}

impl WantedLink {
    /// The declaration of an existing link. The cluster does not tell its login, so the file for it gets the link's name.
    pub(super) fn of(link: &LinkDescription) -> Self {
        let (from, security) = link.source.trim_end_matches(')').split_once(" (").unwrap_or((&link.source, ""));
        let needs_file = !matches!(security, "" | IAM_AS_BROKERS);
        let source = SourceOptions {
            from_context: None,
            from: from.parse().ok(),
            command_config: needs_file.then(|| format!("{}.properties", link.name).into()),
            iam_as_brokers: security.ends_with(IAM_AS_BROKERS),
        };
        Self { source, settings: change_between(&LinkSettings::default(), &link.settings) }
    }

    /// The parts that `present` lacks. Of the file with the login, only its presence is compared.
    pub(super) fn lacking_in(&self, present: &LinkDescription, reset_secrets: bool) -> Self {
        let (wanted, known) = (&self.source, Self::of(present).source);
        let is_new = wanted.from != known.from
            || wanted.iam_as_brokers && !known.iam_as_brokers
            || wanted.command_config.is_some() && (reset_secrets || known.command_config.is_none());
        Self {
            source: if is_new { wanted.clone() } else { SourceOptions::default() },
            settings: change_between(&present.settings, &self.settings.applied_to(&present.settings)),
        }
    }

    /// Whether this would replace a source that has TLS or a login by one without.
    pub(super) fn drops_security_of(&self, present: &LinkDescription) -> bool {
        let is_plain = self.source.from.is_some() && self.source.command_config.is_none();
        is_plain && Self::of(present).source.command_config.is_some()
    }

    /// The given single values, by their keys in a file.
    pub(super) fn values(&self) -> impl Iterator<Item = (&'static str, String)> {
        let values = [
            ("from", self.source.from.as_ref().map(ToString::to_string)),
            ("commandConfig", self.source.command_config.as_ref().map(|path| path.display().to_string())),
            ("iamAsBrokers", self.source.iam_as_brokers.then(|| "true".to_owned())),
            (
                "throttle",
                self.settings.throttle.map(|rate| if rate == 0 { "none".to_owned() } else { rate.to_string() }),
            ),
        ];
        values.into_iter().filter_map(|(key, value)| Some((key, value?)))
    }

    /// The given lists that select what is copied, by their keys in a file.
    pub(super) fn lists(&self) -> impl Iterator<Item = (&'static str, Vec<String>)> {
        let settings = self.settings.clone();
        let lists = [
            ("topics", settings.topics),
            ("excludeTopics", settings.exclude_topics),
            ("excludeGroups", settings.exclude_groups),
            ("without", settings.without.map(|kinds| kinds.iter().map(|kind| kind.name().to_owned()).collect())),
        ];
        lists.into_iter().filter_map(|(key, list)| Some((key, list?)))
    }
}

/// Pausing and reversing are operations, which no file declares or undoes.
fn change_between(old: &LinkSettings, new: &LinkSettings) -> LinkSettingsChange {
    let patterns =
        |old: &[String], new: &[String]| (BTreeSet::from_iter(old) != BTreeSet::from_iter(new)).then(|| new.to_vec());
    LinkSettingsChange {
        topics: patterns(&old.topics, &new.topics),
        exclude_topics: patterns(&old.exclude_topics, &new.exclude_topics),
        exclude_groups: patterns(&old.exclude_groups, &new.exclude_groups),
        without: (old.without != new.without).then(|| new.without.clone()),
        throttle: (old.throttle != new.throttle).then_some(new.throttle.unwrap_or(0)),
        reverse: None,
        paused: None,
    }
}

pub(crate) async fn add_all(client: &Client, cluster: &mut Cluster) -> Result<(), CommandError> {
    for link in links::list(client).await.map_err(failed("list the links"))? {
        cluster.items.insert(Item::Link(link.name.clone()), Actual::Link(Box::new(link)));
    }
    Ok(())
}

/// Removes the topics that the links create, with their queues and deliveries, and the links that are promoted.
pub(crate) fn remove_copies(cluster: &mut Cluster) {
    let mut copies = BTreeSet::new();
    for actual in cluster.items.values() {
        let Actual::Link(link) = actual else { continue };
        copies.extend(link.topics.iter().filter(|it| it.state != CopyState::Promoted).map(|it| it.name.clone()));
    }
    let is_copy = |queue: &String| topics_of_queue(&cluster.items, queue).iter().all(|topic| copies.contains(*topic));
    let queues = BTreeSet::from_iter(cluster.items.keys().filter_map(|item| match item {
        Item::Queue(name, _) if is_copy(name) => Some(name.clone()),
        _ => None,
    }));
    cluster.items.retain(|item, actual| match (item, actual) {
        (_, Actual::Link(link)) => link.topics.is_empty() || link.topics.iter().any(|it| copies.contains(&it.name)),
        (_, Actual::Delivery(delivery)) => delivery.topic.as_ref().is_none_or(|topic| !copies.contains(topic)),
        (Item::Queue(_, topic), _) => !copies.contains(topic),
        (Item::Setting(Scope::Group(name), _), _) => !queues.contains(name),
        _ => item.topic().is_none_or(|topic| !copies.contains(topic)),
    });
}
