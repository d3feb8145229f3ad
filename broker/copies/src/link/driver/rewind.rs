//! The end of a failover drill: names what was written here since the promotion, and has the link follow its source again.
//!
//! The controller makes the topics copies again in one step. Their leaders then drop the drill's records (`copy/drill.rs`),
//! and the rounds bring back the source's settings, offsets and rights.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ahash::AHashMap;
use futures_util::future::join_all;
use weir_client::{Admin, Client, ClientError, CommittedOffsets, Isolation, Metadata, OffsetSpec};
use weir_controller::decide::{DrillAccess, LinkChange, Rewind};
use weir_controller::image::{MetadataImage, Topic};
use weir_controller::record::{Link, LinkStage, TopicLink};
use weir_private::Refused;
use weir_private::links::{DrillLosses, Remark};
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{LeaderEpoch, Offset, TopicPartition};
use weir_protocol::records::BatchHeader;

use super::describe::quoted;
use super::late_writes::Sides;
use super::standby::{Linked, SourceDeliveries};
use super::transactions::refuse_open_transactions;
use super::view::View;
use super::{Driver, describe, groups, promote};
use crate::link::copy::{Halt, are_different, is_restored_between};
use crate::link::source::{ends_of_epochs, read};
use crate::link::{LinkName, refused, steps};

/// The most partitions whose batches are compared at a time.
const MAX_COMPARISONS: usize = 16;
/// The time for a new look at the source.
const LOOK_PATIENCE: Duration = Duration::from_secs(10);

/// The end of the copied records in each partition.
type Ends = BTreeMap<TopicPartition, Offset>;

/// The groups that have read the drill's topics here.
#[derive(Default)]
struct Readers {
    names: Vec<String>,
    /// The new starts of the share groups among them.
    queues: Vec<(String, CommittedOffsets)>,
}

