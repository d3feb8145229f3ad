//! The clusters through which a copied user, ACL or quota has come. Pure.
//!
//! A copy outlives its original by a round for each link between them. In that time, a link that reaches the copy by another
//! way would create the deleted right again. So each source passes on the [`Origins`] of its copies, as routers pass on the
//! path of a route, and a link creates no right that has come through its own cluster, or through the source of another link.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::Serialize;
use weir_protocol::acl::Acl;
use weir_protocol::link::Extra;
use weir_protocol::ordered::Ordered;
use weir_protocol::sasl::ScramMechanism;

use super::access::is_copied;
use super::users::is_as_copied;
use super::{Changes, put, refused};
use crate::decide::ApiError;
use crate::image::MetadataImage;
use crate::record::{CopiedQuota, Link, Origins, RightId};

/// The most ids that a link stores for one kind of rights.
const MAX_IDS: usize = 300_000;

/// The id of a user's name, an ACL or a quota with its value: the start of the SHA-256 of its JSON.
pub fn right_id(right: &impl Serialize) -> RightId {
    let json = serde_json::to_vec(right).expect("the keys of its maps are strings");
    let hash = ScramMechanism::Sha256.hash(&json);
    RightId(u64::from_be_bytes(*hash.expose().first_chunk().expect("SHA-256 has 32 bytes")))
}

/// The origins of this cluster's rights of one kind. Its own rights have none.
pub fn origins_here(image: &MetadataImage, kind: Extra) -> Origins {
    let mut origins = Origins::new();
    for link in following(image, kind) {
        let copied = copied_by(image, link, kind);
        for (cluster, rights) in link.origins.get(&kind).into_iter().flatten() {
            origins.entry(cluster.clone()).or_default().extend(rights & &copied);
        }
        origins.entry(link.source_cluster_id.clone()).or_default().extend(copied);
    }
    origins
}

/// The rights of one kind that a link has read at its source.
#[derive(Clone, Copy, Debug)]
pub struct Offered<'a> {
    /// This cluster's metadata.
    pub image: &'a MetadataImage,
    /// This cluster's id.
    pub cluster_id: &'a str,
    /// The link.
    pub link: &'a Link,
    /// Users, ACLs or quotas.
    pub kind: Extra,
    /// Their origins at the source.
    pub origins: &'a Origins,
}

impl Offered<'_> {
    /// The rights that the link must not create, because this cluster sees their original without that source.
    pub fn detoured(self) -> BTreeSet<RightId> {
        let source = &self.link.source_cluster_id;
        let others = following(self.image, self.kind).map(|it| &it.source_cluster_id).filter(|id| *id != source);
        let mut detoured = others.filter_map(|id| self.origins.get(id)).flatten().copied().into_set();
        // After a failback, two sources may each call a right a copy of the other's. One of them has to bring it.
        for right in self.origins.get(source).into_iter().flatten() {
            detoured.remove(right);
        }
        detoured.extend(self.origins.get(self.cluster_id).into_iter().flatten());
        detoured
    }

    /// Takes the detoured ACLs out of `acls`. Those that the link has created here stay, or it would delete them.
    pub fn take_detoured_acls(self, acls: &mut Vec<Acl>) {
        let detoured = self.new_and_detoured();
        acls.retain(|acl| detoured.is_empty() || !detoured.contains(&right_id(acl)));
    }

    /// Takes the detoured quotas out of `quotas`. Those that follow the source here stay, whatever their value is.
    pub fn take_detoured_quotas(self, quotas: &mut Vec<CopiedQuota>) {
        let detoured = self.detoured();
        let present =
            self.link.quotas.iter().filter(|it| self.image.client_quotas().get(&it.entity, &it.key).is_some());
        let following = present.map(|it| (it.entity.clone(), it.key.clone())).into_set();
        let is_following = |it: &CopiedQuota| following.contains(&(it.entity.clone(), it.key.clone()));
        quotas.retain(|it| !detoured.contains(&right_id(it)) || is_following(it));
    }

    /// The origins that the link must store before it copies the `wanted` rights; `None` if it has them.
    ///
    /// A copy that the source has deleted keeps its origins until it is deleted here too.
    pub fn origins_to_store(self, wanted: impl Iterator<Item = RightId>) -> Option<Origins> {
        let stored = self.link.origins.get(&self.kind);
        if stored.is_none() && self.origins.is_empty() {
            return None;
        }
        let wanted = &wanted.into_set() - &self.new_and_detoured();
        let leaving = &copied_by(self.image, self.link, self.kind) - &wanted;
        let told = self.origins.iter().map(|(cluster, rights)| (cluster, rights & &wanted));
        let kept = stored.into_iter().flatten().map(|(cluster, rights)| (cluster, rights & &leaving));
        let mut origins = Origins::new();
        for (cluster, rights) in told.chain(kept).filter(|(_, rights)| !rights.is_empty()) {
            origins.entry(cluster.clone()).or_default().extend(rights);
        }
        (stored.unwrap_or(&Origins::new()) != &origins).then_some(origins)
    }

    fn new_and_detoured(self) -> BTreeSet<RightId> {
        let detoured = self.detoured();
        if detoured.is_empty() { detoured } else { &detoured - &copied_by(self.image, self.link, self.kind) }
    }
}

pub(super) fn store(name: &Arc<str>, link: &Link, kind: Extra, origins: &Origins) -> Result<Changes, ApiError> {
    if origins.values().map(BTreeSet::len).sum::<usize>() > MAX_IDS {
        return Err(refused(format!("a link stores at most {MAX_IDS} origins of {}", kind.name())));
    }
    let mut after = link.clone();
    after.origins.insert(kind, origins.clone());
    after.origins.retain(|_, origins| !origins.is_empty());
    Ok((after != *link).then(|| put(name, after)).into_iter().collect())
}

/// The links whose copies of this kind follow their source.
fn following(image: &MetadataImage, kind: Extra) -> impl Iterator<Item = &Link> {
    image.links().iter().map(|(_, link)| &**link).filter(move |link| link.copies_access() && link.settings.copies(kind))
}

/// The rights of this kind that are here as `link` has copied them.
fn copied_by(image: &MetadataImage, link: &Link, kind: Extra) -> BTreeSet<RightId> {
    let has_value =
        |it: &&CopiedQuota| image.client_quotas().get(&it.entity, &it.key).is_some_and(|(_, value)| value == it.value);
    match kind {
        Extra::Users => link.users.keys().filter(|user| is_as_copied(image, link, user)).map(right_id).into_set(),
        Extra::Acls => image.acls().iter().filter(|it| is_copied(link, it)).map(|it| right_id(&it.acl)).into_set(),
        Extra::Quotas => link.quotas.iter().filter(has_value).map(right_id).into_set(),
        Extra::Groups | Extra::Schemas | Extra::Queues | Extra::Deliveries => BTreeSet::new(),
    }
}
