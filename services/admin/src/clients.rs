//! The clients and the refusals of all brokers together, and the words for them.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use weir_private::clients::{Census, Clients};
use weir_private::refusals::{CUT_MARK, Cause, Denial, Refusal, Refusals, Standing};
use weir_protocol::acl::{Operation, ResourceType};

use crate::text::acl_words::{operation_word, resource_option, sentence};

/// Explains a list that the asker's rights have narrowed.
pub const OWN_ONLY: &str = "only those of your own user are shown; Describe on the cluster shows all";
/// Names the limits of a list of refusals.
pub const NOT_LISTED: &str = "the list has no timeouts, changes of leader, or errors that a client raises itself, \
    such as for a missing topic or its own size limit; of other requests than writes, it has only \
    ACL denials, failed logins and schema violations";

/// Adds up the answers of several brokers.
pub fn clients_of_cluster(answers: impl IntoIterator<Item = Clients>) -> Clients {
    let (mut all, mut census) = (Clients::default(), Census::default());
    for answer in answers {
        census.extend(answer.clients);
        all.other_connections += answer.other_connections;
        all.is_own_only |= answer.is_own_only;
    }
    Clients { clients: census.ranked(), ..all }
}

/// The same for refusals.
pub fn refusals_of_cluster(answers: impl IntoIterator<Item = Refusals>) -> Refusals {
    let (mut is_own_only, mut distinct) = (false, BTreeMap::new());
    for answer in answers {
        is_own_only |= answer.is_own_only;
        for new in answer.refusals {
            let add = |known: &mut Refusal| {
                known.count += new.count;
                (known.first_ms, known.last_ms) = (known.first_ms.min(new.first_ms), known.last_ms.max(new.last_ms));
            };
            let key = (new.user.clone(), new.client_id.clone(), new.host, new.cause.clone());
            distinct.entry(key).and_modify(add).or_insert(new);
        }
    }
    let mut refusals = Vec::from_iter(distinct.into_values());
    refusals.sort_by_key(|refusal| Reverse(refusal.last_ms));
    Refusals { refusals, is_own_only }
}

/// `acks` as a producer's settings have it.
pub fn acks_word(acks: i16) -> String {
    if acks < 0 { "all".to_owned() } else { acks.to_string() }
}

/// The refused act: `write on topic orders`.
pub fn attempt(cause: &Cause) -> String {
    match cause {
        Cause::Login { .. } => "login".to_owned(),
        Cause::Schema { topic, .. } | Cause::Produce { topic, .. } => format!("records for topic {topic}"),
        Cause::Acl(denial) => {
            let (operation, kind) = (operation_word(denial.operation), resource_option(denial.resource_type));
            match &denial.name {
                _ if denial.resource_type == ResourceType::Cluster => format!("{operation} on the cluster"),
                Some(name) => format!("{operation} on {kind} {name}"),
                None if denial.is_hidden => format!("{operation} on a {kind} that you may not see"),
                None => format!("{operation} on any {kind}"),
            }
        }
    }
}

/// The reason for its refusal.
pub fn reason(cause: &Cause) -> String {
    match cause {
        Cause::Login { reason } => reason.clone(),
        Cause::Schema { subject, reason, .. } => format!("subject {subject}: {reason}"),
        Cause::Produce { error, reason, .. } => format!("{error}: {reason}"),
        Cause::Acl(denial) => match &denial.standing {
            None => "the ACLs did not allow it".to_owned(),
            Some(Standing::Missing) => "no ACL allows it".to_owned(),
            Some(Standing::DeniedBy(acl)) => format!("an ACL denies it: {}", sentence(acl)),
            Some(Standing::Reserved) => "only nodes may do this".to_owned(),
            Some(Standing::Allowed) if is_first_step(denial) => {
                "describe is allowed now, but a read or write may still be denied".to_owned()
            }
            Some(Standing::Allowed) => "it is allowed now".to_owned(),
        },
    }
}

/// Whether the client may have wanted more: it looks up a topic, group or transactional id before it uses one.
pub fn is_first_step(denial: &Denial) -> bool {
    denial.operation == Operation::Describe
        && matches!(denial.resource_type, ResourceType::Topic | ResourceType::Group | ResourceType::TransactionalId)
}

/// The denial, if one more ACL would end it, and the broker has kept the whole name that this ACL needs.
pub fn missing_right(cause: &Cause) -> Option<&Denial> {
    let Cause::Acl(denial) = cause else { return None };
    // A client can ask for the topic `*`, and an ACL with that name would give it every topic.
    let is_exact = denial.name.as_ref().is_none_or(|name| !name.ends_with([CUT_MARK, '*']));
    (denial.standing == Some(Standing::Missing) && is_exact).then_some(denial)
}
