//! A leader uploads the batches of a client that names its zone before it appends them, as a stand-in would.
//!
//! Followers get a log in its order. If a batch waited for its upload in the log, the forwarded batches behind it would
//! wait for a second round.
//!
//! The connection is read meanwhile, so that its requests share a round. Each then waits for the appends of the one before.

use std::rc::Rc;

use tokio::sync::oneshot;
use tokio::time::Instant;
use weir_controller::image::MetadataImage;
use weir_protocol::ids::BrokerId;
use weir_storage::config::CompressionType;

use super::Relayed;
use crate::api::records::produce::{Place, Produce, response_of};
use crate::api::relay::inlets::Unanswered;
use crate::net::{Dispatch, Frame};
use crate::partition::Partition;
use crate::relay::{Deposit, DepositOrigin, Queued, Relay};

/// The things that a request waits for.
pub(super) struct Staged {
    deposits: Vec<(Place, Deposit)>,
    previous: Option<oneshot::Receiver<()>>,
}

/// Exists until a staged request is appended. The connection's next request and the client's other routes wait for that.
pub(super) struct Turn {
    _next: oneshot::Sender<()>,
    _unanswered: Vec<Rc<Unanswered>>,
    _queued: Queued,
}

impl Relayed {
    /// Deposits the batches of relayed partitions. `None` if the request may be appended at once.
    pub(super) fn stage(&mut self, produce: &mut Produce) -> Option<Staged> {
        let Produce { call, topics, frame, acks, .. } = produce;
        if topics.iter().all(|topic| topic.parts.is_empty()) {
            return None;
        }
        let image = call.image();
        let mut deposits = Vec::new();
        // With acks=0 a client may close its connection at once, which ends the requests that wait.
        if *acks != 0 && call.zone_routes(&image).is_some() {
            for (at_topic, topic) in topics.iter().enumerate() {
                for (at_part, part) in topic.parts.iter().enumerate() {
                    let (Ok(partition), Some(range)) = (&part.partition, &part.records) else { continue };
                    let Some(readers) = readers(&self.relay, &image, partition, range.len()) else { continue };
                    let place = (at_topic, at_part);
                    match self.relay.deposit(DepositOrigin::Staged, readers, frame.share().slice(range.clone())) {
                        Ok(deposit) => deposits.push((place, deposit)),
                        Err(reason) => _ = self.staged.insert(place, Err(reason)),
                    }
                }
            }
        }
        let previous = call.take_last_staged();
        (previous.is_some() || !deposits.is_empty()).then_some(Staged { deposits, previous })
    }

    /// Appends once the followers have downloaded the batches, and well before the client gives the request up.
    pub(super) fn append_when_delivered(mut self, mut produce: Produce, staged: Staged) -> Dispatch {
        let Staged { deposits, previous } = staged;
        let call = &produce.call;
        self.turn = Some(Turn {
            _next: call.note_staged(),
            _unanswered: produce.partitions().map(|partition| call.note_forwarded(partition)).collect(),
            _queued: self.relay.queue(produce.frame.len()),
        });
        // A connection that is held is not read, so its end cannot drop this request.
        let hold = (produce.acks == 0 || self.relay.is_congested()).then(|| call.connection.hold_later_requests());
        let deadline = Instant::now() + self.relay.longest_trip().min(produce.timeout() / 2);
        Dispatch::Waiting(Box::pin(async move {
            if let Some(previous) = previous {
                // Its sender is only ever dropped.
                let _ = previous.await;
            }
            for (place, deposit) in deposits {
                debug_assert!(!self.staged.contains_key(&place), "a batch takes one way");
                let way = deposit.delivered(deadline).await;
                self.staged.insert(place, way);
            }
            // An upload that is late still reads the frame.
            if produce.frame.unshare().is_err() {
                produce.frame = Frame::from(produce.frame.as_slice());
            }
            drop(hold);
            response_of(produce.append(self)).await
        }))
    }
}

/// The followers that would download a batch as it has arrived. `None` if there are none.
fn readers(relay: &Relay, image: &MetadataImage, partition: &Partition, size_bytes: usize) -> Option<Vec<BrokerId>> {
    let config = partition.topic().config.load();
    // The log rejects it. Its upload could be late, and trip the breaker for all clients.
    let is_too_large = size_bytes > config.log.max_message_bytes as usize;
    if !config.is_relayed || is_too_large || config.log.compression != CompressionType::Producer {
        return None;
    }
    let registration = image.partition(partition.topic().id, partition.index())?;
    let stays_leader = registration.leader == partition.local().id() && image.is_active(registration.leader);
    stays_leader.then(|| relay.readers(image, registration)).filter(|readers| !readers.is_empty())
}
