//! The dead letters of a queue, of a delivery or in a topic, newest first, with their causes.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use maud::{Html, html};
use weir_admin::queues::dead_letters::Owner;
use weir_admin::queues::letter::{DELIVERY, Letter};
use weir_admin::queues::redrive::single::{LetterState, Place};
use weir_admin::search::{Direction, Found, MAX_MEMORY_BYTES, Position, Query, Search};
use weir_delivery::api::letter::{Keeper, Standing, standings};
use weir_protocol::ordered::Ordered;
use weir_protocol::share::dead_letter;

use super::{CUT_BYTES, cells, dead_letter_topic, find};
use crate::pages::{groups, records, topics};
use crate::problem::Problem;
use crate::ui::{Column, Command, Listing, Page, figures, parts, text};
use crate::visit::Visit;

const LETTERS_PER_PAGE: usize = 50;
/// Most buttons that redrive.
const MAX_BUTTONS: usize = 4;
const MAX_CAUSE_BYTES: usize = 300;
const PATIENCE: Duration = Duration::from_secs(2);

struct Row<'a> {
    found: &'a Found,
    /// `None` if its headers were cut before those of a letter.
    letter: Option<Letter<'a>>,
    standing: Option<Standing<'a>>,
    preview: Html,
}

pub(crate) async fn of_queue(visit: &Visit) -> Result<Page, Problem> {
    let queue = find(visit).await?.group;
    let page = groups::page(visit, &queue, "dead-letters");
    let Some(topic) = dead_letter_topic(visit, &queue).await? else {
        let command =
            Command::new("queue create").word(&queue.name).option("dead-letter-topic", format!("dlq.{}", queue.name));
        return Ok(page.content(parts::empty(
            "No dead-letter topic",
            "This queue drops the records that are rejected or reach the delivery limit.",
            command,
        )));
    };
    let mut query = Query::new(&topic);
    query.filter.headers.push(format!("{}={}", dead_letter::GROUP, queue.name).parse().map_err(Problem::input)?);
    let explanation = "A record comes here when a consumer rejects it, or after its last delivery.";
    Ok(page.content(letters(visit, query, explanation).await?))
}

pub(crate) async fn in_topic(visit: &Visit) -> Result<Page, Problem> {
    topics::find(visit).await?;
    if let Some(name) = visit.field("delivery") {
        return of_delivery(visit, name).await;
    }
    let explanation = "Dead letters are recognised by the headers of a queue, of Spring for Apache Kafka, or of Kafka \
                       Connect with errors.deadletterqueue.context.headers.enable.";
    let content = letters(visit, Query::new(visit.name("topic")), explanation).await?;
    Ok(topics::page(visit, "dead-letters").content(content))
}

async fn of_delivery(visit: &Visit, name: &str) -> Result<Page, Problem> {
    let mut query = Query::new(visit.name("topic"));
    query.filter.headers.push(format!("{DELIVERY}={name}").parse().map_err(Problem::input)?);
    let content = letters(visit, query, "A record comes here when the delivery cannot deliver it.").await?;
    let deliveries = visit.link("deliveries");
    Ok(Page::new("Dead letters")
        .below("Deliveries", deliveries.clone())
        .below(name, deliveries.join(name))
        .content(content))
}

async fn letters(visit: &Visit, query: Query, explanation: &str) -> Result<Html, Problem> {
    let (topic, _memory) = (&query.topic.clone(), visit.memory.charge(MAX_MEMORY_BYTES)?);
    let query = Query { direction: Direction::NewestFirst, cut_bytes: Some(CUT_BYTES), ..query };
    let position = visit.parsed("continue", str::parse::<Position>)?;
    let mut search = Search::start(visit.client(), query, position.as_ref()).await?;
    let all = search.page(LETTERS_PER_PAGE, PATIENCE).await?;
    search.coverage().gaps().into_iter().for_each(|gap| visit.note_gap(gap));
    let mut stored = Vec::new();
    for found in &all {
        stored.push((found.partition, &found.record));
    }
    let standings = standings(&visit.admin(), topic, &stored).await;
    let previews = previews(visit, topic, &all).await;
    let rows: Vec<_> = (all.iter().zip(standings).zip(previews))
        .map(|((found, standing), preview)| Row { found, letter: Letter::of(&found.record), standing, preview })
        .filter(|row| row.letter.is_some() || may_lack_headers(row.found))
        .collect();
    let keepers =
        rows.iter().filter_map(|row| row.standing.filter(|it| it.state.is_some())).map(|it| it.keeper).into_set();
    let tools = html! {
        span.muted {
            "Newest first, from the topic " (parts::named(visit.link("topics"), topic))
            ". A record that fails again gets a new letter."
        }
        div.buttons { @for keeper in keepers.into_iter().take(MAX_BUTTONS) { (button(visit, topic, keeper)) } }
    };
    let none = if search.is_done() && position.is_none() && search.coverage().gaps().is_empty() {
        "No dead letters"
    } else {
        "No dead letters in this part of the topic"
    };
    Ok(html! {
        (listing(visit, topic, &rows).tools(tools).empty(parts::empty(none, explanation, "")))
        @if !search.is_done() {
            div.pages { a.button.small href=(visit.here().with("continue", search.position())) { "Older" } }
        }
    })
}

