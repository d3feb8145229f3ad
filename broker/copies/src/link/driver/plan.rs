//! The topics of the source that are to be here, and the reasons for those that cannot be. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_client::host::SCHEMAS_TOPIC;
use weir_client::{Metadata, TopicMetadata};
use weir_config::effective::NOTHING_SET;
use weir_config::in_metadata::layers;
use weir_config::{Settings, key};
use weir_controller::decide::{SourceTopic, common_bucket};
use weir_controller::image::{MetadataImage, Topic};
use weir_controller::record::{Link, LinkStage, TopicLink};
use weir_private::links::Remark;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, TopicId};
use weir_protocol::link::Extra;

use super::Selection;
use super::describe::quoted;
use super::left_behind::{self, Shortfalls};
use super::settings::{self, Here};
use crate::link::source::Described;

/// The replicas of a new topic in a cluster that has so many brokers, unless a setting names their number.
const USUAL_REPLICAS: usize = 3;

/// The settings of the source's topics, each with the id that the topic had then.
pub(super) type Descriptions = BTreeMap<Arc<str>, (Option<TopicId>, Result<Described, ErrorCode>)>;

/// The facts that a plan follows from.
pub(super) struct Facts<'a> {
    pub(super) name: &'a str,
    pub(super) link: &'a Link,
    pub(super) image: &'a MetadataImage,
    pub(super) settings: &'a Settings,
    pub(super) selection: &'a Selection,
    pub(super) source: &'a Metadata,
    pub(super) descriptions: &'a Descriptions,
    pub(super) audit_topic: Option<&'a str>,
    pub(super) is_source_weir: bool,
    pub(super) now_ms: i64,
}

#[derive(Debug, Default)]
pub(in crate::link) struct Plan {
    /// The topics that are new here, or differ.
    pub(super) topics: Vec<SourceTopic>,
    /// The topics that the source copies from this cluster.
    pub(super) circles: Vec<Arc<str>>,
    /// The chosen topics that cannot be copied, or whose settings cannot be read.
    pub(super) problems: Vec<(Arc<str>, Remark)>,
    pub(super) left_behind: Vec<Remark>,
    /// Whether a pattern of `--topics` matches no topic.
    pub(super) has_idle_pattern: bool,
    /// Whether an earlier link has copied a chosen topic from this source, and promoted it.
    pub(super) repeats_promoted_link: bool,
}

/// Whether the source's brokers keep their own state in a topic.
pub(super) fn is_of_brokers(name: &str, topic: &TopicMetadata, audit_topic: Option<&str>) -> bool {
    topic.is_internal || weir_coordinator::is_internal(name) || audit_topic == Some(name)
}

/// The topics of the source that concern the link: the chosen ones, and those that it has copied.
pub(super) fn concerned(
    image: &MetadataImage,
    link: &Link,
    selection: &Selection,
    source: &Metadata,
    audit_topic: Option<&str>,
) -> Vec<Arc<str>> {
    let is_concerned = |name: &str, topic: &TopicMetadata| {
        let has_moved = link.is_promoted || link.deleted_topics.contains(name);
        let is_chosen = !has_moved && !is_of_brokers(name, topic, audit_topic) && selection.has_topic(name);
        is_chosen || image.topic_link(name).is_some_and(|origin| origin.link_id == link.id)
    };
    let topics = source.topics.iter().filter(|(name, topic)| !topic.partitions.is_empty() && is_concerned(name, topic));
    topics.map(|(name, _)| name.clone()).collect()
}

