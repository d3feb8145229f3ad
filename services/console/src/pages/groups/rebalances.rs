//! The timeline of a group's rebalances.

use maud::{Html, html};
use weir_private::rebalances::{Rebalance, Shift};

use super::cells::{self, short_id};
use super::{lookup, page};
use crate::problem::Problem;
use crate::ui::{Column, Listing, Page, Tone, figures, parts, text};
use crate::visit::Visit;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let found = lookup::find(visit).await?;
    let timeline = found.timeline(visit).await?;
    let effect = match found.group.kind.as_str() {
        "classic" => "During a rebalance the members stop consuming, unless their assignor is cooperative.",
        _ if found.group.is_queue() => "During a rebalance the members continue reading.",
        _ => "During a rebalance only the partitions that move are paused.",
    };
    let listing = Listing::new(visit, "rebalances", &timeline.rebalances)
        .column(Column::text("Started", |it: &Rebalance| figures::ago(it.began_ms)))
        .column(Column::text("Cause", causes))
        .column(Column::text("Moved", shifts).minor())
        .column(Column::number("Duration", took).sorted_by(|it| it.took_ms))
        .empty(parts::empty("No recent rebalance", "One begins when a member joins, leaves or times out.", ""));
    let content = html! {
        (listing)
        p.muted {
            (effect) " Broker " (found.coordinator.get()) " keeps the last rebalances in memory, from the time when it "
            "took the group over."
        }
    };
    Ok(page(visit, &found.group, "rebalances").refreshed().content(content))
}

fn took(rebalance: &Rebalance) -> Html {
    rebalance.took_ms.map_or_else(|| parts::badge(Tone::Warning, "Running"), |ms| html! { (cells::span(Some(ms))) })
}

fn causes(rebalance: &Rebalance) -> Html {
    html! {
        @for cause in &rebalance.causes {
            div {
                @if let Some(member) = &cause.member { (text::name(short_id(member))) " " }
                strong { (cause.event) }
                @if let Some(reason) = &cause.reason { small.muted { (text::name(&format!("“{reason}”"))) } }
            }
        }
        @if rebalance.more_causes > 0 { div.muted { "and " (figures::count(rebalance.more_causes)) " more" } }
    }
}

fn shifts(rebalance: &Rebalance) -> Html {
    html! {
        @for shift in &rebalance.shifts {
            div {
                (text::name(short_id(&shift.member)))
                span.muted { @if shift.is_gain { " got " } @else { " lost " } }
                @if shift.is_task { "tasks of subtopology " }
                (text::name(&shift.source)) " " (partitions(shift))
            }
        }
        @if rebalance.more_shifts > 0 { div.muted { "and " (figures::count(rebalance.more_shifts)) " more" } }
        @if rebalance.shifts.is_empty() { (figures::NONE) }
    }
}

fn partitions(shift: &Shift) -> String {
    let named = shift.partitions.iter().map(i32::to_string).collect::<Vec<_>>().join(", ");
    match shift.count.saturating_sub(shift.partitions.len()) {
        0 => format!("[{named}]"),
        more => format!("[{named} and {more} more]"),
    }
}
