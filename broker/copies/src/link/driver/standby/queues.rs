//! Copies share groups: their settings, and each unfinished record with its attempts and its delay.
//!
//! No record counts as finished here unless the copy has it, and has the queue's dead letters. No dead letter counts as
//! settled unless the copy has its redriven record, and a state of its queue that was read later. The coordinator refuses the states
//! of a group that is in use here ([`SHARE_STATES_TAG`]).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::{StreamExt, stream};
use weir_client::{Admin, Client, ClientError, ConfigChange, ConfigResource, CoordinatorKind};
use weir_config::effective::ConfigSource;
use weir_controller::image::MetadataImage;
use weir_coordinator::share::CopiedStates;
use weir_private::groups::{BOOKMARK_SUFFIX, TOPIC_BOOKMARK_SUFFIX};
use weir_private::numbers::SHARE_STATES_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::link::Extra;
use weir_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use weir_protocol::messages::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse, DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsResponse, GroupId, StrBytes,
};
use weir_protocol::ordered::Ordered;

use super::{EARLIER_LINK, Linked, Outcome, has_all_of};
use crate::link::driver::Selection;
use crate::link::driver::describe::quoted;
use crate::link::driver::groups::{Listed, limit};
use crate::link::driver::view::View;
use crate::link::source::explain;

/// The most queues that are read or stored at a time.
const PARALLEL_QUEUES: usize = 16;
const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";

/// The values that are set on a group.
type Settings = BTreeMap<String, String>;

/// The chosen share groups of the source.
#[derive(Default)]
pub(super) struct SourceQueues {
    /// Also of those that could not be read.
    names: BTreeSet<String>,
    queues: Vec<Queue>,
    outcome: Outcome,
}

struct Queue {
    name: String,
    states: CopiedStates,
    settings: Settings,
}

/// The reason why a queue is not copied in this round.
enum Obstacle {
    /// A later round may overcome it.
    Passing(String),
    Lasting {
        reason: String,
        next: String,
    },
}

impl SourceQueues {
    pub(super) async fn read(linked: Linked<'_>, selection: &Selection, listed: Option<&Listed>) -> Self {
        let mut all = Self::default();
        let client = &linked.source.client;
        let mut listed = match listed.filter(|_| linked.link.settings.copies(Extra::Queues)) {
            None => return all,
            Some(Ok(listed)) => listed.clone(),
            Some(Err(cause)) => {
                all.outcome.failure = Some(format!("the source does not list its queues: {cause}"));
                return all;
            }
        };
        listed.retain(|name, group| group.group_type.as_deref() == Some("share") && selection.has_group(name));
        if !linked.link.knows_standby_kinds {
            for name in listed.keys() {
                let next = format!("{}; or {}", linked.opting_in(), begin_anew(name));
                Obstacle::lasting(EARLIER_LINK, next).note(name, &mut all.outcome);
            }
            return all;
        }
        let (bookmarks, others): (Vec<_>, Vec<_>) = listed.keys().partition(|name| name.ends_with(BOOKMARK_SUFFIX));
        for names in [bookmarks, others] {
            let reads = Vec::from_iter(names.iter().map(|name| read_queue(client, name)));
            let queues: Vec<_> = stream::iter(reads).buffered(PARALLEL_QUEUES).collect().await;
            for (name, queue) in names.into_iter().zip(queues) {
                match queue {
                    Ok(queue) => all.queues.push(queue),
                    Err(obstacle) => obstacle.note(name, &mut all.outcome),
                }
            }
        }
        all.queues.sort_unstable_by(|one, other| one.name.cmp(&other.name));
        all.names = listed.into_keys().collect();
        all
    }

    pub(super) fn preview(self, topics: &[Arc<str>]) -> Outcome {
        let reads_one = |queue: &Queue| queue.states.0.iter().any(|(partition, _)| topics.contains(&partition.topic));
        Outcome { copied: self.queues.into_iter().filter(reads_one).map(|queue| queue.name).collect(), ..self.outcome }
    }

