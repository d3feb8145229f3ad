//! The table of a topic's records: one step of a search, and the link to the next.

use std::time::Duration;

use futures_util::future::{OptionFuture, join};
use maud::{Html, html};
use weir_admin::search::{Bound, Found, Position, Query, Search};
use weir_delivery::filter::query::{Outline, lacks_zone};
use weir_protocol::ids::TopicPartition;

use super::bar::bar;
use super::histogram::Histogram;
use super::progress::{Progress, has_failure};
use super::reading::Reading;
use super::rows::Table;
use super::selection::{self, Order, carried_to};
use crate::link::Link;
use crate::pages::topics;
use crate::problem::Problem;
use crate::ui::{Command, Page, Tone, figures, parts, text};
use crate::visit::Visit;

/// The most records of one step.
const STEP_ROWS: usize = 50;
/// The time after which a search shows how far it has come.
const SEARCH_TIME: Duration = Duration::from_secs(1);
/// The same without a filter. The rows are then sure to come, so the page waits for them.
const READ_TIME: Duration = Duration::from_secs(5);
/// The largest key or value that the table decodes. The leaders cut larger ones.
const MAX_DECODED_BYTES: u32 = 64 << 10;
/// The records by which the live view may fall behind before it jumps to the end.
const MAX_LIVE_BACKLOG: u64 = 500;
/// An offset from here on was probably meant as milliseconds since 1970: this is a day in 2001.
const MIN_TIME_MS: i64 = 1_000_000_000_000;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let partitions = topics::find(visit).await?.partitions.len();
    let (page, order) = (topics::page(visit, "records"), Order::of(visit)?);
    // The bar stays, so that the user can correct a field.
    let (page, results) = match results(visit, order).await {
        Ok(results) => (page, results),
        Err(problem) => (page.status(problem.status), parts::notice(Tone::Bad, &problem.message, "")),
    };
    Ok(page.content(html! { div.stack { (bar(visit, order, partitions)) (results) } }))
}

async fn results(visit: &Visit, order: Order) -> Result<Html, Problem> {
    let query = Query { cut_bytes: Some(MAX_DECODED_BYTES), ..selection::query(visit, order)? };
    let outline = selection::outline(visit)?;
    let table = Table::of(visit, &outline)?;
    let position = visit.parsed("position", str::parse::<Position>)?;
    let mut reading = Reading::start(visit.client(), &visit.memory, query.clone(), position.as_ref()).await?;
    let start = reading.search.coverage();
    let partitions: Vec<_> =
        start.partitions.iter().map(|it| TopicPartition::new(&*query.topic, it.partition)).collect();
    let has_histogram = position.is_none() && order != Order::Live && start.remaining() > 0 && !has_failure(&start);
    let histogram = OptionFuture::from(has_histogram.then(|| Histogram::estimate(visit, &query, &partitions)));
    let (step, histogram) = join(Step::take(visit, &mut reading.search, &query), histogram).await;
    let Step { found, passed_over, progress, next } = step?;
    progress.gaps().into_iter().for_each(|gap| visit.note_gap(gap));
    let is_full = found.len() == STEP_ROWS;
    let goes_on =
        if order == Order::Live { !reading.search.is_done() } else { !is_full && !has_failure(&progress.step) };
    let omission = (passed_over > 0).then(|| {
        let offsets = figures::counted(passed_over, "offset");
        format!("Skipped {offsets} to keep up. A filter or a partition narrows the view.")
    });
    // The histogram may need the memory of a search.
    drop(reading);
    let histogram = match histogram {
        Some(histogram) => histogram.render(visit, &query, &found).await,
        None => html! {},
    };
    let table = table.render(visit, found, omission).await;
    Ok(html! {
        div #doubt { (doubts(visit, order, query.until, &outline, &progress)) }
        (histogram)
        (table)
        div #nothing { @if progress.found == 0 { (nothing(&query, &outline, &progress)) } }
        div #progress .tools {
            div.buttons {
                @if let Some(next) = next {
                    a #next .button href=(next) data-live[order == Order::Live] data-goes-on[goes_on] { "Continue" }
                }
                p #coverage .muted { (progress.render(&query)) }
            }
            @if order != Order::Live && (progress.found > 0 || !progress.step.is_complete()) { (exports(visit)) }
        }
        (Command::line(&query.arguments()))
    })
}

/// The work of one request.
struct Step {
    /// In the order of the table.
    found: Vec<Found>,
    /// The offsets that the live view has left out after them.
    passed_over: u64,
    progress: Progress,
    next: Option<Link>,
}

