//! Collects the progress of all groups, asks the leaders of their partitions, and looks at the disks.
//!
//! Waits for no partition: on a disk that does not answer, its locks may be held until the disk does.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use weir_controller::image::MetadataImage;
use weir_coordinator::group::GroupCoordinator;
use weir_coordinator::share::Progress;
use weir_private::groups::GroupList;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{Offset, PartitionIndex};
use weir_storage::manager::LogManager;

use super::Survey;
use super::disks::Disks;
use super::lag::{Committed, GroupLag, Known};
use super::leaders::Leaders;
use super::report::{self, Scope};
use crate::cluster::administration::Administration;
use crate::config::group_settings::{GroupSettings, of_group};
use crate::partition::Isolation;

/// Longest wait for the offsets of groups, over all groups. Only a shard whose disk does not answer is busy for so long.
const OFFSETS_PATIENCE: Duration = Duration::from_millis(500);

/// The parts of a broker that a survey uses.
#[derive(Clone)]
pub(crate) struct Surveyor {
    administration: Arc<Administration>,
    logs: Arc<LogManager>,
    groups: Arc<GroupCoordinator>,
    pub(super) leaders: Leaders,
    /// The outcome of the last survey of all groups.
    known: Arc<ArcSwap<Known>>,
}

impl Surveyor {
    /// A surveyor that knows nothing yet.
    pub(crate) fn new(
        administration: Arc<Administration>,
        logs: Arc<LogManager>,
        groups: Arc<GroupCoordinator>,
        leaders: Leaders,
    ) -> Self {
        Self { administration, logs, groups, leaders, known: Arc::default() }
    }

    pub(super) async fn survey(&self, disks: &Disks, with_lags: bool) -> Survey {
        let online = self.logs.usage().into_iter().filter(|dir| !dir.offline);
        let online: Vec<PathBuf> = online.map(|dir| dir.path).collect();
        let free_bytes = disks.free_bytes(online).await;
        Survey { free_bytes, lags: if with_lags { self.lags(disks).await } else { Vec::new() } }
    }

    pub(super) async fn lags(&self, disks: &Disks) -> Vec<GroupLag> {
        let (committed, known) = self.measure(disks, &Scope::default()).await;
        let now_ms = now_ms();
        committed.iter().filter_map(|committed| known.lag(committed, now_ms)).collect()
    }

    pub(super) async fn groups(&self, disks: &Disks, scope: &Scope) -> GroupList {
        let (summaries, is_partial) = self.groups.summaries(scope.group.as_deref(), Instant::now() + OFFSETS_PATIENCE);
        let mut list = GroupList { is_partial, ..GroupList::default() };
        if !summaries.is_empty() {
            let (committed, known) = self.measure(disks, scope).await;
            list.groups = report::groups(scope, summaries, &committed, &known, now_ms());
        }
        list
    }

    async fn measure(&self, disks: &Disks, scope: &Scope) -> (Vec<Committed>, Arc<Known>) {
        let image = self.administration.image();
        let deadline = Instant::now() + OFFSETS_PATIENCE;
        let mut committed = self.committed(&image, scope, deadline);
        let shared = self.progress_of_share_groups(&image, deadline).into_iter();
        committed.extend(shared.filter(|it| scope.has(&it.group, &it.topic.name)));
        let mut known = self.known.load().about(&committed);
        for (question, answer) in self.leaders.ask(&image, known.questions(&committed), disks).await {
            known.learn(question, answer);
        }
        let known = Arc::new(known);
        if scope.is_whole() {
            self.known.store(known.clone());
        }
        (committed, known)
    }

    fn committed(&self, image: &MetadataImage, scope: &Scope, deadline: Instant) -> Vec<Committed> {
        let mut committed = Vec::new();
        self.groups.for_each_with_offsets(deadline, |group, topics| {
            if !scope.has_group(group) {
                return;
            }
            for (name, partitions) in topics.iter().filter(|(name, _)| scope.has(group, name)) {
                let Some(topic) = image.topic_by_name(name) else { continue };
                let offsets = partitions.iter().filter(|(_, offset)| !offset.is_of_another_topic(topic.id));
                // As for Kafka's own tool, a negative offset stands for none.
                let offsets = offsets.filter(|(_, offset)| offset.value.offset >= 0);
                let offsets =
                    offsets.map(|(index, offset)| (PartitionIndex(*index), Progress::at(Offset(offset.value.offset))));
                // `collect` would leave room for four, and there may be many groups with one.
                let mut partitions = Vec::with_capacity(partitions.len());
                partitions.extend(offsets);
                committed.push(Committed {
                    group: group.clone(),
                    topic: topic.clone(),
                    is_share_group: false,
                    isolation: Isolation::ReadUncommitted,
                    partitions,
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
                committed.push(Committed { group: group.clone(), topic, is_share_group: true, isolation, partitions });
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
