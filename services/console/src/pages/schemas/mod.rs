//! The subjects of the registry in this process, under the rights of the user. Only a change creates `_schemas`.
//!
//! | file | owns |
//! |---|---|
//! | `compatibility` | the levels in words, and the form that sets one |
//! | `list` | all subjects; those of a topic |
//! | `subject`, `difference` | a version among the others; two versions line by line |
//! | `register`, `delete` | the other actions |

pub(crate) mod compatibility;
pub(crate) mod delete;
pub(crate) mod difference;
pub(crate) mod list;
pub(crate) mod register;
pub(crate) mod subject;

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::timeout;
use weir_protocol::acl::Operation;
use weir_schema::Format;
use weir_services::registry::{Entry, Rights, Subjects};
use weir_services::web::Refusal;

use crate::link::Link;
use crate::problem::Problem;
use crate::ui::Page;
use crate::visit::Visit;

/// The longest wait for a read. The registry itself waits much longer for a leader of its topic.
const PATIENCE: Duration = Duration::from_secs(5);

fn subjects(visit: &Visit) -> Subjects<'_> {
    Subjects::new(&visit.node.registry, &*visit.caller)
}

async fn promptly<T>(read: impl Future<Output = Result<T, Refusal>>) -> Result<T, Problem> {
    let late = |_| Problem::coded(None, "The registry does not answer. Check that the topic _schemas has a leader.");
    Ok(timeout(PATIENCE, read).await.map_err(late)??)
}

fn can_change(visit: &Visit, operation: Operation, subject: &str) -> bool {
    !visit.frame.is_read_only && Rights(&*visit.caller).may(operation, subject)
}

fn link(visit: &Visit, subject: &str) -> Link {
    visit.link("schemas").join(subject)
}

/// The heading, buttons and tabs of the subject of `entry`.
fn page(visit: &Visit, entry: &Entry, is_difference: bool) -> Page {
    let name = &*entry.subject;
    let (home, can) = (link(visit, name), |operation| can_change(visit, operation, name));
    Page::new(name)
        .below("Schemas", visit.link("schemas"))
        .button(can(Operation::Write), "New version", visit.link("new-schema").with("subject", name))
        .button(can(Operation::AlterConfigs), "Compatibility", home.clone().join("compatibility"))
        .button(can(Operation::Delete), "Delete", home.clone().join("delete"))
        .tab("Versions", home.clone(), !is_difference)
        .tab("Difference", home.join("difference"), is_difference)
}

/// The number of a version in the field `name`.
fn version(visit: &Visit, name: &str) -> Result<Option<i32>, Problem> {
    visit.parsed(name, |text| text.parse().ok().filter(|it| *it > 0).ok_or("a version is a number from 1"))
}

fn format_label(format: Format) -> &'static str {
    match format {
        Format::Avro => "Avro",
        Format::Protobuf => "Protobuf",
        Format::Json => "JSON Schema",
    }
}

/// The metadata of a version, without the values that its author has marked as sensitive.
fn metadata(entry: &Entry) -> Option<Value> {
    let mut metadata = entry.content.extras().metadata.clone()?;
    for (_, value) in metadata.properties.iter_mut().filter(|(name, _)| metadata.sensitive.contains(*name)) {
        "(secret)".clone_into(value);
    }
    Some(json!(metadata))
}
