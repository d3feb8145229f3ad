//! Weir's own API about the last requests that this broker has refused.
//!
//! | the asker has | and is told |
//! |---|---|
//! | no right | the denials and the refused records of its own user |
//! | Describe on the cluster | those of all users, the failed logins, and the judgement of the present ACLs |
//! | Describe on a resource, or Alter on the cluster | the name of that resource |
//!
//! The last row holds for the asker's own denials too: a request may have named its topic by id.

use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::net::{Dispatch, User};
use weir_broker::security::access::Access;
use weir_broker::security::{Operation, Resource, ResourceType};
use weir_private::refusals::{Cause, Denial, ListRefusals, Refusal, Refusals};

use crate::api::cluster::clients::sees_all;

pub(in crate::api) fn handle(call: PrivateCall) -> Dispatch {
    let Some(ListRefusals { .. }) = call.question() else { return refuse_private(&call.connection) };
    let is_own_only = !sees_all(&call);
    let mut refusals = call.node.security.refusals.list();
    refusals.retain_mut(|refusal| prepare(&call, refusal, is_own_only));
    Dispatch::Ready(call.answer::<ListRefusals>(Ok(Refusals { refusals, is_own_only })))
}

/// Fits a refusal to the asker's rights. Returns whether the asker may see it at all.
fn prepare(call: &PrivateCall, refusal: &mut Refusal, is_own_only: bool) -> bool {
    if is_own_only && refusal.user.as_deref() != Some(call.connection.state.session.principal().name()) {
        return false;
    }
    match &mut refusal.cause {
        Cause::Login { .. } => return !is_own_only,
        Cause::Schema { topic, .. } | Cause::Produce { topic, .. } => return may_know(call, Resource::Topic(topic)),
        Cause::Acl(denial) if !may_know(call, resource(denial)) => (denial.name, denial.is_hidden) = (None, true),
        Cause::Acl(_) if is_own_only => {}
        Cause::Acl(denial) => {
            let user = User { name: refusal.user.clone().unwrap_or_default(), address: (refusal.host, 0).into() };
            let standing = |access: Access<'_>| access.standing(&call.node.image(), denial.operation, resource(denial));
            denial.standing = Some(Access::of_user(&call.node.security, &user, standing));
        }
    }
    true
}

fn may_know(call: &PrivateCall, resource: Resource<'_>) -> bool {
    match resource {
        Resource::Cluster | Resource::AnyTopic => true,
        // The keeper of the ACLs can give itself any right.
        _ if call.allows(Operation::Alter, Resource::Cluster) => true,
        Resource::DelegationToken(_) | Resource::User(_) => false,
        _ => call.allows(Operation::Describe, resource),
    }
}

fn resource(denial: &Denial) -> Resource<'_> {
    let Some(name) = &denial.name else { return Resource::AnyTopic };
    match denial.resource_type {
        ResourceType::Topic => Resource::Topic(name),
        ResourceType::Group => Resource::Group(name),
        ResourceType::Cluster => Resource::Cluster,
        ResourceType::TransactionalId => Resource::TransactionalId(name),
        ResourceType::DelegationToken => Resource::DelegationToken(name),
        ResourceType::User => Resource::User(name),
    }
}
