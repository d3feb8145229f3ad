//! Describes the changes that can be undone, and counts the records that each would bring back.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use weir_broker::api::private_call::PrivateCall;
use weir_broker::partition::PartitionKey;
use weir_controller::image::MetadataImage;
use weir_controller::record::{ConfigResourceType, Loss, MetadataRecord, UndoableChange};
use weir_private::undo::{AskStored, Change, ChangeId, Changes, GroupOffset, Kind, MAX_LISTED};
use weir_protocol::ids::{BrokerId, Offset, PartitionIndex, TopicId};
use weir_protocol::ordered::Ordered;

/// The most ACLs, users and quotas that a description names.
const MAX_NAMED: usize = 3;

/// The changes that the caller may undo.
pub(super) async fn changes(
    call: &PrivateCall,
    image: &MetadataImage,
    id: Option<ChangeId>,
    topic: Option<&str>,
) -> Changes {
    let mut parts = BTreeMap::<_, Vec<&UndoableChange>>::new();
    for change in image.undo().changes() {
        parts.entry(change.part_of().unwrap_or(change.id)).or_default().push(change);
    }
    // Each long stop of a lone broker is a jump of its clock. One that has deleted nothing is no news.
    let mut listed = Vec::from_iter(parts.into_values().rev().filter(|parts| {
        id.is_none_or(|id| parts[0].id == id)
            && topic.is_none_or(|topic| topic_name(image, parts[0]) == Some(topic))
            && !matches!(parts[..], [UndoableChange { loss: Loss::Time { .. }, .. }])
            && super::may_undo(call, image, parts[0])
    }));
    let omitted = listed.len().saturating_sub(MAX_LISTED);
    listed.truncate(MAX_LISTED);
    let replicas = Replicas::ask(call, listed.iter().flatten().filter_map(|change| change.topic_id()).into_set()).await;
    let changes = listed.iter().map(|parts| listing(image, parts, &replicas, id.is_some())).collect();
    Changes { undo_ms: call.node.undo_ms(), changes, omitted }
}

/// The stored starts of the replicas that have removed records which a change hides.
pub(super) async fn given_up(
    call: &PrivateCall,
    image: &MetadataImage,
    id: ChangeId,
) -> Vec<(TopicId, PartitionIndex, Offset)> {
    let mut hidden = Vec::new();
    for part in image.undo().changes().filter(|it| it.part_of().unwrap_or(it.id) == id) {
        if let Loss::Records { topic_id, ranges, .. } = &part.loss {
            hidden.extend(ranges.iter().map(|(index, offsets)| (*topic_id, *index, offsets.start)));
        }
    }
    let topics = hidden.iter().map(|(topic_id, ..)| *topic_id).into_set();
    let replicas = Replicas::ask(call, topics).await;
    let starts = hidden.into_iter().filter_map(|(topic_id, index, first)| {
        let stored = Offset(replicas.common_start(image, (topic_id, index)));
        (stored > first).then_some((topic_id, index, stored))
    });
    starts.collect()
}

/// The records that brokers store.
#[derive(Default)]
struct Replicas {
    offsets: BTreeMap<PartitionKey, Vec<(BrokerId, Range<i64>)>>,
    silent: BTreeSet<BrokerId>,
}

impl Replicas {
    async fn ask(call: &PrivateCall, topics: BTreeSet<TopicId>) -> Self {
        let mut replicas = Self::default();
        if topics.is_empty() {
            return replicas;
        }
        for (broker, stored) in
            weir_broker::undo::ask_all(&call.broker, &AskStored { topics: Vec::from_iter(topics) }).await
        {
            replicas.silent.extend(stored.is_none().then_some(broker));
            for log in stored.into_iter().flat_map(|stored| stored.logs) {
                replicas
                    .offsets
                    .entry((log.topic_id, PartitionIndex(log.partition)))
                    .or_default()
                    .push((broker, log.offsets));
            }
        }
        replicas
    }

