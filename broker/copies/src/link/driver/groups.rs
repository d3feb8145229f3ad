//! Copies the committed offsets of groups, with their metadata and leader epochs.
//!
//! An offset beyond the copy is cut to the copy's end. The coordinator refuses a copied offset for a group that has members,
//! and in the place of one that the group has committed here ([`COPIED_OFFSETS_TAG`]). So the driver remembers nothing.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::{StreamExt, stream};
use weir_client::{Admin, Client, ClientError, CommittedOffset, CoordinatorKind, GroupListing, WholeOffsets};
use weir_controller::image::{MetadataImage, Topic};
use weir_controller::record::{Link, LinkStage};
use weir_private::links::Remark;
use weir_private::numbers::COPIED_OFFSETS_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicPartition};
use weir_protocol::link::Extra;
use weir_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use weir_protocol::messages::{GroupId, OffsetCommitRequest, OffsetCommitResponse, StrBytes};
use weir_protocol::ordered::Ordered;

use super::Selection;
use super::describe::quoted;
use super::left_behind::idle_pattern;
use super::view::View;
use crate::link::source::{SourceClient, explain, topic_name};

/// The most groups whose offsets are being committed at a time.
const PARALLEL_COMMITS: usize = 16;

/// The outcome of a round for groups.
#[derive(Clone, Debug, Default)]
pub(super) struct Groups {
    /// The number of groups whose offsets are copied.
    pub(super) copied: usize,
    /// The reason why some offsets were not read or not stored. The next round tries again.
    pub(super) failure: Option<String>,
    pub(super) left_behind: Vec<Remark>,
    /// The groups that have members at the source, with the topics of their offsets.
    pub(super) active: Vec<(String, Vec<Arc<str>>)>,
}

/// The chosen groups of the source.
pub(super) struct SourceGroups {
    offsets: BTreeMap<String, WholeOffsets>,
    outcome: Groups,
}

/// All groups of the source, or the reason why it does not list them.
pub(super) type Listed = Result<BTreeMap<String, GroupListing>, String>;

/// Lists the source's groups, once for offsets and queues. `None` if the link copies neither.
pub(super) async fn list(link: &Link, source: &SourceClient) -> Option<Listed> {
    if !link.settings.copies(Extra::Groups) {
        return None;
    }
    Some(Admin::new(source.client.clone()).list_groups().await.map_err(|error| explain(&error)))
}

pub(super) async fn read(
    source: &SourceClient,
    selection: &Selection,
    listed: Option<Listed>,
) -> Result<SourceGroups, Groups> {
    let (admin, mut outcome) = (Admin::new(source.client.clone()), Groups::default());
    let unread = |cause: String| Some(format!("the source does not report them: {cause}"));
    let mut listed =
        listed.ok_or_else(Groups::default)?.map_err(|cause| Groups { failure: unread(cause), ..Groups::default() })?;
    let idle = selection.unmatched_groups(listed.keys().map(String::as_str));
    outcome.left_behind.extend(idle.map(|pattern| idle_pattern(pattern, "--exclude-groups", "group")));
    listed.retain(|name, group| selection.has_group(name) && group.group_type.as_deref() != Some("share"));
    let mut offsets = BTreeMap::new();
    for (name, answer) in admin.whole_offsets(&Vec::from_iter(listed.keys().map(String::as_str))).await {
        match answer {
            Ok(of_group) => {
                if listed
                    .get(&name)
                    .and_then(|it| it.state.as_deref())
                    .is_some_and(|state| !["Empty", "Dead"].contains(&state))
                {
                    let mut topics: Vec<_> = of_group.keys().map(|partition| partition.topic.clone()).collect();
                    topics.dedup();
                    outcome.active.push((name.clone(), topics));
                }
                offsets.insert(name, of_group);
            }
            Err(error) if error.code() == Some(ErrorCode::GroupAuthorizationFailed) => {
                let (reason, next) =
                    ("the source does not report its offsets", "allow the link's login Describe on it there");
                outcome.left_behind.push(Remark::new(format!("group {name}"), reason, next));
            }
            // It was deleted meanwhile.
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {}
            Err(error) => outcome.failure = unread(explain(&error)),
        }
    }
    Ok(SourceGroups { offsets, outcome })
}

