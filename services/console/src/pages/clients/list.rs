//! All clients, each with its connections to all brokers.

use maud::{Html, html};
use weir_admin::clients::clients_of_cluster;
use weir_private::clients::{Client, Flows, ListClients};

use super::{cells, none_connected, omissions, page};
use crate::problem::Problem;
use crate::ui::{Column, Command, Page, figures, parts};
use crate::visit::Visit;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let (filter, with_internal) = (visit.field("q").unwrap_or_default(), visit.field("internal").is_some());
    let words = filter.split_whitespace().map(str::to_owned).collect();
    let question = ListClients { words, with_internal, ..ListClients::default() };
    let all = clients_of_cluster(visit.ask_all("clients", &question).await?.into_values());
    let command = question.words.iter().fold(Command::new("client list"), Command::word);
    let kinds = [
        ("Applications", visit.here().without("internal"), !with_internal),
        ("With nodes and console", visit.here().with("internal", "yes"), with_internal),
    ];
    let connections = |it: &Client| html! { (it.connections) small { "first " (figures::ago(it.since_ms)) } };
    let listing = cells::listing(visit, "clients", &all.clients)
        .column(traffic(visit, "Writes", |it| &it.writes))
        .column(traffic(visit, "Reads", |it| &it.reads))
        .column(Column::text("Acks", cells::acks).sorted_by(|it| it.acks).minor())
        .column(Column::number("Connections", connections).sorted_by(|it| it.connections).minor())
        // The brokers have applied the filter, also to the clients and topics that their answers leave out.
        .filter(|_| filter.to_owned())
        .tools(parts::choices("Kinds of clients", kinds))
        .empty(parts::empty(
            &none_connected(&all, "application"),
            "Producers and consumers appear here with their first request, and need no setting for it.",
            Command::new("produce").word("greetings").flag("create").input("hello"),
        ));
    Ok(page(visit, "Connected").content(html! {
        @if !all.clients.is_empty() { (stats(&all.clients, all.other_connections)) }
        (listing)
        (omissions(&all))
        (if with_internal { command.flag("internal") } else { command })
    }))
}

/// The sums over some clients.
pub(super) fn stats(clients: &[Client], other_connections: u64) -> Html {
    let connections = other_connections + clients.iter().map(|it| it.connections).sum::<u64>();
    let requests = figures::rough(clients.iter().map(|it| it.requests_per_second).sum());
    let throttled = clients.iter().filter(|it| !it.throttled_by.is_empty()).count();
    let bounded = |figure: String| if other_connections > 0 { format!("≥ {figure}") } else { figure };
    let rate = |label, flows: fn(&Client) -> &Flows| {
        let totals = || clients.iter().map(|client| flows(client).total());
        let bytes = figures::byte_rate(totals().map(|it| it.bytes_per_second as f64).sum());
        parts::stat(
            label,
            bounded(bytes),
            bounded(figures::rough(totals().map(|it| it.records_per_second).sum())) + " records/s",
        )
    };
    html! {
        dl.stats {
            (parts::stat("Connections", figures::count(connections), bounded(requests) + " requests/s"))
            (rate("Writing", |it| &it.writes))
            (rate("Reading", |it| &it.reads))
            (parts::stat("Throttled", bounded(figures::count(throttled)), "by a quota or a limit"))
        }
    }
}

/// The rate of all topics, above the name of the busiest.
fn traffic<'a>(visit: &'a Visit, title: &'static str, flows: fn(&Client) -> &Flows) -> Column<'a, Client> {
    let rate = move |client: &Client| flows(client).total().bytes_per_second;
    let cell = move |client: &Client| {
        let ranked = flows(client).ranked();
        html! {
            @if ranked.is_empty() { (figures::NONE) } @else { (figures::byte_rate(rate(client) as f64)) }
            @if let Some(topic) = ranked.first().and_then(|flow| flow.topic.as_ref()) {
                small { (parts::named(visit.link("topics"), topic)) @if ranked.len() > 1 { " and others" } }
            }
        }
    };
    Column::number(title, cell).sorted_by(rate)
}
