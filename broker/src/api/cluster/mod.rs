//! The APIs by which a client learns a node's versions and reports its own metrics, and the list of connections.

pub(super) mod api_versions;
pub mod roster;
pub(super) mod telemetry;
