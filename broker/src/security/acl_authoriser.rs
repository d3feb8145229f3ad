//! Decides by the ACLs in the metadata: Kafka's `StandardAuthorizer` (KIP-801).
//!
//! | in this order | outcome |
//! |---|---|
//! | the principal is a super user | allowed |
//! | the node has not read the metadata yet | denied |
//! | an ACL denies | denied |
//! | an ACL allows, or allows an operation that implies this one | allowed |
//! | no ACL at all, of any principal, covers the resource | `allow.everyone.if.no.acl.found` |
//! | otherwise | denied |

use std::collections::HashSet;
use std::sync::Arc;

use weir_controller::image::{Acls, PatternAcls};
use weir_protocol::acl::{Acl, PatternType, Permission, WILDCARD, WILDCARD_PRINCIPAL};

use super::{Asker, Authoriser, Operation, Principal, Resource, ResourceType};

/// The name that Kafka asks about first when any topic will do. It matters only where an ACL covers it.
const SAMPLE_TOPIC: &str = "hardcode";

/// The authoriser.
#[derive(Debug, Default)]
pub(crate) struct AclAuthoriser {
    /// `super.users`, each as `User:name`.
    pub(crate) super_users: HashSet<String>,
    /// `allow.everyone.if.no.acl.found`.
    pub(crate) allows_without_acl: bool,
}

impl Authoriser for AclAuthoriser {
    fn allows(&self, acls: Option<&Arc<Acls>>, asker: Asker<'_>, operation: Operation, resource: Resource<'_>) -> bool {
        let Some(acls) = acls else { return self.is_super_user(asker.principal) };
        let (resource_type, name) = (resource.resource_type(), resource.name());
        let decide = || {
            self.decide(acls, asker, operation, resource_type, name.unwrap_or(SAMPLE_TOPIC))
                || (name.is_none() && allows_any(acls, asker, operation, resource_type))
        };
        match asker.decisions {
            Some(decisions) => decisions.get_or_decide(acls, (operation, resource_type, name), decide),
            None => decide(),
        }
    }

    fn has_super_user(&self, name: &str) -> bool {
        self.super_users.contains(&format!("User:{name}"))
    }
}

impl AclAuthoriser {
    fn is_super_user(&self, principal: &Principal) -> bool {
        self.super_users.contains(principal.as_str())
    }

    fn decide(&self, acls: &Acls, asker: Asker<'_>, operation: Operation, kind: ResourceType, name: &str) -> bool {
        if self.is_super_user(asker.principal) {
            return true;
        }
        let (mut is_covered, mut is_allowed) = (false, false);
        for pattern in acls.covering(kind, name) {
            is_covered = true;
            for acl in concerning(pattern, asker) {
                match acl.permission {
                    Permission::Deny if names(acl, operation) => return false,
                    Permission::Deny => {}
                    Permission::Allow => is_allowed |= names(acl, operation) || implies(acl.operation, operation),
                }
            }
        }
        is_allowed || (!is_covered && self.allows_without_acl)
    }
}

/// An ACL that denies `operation` on `resource` to the asker.
pub(super) fn denying(acls: &Acls, asker: Asker<'_>, operation: Operation, resource: Resource<'_>) -> Option<Acl> {
    let patterns = acls.covering(resource.resource_type(), resource.name().unwrap_or(WILDCARD));
    let mut acls = patterns.flat_map(|pattern| concerning(pattern, asker));
    acls.find(|acl| acl.permission == Permission::Deny && names(acl, operation)).cloned()
}

/// Whether an ACL allows `operation` on a pattern of which no other ACL denies every resource. Reads all patterns of the
/// type, and is asked once in the life of a producer.
fn allows_any(acls: &Acls, asker: Asker<'_>, operation: Operation, kind: ResourceType) -> bool {
    let with = |permission| move |acl: &&Acl| acl.permission == permission && names(acl, operation);
    let is_wildcard = |acl: &Acl| acl.pattern_type == PatternType::Literal && *acl.name == *WILDCARD;
    let mut allowing = acls.of_type(kind).flat_map(|it| concerning(it, asker)).filter(with(Permission::Allow));
    allowing.any(|allow| {
        let denying = acls.covering(kind, &allow.name).flat_map(|it| concerning(it, asker));
        !denying.filter(with(Permission::Deny)).any(|deny| {
            let is_wider = deny.pattern_type == PatternType::Prefixed || allow.pattern_type == PatternType::Literal;
            is_wildcard(deny) || (is_wider && !is_wildcard(allow))
        })
    })
}

/// The ACLs of a pattern that name the asker's principal or all, and whose host covers the asker's address.
fn concerning<'a>(pattern: &'a PatternAcls, asker: Asker<'a>) -> impl Iterator<Item = &'a Acl> {
    let of_principal = pattern.of(asker.principal.as_str()).chain(pattern.of(WILDCARD_PRINCIPAL));
    of_principal.filter(move |acl| acl.covers_host(asker.host))
}

fn names(acl: &Acl, operation: Operation) -> bool {
    acl.operation == operation || acl.operation == Operation::All
}

/// Whether the right to `allowed` includes the right to `asked`. A denial implies nothing.
fn implies(allowed: Operation, asked: Operation) -> bool {
    use Operation::{Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read, Write};
    matches!((allowed, asked), (Read | Write | Delete | Alter, Describe) | (AlterConfigs, DescribeConfigs))
}

#[cfg(test)]
mod tests;
