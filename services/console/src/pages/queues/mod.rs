//! Share groups as queues, and the dead letters of queues, deliveries, Spring and Connect.
//!
//! | file | owns |
//! |---|---|
//! | `list`, `overview` | all queues; one queue, with the record that blocks each partition |
//! | `letters`, `redrive` | dead letters with their causes; the form that sends them all back |
//! | `letter`, `cells` | one letter, with the forms that retry and discard it; the parts that it shares with the list |

mod cells;
pub(crate) mod letter;
pub(crate) mod letters;
pub(crate) mod list;
pub(crate) mod overview;
pub(crate) mod redrive;

use hyper::StatusCode;
use maud::Html;
use weir_admin::finding::some;
use weir_admin::queues::copies::{self, CopyError};
use weir_admin::queues::dead_letters::{self, LetterError, Owner, Unsettled};
use weir_admin::setting::settings;
use weir_admin::topics::lookup::partitions_of;
use weir_client::ConfigResource;
use weir_delivery::api;
use weir_private::groups::{Group, QueueCounts};

use super::groups::lookup::{self, Found};
use crate::problem::Problem;
use crate::ui::Field;
use crate::visit::Visit;

/// The size to which the parts of a record are cut for a preview.
const CUT_BYTES: u32 = 16 << 10;
/// The largest batch that is unpacked for a retry or a redrive. The commands take larger ones.
const MAX_BATCH_BYTES: usize = 8 << 20;

const AT_LEAST_ONCE: &str = "at-least-once";

/// The share group that the path names.
async fn find(visit: &Visit) -> Result<Found, Problem> {
    let found = lookup::find(visit).await?;
    let Group { name, kind, .. } = &found.group;
    if !found.group.is_queue() {
        return Err(Problem::not_found(format_args!(
            "{name} is no queue but a {kind} group. It is listed under Groups."
        )));
    }
    Ok(found)
}

/// One of the counts, over all topics of a queue.
fn sum(queue: &Group, part: fn(QueueCounts) -> u64) -> Option<u64> {
    queue.topics.iter().filter_map(|lag| lag.queue).map(part).reduce(u64::saturating_add)
}

/// The records that a consumer can get now.
fn waiting(queue: &Group) -> Option<u64> {
    Some(queue.records()?.saturating_sub(sum(queue, |it| it.held + it.delayed + it.dying)?))
}

async fn dead_letter_topic(visit: &Visit, queue: &Group) -> Result<Option<String>, Problem> {
    let settings = settings(&visit.admin(), &ConfigResource::Group(queue.name.clone())).await?;
    Ok(dead_letters::topic_in(&settings).map(str::to_owned))
}

/// The offsets of `topic` that `owner` has not settled.
async fn unsent(visit: &Visit, topic: &str, owner: Owner<'_>) -> Result<Unsettled, Problem> {
    let admin = visit.admin();
    Ok(dead_letters::letters(&admin, owner, &partitions_of(&admin, topic).await?).await?)
}

/// A sentence that names the deliveries of `topics`, if there are any. They get each record that is written there again.
async fn repeats(visit: &Visit, topics: &[&str]) -> Option<String> {
    let mut names = Vec::new();
    for delivery in visit.optional("deliveries of the topic", api::list(visit.client()).await)? {
        let mut of_pattern = delivery.topics.iter().flatten().filter(|it| !it.is_excluded);
        if topics.contains(&&*delivery.topic) || of_pattern.any(|it| topics.contains(&&*it.topic)) {
            names.push(delivery.name.clone());
        }
    }
    let subject = if names.len() == 1 { "delivery" } else { "deliveries" };
    let effect = "A table then has a second row for each, and an endpoint gets a second call";
    (!names.is_empty()).then(|| format!("Also send the records through the {subject} {}. {effect}.", some(&names)))
}

fn at_least_once_field(visit: &Visit) -> Html {
    Field::new(visit, AT_LEAST_ONCE, "At least once")
        .hint("Append records without a transaction. An interruption can then append them twice.")
        .checkbox()
}

impl From<LetterError> for Problem {
    fn from(error: LetterError) -> Self {
        match error {
            LetterError::Failed(failed) => failed.into(),
            LetterError::Position(error) => error.into(),
            LetterError::Copy(error) => error.into(),
            LetterError::NoTransaction(_) => Self::new(
                StatusCode::FORBIDDEN,
                format_args!("{error}. Grant those rights, or choose “At least once”."),
            ),
            LetterError::TakenOver => Self::new(StatusCode::CONFLICT, error),
            LetterError::OfDelivery { .. } | LetterError::Full | LetterError::NoTopic => Self::input(error),
            LetterError::Shortened(_) => Self::coded(None, error),
        }
    }
}

impl From<CopyError> for Problem {
    fn from(error: CopyError) -> Self {
        match error {
            CopyError::Failed(failed) => failed.into(),
            CopyError::Unpromoted { .. } => {
                Self::new(StatusCode::CONFLICT, format_args!("{error}; {}", copies::REMEDY))
            }
        }
    }
}
