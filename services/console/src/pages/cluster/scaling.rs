//! The size of a serverless cluster over time, with the reason for each change.

use maud::{Html, html};
use weir_admin::scaling::{self, Decision, Status, Unexplained};

use crate::pages::history::Past;
use crate::problem::Problem;
use crate::ui::{Chart, Column, Listing, Tone, Unit, figures, parts, text};
use crate::visit::Visit;

/// `None` unless the cluster scales by itself.
pub(super) async fn ask(visit: &Visit) -> Option<Status> {
    match scaling::ask(visit.client()).await {
        Err(Unexplained::NotServerless(_)) => None,
        status => visit.optional("reasons for the cluster's size", status.map_err(|error| Problem::coded(None, error))),
    }
}

pub(super) fn section(visit: &Visit, status: &Status, past: &Past) -> Html {
    let target = format!("{}: {}", figures::counted(status.target, "broker"), status.reason);
    let content = html! {
        @for problem in &status.problems { (parts::notice(Tone::Warning, problem, "")) }
        div.columns {
            @if past.interval_ms().is_some() {
                (Chart::new("Brokers", Unit::Count).line("in service", past.points(|it| it.brokers)))
            }
            dl.facts.sizing {
                (parts::fact("Target", text::sentence(&target)))
                (parts::fact("Bounds", format!("{} to {}", status.floor, status.ceiling)))
                @if !status.outlook.is_empty() {
                    (parts::fact("Next", html! { @for outlook in &status.outlook { p { (text::sentence(outlook)) } } }))
                }
            }
        }
        (decisions(visit, &status.decisions, "The active controller has not changed the size since its election."))
    };
    parts::section_with("Size", html! { code { "weir cluster autoscale" } }, content)
}

/// A table of the cluster's own decisions, newest first.
pub(super) fn decisions(visit: &Visit, decisions: &[Decision], if_empty: &str) -> Html {
    let decisions = Vec::from_iter(decisions.iter().rev().cloned());
    let listing = Listing::new(visit, "decisions", &decisions)
        .column(Column::text("When", |it: &Decision| figures::ago(it.time_ms)))
        .column(Column::text("Change", |it: &Decision| text::sentence(&it.change.replace("->", "→"))))
        .column(Column::text("Reason", |it: &Decision| text::sentence(&it.reason)))
        .empty(html! { small { (if_empty) } });
    html! { (listing) }
}
