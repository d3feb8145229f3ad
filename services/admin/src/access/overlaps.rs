//! The other ACLs that keep a new or a deleted one from changing a right. Pure.
//!
//! Hosts are not compared: each warning shows the other ACL's host.

use weir_protocol::acl::{Acl, Operation, Permission, WILDCARD_PRINCIPAL};

use crate::finding::counted;
use crate::text::acl_words::sentence;

/// The most ACLs that the warnings name.
const MAX_NAMED: usize = 5;

/// A warning for each deny in `present` that outranks an allow in `created`.
pub fn of_creation(created: &[Acl], present: &[Acl]) -> Vec<String> {
    let outranks = |old: &Acl, new: &Acl| {
        (old.permission, new.permission) == (Permission::Deny, Permission::Allow) && overlaps(old, new)
    };
    let denies = present.iter().filter(|old| created.iter().any(|new| outranks(old, new)));
    warnings("Where both apply, this ACL wins", denies)
}

/// A warning for each other ACL in `present` that allows or denies some of the same rights as one in `deleted`.
pub fn of_deletion(deleted: &[Acl], present: &[Acl]) -> Vec<String> {
    let repeats = |kept: &Acl| deleted.iter().any(|it| it.permission == kept.permission && overlaps(kept, it));
    warnings("This ACL still applies", present.iter().filter(|it| repeats(it) && !deleted.contains(it)))
}

fn warnings<'a>(lead: &str, mut acls: impl Iterator<Item = &'a Acl>) -> Vec<String> {
    let mut lines: Vec<_> = acls.by_ref().take(MAX_NAMED).map(|acl| format!("{lead}: {}", sentence(acl))).collect();
    let rest = acls.count();
    lines.extend((rest > 0).then(|| format!("The same holds for {}", counted(rest, "other ACL"))));
    lines
}

fn overlaps(other: &Acl, changed: &Acl) -> bool {
    (other.principal == changed.principal || [other, changed].iter().any(|it| &*it.principal == WILDCARD_PRINCIPAL))
        && decides(other, changed.operation)
        && other.resource_type == changed.resource_type
        && (other.covers(&changed.name) || changed.covers(&other.name))
}

/// Only an allow implies the right to describe.
fn decides(acl: &Acl, operation: Operation) -> bool {
    use Operation::{All, Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read, Write};
    match (acl.operation, operation) {
        (All, _) | (_, All) => true,
        (Read | Write | Delete | Alter, Describe) | (AlterConfigs, DescribeConfigs) => {
            acl.permission == Permission::Allow
        }
        _ => acl.operation == operation,
    }
}