    /// The highest start of the replicas. All take it over once that replica leads. The bucket has a start of its own.
    fn common_start(&self, image: &MetadataImage, key @ (topic_id, partition): (TopicId, PartitionIndex)) -> i64 {
        let on_disks = self.offsets.get(&key).filter(|_| image.bucket().pointer(topic_id, partition).is_none());
        on_disks.into_iter().flatten().map(|(_, offsets)| offsets.start).max().unwrap_or(0)
    }

    /// The number of the `wanted` offsets that the fullest replica has, together with the bucket. Only replicas that `may_lead` count.
    fn count(
        &self,
        image: &MetadataImage,
        (topic_id, partition): (TopicId, PartitionIndex),
        wanted: Range<i64>,
        may_lead: impl Fn(BrokerId) -> bool,
    ) -> u64 {
        let within =
            |it: Range<i64>| it.end.min(wanted.end).saturating_sub(it.start.max(wanted.start)).max(0).cast_unsigned();
        let pointer = image.bucket().pointer(topic_id, partition);
        let uploaded = pointer.map_or(0..0, |pointer| pointer.start.offset.get()..pointer.end.offset.get());
        let on_disks = self.offsets.get(&(topic_id, partition)).into_iter().flatten();
        let after_bucket =
            on_disks.filter(|(id, _)| may_lead(*id)).map(|(_, it)| within(it.start.max(uploaded.end)..it.end)).max();
        within(uploaded.clone()) + after_bucket.unwrap_or(0)
    }
}

/// `parts` are a change, and then the records that have expired because of it.
fn listing(image: &MetadataImage, parts: &[&UndoableChange], replicas: &Replicas, has_details: bool) -> Change {
    let change = parts[0];
    let mut records = 0;
    let mut removed_records = 0;
    let mut brokers = BTreeSet::new();
    for part in parts {
        if let Loss::Records { topic_id, ranges, removed, .. } = &part.loss {
            removed_records += *removed;
            for (&index, hidden) in ranges {
                let start = hidden.start.get().max(replicas.common_start(image, (*topic_id, index)));
                let left = replicas.count(image, (*topic_id, index), start..hidden.end.get(), |_| true);
                records += left;
                removed_records += (hidden.end - hidden.start).cast_unsigned() - left;
                brokers.extend(image.partition(*topic_id, index).iter().flat_map(|it| it.replicas.iter().copied()));
            }
        }
    }
    for record in &change.former {
        if let MetadataRecord::Partition(former) = record {
            let start = image.undo().visible_start(former.topic_id, former.partition).map_or(0, |it| it.offset.get());
            let complete = Vec::from_iter(former.complete_replicas().filter(|id| image.broker(*id).is_some()));
            let may_lead = |id| complete.is_empty() || complete.contains(&id);
            records += replicas.count(image, (former.topic_id, former.partition), start..i64::MAX, may_lead);
            brokers.extend(former.replicas.iter().copied());
        }
    }
    let (kind, skipped_ms) = match &change.loss {
        Loss::Topic { name, .. } => (Kind::Topic { is_name_taken: image.topic_id(name).is_some() }, 0),
        Loss::Records { .. } => (Kind::Trim, 0),
        Loss::Retention { before, .. } => (Kind::Retention { was_compacted: before.compacts }, 0),
        Loss::Time { skipped_ms } => (Kind::Clock, *skipped_ms),
        Loss::Offsets { group, offsets, .. } => (
            Kind::Offsets {
                group: group.to_string(),
                offsets: if has_details { to_commit(image, offsets) } else { Vec::new() },
            },
            0,
        ),
        // The last two are never listed.
        Loss::Access | Loss::Returned { .. } | Loss::Outcome { .. } => (Kind::Access, 0),
    };
    Change {
        id: change.id,
        what: describe(image, change),
        topic: topic_name(image, change).map(str::to_owned),
        by: change.by.clone(),
        at_ms: change.at_ms,
        until_ms: change.until_ms.saturating_add(skipped_ms),
        records: (!matches!(kind, Kind::Offsets { .. } | Kind::Access)).then_some(records),
        removed_records,
        silent_brokers: brokers.intersection(&replicas.silent).map(|id| id.get()).collect(),
        kind,
    }
}

