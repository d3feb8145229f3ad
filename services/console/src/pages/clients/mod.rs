//! The connected clients and the refused requests. The brokers decide how many of them a user sees.
//!
//! | file | owns |
//! |---|---|
//! | `cells` | the columns that several tables have |
//! | `refusals` | the last refusals, with their ways out |
//! | `list`, `one` | all clients; those with one user and client id |
//! | `topic` | the writers and readers on the page of a topic |

mod cells;
pub(crate) mod list;
pub(crate) mod one;
pub(crate) mod refusals;
mod topic;

use maud::{Html, html};
use weir_admin::clients::OWN_ONLY;
use weir_private::clients::Clients;

use crate::ui::{Page, figures};
use crate::visit::Visit;
pub(crate) use topic::of_topic;

/// The heading and the tabs. `tab` is the label of the current one.
fn page(visit: &Visit, tab: &str) -> Page {
    let tabs = [("Connected", visit.link("clients")), ("Refusals", visit.link("clients").join("refusals"))];
    tabs.into_iter().fold(Page::new("Clients").refreshed(), |page, (label, link)| page.tab(label, link, label == tab))
}

/// The title of an empty list. It claims nothing about clients that the user may not see, or that have been idle.
fn none_connected(all: &Clients, kind: &str) -> String {
    format!("No {kind}{} was found", if all.is_own_only { " of your user" } else { "" })
}

/// Explains the column of that name.
const RECORDS_NOTE: &str = "“Records” counts over open and lately closed connections. For a reader, it counts all that \
    were sent, even if it skipped them or got them twice. A broker remembers 256 topics of a connection, and 8 of a \
    client that has left.";

/// Says which clients a list lacks.
fn omissions(all: &Clients) -> Html {
    html! {
        @if all.is_own_only { p.muted { "Clients: " (OWN_ONLY) "." } }
        @if all.other_connections > 0 {
            p.muted {
                "Quieter clients with " (figures::counted(all.other_connections, "connection"))
                " are left out. The filter of the list of clients finds them."
            }
        }
    }
}
