//! A broker as its provisioner knows it.

use weir_protocol::ids::BrokerId;

/// A process, container or pod, or the disk that it has left.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Instance {
    /// Its `node.id`.
    pub broker: BrokerId,
    /// The provisioner's name for it. A later instance with the same `node.id` has another, so that a removal that
    /// arrives late cannot hit it.
    pub handle: String,
    /// Whether it runs, or is on its way to run.
    pub is_running: bool,
    /// Whether a restart may give it a newer program or newer settings.
    pub is_outdated: bool,
}
