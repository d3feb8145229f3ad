//! Copies the ACLs and the quotas of a source. A link changes or removes only those that it has copied itself.

use std::collections::BTreeMap;
use std::sync::Arc;

use uuid::Uuid;
use weir_protocol::acl::Acl;
use weir_protocol::ordered::Ordered;

use super::{Changes, put, refused};
use crate::decide::security_version::check_security_version;
use crate::decide::{ApiError, Context, MAX_RECORDS_PER_REQUEST, QuotaAlteration, acls, alter_client_quotas};
use crate::image::MetadataImage;
use crate::record::{AccessControlEntryRecord, CopiedQuota, Link, RemoveAccessControlEntryRecord};

/// The most ACLs of a source. All of them change in one step, so that no ACL allows before another one denies.
const MAX_ACLS: usize = 100_000;

/// The id of a copied ACL begins like that of its link.
pub(super) fn acls(
    image: &MetadataImage,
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
    for acl in wanted.into_iter().filter(|acl| !image.acls().contains(acl)) {
        let id = Uuid::from_u64_pair(mark, (context.fresh_topic_id)().as_u64_pair().1);
        match acls::check(image, acl) {
            Ok(()) => changes.records.push(AccessControlEntryRecord { id, acl: acl.clone() }.into()),
            Err(error) => changes.refused.push((format!("ACL of {} on {}", acl.principal, acl.name), error)),
        }
    }
    Ok(changes)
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
