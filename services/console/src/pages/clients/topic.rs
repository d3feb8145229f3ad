//! The clients that write and read one topic.

use maud::{Html, html};
use weir_admin::clients::clients_of_cluster;
use weir_private::clients::ListClients;

use super::{RECORDS_NOTE, cells, none_connected, omissions};
use crate::ui::{Column, Command, parts};
use crate::visit::Visit;

/// Two sections for the page of a topic.
pub(crate) async fn of_topic(visit: &Visit, topic: &str) -> Html {
    let question = ListClients { topic: Some(topic.to_owned()), with_internal: true, ..ListClients::default() };
    let Some(answers) = visit.optional("clients", visit.ask_all("clients", &question).await) else { return html! {} };
    let all = clients_of_cluster(answers.into_values());
    let writers = Vec::from_iter(all.clients.iter().filter(|it| !it.writes.is_empty()).cloned());
    let readers = Vec::from_iter(all.clients.iter().filter(|it| !it.reads.is_empty()).cloned());
    let writers = cells::listing(visit, "writers", &writers).column(Column::text("Acks", cells::acks).minor());
    let writers = cells::with_flow(writers, |it| it.writes.total()).empty(parts::empty(
        &none_connected(&all, "writer"),
        "A producer appears here with its first record, and stays for a while after it has left.",
        Command::new("produce").word(topic).input("hello"),
    ));
    let readers = cells::with_flow(cells::listing(visit, "readers", &readers), |it| it.reads.total());
    let readers = readers.empty(parts::empty(
        &none_connected(&all, "reader"),
        "A consumer appears here with its first fetch, whether or not it has a group.",
        Command::new("consume").word(topic).option("from", "earliest"),
    ));
    let notes = html! { @if !all.clients.is_empty() { p.muted { (RECORDS_NOTE) } } (omissions(&all)) };
    html! { (parts::section("Writers", writers)) (parts::section("Readers", html! { (readers) (notes) })) }
}