    pub(super) async fn copy(self, linked: Linked<'_>, view: &View) -> Outcome {
        let Self { names: mut behind, mut queues, mut outcome } = self;
        let image = linked.links.image();
        let is_whole = |topic: &str| has_all_of(&image, linked.link, view, topic);
        let has_outputs = Vec::from_iter(queues.iter().map(|queue| queue.outputs(&queues).into_iter().all(is_whole)));
        for (queue, has_outputs) in queues.iter_mut().zip(has_outputs) {
            queue.keep_within_copy(linked, &image, view, has_outputs);
        }
        queues.retain(|queue| !queue.states.0.is_empty());
        let (bookmarks, others): (Vec<_>, Vec<_>) =
            queues.into_iter().partition(|it| it.name.ends_with(BOOKMARK_SUFFIX));
        for mut queues in [others, bookmarks] {
            for queue in &mut queues {
                if queue.name.strip_suffix(BOOKMARK_SUFFIX).is_some_and(|owner| behind.contains(owner)) {
                    queue.states.0.iter_mut().for_each(|(_, state)| *state = None);
                }
            }
            let stores = Vec::from_iter(queues.iter().map(|queue| queue.store(linked.here, &image)));
            let stored: Vec<_> = stream::iter(stores).buffered(PARALLEL_QUEUES).collect().await;
            for (queue, stored) in queues.into_iter().zip(stored) {
                match stored {
                    Ok(()) => {
                        if queue.states.0.iter().all(|(_, state)| state.is_some()) {
                            behind.remove(&queue.name);
                        }
                        outcome.copied.push(queue.name);
                    }
                    // After a promotion, a queue that runs here is as it should be.
                    Err(_) if queue.is_promoted(&image) => {}
                    Err(obstacle) => obstacle.note(&queue.name, &mut outcome),
                }
            }
        }
        outcome
    }
}

impl Queue {
    /// The topics that its finished records may have gone to: its dead-letter topic, or those of a bookmark's owner.
    fn outputs<'a>(&'a self, all: &'a [Self]) -> BTreeSet<&'a str> {
        let owner = self.name.strip_suffix(BOOKMARK_SUFFIX).and_then(|name| all.iter().find(|it| it.name == name));
        let of_owner = owner.into_iter().flat_map(|it| &it.states.0).map(|(partition, _)| &*partition.topic);
        let dead_letters = self.settings.get(DEAD_LETTER_TOPIC).map(String::as_str);
        of_owner.chain(self.name.strip_suffix(TOPIC_BOOKMARK_SUFFIX)).chain(dead_letters).into_set()
    }

    /// Leaves out the topics that the link does not copy, and the progress that the copy cannot vouch for.
    fn keep_within_copy(&mut self, linked: Linked<'_>, image: &MetadataImage, view: &View, has_outputs: bool) {
        let link = linked.link;
        self.states.0.retain_mut(|(partition, state)| {
            let end = limit(image, link, view, partition).filter(|_| has_outputs);
            *state = state.take().zip(end).map(|(state, end)| state.within(end));
            view.topics.contains_key(&partition.topic)
                && image.partition_by_name(&partition.topic, partition.partition).is_some()
        });
    }

    fn is_promoted(&self, image: &MetadataImage) -> bool {
        self.states.0.iter().all(|(partition, _)| image.topic_link(&partition.topic).is_none_or(|it| it.is_promoted()))
    }

    async fn store(&self, here: &Client, image: &MetadataImage) -> Result<(), Obstacle> {
        let name = &self.name;
        let failed =
            |cause: &dyn std::fmt::Display| Obstacle::Passing(format!("this cluster has not stored it: {cause}"));
        let request = AlterShareGroupOffsetsRequest::default().with_group_id(group_id(name));
        let request = request.with_unknown_tagged_field(SHARE_STATES_TAG, self.states.encode());
        let code = |response: &AlterShareGroupOffsetsResponse| ErrorCode::from_code(response.error_code);
        let response = here.ask_coordinator(CoordinatorKind::Group, name, &request, code).await;
        let response = response.map_err(|error| failed(&error))?;
        match code(&response) {
            ErrorCode::None => {}
            ErrorCode::NonEmptyGroup | ErrorCode::GroupIdNotFound => {
                let reason = "a group of this name runs here, or has made progress here, so the source's is not copied";
                let next =
                    format!("to copy it again, stop its members here and run `weir group delete {}`", quoted(name));
                return Err(Obstacle::lasting(reason, next));
            }
            code if code.is_retriable() => return Err(failed(&code)),
            code => return Err(Obstacle::lasting(format!("this cluster rejects it: {code}"), begin_anew(name))),
        }
        if self.is_promoted(image) {
            return Ok(());
        }
        let present = settings_of(here, name).await.map_err(|error| failed(&error))?;
        let unset = present.keys().filter(|key| !self.settings.contains_key(*key));
        let set = self.settings.iter().filter(|(key, value)| present.get(*key) != Some(*value));
        let mut changes = Vec::from_iter(unset.map(|key| (key.clone(), ConfigChange::Delete)));
        changes.extend(set.map(|(key, value)| (key.clone(), ConfigChange::Set(value.clone()))));
        if changes.is_empty() {
            return Ok(());
        }
        let (admin, resource) = (Admin::new(here.clone()), ConfigResource::Group(name.clone()));
        admin.alter_configs(&resource, &changes, false).await.map_err(|error| match error.code() {
            Some(code) if !code.is_retriable() => Obstacle::lasting(
                format!("its progress is copied, but this cluster rejects its settings: {error}"),
                "give the brokers here the source's limits: the link retries by itself",
            ),
            _ => failed(&error),
        })
    }
}

