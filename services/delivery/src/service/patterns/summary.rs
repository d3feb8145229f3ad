//! A pattern in `list`, `describe` and `weir health`. Its figures are the sums of the children that the caller may see.

use std::borrow::Cow;

use weir_private::Refused;
use weir_private::troubles::Trouble;

use super::stored::{Pattern, eligible_topics};
use crate::api::{Counts, Description, Obstacle, PatternTopic, Status};
use crate::halt::Halt;
use crate::job::{Definition, NamedCounts, Node, matching};
use crate::service::commands::Session;
use crate::service::{health, identity, survey};
use crate::settings::flags;

impl Session {
    /// Describes the visible deliveries and patterns by name: all, or `only` this one and its children.
    pub(in crate::service) async fn descriptions(
        &self,
        only: Option<&str>,
        outage: Option<Obstacle>,
    ) -> Result<Vec<Description>, Refused> {
        let patterns = Pattern::all(&self.node.state)?;
        let parent_of =
            |child: &Definition| patterns.iter().find(|it| it.has_child(child)).map(|it| &it.definition.name);
        let is_wanted = |name: &String| only.is_none_or(|only| only == name);
        let all = Definition::all(&self.node.state)?;
        let wanted = all.iter().filter(|it| is_wanted(&it.name) || parent_of(it).is_some_and(is_wanted));
        let visible: Vec<_> = wanted.filter(|it| self.sees(&it.topic)).cloned().collect();
        let mut described = survey::describe(&self.node, &*self.caller, visible.clone(), outage.clone()).await?;
        for (description, definition) in described.iter_mut().zip(&visible) {
            description.parent = parent_of(definition).cloned();
        }
        let shown: Vec<_> =
            patterns.iter().filter(|it| is_wanted(&it.definition.name) && self.sees_pattern(it)).collect();
        let eligible = if shown.is_empty() { Vec::new() } else { eligible_topics(&self.node, &all).await? };
        for pattern in shown {
            let mut new_topics = pattern.new_topics(&self.node, &eligible, &all);
            new_topics.retain(|topic| !pattern.is_deleted && self.sees(topic));
            let counts = summed_counts(&self.node, pattern, &visible)?;
            let children = described.iter().filter(|it| it.parent.as_ref() == Some(&pattern.definition.name));
            let summary = summary(pattern, &Vec::from_iter(children), new_topics, &counts, outage.clone());
            described.push(summary);
        }
        described.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(described)
    }
}

fn summary(
    pattern: &Pattern,
    children: &[&Description],
    new_topics: Vec<String>,
    counts: &NamedCounts,
    outage: Option<Obstacle>,
) -> Description {
    let Definition { name, topic, owner, created_ms, options, .. } = &pattern.definition;
    let selected = || children.iter().filter(|child| options.matches_topic(&child.topic));
    let mut obstacles = Vec::from_iter(pattern.obstacle.clone().into_iter().chain(outage.clone()));
    obstacles.extend(new_topics.iter().filter_map(|topic| pattern.rejected.get(topic).cloned()));
    for child in selected() {
        for mut obstacle in child.obstacles.iter().filter(|it| Some(*it) != outage.as_ref()).cloned() {
            obstacle.halt.cause = format!("in delivery {}, {}", child.name, obstacle.halt.cause);
            obstacle.partitions.clear();
            obstacles.push(obstacle);
        }
    }
    let has_all_lags = new_topics.is_empty();
    let mut topics: Vec<_> = children.iter().map(|child| with_child(pattern, child)).collect();
    topics.extend(new_topics.into_iter().map(|topic| without_child(pattern, topic)));
    topics.sort_by(|one, other| one.topic.cmp(&other.topic));
    let mut totals = Counts::default();
    children.iter().for_each(|child| totals += child.counts);
    Description {
        name: name.clone(),
        topic: topic.clone(),
        owner: owner.name.clone(),
        created_ms: *created_ms,
        options: options.clone(),
        place: options.get("to").map(str::to_owned),
        dead_letter_topic: format!("{name}.*.dead-letters"),
        letters_to_redrive: selected().map(|child| child.letters_to_redrive).sum(),
        unsigned_letters: 0,
        redrive: None,
        erasure: None,
        status: status(pattern, &topics, !obstacles.is_empty()),
        obstacles: Obstacle::joined(obstacles),
        lag: selected().map(|child| child.lag).sum::<Option<u64>>().filter(|_| has_all_lags),
        counts: totals,
        matching: matching(options, counts),
        advanced_ms: children.iter().filter_map(|child| child.advanced_ms).max(),
        misfits: Vec::new(),
        partitions: Vec::new(),
        silent_nodes: children.first().map(|child| child.silent_nodes.clone()).unwrap_or_default(),
        topics: Some(topics),
        parent: None,
    }
}