impl Driver {
    /// Names the losses of a rewind of these topics, or of the whole link. Rewinds it if they are the `accepted` ones.
    pub(in crate::link) async fn rewind(
        &self,
        topics: &[String],
        accepted: Option<DrillLosses>,
    ) -> Result<DrillLosses, Refused> {
        let is_current = self.look_again(LOOK_PATIENCE).await;
        let _promoting = self.promoting.lock().await;
        let (image, view) = (self.links.image(), self.view());
        let (_, link) = LinkName::of(&image, &self.name.name)?;
        check(&self.name.name, &link, topics, &view, is_current)?;
        let mut losses = DrillLosses::default();
        let mut candidates = Vec::new();
        let mut ends = Ends::new();
        let mut below_own = BTreeMap::new();
        for topic in promote::chosen_topics(&image, &self.name, &link, topics)? {
            let Some(origin) = image.links().of_topic(topic.id) else { continue };
            match obstacle(&self.name.name, &topic, origin, &view)? {
                Some(remark) => losses.staying.push(remark),
                None => {
                    let LinkStage::Promoted { ends: copied } = &origin.stage else { continue };
                    let end_of = |index: i32| copied.get(index as usize).copied().unwrap_or(Offset(0));
                    for (index, _) in topic.partitions() {
                        let partition = TopicPartition::new(topic.name.clone(), index);
                        below_own.insert(partition.clone(), LeaderEpoch(origin.first_own_epoch.get() - 1));
                        ends.insert(partition, end_of(index.get()));
                    }
                    candidates.push((topic.name.clone(), (origin.source_topic_id, topic.id)));
                }
            }
        }
        let here = self.links.own_client();
        let source = self.links.source_of(&self.name, &link).map_err(refused)?;
        let metadata = source.metadata(None).await.map_err(refused)?;
        let sides = Sides { source: &source.client, metadata: &metadata, here: &here };
        let replaced = replaced_at_source(sides, &view, &ends, &below_own).await?;
        ends.retain(|partition, _| !replaced.contains(&partition.topic));
        let mut chosen = Vec::new();
        for (name, ids) in candidates {
            if replaced.contains(&name) {
                losses.staying.push(lost_at_source(&self.name.name, &name));
            } else {
                losses.topics.push(name.to_string());
                chosen.push(ids);
            }
        }
        losses.records = records_after(&here, &ends).await.map_err(unread)?;
        // In this order, a transaction that begins after the check writes beyond the named records, which stops the copy.
        refuse_open_transactions(&here, &ends).await?;
        losses.staying.extend(trimmed_here(&here, &view, &ends).await.map_err(unread)?);
        let readers = readers(&here, &ends).await?;
        losses.groups = readers.names;
        let users = topics.is_empty().then(|| self.name_access(&image, &link, &mut losses));
        let linked = Linked {
            links: &self.links,
            name: &self.name,
            link: &link,
            source: &source,
            here: &here,
            is_source_weir: view.is_source_weir,
        };
        let deliveries = SourceDeliveries::read(linked, &metadata).await;
        let written = ends.keys().filter(|partition| losses.records.contains_key(&partition.to_string()));
        let written = Vec::from_iter(written.map(|partition| &*partition.topic));
        losses.staying.extend(describe::limited(deliveries.of_drill(linked, &written).await.into_iter()));
        match accepted {
            None => return Ok(self.with_uncut(topics, losses).await),
            Some(accepted) if accepted.is_same_loss(&losses) => {}
            Some(_) => return Err(refused("clients have changed what would be dropped: stop them, and try again")),
        }

        deliveries.give_way(linked, &chosen, topics.is_empty()).await?;
        let rewound = Vec::from_iter(chosen.iter().filter_map(|(_, id)| image.topic(*id)));
        let named = rewound.iter().map(|topic| (topic.id, named_ends(topic, &ends, &losses)));
        let rewind = Rewind { topics: named.collect(), now_ms: now_ms(), users };
        self.links.change(&self.name, LinkChange::Rewind(rewind)).await?;
        tracing::info!(link = %self.name.name, topics = chosen.len(), "a link follows its source again after a drill");
        steps::spread_metadata(&self.links, &self.name).await;
        if let Err(error) = move_back(&here, &self.links.image(), &ends, &readers.queues).await {
            let reason = format!("their offsets were not moved back ({error})");
            losses.staying.push(Remark::new(
                "groups that only this cluster has",
                reason,
                "`weir group reset` moves them",
            ));
        }
        self.hurry_to_read_all();
        Ok(self.with_uncut(topics, losses).await)
    }

    /// Adds the partitions of these topics, or of all, whose leaders do not report that the records of a rewound drill are
    /// gone. An earlier command may have rewound them.
    async fn with_uncut(&self, topics: &[String], mut losses: DrillLosses) -> DrillLosses {
        let image = self.links.image();
        let Some(link) = self.name.find(&image) else { return losses };
        let reports: AHashMap<_, _> = steps::reports(&self.links, &self.name).await.into_iter().collect();
        for (topic, origin) in image.topics_of(&link) {
            let is_chosen = topics.is_empty() || topics.iter().any(|name| **name == *topic.name);
            if !is_chosen || origin.drill.is_none() || origin.stage != LinkStage::Copying {
                continue;
            }
            for (index, _) in topic.partitions() {
                let name = format!("{}-{index}", topic.name);
                match reports.get(&(topic.id, index)).filter(|report| report.end.is_some()) {
                    Some(report) if report.drill_from.is_none() => {}
                    Some(report) if report.standing.halt.as_ref().is_some_and(Halt::is_stop) => {
                        losses.stopped.push(name)
                    }
                    _ => losses.pending.push(name),
                }
            }
        }
        losses
    }

