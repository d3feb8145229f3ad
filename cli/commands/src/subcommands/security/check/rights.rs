//! Checks of the ACLs and the users.

use weir_admin::finding::{Outcome, Severity};
use weir_admin::text::acl_words::{operation_word, resources};
use weir_protocol::acl::{self, ANONYMOUS, Acl, CLUSTER_NAME, Operation, Permission, ResourceType, WILDCARD_PRINCIPAL};
use weir_protocol::ordered::Ordered;

use super::found;
use super::survey::Survey;
use crate::subcommands::security::authority::NODE_PRINCIPAL;

fn allowing(acls: &[Acl]) -> impl Iterator<Item = &Acl> {
    acls.iter().filter(|acl| acl.permission == Permission::Allow)
}

pub(super) fn acls_for_all(survey: &Survey) -> Outcome {
    let acls = match &survey.acls {
        Ok(acls) => acls,
        Err(reason) => return Outcome::Unanswered(reason.clone()),
    };
    let open: Vec<&Acl> =
        allowing(acls).filter(|acl| [WILDCARD_PRINCIPAL, ANONYMOUS].contains(&&*acl.principal)).collect();
    let only_looks = |acl: &&Acl| matches!(acl.operation, Operation::Describe | Operation::DescribeConfigs);
    let severity = if open.iter().all(only_looks) { Severity::Note } else { Severity::Problem };
    let line = |acl: &&Acl| format!("{} {} on {}", acl.principal, operation_word(acl.operation), resources(acl));
    let effect = "User:* is every client that gets in, and User:ANONYMOUS every client that does not log in.";
    let next = "allow the users that need it by name, then `weir acl delete '*' ANONYMOUS --permission allow`";
    found(severity, "rights for every client", open.iter().map(line).collect(), effect, next)
}

pub(super) fn administrators(survey: &Survey) -> Outcome {
    let acls = match &survey.acls {
        Ok(acls) => acls,
        Err(reason) => return Outcome::Unanswered(reason.clone()),
    };
    let is_mighty = |acl: &&Acl| {
        let is_on_cluster = acl.resource_type == ResourceType::Cluster && acl.covers(CLUSTER_NAME);
        is_on_cluster && matches!(acl.operation, Operation::All | Operation::Alter | Operation::ClusterAction)
    };
    let principals = allowing(acls).filter(is_mighty).map(|acl| acl.principal.to_string()).into_set();
    let effect = "Beside the super users, these can change ACLs and users, or read every topic as a node does.";
    let next = "`weir acl list --cluster` shows their rights";
    found(Severity::Note, "administrators by ACL", principals.into_iter().collect(), effect, next)
}

/// Reports users with the name of the nodes' principal. Any client could have created one before the cluster was
/// secured.
pub(super) fn node_logins(survey: &Survey) -> Outcome {
    let users = match &survey.users {
        Ok(users) => users,
        Err(reason) => return Outcome::Unanswered(reason.clone()),
    };
    let posing = users.iter().filter(|user| format!("User:{user}") == NODE_PRINCIPAL);
    let effect = "Its password gives every right that a node has.";
    found(
        Severity::Problem,
        "a user with the nodes' name",
        posing.cloned().collect(),
        effect,
        "remove it with `weir user delete NAME`",
    )
}

pub(super) fn idle_users(survey: &Survey) -> Outcome {
    let (acls, users) = match (&survey.acls, &survey.users) {
        (Ok(acls), Ok(users)) => (acls, users),
        (Err(reason), _) | (_, Err(reason)) => return Outcome::Unanswered(reason.clone()),
    };
    if survey.brokers.values().all(|it| it.text("authorizer.class.name").is_empty()) {
        return Outcome::Well;
    }
    if survey.hides("super.users") {
        return Outcome::Unanswered("the brokers do not report super.users".to_owned());
    }
    let super_users = survey.brokers.values().flat_map(|it| acl::super_users(it.text("super.users")));
    let with_rights = allowing(acls).map(|acl| &*acl.principal).chain(super_users).into_set();
    let idle = users.iter().filter(|user| !with_rights.contains(&*format!("User:{user}")));
    let effect = "They can log in, although no ACL allows them anything by name.";
    let next = "give them rights, or remove them with `weir user delete NAME`";
    found(Severity::Note, "users without a right", idle.cloned().collect(), effect, next)
}