/// A pattern has stopped or is paused only while none of its children delivers.
fn status(pattern: &Pattern, topics: &[PatternTopic], has_obstacle: bool) -> Status {
    let children = || topics.iter().filter(|topic| topic.delivery.is_some());
    let rests = children().all(|child| matches!(child.status, Status::Paused | Status::Stopped));
    if rests && pattern.obstacle.as_ref().is_some_and(|obstacle| obstacle.halt.is_final) {
        Status::Stopped
    } else if rests && pattern.definition.is_paused && !pattern.is_deleted {
        Status::Paused
    } else if has_obstacle {
        Status::Waiting
    } else if topics.iter().any(|topic| topic.status == Status::Starting) {
        Status::Starting
    } else {
        Status::Running
    }
}

fn with_child(pattern: &Pattern, child: &Description) -> PatternTopic {
    let options = &pattern.definition.options;
    let inherited = options.of_child(&child.topic);
    let own = flags().filter(|flag| child.options.0.get(flag.name) != inherited.0.get(flag.name));
    let matched = child.matching.matches.iter().filter(|it| it.option != "filter" && it.matched > 0);
    PatternTopic {
        topic: child.topic.clone(),
        delivery: Some(child.name.clone()),
        status: child.status,
        lag: child.lag,
        counts: child.counts,
        is_excluded: !options.matches_topic(&child.topic),
        own_options: own.map(|flag| flag.name.to_owned()).collect(),
        matched_masks: matched.map(|it| it.value.clone()).collect(),
    }
}

fn without_child(pattern: &Pattern, topic: String) -> PatternTopic {
    let waits = pattern.obstacle.is_some() || pattern.rejected.contains_key(&topic);
    PatternTopic {
        topic,
        delivery: None,
        status: if waits { Status::Waiting } else { Status::Starting },
        lag: None,
        counts: Counts::default(),
        is_excluded: false,
        own_options: Vec::new(),
        matched_masks: Vec::new(),
    }
}

fn summed_counts(node: &Node, pattern: &Pattern, definitions: &[Definition]) -> Result<NamedCounts, Halt> {
    let mut counts = NamedCounts::default();
    for child in pattern.children_among(definitions) {
        counts.merge(&NamedCounts::load(&node.state, child)?);
    }
    Ok(counts)
}

/// The topics without a child, and the masks that have matched in no topic.
pub(in crate::service) fn troubles(
    node: &Node,
    pattern: &Pattern,
    definitions: &[Definition],
    now_ms: i64,
) -> Result<Vec<Trouble>, Halt> {
    let mut troubles = health::of_matches(&pattern.definition, &summed_counts(node, pattern, definitions)?);
    // A read-only restore is not meant to deliver.
    if identity::check(node).is_ok() {
        for obstacle in Obstacle::joined(pattern.obstacle.iter().chain(pattern.rejected.values()).cloned()) {
            let state = if obstacle.halt.is_final { "has stopped" } else { "waits" };
            troubles.push(Trouble {
                effect: "A topic without a delivery is not copied, and its retention does not wait.".to_owned(),
                ..health::held_up(&format!("delivery {} {state}", pattern.definition.name), &obstacle, now_ms)
            });
        }
    }
    Ok(troubles)
}

/// A child without the masks of its pattern. Most topics lack most masked fields, so those masks are judged by their sums.
pub(in crate::service) fn without_shared_masks<'a>(child: &'a Definition, patterns: &[Pattern]) -> Cow<'a, Definition> {
    let mut own = Cow::Borrowed(child);
    for pattern in patterns.iter().filter(|pattern| pattern.has_child(child)) {
        for (option, path) in pattern.definition.options.masks() {
            own.to_mut().options.0.entry(option.to_owned()).and_modify(|paths| paths.retain(|it| it != path));
        }
    }
    own
}
