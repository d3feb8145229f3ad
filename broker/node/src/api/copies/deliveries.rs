//! Weir's own API behind `weir delivery`. The broker does not read its bodies: the service decodes them, checks the
//! caller's rights and tells the audit log.

use std::time::Duration;

use bytes::Bytes;
use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::net::{Dispatch, Response, User};

/// The largest request: a definition with its filters and certificates.
const MAX_REQUEST_BYTES: usize = 4 << 20;
/// The longest wait for the service, which is installed just after the listeners have opened.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(10);

pub(in crate::api) fn handle(call: PrivateCall) -> Dispatch {
    if call.request.body.len() > MAX_REQUEST_BYTES {
        return refuse_private(&call.connection);
    }
    let session = &call.connection.state.session;
    let user = User { name: session.principal().name().to_owned(), address: session.address(&call.connection) };
    Dispatch::Waiting(Box::pin(async move {
        let answer = answer(&call, user).await;
        answer.map_or_else(Response::close, |body| Response::private(call.request.correlation_id, body))
    }))
}

async fn answer(call: &PrivateCall, user: User) -> Option<Bytes> {
    let deliveries = tokio::time::timeout(INSTALL_TIMEOUT, call.broker.deliveries.wait()).await.ok()?;
    let caller = (deliveries.caller)(&call.connection, user);
    deliveries.service.answer(caller, call.request.version, call.request.body.clone()).await
}
