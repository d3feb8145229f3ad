//! One look at the source, and the changes here that follow from it.
//!
//! The order matters. The offsets of groups are read before the source's ends, and those before the ends here. So a copy
//! that has reached the source's ends has every record that those offsets stand for, in input and output topics alike.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use weir_client::{Client, Isolation, Metadata};
use weir_controller::decide::{LinkChange, SourceTopic};
use weir_controller::image::{MetadataImage, Topic};
use weir_controller::record::{Link, SealedAccess};
use weir_private::links::Remark;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::TopicPartition;
use weir_protocol::link::LinkSettings;

use super::gate::Gate;
use super::groups::{self, Groups};
use super::late_writes::{LateWrites, Sides};
use super::plan::{self, Descriptions, Facts, Plan};
use super::standby::{Linked, Seen, SourceDeliveries};
use super::view::{Extent, SourceEnds, View};
use super::{Selection, access};
use crate::link::source::{EARLIEST, LATEST, SourceClient};
use crate::link::{LinkName, Links, steps};

/// The time after which settings, ACLs and quotas are read again.
const SETTINGS_MAX_AGE: Duration = Duration::from_secs(5);
/// The time after which the offsets of groups are committed again although they have not changed.
const OFFSETS_MAX_AGE: Duration = Duration::from_secs(3600);

/// The state that a driver keeps from round to round.
pub(super) struct Rounds {
    links: Arc<Links>,
    name: LinkName,
    gate: Arc<Gate>,
    here: Client,
    source: Option<(SealedAccess, SourceClient)>,
    selection: Option<(LinkSettings, Arc<Selection>)>,
    descriptions: Descriptions,
    read_all_at: Option<Instant>,
    offsets_renewed_at: Instant,
    late_writes: LateWrites,
    view: View,
}

impl Rounds {
    pub(super) fn new(links: Arc<Links>, name: LinkName, gate: Arc<Gate>) -> Self {
        let (source, selection, descriptions, read_all_at, late_writes, view) = Default::default();
        Self {
            here: links.own_client(),
            offsets_renewed_at: Instant::now(),
            links,
            name,
            gate,
            source,
            selection,
            descriptions,
            read_all_at,
            late_writes,
            view,
        }
    }

    /// Looks at the source of a link that does not exist yet, and changes nothing.
    pub(super) async fn preview(
        links: Arc<Links>,
        name: LinkName,
        link: &mut Link,
        source: SourceClient,
    ) -> Result<(View, Plan), String> {
        let mut rounds = Self::new(links, name, Arc::default());
        let (metadata, plan) = rounds.plan(link, &source).await?;
        link.keeps_own_access = plan.repeats_promoted_link && !link.settings.reverse;
        let topics: Vec<_> = plan.topics.iter().map(|topic| topic.name.clone()).collect();
        let selection = rounds.selection(link)?;
        let listed = groups::list(link, &source).await;
        rounds.view.groups = match groups::read(&source, &selection, listed.clone()).await {
            Ok(groups) => groups.preview(&rounds.here, &topics).await,
            Err(failure) => failure,
        };
        rounds.look_at_ends(&source, &metadata, &topics).await;
        // A last stable offset that is read after the end lies below it only if a transaction is open.
        let stables = source.offsets(&metadata, &topics, LATEST, Isolation::ReadCommitted).await;
        for (partition, stable) in stables {
            let extent = rounds.view.extent(&partition.topic, partition.partition);
            if let Some(stable) = stable.ok().filter(|stable| extent.is_some_and(|it| *stable < it.end)) {
                rounds.view.open_at_source.insert(partition.to_string(), stable.get());
            }
        }
        rounds.view.extras = access::copy(rounds.linked(link, &source), true).await;
        let linked = rounds.linked(link, &source);
        let seen = Seen::read(linked, &metadata, &selection, listed.as_ref()).await;
        rounds.view.standby = seen.preview(linked, &plan.topics).await;
        Ok((rounds.view, plan))
    }

    /// Runs a round. With `read_all` it reads settings, ACLs and quotas even if it has just done so.
    pub(super) async fn next(&mut self, link: &Link, read_all: bool) -> View {
        let began = Instant::now();
        let read_all = read_all || self.read_all_at.is_none_or(|at| at.elapsed() >= SETTINGS_MAX_AGE);
        let unreached = self.copy(link, read_all).await.err();
        if let Some(cause) = &unreached {
            if self.view.unreached.is_none() && !link.is_promoted {
                tracing::warn!(link = %self.name.name, cause, "the source of a link does not answer");
            }
            self.view.topics.values_mut().for_each(|ends| ends.is_current = false);
            self.view.copies = steps::reports(&self.links, &self.name).await.into_iter().collect();
        }
        let (image, view) = (self.links.image(), &mut self.view);
        let lag = |key: &weir_broker::partition::PartitionKey| view.pair(&image.topic(key.0)?.name, *key).lag();
        let is_behind = view.copies.keys().any(|key| lag(key).is_some_and(|lag| lag > 0));
        view.behind_since = is_behind.then(|| view.behind_since.unwrap_or(began));
        (view.began, view.unreached) = (Some(began), unreached);
        view.clone()
    }

