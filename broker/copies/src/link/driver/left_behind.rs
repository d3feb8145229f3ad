//! The remarks on topics that a link does not copy although no pattern excludes them, on patterns without effect, and on
//! the properties that a copy lacks. Pure.

use std::collections::BTreeMap;

use weir_client::TopicMetadata;
use weir_client::host::DELIVERIES_TOPIC;
use weir_private::links::Remark;

use super::describe::quoted;
use super::plan::{Facts, is_of_brokers};

/// The settings and replicas that copies lack. Topics that lack the same share a remark.
#[derive(Default)]
pub(super) struct Shortfalls<'a> {
    /// By `key=value` and reason.
    settings: BTreeMap<(String, String), Vec<&'a str>>,
    /// By the replication factors at the source and here.
    replicas: BTreeMap<(usize, usize), Vec<&'a str>>,
}

impl<'a> Shortfalls<'a> {
    /// Notes a topic that has `replicas` here, and lacks `settings`.
    pub(super) fn note(
        &mut self,
        name: &'a str,
        source: &TopicMetadata,
        replicas: usize,
        settings: Vec<(String, String)>,
    ) {
        for setting in settings {
            self.settings.entry(setting).or_default().push(name);
        }
        // A partition that is being reassigned has more.
        let theirs = source.partitions.values().map(|partition| partition.replicas.len()).min().unwrap_or(0);
        if replicas < theirs {
            self.replicas.entry((theirs, replicas)).or_default().push(name);
        }
    }

    pub(super) fn into_remarks(self) -> impl Iterator<Item = Remark> {
        let named = |topics: &[&str]| match topics.len() - 1 {
            0 => topics[0].to_owned(),
            more => format!("{} and {more} more", topics[0]),
        };
        let replicas = self.replicas.into_iter().map(move |((theirs, ours), topics)| {
            let reason = format!(
                "the replication factor is {theirs} at the source and {ours} here, so a write with acks=all has fewer copies"
            );
            let next = format!(
                "set default.replication.factor={theirs} before a topic is copied, or give an existing copy more replicas \
                 with `weir topic alter {} --replication-factor {theirs}`",
                topics[0]
            );
            Remark::new(format!("replicas of {}", named(&topics)), reason, next)
        });
        replicas.chain(self.settings.into_iter().map(move |((setting, reason), topics)| {
            let next =
                format!("`weir config set topic {} KEY=VALUE` after the promotion, if it needs another", topics[0]);
            Remark::new(format!("setting {setting} of {}", named(&topics)), reason, next)
        }))
    }
}

/// The patterns of `--topics` that match no topic.
pub(super) fn idle_patterns(facts: &Facts<'_>) -> Vec<Remark> {
    let names = facts.source.topics.keys().map(|name| &**name);
    facts.selection.unmatched(names).map(|pattern| idle_pattern(pattern, "--topics", "topic")).collect()
}

/// The patterns of `--exclude-topics` that match no topic.
pub(super) fn idle_exclusions(facts: &Facts<'_>) -> Vec<Remark> {
    let names = facts.source.topics.keys().map(|name| &**name);
    facts.selection.unmatched_exclusions(names).map(|it| idle_pattern(it, "--exclude-topics", "topic")).collect()
}

pub(super) fn idle_pattern(pattern: &str, option: &str, thing: &str) -> Remark {
    let reason = format!("it matches the whole name of no {thing} that the link's login may describe at the source");
    Remark::new(format!("pattern {pattern}"), reason, format!("check its rights there, and the patterns of {option}"))
}

/// The topics that the patterns cover, and that the link does not create.
pub(super) fn topics(facts: &Facts<'_>) -> Vec<Remark> {
    let link = facts.link;
    let mut remarks = Vec::new();
    for (name, topic) in &facts.source.topics {
        let is_here = facts.image.topic_id(name).is_some();
        if is_here || topic.partitions.is_empty() || is_of_brokers(name, topic, facts.audit_topic) {
            continue;
        }
        let (reason, next) = if facts.selection.is_reserved_only(name) && &**name != DELIVERIES_TOPIC {
            let next = format!("if an application keeps its state there, as ksqlDB does, {}", adding(facts, name));
            ("its name is reserved for brokers and their vendors' tools", next)
        } else if !facts.selection.has_topic(name) {
            continue;
        } else if link.deleted_topics.contains(name) {
            let next = if link.is_promoted {
                "none".to_owned()
            } else {
                format!("none, or `weir link resync {} {name}` copies the source's records again", facts.name)
            };
            ("it was promoted, and then deleted here", next)
        } else if link.is_promoted {
            let next = format!("move its producers here; to copy it, {}", adding(facts, name));
            ("it is not here, and the link has copied no new topic since its promotion", next)
        } else {
            continue;
        };
        remarks.push(Remark::new(format!("topic {name}"), reason, next));
    }
    remarks
}

/// The command that adds a topic to the link's patterns. The option replaces the list, and an empty list stands for `.*`.
fn adding(facts: &Facts<'_>, topic: &str) -> String {
    /// A longer list would swell each of many remarks.
    const MAX_SHOWN_PATTERNS: usize = 5;
    let patterns = match facts.link.settings.topics.as_slice() {
        [] => ".*".to_owned(),
        patterns if patterns.len() <= MAX_SHOWN_PATTERNS => patterns.join(","),
        _ => return "add its name to the patterns of --topics".to_owned(),
    };
    format!("add its name to the patterns: --topics {}", quoted(&format!("{patterns},{topic}")))
}
