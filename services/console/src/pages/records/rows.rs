//! Records as rows of a table.

use maud::{Markup, html};
use weir_admin::records::payload::Part;
use weir_admin::search::Found;
use weir_protocol::records::Record;
use weir_services::threads::compute;

use super::content::{Content, View};
use super::schemas::Schemas;
use super::selection::topic_page;
use crate::link::Link;
use crate::ui::{Tone, figures, parts};
use crate::visit::Visit;

/// The bytes of a key and of a value that a row shows.
const KEY_BYTES: usize = 48;
const VALUE_BYTES: usize = 200;

pub(super) fn table(rows: Markup) -> Markup {
    html! {
        div #records .table.records tabindex="0" role="region" aria-label="Records" {
            table {
                thead { tr {
                    th.minor { "Time (UTC)" } th.number.minor { "Partition" } th.number { "Offset" }
                    th { "Key" } th { "Value" } th.number.minor { "Size" }
                } }
                tbody { (rows) }
            }
        }
    }
}

/// A row that stands for records which are not shown.
pub(super) fn omission(sentence: &str) -> Markup {
    html! { tr { td.muted colspan="6" { (sentence) } } }
}

pub(super) async fn of(visit: &Visit, found: Vec<Found>, view: View) -> Markup {
    let decoded = found.iter().filter(|_| view == View::Decoded).map(|it| &it.record).collect();
    let schemas = Schemas::for_page(visit, visit.name("topic"), decoded).await;
    let records = topic_page(visit, "records");
    compute(move || html! { @for found in &found { (row(found, records.clone(), view, &schemas)) } }).await
}

fn row(found: &Found, records: Link, view: View, schemas: &Schemas) -> Markup {
    let Found { partition, record, key_bytes, value_bytes, .. } = found;
    html! {
        tr {
            td.minor.muted { (time(record)) }
            td.number.minor { (partition) }
            td.number { a href=(records.join(partition).join(record.offset)) { (record.offset) } }
            td.key {
                @match Content::of(record, Part::Key, *key_bytes, view, schemas) {
                    Some(key) => (key.line(KEY_BYTES)),
                    None => span.muted { (figures::NONE) },
                }
            }
            td.value { (value(Content::of(record, Part::Value, *value_bytes, view, schemas))) }
            td.number.minor.muted { (figures::bytes((key_bytes + value_bytes) as u64)) }
        }
    }
}

pub(super) fn time(record: &Record) -> Markup {
    html! { @if record.timestamp < 0 { (figures::NONE) } @else { (figures::time(record.timestamp)) } }
}

fn value(content: Option<Content>) -> Markup {
    content.map_or_else(|| parts::badge(Tone::Plain, "tombstone"), |it| it.line(VALUE_BYTES))
}

/// The value of each record as one short decoded line.
pub(crate) async fn previews(visit: &Visit, topic: &str, found: &[Found]) -> Vec<Markup> {
    let schemas = Schemas::for_page(visit, topic, found.iter().map(|it| &it.record).collect()).await;
    let records: Vec<_> = found.iter().map(|it| (it.record.clone(), it.value_bytes)).collect();
    let line = move |(record, size_bytes): (Record, usize)| {
        html! { span.preview { (value(Content::of(&record, Part::Value, size_bytes, View::Decoded, &schemas))) } }
    };
    compute(move || records.into_iter().map(line).collect()).await
}