    async fn copy(&mut self, link: &Link, read_all: bool) -> Result<(), String> {
        let source = match &self.source {
            Some((access, source)) if *access == link.access => source.clone(),
            _ => {
                self.view.is_source_weir = None;
                self.source.insert((link.access.clone(), self.links.source_of(&self.name, link)?)).1.clone()
            }
        };
        if read_all {
            self.descriptions.clear();
        }
        let (metadata, mut plan) = self.plan(link, &source).await?;
        let is_paused = link.settings.paused;
        let gate = self.gate.clone();
        if !is_paused && !plan.topics.is_empty() {
            let Some(_acting) = gate.enter(&self.links, &self.name, link).await else { return Ok(()) };
            self.pause_own_deliveries(link, &source, &metadata, &mut plan).await;
            self.follow(plan).await;
        }
        let selection = self.selection(link)?;
        let listed = if is_paused { None } else { groups::list(link, &source).await };
        let mut seen = None;
        if read_all && !is_paused {
            seen = Some(Seen::read(self.linked(link, &source), &metadata, &selection, listed.as_ref()).await);
        }
        let paused = Groups { copied: self.view.groups.copied, ..Groups::default() };
        let groups = if is_paused { Err(paused) } else { groups::read(&source, &selection, listed).await };
        let image = self.links.image();
        let is_same = |name: &str, id| metadata.topics.get(name).is_some_and(|it| it.id.unwrap_or_default() == id);
        let topics = image.topics_of(link).filter(|(topic, origin)| is_same(&topic.name, origin.source_topic_id));
        let topics: Vec<_> = topics.map(|(topic, _)| topic.name.clone()).collect();
        self.look_at_ends(&source, &metadata, &topics).await;
        self.view.copies = steps::reports(&self.links, &self.name).await.into_iter().collect();
        let topics = image.topics_of(link).collect();
        let sides = Sides { source: &source.client, metadata: &metadata, here: &self.here };
        self.late_writes.find(sides, topics, &mut self.descriptions, &mut self.view).await;
        self.note_begun(&image, link).await;
        let Some(acting) = gate.enter(&self.links, &self.name, link).await else { return Ok(()) };
        let renews = self.offsets_renewed_at.elapsed() >= OFFSETS_MAX_AGE;
        if renews {
            self.offsets_renewed_at = Instant::now();
        }
        self.view.groups = match groups {
            Ok(groups) => groups.copy(&self.here, &image, link, &self.view, renews).await,
            Err(failure) => failure,
        };
        drop(acting);
        // The controller ignores these if the settings have changed.
        if read_all && !is_paused && !link.is_promoted {
            self.view.extras = access::copy(self.linked(link, &source), false).await;
        }
        // After the ACLs, so that a new user has its rights at its first login.
        if let Some(seen) = seen {
            let Some(_acting) = gate.enter(&self.links, &self.name, link).await else { return Ok(()) };
            self.view.standby = seen.copy(self.linked(link, &source), &self.view).await;
        }
        if self.view.groups.failure.is_none() {
            self.view.groups.failure.clone_from(&self.view.standby.queues.failure);
        }
        self.read_all_at = read_all.then(Instant::now).or(self.read_all_at);
        Ok(())
    }

