//! Keeps the topics of a group's regular expressions current.
//!
//! A search goes through all topics of the cluster, so it runs outside the shard: a heartbeat returns a [`PatternSearch`],
//! and the caller brings back its [`PatternMatches`]. It finds only topics that the member of that heartbeat may see. A group
//! searches when it has a new expression, when topics were created or deleted, and every few minutes, because rights change.

use std::sync::Arc;

use weir_controller::image::MetadataImage;
use weir_protocol::messages::StrBytes;

use super::Draft;
use crate::group::consumer::Consumer;
use crate::group::consumer::pattern::TopicPattern;
use crate::group::ids::GroupId;
use crate::group::rebalance_cause::RebalanceCause;
use crate::group::record::{ConsumerRecord, ResolvedPattern};
use crate::group::shard::{Effects, Group, GroupCoordinatorShard, Now};

/// Least time between two searches for the same expressions, so that topics that are created together share one.
const MIN_INTERVAL_MS: i64 = 1_000;
/// Time after which a search that has not returned counts as lost.
const PATIENCE_MS: i64 = 60_000;

/// A group's last search.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PatternProgress {
    /// Monotonic time of its start.
    started_ms: Option<i64>,
    is_running: bool,
    /// [`MetadataImage::topics_fingerprint`] of the topics that it went through.
    fingerprint: u128,
}

/// A search for the topics of a group's expressions.
#[derive(Debug)]
pub struct PatternSearch {
    group: GroupId,
    patterns: Vec<StrBytes>,
    image: Arc<MetadataImage>,
    started: Now,
}

/// The result of a [`PatternSearch`].
#[derive(Debug)]
pub struct PatternMatches {
    group: GroupId,
    /// Monotonic time of the search's start, which tells it from the group's other searches.
    started_ms: i64,
    matches: Vec<(StrBytes, ResolvedPattern)>,
}

impl PatternSearch {
    /// Goes through all topics. `may_see` tells whether the member may describe a topic.
    pub fn run(self, may_see: impl Fn(&str) -> bool) -> PatternMatches {
        let version = self.image.applied().map_or(-1, |applied| applied.offset.get());
        let resolve = |pattern: &StrBytes| {
            // Heartbeats are checked, but Kafka may have written an expression that this engine refuses.
            let compiled = TopicPattern::new(pattern).inspect_err(|reason| {
                tracing::warn!(group = %self.group, pattern = pattern.as_str(), reason, "a regular expression matches no topic");
            });
            let names = self.image.topics().map(|topic| &*topic.name);
            let names = names.filter(|name| compiled.as_ref().is_ok_and(|it| it.matches(name)) && may_see(name));
            let topics = names.map(|name| StrBytes::from_string(name.to_owned())).collect();
            (pattern.clone(), ResolvedPattern { topics, version, timestamp_ms: self.started.wall_ms })
        };
        let matches = self.patterns.iter().map(resolve).collect();
        PatternMatches { group: self.group, started_ms: self.started.monotonic_ms, matches }
    }
}

impl PatternMatches {
    /// The group that searched.
    pub fn group(&self) -> &GroupId {
        &self.group
    }
}

impl Draft {
    /// Begins a search if the group needs one.
    pub(super) fn search_if_due(&mut self) -> Option<PatternSearch> {
        self.group.subscribed_patterns().next()?;
        let (progress, fingerprint) = (self.watch.patterns, self.image.topics_fingerprint());
        let is_due = progress.started_ms.is_none_or(|started_ms| match self.now.monotonic_ms - started_ms {
            age_ms if progress.is_running => age_ms >= PATIENCE_MS,
            age_ms if fingerprint != progress.fingerprint && age_ms >= MIN_INTERVAL_MS => true,
            age_ms if age_ms >= self.config.consumer.regex_refresh_interval_ms => true,
            _ => self.group.has_unresolved_pattern(),
        });
        if !is_due {
            return None;
        }
        self.watch.patterns =
            PatternProgress { started_ms: Some(self.now.monotonic_ms), is_running: true, fingerprint };
        let mut patterns: Vec<StrBytes> = self.group.subscribed_patterns().cloned().collect();
        patterns.sort_unstable();
        Some(PatternSearch { group: self.id.clone(), patterns, image: self.image.clone(), started: self.now })
    }
}

impl GroupCoordinatorShard {
    /// Whether a member of the group subscribes to this expression.
    pub fn has_pattern(&self, group_id: &str, pattern: &StrBytes) -> bool {
        matches!(self.durable.group(group_id), Some(Group::Consumer(group)) if group.has_pattern(pattern))
    }

    /// Stores the result of the group's last search, and begins an epoch if an expression has other topics now.
    pub fn store_matches(&mut self, now: Now, found: PatternMatches, effects: &mut Effects) {
        let Some(mut draft) = self.draft_of::<Consumer>(now, &found.group) else { return };
        if draft.watch.patterns.started_ms != Some(found.started_ms) {
            return;
        }
        draft.watch.patterns.is_running = false;
        let mut has_changed = false;
        for (pattern, new) in found.matches {
            let old = draft.group.resolved(&pattern);
            if draft.group.has_pattern(&pattern) && old.is_none_or(|old| old.topics != new.topics) {
                has_changed |= old.is_some() || !new.topics.is_empty();
                draft.write(ConsumerRecord::Own((pattern, Some(new))));
            }
        }
        if has_changed {
            draft.begin_epoch(&RebalanceCause::PatternMatches);
        }
        self.emit(draft, effects);
    }
}