    /// Names the rights that go. Returns the users among them.
    fn name_access(&self, image: &MetadataImage, link: &Link, losses: &mut DrillLosses) -> Vec<Arc<str>> {
        let DrillAccess { acls, mut users, quotas } = DrillAccess::of(image, link);
        let authoriser = self.links.parts.node.security.authoriser.as_ref();
        users.retain(|user| authoriser.is_none_or(|it| !it.has_super_user(user)));
        losses.access.extend(acls.iter().map(|stored| format!("ACL {}", stored.acl)));
        losses.access.extend(users.iter().map(|user| format!("the password of user {user}")));
        losses.access.extend(quotas.iter().map(|quota| format!("quota {} of {}", quota.key, quota.entity)));
        if !link.copies_access() && link.own_at_promotion.is_none() {
            losses.staying.push(Remark::new(
                "ACLs, users and quotas of the drill",
                "the promotion has not noted which ones this cluster had before",
                "delete them by hand",
            ));
        }
        users
    }
}

/// Refuses a rewind that could drop the only copy of records, or that has nothing to do.
fn check(name: &str, link: &Link, topics: &[String], view: &View, is_current: bool) -> Result<(), Refused> {
    if link.settings.paused {
        return Err(refused(format!("the link is paused: run `weir link resume {name}` first")));
    }
    if link.is_promoted && !topics.is_empty() {
        return Err(refused("the link was promoted as a whole, and is rewound as a whole: name no topic"));
    }
    match &view.unreached {
        Some(cause) => Err(refused(format!("the source does not answer the link ({cause}), so it cannot be followed"))),
        None if !is_current => Err(refused("the source is slow to answer: try again")),
        None => Ok(()),
    }
}

/// The reason why a promoted topic cannot follow the source again.
fn obstacle(link: &str, topic: &Topic, origin: &TopicLink, view: &View) -> Result<Option<Remark>, Refused> {
    let name = &topic.name;
    let ends = match &origin.stage {
        LinkStage::Copying => return Ok(None),
        LinkStage::Sealing => return Err(refused(format!("the promotion of {name} has not ended: try again"))),
        LinkStage::Promoted { ends } => ends,
    };
    let stays = |reason: &str, next: &str| Ok(Some(Remark::new(format!("topic {name}"), reason, next)));
    let Some(theirs) = view.topics.get(name) else {
        return stays("the source has deleted it, or copies it from this cluster", "none: it stays promoted");
    };
    if !theirs.is_current {
        return Err(refused(format!("the source does not report the end offsets of {name}: try again")));
    }
    if topic.partition_count() > theirs.partitions.len() {
        return stays("it has more partitions here than at the source, so it stays promoted", &anew(link, name));
    }
    if ends.iter().zip(theirs.partitions.iter().flatten()).any(|(copied, theirs)| theirs.end < *copied) {
        return Ok(Some(lost_at_source(link, name)));
    }
    Ok(None)
}

fn anew(link: &str, topic: &str) -> String {
    format!(
        "`weir topic delete {topic}` deletes all its records here, and `weir link resync {link} {topic}` then copies it again"
    )
}

fn lost_at_source(link: &str, topic: &str) -> Remark {
    let reason = "the source has lost records that were copied, so it stays promoted";
    Remark::new(format!("topic {topic}"), reason, format!("save them; {}", anew(link, topic)))
}

