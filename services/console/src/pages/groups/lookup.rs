//! Asks the coordinators for groups, and for the transactions that hold them up. A group is unknown only if all brokers say so.

use futures_util::future::join_all;
use weir_admin::brokers::{self, Unanswered};
use weir_admin::queues::copies;
use weir_client::{GroupDescription, TransactionDescription};
use weir_private::groups::{Blocker, Group, Groups};
use weir_private::rebalances::{Rebalances, Timeline};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;

use crate::problem::Problem;
use crate::ui::figures;
use crate::visit::Visit;

/// The consumers that [`check_changeable`] cannot see.
pub(super) const NON_MEMBERS: &str =
    "Consumers that assign their own partitions are not members. Stop them too, or their next commit undoes this.";

/// The group that the path names.
pub(crate) struct Found {
    pub(crate) group: Group,
    pub(crate) coordinator: BrokerId,
    pub(crate) blockers: Vec<Blocker>,
}

/// The groups by name; with `topics`, the readers of those.
pub(crate) async fn all(visit: &Visit, topics: Option<Vec<String>>) -> Result<Vec<Group>, Problem> {
    Ok(ask(visit, &Groups { topics, ..Groups::default() }).await?.groups)
}

/// The groups of the brokers that have answered.
pub(crate) struct Listed {
    /// By name.
    pub(crate) groups: Vec<Group>,
    /// Whether every broker has reported all its groups.
    pub(crate) is_complete: bool,
}

pub(crate) async fn ask(visit: &Visit, question: &Groups) -> Result<Listed, Problem> {
    let asked = brokers::ask_all(visit.client(), question).await?;
    // The groups of a broker that is down have another coordinator, or are still being loaded by one.
    let mut is_complete = asked.missing.values().all(|cause| matches!(cause, Unanswered::Down));
    let mut groups = Vec::new();
    for (broker, list) in visit.note_missing("groups", asked)? {
        if list.is_partial {
            is_complete = false;
            visit.note_gap(format!("This page lacks some groups of broker {broker}: it is still reading them."));
        }
        groups.extend(list.groups);
    }
    groups.sort_unstable_by(|one, other| one.name.cmp(&other.name));
    // A group that changes its coordinator may come from both.
    groups.dedup_by(|later, first| later.name == first.name);
    Ok(Listed { groups, is_complete })
}

pub(crate) async fn find(visit: &Visit) -> Result<Found, Problem> {
    let name = visit.name("group");
    let asked = brokers::ask_all(visit.client(), &Groups { group: Some(name.to_owned()), ..Groups::default() }).await?;
    let mut doubt = asked.missing.iter().next().map(|(broker, cause)| format!("broker {broker}, and {cause}"));
    let (mut found, mut blockers) = (None, Vec::new());
    for (broker, mut list) in visit.note_missing("figures", asked)? {
        doubt = list.is_partial.then(|| format!("broker {broker}, which is still reading its groups")).or(doubt);
        found = list.groups.pop().map(|group| (group, broker)).or(found);
        blockers.append(&mut list.blockers);
    }
    match (found, doubt) {
        (Some((group, coordinator)), _) => Ok(Found { group, coordinator, blockers }),
        (None, Some(doubt)) => {
            Err(Problem::coded(None, format_args!("The group {name} was not found. It may be at {doubt}.")))
        }
        (None, None) => Err(Problem::not_found(format_args!(
            "There is no group {name}. A consumer may not join its group until one of its topics exists."
        ))),
    }
}

impl Found {
    pub(super) async fn timeline(&self, visit: &Visit) -> Result<Timeline, Unanswered> {
        brokers::ask(visit.client(), self.coordinator, &Rebalances { group: self.group.name.clone() }).await
    }

    /// The members with their partitions. The coordinator refuses them if the user may not see one of their topics.
    pub(crate) async fn description(&self, visit: &Visit) -> Option<GroupDescription> {
        let name = &self.group.name;
        visit.optional("members", visit.admin().describe_groups_of_any_type(&[name]).await.remove(name)?)
    }
}

/// Refuses a change that members would undo.
fn check_unused(group: &Group) -> Result<(), Problem> {
    if group.members == 0 {
        return Ok(());
    }
    let members = figures::counted(group.members, "member");
    Err(Problem::input(format_args!("The group is in use by {members}. Stop its consumers first.")))
}

/// The coordinator's refusal for the same reason.
pub(super) fn in_use() -> Problem {
    let message = "Nothing was changed: the group has members, or has just had some. Stop them, and try again.";
    Problem::coded(Some(ErrorCode::NonEmptyGroup), message)
}

/// The unfinished transactions of the brokers that answer, oldest first.
pub(crate) async fn transactions(visit: &Visit) -> Vec<TransactionDescription> {
    let Some(metadata) = visit.optional("transactions", visit.client().refresh(Some(&[]), false).await) else {
        return Vec::new();
    };
    let brokers: Vec<BrokerId> = metadata.brokers.keys().copied().collect();
    let lists = join_all(brokers.into_iter().map(|broker| async move {
        let listed = visit.admin().transactions_of(broker, false).await;
        visit.optional(&format!("transactions of broker {broker}"), listed).unwrap_or_default()
    }));
    let mut open: Vec<_> = lists.await.into_iter().flatten().collect();
    open.sort_by_key(|transaction| transaction.started_ms);
    open
}

/// Refuses the change that `verb` names if the group has members, or is a queue whose progress follows a link's source.
pub(super) async fn check_changeable(visit: &Visit, group: &Group, verb: &str) -> Result<(), Problem> {
    check_unused(group)?;
    if group.is_queue() {
        let topics = Vec::from_iter(group.topics.iter().map(|it| it.topic.as_str()));
        copies::refuse(&visit.admin(), format!("{verb} queue {}", group.name), &topics).await?;
    }
    Ok(())
}