/// The offsets under the names that their topics have now. In a new topic of the same name they would skip records. There are
/// none while one of the topics is hidden, because the controller then rejects the undo.
fn to_commit(image: &MetadataImage, offsets: &[GroupOffset]) -> Vec<GroupOffset> {
    if offsets.iter().any(|offset| image.undo().hides_topic(offset.topic_id)) {
        return Vec::new();
    }
    let present = offsets.iter().filter_map(|offset| {
        let topic_id = if offset.topic_id.is_nil() { image.topic_id(&offset.topic)? } else { offset.topic_id };
        Some(GroupOffset { topic: image.topic(topic_id)?.name.to_string(), ..offset.clone() })
    });
    present.collect()
}

/// The present name of a change's topic, or the last one.
pub(super) fn topic_name<'a>(image: &'a MetadataImage, change: &UndoableChange) -> Option<&'a str> {
    let topic_id = change.topic_id()?;
    image.topic(topic_id).map(|topic| &*topic.name).or_else(|| {
        image
            .undo()
            .of_topic(topic_id)
            .find_map(|it| if let Loss::Topic { name, .. } = &it.loss { Some(&**name) } else { None })
    })
}

pub(super) fn describe(image: &MetadataImage, change: &UndoableChange) -> String {
    let topic = topic_name(image, change).unwrap_or("that is gone");
    match &change.loss {
        Loss::Outcome { producer_id, .. } => format!("ended a transaction of producer {producer_id}"),
        Loss::Topic { .. } | Loss::Returned { .. } => format!("deleted topic {topic}"),
        Loss::Records { .. } => format!("trimmed topic {topic}"),
        Loss::Retention { topic_id, .. } => {
            let former = change.former.iter().filter_map(|record| {
                let MetadataRecord::Config(config) = record else { return None };
                let is_of_one = config.resource_type == ConfigResourceType::Broker && !config.resource_name.is_empty();
                let place = if is_of_one { format!(" of broker {}", config.resource_name) } else { String::new() };
                Some(format!("{}{place} (was {})", config.name, config.value.as_deref().unwrap_or("unset")))
            });
            let former = Vec::from_iter(former).join(", ");
            if topic_id.is_some() { format!("changed {former} of topic {topic}") } else { format!("changed {former}") }
        }
        Loss::Time { skipped_ms } => format!("the clock jumped ahead by {} h", skipped_ms / 3_600_000),
        Loss::Offsets { group, is_reset, offsets } => {
            let verb = if *is_reset { "reset" } else { "deleted" };
            let plural = if offsets.len() == 1 { "" } else { "s" };
            format!("{verb} {} offset{plural} of group {group}", offsets.len())
        }
        Loss::Access => {
            let mut names = Vec::from_iter(change.former.iter().filter_map(access_name));
            names.dedup();
            let more = names.len().saturating_sub(MAX_NAMED);
            names.truncate(MAX_NAMED);
            names.extend((more > 0).then(|| format!("{more} more")));
            format!("deleted {}", names.join("; "))
        }
    }
}

fn access_name(record: &MetadataRecord) -> Option<String> {
    Some(match record {
        MetadataRecord::AccessControlEntry(stored) => format!("ACL {}", stored.acl),
        MetadataRecord::UserScramCredential(user) => format!("user {}", user.name),
        MetadataRecord::AccessKey(key) => format!("access key {}", key.id),
        MetadataRecord::ClientQuota(quota) => format!("quota {} of {}", quota.key, quota.entity),
        _ => return None,
    })
}
