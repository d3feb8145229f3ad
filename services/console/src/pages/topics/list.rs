//! All topics that the user may describe. The number of requests does not grow with the number of topics.

use std::cmp::Reverse;

use futures_util::future::join;
use maud::{Html, html};
use weir_admin::brokers::{self, Unanswered};
use weir_private::history::Rates;
use weir_private::topics::{State, Topic, Topics, merge};

use super::readers::Readers;
use super::sums::{Sums, bounded};
use super::{badges, marks};
use crate::pages::groups::cells;
use crate::pages::history;
use crate::problem::Problem;
use crate::ui::figures::{self, NONE};
use crate::ui::{Column, Command, Listing, Page, parts};
use crate::visit::Visit;

struct Row {
    topic: Topic,
    rates: Rates,
    /// Whether a broker that is not fenced has not answered. No state shows which topics it has.
    lacks_answer: bool,
}

impl Row {
    fn sums(&self) -> Sums<'_> {
        Sums {
            topic: &self.topic,
            may_lack_leader: self.lacks_answer || self.topic.state == State::Offline,
            // A replica that is out of sync may be on a broker that is down, which reports no size.
            may_lack_replica: self.lacks_answer || self.topic.state >= State::UnderReplicated,
        }
    }
}

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let (asked, rates) = join(brokers::ask_all(visit.client(), &Topics::default()), history::topic_rates(visit)).await;
    let asked = asked?;
    let lacks_answer = asked.missing.values().any(|cause| !matches!(cause, Unanswered::Down));
    let answers = visit.note_missing("partitions", asked)?;
    let shows_internal = visit.field("show") == Some("internal");
    let topics = answers.into_values().flat_map(|answer| answer.topics).filter(|it| it.is_internal == shows_internal);
    let row = |topic: Topic| Row { rates: rates.get(&*topic.name).copied().unwrap_or_default(), topic, lacks_answer };
    let mut rows: Vec<_> = merge(topics).into_iter().map(row).collect();
    // Trouble comes first, and a move is none.
    rows.sort_by_key(|it| Reverse(it.topic.state.max(State::Moving)));

    // Lag is the costly figure, so only the topics on this page get it, unless it decides which those are.
    let is_by_lag = matches!(visit.field("topics.sort"), Some("lag" | "-lag"));
    let shown =
        || listing(visit, &rows, &Readers::default()).shown().iter().map(|it| it.topic.name.to_string()).collect();
    let readers = Readers::ask(visit, (!is_by_lag).then(shown)).await;

    let choices = [
        ("Regular", visit.link("topics"), !shows_internal),
        ("Internal", visit.link("topics").with("show", "internal"), shows_internal),
    ];
    let listing = listing(visit, &rows, &readers).tools(parts::choices("Kinds of topics", choices));
    let partitions = figures::counted(rows.iter().map(|it| it.topic.partitions).sum::<usize>(), "partition");
    let size = figures::bytes(rows.iter().map(|it| it.topic.disk_bytes).sum());
    let size = bounded(size, lacks_answer || rows.iter().any(|it| it.sums().may_lack_replica));
    let topics = bounded(figures::counted(rows.len(), "topic"), lacks_answer);
    Ok(Page::new("Topics")
        .remark(format!("{topics} · {} · {size} on disk", bounded(partitions, lacks_answer)))
        .button(!visit.frame.is_read_only, "Create a topic", visit.link("new-topic"))
        .refreshed()
        .content(listing.empty(empty(shows_internal))))
}

fn empty(shows_internal: bool) -> Html {
    if shows_internal {
        return parts::empty(
            "No internal topics to show",
            "They come with the first group, transaction or schema.",
            "",
        );
    }
    let explanation = "A topic is a log of records. Each topic that you may describe appears here.";
    parts::empty("No topics to show", explanation, Command::new("topic create").word("orders"))
}

fn listing<'a>(visit: &'a Visit, rows: &'a [Row], readers: &'a Readers) -> Listing<'a, Row> {
    let name = |it: &Row| html! { (parts::named(visit.link("topics"), &it.topic.name)) (badges(&it.topic)) };
    let groups = |it: &Row| {
        html! {
            @if let [first, others @ ..] = readers.of(&it.topic.name) {
                (first.link(visit))
                @if !others.is_empty() { span.muted { " +" (others.len()) } }
            } @else {
                span.muted { (NONE) }
            }
        }
    };
    let lag = move |it: &Row| readers.of(&it.topic.name).first().and_then(|slowest| slowest.lag);
    let is_lower_bound = move |it: &Row| readers.of(&it.topic.name).iter().any(|reader| reader.is_lower_bound);
    let rate = |bytes| figures::byte_rate(bytes as f64);
    let has_bucket = rows.iter().any(|it| it.topic.is_tiered);
    Listing::new(visit, "topics", rows)
        .filter(|it| marks(&it.topic).fold(it.topic.name.to_string(), |words, (_, word)| words + " " + word))
        .column(Column::text("Topic", name).sorted_by(|it| it.topic.name.clone()))
        .column(figure("Partitions", |it| it.topic.partitions as u64, figures::count).minor())
        .column(figure("Replicas", |it| it.topic.replicas as u64, figures::count).minor())
        .column(figure("In", |it| it.rates.bytes_in.ceil() as u64, rate))
        .column(figure("Out", |it| it.rates.bytes_out.ceil() as u64, rate).minor())
        .column(sum("Offset count", |it| it.topic.offsets, |it| it.sums().offset_count()).minor())
        .column(sum("On disk", |it| it.topic.disk_bytes, |it| it.sums().disk_size()))
        .column_if(has_bucket, sum("In bucket", |it| it.topic.bucket_bytes, |it| it.sums().bucket_size()).minor())
        .column(Column::text("Readers", groups).minor())
        .column(Column::number("Lag", move |it| cells::bounded_count(lag(it), is_lower_bound(it))).sorted_by(lag))
}

/// A column whose zeros recede.
fn figure<'a>(title: &'static str, value: fn(&Row) -> u64, text: fn(u64) -> String) -> Column<'a, Row> {
    let cell = move |row: &Row| html! { @if value(row) == 0 { span.muted { (text(0)) } } @else { (text(value(row))) } };
    Column::number(title, cell).sorted_by(value)
}

/// The same for a sum over brokers, which may be a lower bound.
fn sum<'a>(title: &'static str, value: fn(&Row) -> u64, text: fn(&Row) -> String) -> Column<'a, Row> {
    let cell = move |row: &Row| html! { span class=[(value(row) == 0).then_some("muted")] { (text(row)) } };
    Column::number(title, cell).sorted_by(value)
}
