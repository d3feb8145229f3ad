//! Deliveries. The pages send the commands of `weir delivery`, and the node that takes one checks it.
//!
//! | file | owns |
//! |---|---|
//! | `list`, `overview` | all deliveries; one, with its obstacles and partitions |
//! | `option_fields`, `labels` | the table of options as inputs; their words |
//! | `define` | the forms that create and alter |
//! | `control` | the forms that pause, resume, redrive and delete |

pub(crate) mod control;
pub(crate) mod define;
mod labels;
pub(crate) mod list;
mod option_fields;
pub(crate) mod overview;

use maud::{Html, html};
use weir_client::host::Resource;
use weir_delivery::api::{self, ApiError, Changed, Description, Status};
use weir_protocol::acl::Operation;
use weir_protocol::error_code::ErrorCode;

use crate::link::Link;
use crate::problem::Problem;
use crate::ui::{Form, Page, Reply, Tone, parts, text};
use crate::visit::Visit;

/// Whether the user is offered the forms.
pub(super) fn can_change(visit: &Visit) -> bool {
    visit.can_change(Operation::Alter, Resource::Cluster)
}

/// The delivery of the path.
async fn find(visit: &Visit) -> Result<Description, Problem> {
    Ok(api::describe(visit.client(), visit.name("delivery")).await?)
}

fn home(visit: &Visit) -> Link {
    visit.link("deliveries").join(visit.name("delivery"))
}

/// A form that changes the delivery of the path.
fn form(visit: &Visit, title: &str, fields: Html) -> Form {
    let page =
        Page::new(title).below("Deliveries", visit.link("deliveries")).below(visit.name("delivery"), home(visit));
    Form { page, fields, back: home(visit) }
}

/// Leads to `next`, by way of the command's warnings if it has any.
fn outcome(changed: &Changed, next: Link) -> Reply {
    if changed.notes.is_empty() {
        return next.into();
    }
    let content = html! {
        (parts::notice(Tone::Good, "The command was carried out.", ""))
        @for note in &changed.notes { (parts::notice(Tone::Warning, note, "")) }
        div.buttons { a.button href=(next) { "Continue" } }
    };
    Page::new(&changed.name).content(content).into()
}

/// A link to the topic, or the globs of a pattern.
fn source(visit: &Visit, delivery: &Description) -> Html {
    if delivery.topics.is_some() {
        return html! { code { (text::name(&delivery.topic)) } };
    }
    parts::named(visit.link("topics"), &delivery.topic)
}

fn status(delivery: &Description) -> Html {
    badge(delivery.status)
}

fn badge(status: Status) -> Html {
    let tone = match status {
        Status::Starting | Status::Paused => Tone::Plain,
        Status::Running => Tone::Good,
        Status::Waiting => Tone::Warning,
        Status::Stopped => Tone::Bad,
    };
    parts::badge(tone, status.name())
}

fn target(delivery: &Description) -> &'static str {
    if delivery.options.is_mirror() { "Mirror" } else { delivery.options.kind().map_or("Unknown", labels::target) }
}

impl From<ApiError> for Problem {
    fn from(error: ApiError) -> Self {
        match error {
            ApiError::Refused(refused) if refused.code == ErrorCode::ResourceNotFound => Self::not_found(refused),
            ApiError::Refused(refused) => Self::coded(Some(refused.code), refused),
            unanswered => Self::coded(None, unanswered),
        }
    }
}
