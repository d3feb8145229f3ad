//! The page of one record, and the way to its neighbours.

use maud::{Html, html};
use weir_admin::records::decoder::{Decoder, guess};
use weir_admin::records::hex;
use weir_admin::records::payload::Part;
use weir_admin::search::{Bound, Direction, Found, Query};
use weir_protocol::records::Header;
use weir_services::threads::compute;

use super::content::{Content, Kind, View};
use super::raw::download;
use super::reading::{Address, first};
use super::rows;
use super::schemas::Schemas;
use super::selection::{topic_page, with_view};
use super::times::Times;
use crate::link::Link;
use crate::problem::Problem;
use crate::ui::{Page, Reply, Tone, figures, parts, text};
use crate::visit::Visit;

/// The largest key or value that is decoded. The leader cuts a larger one.
const MAX_DECODED_BYTES: u32 = 1 << 20;
/// The most text that is shown of a key, of a value, and of all headers together.
const KEY_BYTES: usize = 2 << 10;
const VALUE_BYTES: usize = 32 << 10;
const HEADER_BYTES: usize = 8 << 10;
const MAX_HEADERS: usize = 50;
/// The factor by which the HTML of a text may exceed its limit. A quotation mark takes six bytes.
const MAX_GROWTH: usize = 2;

pub(crate) async fn show(visit: &Visit) -> Result<Reply, Problem> {
    let address = Address::of(visit)?;
    let part = |word: &str| Part::BOTH.into_iter().find(|it| it.to_string() == word).ok_or("say key or value");
    if let Some(part) = visit.parsed("download", part)? {
        return Ok(download(visit, address, part).await?.into());
    }
    if let Some(side) = visit.field("go") {
        match neighbour(visit, address, side).await? {
            Some(found) => {
                let link = visit.record_link(address.topic, address.partition, found.record.offset);
                return Ok(with_view(visit, link).into());
            }
            None => visit.note_gap(format!("The partition has no {side} record.")),
        }
    }
    Ok(page(visit, address).await?.into())
}

/// The next offset may have no record, so the leader is asked.
async fn neighbour(visit: &Visit, address: Address<'_>, side: &str) -> Result<Option<Found>, Problem> {
    let (direction, from, until) = match side {
        "older" => (Direction::NewestFirst, Bound::Start, Bound::Offset(address.offset)),
        "newer" => (Direction::OldestFirst, Bound::Offset(address.offset + 1), Bound::End),
        "first" => (Direction::OldestFirst, Bound::Start, Bound::End),
        _ => return Err(Problem::input("The field “go” is older, newer or first.")),
    };
    first(visit, Query { direction, from, until: Some(until), ..address.query(0) }).await
}

async fn page(visit: &Visit, address: Address<'_>) -> Result<Page, Problem> {
    let Address { topic, partition, offset } = address;
    let (here, view) = (visit.record_link(topic, partition, offset), View::of(visit)?);
    let records = with_view(visit, topic_page(visit, "records"));
    let mut page = Page::new(&format!("Offset {offset}"))
        .below("Topics", visit.link("topics"))
        .below(topic, records.clone())
        .below(&format!("Partition {partition}"), records.with("partition", partition))
        .button(true, "Older", with_view(visit, here.clone()).with("go", "older"))
        .button(true, "Newer", with_view(visit, here.clone()).with("go", "newer"));
    let Some(found) = first(visit, address.query(MAX_DECODED_BYTES)).await? else {
        let Problem { status, message, .. } = address.absence(visit).await;
        return Ok(page.status(status).content(parts::empty("No record", &message, "")));
    };
    if first(visit, Query { uncommitted: false, ..address.query(0) }).await?.is_none() {
        page = page.remark(parts::badge(Tone::Warning, "aborted, or blocked by an open transaction"));
    }
    let _charge = visit.memory.charge(3 * MAX_DECODED_BYTES as usize)?;
    let schemas = Schemas::for_page(visit, topic, vec![&found.record]).await;
    let facts = facts(visit, &found, &schemas);
    let sheet = Sheet { found, view, schemas, here: here.clone(), subjects: visit.link("schemas") };
    let views = [("Decoded", Decoder::Auto), ("Text", Decoder::Text), ("Hex", Decoder::Hex)].map(|(label, decoder)| {
        (label, here.clone().with("as", decoder.chosen().unwrap_or_default()), view.0 == [decoder; 2])
    });
    let export = topic_page(visit, "export").with("partition", partition).with("uncommitted", "on");
    let parts = compute(move || sheet.render()).await;
    // The form asks for the topic, so the right to write to this one does not decide.
    Ok(page.button(!visit.frame.is_read_only, "Send again", here.join("again")).content(html! {
        (facts)
        div.tools {
            (parts::choices("Show", views))
            a.button.small href=(export.with("from", offset).with("until", offset + 1)) { "Export as JSON" }
        }
        div #sheet .sheet { (parts) }
        (parts::section("The same as a command", address.command()))
    }))
}

fn facts(visit: &Visit, Found { record, is_log_append_time, .. }: &Found, schemas: &Schemas) -> Html {
    let clock = if *is_log_append_time { "broker" } else { "producer" };
    let time = html! {
        (rows::time(record))
        span.muted { " · " (record.timestamp) " · set by the " (clock) }
    };
    let key = record.key.as_deref().and_then(|key| str::from_utf8(key).ok());
    let key = key.filter(|key| !key.is_empty() && text::plain(key) == *key).map(str::to_owned);
    let key = key.or_else(|| {
        let bytes = record.key.as_deref()?;
        let (_, guessed) = guess(bytes)?;
        // A search does not take a key with a schema for an integer or a UUID.
        Some(if schemas.may_describe(record, Part::Key) { hex::pairs(bytes) } else { guessed })
    });
    let query = key.and_then(|key| serde_json::to_string(&key).ok()).map(|quoted| format!("key = {quoted}"));
    let records = topic_page(visit, "records");
    let onward =
        with_view(visit, records.clone()).with("partition", visit.name("partition")).with("from", record.offset);
    let related = html! {
        a href=(onward) { "From here on" }
        @if let Some(query) = query { " · " a href=(records.with("where", query)) { "With this key" } }
    };
    html! { dl.facts { (parts::fact("Time", time)) (parts::fact("Other records", related)) } }
}