impl Step {
    async fn take(visit: &Visit, search: &mut Search, query: &Query) -> Result<Self, Problem> {
        let (start, is_live) = (search.coverage(), query.until.is_none());
        let is_sure = query.filter.is_empty() && !is_live && !has_failure(&start);
        // A live step waits for no new record, so an idle tab holds no memory.
        let wanted = if is_live { STEP_ROWS.min(start.remaining() as usize) } else { STEP_ROWS };
        let mut found = match wanted {
            0 => Vec::new(),
            _ => search.page(wanted, if is_sure { READ_TIME } else { SEARCH_TIME }).await?,
        };
        let (mut coverage, mut position, mut passed_over) = (search.coverage(), search.position(), 0);
        if is_live {
            found.reverse();
            let backlog = coverage.remaining().saturating_mul(coverage.matches) / coverage.searched().max(1);
            if backlog > MAX_LIVE_BACKLOG {
                (passed_over, position) = (coverage.remaining(), search.position_at_end());
                coverage.partitions.iter_mut().for_each(|it| it.remaining.start = it.remaining.end);
            }
        }
        let progress = Progress::after(visit, coverage, passed_over)?;
        let next = progress.carried_by(carried_to(visit, "records").with("position", position));
        Ok(Self { found, passed_over, next: (is_live || !progress.step.is_complete()).then_some(next), progress })
    }
}

/// The reasons why the result may differ from the user's expectation.
fn doubts(visit: &Visit, order: Order, until: Option<Bound>, outline: &Outline, progress: &Progress) -> Html {
    let assumes_utc = outline.assumes_utc || ["from", "until"].iter().any(|it| visit.field(it).is_some_and(lacks_zone));
    let hidden = format!(
        "An open transaction hides {}: its own records and all later ones. The list and the exports lack them until it ends.",
        figures::counted(progress.hidden, "offset")
    );
    let remedy =
        html! { a href=(carried_to(visit, "records").with("uncommitted", "on")) { "Include uncommitted records" } };
    let mistaken_end = match until {
        Some(Bound::Offset(offset @ MIN_TIME_MS..)) => {
            Some(format!("“Before” was taken for an offset. For a time in milliseconds, write @{offset}."))
        }
        _ => None,
    };
    // A live view that advances only waits for the next commit.
    let is_held_up = progress.hidden > 0 && (order != Order::Live || progress.step.searched() == 0);
    html! {
        @for doubt in progress.step.doubts() { (parts::notice(Tone::Warning, &doubt, "")) }
        @if let Some(doubt) = outline.doubt { (parts::notice(Tone::Warning, doubt, "")) }
        @if is_held_up { (parts::notice(Tone::Warning, &hidden, remedy)) }
        @if let Some(hint) = mistaken_end { (parts::notice(Tone::Warning, &hint, "")) }
        @if let Some(remark) = outline.word_remark() { p.muted { (text::plain(&remark)) } }
        @if assumes_utc {
            p.muted { "A time without a zone is taken as UTC. For local time, write it like 2026-01-02T03:04+01:00." }
        }
    }
}

fn exports(visit: &Visit) -> Html {
    let formats = [
        ("jsonl", "JSON lines", "The exact bytes, oldest first; weir produce --records imports them"),
        ("decoded", "Decoded", "JSON lines with keys and values decoded by their schemas or the chosen decoders"),
        ("csv", "CSV", "Decoded and with the columns of this table, for a spreadsheet"),
    ];
    html! {
        div.aside {
            "Export all as"
            @for (format, label, title) in formats {
                a.button.small href=(carried_to(visit, "export").with("format", format)) title=(title) { (label) }
            }
        }
    }
}

fn nothing(query: &Query, outline: &Outline, progress: &Progress) -> Html {
    let write = Command::new("produce").word(&query.topic).option("value", "hello");
    let is_all = query.partitions.is_empty() && (query.from, query.until) == (Bound::Start, Some(Bound::End));
    if query.until.is_none() {
        parts::empty("Waiting for records", "New records appear here, the newest at the top.", write)
    } else if !progress.step.is_complete() {
        parts::empty("Nothing so far", "The search has not covered the whole range yet.", "")
    } else if progress.hidden > 0 {
        parts::empty("Nothing before the open transaction", "The records from its start on were not read.", "")
    } else if let Bound::Offset(offset @ MIN_TIME_MS..) = query.from {
        parts::empty("Nothing from this offset on", &format!("For a time in milliseconds, write @{offset}."), "")
    } else if progress.has_gaps() && (is_all || !query.filter.is_empty()) {
        parts::empty("Nothing found", "Some records were skipped or not decoded, and one of those may match.", "")
    } else if !progress.step.incomparable.is_empty() {
        parts::empty("Nothing found", "Some values could not be compared. Use contains, like or SQL for those.", "")
    } else if outline.is_text {
        let rules =
            r#"The input has no operator, so it was taken for one text. A condition looks like status = "PAID"."#;
        parts::empty("No record matches", rules, "")
    } else if !query.filter.is_empty() {
        let rules = "With =, all of a key or a field must match, in the same case. With contains, a part in any case is \
             enough. A header’s name must always match in case. A field that a record lacks does not take a later schema’s \
             default. Binary data may need a decoder, under “Show”.";
        parts::empty("No record matches", rules, "")
    } else if is_all {
        parts::empty("No records", "The topic has no committed record. This command writes one.", write)
    } else {
        parts::empty("No records in this range", "Widen the range, or choose all partitions.", "")
    }
}
