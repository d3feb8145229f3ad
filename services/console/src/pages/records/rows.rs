//! Records as rows of a table. `record_rows.js` colours them, marks the texts of a search, and opens them in place.

use maud::{Html, html};
use weir_admin::records::decoder::Decoder;
use weir_admin::records::payload::Part;
use weir_admin::search::Found;
use weir_delivery::filter::query::Outline;
use weir_protocol::records::Record;
use weir_services::threads::compute;

use super::columns::{self, Column};
use super::content::{Content, View};
use super::schemas::Schemas;
use super::selection::{self, topic_page};
use crate::link::Link;
use crate::problem::Problem;
use crate::ui::{Tone, figures, parts};
use crate::visit::Visit;

/// The bytes of a key and of a value that a row shows.
const KEY_BYTES: usize = 48;
const VALUE_BYTES: usize = 200;
/// The columns that every table has.
const FIXED_COLUMNS: usize = 6;

/// The way in which the address has records shown.
pub(super) struct Table {
    view: View,
    columns: Vec<Column>,
    /// The texts that the search looks for.
    texts: Vec<String>,
    /// The address below which each record has its page, with the chosen decoders.
    records: Link,
}

impl Table {
    pub(super) fn of(visit: &Visit, query: &Outline) -> Result<Self, Problem> {
        Ok(Self {
            view: View::of(visit)?,
            columns: columns::of(visit, query)?,
            texts: query.texts.iter().cloned().chain(visit.field("text").map(str::to_owned)).collect(),
            records: selection::with_view(visit, topic_page(visit, "records")),
        })
    }

    /// `omission` is a sentence that stands for records which are not shown.
    pub(super) async fn render(self, visit: &Visit, found: Vec<Found>, omission: Option<String>) -> Html {
        let decoded = found.iter().filter(|_| self.view.0.contains(&Decoder::Auto)).map(|it| &it.record).collect();
        let schemas = Schemas::for_page(visit, visit.name("topic"), decoded).await;
        compute(move || self.table(&found, omission, &schemas)).await
    }

    fn table(&self, found: &[Found], omission: Option<String>, schemas: &Schemas) -> Html {
        let texts = serde_json::to_string(&self.texts).expect("texts are JSON");
        let remark = columns::default_remark(&self.columns, schemas);
        html! {
            p #defaults .muted hidden[remark.is_none()] { (remark.as_deref().unwrap_or_default()) }
            div #records .table.records tabindex="0" role="region" aria-label="Records" data-texts=(texts) {
                table {
                    thead { tr {
                        th { "Time" } th.number { "Partition" } th.number { "Offset" } th { "Key" }
                        @for column in &self.columns { (column.heading()) }
                        th { "Value" } th.number { "Size" }
                    } }
                    tbody {
                        @if let Some(sentence) = omission {
                            tr { td.muted colspan=(FIXED_COLUMNS + self.columns.len()) { (sentence) } }
                        }
                        @for record in found { (self.row(record, schemas)) }
                    }
                }
            }
        }
    }

    fn row(&self, found: &Found, schemas: &Schemas) -> Html {
        let Found { partition, record, key_bytes, value_bytes, .. } = found;
        let key = Content::of(record, Part::Key, *key_bytes, self.view.0[0], schemas);
        let value = Content::of(record, Part::Value, *value_bytes, self.view.0[1], schemas);
        let link = self.records.clone().join(partition).join(record.offset);
        html! {
            tr data-time=(record.timestamp) {
                td.time.muted { (time(record)) }
                td.number.partition { (partition) }
                td.number.offset { a href=(link) { (record.offset) } }
                td.key {
                    @match &key {
                        Some(key) => (key.line(KEY_BYTES)),
                        None => span.muted { (figures::NONE) },
                    }
                }
                @for column in &self.columns { (column.cell(found, [key.as_ref(), value.as_ref()])) }
                td.value { (value_line(value.map(|it| it.around(&self.texts, VALUE_BYTES)))) }
                td.number.size.muted { (figures::bytes((key_bytes + value_bytes) as u64)) }
            }
        }
    }
}

pub(super) fn time(record: &Record) -> Html {
    html! { @if record.timestamp < 0 { (figures::NONE) } @else { (figures::time(record.timestamp)) } }
}

fn value_line(content: Option<Content>) -> Html {
    content.map_or_else(|| parts::badge(Tone::Plain, "tombstone"), |it| it.line(VALUE_BYTES))
}

/// The value of each record as one short decoded line.
pub(crate) async fn previews(visit: &Visit, topic: &str, found: &[Found]) -> Vec<Html> {
    let schemas = Schemas::for_page(visit, topic, found.iter().map(|it| &it.record).collect()).await;
    let records: Vec<_> = found.iter().map(|it| (it.record.clone(), it.value_bytes)).collect();
    let line = move |(record, size_bytes): (Record, usize)| {
        html! { span.preview { (value_line(Content::of(&record, Part::Value, size_bytes, Decoder::Auto, &schemas))) } }
    };
    compute(move || records.into_iter().map(line).collect()).await
}