impl SourceGroups {
    /// The outcome that a link of these topics would have.
    pub(super) async fn preview(mut self, here: &Client, topics: &[Arc<str>]) -> Groups {
        self.offsets
            .retain(|_, offsets| offsets.keys().any(|partition| topics.binary_search(&partition.topic).is_ok()));
        for (name, group) in Admin::new(here.clone()).list_groups().await.unwrap_or_default() {
            if group.state.as_deref() != Some("Empty") && self.offsets.remove(&name).is_some() {
                self.outcome.left_behind.push(runs_here(&name));
            }
        }
        Groups { copied: self.offsets.len(), ..self.outcome }
    }

    /// Commits the offsets that differ here, or with `renews` all, so that they do not expire.
    pub(super) async fn copy(
        self,
        here: &Client,
        image: &MetadataImage,
        link: &Link,
        view: &View,
        renews: bool,
    ) -> Groups {
        let Self { mut offsets, mut outcome } = self;
        offsets.retain(|_, offsets| {
            offsets
                .retain(|partition, offset| limit(image, link, view, partition).map(|end| cut(offset, end)).is_some());
            !offsets.is_empty()
        });
        let present = Admin::new(here.clone()).whole_offsets(&Vec::from_iter(offsets.keys().map(String::as_str))).await;
        outcome.copied = offsets.len();
        for (name, wanted) in &mut offsets {
            if let Some(Ok(present)) = present.get(name).filter(|_| !renews) {
                wanted.retain(|partition, offset| present.get(partition) != Some(offset));
            }
        }
        offsets.retain(|_, changed| !changed.is_empty());
        let commits = Vec::from_iter(offsets.iter().map(|(name, changed)| commit(here, Some(image), name, changed)));
        let outcomes: Vec<_> = stream::iter(commits).buffered(PARALLEL_COMMITS).collect().await;
        for ((name, changed), committed) in offsets.iter().zip(outcomes) {
            match committed {
                Ok(ErrorCode::None) => continue,
                // After a promotion that is as it should be.
                Ok(ErrorCode::UnknownMemberId | ErrorCode::GroupIdNotFound) => {
                    let is_copied =
                        |it: &TopicPartition| image.topic_link(&it.topic).is_some_and(|it| !it.is_promoted());
                    outcome.left_behind.extend(changed.keys().any(is_copied).then(|| runs_here(name)));
                }
                Ok(code) => outcome.failure = Some(format!("this cluster rejects those of {name}: {code}")),
                Err(error) => outcome.failure = Some(format!("this cluster has not stored those of {name}: {error}")),
            }
            outcome.copied -= 1;
        }
        outcome
    }
}

fn runs_here(group: &str) -> Remark {
    let next = format!("to copy them again, stop its members here and run `weir group delete {}`", quoted(group));
    Remark::new(
        format!("group {group}"),
        "it runs here, or has committed here, so its offsets at the source are not copied",
        next,
    )
}

/// The highest offset that a group may get in a partition; `None` if it gets none in this round.
pub(super) fn limit(image: &MetadataImage, link: &Link, view: &View, partition: &TopicPartition) -> Option<Offset> {
    let topic = image.topic_by_name(&partition.topic)?;
    let origin = image.links().of_topic(topic.id).filter(|origin| origin.link_id == link.id)?;
    limit_at(&origin.stage, view, topic, partition.partition)
}

