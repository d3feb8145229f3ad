//! Deliveries on their way from a link's source to its standby. Only the service of deliveries reads a `body`.

use serde::{Deserialize, Serialize};
use weir_protocol::ids::TopicId;

use crate::Question;
use crate::numbers::PrivateApi;

/// The command of [`PrivateApi::Deliveries`] that a link sends to its source. It needs ClusterAction.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DeliveriesRequest {
    /// Asks for all deliveries and patterns.
    Export,
}

impl Question for DeliveriesRequest {
    const API: PrivateApi = PrivateApi::Deliveries;
    type Answer = Vec<ExportedDelivery>;
}

/// A delivery of the source.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ExportedDelivery {
    /// Its name.
    pub name: String,
    /// The name and the id of its topic there; `None` for a pattern.
    pub topic: Option<(String, TopicId)>,
    /// The topics to which it writes records or dead letters.
    pub outputs: Vec<String>,
    /// Its definition and progress, with its secrets encrypted. `None` if it is itself a copy that was never resumed.
    pub body: Option<String>,
}

/// The deliveries that a link hands to its own node. This is no request, so no client can make one.
#[derive(Clone, Debug)]
pub struct DeliveryImport {
    /// The link's name.
    pub link: String,
    /// The deliveries whose topics the link copies.
    pub offers: Vec<DeliveryOffer>,
    /// The names of all deliveries at the source, if the link's other copies are to be deleted.
    pub all_names: Option<Vec<String>>,
}

/// One delivery of a [`DeliveryImport`].
#[derive(Clone, Debug)]
pub struct DeliveryOffer {
    /// Its name.
    pub name: String,
    /// See [`ExportedDelivery::body`].
    pub body: String,
    /// The id of its topic here; nil for a pattern.
    pub topic_id: TopicId,
    /// Whether that topic is promoted. Then only an existing copy follows the source.
    pub is_promoted: bool,
    /// Whether this cluster has all that the delivery had written to topics. Otherwise its progress is not taken.
    pub has_outputs: bool,
}
