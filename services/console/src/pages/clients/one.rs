//! The clients with one user and client id, which is the pair that a quota names: their topics, brokers and refusals.

use maud::{Html, html};
use weir_admin::access::users::user_text;
use weir_admin::clients::{clients_of_cluster, refusals_of_cluster};
use weir_client::host::Resource;
use weir_private::clients::{Client, Flow, Flows, ListClients};
use weir_private::refusals::ListRefusals;
use weir_protocol::acl::Operation;
use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;
use weir_protocol::quota::QuotaKey;

use super::{RECORDS_NOTE, cells, list, omissions, refusals};
use crate::pages::cluster::roster;
use crate::problem::Problem;
use crate::ui::figures::{self, or_none};
use crate::ui::{Column, Command, Listing, Page, Tone, parts, text};
use crate::visit::Visit;

/// A client as one broker sees it.
type AtBroker = (BrokerId, Client);

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let (user, id) = (visit.name("user"), visit.name("client"));
    let question =
        ListClients { user: Some(user.into()), client_id: Some(id.into()), with_internal: true, ..Default::default() };
    let (answers, refused) =
        tokio::join!(visit.ask_all("clients", &question), visit.ask_all("refusals", &ListRefusals::ALL));
    let answers = answers?;
    let at_brokers = answers.iter().flat_map(|(broker, answer)| answer.clients.iter().map(|it| (*broker, it.clone())));
    let at_brokers = Vec::from_iter(at_brokers);
    let all = clients_of_cluster(answers.into_values());
    let mut refused = refusals_of_cluster(refused?.into_values()).refusals;
    refused.retain(|it| it.user == question.user && it.client_id.as_deref().unwrap_or_default() == id);
    if all.clients.is_empty() && refused.is_empty() {
        return Err(Problem::not_found("No broker that answers has such a client, or you may not see it."));
    }
    let limits = all.clients.iter().flat_map(|it| &it.throttled_by).into_set();
    let quota = visit.link("new-quota").with("for-user", user_text(user)).with("for-client-id", id);
    let page = Page::new(cells::label(id))
        .below("Clients", visit.link("clients"))
        .remark(html! { "of the user " (text::name(user)) })
        .button(visit.can_change(Operation::AlterConfigs, Resource::Cluster), "Set a quota", quota);
    Ok(page.refreshed().content(html! {
        @for limit in limits { (throttle(visit, limit)) }
        (list::stats(&all.clients, all.other_connections))
        (topics(visit, "Writes", "writes", all.clients.iter().map(|it| &it.writes)))
        (topics(visit, "Reads", "reads", all.clients.iter().map(|it| &it.reads)))
        @if all.clients.iter().any(|it| !it.writes.is_empty() || !it.reads.is_empty()) { p.muted { (RECORDS_NOTE) } }
        (parts::section("Connections", connections(visit, &at_brokers)))
        @if !refused.is_empty() { (parts::section("Refusals", refusals::listing(visit, &refused))) }
        (omissions(&all))
    }))
}

fn throttle(visit: &Visit, limit: &str) -> Html {
    let next = html! {
        @if QuotaKey::from_name(limit).is_none() {
            (Command::new("cluster usage"))
        } @else if visit.caller.may(Operation::DescribeConfigs, Resource::Cluster) {
            a href=(visit.link("quotas").with("q", limit)) { "Show the quotas" }
        }
    };
    parts::notice(Tone::Warning, &format!("This client has lately been throttled by {limit}."), next)
}

fn topics<'a>(visit: &Visit, title: &str, name: &'static str, of_clients: impl Iterator<Item = &'a Flows>) -> Html {
    let mut flows = Flows::default();
    flows.extend(of_clients.flat_map(Flows::ranked).cloned());
    let rows = flows.ranked();
    let topic = |flow: &&Flow| match &flow.topic {
        Some(topic) => parts::named(visit.link("topics"), topic),
        None => html! { span.muted { "Other topics" } },
    };
    let listing = Listing::new(visit, name, &rows).column(Column::text("Topic", topic));
    html! { @if !rows.is_empty() { (parts::section(title, cells::with_flow(listing, |flow| Flow::clone(flow)))) } }
}

fn connections<'a>(visit: &'a Visit, rows: &'a [AtBroker]) -> Listing<'a, AtBroker> {
    let listener = |(_, it): &AtBroker| or_none(it.identity.listener.as_deref().map(text::name));
    Listing::new(visit, "connections", rows)
        .column(Column::text("Broker", |(id, _): &AtBroker| roster::link(visit, *id, &id.to_string())))
        .column(Column::text("Host", |(_, it): &AtBroker| html! { (it.identity.host) (cells::badges(it)) }))
        .column(Column::text("Library", |(_, it): &AtBroker| cells::library(it)))
        .column(Column::text("Listener", listener).minor())
        .column(Column::text("Acks", |(_, it): &AtBroker| cells::acks(it)).minor())
        .column(Column::number("Open", |(_, it): &AtBroker| it.connections))
        .column(Column::number("Requests/s", |(_, it): &AtBroker| figures::rough(it.requests_per_second)).minor())
        .column(Column::number("Since", |(_, it): &AtBroker| figures::ago(it.since_ms)).minor())
        .column(Column::number("Last request", |(_, it): &AtBroker| figures::ago(it.last_request_ms)))
}
