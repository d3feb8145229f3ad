//! Producer ids for this broker, which the controller allocates in blocks (KIP-730).
//!
//! The next block is requested when the current one is used up, by one request at a time. Ids left over at a stop are
//! never used.

use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;
use weir_controller::decide::{AllocateProducerIdsRequest, FIRST_ID_AFTER_LINK};
use weir_coordinator::transaction::ProducerIdSource;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, ProducerId};
use weir_quorum::Controller;

use crate::peers::controller_client::ControllerClient;

/// The rest of the current block.
pub struct ProducerIds {
    broker: BrokerId,
    controller: Arc<Controller>,
    client: Arc<ControllerClient>,
    block: Mutex<Range<i64>>,
    refill: tokio::sync::Mutex<()>,
}

impl ProducerIds {
    pub fn new(broker: BrokerId, controller: Arc<Controller>, client: Arc<ControllerClient>) -> Self {
        Self { broker, controller, client, block: Mutex::default(), refill: tokio::sync::Mutex::default() }
    }

    /// An id of the current block, if one is left.
    pub(crate) fn take(&self) -> Option<ProducerId> {
        // The ids of a block from before the first link may be those of producers at its source.
        let is_outdated = |id: &i64| {
            *id < FIRST_ID_AFTER_LINK && self.controller.image().next_producer_id().get() >= FIRST_ID_AFTER_LINK
        };
        self.block.lock().next().filter(|id| !is_outdated(id)).map(ProducerId)
    }
}

impl ProducerIdSource for ProducerIds {
    /// An id from the current block, or from a new one if it is used up.
    async fn unused_id(&self) -> Result<ProducerId, ErrorCode> {
        let _one_at_a_time = self.refill.lock().await;
        if let Some(id) = self.take() {
            return Ok(id);
        }
        let image = self.controller.image();
        let epoch = image.broker(self.broker).ok_or(ErrorCode::CoordinatorLoadInProgress)?.epoch;
        let request = AllocateProducerIdsRequest { broker: self.broker, broker_epoch: epoch };
        match self.client.change(request).await? {
            Ok(block) => {
                let start = block.start.get();
                *self.block.lock() = start..start + i64::from(block.len);
                self.take().ok_or(ErrorCode::CoordinatorLoadInProgress)
            }
            Err(error) => {
                tracing::warn!(%error, "the controller gave no producer ids");
                Err(ErrorCode::CoordinatorLoadInProgress)
            }
        }
    }
}
