//! Collects the progress of all groups, asks the leaders of their partitions, and looks at the disks.
//!
//! Waits for no partition: on a disk that does not answer, its locks may be held until the disk does.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ahash::AHashSet;
use arc_swap::ArcSwap;
use weir_config::group_settings::{GroupSettings, of_group};
use weir_controller::image::MetadataImage;
use weir_coordinator::group::{GroupCoordinator, GroupId, GroupSummary, GroupType};
use weir_coordinator::share::Progress;
use weir_private::groups::{GroupList, Groups};
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{Offset, PartitionIndex};
use weir_protocol::ordered::Ordered;
use weir_storage::manager::LogManager;

use super::Survey;
use super::attendance::is_attended;
use super::disks::Disks;
use super::lag::{Committed, GroupLag, Known};
use super::leaders::Leaders;
use super::report::{self, Scope};
use super::tracker::{self, Findings, Tracker};
use crate::cluster::administration::Administration;
use crate::partition::Isolation;

/// Longest wait for the offsets of groups, over all groups. Only a shard whose disk does not answer is busy for so long.
const OFFSETS_PATIENCE: Duration = Duration::from_millis(500);

/// The parts of a broker that a survey uses.
#[derive(Clone)]
pub struct Surveyor {
    administration: Arc<Administration>,
    logs: Arc<LogManager>,
    groups: Arc<GroupCoordinator>,
    pub(super) leaders: Leaders,
    /// The outcome of the last survey of all groups.
    known: Arc<ArcSwap<Known>>,
    tracker: Arc<Tracker>,
}

/// The offsets of groups, and the answers of the leaders about them.
struct Measured {
    image: Arc<MetadataImage>,
    /// The tracker's time at which the offsets were read.
    at_ms: u64,
    committed: Vec<Committed>,
    known: Arc<Known>,
}

impl Measured {
    fn lags(&self, detailed: &AHashSet<GroupId>) -> Vec<GroupLag> {
        let now_ms = now_ms();
        let lag = |committed: &Committed| {
            let mut lag = self.known.reported_lag(committed, now_ms)?;
            if detailed.contains(&committed.group) {
                lag.partitions = self.known.reported_partitions(committed, now_ms);
            }
            Some(lag)
        };
        self.committed.iter().filter_map(lag).collect()
    }
}

impl Surveyor {
    /// A surveyor that knows nothing yet.
    pub fn new(
        administration: Arc<Administration>,
        logs: Arc<LogManager>,
        groups: Arc<GroupCoordinator>,
        leaders: Leaders,
    ) -> Self {
        Self { administration, logs, groups, leaders, known: Arc::default(), tracker: Arc::new(Tracker::new()) }
    }

    pub(super) async fn survey(&self, disks: &Disks, with_lags: bool) -> Survey {
        let online = self.logs.usage().into_iter().filter(|dir| !dir.offline);
        let online: Vec<PathBuf> = online.map(|dir| dir.path).collect();
        let free_bytes = disks.free_bytes(online).await;
        for (path, bytes) in &free_bytes {
            self.logs.note_free_bytes(path, *bytes);
        }
        let lags =
            if with_lags { self.measure(disks, &Scope::default()).await.lags(&AHashSet::new()) } else { Vec::new() };
        Survey { free_bytes, lags }
    }

    /// The lag of all groups. Tracks the progress of those with members.
    pub(super) async fn tracked_lags(&self, disks: &Disks, detailed: &AHashSet<GroupId>) -> Vec<GroupLag> {
        let (mut summaries, _) = self.summaries(None);
        let wall_ms = now_ms();
        summaries.retain(|it| is_attended(it, wall_ms));
        let measured = self.measure(disks, &Scope::default()).await;
        self.track(disks, &summaries, &measured).await;
        measured.lags(detailed)
    }

    pub(super) async fn groups(&self, disks: &Disks, question: Groups) -> GroupList {
        let Groups { topics, group, with_members_or, or_with_missed, only_queues } = question;
        let (mut summaries, is_partial) = self.summaries(group.as_deref());
        let is_narrowed = group.is_some() || with_members_or.is_some() || only_queues;
        if only_queues {
            summaries.retain(|it| it.group_type == GroupType::Share);
        }
        if let Some(mut named) = with_members_or.map(AHashSet::<String>::from_iter) {
            let wall_ms = now_ms();
            if or_with_missed {
                let others: AHashSet<String> = summaries
                    .iter()
                    .filter(|it| !is_attended(it, wall_ms))
                    .map(|it| it.id.as_str().to_owned())
                    .collect();
                let scope = Scope { groups: Some(others), ..Scope::default() };
                let Measured { committed, known, .. } = self.measure(disks, &scope).await;
                let with_missed = committed.iter().filter(|it| known.missed(it).is_some());
                named.extend(with_missed.map(|it| it.group.as_str().to_owned()));
            }
            summaries.retain(|it| is_attended(it, wall_ms) || named.contains(it.id.as_str()));
        }
        let scope = Scope {
            groups: is_narrowed.then(|| summaries.iter().map(|it| it.id.as_str().to_owned()).collect()),
            topics: topics.map(AHashSet::<String>::from_iter),
            is_detailed: group.is_some(),
        };
        let mut list = GroupList { is_partial, ..GroupList::default() };
        if !summaries.is_empty() {
            let measured = self.measure(disks, &scope).await;
            let findings = if scope.topics.is_none() {
                self.track(disks, &summaries, &measured).await
            } else {
                self.uncommitted(disks, &scope, &summaries, &measured).await
            };
            let Measured { image, committed, known, .. } = &measured;
            list.groups = report::groups(&scope, summaries, image, committed, known, findings, now_ms());
        }
        list
    }

