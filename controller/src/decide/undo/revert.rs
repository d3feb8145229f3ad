//! The records that take a change back.

use std::collections::BTreeMap;
use std::sync::Arc;

use uuid::Uuid;
use weir_private::undo::{GroupOffset, Placement};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, PartitionEpoch, TopicId};

use super::{hide, refused, with_parts};
use crate::decide::config_changes::{self, Existence};
use crate::decide::restore::LEFT_BEHIND;
use crate::decide::{ApiError, Context, check_topic_name};
use crate::image::{ConfigResource, DIRECTORY_UNASSIGNED, Fleet, MetadataImage, Stage};
use crate::record::{
    ConfigRecord, LeaderRecoveryState, Loss, MetadataRecord, PartitionRecord, RemoveTopicRecord, TopicRecord,
    UndoableChange,
};

type Records = Result<Vec<MetadataRecord>, ApiError>;

pub(super) fn decide(
    image: &MetadataImage,
    change: &Arc<UndoableChange>,
    placement: &Placement,
    context: &Context<'_>,
) -> Records {
    if let Loss::Topic { topic_id, name, .. } = &change.loss {
        return topic(image, (*topic_id, name), &change.former, placement, context);
    }
    if *placement != Placement::AsBefore {
        return Err(refused(format!(
            "Change {} has deleted no topic, so there is none to rename or replace.",
            change.id
        )));
    }
    if let Loss::Offsets { offsets, .. } = &change.loss
        && let Some(GroupOffset { topic, .. }) = offsets.iter().find(|it| image.undo().hides_topic(it.topic_id))
    {
        return Err(refused(format!(
            "The group had offsets in topic {topic}, which is deleted. Undo or purge that first."
        )));
    }
    let topic =
        change.topic_id().map(|id| image.topic(id).ok_or_else(|| refused("The topic is deleted. Undo that first.")));
    let topic = topic.transpose()?;
    let mut records = match change.loss {
        Loss::Retention { .. } => settings(image, &change.former, topic.map(|topic| &topic.name), context)?,
        Loss::Access => change.former.iter().filter(|record| is_missing(image, record)).cloned().collect(),
        // The caller commits the offsets of a group.
        _ => Vec::new(),
    };
    for part in Vec::from_iter(with_parts(image, change)).into_iter().rev() {
        records.extend(hide::revert(image, part)?);
    }
    Ok(records)
}

/// Whether nothing has taken the place of a deleted ACL, credential, key or quota. An undo replaces no new password.
fn is_missing(image: &MetadataImage, record: &MetadataRecord) -> bool {
    match record {
        MetadataRecord::AccessControlEntry(stored) => !image.acls().contains(&stored.acl),
        MetadataRecord::UserScramCredential(user) => image.accounts().credential(&user.name, user.mechanism).is_none(),
        MetadataRecord::AccessKey(key) => image.accounts().access_key(&key.id).is_none(),
        MetadataRecord::ClientQuota(quota) => image.client_quotas().get(&quota.entity, &quota.key).is_none(),
        _ => false,
    }
}

/// The former settings, if they fit the others that their resources have by now. A topic may have got another `name`.
fn settings(
    image: &MetadataImage,
    former: &[MetadataRecord],
    name: Option<&Arc<str>>,
    context: &Context<'_>,
) -> Records {
    let mut records = Vec::new();
    let mut resources = BTreeMap::new();
    for record in former {
        let MetadataRecord::Config(config) = record else { continue };
        let resource = ConfigResource::new(config.resource_type, name.unwrap_or(&config.resource_name).clone());
        records.push(config_changes::record(&resource, &config.name, config.value.clone()).into());
        let set = resources
            .entry(resource)
            .or_insert_with_key(|resource| (*config_changes::existing(image, resource)).clone());
        match &config.value {
            Some(value) => set.insert(config.name.clone(), value.clone()),
            None => set.remove(&config.name),
        };
    }
    for (resource, set) in &resources {
        config_changes::check(image, resource, set, Existence::Required, context)?;
    }
    Ok(records)
}

