//! The state of a client connection for which this broker stands in.

use std::cell::{RefCell, RefMut};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use weir_client::host::CONSOLE_CLIENT_ID;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::{Encodable, Request, RequestHeader};

use super::range::Inquiry;
use crate::api::call::Call;
use crate::net::User;
use crate::partition::PartitionKey;
use crate::relay::decide::Order;
use crate::relay::{Channel, Relay};

/// It exists from the connection's first forwarded request on.
#[derive(Debug, Default)]
pub(in crate::api) struct Forwarding {
    channels: RefCell<BTreeMap<BrokerId, Rc<Channel>>>,
    orders: RefCell<BTreeMap<PartitionKey, Order>>,
    inquiries: RefCell<BTreeMap<PartitionKey, Inquiry>>,
}

impl Call {
    /// This connection's channel to `leader`. One that has ended is replaced.
    pub(super) fn channel(&self, relay: &Arc<Relay>, leader: BrokerId) -> Rc<Channel> {
        let mut channels = self.forwarding().channels.borrow_mut();
        channels.retain(|_, channel| channel.is_usable());
        let open = || {
            let user = User { name: self.principal().name().to_owned(), address: self.connection.peer_address };
            Rc::new(Channel::open(relay.clone(), leader, user))
        };
        channels.entry(leader).or_insert_with(open).clone()
    }

    /// The order of this connection's batches in each partition.
    pub(super) fn orders(&self) -> RefMut<'_, BTreeMap<PartitionKey, Order>> {
        self.forwarding().orders.borrow_mut()
    }

    pub(super) fn inquiries(&self) -> RefMut<'_, BTreeMap<PartitionKey, Inquiry>> {
        self.forwarding().inquiries.borrow_mut()
    }

    /// Encodes a part of this call's request, with its version and client id: both can change the leader's answer.
    pub(super) fn frame_of<R: Request>(&self, request: &R) -> Option<Bytes> {
        let version = self.version();
        // The leader would audit a request without an id, or with the console's, as an action in the console.
        let client_id = self.header.client_id.clone().filter(|id| id.as_str() != CONSOLE_CLIENT_ID);
        let header = RequestHeader::default()
            .with_request_api_key(R::KEY)
            .with_request_api_version(version)
            .with_client_id(Some(client_id.unwrap_or_default()));
        let mut frame = BytesMut::new();
        header.encode(&mut frame, R::header_version(version)).ok()?;
        frame.reserve(request.compute_size(version).ok()?);
        request.encode(&mut frame, version).ok()?;
        Some(frame.freeze())
    }

    fn forwarding(&self) -> &Forwarding {
        self.connection.state.forwarding.get_or_init(Box::default)
    }
}