/// The [`limit`] in a topic of this link. Pure.
pub(super) fn limit_at(stage: &LinkStage, view: &View, topic: &Topic, index: PartitionIndex) -> Option<Offset> {
    // The view has no topic that the source has created again, or copies from here.
    let source = view.topics.get(&topic.name)?;
    match stage {
        LinkStage::Promoted { .. } if view.has_grown_since_promotion || !source.is_current => None,
        LinkStage::Promoted { ends } => ends.get(usize::try_from(index.get()).ok()?).copied(),
        LinkStage::Copying | LinkStage::Sealing => {
            let copy = view.copies.get(&(topic.id, index))?;
            match &copy.standing.halt {
                Some(stop) if stop.has_other_records() => None,
                Some(stop) if stop.is_stop() => copy.end,
                // Until the leader has compared both logs, the source's offsets may be those after a restore.
                _ => copy.end.filter(|_| copy.standing.is_verified),
            }
        }
    }
}

/// Keeps an offset within the copy. Its epoch is that of a record which the copy lacks then.
pub(super) fn cut(offset: &mut CommittedOffset, end: Offset) {
    if offset.offset > end.get() {
        (offset.offset, offset.leader_epoch) = (end.get(), LeaderEpoch::NONE);
    }
}

/// Moves the offsets of all groups without members back to the `ends` at which copies are about to be cut.
pub(super) async fn cut_back(
    here: &Client,
    image: &MetadataImage,
    ends: &BTreeMap<TopicPartition, Offset>,
) -> Result<(), ClientError> {
    let admin = Admin::new(here.clone());
    let mut groups = admin.list_groups().await?;
    groups.retain(|_, group| group.group_type.as_deref() != Some("share") && group.state.as_deref() == Some("Empty"));
    for (name, offsets) in admin.whole_offsets(&Vec::from_iter(groups.keys().map(String::as_str))).await {
        for (partition, mut offset) in offsets? {
            let Some(&end) = ends.get(&partition).filter(|end| offset.offset > end.get()) else { continue };
            cut(&mut offset, end);
            // An offset that the group has committed here stays its own.
            let offsets = WholeOffsets::from([(partition, offset)]);
            if !commit(here, Some(image), &name, &offsets).await?.is_none() {
                commit(here, None, &name, &offsets).await?;
            }
        }
    }
    Ok(())
}

/// Commits offsets as copied ones of the links in `image`, or else as the group's own. Returns the answer's first error.
async fn commit(
    here: &Client,
    image: Option<&MetadataImage>,
    group: &str,
    offsets: &WholeOffsets,
) -> Result<ErrorCode, ClientError> {
    let offsets = Vec::from_iter(offsets);
    let topics = offsets.chunk_by(|one, next| one.0.topic == next.0.topic).map(|offsets| {
        let partitions = offsets.iter().map(|(partition, offset)| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(partition.partition.get())
                .with_committed_offset(offset.offset)
                .with_committed_leader_epoch(offset.leader_epoch.get())
                .with_committed_metadata(Some(offset.metadata.clone()))
        });
        let name = &offsets[0].0.topic;
        let since_ms = image.map(|image| image.topic_link(name).map_or(0, |origin| origin.since_ms));
        let tag = since_ms.map(|ms| (COPIED_OFFSETS_TAG, ms.to_be_bytes().to_vec().into()));
        OffsetCommitRequestTopic::default()
            .with_name(topic_name(name))
            .with_partitions(partitions.collect())
            .with_unknown_tagged_fields(tag.into_iter().into_map())
    });
    let id = GroupId(StrBytes::from_string(group.to_owned()));
    let request = OffsetCommitRequest::default().with_group_id(id).with_topics(topics.collect());
    let code = |response: &OffsetCommitResponse| {
        let codes =
            response.topics.iter().flat_map(|topic| &topic.partitions).map(|it| ErrorCode::from_code(it.error_code));
        codes.filter(|code| !code.is_none()).max_by_key(|code| code.is_retriable()).unwrap_or(ErrorCode::None)
    };
    here.ask_coordinator(CoordinatorKind::Group, group, &request, code).await.map(|response| code(&response))
}
