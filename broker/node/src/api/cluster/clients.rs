//! Weir's own API about the clients of this broker. `roster` gathers their connections.
//!
//! Describe on the cluster shows all clients. Any other asker sees those of its own user. A topic is named only to an asker
//! that may describe it.

use weir_broker::api::cluster::roster;
use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::net::{Dispatch, Response};
use weir_broker::security::{Operation, Resource};
use weir_private::clients::{Census, Client, Clients, ListClients, MAX_CLIENTS, MAX_WORDS};
use weir_private::{Outcome, Refused};
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;

/// The most topics in an answer, in each direction. The clients share them evenly.
const MAX_TOPICS: usize = 4 * MAX_CLIENTS;

pub(in crate::api) fn handle(call: PrivateCall) -> Dispatch {
    let Some(question) = call.question::<ListClients>() else { return refuse_private(&call.connection) };
    Dispatch::Waiting(Box::pin(async move {
        let is_own_only = !sees_all(&call);
        let census = count(&call, &question, is_own_only).await;
        // Sorting and encoding thousands of clients would hold up the other connections of this thread.
        let body = tokio::task::spawn_blocking(move || {
            let outcome: Outcome<ListClients> = census.map(|census| answer(census, &question, is_own_only));
            serde_json::to_vec(&outcome)
        });
        match body.await {
            Ok(Ok(body)) => Response::private(call.request.correlation_id, body.into()),
            _ => Response::close(),
        }
    }))
}

/// Whether the asker may see the clients of other users. The audit log hears only of a yes: a no refuses nothing.
pub(in crate::api) fn sees_all(call: &PrivateCall) -> bool {
    call.allows(Operation::Describe, Resource::Cluster) && call.authorise(Operation::Describe).is_ok()
}

async fn count(call: &PrivateCall, question: &ListClients, is_own_only: bool) -> Result<Census, Refused> {
    if question.words.len() > MAX_WORDS {
        let message = format!("a filter has {MAX_WORDS} words at most");
        return Err(Refused { code: ErrorCode::InvalidRequest, message });
    }
    if let Some(topic) = &question.topic {
        call.authorise_on(Operation::Describe, Resource::Topic(topic))?;
    }
    let is_wanted = |Client { identity, .. }: &Client| {
        (!is_own_only || identity.user == call.connection.state.session.principal().name())
            && (!identity.kind.is_internal() || question.with_internal)
            && question.user.as_ref().is_none_or(|user| *user == identity.user)
            && question.client_id.as_ref().is_none_or(|id| *id == identity.client_id)
    };
    let narrowed = |mut client: Client| {
        for flows in [&mut client.writes, &mut client.reads] {
            match &question.topic {
                Some(topic) => flows.narrow_to(topic),
                None => flows.hide_unless(|topic| call.allows(Operation::Describe, Resource::Topic(topic))),
            }
        }
        (question.topic.is_none() || !client.writes.is_empty() || !client.reads.is_empty()).then_some(client)
    };
    let mut census = Census::default();
    let mut take = |clients: Vec<Client>| census.extend(clients.into_iter().filter(is_wanted).filter_map(narrowed));
    // In this order, a connection that closes meanwhile is not counted twice.
    let departed = call.broker.clients.departed.lock().list(now_ms());
    take(departed);
    roster::gather(&call.broker, take).await?;
    Ok(census)
}

fn answer(census: Census, question: &ListClients, is_own_only: bool) -> Clients {
    let mut clients = census.ranked();
    let wanted = Vec::from_iter(question.words.iter().map(|word| word.to_lowercase()));
    if !wanted.is_empty() {
        clients.retain(|client| {
            let words = client.words().to_lowercase();
            wanted.iter().all(|word| words.contains(word))
        });
    }
    let other_connections = clients.drain(clients.len().min(MAX_CLIENTS)..).map(|it| it.connections).sum();
    let topics = MAX_TOPICS / clients.len().max(1);
    clients.iter_mut().flat_map(|it| [&mut it.writes, &mut it.reads]).for_each(|flows| flows.cut_to(topics));
    Clients { clients, other_connections, is_own_only }
}
