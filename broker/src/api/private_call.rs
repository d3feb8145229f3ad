//! One request of a private API being answered, on a listener of a broker.

use std::rc::Rc;
use std::sync::Arc;

use serde::Serialize;
use weir_private::framing::PrivateRequest;
use weir_private::undo::Actor;
use weir_private::{Message, Outcome, Question};
use weir_protocol::error_code::ErrorCode;

use super::connection_state::Connection;
use super::table::Api;
use crate::broker::Broker;
use crate::cluster::administration::Administration;
use crate::net::{Dispatch, Response};
use crate::security::access::Access;
use crate::security::{Operation, Resource, ResourceType};

/// A request with its context.
pub struct PrivateCall {
    pub node: Arc<Administration>,
    pub broker: Arc<Broker>,
    pub connection: Rc<Connection>,
    pub request: PrivateRequest,
    /// The operations that the API's row lists.
    pub(super) authorises: &'static [(Operation, ResourceType)],
    /// The rows of the administrative APIs, for a request inside this one.
    pub(super) administrative: &'static [Api],
}

impl PrivateCall {
    /// Checks that the client may perform `operation` on the cluster. The API's row lists every such operation.
    pub fn authorise(&self, operation: Operation) -> Result<(), ErrorCode> {
        self.authorise_on(operation, Resource::Cluster)
    }

    /// The same for any resource.
    pub fn authorise_on(&self, operation: Operation, resource: Resource<'_>) -> Result<(), ErrorCode> {
        self.assert_listed(operation, resource);
        self.access().authorise(|| Some(self.node.image()), operation, resource)
    }

    /// Whether the client may perform `operation` on `resource`. Records nothing, so it suits the filter of a list.
    pub fn allows(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.assert_listed(operation, resource);
        self.access().allows(|| Some(self.node.image()), operation, resource)
    }

    fn assert_listed(&self, operation: Operation, resource: Resource<'_>) {
        let (api, right) = (self.request.api, (operation, resource.resource_type()));
        assert!(self.authorises.contains(&right), "the row of {api:?} does not list {right:?}");
    }

    /// Decodes the request. `None` if it is malformed, too large or of another version.
    pub fn question<M: Message>(&self) -> Option<M> {
        M::decode(&self.request)
    }

    /// Encodes the outcome of a question.
    pub fn answer<Q: Question>(&self, outcome: Outcome<Q>) -> Response {
        self.reply(&outcome)
    }

    /// The client, as the list of changes names it. Private requests come from Weir's own commands.
    pub fn actor(&self) -> Actor {
        self.connection.state.session.actor("weir")
    }

    /// The host that Metadata tells the caller for this broker.
    pub fn known_host(&self) -> String {
        let Self { node, connection, .. } = self;
        let image = node.image();
        let registered = image.broker(node.id).and_then(|broker| broker.endpoint(&connection.listener));
        let told = registered
            .map(|it| node.client_addresses.endpoint(connection, &connection.state.can_use_address_again, it));
        told.map_or_else(|| connection.local_address.ip().to_string(), |it| it.host.to_string())
    }

    /// This request, as the authoriser and the audit log see it.
    pub fn access(&self) -> Access<'_> {
        Access::new(&self.node.security, &self.connection, &self.request.api, None)
    }

    /// Encodes an answer as JSON.
    pub fn reply(&self, answer: &impl Serialize) -> Response {
        let body = serde_json::to_vec(answer);
        body.map_or_else(|_| Response::close(), |body| Response::private(self.request.correlation_id, body.into()))
    }
}

/// Closes the connection of a private request that is malformed, or not for this listener.
pub fn refuse_private(connection: &Connection) -> Dispatch {
    tracing::warn!(peer = %connection.peer_address, "a private request was rejected; the connection is closed");
    Dispatch::Close
}
