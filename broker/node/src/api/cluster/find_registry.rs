//! Weir's own API by which commands find the schema registry. Like the brokers' addresses, its URL needs no right.

use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::net::Dispatch;
use weir_private::registry::{FindRegistry, Registry};
use weir_private::{Outcome, Refused};
use weir_protocol::error_code::ErrorCode;

pub(in crate::api) fn handle(call: PrivateCall) -> Dispatch {
    let Some(FindRegistry {}) = call.question() else { return refuse_private(&call.connection) };
    Dispatch::Waiting(Box::pin(async move { call.answer::<FindRegistry>(find(&call)) }))
}

fn find(call: &PrivateCall) -> Outcome<FindRegistry> {
    let (peer, local) = (call.connection.peer_address.ip(), call.connection.local_address.ip());
    let message = match call.broker.console.sign_in_links.site.get() {
        None => "It has no web listener: start it with a free address in web.listener.",
        Some(site) if site.is_open_to(peer, local) => return Ok(Registry { url: site.origin(&call.known_host()) }),
        Some(_) => "Its web listener serves only its own machine: start it with another address in web.listener.",
    };
    Err(Refused::new(ErrorCode::ListenerNotFound, message))
}
