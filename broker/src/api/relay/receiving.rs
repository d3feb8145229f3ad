//! Weir's own APIs between stand-ins and leaders.
//!
//! A forwarded request is assembled, and then dispatched like any other of that user. Only its quotas are not charged again.

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::time::Duration;

use tokio::time::Instant;
use weir_private::{Question, Refused, framing};
use weir_protocol::error_code::ErrorCode;

use super::draining;
use crate::api::dispatch::dispatch_kafka;
use crate::api::private_call::{PrivateCall, refuse_private};
use crate::net::{Dispatch, Frame, Response};
use crate::relay::pieces::{self, Extent, Piece};
use crate::relay::route_change::{RouteChange, Step, offset_of};
use crate::relay::{FORWARDED_VERSION, Hop, Load};
use crate::security::Operation;

/// The state of a connection that is a stand-in's channel.
#[derive(Debug, Default)]
pub(in crate::api) struct Receiving {
    /// The extents of the request that is in its ordered stage, each with its end in the frame.
    origins: RefCell<Vec<(usize, Extent)>>,
    /// The latest time at which that request can have reached the stand-in.
    pub(super) arrived: Cell<Option<Instant>>,
    /// Set once a request could not be assembled. No later one may overtake it.
    is_broken: Cell<bool>,
}

impl Receiving {
    /// The extent from which this range of the frame has come.
    pub(super) fn origin(&self, range: &Range<usize>) -> Option<Extent> {
        let origins = self.origins.borrow();
        let (_, extent) = origins[origins.binary_search_by_key(&range.end, |(end, _)| *end).ok()?];
        (extent.length as usize == range.len()).then_some(extent)
    }

    fn note_origins(&self, pieces: &[Piece]) {
        let mut end = 0;
        let origins = pieces.iter().filter_map(|piece| {
            end += piece.size_bytes();
            Some((end, piece.extent?))
        });
        self.origins.replace(origins.collect());
    }
}

pub(in crate::api) fn load(call: PrivateCall) -> Dispatch {
    let Some(Load { section, incarnation_id }) = call.question() else { return refuse_private(&call.connection) };
    if let Some(refusal) = refuse_client::<Load>(&call, incarnation_id) {
        return refusal;
    }
    Dispatch::Waiting(Box::pin(async move {
        let is_loaded = match call.broker.relay.get() {
            Some(relay) => relay.load(section).await,
            None => false,
        };
        call.answer::<Load>(Ok(is_loaded))
    }))
}

pub(in crate::api) fn route_change(call: PrivateCall) -> Dispatch {
    let Some(RouteChange { step, incarnation_id }) = call.question() else { return refuse_private(&call.connection) };
    if let Some(refusal) = refuse_client::<RouteChange>(&call, incarnation_id) {
        return refusal;
    }
    Dispatch::Waiting(Box::pin(async move {
        let broker = &call.broker;
        let progress = match step {
            Step::CatchUp(offset) => {
                draining::until(|| offset <= offset_of(&broker.image()) && broker.relay.get().is_some()).await
            }
            Step::Drain(writes) => draining::drain(broker, writes).await,
        };
        call.answer::<RouteChange>(Ok(progress))
    }))
}

/// The answer to a sender that is no broker. Without ACLs every client has the right, but none has the incarnation id.
fn refuse_client<Q: Question>(call: &PrivateCall, incarnation_id: u128) -> Option<Dispatch> {
    let is_of_node =
        call.node.image().broker(call.node.id).is_some_and(|it| it.incarnation_id.as_u128() == incarnation_id);
    (call.authorise(Operation::ClusterAction).is_err() || !is_of_node).then(|| {
        let refused = Refused::from(ErrorCode::ClusterAuthorizationFailed);
        Dispatch::Ready(call.answer::<Q>(Err(refused)).then_close())
    })
}

/// Only a broker can have made the connection act for a user.
pub(in crate::api) fn forwarded(call: PrivateCall) -> Dispatch {
    let PrivateCall { broker, connection, request, administrative, .. } = call;
    if !connection.state.session.acts_for_user() || request.version != FORWARDED_VERSION {
        return refuse_private(&connection);
    }
    let turn = connection.hold_later_requests();
    Dispatch::Waiting(Box::pin(async move {
        let receiving = connection.state.receiving.get_or_init(Box::default);
        let assembled = async {
            let (message, age_ms) = request.body.split_last_chunk()?;
            receiving
                .arrived
                .set(Instant::now().checked_sub(Duration::from_millis(u32::from_be_bytes(*age_ms).into())));
            let pieces = pieces::decode(&request.body.slice_ref(message)).filter(|_| !receiving.is_broken.get())?;
            receiving.note_origins(&pieces);
            broker.relay.get()?.assemble(Hop::Producer, &pieces).await.filter(|frame| !framing::is_private(frame))
        };
        let frame = assembled.await;
        // The request may hold the later ones itself.
        drop((turn, request));
        let dispatch =
            |frame: Frame| dispatch_kafka(&broker, administrative, &connection, frame, Instant::now().into_std());
        match frame.map(Frame::from).map_or(Dispatch::Close, dispatch) {
            Dispatch::Ready(response) => response,
            Dispatch::Waiting(response) => response.await,
            Dispatch::None | Dispatch::Close => {
                receiving.is_broken.set(true);
                Response::close()
            }
        }
    }))
}
