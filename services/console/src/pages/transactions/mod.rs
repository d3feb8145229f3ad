//! Open transactions, and the readers that they hold up.
//!
//! | file | owns |
//! |---|---|
//! | `list`, `overview` | all unfinished transactions; one, with its partitions and their readers |
//! | `abort` | the action |

pub(crate) mod abort;
pub(crate) mod list;
pub(crate) mod overview;

use std::collections::BTreeSet;

use maud::Html;
use weir_client::TransactionDescription;
use weir_private::groups::Group;
use weir_protocol::clock;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ordered::Ordered;

use super::groups::lookup;
use crate::problem::Problem;
use crate::ui::{Tone, parts};
use crate::visit::Visit;

/// The one state in which a transaction can be aborted.
const ONGOING: &str = "Ongoing";
/// Most topics that a question names, so that it stays within its size. For more, all groups are asked for.
const MAX_NAMED_TOPICS: usize = 1000;

/// The transactional id that the path names.
async fn find(visit: &Visit) -> Result<TransactionDescription, Problem> {
    let id = visit.name("transaction");
    visit.admin().describe_transaction(id).await.map_err(|error| match error.code() {
        Some(ErrorCode::TransactionalIdNotFound) => {
            Problem::not_found(format_args!("There is no transactional id {id}."))
        }
        _ => error.into(),
    })
}

fn topics_of(transaction: &TransactionDescription) -> BTreeSet<&str> {
    transaction.partitions.iter().map(|partition| &*partition.topic).into_set()
}

/// The groups that read one of these topics.
async fn readers(visit: &Visit, topics: &BTreeSet<&str>) -> Vec<Group> {
    if topics.is_empty() {
        return Vec::new();
    }
    let named = (topics.len() <= MAX_NAMED_TOPICS).then(|| topics.iter().map(ToString::to_string).collect());
    let mut groups = visit.optional("readers", lookup::all(visit, named).await).unwrap_or_default();
    groups.retain(|group| group.topics.iter().any(|lag| topics.contains(lag.topic.as_str())));
    groups
}

fn open_ms(transaction: &TransactionDescription) -> Option<u64> {
    let started_ms = transaction.started_ms.filter(|_| transaction.is_unfinished())?;
    Some(clock::now_ms().saturating_sub(started_ms).try_into().unwrap_or(0))
}

fn state(transaction: &TransactionDescription) -> Html {
    parts::badge(if transaction.is_unfinished() { Tone::Warning } else { Tone::Plain }, &transaction.state)
}
