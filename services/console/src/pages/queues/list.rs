//! All queues, with their records in numbers.

use maud::html;
use weir_admin::groups::omitted;
use weir_private::groups::{Group, Groups};

use super::overview::COUNTING;
use super::{sum, waiting};
use crate::pages::groups::{cells, list, lookup};
use crate::problem::Problem;
use crate::ui::{Column, Command, Listing, Page, figures, parts};
use crate::visit::Visit;

const FAILURES: &str =
    "A reset of offsets restarts the count of failed records. A queue’s page counts its dead letters.";

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let listed = lookup::ask(visit, &Groups { only_queues: true, ..Groups::default() }).await?;
    let mut queues = listed.groups;
    queues.retain(Group::is_queue);
    let listing = Listing::new(visit, "queues", &queues)
        .column(Column::text("Queue", |it| cells::name(visit, it)))
        .column(Column::text("Topics", |it| cells::topics(visit, it)).minor())
        .column(Column::number("Consumers", |it: &Group| figures::count(it.members)).sorted_by(|it| it.members))
        .column(counts("Waiting", waiting))
        .column(counts("Held", |queue| sum(queue, |it| it.held)).minor())
        .column(counts("Delayed", |queue| sum(queue, |it| it.delayed)).minor())
        .column(counts("Failed since reset", |queue| sum(queue, |it| it.given_up)).minor())
        .column(Column::number("Time lag", cells::time_lag).sorted_by(Group::age_ms))
        .filter(list::words)
        .empty(parts::empty(
            "No queues to show",
            "A queue hands each record to one consumer, tries it again, and keeps those that fail as dead letters. \
             Only those that you may see appear here.",
            Command::new("queue create").word("jobs"),
        ));
    let listing = if listed.is_complete { listing } else { listing.empty(list::unknown_groups()) };
    let content = html! { (listing) @if !queues.is_empty() { small { (COUNTING) " " (FAILURES) } } };
    let count = figures::or_none(listed.is_complete.then(|| figures::count(queues.len())));
    Ok(Page::new("Queues").remark(count).refreshed().content(content))
}

fn counts<'a>(title: &'static str, count: fn(&Group) -> Option<u64>) -> Column<'a, Group> {
    Column::number(title, move |queue: &Group| cells::bounded_count(count(queue), omitted::in_group(queue)))
        .sorted_by(count)
}
