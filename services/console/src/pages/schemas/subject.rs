//! One version of a subject: its text, its references in both directions, and the other versions.

use std::sync::Arc;

use maud::{Html, html};
use weir_admin::schemas::readable;
use weir_protocol::acl::Operation;
use weir_services::registry::{Entry, Mode, Subject, name_of};
use weir_services::threads::compute;

use super::{can_change, compatibility, format_label, link, metadata, page, promptly, subjects, version};
use crate::problem::Problem;
use crate::ui::{Column, Command, Listing, Page, Tone, figures, parts, text};
use crate::visit::Visit;

/// The most bytes of a schema that are shown. The command below it prints all.
const MAX_TEXT_BYTES: usize = 32 << 10;
const MAX_ANNOTATION_BYTES: usize = 4 << 10;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let mut subject = promptly(subjects(visit).find(visit.name("subject"), version(visit, "version")?)).await?;
    subject.versions.reverse();
    let (entry, content) = (&subject.chosen, subject.chosen.content.clone());
    let document = compute(move || parts::document(readable(&content.text).as_bytes(), MAX_TEXT_BYTES)).await;
    let annotations = [("Metadata", metadata(entry)), ("Rules", entry.content.extras().rule_set.clone())];
    let command = Command::new("schema get").word(&entry.subject).word(entry.version);
    let definition = html! { (document) @if !entry.is_deleted { (command) } };
    Ok(page(visit, entry, false).remark(parts::badge(Tone::Plain, format_label(entry.content.format))).content(html! {
        @if entry.is_deleted {
            (parts::notice(Tone::Warning, "This version is deleted. Its id still decodes records.", ""))
        }
        div.columns {
            (parts::section(&format!("Version {}", entry.version), definition))
            div.stack {
                (parts::section("Details", details(&subject)))
                (parts::section("Versions", versions(visit, &subject)))
            }
        }
        (references(visit, &subject))
        @for (title, annotation) in annotations {
            @if let Some(json) = annotation {
                (parts::section(title, parts::document(format!("{json:#}").as_bytes(), MAX_ANNOTATION_BYTES)))
            }
        }
    }))
}

fn details(Subject { chosen, rules, .. }: &Subject) -> Html {
    let level = html! {
        (compatibility::label(rules.level))
        @if rules.is_level_inherited { " (inherited)" }
        p.muted { (compatibility::meaning(rules.level)) }
    };
    html! {
        dl.facts {
            (parts::fact("Id", chosen.id))
            (parts::fact("GUID", html! { code { (chosen.content.guid) } }))
            (parts::fact("Compatibility", level))
            @if rules.mode != Mode::ReadWrite { (parts::fact("Mode", name_of(rules.mode).to_lowercase())) }
        }
    }
}

fn versions<'a>(visit: &'a Visit, Subject { chosen, versions, .. }: &'a Subject) -> Listing<'a, Arc<Entry>> {
    let number = |it: &Arc<Entry>| {
        html! {
            a href=(visit.here().with("version", it.version)) { "Version " (it.version) }
            @if it.version == chosen.version { " " (parts::badge(Tone::Plain, "shown")) }
            @if it.is_deleted { " " (parts::badge(Tone::Warning, "deleted")) }
        }
    };
    let buttons = |it: &Arc<Entry>| {
        html! {
            @if versions.last().is_some_and(|oldest| oldest.version < it.version) {
                a.button.small href=(link(visit, &it.subject).join("difference").with("new", it.version)) { "Changes" }
            }
            @if can_change(visit, Operation::Delete, &it.subject) {
                " "
                a.button.small href=(link(visit, &it.subject).join("delete").with("version", it.version)) { "Delete" }
            }
        }
    };
    Listing::new(visit, "versions", versions)
        .column(Column::text("Version", number))
        .column(Column::number("Id", |it: &Arc<Entry>| it.id))
        .column(Column::number("Changed", |it: &Arc<Entry>| figures::ago(it.timestamp_ms)).minor())
        .column(Column::text("", buttons))
}

/// A version at the other end of a reference.
struct Related {
    subject: String,
    version: i32,
    relation: String,
}

fn references(visit: &Visit, Subject { chosen, referrers, .. }: &Subject) -> Html {
    let related = |subject: &str, version, relation| Related { subject: subject.to_owned(), version, relation };
    let used = chosen.targets().zip(&chosen.content.extras().references);
    let used = used.map(|((subject, version), it)| related(&subject, version, format!("used here as {}", it.name)));
    let users = referrers.iter().map(|it| related(&it.subject, it.version, "uses this version".to_owned()));
    let rows: Vec<_> = used.chain(users).collect();
    let name = |it: &Related| {
        html! { a href=(link(visit, &it.subject).with("version", it.version)) { (text::name(&it.subject)) } }
    };
    let listing = Listing::new(visit, "references", &rows)
        .column(Column::text("Subject", name))
        .column(Column::text("Version", |it: &Related| it.version))
        .column(Column::text("Relation", |it: &Related| text::name(&it.relation)));
    html! { @if !rows.is_empty() { (parts::section_with("References", "of this version only", listing)) } }
}
