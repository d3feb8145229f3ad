//! The unfinished transactions, oldest first.

use maud::ToHtml;
use weir_client::TransactionDescription as Transaction;
use weir_private::groups::TopicLag;
use weir_protocol::ordered::Ordered;

use super::{open_ms, readers, state, topics_of};
use crate::pages::groups::{cells, lookup};
use crate::problem::Problem;
use crate::ui::figures::{self, or_none};
use crate::ui::{Column, Command, Listing, Page, parts, text};
use crate::visit::Visit;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let admin = visit.admin();
    let (open, cluster) = tokio::join!(lookup::transactions(visit), admin.describe_cluster());
    for down in cluster.iter().flat_map(|it| &it.brokers).filter(|it| it.is_fenced) {
        let id = down.broker_id.0;
        visit.note_gap(format!(
            "This page lacks the transactions of broker {id} that no other has taken over: it is down."
        ));
    }
    let topics = open.iter().flat_map(topics_of).into_set();
    let groups = readers(visit, &topics).await;
    let topics =
        |it: &Transaction| cells::few(topics_of(it).iter().map(|topic| parts::named(visit.link("topics"), topic)));
    let behind = |transaction: &Transaction| {
        let topics = topics_of(transaction);
        let is_behind = |lag: &TopicLag| lag.records != Some(0) && topics.contains(lag.topic.as_str());
        let behind: Vec<_> = groups.iter().filter(|group| group.topics.iter().any(is_behind)).collect();
        cells::few(behind.into_iter().map(|group| cells::name(visit, group)))
    };
    let client = |it: &Transaction| or_none(it.client.as_deref().map(text::name));
    let listing = Listing::new(visit, "transactions", &open)
        .column(Column::text("Transactional id", |it: &Transaction| parts::named(visit.link("transactions"), &it.id)))
        .column(Column::text("State", state).minor())
        .column(Column::text("Client", client).minor())
        .column(Column::text("Topics", topics).minor())
        .column(Column::text("May block", behind))
        .column(Column::number("Open for", |it| cells::span(open_ms(it))))
        .filter(|it| {
            format!("{} {} {}", it.id, it.client.as_deref().unwrap_or(""), Vec::from_iter(topics_of(it)).join(" "))
        })
        .empty(parts::empty(
            "No open transactions to show",
            "Consumers with read_committed stop at an open transaction. This command also lists the idle producers.",
            Command::new("transaction list").flag("all"),
        ));
    Ok(Page::new("Transactions").remark(figures::count(open.len())).refreshed().content(listing.to_html()))
}
