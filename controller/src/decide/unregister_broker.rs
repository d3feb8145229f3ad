//! UnregisterBroker: an operator removes a broker that is gone for good.

use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;

use super::election::{self, Departure, Logs};
use super::{ApiError, Context, Decision};
use crate::image::MetadataImage;
use crate::record::UnregisterBrokerRecord;

/// Removes a broker from the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnregisterBrokerRequest {
    /// The broker.
    pub broker: BrokerId,
}

/// An error if the broker was not removed.
pub type UnregisterBrokerResponse = Result<(), ApiError>;

pub(super) fn decide(
    image: &MetadataImage,
    request: &UnregisterBrokerRequest,
    context: &mut Context<'_>,
) -> Decision<UnregisterBrokerResponse> {
    let Some(broker) = image.broker(request.broker) else {
        let message = format!("Broker ID {} is not currently registered", request.broker);
        return Decision::unchanged(Err(ApiError::new(ErrorCode::BrokerIdNotRegistered, message)));
    };
    // If the broker comes back, nothing tells how much of its logs is left.
    let departure = Departure { broker: broker.id, logs: Logs::MayBeLost };
    let mut records = election::departure_updates(image, context.of_elections(), departure, |_| true);
    records.push(UnregisterBrokerRecord { broker: broker.id, broker_epoch: broker.epoch }.into());
    // A new broker with this id gets its share.
    records.extend(image.record_of_emptied(&(&image.emptied_brokers() - &[broker.id].into())));
    Decision { records, response: Ok(()) }
}
