//! A leader uploads the batches of a client that names its zone before it appends them, as a stand-in would.
//!
//! Followers get a log in its order. If a batch waited for its upload in the log, the forwarded batches behind it would
//! wait for a second round.
//!
//! The connection is read meanwhile, so that its requests share a round. Each then waits for the appends of the one before.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;
use weir_controller::image::MetadataImage;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::StrBytes;
use weir_storage::config::CompressionType;

use super::{Appends, response_of};
use crate::api::relay::inlets::Unanswered;
use crate::net::{Dispatch, Frame};
use crate::partition::Partition;
use crate::relay::{Deposit, Queued, Relay, Source};

/// The things that a request waits for.
pub(super) struct Staged {
    relay: Arc<Relay>,
    /// Each with the indexes of its topic and its part.
    deposits: Vec<((usize, usize), Deposit)>,
    previous: Option<oneshot::Receiver<()>>,
}

/// Exists until a staged request is appended. The connection's next request and the client's other routes wait for that.
pub(super) struct Turn {
    _next: oneshot::Sender<()>,
    _unanswered: Vec<Rc<Unanswered>>,
    _queued: Queued,
}

impl Appends {
    /// Deposits the batches of relayed partitions. `None` if the request may be appended at once.
    #[inline(never)]
    pub(super) fn stage(&mut self) -> Option<Staged> {
        let Self { call, topics, frame, acks, .. } = self;
        let relay = call.node.relay.get().filter(|_| topics.iter().any(|topic| !topic.parts.is_empty()))?;
        let image = call.image();
        let mut deposits = Vec::new();
        // With acks=0 a client may close its connection at once, which ends the requests that wait.
        if *acks != 0 && call.zone_routes(&image).is_some() {
            for (at_topic, topic) in topics.iter_mut().enumerate() {
                for (at_part, part) in topic.parts.iter_mut().enumerate() {
                    let (Ok(partition), Some(range)) = (&part.partition, &part.records) else { continue };
                    let Some(readers) = readers(relay, &image, partition, range.len()) else { continue };
                    match relay.deposit(Source::Staged, readers, frame.share().slice(range.clone())) {
                        Ok(deposit) => deposits.push(((at_topic, at_part), deposit)),
                        Err(reason) => part.staged = Some(Box::new(Err(reason))),
                    }
                }
            }
        }
        let previous = call.take_last_staged();
        (previous.is_some() || !deposits.is_empty()).then(|| Staged { relay: relay.clone(), deposits, previous })
    }

    /// Appends once the followers have downloaded the batches, and well before the client gives the request up.
    #[inline(never)]
    pub(super) fn append_after(mut self, staged: Staged, transactional_id: Option<StrBytes>) -> Dispatch {
        let Staged { relay, deposits, previous } = staged;
        let parts = self.topics.iter().flat_map(|topic| &topic.parts);
        let partitions = parts.filter_map(|part| part.partition.as_ref().ok());
        self.turn = Some(Box::new(Turn {
            _next: self.call.note_staged(),
            _unanswered: partitions.map(|partition| self.call.note_forwarded(partition)).collect(),
            _queued: relay.queue(self.frame.len()),
        }));
        // A connection that is held is not read, so its end cannot drop this request.
        let hold = (self.acks == 0 || relay.is_congested()).then(|| self.call.connection.hold_later_requests());
        let timeout = Duration::from_millis(self.timeout_ms.max(0) as u64);
        let deadline = Instant::now() + relay.longest_trip().min(timeout / 2);
        Dispatch::Waiting(Box::pin(async move {
            if let Some(previous) = previous {
                // Its sender is only ever dropped.
                let _ = previous.await;
            }
            for ((at_topic, at_part), deposit) in deposits {
                self.topics[at_topic].parts[at_part].staged = Some(Box::new(deposit.delivered(deadline).await));
            }
            // An upload that is late still reads the frame.
            if self.frame.unshare().is_err() {
                self.frame = Frame::from(self.frame.as_slice());
            }
            drop(hold);
            response_of(self.append_all(transactional_id)).await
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