/// The topics in which the source has lost copied records, and has grown past them. A rewind may drop those here too, because
/// it copies a compacted partition, or the last part of a tiered one, again. `below_own` has the highest leader epoch that a
/// copied batch may have.
async fn replaced_at_source(
    sides: Sides<'_>,
    view: &View,
    ends: &Ends,
    below_own: &BTreeMap<TopicPartition, LeaderEpoch>,
) -> Result<BTreeSet<Arc<str>>, Refused> {
    let untold = |partition: &TopicPartition| refused(format!("the logs of {partition} cannot be compared: try again"));
    let own = sides.here.refresh(None, false).await.map_err(unread)?;
    let ours = ends_of_epochs(sides.here, &own, below_own).await;
    let mut last_epochs = BTreeMap::new();
    for (partition, asked) in below_own {
        let &(epoch, end) = ours.get(partition).ok_or_else(|| untold(partition))?;
        // A log without copied records repeats the asked epoch.
        if epoch != LeaderEpoch::NONE && epoch < *asked && ends.get(partition) == Some(&end) {
            last_epochs.insert(partition.clone(), epoch);
        }
    }
    let theirs = ends_of_epochs(sides.source, sides.metadata, &last_epochs).await;
    let mut replaced = BTreeSet::new();
    for (partition, last_epoch) in &last_epochs {
        let &(epoch, end) = theirs.get(partition).ok_or_else(|| untold(partition))?;
        let known = sides.metadata.topics.get(&partition.topic).and_then(|it| it.partitions.get(&partition.partition));
        let source_epoch = known.ok_or_else(|| untold(partition))?.leader_epoch;
        let start = view.extent(&partition.topic, partition.partition).map_or(Offset(0), |extent| extent.start);
        let lacks = |&copied: &Offset| end < copied || is_restored_empty((*last_epoch, copied), (source_epoch, start));
        if epoch < *last_epoch || ends.get(partition).is_some_and(lacks) {
            replaced.insert(partition.topic.clone());
        }
    }
    // A source that starts from a snapshot of its disk can use an epoch again.
    for some in Vec::from_iter(ends).chunks(MAX_COMPARISONS) {
        let differ =
            join_all(some.iter().map(|&(partition, &end)| ends_differently(sides, &own, partition, end))).await;
        replaced.extend(some.iter().zip(differ).filter(|(_, differs)| *differs).map(|(it, _)| it.0.topic.clone()));
    }
    Ok(replaced)
}

/// Whether both sides have a batch before `copied_end`, and not the same one. `own` is this cluster's metadata.
async fn ends_differently(sides: Sides<'_>, own: &Metadata, partition: &TopicPartition, copied_end: Offset) -> bool {
    let last = Offset(copied_end.get() - 1);
    let Some(ours) = batch_at(sides.here, own, partition, last).await else { return false };
    batch_at(sides.source, sides.metadata, partition, last)
        .await
        .is_some_and(|theirs| are_different(&ours, &theirs, last))
}

async fn batch_at(
    client: &Client,
    metadata: &Metadata,
    partition: &TopicPartition,
    offset: Offset,
) -> Option<BatchHeader> {
    let answer = read(client, metadata, partition, offset, 1, Isolation::ReadUncommitted).await?;
    BatchHeader::parse(&answer.records?).ok()
}

/// Whether a restore has left the source without any copied record. Its start alone looks like a trim, which a copy follows.
fn is_restored_empty(
    (last_epoch, copied_end): (LeaderEpoch, Offset),
    (source_epoch, source_start): (LeaderEpoch, Offset),
) -> bool {
    copied_end <= source_start && is_restored_between(last_epoch, source_epoch)
}

/// The first and the last offset that each partition has got since the promotion.
async fn records_after(here: &Client, ends: &Ends) -> Result<BTreeMap<String, (i64, i64)>, ClientError> {
    let asked = Vec::from_iter(ends.keys().map(|partition| (partition.clone(), OffsetSpec::Latest)));
    let mut records = BTreeMap::new();
    for (partition, found) in here.list_offsets(&asked, Isolation::ReadUncommitted).await? {
        let range = ends.get(&partition).map(|end| end.get()).zip(found.offset).filter(|(first, end)| first < end);
        records.extend(range.map(|(first, end)| (partition.to_string(), (first, end - 1))));
    }
    Ok(records)
}

/// The remarks on copied records that a trim or retention here has deleted, and the source has not. A partition that has lost
/// all of them starts over by itself.
async fn trimmed_here(here: &Client, view: &View, ends: &Ends) -> Result<Vec<Remark>, ClientError> {
    let asked = Vec::from_iter(ends.keys().map(|partition| (partition.clone(), OffsetSpec::Earliest)));
    let mut remarks = Vec::new();
    for (partition, found) in here.list_offsets(&asked, Isolation::ReadUncommitted).await? {
        let (Some(start), Some(theirs)) = (found.offset, view.extent(&partition.topic, partition.partition)) else {
            continue;
        };
        if theirs.start.get() < start && ends.get(&partition).is_some_and(|end| start < end.get()) {
            let reason = format!("it lacks offsets {} to {}, which the source has", theirs.start, start - 1);
            let next = format!("after the rewind, {}", describe::copying_again(&partition.topic));
            remarks.push(Remark::new(format!("partition {partition}"), reason, next));
        }
    }
    Ok(describe::limited(remarks.into_iter()))
}