    fn linked<'a>(&'a self, link: &'a Link, source: &'a SourceClient) -> Linked<'a> {
        Linked {
            links: &self.links,
            name: &self.name,
            link,
            source,
            here: &self.here,
            is_source_weir: self.view.is_source_weir,
        }
    }

    /// Pauses the deliveries that the source has taken over, before their topics follow it. A pattern is paused before a new
    /// topic too, which it would deliver a second time. After a failure, a reversal puts those topics off.
    async fn pause_own_deliveries(&mut self, link: &Link, source: &SourceClient, metadata: &Metadata, plan: &mut Plan) {
        let image = self.links.image();
        let with_patterns = link.copies_access();
        let is_affected =
            |topic: &SourceTopic| topic.takes_over.is_some() || with_patterns && image.topic_id(&topic.name).is_none();
        if !image.has_deliveries() || !plan.topics.iter().any(is_affected) {
            return;
        }
        let turning = Vec::from_iter(plan.topics.iter().filter_map(|topic| Some((topic.id, topic.takes_over?.0))));
        let linked = self.linked(link, source);
        let deliveries = SourceDeliveries::read(linked, metadata).await;
        let Err(error) = deliveries.give_way(linked, &turning, with_patterns).await else {
            return;
        };
        for topic in plan.topics.extract_if(.., |topic| link.settings.reverse && is_affected(topic)) {
            let reason = format!("the deliveries here cannot be paused before it follows the source: {error}");
            let remark =
                Remark::new(format!("topic {}", topic.name), reason, "see `weir health`: the link retries by itself");
            self.view.topic_problems.push((topic.name, remark));
        }
    }

    fn selection(&mut self, link: &Link) -> Result<Arc<Selection>, String> {
        Ok(match &self.selection {
            Some((settings, selection)) if *settings == link.settings => selection.clone(),
            _ => self.selection.insert((link.settings.clone(), Selection::new(&link.settings)?.into())).1.clone(),
        })
    }

    async fn plan(&mut self, link: &Link, source: &SourceClient) -> Result<(Arc<Metadata>, Plan), String> {
        let (selection, metadata) = (self.selection(link)?, source.metadata(None).await?);
        self.view.contact = Some(Instant::now());
        if self.view.is_source_weir.is_none() {
            self.view.is_source_weir = source.is_weir(&metadata).await;
        }
        let node = &self.links.parts.node;
        let concerned = plan::concerned(&node.image(), link, &selection, &metadata, node.security.audit.topic());
        let id_of = |name: &str| metadata.topics.get(name).map(|topic| topic.id);
        self.descriptions.retain(|name, (id, described)| id_of(name) == Some(*id) && described.is_ok());
        let unknown: Vec<_> = concerned.iter().filter(|name| !self.descriptions.contains_key(*name)).cloned().collect();
        for (name, described) in source.describe(&unknown).await? {
            self.descriptions.insert(name.clone(), (id_of(&name).flatten(), described));
        }
        let facts = Facts {
            name: &self.name.name,
            link,
            image: &node.image(),
            settings: &node.settings,
            selection: &selection,
            source: &metadata,
            descriptions: &self.descriptions,
            audit_topic: node.security.audit.topic(),
            is_source_weir: self.view.is_source_weir == Some(true),
            now_ms: now_ms(),
        };
        let mut plan = plan::plan(&facts, &concerned);
        self.view.topic_problems = std::mem::take(&mut plan.problems);
        self.view.left_behind = std::mem::take(&mut plan.left_behind);
        self.view.has_idle_pattern = plan.has_idle_pattern;
        Ok((metadata, plan))
    }

    /// Has the controller create and change the topics.
    async fn follow(&mut self, plan: Plan) {
        let names: Vec<_> = plan.topics.iter().map(|topic| topic.name.clone()).collect();
        let refused: Vec<(Arc<str>, String)> =
            match self.links.change(&self.name, LinkChange::Topics(plan.topics)).await {
                Ok(refused) => refused
                    .into_iter()
                    .map(|(name, it)| (name.into(), crate::link::of_controller(it).message))
                    .collect(),
                Err(error) => names.iter().map(|name| (name.clone(), error.message.clone())).collect(),
            };
        let image = self.links.image();
        let is_put_off =
            |name: &&Arc<str>| image.topic_link(name).is_none() && refused.iter().all(|(it, _)| it != *name);
        let put_off: Vec<_> =
            names.iter().filter(is_put_off).map(|name| (name.clone(), "it is queued".to_owned())).collect();
        self.view.topic_problems.extend(refused.into_iter().chain(put_off).map(|(name, reason)| {
            let reason = format!("this cluster has not made it like the source's: {}", reason.trim_end_matches('.'));
            (
                name.clone(),
                Remark::new(format!("topic {name}"), reason, "remove that cause: the link retries by itself"),
            )
        }));
    }

    async fn look_at_ends(&mut self, source: &SourceClient, metadata: &Metadata, topics: &[Arc<str>]) {
        let began = Instant::now();
        let starts = source.offsets(metadata, topics, EARLIEST, Isolation::ReadUncommitted).await;
        let stables = source.offsets(metadata, topics, LATEST, Isolation::ReadCommitted).await;
        let ends = source.offsets(metadata, topics, LATEST, Isolation::ReadUncommitted).await;
        let (now, earlier) = (Instant::now(), std::mem::take(&mut self.view.topics));
        for (name, topic) in topics.iter().filter_map(|name| Some((name, metadata.topics.get(name)?))) {
            let seen = (0..topic.partitions.len() as i32).map(|index| {
                let partition = TopicPartition::new(name.clone(), index);
                let [start, stable, end] = [&starts, &stables, &ends].map(|offsets| offsets.get(&partition)?.ok());
                Some(Extent { start: start?, stable: stable?, end: end? })
            });
            self.view.topics.insert(name.clone(), SourceEnds::after(earlier.get(name), seen.collect(), began, now));
        }
    }

    /// Notes the topics whose partitions have all reached the source's first record.
    async fn note_begun(&self, image: &MetadataImage, link: &Link) {
        let has_begun = |topic: &Topic| {
            topic.partitions().all(|(index, _)| self.view.pair(&topic.name, (topic.id, index)).has_begun())
        };
        let begun = image.topics_of(link).filter(|(topic, origin)| !origin.has_begun && has_begun(topic));
        let begun = Vec::from_iter(begun.map(|(topic, _)| topic.id));
        if !begun.is_empty() {
            // After a failure, the next round tries again.
            let _ = self.links.change(&self.name, LinkChange::Begun(begun)).await;
        }
    }
}