    /// All groups or one, and whether some may be missing.
    fn summaries(&self, only: Option<&str>) -> (Vec<GroupSummary>, bool) {
        let (summaries, is_partial) = self.groups.summaries(only, Instant::now() + OFFSETS_PATIENCE);
        if only.is_none() && !is_partial {
            self.tracker.keep_only(&summaries, now_ms());
        }
        (summaries, is_partial)
    }

    async fn measure(&self, disks: &Disks, scope: &Scope) -> Measured {
        let image = self.administration.image();
        let at_ms = self.tracker.now_ms();
        let deadline = Instant::now() + OFFSETS_PATIENCE;
        let mut committed = self.committed(&image, scope, deadline);
        let shared = self.progress_of_share_groups(&image, deadline).into_iter();
        committed.extend(shared.filter(|it| scope.has(&it.group, &it.topic.name)));
        let mut known = self.known.load().about(&committed);
        known.doubt_times(at_ms, scope.is_detailed);
        for (question, answer) in self.leaders.ask(&image, known.questions(&committed), disks).await {
            known.learn(question, answer);
        }
        let known = Arc::new(known);
        if scope.is_whole() {
            self.known.store(known.clone());
        }
        Measured { image, at_ms, committed, known }
    }

    async fn track(&self, disks: &Disks, summaries: &[GroupSummary], measured: &Measured) -> Findings {
        let Measured { image, at_ms, committed, known } = measured;
        let subjects = self.tracker.subjects(image, summaries, committed, known, now_ms());
        let answers = self.leaders.ask(image, tracker::questions(&subjects), disks).await.into_iter().into_map();
        self.tracker.observe(subjects, &answers, *at_ms, now_ms())
    }

    /// The partitions that the lag in some topics leaves out.
    async fn uncommitted(
        &self,
        disks: &Disks,
        scope: &Scope,
        summaries: &[GroupSummary],
        measured: &Measured,
    ) -> Findings {
        let Measured { image, committed, known, .. } = measured;
        let mut subjects = self.tracker.subjects(image, summaries, committed, known, now_ms());
        tracker::keep_uncommitted(&mut subjects, |group, topic| scope.has(group, topic));
        let answers = self.leaders.ask(image, tracker::questions(&subjects), disks).await.into_iter().into_map();
        tracker::untracked(subjects, &answers, now_ms())
    }

    fn committed(&self, image: &MetadataImage, scope: &Scope, deadline: Instant) -> Vec<Committed> {
        let mut committed = Vec::new();
        self.groups.for_each_with_offsets(deadline, |group, topics| {
            if !scope.has_group(group) {
                return;
            }
            for (name, partitions) in topics.iter().filter(|(name, _)| scope.has(group, name)) {
                // The lookup by id is quicker than that by name. An offset may lack the id, or have that of a deleted topic.
                let by_id = partitions.values().next().and_then(|offset| image.topic(offset.value.topic_id));
                let by_id = by_id.filter(|topic| *topic.name == *name.as_str());
                let Some(topic) = by_id.or_else(|| image.topic_by_name(name)) else { continue };
                let offsets = partitions.iter().filter(|(_, offset)| !offset.is_of_another_topic(topic.id));
                // As for Kafka's own tool, a negative offset stands for none.
                let offsets = offsets.filter(|(_, offset)| offset.value.offset >= 0);
                // `collect` would leave room for four, and there may be many groups with one.
                let mut commit_times_ms = Vec::with_capacity(partitions.len());
                let mut partitions = Vec::with_capacity(partitions.len());
                for (index, offset) in offsets {
                    partitions.push((PartitionIndex(*index), Progress::at(Offset(offset.value.offset))));
                    commit_times_ms.push(offset.value.commit_timestamp_ms);
                }
                committed.push(Committed {
                    group: group.clone(),
                    topic: topic.clone(),
                    is_share_group: false,
                    isolation: Isolation::ReadUncommitted,
                    partitions,
                    commit_times_ms,
                });
            }
        });
        committed
    }

    fn progress_of_share_groups(&self, image: &MetadataImage, deadline: Instant) -> Vec<Committed> {
        let mut committed = Vec::new();
        for (group, progress) in self.groups.all_share_progress(deadline) {
            let isolation = share_isolation(&self.administration, image, &group);
            for of_topic in progress.chunk_by(|(one, _), (next, _)| one.topic == next.topic) {
                let Some(topic) = image.topic(of_topic[0].0.topic).cloned() else { continue };
                let begun = of_topic.iter().filter(|(_, progress)| progress.end != Offset::NONE);
                let partitions =
                    begun.map(|(partition, progress)| (PartitionIndex(partition.index), *progress)).collect();
                committed.push(Committed {
                    group: group.clone(),
                    topic,
                    is_share_group: true,
                    isolation,
                    partitions,
                    commit_times_ms: Vec::new(),
                });
            }
        }
        committed
    }
}

/// The isolation level at which a share group reads, and so counts its lag.
pub(crate) fn share_isolation(node: &Administration, image: &MetadataImage, group: &str) -> Isolation {
    let level = GroupSettings::new(node.id, &node.settings, image, group).text(of_group!("share.isolation.level"));
    if level == "read_committed" { Isolation::ReadCommitted } else { Isolation::ReadUncommitted }
}
