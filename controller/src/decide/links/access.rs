//! Copies the ACLs and the quotas of a source. A link changes or removes only those that it has copied itself.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use uuid::Uuid;
use weir_protocol::acl::{Acl, Operation, Permission, ResourceType};
use weir_protocol::ordered::Ordered;

use super::origins::right_id;
use super::{Changes, put, refused};
use crate::decide::security_version::check_security_version;
use crate::decide::{ApiError, Context, MAX_RECORDS_PER_REQUEST, QuotaAlteration, acls, alter_client_quotas};
use crate::image::MetadataImage;
use crate::record::{AccessControlEntryRecord, CopiedQuota, Link, RemoveAccessControlEntryRecord, RightId};

/// The most ACLs of a source. All of them change in one step, so that no ACL allows before another one denies.
const MAX_ACLS: usize = 100_000;

/// The id of a copied ACL begins like that of its link.
pub(super) fn acls(
    image: &MetadataImage,
    name: &Arc<str>,
    link: &Link,
    wanted: &[Acl],
    context: &mut Context<'_>,
) -> Result<Changes, ApiError> {
    check_security_version(image)?;
    if wanted.len() > MAX_ACLS {
        return Err(refused(format!("a link copies at most {MAX_ACLS} ACLs")));
    }
    let (mark, wanted) = (link.id.as_u64_pair().0, wanted.iter().into_set());
    let gone = image.acls().iter().filter(|stored| is_copied(link, stored) && !wanted.contains(&stored.acl));
    let mut changes: Changes = gone.map(|stored| RemoveAccessControlEntryRecord { id: stored.id }.into()).collect();
    let found_acls = own_among(image, &wanted);
    let mut revoked_acls = BTreeSet::new();
    for acl in wanted.into_iter().filter(|acl| !image.acls().contains(acl)) {
        let right = right_id(acl);
        if found_acls.contains(&right) {
            continue;
        }
        let id = Uuid::from_u64_pair(mark, (context.fresh_topic_id)().as_u64_pair().1);
        let checked = if link.found_acls.contains(&right) || link.revoked_acls.contains(&right) {
            revoked_acls.insert(right);
            Err(refused("it was this cluster's own, and was deleted here; `weir acl allow` grants it again".to_owned()))
        } else {
            acls::check(acl)
        };
        match checked {
            Ok(()) => changes.records.push(AccessControlEntryRecord { id, acl: acl.clone() }.into()),
            Err(error) => changes.refused.push((format!("ACL of {} on {}", acl.principal, acl.name), error)),
        }
    }
    if link.found_acls != found_acls || link.revoked_acls != revoked_acls {
        changes.records.push(put(name, Link { found_acls, revoked_acls, ..link.clone() }));
    }
    Ok(changes)
}

/// The allowing ACLs among `wanted` that this cluster has without any of its links.
fn own_among(image: &MetadataImage, wanted: &BTreeSet<&Acl>) -> BTreeSet<RightId> {
    let own = image.acls().iter().filter(|stored| !image.links().iter().any(|(_, link)| is_copied(link, stored)));
    let allowing = own.map(|stored| &stored.acl).filter(|acl| acl.permission == Permission::Allow);
    let forms = allowing.flat_map(|acl| [acl.clone(), as_mirrored(acl)]);
    forms.filter(|acl| wanted.contains(acl)).map(|acl| right_id(&acl)).into_set()
}

/// MirrorMaker's copy of an allowing ACL: All on a topic becomes Read.
fn as_mirrored(acl: &Acl) -> Acl {
    let is_narrowed = acl.resource_type == ResourceType::Topic && acl.operation == Operation::All;
    Acl { operation: if is_narrowed { Operation::Read } else { acl.operation }, ..acl.clone() }
}

pub(super) fn is_copied(link: &Link, stored: &AccessControlEntryRecord) -> bool {
    stored.id.as_u64_pair().0 == link.id.as_u64_pair().0
}

/// A quota follows the source while it has the value that was last copied, or none.
pub(super) fn quotas(
    image: &MetadataImage,
    name: &Arc<str>,
    link: &Link,
    wanted: &[CopiedQuota],
) -> Result<Changes, ApiError> {
    check_security_version(image)?;
    if wanted.len() > MAX_RECORDS_PER_REQUEST {
        return Err(refused(format!("a link copies at most {MAX_RECORDS_PER_REQUEST} quotas")));
    }
    let mut values = BTreeMap::new();
    for quota in &link.quotas {
        values.insert((&quota.entity, &quota.key), (Some(quota.value), None));
    }
    for quota in wanted {
        values.entry((&quota.entity, &quota.key)).or_insert((None, None)).1 = Some(quota.value);
    }
    let mut changes = Changes::default();
    for ((entity, key), (copied, wanted)) in values {
        let here = image.client_quotas().get(entity, key).map(|(_, value)| value);
        let records = if here.is_none() || here == copied {
            let alteration = QuotaAlteration { entity: entity.clone(), changes: vec![(key.clone(), wanted)] };
            alter_client_quotas::records_of(image, &alteration)
        } else if here == wanted || wanted.is_none() {
            continue;
        } else {
            Err(refused("it has a value of its own here".to_owned()))
        };
        match records {
            Ok(records) => changes.records.extend(records),
            Err(error) => {
                let owner = entity.parts().map(|(kind, name)| format!("{kind} {}", name.unwrap_or("<default>")));
                changes.refused.push((format!("quota {key} of {}", Vec::from_iter(owner).join(", ")), error));
            }
        }
    }
    if link.quotas != wanted {
        changes.records.push(put(name, Link { quotas: wanted.to_vec(), ..link.clone() }));
    }
    Ok(changes)
}
