//! The ways in which this node talks to other nodes.
//!
//! - `quorum`: the connections between members of the metadata quorum, and the listener that accepts them.
//! - `controller_client`: requests to the active controller; `load_exchange`: the loads that heartbeats carry.
//! - `brokers`: requests to other brokers.

mod brokers;
pub(crate) mod controller_client;
pub mod load_exchange;
pub(crate) mod quorum;

use weir_controller::image::MetadataImage;
use weir_controller::quorum::Controller;
use weir_protocol::ids::Offset;

pub(crate) use brokers::Peers;

/// Resolves once the metadata is newer than `image`; never, if the controller has stopped.
pub(crate) async fn other_metadata_than(controller: &Controller, image: &MetadataImage) {
    let applied = image.applied().map_or(-1, |applied| applied.offset.get());
    if controller.until_applied(Offset(applied + 1)).await.is_err() {
        std::future::pending().await
    }
}