/// The offset in each partition of `topic` from which `losses` name no record.
fn named_ends(topic: &Topic, ends: &Ends, losses: &DrillLosses) -> Vec<Offset> {
    let partitions = topic.partitions().map(|(index, _)| TopicPartition::new(topic.name.clone(), index));
    Vec::from_iter(partitions.map(|partition| match losses.records.get(&partition.to_string()) {
        Some((_, last)) => Offset(last + 1),
        None => ends.get(&partition).copied().unwrap_or(Offset(0)),
    }))
}

/// Fails if one of them still has members, which would go on beyond the dropped records.
async fn readers(here: &Client, ends: &Ends) -> Result<Readers, Refused> {
    let admin = Admin::new(here.clone());
    let listed = admin.list_groups().await.map_err(unread)?;
    let names = |is_share: bool| {
        let chosen = listed.iter().filter(|(_, group)| (group.group_type.as_deref() == Some("share")) == is_share);
        Vec::from_iter(chosen.map(|(name, _)| name.as_str()).filter(|name| !name.starts_with("__")))
    };
    let mut readers = Readers::default();
    for (name, offsets) in admin.whole_offsets(&names(false)).await {
        if offsets.map_err(unread)?.keys().any(|partition| ends.contains_key(partition)) {
            readers.names.push(name);
        }
    }
    for (name, offsets) in admin.share_offsets(&names(true)).await {
        let starts = offsets.map_err(unread)?.into_iter().filter_map(|(partition, progress)| {
            let start = progress.start_offset?.min(ends.get(&partition)?.get());
            Some((partition, start))
        });
        let starts: CommittedOffsets = starts.collect();
        if !starts.is_empty() {
            readers.names.push(name.clone());
            readers.queues.push((name, starts));
        }
    }
    let has_members = |name: &str| listed.get(name).and_then(|it| it.state.as_deref()).is_some_and(|it| it != "Empty");
    // A member may not have committed yet.
    let active = Vec::from_iter(names(false).into_iter().filter(|name| has_members(name)));
    for (name, group) in admin.describe_groups_of_any_type(&active).await {
        if group.map_err(unread)?.members.iter().flat_map(|it| &it.partitions).any(|it| ends.contains_key(it)) {
            readers.names.push(name);
        }
    }
    match readers.names.iter().find(|name| has_members(name)) {
        Some(name) => {
            Err(refused(format!("group {} still reads these topics here: stop its members first", quoted(name))))
        }
        None => Ok(readers),
    }
}

/// Moves groups back to the ends of the copies. The next round replaces the progress of those that the source has.
async fn move_back(
    here: &Client,
    image: &MetadataImage,
    ends: &Ends,
    queues: &[(String, CommittedOffsets)],
) -> Result<(), ClientError> {
    groups::cut_back(here, image, ends).await?;
    let admin = Admin::new(here.clone());
    for (name, starts) in queues {
        admin.alter_share_offsets(name, starts).await?;
    }
    Ok(())
}

fn unread(error: ClientError) -> Refused {
    refused(format!("this cluster does not tell what the drill has written ({error}): see `weir health`"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_that_starts_at_the_copied_end_has_lost_the_records_only_after_a_restore() {
        let is_lost =
            |(epoch, start)| is_restored_empty((LeaderEpoch(3), Offset(50)), (LeaderEpoch(epoch), Offset(start)));
        assert_eq!([(100_003, 50), (100_003, 0), (4, 50)].map(is_lost), [true, false, false]);
    }
}
