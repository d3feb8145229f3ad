//! Asks whether the consumer groups with members keep up, and whether any group has missed records.
//!
//! Weir's coordinators track that themselves. The groups of Apache Kafka are observed from here, before
//! and after the watch. Both get the same verdict. A coordinator does not tell members apart, so a watch observes its groups too.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use futures_util::future::try_join_all;
use weir_client::host::DELIVERY_GROUP_PREFIX;
use weir_client::{Admin, ClientError, CommittedOffsets, GroupResults};
use weir_private::groups::{Group, PartitionProgress, Pending, SHARE, TopicLag};
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use super::{Answer, Limit, Reader};
use crate::groups::lag::{ends, record_age_ms};
use crate::groups::lookup::if_exists;
use crate::groups::tracked;
use crate::groups::verdict::Level;

/// The groups with members at one moment.
struct Observation {
    tracked: BTreeMap<String, Group>,
    /// The committed offsets of each member, by group and member id. Without a watch, only of the other groups.
    members: BTreeMap<String, BTreeMap<String, CommittedOffsets>>,
    ends: HashMap<TopicPartition, i64>,
}

/// The groups with members, after they were watched for as long as `watch` says. Calls `on_watch` when that wait begins.
pub async fn ask(
    admin: &Admin,
    within: Duration,
    watch: Option<Duration>,
    on_watch: fn(Duration),
) -> Answer<Vec<Reader>> {
    let before = Limit::new(within).keep(observe(admin, within, watch.is_some())).await?;
    let mut after = None;
    if let Some(watch) = watch.filter(|_| !before.tracked.is_empty() || !before.members.is_empty()) {
        on_watch(watch);
        tokio::time::sleep(watch).await;
        after = Some(Limit::new(within).keep(observe(admin, within, true)).await?);
    }
    let last = after.as_ref().unwrap_or(&before);
    let others = try_join_all(last.members.keys().map(|name| untracked(admin, name, &before, last, watch)));
    let others = Limit::new(within).keep(others).await?;
    Ok(merged(last.tracked.values().chain(&others).filter_map(|group| Reader::new(group, watch))))
}

/// Keeps the first verdict on each group. A later one replaces an uncertain verdict if it has found a stuck member.
fn merged(readers: impl IntoIterator<Item = Reader>) -> Vec<Reader> {
    let mut by_group = BTreeMap::<String, Reader>::new();
    for reader in readers {
        let first = by_group.get(&reader.group).map(|it| it.verdict.level);
        if matches!((first, reader.verdict.level), (None, _) | (Some(Level::MaybeStuck), Level::Stuck)) {
            by_group.insert(reader.group.clone(), reader);
        }
    }
    by_group.into_values().collect()
}

async fn observe(admin: &Admin, within: Duration, is_watch: bool) -> Result<Observation, ClientError> {
    // A broker that hangs leaves half of the time to the others.
    let tracked = tokio::time::timeout(within / 2, tracked::ask(admin.client(), &[], true));
    let (tracked, listed) = tokio::join!(tracked, admin.list_groups());
    let mut tracked = tracked.unwrap_or_default();
    tracked.retain(|_, group| group.is_tracked && Reader::new(group, None).is_some());
    let listed = listed?;
    let with_members = listed.iter().filter(|(_, group)| group.state.as_deref() != Some("Empty"));
    let committing = with_members.filter(|(_, group)| group.group_type.as_deref() != Some(SHARE));
    let names = committing.map(|(name, _)| name.as_str());
    let names: Vec<&str> = names
        .filter(|name| (is_watch || !tracked.contains_key(*name)) && !name.starts_with(DELIVERY_GROUP_PREFIX))
        .collect();
    let members = members(admin, &names).await?;
    let partitions = members.values().flat_map(BTreeMap::values).flat_map(|offsets| offsets.keys()).into_set();
    let ends = ends(admin, &partitions).await.map_err(|failed| *failed.source)?;
    Ok(Observation { tracked, members, ends })
}

