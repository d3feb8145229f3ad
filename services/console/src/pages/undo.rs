//! The destructive changes of the last day, and the form that takes one back.

use maud::{ToHtml, html};
use weir_admin::undo;
use weir_client::host::Resource;
use weir_private::undo::{Change, Kind, Placement};
use weir_protocol::acl::Operation;

use crate::problem::Problem;
use crate::ui::figures::{self, or_none};
use crate::ui::{Column, Command, Field, Form, Listing, Page, Plan, Reply, Tone, parts, text};
use crate::visit::Visit;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let listed = undo::list(visit.client(), None).await?;
    if listed.omitted > 0 {
        visit.note_gap(format!("This page lacks {}.", figures::counted(listed.omitted, "older change")));
    }
    let explanation = if listed.undo_ms == 0 {
        "Deletions are final: undo.retention.ms is 0, or the cluster has just been upgraded."
    } else {
        "Deleted topics, records, offsets, users and ACLs are listed here while they can be brought back."
    };
    let can_undo = visit.can_change(Operation::Alter, Resource::Cluster);
    let button = |it: &Change| {
        html! { @if can_undo { a.button.small href=(visit.link("undo").join(it.id.to_string())) { "Undo" } } }
    };
    let listing = Listing::new(visit, "changes", &listed.changes)
        .column(Column::text("Change", |it: &Change| text::sentence(&it.what)))
        .column(Column::number("Records", |it: &Change| or_none(it.records.map(figures::count))))
        .column(Column::text("Time", |it: &Change| figures::ago(it.at_ms)))
        .column(Column::text("By", |it: &Change| text::name(&undo::actor(it))).minor())
        .column(Column::text("Until", |it: &Change| figures::time(it.until_ms)).minor())
        .column(Column::text("Action", button))
        .filter(|it| format!("{} {}", it.what, undo::actor(it)))
        .empty(parts::empty("Nothing to undo", explanation, Command::new("undo")));
    Ok(Page::new("Undo").remark(figures::count(listed.changes.len())).refreshed().content(listing.to_html()))
}

pub(crate) async fn form(visit: &Visit) -> Result<Reply, Problem> {
    let id = visit.name("change").parse().map_err(|_| Problem::not_found(format_args!("There is no such change.")))?;
    let change = &undo::find(visit.client(), id).await?;
    let is_name_taken = change.kind == Kind::Topic { is_name_taken: true };
    let name = change.topic.as_deref().unwrap_or_default();
    let fields = html! {
        dl.facts {
            (parts::fact("Change", text::sentence(&change.what)))
            (parts::fact("Time", figures::time(change.at_ms)))
            (parts::fact("By", text::name(&undo::actor(change))))
            @if let Some(records) = change.records { (parts::fact("Records that come back", figures::count(records))) }
        }
        @for shortfall in undo::shortfalls(change) { (parts::notice(Tone::Warning, &shortfall, "")) }
        @if is_name_taken {
            (Field::new(visit, "as", "Under the name").hint("A new topic has its name by now. Without another name, it replaces that one.").text())
        }
    };
    let command = Command::new("undo").word(id);
    let plan = match visit.field("as").map(str::trim).filter(|name| !name.is_empty()) {
        Some(new_name) => Plan::new(Placement::As(new_name.to_owned()), command.option("as", new_name)),
        None if is_name_taken => Plan::new(Placement::Replacing, command.flag("replace"))
            .destroys(format!("Delete the present topic {name}. That can be undone in turn.")),
        None => Plan::new(Placement::AsBefore, command),
    };
    let revert = |placement| async move {
        undo::revert(visit.client(), change, placement).await?;
        Ok(visit.link("undo"))
    };
    let page = Page::new("Undo the change").below("Undo", visit.link("undo"));
    Form { page, fields, back: visit.link("undo") }.run(visit, Ok(plan), revert).await
}
