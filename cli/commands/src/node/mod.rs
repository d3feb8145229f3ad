//! Support for commands that run on a node itself: its configuration, the owner of its data, and its ports.

pub(crate) mod data_owner;
mod options;
pub(crate) mod taken_port;

pub(crate) use options::NodeOptions;