/// Decodes each value with the schemas of the topic that it was written for. In another context, its id means another schema.
async fn previews(visit: &Visit, topic: &str, all: &[Found]) -> Vec<Html> {
    let mut runs = Vec::new();
    for run in all.chunk_by(|a, b| origin_topic(a) == origin_topic(b)) {
        runs.push(records::previews(visit, origin_topic(&run[0]).unwrap_or(topic), run));
    }
    join_all(runs).await.into_iter().flatten().collect()
}

fn origin_topic(found: &Found) -> Option<&str> {
    Letter::of(&found.record)?.topic()
}

/// A record also counts as cut for a long key or value. It loses headers only when they have used up their own room.
fn may_lack_headers(found: &Found) -> bool {
    let sizes = found.record.headers.iter().map(|(name, value)| 1 + name.len() + value.as_ref().map_or(0, Bytes::len));
    found.is_cut && sizes.sum::<usize>() > CUT_BYTES as usize / 2
}

fn button(visit: &Visit, topic: &str, keeper: Keeper<'_>) -> Html {
    let (label, link) = match keeper {
        Keeper::Delivery(name) => (format!("delivery {name}"), visit.link("deliveries").join(name).join("redrive")),
        Keeper::Bookmark(Owner::Queue(queue)) => (queue.to_owned(), visit.link("queues").join(queue).join("redrive")),
        Keeper::Bookmark(Owner::Topic(to)) => {
            (to.to_owned(), visit.link("topics").join(topic).join("redrive").with("to", to))
        }
    };
    html! { @if cells::can_settle(visit, keeper) { a.button href=(link) { "Redrive to " (text::plain(&label)) } } }
}

fn listing<'a, 'r>(visit: &'a Visit, topic: &'a str, rows: &'a [Row<'r>]) -> Listing<'a, Row<'r>> {
    let time = move |row: &Row<'r>| {
        html! { a href=(cells::link(visit, topic, row.place())) { (figures::ago(row.found.record.timestamp)) } }
    };
    // Kafka Connect gives a letter the timestamp of its record, not that of the failure.
    Listing::new(visit, "letters", rows)
        .column(Column::text("Timestamp", time))
        .column(Column::text("Cause", Row::cause))
        .column(Column::text("From", move |row: &Row<'r>| cells::origin(visit, row.letter.as_ref())).minor())
        .column(Column::text("Value", Row::value))
        .column(Column::text("State", |row: &Row<'r>| cells::state(row.standing.and_then(|it| it.state))))
        .column(Column::text("", move |row: &Row<'r>| row.actions(visit, topic)))
}

impl Row<'_> {
    fn place(&self) -> Place {
        Place { partition: self.found.partition, offset: self.found.record.offset }
    }

    fn value(&self) -> Html {
        if self.letter.as_ref().is_some_and(|it| !it.has_copy()) {
            return html! { span.muted { "no copy" } };
        }
        self.preview.clone()
    }

    fn cause(&self) -> Html {
        let Some(letter) = &self.letter else {
            return html! { span.muted { "Its headers are too large for this list. Its page has the cause." } };
        };
        html! {
            bdi { (text::line(letter.cause().unwrap_or(figures::NONE.as_bytes()), MAX_CAUSE_BYTES)) }
            @if let Some(count) = letter.deliveries() {
                small.muted { "after " (figures::counted(count, "attempt")) }
            }
        }
    }

    fn actions(&self, visit: &Visit, topic: &str) -> Html {
        let is_offered =
            self.standing.is_some_and(|it| it.state == Some(LetterState::Dead) && cells::can_settle(visit, it.keeper));
        let page = cells::link(visit, topic, self.place());
        html! {
            @if is_offered {
                a.button.small href=(page.clone().join("retry")) { "Retry" } " "
                a.button.small href=(page.join("discard")) { "Discard" }
            }
        }
    }
}
