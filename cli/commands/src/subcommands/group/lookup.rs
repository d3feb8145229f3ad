//! Finds a group by name, and words the errors that several actions can meet.

use weir_admin::groups::lookup;
use weir_admin::queues::bookmark;
use weir_admin::text::nearest::{did_you_mean, nearest};
use weir_client::{Admin, GroupDescription, GroupMember};
use weir_private::groups::SHARE;

use crate::error::{CommandError, Failure};
use crate::input::confirm::Confirmation;
use crate::losses;

/// Most members that an error names.
const NAMED_MEMBERS: usize = 5;

/// Why nothing can be done with a group.
#[derive(Debug, thiserror::Error)]
pub(super) enum GroupError {
    /// No such group.
    #[error("there is no group {name}{}", did_you_mean(.nearest))]
    Unknown {
        /// The value that was given.
        name: String,
        /// Groups with names that come close.
        nearest: Vec<String>,
    },
    /// The group is of a type that a later release of the protocol has added.
    #[error("group {name} is a {group_type} group, which this release of weir does not know")]
    OtherType {
        /// The group.
        name: String,
        /// Its type.
        group_type: String,
    },
    /// The group has members, which commit its offsets.
    #[error("group {name} is in use by {members}")]
    InUse {
        /// The group.
        name: String,
        /// Its members, in words.
        members: String,
    },
    /// The last member has left, and the coordinator waits for others (`group.initial.rebalance.delay.ms`).
    #[error("the members of group {name} have just left, and it still waits for new ones")]
    JustLeft {
        /// The group.
        name: String,
    },
}

impl Failure for GroupError {
    fn hint(&self) -> Option<String> {
        match self {
            Self::Unknown { .. } => Some("`weir group list` shows what there is".to_owned()),
            Self::OtherType { .. } => None,
            Self::InUse { .. } => Some("stop them first; nothing was changed".to_owned()),
            Self::JustLeft { .. } => Some("try again in a few seconds; nothing was changed".to_owned()),
        }
    }
}

/// The group of this name, if there is one.
pub(super) async fn find(admin: &Admin, name: &str) -> Result<Option<GroupDescription>, CommandError> {
    lookup::find(admin, name).await.map_err(|error| CommandError::client(format!("find group {name}"), error))
}

/// Asks before `deletion`, which takes offsets from these groups. For the bookmark of a queue, a script needs `--yes` too.
pub(super) async fn confirm(
    admin: &Admin,
    names: &[&str],
    deletion: &str,
    confirmation: Confirmation,
) -> Result<(), CommandError> {
    let mut queues = Vec::new();
    for name in names {
        queues.extend(bookmark::queue_of(admin, name).await);
    }
    if !queues.is_empty() {
        let queues = queues.join(" or ");
        return confirmation
            .insist(&format!("{deletion}, so that a redrive of queue {queues} sends settled dead letters again?"));
    }
    if !confirmation.will_ask() {
        return Ok(());
    }
    // The brokers keep no former progress of a share group.
    let is_final =
        admin.describe_groups_of_any_type(names).await.values().flatten().any(|group| group.group_type == SHARE);
    losses::ask(admin, confirmation, (deletion, &[]), is_final).await
}

/// The groups whose names come close; none if the groups cannot be listed.
pub(super) async fn similar(admin: &Admin, name: &str) -> Vec<String> {
    let known = admin.list_groups().await.unwrap_or_default();
    nearest(name, known.keys().map(String::as_str))
}

/// The error for a name that no group of a known type has.
pub(super) async fn unknown(admin: &Admin, name: &str) -> CommandError {
    // If the groups cannot be listed, the error suggests none.
    let mut known = admin.list_groups().await.unwrap_or_default();
    if let Some(group_type) = known.remove(name).and_then(|listing| listing.group_type) {
        return GroupError::OtherType { name: name.to_owned(), group_type }.into();
    }
    let nearest = nearest(name, known.keys().map(String::as_str));
    GroupError::Unknown { name: name.to_owned(), nearest }.into()
}

/// The error for a group that has members, or has just had some.
pub(super) async fn in_use(admin: &Admin, name: &str) -> CommandError {
    let name = name.to_owned();
    let members = match find(admin, &name).await {
        Ok(Some(group)) if group.members.is_empty() => return GroupError::JustLeft { name }.into(),
        Ok(Some(group)) => group.members,
        // The error names no member.
        Ok(None) | Err(_) => Vec::new(),
    };
    GroupError::InUse { name, members: named(&members) }.into()
}

/// The members in words: `app-1 at 10.0.0.1, app-2 at 10.0.0.2, 7 more`.
fn named(members: &[GroupMember]) -> String {
    let named = members.iter().take(NAMED_MEMBERS).map(|member| format!("{} at {}", member.client_id, member.host));
    let more = members.len().saturating_sub(NAMED_MEMBERS);
    let more = (more > 0).then(|| format!("{more} more"));
    match members {
        [] => "its members".to_owned(),
        _ => named.chain(more).collect::<Vec<_>>().join(", "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_in_use_names_its_members_up_to_a_few() {
        let member = |index: usize| GroupMember {
            id: format!("app-{index}-8f14e45f"),
            instance_id: None,
            client_id: format!("app-{index}"),
            host: "10.0.0.1".to_owned(),
            partitions: Vec::new(),
            progress: None,
        };
        let error = |count| {
            let members = named(&(0..count).map(member).collect::<Vec<_>>());
            GroupError::InUse { name: "my group".to_owned(), members }.to_string()
        };
        assert_eq!(error(1), "group my group is in use by app-0 at 10.0.0.1");
        assert!(error(7).ends_with("app-4 at 10.0.0.1, 2 more"), "{}", error(7));
    }
}
