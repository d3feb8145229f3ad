//! The ACLs of the cluster, indexed by the resources that they concern.
//!
//! Invariants: no two ACLs are equal; each is found by its id and by its pattern; the ACLs of one pattern are sorted, so
//! those of one principal lie side by side.

use std::sync::Arc;

use imbl::OrdMap;
use uuid::Uuid;
use weir_protocol::acl::{Acl, PatternType, ResourceType, WILDCARD};

use crate::record::AccessControlEntryRecord;

type Stored = Arc<AccessControlEntryRecord>;

/// The ACLs of the patterns of one type, by the name in the pattern.
type ByName = OrdMap<Arc<str>, PatternAcls>;

/// All ACLs.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Acls {
    by_id: OrdMap<Uuid, Stored>,
    by_pattern: OrdMap<(ResourceType, PatternType), ByName>,
    /// The number of ACLs whose host is a range.
    ranges: usize,
}

/// The ACLs that have one pattern; never none.
#[derive(Clone, Debug, PartialEq)]
pub struct PatternAcls(Arc<Vec<Stored>>);

impl PatternAcls {
    /// The ACLs that name exactly `principal`.
    pub fn of<'a>(&'a self, principal: &'a str) -> impl Iterator<Item = &'a Acl> {
        let first = self.0.partition_point(|stored| *stored.acl.principal < *principal);
        self.0[first..].iter().map(|stored| &stored.acl).take_while(move |acl| *acl.principal == *principal)
    }

    fn position(&self, acl: &Acl) -> Result<usize, usize> {
        self.0.binary_search_by(|stored| stored.acl.cmp(acl))
    }
}

impl Acls {
    /// The number of ACLs.
    pub fn count(&self) -> usize {
        self.by_id.len()
    }

    /// Whether the host of an ACL is a range of addresses.
    pub fn has_ranges(&self) -> bool {
        self.ranges > 0
    }

    /// Every ACL with its id, sorted by the ACLs.
    pub fn iter(&self) -> impl Iterator<Item = &AccessControlEntryRecord> {
        self.by_pattern.values().flat_map(OrdMap::values).flat_map(|acls| acls.0.iter().map(|stored| &**stored))
    }

    /// Whether an equal ACL exists.
    pub fn contains(&self, acl: &Acl) -> bool {
        self.id_of(acl).is_some()
    }

    /// The id of the equal ACL.
    pub fn id_of(&self, acl: &Acl) -> Option<Uuid> {
        let same_pattern = self.by_name(acl.resource_type, acl.pattern_type)?.get(&acl.name)?;
        same_pattern.position(acl).ok().map(|position| same_pattern.0[position].id)
    }

    /// The ACLs of every pattern for resources of one type.
    pub fn of_type(&self, resource_type: ResourceType) -> impl Iterator<Item = &PatternAcls> {
        PatternType::VALUES.iter().filter_map(move |it| self.by_name(resource_type, *it)).flat_map(OrdMap::values)
    }

    /// The ACLs of every pattern that matches a resource. The cost grows with the length of its name, and with the
    /// logarithm of the number of patterns.
    pub fn covering<'a>(&'a self, resource_type: ResourceType, name: &'a str) -> impl Iterator<Item = &'a PatternAcls> {
        let literal = self.by_name(resource_type, PatternType::Literal);
        let literal = literal.into_iter().flat_map(move |it| it.get(name).into_iter().chain(it.get(WILDCARD)));
        let prefixed = self.by_name(resource_type, PatternType::Prefixed);
        literal.chain(prefixed.into_iter().flat_map(move |it| prefixes_of(it, name)))
    }

    fn by_name(&self, resource_type: ResourceType, pattern_type: PatternType) -> Option<&ByName> {
        self.by_pattern.get(&(resource_type, pattern_type))
    }

    /// Adds an ACL. Returns false, and changes nothing, if it or its id exists.
    pub(super) fn insert(&mut self, record: &AccessControlEntryRecord) -> bool {
        if self.by_id.contains_key(&record.id) || self.contains(&record.acl) {
            return false;
        }
        let (acl, stored) = (&record.acl, Arc::new(record.clone()));
        let by_name = self.by_pattern.entry((acl.resource_type, acl.pattern_type)).or_default();
        let acls = by_name.entry(acl.name.clone()).or_insert_with(|| PatternAcls(Arc::new(Vec::with_capacity(1))));
        let (Ok(position) | Err(position)) = acls.position(acl);
        Arc::make_mut(&mut acls.0).insert(position, stored.clone());
        self.by_id.insert(record.id, stored);
        self.ranges += usize::from(acl.range().is_some());
        true
    }

    /// Removes an ACL. Returns false if none has this id.
    pub(super) fn remove(&mut self, id: Uuid) -> bool {
        let Some(removed) = self.by_id.remove(&id) else { return false };
        let (acl, kind) = (&removed.acl, (removed.acl.resource_type, removed.acl.pattern_type));
        self.ranges -= usize::from(acl.range().is_some());
        let by_name = self.by_pattern.entry(kind).or_default();
        if let Some(acls) = by_name.get_mut(&acl.name)
            && let Ok(position) = acls.position(acl)
        {
            Arc::make_mut(&mut acls.0).remove(position);
            if acls.0.is_empty() {
                by_name.remove(&acl.name);
            }
        }
        if by_name.is_empty() {
            self.by_pattern.remove(&kind);
        }
        true
    }
}

/// The entries whose key is a prefix of `name`, longest first.
///
/// The last key that sorts at or before a text is either a prefix of it, or shares with it a start in which all remaining
/// prefixes lie.
fn prefixes_of<'a>(by_name: &'a ByName, name: &'a str) -> impl Iterator<Item = &'a PatternAcls> {
    let mut rest = Some(name);
    std::iter::from_fn(move || {
        loop {
            let text = rest?;
            let (key, acls) = by_name.get_prev(text)?;
            let shared = key.bytes().zip(text.bytes()).take_while(|(one, other)| one == other).count();
            if shared == key.len() {
                rest = shared.checked_sub(1).map(|shorter| &text[..text.floor_char_boundary(shorter)]);
                return Some(acls);
            }
            rest = Some(&text[..text.floor_char_boundary(shared)]);
        }
    })
}