/// The part of the page that another thread makes.
struct Sheet {
    found: Found,
    view: View,
    schemas: Schemas,
    here: Link,
    subjects: Link,
}

impl Sheet {
    fn render(&self) -> Html {
        let Found { record, key_bytes, value_bytes, .. } = &self.found;
        let null = |title, sentence| parts::section(title, html! { p.muted { (sentence) } });
        let key = self.part("Key", Part::Key, *key_bytes, KEY_BYTES);
        let value = self.part("Value", Part::Value, *value_bytes, VALUE_BYTES);
        let no_value = if record.key.is_some() {
            "Null: a tombstone. In a compacted topic it deletes its key's earlier records in this partition."
        } else {
            "Null."
        };
        html! {
            (key.unwrap_or_else(|| null("Key", "Null.")))
            (value.unwrap_or_else(|| null("Value", no_value)))
            @if !record.headers.is_empty() { (self.headers(&record.headers)) }
        }
    }

    fn part(&self, title: &str, part: Part, size_bytes: usize, max_bytes: usize) -> Option<Html> {
        let content = Content::of(&self.found.record, part, size_bytes, self.view.0[part as usize], &self.schemas)?;
        let stored = part.of(&self.found.record)?;
        let is_plain_json = matches!(content.kind, Kind::Json);
        // A key with other blanks is another key.
        let lines = if is_plain_json && part == Part::Key { stored.clone() } else { content.lines(max_bytes) };
        let is_reformatted = is_plain_json && lines != *stored;
        let aside = html! {
            span {
                (self.kind(&content.kind, part)) " · " (figures::bytes(size_bytes as u64))
                @if is_reformatted { " · reformatted" }
            }
            a.button.small href=(self.here.clone().with("download", part)) { "Download the " (part) }
        };
        let times = Times::of(&content).map(|times| times.json());
        let document = fitted(max_bytes, |max_bytes| {
            let shown = text::lines(&lines, max_bytes);
            let is_escaped = shown.len() <= max_bytes && shown != lines;
            html! {
                div id=(part.to_string()) .digits[content.is_digits()] .json[content.is_json()]
                    data-cut[shown.len() > max_bytes] data-escaped[is_escaped] data-times=[&times] {
                    (parts::document(shown.as_bytes(), usize::MAX))
                }
                @if shown.len() > max_bytes { p.muted { "Only its start is shown. The download has all its bytes." } }
                @if is_escaped { p.muted { "Invisible letters and broken UTF-8 are shown as escapes. The download has the bytes." } }
            }
        });
        let body = html! {
            (document)
            @if let Some((decoder, guessed)) = content.guess() {
                p.muted {
                    @if decoder == Decoder::Int { "As a big-endian integer: " } @else { "As a UUID: " }
                    code { (guessed) }
                }
            }
            @if let Some(remark) = &content.remark { p.muted { (text::sentence(remark)) } }
        };
        Some(parts::section_with(title, aside, body))
    }

    fn kind(&self, kind: &Kind, part: Part) -> Html {
        html! {
            @match kind {
                Kind::Schema(registered) => {
                    (registered.schema.format().name()) " schema " (registered.id)
                    @if let Some(version) = registered.version {
                        @let subject = self.subjects.clone().join(self.schemas.subject(part));
                        ", " a href=(subject.with("version", version)) { "version " (version) }
                    }
                },
                Kind::Chosen(decoder) => (decoder.label()),
                Kind::Bare(..) | Kind::Json => "JSON",
                Kind::Text => "Text",
                Kind::Binary | Kind::Hex => "Hex",
            }
        }
    }

    fn headers(&self, headers: &[Header]) -> Html {
        let shown = headers.get(..MAX_HEADERS).unwrap_or(headers);
        let list = fitted(HEADER_BYTES, |max_bytes| self.header_list(shown, max_bytes / shown.len()));
        let is_cut = shown.len() < headers.len() || self.found.is_cut;
        parts::section_with(
            "Headers",
            if is_cut { "The record is truncated. Its export has all headers." } else { "" },
            list,
        )
    }

    fn header_list(&self, headers: &[Header], max_bytes: usize) -> Html {
        let decoder = match self.view.0 {
            [Decoder::Text, Decoder::Text] | [Decoder::Hex, Decoder::Hex] => self.view.0[0],
            _ => Decoder::Auto,
        };
        html! {
            dl #headers .facts {
                @for (name, value) in headers {
                    dt { code { (text::line(name, max_bytes / 2)) } }
                    dd {
                        @match value {
                            Some(value) => (Content::plain(value.clone(), decoder).line(max_bytes)),
                            None => i.muted { "null" },
                        }
                    }
                }
            }
        }
    }
}

/// Renders up to `max_bytes` of text, or less if that makes too much HTML.
fn fitted(mut max_bytes: usize, render: impl Fn(usize) -> Html) -> Html {
    let max_html_bytes = MAX_GROWTH * max_bytes;
    loop {
        let markup = render(max_bytes).into_string();
        if markup.len() <= max_html_bytes || max_bytes == 0 {
            return Html::from_already_escaped(markup);
        }
        max_bytes = max_bytes * 3 / 4;
    }
}
