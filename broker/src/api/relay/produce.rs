//! Produce on a broker whose relay runs. It takes the plain steps of [`crate::api::records::produce`], and these before the append:
//!
//! 1. The first batch on a new route waits for those that the client has sent to other brokers.
//! 2. A hand-over holds a batch before it is forwarded or uploaded, because its way depends on the election.
//! 3. `forwarded` takes out the batches for which this broker stands in, and sends them to their leaders.
//! 4. `staged` uploads the batches that this broker will append.

mod forwarded;
mod staged;

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::time::Instant;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::ProduceRequest;
use weir_protocol::records::batch::BatchHeader;

use crate::api::call::Call;
use crate::api::records::produce::{Batch, Part, Place, Produce, Refused, Steps, response_of, write};
use crate::api::records::produce_in_transaction::{FIRST_OF_VERSION_2, transactional_producer};
use crate::net::{Dispatch, Frame};
use crate::partition::decide::hand_over::Stage;
use crate::partition::{Appended, Counted, Partition, PartitionError};
use crate::relay::Relay;
use crate::relay::decide::Direct;
use crate::relay::pieces::Extent;
use crate::validation::Judgement;
use forwarded::Forwarded;

/// The relay's state of one request.
struct Relayed {
    relay: Arc<Relay>,
    /// The time at which a request of a transaction has reached its first broker.
    arrived: Option<Instant>,
    /// Kept until the batches are in their leaders' logs: a hand-over waits for that.
    in_transit: Vec<Counted>,
    forwarded: Vec<Forwarded>,
    /// The way of each staged batch to the followers.
    staged: BTreeMap<Place, Result<Extent, Direct>>,
    turn: Option<staged::Turn>,
}

#[inline(never)]
pub(in crate::api) fn handle(relay: Arc<Relay>, call: Call, request: ProduceRequest, frame: Frame) -> Dispatch {
    let produce = Produce::new(call, request, frame);
    let arrived = produce.transactional_id.is_some().then(|| arrival(&produce.call));
    Relayed { relay, arrived, in_transit: Vec::new(), forwarded: Vec::new(), staged: BTreeMap::new(), turn: None }
        .route(produce)
}

impl Relayed {
    /// Goes on at once, or after the batches that the client has sent to other brokers.
    fn route(self, produce: Produce) -> Dispatch {
        let old_routes = produce.call.note_batches(&self.relay, produce.partitions());
        produce.note_activity();
        let go_on = |produce: Produce| produce.below_unflushed_limit(|produce| self.send_and_append(produce));
        let Some(old_routes) = old_routes else { return go_on(produce) };
        let turn = produce.call.connection.hold_later_requests();
        Dispatch::Waiting(Box::pin(async move {
            old_routes.drained(&produce.call.connection, produce.timeout(), is_idempotent(&produce)).await;
            drop(turn);
            response_of(go_on(produce)).await
        }))
    }

    fn send_and_append(mut self, mut produce: Produce) -> Dispatch {
        debug_assert!(self.forwarded.is_empty() && self.staged.is_empty(), "a request is sent at most once");
        match enter_transit(&produce) {
            Ok(in_transit) => self.in_transit = in_transit,
            Err(held) => return self.route_after_hand_over(produce, held),
        }
        let age = self.arrived.map(|time| time.elapsed()).unwrap_or_default();
        self.forwarded = forwarded::forward(&self.relay, &mut produce, age);
        match self.stage(&mut produce) {
            Some(staged) => self.append_when_delivered(produce, staged),
            None => produce.append(self),
        }
    }

    /// Finds the request's routes anew after the hold.
    #[cold]
    fn route_after_hand_over(self, mut produce: Produce, held: Arc<Partition>) -> Dispatch {
        let turn = produce.call.connection.hold_later_requests();
        Dispatch::Waiting(Box::pin(async move {
            let counted = produce.while_held(&held, Stage::Transit).await;
            drop(turn);
            let dispatched = self.route(produce);
            drop(counted);
            response_of(dispatched).await
        }))
    }

