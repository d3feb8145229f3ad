//! The ways in which this node talks to other nodes.
//!
//! - `quorum`: the connections between members of the metadata quorum, and the listener that accepts them.
//! - `controller_client`: requests to the active controller; `load_exchange`: the loads that heartbeats carry.
//! - `brokers`: the one client for other brokers; `pool`: its idle connections.
//! - `ending`: sockets that fail when their broker is fenced, or their user is deleted.

pub(crate) mod brokers;
pub mod controller_client;
mod ending;
pub mod load_exchange;
mod pool;
pub mod quorum;

use std::sync::Arc;

use weir_controller::image::MetadataImage;
use weir_protocol::ids::Offset;
use weir_quorum::Controller;

pub(crate) use brokers::until_replaced;
pub use brokers::{PeerListener, Peers, Purpose};
pub use ending::usable_until;

/// Returns the current metadata.
pub type ImageSource = Arc<dyn Fn() -> Arc<MetadataImage> + Send + Sync>;

/// Resolves once the metadata is newer than `image`; never, if the controller has stopped.
pub async fn other_metadata_than(controller: &Controller, image: &MetadataImage) {
    let applied = image.applied().map_or(-1, |applied| applied.offset.get());
    if controller.until_applied(Offset(applied + 1)).await.is_err() {
        std::future::pending().await
    }
}
