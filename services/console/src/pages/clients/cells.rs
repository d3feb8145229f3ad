//! The columns that several tables of clients have.

use maud::{Html, html};
use weir_admin::clients::acks_word;
use weir_private::clients::{Client, Flow, Kind};

use crate::ui::figures::{self, or_none};
use crate::ui::{Column, Listing, Tone, parts, text};
use crate::visit::Visit;

/// A client id, which may be empty.
pub(super) fn label(client_id: &str) -> &str {
    if client_id.is_empty() { "(no client id)" } else { client_id }
}

/// A table that begins with the identity of each client.
pub(super) fn listing<'a>(visit: &'a Visit, name: &'static str, clients: &'a [Client]) -> Listing<'a, Client> {
    let link = move |client: &Client| {
        let (user, id) = (&client.identity.user, &client.identity.client_id);
        html! { a href=(visit.link("clients").join(user).join(id)) { (text::name(label(id))) } (badges(client)) }
    };
    let user = |it: &Client| html! { (text::name(&it.identity.user)) small { (it.identity.host) } };
    Listing::new(visit, name, clients)
        .column(Column::text("Client", link).sorted_by(|it| it.identity.client_id.clone()))
        .column(Column::text("User", user).sorted_by(|it| (it.identity.user.clone(), it.identity.host)))
        .column(Column::text("Library", library).sorted_by(|it| it.identity.library.clone()).minor())
}

pub(super) fn badges(client: &Client) -> Html {
    let kind = match client.identity.kind {
        Kind::Kafka => None,
        Kind::Http => Some("HTTP"),
        Kind::Console => Some("console"),
        Kind::Delivery => Some("delivery"),
        Kind::Node => Some("node"),
    };
    html! {
        @if let Some(kind) = kind { " " (parts::badge(Tone::Plain, kind)) }
        @if client.connections == 0 { " " (parts::badge(Tone::Plain, "left")) }
        @for limit in &client.throttled_by { small { (parts::badge(Tone::Warning, &format!("throttled by {limit}"))) } }
    }
}

pub(super) fn library(client: &Client) -> Html {
    match client.identity.library.as_deref().and_then(|library| library.split_once(' ')) {
        Some((name, version)) => html! { (text::name(name)) small { (text::name(version)) } },
        None => html! { (figures::NONE) },
    }
}

pub(super) fn acks(client: &Client) -> String {
    client.acks.map_or_else(|| figures::NONE.to_owned(), acks_word)
}

/// Adds the figures of each row's `flow`.
pub(super) fn with_flow<'a, R>(listing: Listing<'a, R>, flow: impl Fn(&R) -> Flow + Copy + 'a) -> Listing<'a, R> {
    let last = move |row: &R| or_none(flow(row).last_record_ms.map(figures::ago));
    let rate = move |row: &R| flow(row).bytes_per_second;
    listing
        .column(Column::number("Rate", move |row| figures::byte_rate(rate(row) as f64)).sorted_by(rate))
        .column(Column::number("Records/s", move |row| figures::rough(flow(row).records_per_second)).minor())
        .column(Column::number("Records", move |row| figures::count(flow(row).records)).minor())
        .column(Column::number("Last record", last))
}