pub(super) fn plan(facts: &Facts<'_>, concerned: &[Arc<str>]) -> Plan {
    let idle_patterns = left_behind::idle_patterns(facts);
    let mut plan = Plan { has_idle_pattern: !idle_patterns.is_empty(), left_behind: idle_patterns, ..Plan::default() };
    let mut shortfalls = Shortfalls::default();
    for name in concerned {
        let Some((topic, (_, described))) = facts.source.topics.get(name).zip(facts.descriptions.get(name)) else {
            continue;
        };
        let here = facts.image.topic_by_name(name);
        let own = facts.image.topic_link(name).filter(|origin| origin.link_id == facts.link.id);
        let turns_round = |own| {
            let is_turned = here.zip(described.as_ref().ok()).is_some_and(|(here, it)| is_turned(here, own, topic, it));
            is_turned && facts.link.settings.reverse && !facts.link.is_promoted
        };
        let own = own.filter(|own| !turns_round(own));
        if own.is_some_and(|own| own.source_topic_id != topic.id.unwrap_or_default()) {
            continue;
        }
        let room = facts.here(name, here);
        if own.is_some_and(|own| own.stage != LinkStage::Copying) {
            let left = described.as_ref().map(|it| settings::changes(name, topic.partitions.len(), it, room).left);
            shortfalls.note(name, topic, room.replicas, left.unwrap_or_default());
            continue;
        }
        let problem = |reason: String, next: String| (name.clone(), Remark::new(format!("topic {name}"), reason, next));
        let Some(id) = topic.id.filter(|id| !id.is_nil()) else {
            let reason = "it has no id at the source, so another topic of its name could be mistaken for it";
            plan.problems.push(problem(reason.into(), "raise inter.broker.protocol.version there to 2.8".into()));
            continue;
        };
        let described = match described {
            Ok(described) => described,
            Err(code) => {
                let reason =
                    format!("the source does not report its settings ({code}), and a copy must keep the same records");
                plan.problems.push(problem(reason, "allow the link's login DescribeConfigs on it there".to_owned()));
                continue;
            }
        };
        let own_id = facts.image.cluster_id().map_or("", |id| id);
        let from_here = described.provenance.as_ref().filter(|it| it.clusters.iter().any(|id| id == own_id));
        if from_here.is_some_and(|it| !it.is_promoted) {
            plan.circles.push(name.clone());
            let (subject, reason) = (format!("topic {name}"), "the source copies it from this cluster");
            let next = if facts.link.settings.reverse {
                "a copy of it would form a cycle. Pause this link before a drill: a promotion at the source can make the \
                 topic read-only here"
            } else {
                "none: a copy of it would form a cycle"
            };
            plan.left_behind.push(Remark::new(subject, reason, next));
            continue;
        }
        let is_original = here.zip(from_here).is_some_and(|(here, it)| it.source_topic_id == here.id);
        let takes_over = here.filter(|_| own.is_none() && is_original && facts.link.settings.reverse);
        if here.is_some() && own.is_none() && takes_over.is_none() {
            let is_promoted =
                facts.image.topic_link(name).is_some_and(|it| it.is_promoted() && it.source_topic_id == id);
            plan.repeats_promoted_link |= is_promoted && &**name != SCHEMAS_TOPIC;
            match clash(facts, name, is_original, is_promoted) {
                (reason, _) if &**name == SCHEMAS_TOPIC && !is_original => plan.left_behind.push(schemas(&reason)),
                (reason, next) => plan.problems.push(problem(reason, next)),
            }
            continue;
        }
        let changes = settings::changes(name, topic.partitions.len(), described, room);
        shortfalls.note(name, topic, room.replicas, changes.left);
        let upstream = described.provenance.iter().filter(|it| !it.is_promoted).flat_map(|it| &it.clusters);
        let wanted = SourceTopic {
            name: name.clone(),
            id,
            partitions: topic.partitions.len() as i32,
            leader_epoch: topic.partitions.values().map(|it| it.leader_epoch).max().unwrap_or(LeaderEpoch::NONE),
            clusters: [&facts.link.source_cluster_id].into_iter().chain(upstream).cloned().collect(),
            configs: changes.configs,
            takes_over: takes_over.map(|here| (here.id, facts.now_ms)),
        };
        let is_in_step = own.zip(here).is_some_and(|(own, here)| {
            let has_all = here.partition_count() >= topic.partitions.len() && wanted.configs.is_empty();
            has_all && wanted.is_well_below(own.first_own_epoch) && own.clusters == wanted.clusters
        });
        plan.topics.extend((!is_in_step).then_some(wanted));
    }
    plan.left_behind.extend(shortfalls.into_remarks());
    plan.left_behind.extend(absences(facts));
    plan.left_behind.extend(left_behind::idle_exclusions(facts));
    plan.left_behind.extend(left_behind::topics(facts));
    plan
}

/// Whether the source has made its topic a copy of the promoted one here. One that it copied earlier has lower epochs.
pub(super) fn is_turned(here: &Topic, origin: &TopicLink, theirs: &TopicMetadata, described: &Described) -> bool {
    let is_later = theirs.partitions.values().any(|partition| partition.leader_epoch > origin.first_own_epoch);
    origin.is_promoted() && is_later && described.provenance.as_ref().is_some_and(|it| it.source_topic_id == here.id)
}

impl Facts<'_> {
    fn here(&self, name: &str, topic: Option<&Arc<Topic>>) -> Here<'_> {
        let usual = || {
            let set = self
                .settings
                .set("default.replication.factor")
                .map(|_| self.settings.get(key!("default.replication.factor")));
            set.unwrap_or_else(|| self.image.broker_count().min(USUAL_REPLICAS))
        };
        Here {
            layers: layers(BrokerId::NONE, self.settings, self.image),
            set: self.image.topic_configs(name).map_or(&NOTHING_SET, |set| set),
            replicas: topic.map_or_else(usual, |topic| topic.replication_factor()),
            has_bucket: common_bucket(self.image).is_ok(),
            is_source_weir: self.is_source_weir,
        }
    }
}

/// The reason and the remedy for a topic whose name is taken here, by its original or by its promoted copy or by another.
fn clash(facts: &Facts<'_>, name: &str, is_original: bool, is_promoted: bool) -> (String, String) {
    // The option replaces the link's list.
    let excluded =
        Vec::from_iter(facts.link.settings.exclude_topics.iter().map(String::as_str).chain([name])).join(",");
    let exclude = format!("`weir link alter {} --exclude-topics {}` excludes it", facts.name, quoted(&excluded));
    match facts.image.topic_link(name).filter(|origin| !origin.is_promoted()) {
        Some(other) => (format!("link {} copies a topic of this name", other.link), exclude),
        None if is_original => (
            "the source has a promoted copy of this cluster's topic".to_owned(),
            format!("`weir link alter {} --reverse` makes the topic here follow it", facts.name),
        ),
        None if is_promoted => (
            "an earlier link has copied and promoted it, and it may have records that exist only here".to_owned(),
            format!("`weir link delete {}` if the move is complete; otherwise {exclude}", facts.name),
        ),
        None => (
            "a topic of this name exists here, and stays as it is".to_owned(),
            format!("{exclude}; `weir topic delete {name}` deletes all its records here, and makes room for the copy"),
        ),
    }
}

fn schemas(reason: &str) -> Remark {
    Remark::new("schemas", reason, "`weir schema import URL` copies a registry with its ids, and can be repeated")
}

/// The things that the operator may expect, and that are not among the topics.
fn absences(facts: &Facts<'_>) -> Vec<Remark> {
    let topics = &facts.source.topics;
    let mut remarks = Vec::new();
    if facts.link.settings.copies(Extra::Schemas) && !topics.contains_key(SCHEMAS_TOPIC) {
        remarks.push(schemas(
            "the source shows no topic _schemas: the link's login lacks Read and DescribeConfigs on it, or a registry, if \
             there is one, keeps them elsewhere",
        ));
    }
    remarks
}
