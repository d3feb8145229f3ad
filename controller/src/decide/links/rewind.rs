//! Ends a failover drill: promoted topics become copies again, and the rights that were given since the promotion go.
//!
//! The controller drops no record. It notes where the copies had ended ([`Drill`]), and their leaders drop what follows.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::ids::{LeaderEpoch, Offset, TopicId};
use weir_protocol::ordered::Ordered;

use super::{Changes, access, put, refused, topics, users};
use crate::decide::{ApiError, QuotaAlteration, alter_client_quotas};
use crate::image::MetadataImage;
use crate::record::{
    AccessControlEntryRecord, CopiedQuota, Drill, DroppedTail, Link, LinkStage, OwnAccess,
    RemoveAccessControlEntryRecord, TopicLink, TopicLinkRecord,
};

/// The most ACLs, users and quotas of its own that a cluster notes at a promotion. With more, a rewind leaves all alone.
const MAX_OWN_ENTRIES: usize = 10_000;

/// The most entries in [`TopicLink::dropped`].
const MAX_DROPPED_TAILS: usize = 64;

/// The end of a drill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rewind {
    /// The promoted topics that follow the source again, each with its [`Drill::named_ends`].
    pub topics: Vec<(TopicId, Vec<Offset>)>,
    /// The present time. Offsets that groups have committed before it give way to the source's.
    pub now_ms: i64,
    /// Set if the whole link follows again: the users that are deleted. The ACLs and quotas of [`DrillAccess`] go too.
    pub users: Option<Vec<Arc<str>>>,
}

/// The rights that were given since the promotion of all topics.
#[derive(Clone, Debug, Default)]
pub struct DrillAccess {
    /// The ACLs that were created.
    pub acls: Vec<AccessControlEntryRecord>,
    /// The users that were created, and the copied ones that got another password.
    pub users: Vec<Arc<str>>,
    /// The quotas that were set, with their present values.
    pub quotas: Vec<CopiedQuota>,
}

impl DrillAccess {
    /// Finds them for `link`. The result is empty if the link was stored without [`Link::own_at_promotion`].
    pub fn of(image: &MetadataImage, link: &Link) -> Self {
        let Some(own) = &link.own_at_promotion else { return Self::default() };
        let mut access = Self::not_copied(image, link);
        access.acls.retain(|stored| !own.acls.contains(&stored.id));
        access.users.retain(|user| !own.users.contains(user));
        access.quotas.retain(|quota| !own.quotas.contains(quota));
        // Other links go on copying during a drill.
        for (_, other) in image.links().iter().filter(|(_, other)| other.id != link.id) {
            let quotas = other.quotas.iter().map(|it| ((&it.entity, &it.key), it.value)).into_map();
            access.acls.retain(|stored| !access::is_copied(other, stored));
            access.users.retain(|user| !users::is_as_copied(image, other, user));
            access.quotas.retain(|it| quotas.get(&(&it.entity, &it.key)) != Some(&it.value));
        }
        access
    }

    /// All rights that are not as `link` has copied them.
    fn not_copied(image: &MetadataImage, link: &Link) -> Self {
        let acls = image.acls().iter().filter(|stored| !access::is_copied(link, stored));
        let users = image.accounts().credential_records().map(|it| it.name).into_set();
        let copied = link.quotas.iter().map(|it| ((&it.entity, &it.key), it.value)).into_map();
        let quotas = image.client_quotas().iter().flat_map(|(entity, quotas)| {
            quotas.iter().map(|(key, value)| CopiedQuota {
                entity: (**entity).clone(),
                key: key.clone(),
                value: *value,
            })
        });
        Self {
            acls: acls.cloned().collect(),
            users: users.into_iter().filter(|user| !users::is_as_copied(image, link, user)).collect(),
            quotas: quotas.filter(|it| copied.get(&(&it.entity, &it.key)) != Some(&it.value)).collect(),
        }
    }
}

/// The value of [`Link::own_at_promotion`] for a promotion in `image`.
pub(super) fn own_access(image: &MetadataImage, link: &Link) -> Option<OwnAccess> {
    let DrillAccess { acls, users, quotas } = DrillAccess::not_copied(image, link);
    (acls.len() + users.len() + quotas.len() <= MAX_OWN_ENTRIES).then(|| OwnAccess {
        acls: acls.iter().map(|stored| stored.id).into_set(),
        users: users.into_iter().into_set(),
        quotas,
    })
}

pub(super) fn rewind(
    image: &MetadataImage,
    name: &Arc<str>,
    link: &Link,
    rewind: &Rewind,
) -> Result<Changes, ApiError> {
    let mut changes = Changes::default();
    for &(topic_id, ref named_ends) in &rewind.topics {
        let origin = image.links().of_topic(topic_id).filter(|origin| origin.link_id == link.id);
        let Some((topic, origin)) = image.topic(topic_id).zip(origin) else { continue };
        let LinkStage::Promoted { ends } = &origin.stage else { continue };
        // The copied batches must have lower epochs than the cluster, and those of the drill are told from later ones.
        let highest = topic.partitions().map(|(_, it)| it.leader_epoch).fold(origin.first_own_epoch, Ord::max);
        // The epoch between both stays unused: a link asks for it to find the end of the copied records.
        let epoch = highest.get().checked_add(2).map(LeaderEpoch);
        let epoch =
            epoch.ok_or_else(|| refused(format!("the leader epochs of {} are too high for a copy", topic.name)))?;
        let mut dropped = origin.dropped.clone();
        dropped
            .push(DroppedTail { epochs: origin.first_own_epoch..LeaderEpoch(highest.get() + 1), starts: ends.clone() });
        dropped.drain(..dropped.len().saturating_sub(MAX_DROPPED_TAILS));
        let after = TopicLink {
            dropped,
            first_own_epoch: epoch,
            since_ms: rewind.now_ms,
            stage: LinkStage::Copying,
            drill: Some(Drill {
                first_epoch: origin.first_own_epoch,
                ends: ends.clone(),
                named_ends: named_ends.clone(),
            }),
            ..TopicLink::clone(origin)
        };
        changes.records.push(TopicLinkRecord { topic_id, link: Arc::new(after) }.into());
        changes.records.extend(topic.partitions().map(|(index, it)| topics::raised(it, topic_id, index, epoch)));
    }
    let Some(named_users) = &rewind.users else { return Ok(changes) };
    let DrillAccess { acls, users, quotas } = DrillAccess::of(image, link);
    changes.records.extend(acls.iter().map(|stored| RemoveAccessControlEntryRecord { id: stored.id }.into()));
    for user in users.iter().filter(|user| named_users.contains(user)) {
        changes.records.extend(users::records_of(image, user, &users::Password::new())?);
    }
    let earlier = link.own_at_promotion.iter().flat_map(|own| &own.quotas).chain(&link.quotas);
    for CopiedQuota { entity, key, .. } in quotas {
        let value = earlier.clone().find(|it| it.entity == entity && it.key == key).map(|it| it.value);
        let alteration = QuotaAlteration { entity, changes: vec![(key, value)] };
        changes.records.extend(alter_client_quotas::records_of(image, &alteration)?);
    }
    let mut after = link.clone().following_again();
    // Those that the drill has changed or deleted are copied again.
    after.found_acls.clear();
    after.found_users.retain(|user, _| !link.users.contains_key(user) || users::is_as_copied(image, link, user));
    changes.records.extend((after != *link).then(|| put(name, after)));
    Ok(changes)
}