impl Obstacle {
    fn lasting(reason: impl Into<String>, next: impl Into<String>) -> Self {
        Self::Lasting { reason: reason.into(), next: next.into() }
    }

    fn note(self, queue: &str, outcome: &mut Outcome) {
        match self {
            Self::Passing(cause) => outcome.failure = Some(format!("share group {queue}: {cause}")),
            Self::Lasting { reason, next } => outcome.leave(format!("share group {queue}"), reason, next),
        }
    }
}

async fn read_queue(source: &Client, name: &str) -> Result<Queue, Obstacle> {
    let kept = || {
        let reason = "its progress and settings are not copied: only a recent release of Weir exports them";
        Obstacle::lasting(reason, begin_anew(name))
    };
    let unread = |cause: String, is_passing: bool| {
        let reason = format!("the source does not report it: {cause}");
        let next = "allow the link's login Describe and DescribeConfigs on the group there";
        if is_passing { Obstacle::Passing(reason) } else { Obstacle::lasting(reason, next) }
    };
    let failed = |error: ClientError| {
        if error.is_unsupported() {
            kept()
        } else {
            unread(explain(&error), error.code().is_none_or(|it| it.is_retriable()))
        }
    };
    let group = DescribeShareGroupOffsetsRequestGroup::default().with_group_id(group_id(name)).with_topics(None);
    let request = DescribeShareGroupOffsetsRequest::default().with_groups(vec![group]);
    let request = request.with_unknown_tagged_field(SHARE_STATES_TAG, Default::default());
    let code = |response: &DescribeShareGroupOffsetsResponse| {
        response.groups.first().map_or(ErrorCode::None, |group| ErrorCode::from_code(group.error_code))
    };
    let response = source.ask_coordinator(CoordinatorKind::Group, name, &request, code).await.map_err(failed)?;
    let code = code(&response);
    if !code.is_none() {
        return Err(unread(code.to_string(), code.is_retriable()));
    }
    let states = response.groups.first().and_then(|group| group.unknown_tagged_fields.get(&SHARE_STATES_TAG));
    let states = CopiedStates::decode(states.ok_or_else(kept)?)
        .map_err(|_| Obstacle::lasting("a later release has written its progress", "upgrade this cluster"))?;
    Ok(Queue { name: name.to_owned(), states, settings: settings_of(source, name).await.map_err(failed)? })
}

async fn settings_of(client: &Client, group: &str) -> Result<Settings, ClientError> {
    let (admin, resources) = (Admin::new(client.clone()), [ConfigResource::Group(group.to_owned())]);
    let configs = admin.describe_configs(&resources).await?.pop().map(|(_, configs)| configs).transpose()?;
    let set = configs.into_iter().flatten().filter(|config| config.config_source == ConfigSource::Group as i8);
    Ok(set.filter_map(|config| Some((config.name.to_string(), config.value?.to_string()))).into_map())
}

fn begin_anew(queue: &str) -> String {
    format!("let it finish its records at the source, or set its start here with `weir group reset {}`", quoted(queue))
}

fn group_id(name: &str) -> GroupId {
    GroupId(StrBytes::from_string(name.to_owned()))
}
