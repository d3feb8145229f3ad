//! The subjects that the user may know of.

use maud::{Html, ToHtml, html};
use weir_client::host::Resource;
use weir_protocol::acl::Operation;
use weir_services::registry::{Entry, Listed};

use super::{can_change, compatibility, format_label, promptly, subjects};
use crate::problem::Problem;
use crate::ui::figures::{self, or_none};
use crate::ui::{Column, Command, Listing, Page, Tone, parts};
use crate::visit::Visit;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let all = promptly(subjects(visit).list(None)).await?;
    let (live, deleted): (Vec<_>, Vec<_>) = all.into_iter().partition(|it| it.live_versions > 0);
    let shows_deleted = visit.field("show") == Some("deleted") && !deleted.is_empty();
    let choices = [
        ("Live", visit.link("schemas"), !shows_deleted),
        ("Deleted", visit.link("schemas").with("show", "deleted"), shows_deleted),
    ];
    let wanted_id = visit.field("q").and_then(|it| it.trim().parse::<i32>().ok());
    let listing = listing(visit, if shows_deleted { &deleted } else { &live })
        .filter(|it| words(it, wanted_id))
        .tools(html! { @if !deleted.is_empty() { (parts::choices("Subjects", choices)) } })
        .empty(parts::empty(
            "No schemas to show",
            "Serializers register their schemas by themselves if schema.registry.url names this server. \
             The subject TOPIC-value describes the values of a topic. \
             Only those that you may see appear here.",
            Command::new("schema register").word("orders-value").word("order.avsc"),
        ));
    let can_configure = visit.can_change(Operation::AlterConfigs, Resource::Cluster);
    Ok(Page::new("Schemas")
        .remark(figures::counted(live.len(), "subject"))
        .button(can_configure, "Default compatibility", visit.link("compatibility"))
        .button(!visit.frame.is_read_only, "Register a schema", visit.link("new-schema"))
        .content(listing))
}

/// The words that find a subject. An id must match whole, so that 1 does not find 21.
fn words(subject: &Listed, wanted_id: Option<i32>) -> String {
    let id = wanted_id.filter(|id| subject.ids.contains(id));
    id.map_or_else(|| subject.name.to_string(), |id| format!("{} {id}", subject.name))
}

/// A section with the subjects for the keys and values of `topic`.
pub(crate) async fn of_topic(visit: &Visit, topic: &str) -> Html {
    let Some(mut rows) = visit.optional("schemas", promptly(subjects(visit).list(Some(topic))).await) else {
        return html! {};
    };
    rows.retain(|it| it.live_versions > 0);
    let subject = format!("{topic}-value");
    let next = html! {
        @if can_change(visit, Operation::Write, &subject) {
            a.button href=(visit.link("new-schema").with("subject", &subject)) { "Register a schema" }
        }
    };
    let explanation = format!(
        "The subject {subject} would describe its values. Its records may use other subjects, as with RecordNameStrategy."
    );
    let empty = parts::empty("No schema under the topic’s name", &explanation, next);
    parts::section("Schemas", listing(visit, &rows).empty(empty))
}

fn listing<'a>(visit: &'a Visit, rows: &'a [Listed]) -> Listing<'a, Listed> {
    let name = |it: &Listed| {
        html! {
            (parts::named(visit.link("schemas"), &it.name))
            @if it.live_versions == 0 { " " (parts::badge(Tone::Plain, "deleted")) }
        }
    };
    let changed = Column::number("Changed", of_latest(|it| figures::ago(it.timestamp_ms)));
    Listing::new(visit, "subjects", rows)
        .column(Column::text("Subject", name).sorted_by(|it| it.name.clone()))
        .column(Column::text("Type", of_latest(|it| format_label(it.content.format))))
        .column(Column::text("Compatibility", |it: &Listed| or_none(it.level.map(compatibility::label))).minor())
        .column(Column::number("Live versions", |it: &Listed| it.live_versions).sorted_by(|it| it.live_versions))
        .column(Column::number("Latest id", of_latest(|it| it.id)).minor())
        .column(changed.sorted_by(|it| it.latest.as_ref().map(|it| it.timestamp_ms)).minor())
}

fn of_latest<C: ToHtml>(cell: fn(&Entry) -> C) -> impl Fn(&Listed) -> Html {
    move |row| or_none(row.latest.as_deref().map(cell))
}
