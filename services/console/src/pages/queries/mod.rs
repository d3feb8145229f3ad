//! SQL: the query page, saved queries and dashboards. A saved query is only a text, and runs with the rights of its reader.
//!
//! | file | owns |
//! |---|---|
//! | `store` | the topic of saved queries |
//! | `grid`, `drawing` | an answer as a table or as CSV; as lines, bars or numbers |
//! | `pauses` | the gaps of a line |
//! | `editor` | the query page, and the names for its completion |
//! | `forms` | the forms that save and delete |
//! | `dashboards` | the list of dashboards and saved queries; one dashboard |

pub(crate) mod dashboards;
mod drawing;
pub(crate) mod editor;
pub(crate) mod forms;
mod grid;
mod pauses;
pub(super) mod store;

use hyper::StatusCode;
use maud::{Html, html};
use weir_client::host::Resource;
use weir_protocol::acl::Operation;

use crate::link::Link;
use crate::route::QUERIES_TOPIC;
use crate::sql::{self, Answer, QueryError};
use crate::ui::{figures, parts, text};
use crate::visit::Visit;

/// The most bytes of an error that are shown. DuckDB quotes the query.
const MAX_ERROR_BYTES: usize = 4096;

/// Whether the user is offered the forms.
fn can_save(visit: &Visit) -> bool {
    store::may_read(visit) && visit.can_change(Operation::Write, Resource::Topic(QUERIES_TOPIC))
}

/// The query page with a saved query.
pub(super) fn saved_link(visit: &Visit, name: &str) -> Link {
    visit.link("sql").with("saved", name)
}

/// The field `q`. Browsers send each line break as CR LF.
fn typed_query(visit: &Visit) -> Option<String> {
    visit.field("q").map(|text| text.trim().replace("\r\n", "\n")).filter(|text| !text.is_empty())
}

/// Stands for an answer on a node that runs no SQL.
fn off() -> Html {
    parts::empty(
        "SQL is off on this node",
        "Queries run in DuckDB, each in a confined process. To switch them on, install DuckDB on the node and start the node \
         with the program's path.",
        parts::command(&format!("{}=/usr/local/bin/duckdb", sql::PROGRAM_KEY)),
    )
}

fn status_of(outcome: &Result<Answer, QueryError>) -> StatusCode {
    match outcome {
        Ok(_) | Err(QueryError::Off) => StatusCode::OK,
        Err(QueryError::Rejected(_)) => StatusCode::BAD_REQUEST,
        Err(_) => StatusCode::SERVICE_UNAVAILABLE,
    }
}

fn failure(error: &QueryError) -> Html {
    let message = error.to_string();
    let is_at_dash = message.contains(r#"syntax error at or near "-""#);
    html! {
        div.notice.bad role="alert" {
            pre.failure tabindex="0" { (text::lines(message.as_bytes(), MAX_ERROR_BYTES)) }
        }
        @if is_at_dash { small { "A name with a dash needs double quotes, such as " code { "\"page-views\"" } "." } }
    }
}

/// All that limits the truth of an answer.
fn remarks(answer: &Answer) -> Html {
    html! {
        @if answer.is_cut {
            small.cut { "The result is cut after " (figures::counted(answer.rows.len(), "row")) ". Aggregate or filter it." }
        }
        @for remark in &answer.remarks { small { (text::sentence(remark)) } }
    }
}
