//! One request being answered: its header, its connection, and the answering node. That is a broker, or any node for
//! administration APIs.

use std::rc::Rc;
use std::sync::Arc;

use weir_controller::decide::Stamp;
use weir_controller::image::{BrokerRegistration, MetadataImage};
use weir_controller::record::BrokerEndpoint;
use weir_protocol::answer::Answer;
use weir_protocol::api::ApiKey;
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::request::RequestHeader;
use weir_protocol::response::{self, ResponseError};

use super::connection_state::Connection;
use super::table::{self, Api, ListenerKind};
use crate::broker::Broker;
use crate::cluster::administration::Administration;
use crate::metering::clients::Direction;
use crate::net::{Dispatch, Response};
use crate::partition::Partition;
use crate::security::access::Access;
use crate::security::{Operation, Principal, Resource};

/// The context of a request, kept while it waits.
#[derive(Debug)]
pub struct Call<N = Broker> {
    /// The answering node, reduced to what the API needs.
    pub node: Arc<N>,
    /// The connection that the request came over.
    pub connection: Rc<Connection>,
    /// The kind of listener that the request came to.
    pub listener_kind: ListenerKind,
    /// The request's header.
    pub header: RequestHeader,
    /// The rows of the administrative APIs.
    pub(super) administrative: &'static [Api],
}

impl<N> Clone for Call<N> {
    fn clone(&self) -> Self {
        Self {
            node: self.node.clone(),
            connection: self.connection.clone(),
            listener_kind: self.listener_kind,
            header: self.header.clone(),
            administrative: self.administrative,
        }
    }
}

impl Call {
    /// Counts records for the list of clients.
    pub(super) fn count_records(&self, direction: Direction, partition: &Partition, records: u64, bytes: u64) {
        self.connection.state.activity.borrow_mut().on_records(direction, partition.key().0, records, bytes);
    }

    /// The same call, for an API that needs no broker.
    pub(super) fn administering(self) -> Call<Administration> {
        let Self { node, connection, listener_kind, header, administrative } = self;
        Call { node: node.administration.clone(), connection, listener_kind, header, administrative }
    }
}

impl<N: AsRef<Administration>> Call<N> {
    /// The current metadata.
    pub fn image(&self) -> Arc<MetadataImage> {
        (*self.node).as_ref().image()
    }

    /// The endpoint of `broker` on the client's listener; for this broker, one that fits the client's connection.
    pub fn endpoint(&self, broker: &BrokerRegistration) -> Option<BrokerEndpoint> {
        let (node, registered) = ((*self.node).as_ref(), broker.endpoint(&self.connection.listener)?);
        if broker.id != node.id || self.connection.in_process.is_some() {
            return Some(registered.clone());
        }
        Some(node.client_addresses.endpoint(&self.connection, &self.connection.state.can_use_address_again, registered))
    }

    /// The client's identity.
    pub fn principal(&self) -> &Principal {
        self.connection.state.session.principal()
    }

    /// The stamp with which this client's deletions can be undone, if they can.
    pub fn stamp(&self) -> Option<Stamp> {
        let client_id = self.header.client_id.as_deref().unwrap_or_default();
        (*self.node).as_ref().stamp(self.connection.state.session.actor(client_id))
    }

    /// Checks that the client may perform `operation` on `resource`. The error is Kafka's code for the answer.
    ///
    /// The API's row lists every operation that is asked for here.
    pub fn authorise(&self, operation: Operation, resource: Resource<'_>) -> Result<(), ErrorCode> {
        self.assert_listed(operation, resource);
        self.access().authorise(|| Some(self.image()), operation, resource)
    }

    /// [`Call::authorise`] where a denial refuses nothing: it leaves an item out of a list, or another right will do.
    /// Such a denial is not recorded.
    pub fn may(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.assert_listed(operation, resource);
        let is_allowed = self.allows(operation, resource) && self.access().can_record(operation);
        if is_allowed {
            self.access().note(operation, resource, true);
        }
        is_allowed
    }

    /// Whether the client may perform `operation` on `resource`, without a record. Handlers use [`Call::authorise`].
    pub(super) fn allows(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.access().allows(|| Some(self.image()), operation, resource)
    }

    /// This request, as the authoriser and the audit log see it.
    pub fn access(&self) -> Access<'_> {
        let (security, client_id) = (&(*self.node).as_ref().security, self.header.client_id.as_deref());
        Access::new(security, &self.connection, &self.header.api_key, client_id)
    }

    fn assert_listed(&self, operation: Operation, resource: Resource<'_>) {
        // A release does not pay for this on the path of a record.
        if !cfg!(debug_assertions) && matches!(self.header.api_key, ApiKey::Produce | ApiKey::Fetch) {
            return;
        }
        assert!(
            table::find(self.administrative, self.header.api_key)
                .is_some_and(|api| api.authorised().any(|it| it == (operation, resource.resource_type()))),
            "the row of {:?} does not list {operation:?} on {resource:?}",
            self.header.api_key
        );
    }
}

impl<N: AsRef<Administration> + 'static> Call<N> {
    /// The API version of the request.
    pub fn version(&self) -> i16 {
        self.header.api_version
    }

    /// The wall clock, in milliseconds since 1970.
    pub fn now_ms(&self) -> i64 {
        now_ms()
    }

    /// Encodes an answer into its frame, with the throttle time that the client's quotas ask for.
    pub fn reply<M: Answer>(&self, message: &M) -> Response {
        self.throttled(message, |message| self.sent(response::encode_message(&self.header, message)))
    }

    /// Answers at once, without a waiting stage.
    pub fn ready<M: Answer>(&self, message: &M) -> Dispatch {
        Dispatch::Ready(self.reply(message))
    }

    /// Answers later: `answer` runs in the call's waiting stage.
    pub fn later<M, F>(self, answer: impl FnOnce(Self) -> F + 'static) -> Dispatch
    where
        M: Answer,
        F: Future<Output = M>,
    {
        Dispatch::Waiting(Box::pin(async move {
            let message = answer(self.clone()).await;
            self.reply(&message)
        }))
    }

    fn sent(&self, frame: Result<impl Into<Response>, ResponseError>) -> Response {
        match frame {
            Ok(frame) => frame.into(),
            Err(error) => {
                tracing::error!(%error, peer = %self.connection.peer_address, "an answer could not be encoded");
                Response::close()
            }
        }
    }
}
