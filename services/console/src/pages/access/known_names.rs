//! The users and topics that exist. An ACL or a quota may name others, so a name that is not among them gets only a remark.

use maud::{Html, html};
use weir_client::host::Resource;
use weir_protocol::acl::{ANONYMOUS, Acl, Operation, PatternType, ResourceType, WILDCARD};
use weir_protocol::ordered::Ordered;

use super::users::accounts;
use crate::ui::{Tone, parts};
use crate::visit::Visit;

/// Each list is `None` if the cluster has not told it.
pub(super) struct KnownNames {
    users: Option<Vec<String>>,
    topics: Option<Vec<String>>,
}

impl KnownNames {
    pub(super) async fn ask(visit: &Visit) -> Self {
        let may_list = visit.caller.may(Operation::Describe, Resource::Cluster);
        let users = async { if may_list { accounts(visit).await.ok() } else { None } };
        let (users, metadata) = tokio::join!(users, visit.client().refresh(None, false));
        Self {
            users: users.map(|users| users.into_keys().collect()),
            topics: metadata.ok().map(|metadata| metadata.topics.keys().map(|name| name.to_string()).collect()),
        }
    }

    /// A warning if `user` does not exist.
    pub(super) fn remark_on_user(&self, user: &str) -> Html {
        let is_unknown = ANONYMOUS.strip_prefix("User:") != Some(user) && lacks(self.users.as_deref(), user);
        let remark = format!(
            "No user {user} has a password or an access key here. Check the name, unless it logs in another way."
        );
        html! { @if is_unknown { (parts::notice(Tone::Warning, &remark, "")) } }
    }

    /// A warning for each user and each topic in `acls` that does not exist.
    pub(super) fn remarks(&self, visit: &Visit, acls: &[Acl]) -> Html {
        let users = acls.iter().filter_map(|acl| acl.principal.strip_prefix("User:")).into_set();
        let on_topics =
            acls.iter().filter(|it| it.resource_type == ResourceType::Topic && it.pattern_type == PatternType::Literal);
        let is_missing = |topic: &&str| {
            visit.caller.may(Operation::Describe, Resource::Topic(topic)) && lacks(self.topics.as_deref(), topic)
        };
        let topics = on_topics.map(|acl| &*acl.name).filter(is_missing).into_set();
        html! {
            @for user in users { (self.remark_on_user(user)) }
            @for topic in topics {
                (parts::notice(Tone::Warning, &format!("There is no topic {topic}. The ACL applies once there is."), ""))
            }
        }
    }
}

fn lacks(names: Option<&[String]>, name: &str) -> bool {
    name != WILDCARD && names.is_some_and(|names| !names.iter().any(|it| it == name))
}