/// The topic keeps its id, by which brokers find its folders, and coordinators its offsets.
fn topic(
    image: &MetadataImage,
    (topic_id, former_name): (TopicId, &Arc<str>),
    former: &[MetadataRecord],
    placement: &Placement,
    context: &Context<'_>,
) -> Records {
    let name = if let Placement::As(name) = placement { Arc::from(&**name) } else { former_name.clone() };
    check_topic_name(&name)?;
    let mut records = Vec::new();
    match (image.topic_id(&name), placement) {
        (Some(_), Placement::Replacing) if !context.defaults.delete_topic_enable => {
            return Err(ApiError::bare(ErrorCode::TopicDeletionDisabled));
        }
        (Some(topic_id), Placement::Replacing) => records.push(RemoveTopicRecord { topic_id }.into()),
        (Some(_), _) => {
            return Err(ApiError::new(ErrorCode::TopicAlreadyExists, format!("Topic '{name}' already exists.")));
        }
        (None, _) if let Some(other) = image.colliding_topic(&name) => {
            let message = format!("Topic '{name}' collides with existing topic: {other}");
            return Err(ApiError::new(ErrorCode::InvalidTopicException, message));
        }
        (None, _) => {}
    }
    // The settings come before the topic: `remote.storage.enable` on an existing topic would end its pointers.
    records.extend(former.iter().filter_map(|record| match record {
        MetadataRecord::Config(config) if !LEFT_BEHIND.contains(&&*config.name) => {
            Some(ConfigRecord { resource_name: name.clone(), ..config.clone() }.into())
        }
        _ => None,
    }));
    records.push(TopicRecord { name, topic_id }.into());
    let fleet = Fleet::of(image);
    for record in former {
        match record {
            MetadataRecord::Partition(former) => records.push(partition(image, &fleet, former)?.into()),
            MetadataRecord::TopicLink(_) => records.push(record.clone()),
            _ => {}
        }
    }
    Ok(records)
}

/// A partition on those of its former replicas that are still in the cluster.
///
/// Any of them may have given up its folder for room. So none is in sync, and the longest log leads once all have reported
/// theirs, as after a power cut (`report_logs.rs`).
fn partition(image: &MetadataImage, fleet: &Fleet, former: &PartitionRecord) -> Result<PartitionRecord, ApiError> {
    let place = |(&id, &directory): (&BrokerId, &Uuid)| {
        let broker = image.broker(id).filter(|_| fleet.stage(id) != Some(Stage::Retired))?;
        Some((id, if broker.has_online(Some(directory)) { directory } else { DIRECTORY_UNASSIGNED }))
    };
    let placed = former.replicas.iter().zip(&former.directories).filter(|(id, _)| !former.adding_replicas.contains(id));
    let (mut replicas, mut directories): (Vec<_>, Vec<_>) = placed.filter_map(place).unzip();
    if replicas.is_empty() {
        let broker = image.brokers().find(|broker| image.takes_replicas(broker.id));
        replicas
            .push(broker.ok_or_else(|| ApiError::new(ErrorCode::BrokerNotAvailable, "No broker is in service."))?.id);
        directories.push(DIRECTORY_UNASSIGNED);
    }
    let (leader, isr, last_known_elr) = if let [sole] = replicas[..] {
        (if image.is_active(sole) { sole } else { BrokerId::NONE }, vec![sole], None)
    } else {
        let complete = Vec::from_iter(former.complete_replicas());
        let known = Vec::from_iter(replicas.iter().copied().filter(|id| complete.contains(id)));
        (BrokerId::NONE, Vec::new(), Some(if known.is_empty() { replicas.clone() } else { known }))
    };
    Ok(PartitionRecord {
        partition: former.partition,
        topic_id: former.topic_id,
        replicas,
        isr,
        removing_replicas: Vec::new(),
        adding_replicas: Vec::new(),
        leader,
        leader_epoch: LeaderEpoch(former.leader_epoch.get().saturating_add(1)),
        partition_epoch: PartitionEpoch(former.partition_epoch.get().saturating_add(1)),
        directories,
        leader_recovery_state: LeaderRecoveryState::Recovered,
        eligible_leader_replicas: None,
        last_known_elr,
    })
}