    /// The way to the followers of a batch that was staged here, or forwarded to this broker.
    fn way(&self, call: &Call, place: Place, part: &Part) -> Option<Result<Extent, Direct>> {
        match self.staged.get(&place) {
            Some(way) => Some(*way),
            None if call.connection.state.is_forwarded() => Some(origin(call, part).ok_or(Direct::Forwarded)),
            None => None,
        }
    }
}

impl Steps for Relayed {
    fn append(
        &self,
        call: &Call,
        place: Place,
        part: &mut Part,
        frame: &mut [u8],
        acks: i16,
        judgement: Option<Judgement>,
    ) -> Result<Appended, Refused> {
        if let Some(arrived) = self.arrived {
            reject_if_late(call, arrived, part, frame);
        }
        let Batch { partition, records, admission } = part.batch(call, frame)?;
        let write = |records: &mut [u8]| write(call, partition, records, admission, acks, judgement);
        let appended = match self.way(call, place, part) {
            Some(way) if partition.is_relayed() => self.relay.append_uploaded(partition, way, records, write),
            _ => write(records),
        };
        appended.map_err(|error| Refused::by(partition, as_older_retry(partition, records, error)))
    }

    /// Otherwise a lost leader would take a whole round of acknowledged records with it.
    fn waits_for_followers(&self, partition: &Partition) -> bool {
        partition.is_relayed()
    }

    fn has_received(&self, call: &Call, part: &Part) -> bool {
        origin(call, part).is_none()
    }

    fn answer(self, produce: Produce) -> Dispatch {
        drop(self.turn);
        if self.forwarded.is_empty() {
            return produce.answer();
        }
        forwarded::answer(&self.relay, produce, self.forwarded, self.in_transit)
    }
}

/// The time at which a request that begins its ordered stage has reached its first broker.
fn arrival(call: &Call) -> Instant {
    call.connection.state.receiving.get().and_then(|it| it.arrived.get()).unwrap_or_else(Instant::now)
}

/// The extent from which a forwarded part has come to the leader.
fn origin(call: &Call, part: &Part) -> Option<Extent> {
    call.connection.state.receiving.get()?.origin(part.records.as_ref()?)
}

fn is_idempotent(produce: &Produce) -> bool {
    let mut batches = produce.topics.iter().flat_map(|topic| &topic.parts).filter_map(|part| part.records.clone());
    batches.all(|range| BatchHeader::parse(&produce.frame.as_slice()[range]).is_ok_and(|it| it.has_producer_id()))
}

/// Counts the request in its relayed partitions. Fails with a partition whose hand-over holds it.
fn enter_transit(produce: &Produce) -> Result<Vec<Counted>, Arc<Partition>> {
    if produce.call.zone_routes(&produce.call.image()).is_none() {
        return Ok(Vec::new());
    }
    let relayed = produce.partitions().filter(|it| it.is_relayed() || it.reroutes() > 0);
    relayed.map(|it| it.enter_transit().ok_or_else(|| it.clone())).collect()
}

/// Rejects a batch that the relay has delayed beyond its transaction. Comes just before the append.
fn reject_if_late(call: &Call, arrived: Instant, part: &mut Part, frame: &[u8]) {
    // A client of version 2 may write before the previous marker is appended. Its epoch tells the transactions apart.
    if call.version() < FIRST_OF_VERSION_2
        && let (Ok(partition), Some(producer)) = (&part.partition, transactional_producer(part, frame))
        && let Err(error) = partition.local().recent_markers.check(arrived, partition.key(), producer)
    {
        part.partition = Err(partition.refuse(error));
    }
}

/// Replaces the error of a batch that is in the log already. Java's producer limits its requests for each broker, so on two
/// routes it has more in flight than the log recognises as duplicates.
fn as_older_retry(partition: &Partition, batch: &[u8], error: PartitionError) -> PartitionError {
    match error.code {
        // Soon after a rejection, the second code replaces the first. A new schema rule can cause the third.
        ErrorCode::OutOfOrderSequenceNumber | ErrorCode::NotLeaderOrFollower | ErrorCode::InvalidRecord => {
            partition.check_older_retry(batch).err().unwrap_or(error)
        }
        _ => error,
    }
}