/// The committed offsets of the partitions that each member of these groups reads.
async fn members(
    admin: &Admin,
    names: &[&str],
) -> Result<BTreeMap<String, BTreeMap<String, CommittedOffsets>>, ClientError> {
    let (described, committed) = tokio::join!(admin.describe_groups_of_any_type(names), admin.committed_offsets(names));
    let described = existing(described)?;
    let mut committed = existing(committed)?;
    let mut groups = BTreeMap::new();
    for (group, description) in described {
        let offsets = committed.remove(&group).unwrap_or_default();
        let mut members = BTreeMap::new();
        for member in description.members {
            let own = member.partitions.iter().filter_map(|it| Some((it.clone(), *offsets.get(it)?)));
            members.insert(member.id, own.into_map());
        }
        groups.insert(group, members);
    }
    Ok(groups)
}

/// The answers about groups that exist.
fn existing<T>(answers: GroupResults<T>) -> Result<BTreeMap<String, T>, ClientError> {
    let mut found = BTreeMap::new();
    for (name, answer) in answers {
        found.extend(if_exists(answer)?.map(|answer| (name, answer)));
    }
    Ok(found)
}

/// A group as a coordinator would report it, with one partition of each member: the one that has not moved, or else lags most.
async fn untracked(
    admin: &Admin,
    name: &str,
    before: &Observation,
    after: &Observation,
    watch: Option<Duration>,
) -> Result<Group, ClientError> {
    let members = &after.members[name];
    let mut topics = Vec::new();
    for (member, offsets) in members {
        let earlier = before.members.get(name).and_then(|members| members.get(member));
        // A member that works on a backlog in one partition may not have come to the others yet.
        let is_busy = offsets.iter().any(|(partition, offset)| {
            earlier.and_then(|it| it.get(partition)) != Some(offset) && before.ends.get(partition) > Some(offset)
        });
        let mut lagging = Vec::new();
        for (partition, offset) in offsets {
            let was_here = earlier.and_then(|it| it.get(partition)) == Some(offset);
            let has_waited = was_here && before.ends.get(partition) > Some(offset);
            let records = after.ends.get(partition).map_or(0, |end| end - offset);
            lagging.push((has_waited && !is_busy && watch.is_some(), records, partition, *offset));
        }
        let worst = lagging.into_iter().filter(|(_, records, ..)| *records > 0).max();
        let Some((has_waited, records, partition, offset)) = worst else { continue };
        // Only transaction markers may be left, and no member commits an offset for those.
        let Some(age_ms) = record_age_ms(admin, partition, offset).await? else { continue };
        let progress = PartitionProgress {
            partition: partition.partition.get(),
            offset: Some(offset),
            age_ms: Some(age_ms.unsigned_abs()),
            pending: Pending::Records,
            waited_ms: watch.filter(|_| has_waited).map_or(0, |watch| watch.as_millis() as u64),
            ..PartitionProgress::default()
        };
        topics.push(TopicLag {
            topic: partition.topic.to_string(),
            records: Some(records.unsigned_abs()),
            age_ms: progress.age_ms,
            progress: vec![progress],
            ..TopicLag::default()
        });
    }
    Ok(Group { name: name.to_owned(), members: members.len(), topics, ..Group::default() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::groups::verdict::GroupVerdict;

    #[test]
    fn a_member_that_stood_still_settles_only_a_doubt_of_the_coordinator() {
        let reader = |group: &str, level| {
            let verdict = GroupVerdict { level, reason: String::new(), place: None, duration_ms: None };
            Reader { group: group.to_owned(), verdict, watched: None }
        };
        let tracked = [reader("a", Level::MaybeStuck), reader("b", Level::Blocked)];
        let watched = ["a", "b", "c"].map(|group| reader(group, Level::Stuck));
        let levels: Vec<_> = merged(tracked.into_iter().chain(watched)).iter().map(|it| it.verdict.level).collect();
        assert_eq!(levels, [Level::Stuck, Level::Blocked, Level::Stuck]);
    }
}
