//! Produce during a hand-over: a request waits while one of its partitions holds writes, and so do those behind it.
//!
//! A batch that needs the relay is held before it is forwarded or uploaded, because its way depends on the election. Any other
//! is held at its append, and costs nothing until then.

use std::sync::Arc;

use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::StrBytes;

use super::{Appends, Part, response_of};
use crate::net::Dispatch;
use crate::partition::decide::hand_over::{Gate, Stage, Write};
use crate::partition::{Counted, Partition};

/// A batch that waits for a hand-over.
pub(super) struct Held {
    pub(super) partition: Arc<Partition>,
    pub(super) write: Write,
}

impl Appends {
    /// Counts the request in its relayed partitions, unless one of them holds it.
    #[inline(never)]
    pub(super) fn enter_relay(&mut self) -> Result<(), Held> {
        let Some(is_near) = self.call.is_in_clients_zone() else { return Ok(()) };
        for part in self.topics.iter_mut().flat_map(|topic| &mut topic.parts) {
            let Ok(partition) = &part.partition else { continue };
            if !partition.is_relayed() && partition.path_switches() == 0 {
                continue;
            }
            self.in_relay.push(partition.count_relayed());
            let batch = &self.frame.as_slice()[part.records.clone().unwrap_or_default()];
            let write = Write::new(batch, Stage::Relay { is_near });
            match partition.gate(write) {
                Gate::Open => {}
                Gate::Closed => part.partition = Err(partition.refuse(ErrorCode::NotLeaderOrFollower.into())),
                Gate::Held { .. } => {
                    self.in_relay.clear();
                    return Err(Held { partition: partition.clone(), write });
                }
            }
        }
        Ok(())
    }

    /// Finds the request's routes anew after the hold.
    #[cold]
    pub(super) fn route_after(mut self, held: Held, transactional_id: Option<StrBytes>) -> Dispatch {
        let turn = self.call.connection.hold_later_requests();
        Dispatch::Waiting(Box::pin(async move {
            let counted = self.wait_for(&held).await;
            drop(turn);
            let dispatched = self.route(transactional_id);
            drop(counted);
            response_of(dispatched).await
        }))
    }

    /// Waits until the batch is no longer held. If that cannot be awaited, the batches of its partition fail.
    pub(super) async fn wait_for(&mut self, held: &Held) -> Option<Counted> {
        let error = match held.partition.while_held(held.write).await {
            Ok(counted) => return counted,
            Err(error) => held.partition.refuse(error),
        };
        let is_held = |part: &&mut Part| part.partition.as_ref().is_ok_and(|it| Arc::ptr_eq(it, &held.partition));
        for part in self.topics.iter_mut().flat_map(|topic| &mut topic.parts).filter(is_held) {
            part.partition = Err(error.clone());
        }
        None
    }
}
