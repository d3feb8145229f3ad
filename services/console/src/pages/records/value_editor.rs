//! A stored record's value for the pages of dead letters: as a document, and in the fields that correct it.

use maud::{Html, html};
use weir_admin::queues::redrive::single::Correction;
use weir_admin::records::payload::Part;
use weir_protocol::records::Record;
use weir_services::threads::compute;

use super::draft::Draft;
use super::schemas::Schemas;
use crate::problem::Problem;
use crate::ui::parts;
use crate::visit::Visit;

pub(crate) struct ValueEditor {
    draft: Draft,
    topic: String,
}

impl ValueEditor {
    /// `topic` is the one for which the record was written, and so has its schemas.
    pub(crate) async fn of(visit: &Visit, topic: &str, record: &Record) -> Self {
        let record = record.clone();
        let schemas = Schemas::for_page(visit, topic, vec![&record]).await;
        Self { draft: compute(move || Draft::of(&record, Part::Value, &schemas)).await, topic: topic.to_owned() }
    }

    /// The text that the field begins with.
    pub(crate) fn document(&self) -> Html {
        html! {
            @if self.draft.text().is_empty() { p.muted { "It is null, empty, or too large for this page." } }
            @else { (parts::document(self.draft.text().as_bytes(), usize::MAX)) }
            @if self.draft.is_hex() { p.muted { "These are its bytes in hex." } }
        }
    }

    pub(crate) fn fields(&self, visit: &Visit) -> Html {
        self.draft.fields(visit)
    }

    /// The value that the user has sent, unless it is the stored one, and a sentence if that edit loses a part of it.
    pub(crate) async fn correction(mut self, visit: &Visit) -> Result<(Option<Correction>, Option<String>), Problem> {
        self.draft.edit(visit)?;
        if !self.draft.is_edited() {
            return Ok((None, None));
        }
        self.draft.check_id(visit, &self.topic)?;
        let stale_header = self.draft.stale_header().map(str::to_owned);
        let loss = self.draft.loss();
        let draft = self.draft;
        let value = compute(move || draft.bytes()).await?;
        let value =
            value.ok_or_else(|| Problem::input("A correction cannot be a tombstone. Discard the letter instead."))?;
        Ok((Some(Correction { value, stale_header }), loss))
    }
}
