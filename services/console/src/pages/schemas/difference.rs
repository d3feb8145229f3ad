//! Any two versions of a subject line by line, and whether each reads the records of the other.

use std::sync::Arc;

use maud::{Html, html};
use weir_admin::schemas::{Difference, Side};
use weir_schema::Format;
use weir_services::registry::{Entry, Subject};
use weir_services::threads::compute;

use super::{metadata, page, promptly, subjects, version};
use crate::problem::Problem;
use crate::ui::{Command, Field, Page, Tone, figures, parts, text};
use crate::visit::Visit;

/// The most bytes of lines, and of one line, that are shown. The command prints all.
const MAX_TEXT_BYTES: usize = 24 << 10;
const MAX_LINE_BYTES: usize = 1 << 10;
/// The memory for each byte of the two schemas: their indented texts, and the lines of the difference.
const MEMORY_PER_BYTE: usize = 16;
const MAX_REASONS: usize = 10;
/// The most versions to choose from. With more, the user types a number.
const MAX_CHOICES: usize = 200;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let find = |version| promptly(subjects(visit).find(visit.name("subject"), version));
    let Subject { chosen: new, versions, .. } = find(version(visit, "new")?).await?;
    let previous = versions.iter().filter(|it| it.version < new.version).max_by_key(|it| (!it.is_deleted, it.version));
    let page = page(visit, &new, true);
    let Some(number) = version(visit, "old")?.or(previous.map(|it| it.version)) else {
        let command = Command::new("schema diff").word(&new.subject).word("FILE");
        return Ok(page.content(parts::empty("No earlier version", "A command compares a file with it.", command)));
    };
    let old = find(Some(number)).await?.chosen;
    let _charge = visit.memory.charge((old.content.text.len() + new.content.text.len()) * MEMORY_PER_BYTE)?;
    let sides = (side(visit, old.clone()).await?, side(visit, new.clone()).await?);
    let difference = compute(move || Difference::between(&sides.0, &sides.1)).await;
    let choice = |name, label, entry: &Entry| {
        let field = Field::new(visit, name, label).or(entry.version);
        let options = versions.iter().rev().map(|it| (it.version.to_string(), format!("Version {}", it.version)));
        if versions.len() > MAX_CHOICES { field.text() } else { field.select(options) }
    };
    Ok(page.content(html! {
        form.row.versions action=(visit.here().path()) {
            (choice("old", "From", &old)) (choice("new", "To", &new)) button { "Compare" }
        }
        @if difference.lines.is_empty() {
            p.empty { "These versions are the same." }
        } @else {
            (lines(&difference.lines))
            div.columns {
                (verdict("Backward", &new, &old, &difference.breaks_backward))
                (verdict("Forward", &old, &new, &difference.breaks_forward))
            }
            @if old.content.format == Format::Json && new.content.format == Format::Json {
                p.muted { "This comparison uses the strict policy, even if the subject’s compatibilityPolicy is LENIENT." }
            }
            @if !difference.warnings.is_empty() {
                (parts::notice(Tone::Warning, "Compatibility does not cover this.", reasons(&difference.warnings)))
            }
        }
        @if !old.is_deleted && !new.is_deleted {
            (Command::new("schema diff").word(&new.subject).word(old.version).word(new.version))
        }
    }))
}

async fn side(visit: &Visit, entry: Arc<Entry>) -> Result<Side, Problem> {
    let schema = subjects(visit).parse(&entry).await?;
    let lay_out = move || {
        let extras = entry.content.extras();
        Side::new(schema, &extras.references).annotated(metadata(&entry).as_ref(), extras.rule_set.as_ref())
    };
    Ok(compute(lay_out).await)
}

fn lines(all: &[String]) -> Html {
    let mut size_bytes = 0;
    let fits = |line: &String| {
        size_bytes += line.len();
        size_bytes <= MAX_TEXT_BYTES
    };
    let shown: Vec<_> = all.iter().map(|it| text::lines(it.as_bytes(), MAX_LINE_BYTES)).take_while(fits).collect();
    html! {
        pre.document.difference tabindex="0" {
            @for line in &shown {
                @match line.chars().next() {
                    Some('+') => ins.good { (line) "\n" },
                    Some('-') => del.bad { (line) "\n" },
                    _ => span { (line) "\n" },
                }
            }
            @if shown.len() < all.len() { span { "… and " (figures::counted(all.len() - shown.len(), "more line")) } }
        }
    }
}

fn verdict(direction: &str, reader: &Entry, writer: &Entry, faults: &[String]) -> Html {
    let (tone, verb) = if faults.is_empty() { (Tone::Good, "reads") } else { (Tone::Warning, "may fail to read") };
    let finding = format!("{direction}: version {} {verb} the records of version {}.", reader.version, writer.version);
    parts::notice(tone, &finding, reasons(faults))
}

/// The first reasons why two schemas are not compatible.
pub(super) fn reasons(all: &[String]) -> Html {
    html! {
        @for reason in all.iter().take(MAX_REASONS) { p { (text::sentence(reason)) } }
        @if all.len() > MAX_REASONS { p.muted { "And " (all.len() - MAX_REASONS) " more." } }
    }
}
