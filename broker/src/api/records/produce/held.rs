//! Produce during a hand-over: a request waits while one of its partitions holds writes, and so do those behind it.
//!
//! A batch that needs the relay is held before it is forwarded or uploaded, because its way depends on the election. Any other
//! is held at its append, and costs nothing until then.

use std::sync::Arc;

use weir_protocol::messages::StrBytes;

use super::{Appends, Part, response_of};
use crate::net::Dispatch;
use crate::partition::decide::hand_over::Stage;
use crate::partition::{Counted, Partition};

impl Appends {
    /// Counts the request in its relayed partitions. Fails with a partition that holds it.
    #[inline(never)]
    pub(super) fn enter_relay(&mut self) -> Result<(), Arc<Partition>> {
        if self.call.zone_routes(&self.call.image()).is_none() {
            return Ok(());
        }
        let partitions = self.topics.iter().flat_map(|topic| &topic.parts).flat_map(|part| &part.partition);
        let relayed = partitions.filter(|it| it.is_relayed() || it.path_switches() > 0);
        self.in_relay = relayed.map(|it| it.enter_relay().ok_or_else(|| it.clone())).collect::<Result<_, _>>()?;
        Ok(())
    }

    /// Finds the request's routes anew after the hold.
    #[cold]
    pub(super) fn route_after(mut self, partition: Arc<Partition>, transactional_id: Option<StrBytes>) -> Dispatch {
        let turn = self.call.connection.hold_later_requests();
        Dispatch::Waiting(Box::pin(async move {
            let counted = self.wait_for(&partition, Stage::Relay).await;
            drop(turn);
            let dispatched = self.route(transactional_id);
            drop(counted);
            response_of(dispatched).await
        }))
    }

    /// Waits until `partition` no longer holds its batch. If that cannot be awaited, the batch fails.
    pub(super) async fn wait_for(&mut self, partition: &Arc<Partition>, stage: Stage) -> Option<Counted> {
        let error = match partition.while_held(stage).await {
            Ok(counted) => return Some(counted),
            Err(error) => partition.refuse(error),
        };
        let is_held = |part: &&mut Part| part.partition.as_ref().is_ok_and(|it| Arc::ptr_eq(it, partition));
        for part in self.topics.iter_mut().flat_map(|topic| &mut topic.parts).filter(is_held) {
            part.partition = Err(error.clone());
        }
        None
    }
}
